"""API throttling, unresponsive machines and power outages.

Reproduces bug reports of other projects. See "API throttling", "Mass failures", "Interaction with Cluster Autoscaler"
and "Webhook outages" in test/field-reports.md.
"""

import pytest

from homelab_autoscaler.runtime.errors import TransportError
from kube_sandbox.apiserver import Fault


def add_machines(cluster, count, **behaviour):
    names = [f"m{number}" for number in range(count)]
    for name in names:
        cluster.add_machine(name, **behaviour)
    return names


def claim_all_and_wait(cluster, names):
    claims = [cluster.create_claim(name) for name in names]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims), step=5)
    return claims


@pytest.mark.exhaustive
def test_api_throttling_causes_no_duplicate_jobs_or_commands(cluster):
    names = add_machines(cluster, 8)
    fault = Fault(kind="too-many-requests", user="*manager*", probability=0.5)
    rule = cluster.plane.server.faults.add(fault)
    claims = [cluster.create_claim(name) for name in names[:4]]
    cluster.run(300)
    cluster.plane.server.faults.remove(rule)
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims), step=5)
    created = [w.name for w in cluster.writes() if w.verb == "create" and w.resource.endswith("jobs")]
    assert len(created) == len(set(created)) == 4
    assert [cluster.commands(name) for name in names] == [["on"]] * 4 + [[]] * 4


@pytest.mark.exhaustive
@pytest.mark.parametrize("failure", ["429", "500", "no answer"])
def test_failed_status_write_is_retried(cluster, failure):
    cluster.add_machine()
    failed_requests = set()
    fault_kinds = {"429": "too-many-requests", "500": "error"}

    def inject_fault(method, target, body):
        new_phase = body.partition(b'"phase":"')[2].partition(b'"')[0]
        request = (target.partition("?")[0], new_phase)
        if method != "PATCH" or "/status" not in target or request in failed_requests:
            return
        failed_requests.add(request)
        if failure in fault_kinds:
            cluster.plane.server.faults.add(
                Fault(kind=fault_kinds[failure], verb="patch", subresource="status", count=1)
            )
        else:
            raise TransportError(f"{target}: {failure}", sent=False)

    cluster.operator.client.transport.before = inject_fault
    claim = cluster.create_claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert len(failed_requests) >= 5
    assert cluster.commands() == ["on", "off"]
    assert cluster.slot().status.last_claim.phase == "completed"
    assert cluster.slot().status.activations_total == 1


@pytest.mark.exhaustive
def test_claims_survive_twenty_minutes_without_heartbeats_from_whole_pool(cluster):
    names = add_machines(cluster, 4)
    claims = claim_all_and_wait(cluster, names)
    for name in names:
        cluster.set_behaviour(name, kubelet_hung=True)
    cluster.run(1200)
    assert [cluster.phase(claim) for claim in claims] == ["ready"] * 4
    for name in names:
        cluster.set_behaviour(name, kubelet_hung=False)
    cluster.run(600)
    assert [cluster.phase(claim) for claim in claims] == ["ready"] * 4
    assert [cluster.commands(name) for name in names] == [["on"]] * 4
    assert [cluster.slot(name).status.phase for name in names] == ["ready"] * 4


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_deleted", [True, False], ids=["deleted", "MachineGone"])
def test_hung_machine_gets_no_power_off_however_its_claim_ends(cluster, is_deleted):
    """A hung machine looks like one that is disconnected or updates its firmware."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(120)
    if is_deleted:
        cluster.delete_claim(claim)
    cluster.until(
        "the claim has ended",
        lambda: not any(entry.committed for entry in cluster.claims()),
        within=300 if is_deleted else 1200,
        step=10,
    )
    cluster.run(300)
    assert (cluster.commands(), cluster.slot().status.phase) == (["on"], "off")
    assert cluster.increase_size(), "the slot is free"


@pytest.mark.exhaustive
def test_claim_of_machine_without_power_is_removed_without_a_shutdown_job(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(120)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=60)
    assert not [name for name in created_jobs(cluster) if "shutdown" in name]
    assert cluster.increase_size(), "the slot is free"


def created_jobs(cluster):
    return [write.name for write in cluster.writes() if write.verb == "create" and write.resource.endswith("jobs")]


@pytest.mark.exhaustive
def test_hung_machine_is_not_power_cycled_when_requested_again_and_rejoins(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.until("claim failed", lambda: cluster.reason(claim) == "MachineGone", within=1200, step=10)
    cluster.run_autoscaler(1, 500)
    assert cluster.commands()[:2] == ["on", "on"]
    assert "off" not in cluster.commands()
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run_autoscaler(1, 300)
    assert [str(entry.phase) for entry in cluster.claims() if entry.active] == ["ready"]


@pytest.mark.exhaustive
def test_no_commands_are_sent_after_site_wide_power_outage(cluster):
    names = add_machines(cluster, 4)
    claims = claim_all_and_wait(cluster, names)
    for name in names:
        cluster.call_in_loop(cluster.simulated_machine(name).cut_power)
    cluster.kill_operator()
    cluster.run(600)
    for name in names:
        cluster.call_in_loop(cluster.simulated_machine(name).press_button)
    cluster.run(30)
    cluster.start()
    cluster.run(1200)
    assert [cluster.phase(claim) for claim in claims] == ["ready"] * 4
    senders = {entry.sender for name in names for entry in cluster.room.ledger.entries(name)[1:]}
    assert senders == {"hand"}
    assert [cluster.power(name) for name in names] == ["up"] * 4


@pytest.mark.exhaustive
def test_rebooting_machine_keeps_its_claim_and_gets_no_command(cluster):
    cluster.add_machine("a")
    cluster.add_machine("b")
    claim = cluster.claim_and_wait_until_ready("a")
    cluster.set_behaviour("a", boot_seconds=240)
    cluster.call_in_loop(cluster.simulated_machine("a").reboot)
    granted = cluster.run_autoscaler(1, 600)
    assert granted == 0, "the target already counts the rebooting machine"
    assert cluster.phase(claim) == "ready"
    assert cluster.slot("a").status.phase == "ready"
    assert cluster.commands("a") == ["on"]
    assert cluster.commands("b") == []
