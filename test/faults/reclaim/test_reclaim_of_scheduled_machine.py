"""How a schedule behaves when its machine is reclaimed."""

import pytest
from virtual.activity import ACTIVITY_CHECK

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.v2alpha1 import Node, NodeReclaim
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


@pytest.mark.parametrize("downtime", [0, 60])
@pytest.mark.matrix
def test_machine_returned_while_operator_is_down_is_powered_off_when_window_closes(workstation, downtime):
    cluster = workstation
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"activityCheck": ACTIVITY_CHECK}}))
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
def test_request_annotation_other_than_true_is_ignored(workstation):
    cluster = workstation
    claim = cluster.claim_and_wait_until_ready()
    for value in ("false", "True", "1", ""):
        request_reclaim(cluster, value)
        cluster.run(30)
        assert cluster.get(NodeReclaim, "m") is None, value
        assert cluster.phase(claim) == "ready", value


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
