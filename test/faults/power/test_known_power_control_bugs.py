"""Power commands that are ignored, repeated, delayed or wrongly reported as successful.

Reproduces bug reports of other projects. See "Observed power state", "Conflicting power commands" and "Wake-on-LAN and
BMCs" in test/field-reports.md.
"""

from datetime import datetime, timedelta

import pytest

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.runtime.errors import TransportError


@pytest.mark.exhaustive
def test_machine_is_not_considered_off_when_power_off_is_only_accepted(cluster):
    cluster.add_machine(stop_seconds=65)
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("the Job finished", lambda: any(job.succeeded and "shutdown" in job.name for job in cluster.jobs()))
    cluster.run(55)
    assert cluster.power() == "stopping"
    assert cluster.slot().status.power_state is PowerState.ON
    assert cluster.phase(claim) == "ready"
    assert not cluster.increase_size(), "the slot is not free"
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "off"
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("command", "script", "firmware"),
    [
        ("on", {"code": 1}, "obey"),
        ("on", {}, "late"),
        ("off", {"code": 1}, "obey"),
        ("off", {}, "late"),
        ("off", {"commands_sent": 2}, "obey"),
        ("on", {"commands_sent": 3}, "obey"),
    ],
    ids=[
        "on fails after working",
        "reply to on lost",
        "off fails after working",
        "reply to off lost",
        "off x2",
        "on x3",
    ],
)
def test_exit_code_and_observed_power_state_decide_the_result(cluster, command, script, firmware):
    """A startup Job that exits with an error fails the claim. In every case, the machine ends up off."""
    cluster.add_machine(**{f"power_{command}": firmware})
    cluster.set_power_script(command, "m", **script)
    claim = cluster.create_claim()
    if command == "on" and script.get("commands_sent", 1) == 1:
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=60)
        assert cluster.reason(claim) == "StartupJobFailed"
    else:
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
        cluster.delete_claim(claim)
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off", lambda: cluster.power() == "off", within=300)
    cluster.run(900)
    assert cluster.power() == "off"
    assert cluster.slot().status.phase == "off"


@pytest.mark.exhaustive
def test_unreadable_node_is_not_considered_off_or_deleted(cluster):
    """The power state is derived from the API server, so API errors must not change it."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.operator.client.transport.before = _fail_writes_and_lease_reads
    cluster.operator.resync()
    cluster.run(600)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]
    cluster.operator.client.transport.before = lambda *_: None
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")


def _fail_writes_and_lease_reads(method, target, _body):
    if "/leases/" in target or method != "GET":
        raise TransportError(f"{method} {target}: no response", sent=False)


@pytest.mark.exhaustive
def test_slot_reports_needs_human_when_shutdown_script_keeps_failing(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    cluster.delete_claim(claim)
    cluster.run(1700)
    slot = cluster.slot()
    assert cluster.condition(slot, SlotCondition.NEEDS_HUMAN)
    assert slot.status.phase != "off"
    assert cluster.reasons().count("ShutdownJobFailed") == 3
    assert cluster.power() == "up"


@pytest.mark.exhaustive
def test_boots_that_fail_immediately_back_off(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=1, code=1)
    cluster.run_autoscaler(1, 3600, every=5)
    entries = cluster.room.ledger.entries("m")
    power_on_times = [datetime.fromisoformat(entry.time) for entry in entries if entry.command == "on"]
    assert len(power_on_times) == 6, "two rounds of attempts per hour"
    assert power_on_times[3] - power_on_times[2] >= timedelta(seconds=1700), "about 30 minutes between the rounds"


@pytest.mark.exhaustive
def test_claim_created_during_shutdown_waits_without_using_an_attempt(cluster):
    cluster.add_machine(stop_seconds=20)
    first = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=30)
    cluster.delete_claim(first)
    cluster.until("the shutdown runs", lambda: "off" in cluster.commands())
    second = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(second) == "ready")
    assert cluster.commands() == ["on", "off", "on"]
    assert cluster.refetch(second).status.attempt == 1
    assert_jobs_never_overlap(cluster)


def assert_jobs_never_overlap(cluster):
    unsuspended, ended = {}, set()
    for write in cluster.writes():
        if not write.resource.endswith("jobs"):
            continue
        if write.verb == "patch" and not write.subresource:
            assert set(unsuspended) <= ended, f"{write.name} was unsuspended during {set(unsuspended) - ended}"
            unsuspended[write.name] = True
        if write.subresource == "status" or write.verb == "delete":
            ended.update(job.name for job in cluster.jobs() if job.finished)


@pytest.mark.exhaustive
@pytest.mark.parametrize("adopt", [False, True])
def test_manually_started_machine_is_drained_before_power_off(cluster, adopt):
    cluster.apply_group(adoptRunningMachines=adopt)
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    claim = cluster.claims()[0]
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.phase(claim) == "gone")
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("it joins and gets a pod", lambda: cluster.node() is not None)
    cluster.create_pod("app")
    cluster.until("off again", lambda: cluster.power() == "off", within=600)
    order = [str(write) for write in cluster.writes() if "eviction" in str(write) or "node-m" in str(write)]
    assert any("eviction" in line for line in order), order
    assert cluster.commands() == ["on", "off", "on", "off"]
    cluster.until("clean", lambda: cluster.get(CoreNode, "node-m", None) is None)


@pytest.mark.exhaustive
def test_claim_becomes_ready_when_machine_is_started_manually_during_boot(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0)
    claim = cluster.create_claim()
    cluster.run(10)
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    senders = [entry.sender for entry in cluster.room.ledger.entries("m")]
    assert senders == ["hand"]
    found = cluster.refetch(claim)
    assert found.status.power_requested_at < found.status.ready_at
    assert found.status.job_name


@pytest.mark.exhaustive
def test_repeated_wake_packets_count_as_one_attempt(cluster):
    cluster.add_machine(power_on="lie")
    cluster.set_power_script("on", "m", commands_sent=4, seconds=40)
    claim = cluster.create_claim()
    cluster.run(20)
    cluster.set_behaviour("m", power_on="obey")
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("on", "m-startup"))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.exhaustive
def test_another_slot_is_used_when_machine_does_not_wake(cluster):
    cluster.add_machine("a", slot={"pricing": {"hourlyRate": "0.01"}})
    cluster.add_machine("b", slot={"pricing": {"hourlyRate": "0.02"}})
    claim = cluster.claim_and_wait_until_ready("a")
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.phase(claim) == "gone")
    cluster.set_behaviour("a", power_on="lie")
    cluster.run_autoscaler(1, 500)
    assert cluster.power("b") == "up", "the first failure is enough"
    cluster.run_autoscaler(2, 1600)
    assert cluster.commands("a").count("on") == 1 + 3, "the first boot and three failed ones"
    assert cluster.slot("a").status.last_claim.attempt == 3
    condition = cluster.condition(cluster.slot("a"), SlotCondition.EXHAUSTED)
    assert "3 boots failed in a row" in condition.message


@pytest.mark.exhaustive
def test_hanging_bmc_does_not_delay_other_slots(cluster):
    cluster.add_machine("a")
    cluster.add_machine("b")
    cluster.set_power_script("on", "a", hangs=True)
    hanging = cluster.create_claim("a")
    healthy = cluster.create_claim("b")
    assert cluster.until("b is ready", lambda: cluster.phase(healthy) == "ready") < 120
    cluster.until("a failed", lambda: cluster.phase(hanging) == "failed", within=400)
    assert cluster.reason(hanging) == "StartupJobTimeout"
    cluster.until(
        "no pod of it is left",
        lambda: not [pod for pod in cluster.pods() if "startup" in pod.name and pod.status.phase == "Running"],
        within=60,
    )
    assert cluster.commands("b") == ["on"]
