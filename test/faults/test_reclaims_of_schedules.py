"""What the schedule of a machine says and does while its owner takes it back. Virtual time."""

import pytest
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

OPEN = {"windows": [{"from": "00:00", "to": "24:00"}]}


@pytest.fixture
def workstation(cluster):
    """Somebody's machine, which has a node before anything begins."""
    cluster.group(deleteNodeObjects=False)
    cluster.machine(slot={"killIfCommands": ["steam"]})
    return cluster


def ask(cluster, said="true", node="node-m"):
    marks = {
        names.ANNOTATION_RECLAIM_REQUESTED: said,
        names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T10:00:00Z",
    }
    cluster.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": marks}}))


def held(cluster):
    found = cluster.get(NodeReclaim, "m")
    return found is not None and found.status.phase == "Held"


def serves(cluster):
    return cluster.sm() is not None and cluster.sm().status.phase == "Active" and cluster.power() == "up"


def scheduled(cluster, schedule=OPEN, **spec):
    cluster.schedule(schedule=schedule, gracefulShutdownTimeout="1h", nodeDrainTimeout="1h", **spec)
    cluster.until("serving", lambda: serves(cluster) and any(str(c.phase) == "ready" for c in cluster.claims()))


def waiting(cluster):
    cluster.delete_claim(cluster.ready())
    cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims())
    cluster.run(120)
    add_foreign_lock(cluster, "scale-down", 600)
    cluster.schedule(schedule=OPEN)
    cluster.until("asked for", lambda: any(claim.status.attempt for claim in cluster.claims()))


def active(cluster):
    scheduled(cluster)


def shutting_down(cluster):
    scheduled(cluster, {"windows": [{"from": "09:00", "to": "09:10"}]})
    cluster.until("in its grace", lambda: cluster.sm().status.phase == "ShuttingDown")


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-22")
@pytest.mark.parametrize("reached", [waiting, active, shutting_down], ids=lambda reached: reached.__name__)
def test_whether_its_machine_waits_serves_or_leaves_the_schedule_ends_switched_off_at_once(workstation, reached):
    cluster = workstation
    reached(cluster)
    cluster.pod("work")
    cluster.create_pdb("never", {"app": "work"})
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(1)
    assert cluster.sm().status.phase == "Disabled"
    assert not cluster.sm().spec.schedule.enabled
    told = [
        entry for entry in cluster.reported if entry.name == "hours" and entry.reason.startswith("EmergencyReclaim")
    ]
    assert "EmergencyReclaimDisabledSchedule" in [entry.reason for entry in told]
    assert any("process-match: steam" in entry.message for entry in told)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-24")
def test_the_next_window_does_not_take_the_machine_again(workstation):
    cluster = workstation
    scheduled(cluster, {"windows": [{"from": "09:00", "to": "09:30"}, {"from": "10:00", "to": "18:00"}]})
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.advance_to("10:30")
    assert held(cluster)
    assert not [claim for claim in cluster.claims() if claim.active]
    assert cluster.reasons("hours").count("EmergencyReclaimDisabledSchedule") == 1


@pytest.mark.requirement("RECLAIM-48")
def test_who_enables_the_schedule_outside_its_window_has_it_waiting_for_the_next_one(workstation):
    cluster = workstation
    scheduled(cluster, {"windows": [{"from": "09:00", "to": "09:10"}, {"from": "10:00", "to": "18:00"}]})
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.advance_to("09:20")
    cluster.schedule(schedule={"enabled": True})
    cluster.until("released machines", lambda: cluster.get(NodeReclaim, "m") is None, within=60)
    cluster.run(1)
    assert cluster.sm().status.phase == "Inactive"
    cluster.advance_to("10:10")
    assert serves(cluster)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-6")
@pytest.mark.parametrize("said", ["false", "True", "1", ""])
def test_anything_but_the_literal_true_is_no_request(workstation, said):
    cluster = workstation
    claim = cluster.ready()
    ask(cluster, said)
    cluster.run(30)
    assert cluster.get(NodeReclaim, "m") is None
    assert cluster.phase(claim) == "ready"


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-16")
def test_a_request_on_one_machine_takes_no_other(workstation):
    cluster = workstation
    cluster.machine("other", slot={"killIfCommands": ["steam"]})
    theirs = cluster.ready("other")
    cluster.ready()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    assert cluster.get(NodeReclaim, "other") is None
    assert cluster.phase(theirs) == "ready"
    assert not cluster.node("other").spec.unschedulable


@pytest.mark.requirement("RECLAIM-42")
def test_a_return_that_waits_says_so(workstation):
    cluster = workstation
    scheduled(cluster)
    asked = MergePatch({"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}}})
    for _ in range(2):
        cluster.client.patch(CoreNode, "node-m", None, asked)
        cluster.run(10)
        assert cluster.sm().status.reclaim.disabled_generation == cluster.sm().metadata.generation
        cluster.schedule(schedule={"enabled": True})
        cluster.run(20)
    assert [one.reason for one in cluster.sm().status.conditions if one.type == "Scheduled"] == ["ReturnSpaced"]


@pytest.mark.requirement("SCHEDULE-26")
def test_the_window_of_a_schedule_that_does_not_have_the_slot_takes_the_machine_from_nobody(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "17:00", "to": "18:00"}]})
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: held(cluster), within=300)
    cluster.schedule("younger", schedule=OPEN)
    cluster.run(30)
    assert held(cluster)
    assert "MachineReturned" not in cluster.reasons()


@pytest.mark.requirement("RECLAIM-3")
def test_a_stored_pattern_that_admission_would_refuse_reaches_no_agent(cluster):
    cluster.namespace(names.AGENT_NAMESPACE)
    cluster.machine(slot={"killIfCommands": ["argv: ", "steam"]})
    cluster.ready()
    told = cluster.get(ConfigMap, "reclaim-agent-node-m", names.AGENT_NAMESPACE)
    assert 'match_argv_substrings = ["steam"]' in told.data["reclaim.toml"]
    assert "InvalidSpec" in cluster.reasons("m")
