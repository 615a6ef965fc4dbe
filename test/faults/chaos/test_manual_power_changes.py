"""Users press power buttons, pull plugs and reboot machines in each phase of a slot."""

import random

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import CoreNode, Lease
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def press_power_button(cluster, machine="m"):
    cluster.call_in_loop(cluster.simulated_machine(machine).press_button)


def test_manually_powered_on_machine_without_claim_is_powered_off_once(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    press_power_button(cluster)
    cluster.until("on", lambda: cluster.power() == "up")
    cluster.until("off again", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off", "off"]


def test_manual_power_on_while_slot_is_locked_is_adopted_without_command(cluster):
    cluster.add_machine()
    cluster.until("observed", lambda: cluster.slot().status.phase == "off")
    lock = {
        "operation-lock": "scale-up",
        "lock-owner": "somebody/7",
        "lock-timestamp": cluster.clock.now().isoformat(),
        "lock-timeout": "240",
    }
    annotations = {f"homelab-autoscaler.dev/{key}": value for key, value in lock.items()}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": annotations}}))
    claim = cluster.create_claim()
    cluster.run(10)
    press_power_button(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert job_commands(cluster) == []
    assert cluster.reason(claim) == "MachineAdopted"


def test_button_presses_during_startup_job_cause_no_extra_command(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.1)
    press_power_button(cluster)
    press_power_button(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert job_commands(cluster) == ["on"]


def test_power_loss_during_boot_fails_claim_and_frees_slot(cluster):
    cluster.add_machine(boot_seconds=60)
    claim = cluster.create_claim()
    cluster.until("on", lambda: cluster.power() == "booting")
    cluster.run(20)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "ReadinessGateTimeout"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"], "the power state is unknown, so a power-off is sent"


def test_manual_power_off_fails_ready_claim_after_grace_period_without_job(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    jobs = len(cluster.jobs())
    press_power_button(cluster)
    elapsed = cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "MachineGone"
    assert elapsed > cluster.settings.boot_window()
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False))
    assert job_commands(cluster) == ["on"]
    assert len(cluster.jobs()) <= jobs
    before = cluster.node()
    cluster.claim_and_wait_until_ready()
    assert cluster.node().uid != before.uid


def test_manual_power_off_during_drain_completes_shutdown(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("stays")
    cluster.create_pdb("never", {"app": "stays"})
    cluster.delete_claim(claim)
    cluster.until("draining", lambda: cluster.slot().status.phase == "draining")
    press_power_button(cluster)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False))
    assert job_commands(cluster) in (["on"], ["on", "off"])


def test_manual_cordon_of_ready_node_only_changes_slot_status(cluster):
    """The cordon lasts ten minutes, which is longer than the readiness gate timeout."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    jobs = [job.uid for job in cluster.jobs()]
    cordon(cluster, unschedulable=True)
    cluster.run(600)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert cluster.node().spec.unschedulable
    cordon(cluster, unschedulable=None)
    cluster.until("usable", lambda: cluster.slot().status.phase == "ready")
    assert [job.uid for job in cluster.jobs() if job.uid not in jobs] == []
    assert job_commands(cluster) == ["on"]


def cordon(cluster, *, unschedulable):
    patch = MergePatch({"spec": {"unschedulable": unschedulable}})
    cluster.client.patch(CoreNode, "node-m", None, patch)


def test_reboot_within_grace_period_keeps_claim_ready_and_starts_no_job(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", boot_seconds=240)
    jobs = [job.uid for job in cluster.jobs()]
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(360)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "ready"
    assert {job.uid for job in cluster.jobs()} <= set(jobs)
    assert job_commands(cluster) == ["on"]
    off = next(
        (entry for entry in cluster.refetch(claim).status.conditions if entry.type == "MachineObservedOff"), None
    )
    assert off is None or off.status == "False"


def test_reboot_longer_than_grace_period_fails_claim_once_and_powers_off(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", boot_seconds=15 * 60)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    assert cluster.reason(claim) == "MachineGone"
    cluster.until("it is back", lambda: cluster.power() == "up")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]
    assert cluster.reasons(claim.name).count("ClaimFailed") == 1


def test_machines_match_their_claims_after_power_outage_in_random_restart_order(cluster):
    """Machines restart in random order, including an unclaimed one. The operator restarts in between."""
    rng = random.Random(1)
    claimed = [f"m{number}" for number in range(4)]
    for name in [*claimed, "spare", "booting"]:
        cluster.add_machine(name)
    claims = {name: cluster.create_claim(name) for name in claimed}
    cluster.until("all ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims.values()))
    used = cluster.claim_and_wait_until_ready("spare")
    cluster.delete_claim(used)
    cluster.until("the spare is off", lambda: cluster.power("spare") == "off")
    late = cluster.create_claim("booting")
    cluster.until("it boots", lambda: cluster.power("booting") == "booting")
    for machine in [*claimed, "spare", "booting"]:
        cluster.call_in_loop(lambda machine=machine: cluster.simulated_machine(machine).cut_power())
    cluster.kill_operator()
    restart_order = [*claimed, "spare", "booting"]
    rng.shuffle(restart_order)
    operator_position = rng.randrange(len(restart_order))
    for number, machine in enumerate(restart_order):
        if number == operator_position:
            cluster.start()
        cluster.run(rng.randrange(60))
        if cluster.power(machine) == "off":
            press_power_button(cluster, machine)
    cluster.until("all ready again", lambda: all(is_up_and_ready(cluster, name) for name in claimed))
    cluster.until("the spare is off", lambda: is_off_and_idle(cluster, "spare"))
    for machine in claimed:
        assert job_commands(cluster, machine) == ["on"]
        assert cluster.phase(claims[machine]) == "ready"
    cluster.until("the boot ended", lambda: cluster.phase(late) in {"ready", "failed", "gone"})
    if cluster.phase(late) == "ready":
        assert job_commands(cluster, "booting") == ["on"]
    else:
        cluster.until("powered off", lambda: is_off_and_idle(cluster, "booting"))
        assert job_commands(cluster, "booting") in (["on", "off"], ["on", "off", "off"])
    assert job_commands(cluster, "spare") == ["on", "off", "off"]


def is_up_and_ready(cluster, machine):
    return cluster.power(machine) == "up" and cluster.slot(machine).status.phase == "ready"


def test_manual_claim_without_labels_adopts_running_machine(cluster):
    cluster.add_machine(on=True, boot_seconds=10)
    cluster.until("on", lambda: cluster.node() is not None and is_node_ready(cluster))
    claim = cluster.create_manual_claim("mine")
    assert claim.metadata.labels == {}
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(3600)
    assert cluster.phase(claim) == "ready"
    assert job_commands(cluster) == []
    cluster.client.delete(type(claim), "mine", "lab")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]


def test_newer_slot_with_same_node_name_is_invalid(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(2)
    duplicate = cluster.slot_body("twin", kubernetesNodeName="node-m")
    duplicate["spec"]["startupPodSpec"]["command"] = ["on", "m"]
    duplicate["spec"]["shutdownPodSpec"]["command"] = ["off", "m"]
    cluster.client.create_json(Node, duplicate, "lab")
    second = cluster.create_claim("twin")
    cluster.run(5)
    assert cluster.reason(second) == "InvalidSlot"
    cluster.run(1800)
    condition = cluster.condition(cluster.slot("twin"), "InvalidSlot")
    assert condition.reason == "NodeNameTaken"
    assert cluster.phase(claim) == "ready"
    assert job_commands(cluster) == ["on"]


def test_late_heartbeats_after_power_off_do_not_cause_second_shutdown(cluster):
    """Delayed heartbeats can make a node look alive after its machine has powered off."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", step=0.2)
    for _ in range(12):
        renew_lease(cluster)
        cluster.run(5)
        assert is_node_ready(cluster)
        assert cluster.phase(claim) == "ready", "the deleted claim remains until the power-off is confirmed"
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


def is_node_ready(cluster):
    return cluster.node().condition("Ready").status == "True"


def renew_lease(cluster):
    """Renew the node's Lease as a kubelet heartbeat does."""
    lease = cluster.get(Lease, "node-m", "kube-node-lease")
    renewed = cluster.clock.now().strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    cluster.client.patch(Lease, lease.name, "kube-node-lease", MergePatch({"spec": {"renewTime": renewed}}))


@pytest.mark.parametrize("claim_state", ["claim deleted", "unclaimed"])
def test_not_ready_node_that_renews_its_lease_counts_as_on(cluster, claim_state):
    """A machine that ignores power-off commands keeps its Node and gets a limited number of shutdown attempts."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    if claim_state == "unclaimed":
        cluster.delete_claim(claim)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
        press_power_button(cluster)
    cluster.set_behaviour("m", power_off="lie")
    cluster.until("ready", lambda: cluster.node() is not None and is_node_ready(cluster))
    before = len(job_commands(cluster))
    if claim_state == "unclaimed":
        before -= 1  # Count the latest power-off too.
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False))
    cluster.until("not ready", lambda: cluster.node() is not None and not is_node_ready(cluster))
    if claim_state == "claim deleted":
        cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: len(job_commands(cluster)) > before)
    cluster.until("KubeletAlive is reported", lambda: cluster.condition(cluster.slot(), "KubeletAlive"))
    cluster.run(600)
    assert cluster.node() is not None, "the node of a machine that is on is never deleted"
    if claim_state == "claim deleted":
        assert cluster.phase(claim) == "ready"
    new_commands = job_commands(cluster)[before:]
    assert set(new_commands) == {"off"}
    assert 1 <= len(new_commands) <= cluster.settings.max_attempts + 1
    cluster.set_behaviour("m", power_off="obey")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=2 * 3600)
