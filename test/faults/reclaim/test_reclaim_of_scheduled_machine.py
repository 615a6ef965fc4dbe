"""How a schedule behaves when its machine is reclaimed."""

import pytest
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

ALWAYS_OPEN = {"windows": [{"from": "00:00", "to": "24:00"}]}


@pytest.fixture
def workstation(cluster):
    """A cluster that keeps Node objects, with one machine that has the reclaim agent enabled."""
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    return cluster


def request_reclaim(cluster, value="true", node="node-m"):
    annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: value,
        names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T10:00:00Z",
    }
    cluster.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": annotations}}))


def is_reclaimed(cluster):
    found = cluster.get(NodeReclaim, "m")
    return found is not None and found.status.phase == "Held"


def is_in_service(cluster):
    return (
        cluster.scheduled_machine() is not None
        and cluster.scheduled_machine().status.phase == "Active"
        and cluster.power() == "up"
    )


def create_schedule_and_wait(cluster, schedule=ALWAYS_OPEN, **spec):
    cluster.apply_schedule(schedule=schedule, gracefulShutdownTimeout="1h", nodeDrainTimeout="1h", **spec)
    cluster.until(
        "in service", lambda: is_in_service(cluster) and any(str(c.phase) == "ready" for c in cluster.claims())
    )


def enter_waiting(cluster):
    ready_claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(ready_claim)
    cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims())
    cluster.run(120)
    add_foreign_lock(cluster, "scale-down", 600)
    cluster.apply_schedule(schedule=ALWAYS_OPEN)
    cluster.until("claim created", lambda: any(claim.status.attempt for claim in cluster.claims()))


def enter_active(cluster):
    create_schedule_and_wait(cluster)


def enter_shutting_down(cluster):
    create_schedule_and_wait(cluster, {"windows": [{"from": "09:00", "to": "09:10"}]})
    cluster.until("grace period started", lambda: cluster.scheduled_machine().status.phase == "ShuttingDown")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "enter_phase", [enter_waiting, enter_active, enter_shutting_down], ids=lambda enter_phase: enter_phase.__name__
)
def test_reclaim_disables_schedule_immediately_in_every_phase(workstation, enter_phase):
    cluster = workstation
    enter_phase(cluster)
    cluster.create_pod("work")
    cluster.create_pdb("never", {"app": "work"})
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.run(1)
    assert cluster.scheduled_machine().status.phase == "Disabled"
    assert not cluster.scheduled_machine().spec.schedule.enabled
    reclaim_events = [
        entry for entry in cluster.reported if entry.name == "hours" and entry.reason.startswith("EmergencyReclaim")
    ]
    assert "EmergencyReclaimDisabledSchedule" in [entry.reason for entry in reclaim_events]
    assert any("process-match: steam" in entry.message for entry in reclaim_events)


@pytest.mark.exhaustive
def test_schedule_enabled_outside_window_waits_for_next_window(workstation):
    cluster = workstation
    create_schedule_and_wait(cluster, {"windows": [{"from": "09:00", "to": "09:03"}, {"from": "09:20", "to": "18:00"}]})
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.advance_to("09:04")
    cluster.apply_schedule(schedule={"enabled": True})
    cluster.until("returned", lambda: cluster.get(NodeReclaim, "m") is None, within=60)
    cluster.run(1)
    assert cluster.scheduled_machine().status.phase == "Inactive"
    cluster.advance_to("09:23")
    assert is_in_service(cluster)


@pytest.mark.parametrize("downtime", [0, 60])
@pytest.mark.matrix
def test_machine_returned_while_operator_is_down_is_powered_off_when_window_closes(workstation, downtime):
    cluster = workstation
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:05"}]}, gracefulShutdownTimeout="0s")
    cluster.until("in service", lambda: is_in_service(cluster))
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.kill_operator()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.apply_schedule(schedule={"enabled": True})
    cluster.run(downtime)
    # Delay the schedule's claim, so that the reclaim controller runs first.
    cluster.plane.server.faults.add(
        Fault(kind="error", code=500, verb="create", resource="infra.homecluster.dev/nodeclaims")
    )
    cluster.start()
    cluster.run(1)
    cluster.plane.server.faults.clear()
    cluster.until("off", lambda: cluster.power() == "off", within=1200, step=5)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_schedule_records_node_name_before_reclaim_has_a_status(workstation):
    cluster = workstation
    create_schedule_and_wait(cluster)
    denier = RequestDenier([(RequestPattern("PATCH", ".*/nodereclaims/m/status"), RBAC_DENIAL)])
    cluster.intercept_requests(denier.respond)

    request_reclaim(cluster)
    cluster.until("recorded", lambda: cluster.scheduled_machine().status.reclaim is not None)

    assert not cluster.get(NodeReclaim, "m").status.node_name
    assert cluster.scheduled_machine().status.reclaim.node_name == "node-m"


@pytest.mark.exhaustive
def test_request_annotation_other_than_true_is_ignored(workstation):
    cluster = workstation
    claim = cluster.claim_and_wait_until_ready()
    for value in ("false", "True", "1", ""):
        request_reclaim(cluster, value)
        cluster.run(30)
        assert cluster.get(NodeReclaim, "m") is None, value
        assert cluster.phase(claim) == "ready", value


@pytest.mark.exhaustive
def test_request_does_not_affect_other_machines(workstation):
    cluster = workstation
    cluster.add_machine("other", slot={"killIfCommands": ["steam"]})
    other_claim = cluster.claim_and_wait_until_ready("other")
    cluster.claim_and_wait_until_ready()
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    assert cluster.get(NodeReclaim, "other") is None
    assert cluster.phase(other_claim) == "ready"
    assert not cluster.node("other").spec.unschedulable


@pytest.mark.slow
def test_delayed_return_is_reported_in_scheduled_condition(workstation):
    cluster = workstation
    create_schedule_and_wait(cluster)
    reclaim_request = MergePatch({"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}}})
    for _ in range(2):
        cluster.client.patch(CoreNode, "node-m", None, reclaim_request)
        cluster.run(10)
        assert (
            cluster.scheduled_machine().status.reclaim.disabled_generation
            == cluster.scheduled_machine().metadata.generation
        )
        cluster.apply_schedule(schedule={"enabled": True})
        cluster.run(20)
    assert [
        condition.reason for condition in cluster.scheduled_machine().status.conditions if condition.type == "Scheduled"
    ] == ["ReturnBackoff"]


def test_window_of_schedule_that_does_not_own_slot_does_not_end_reclaim(workstation):
    cluster = workstation
    cluster.apply_schedule(schedule={"windows": [{"from": "17:00", "to": "18:00"}]})
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=300)
    cluster.apply_schedule("younger", schedule=ALWAYS_OPEN)
    cluster.run(30)
    assert is_reclaimed(cluster)
    assert "MachineReturned" not in cluster.reasons()


@pytest.mark.slow
def test_invalid_stored_pattern_is_left_out_of_agent_config(cluster):
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.add_machine(slot={"killIfCommands": ["argv: ", "steam"]})
    cluster.claim_and_wait_until_ready()
    config_map = cluster.get(ConfigMap, "reclaim-agent-node-m", names.AGENT_NAMESPACE)
    assert 'match_argv_substrings = ["steam"]' in config_map.data["reclaim.toml"]
    assert "InvalidSpec" in cluster.reasons("m")
