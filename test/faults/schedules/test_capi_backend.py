"""Schedules with the Cluster API backend, with the operator set up as for `--cluster-api`.

Runs on virtual time.
"""

from contextlib import nullcontext
from dataclasses import replace

import pytest
from capi.backend_harness import scheduled_machine_body
from capi.cluster import CapiCluster
from virtual.metrics import MetricsProbe
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ANNOTATION_RETURN_NOW, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import explain as cli_explain
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


@pytest.fixture
def cluster():
    with CapiCluster() as running:
        running.start()
        yield running


@pytest.mark.exhaustive
def test_status_records_last_scheduled_time(cluster):
    begun = cluster.time.now()
    cluster.start_machine()
    assert cluster.scheduled_machine("web").status.last_scheduled_time == begun


def test_drain_that_outlasts_its_timeout_is_exported_for_the_alert(cluster):
    cluster.start_machine(gracefulShutdownTimeout="0s", nodeDrainTimeout="10s")
    metrics = MetricsProbe(cluster)
    cluster.create_pod("database", "web")
    cluster.create_pdb("database", {"app": "database"})
    cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.run(5)
    assert metrics["schedule_removal_blocked"] == {}
    cluster.run(10)
    assert metrics["schedule_removal_blocked"] == {"lab/web": 1}
    cluster.client.delete(Pod, "database", "lab")
    cluster.until("the drain has finished", lambda: not metrics["schedule_removal_blocked"], within=60)


def test_reclaim_of_control_plane_node_is_rejected(cluster):
    cluster.start_machine()
    cluster.patch_node_metadata(labels={"node-role.kubernetes.io/control-plane": ""})
    cluster.request_reclaim()
    cluster.run(30)
    assert cluster.is_machine_ready()
    assert not cluster.has_agent_config()
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.web_node.metadata.annotations
    assert {event.kind for event in cluster.reported if event.reason == "NodeProtected"} == {
        "CoreNode",
        "ScheduledMachine",
    }


def test_reclaim_deletes_operator_pod_last(cluster):
    cluster.assembly = replace(cluster.assembly, own_node="web", own_pod="lab/manager")
    cluster.restart()
    cluster.start_machine()
    cluster.create_pod("manager", "web")
    crash = RequestHook(
        cluster, lambda method, target, _: method == "DELETE" and "/pods/manager" in target, kills_operator=True
    )
    cluster.request_reclaim()
    cluster.run(30)
    assert crash.triggered
    assert not cluster.scheduled_machine("web").spec.schedule.enabled
    assert cluster.kinds.machine not in cluster.capi_objects()


@pytest.mark.exhaustive
@pytest.mark.parametrize("end", ["returns", "deleted"])
def test_reclaimed_node_stays_cordoned_until_schedule_is_enabled_or_deleted(cluster, end):
    cluster.start_machine(keep_nodes=True)
    cluster.reclaim_and_wait()
    assert cluster.web_node.spec.unschedulable
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.web_node.metadata.annotations
    if end == "returns":
        cluster.apply_schedule("web", schedule={"enabled": True})
    else:
        cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.until("open", lambda: not cluster.web_node.spec.unschedulable, within=120)
    assert names.TAINT_RECLAIMED not in [taint.key for taint in cluster.web_node.spec.taints]


def test_agent_is_removed_from_node_when_schedule_is_deleted(cluster):
    cluster.start_machine(keep_nodes=True)
    assert cluster.has_agent_config()
    cluster.apply_schedule("web", killSwitch=True)
    cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.until(
        "cleaned up", lambda: cluster.scheduled_machine("web") is None and not cluster.has_agent_config(), within=60
    )


def test_slot_handles_reclaim_when_node_also_belongs_to_a_schedule(cluster):
    cluster.start_machine()
    cluster.client.create_json(Node, cluster.slot_body("m", kubernetesNodeName="web", killIfCommands=["steam"]), "lab")
    cluster.request_reclaim()
    cluster.run(70)
    assert cluster.get(NodeReclaim, "m").status.phase == "Held"
    assert len(cluster.capi_objects()) == 3
    assert cluster.web_node.spec.unschedulable
    assert not cluster.has_agent_config()
    before = len(cluster.operator.client.transport.writes)
    cluster.run(130)
    assert cluster.operator.client.transport.writes[before:] == []


def test_reclaim_command_ignores_same_named_node_of_another_cluster(cluster):
    elsewhere = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "host", "uid": "other"}}}
    with pytest.raises(ActionError, match="is not in the cluster"):
        reclaims.reclaim(
            Actor(cluster.client, cluster.clock),
            ScheduledMachine.from_json(scheduled_machine_body("web", "v1beta2") | elsewhere),
        )
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.get(CoreNode, "host", None).metadata.annotations


@pytest.mark.exhaustive
def test_kill_switch_ends_drain_of_deleted_schedule(cluster):
    cluster.start_machine()
    cluster.create_pod("kept", "web")
    cluster.create_pdb("never", {"app": "kept"})
    cluster.client.delete(ScheduledMachine, "web", "lab")
    cluster.run(5)
    assert not cluster.get(Pod, "kept").deleting
    cluster.apply_schedule("web", killSwitch=True)
    cluster.until("gone", lambda: cluster.scheduled_machine("web") is None, within=40)


@pytest.mark.slow
def test_kill_switch_cordons_node_that_outlives_its_machine(cluster):
    cluster.start_machine(keep_nodes=True)
    cluster.apply_schedule("web", killSwitch=True)
    cluster.until("gone", lambda: not cluster.capi_objects(), within=60)
    assert cluster.web_node.spec.unschedulable
    cluster.apply_schedule("web", killSwitch=False)
    cluster.until("back", cluster.is_machine_ready, within=60)


def scheduled_condition(cluster):
    return next(
        (condition.status, condition.reason)
        for condition in cluster.scheduled_machine("web").status.conditions
        if condition.type == "Scheduled"
    )


def return_by_command(cluster):
    reclaims.return_machine(Actor(cluster.client, cluster.clock), cluster.scheduled_machine("web"))


def return_by_annotation(cluster):
    cluster.client.patch(
        ScheduledMachine, "web", "lab", MergePatch({"metadata": {"annotations": {ANNOTATION_RETURN_NOW: "true"}}})
    )


@pytest.mark.slow
@pytest.mark.parametrize("return_machine", [return_by_command, return_by_annotation])
@pytest.mark.matrix
def test_gitops_sync_does_not_undo_manual_reclaim(cluster, return_machine):
    cluster.start_machine(keep_nodes=True)
    return_by_annotation(cluster)  # Set before the reclaim, so it must not end that reclaim.
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.scheduled_machine("web"), "a game")
    for _ in range(3):
        cluster.run(30)
        cluster.apply_schedule("web", schedule={"enabled": True})
    assert cluster.capi_objects() == []
    assert not cluster.has_agent_config()
    assert scheduled_condition(cluster) == ("False", "EmergencyReclaim")
    return_machine(cluster)
    cluster.until("back", lambda: cluster.is_machine_ready() and cluster.has_agent_config(), within=30)
    cluster.reclaim_and_wait()
    assert not cluster.scheduled_machine("web").status.reclaim.by_hand


def test_delayed_return_is_reported_and_annotation_skips_the_delay(cluster):
    cluster.start_machine()
    for _ in range(2):
        cluster.until("running", cluster.is_machine_ready, within=60)
        cluster.reclaim_and_wait()
        assert (
            cluster.scheduled_machine("web").status.reclaim.disabled_generation
            == cluster.scheduled_machine("web").metadata.generation
        )
        cluster.apply_schedule("web", schedule={"enabled": True})
    cluster.run(5)
    assert scheduled_condition(cluster) == ("False", "ReturnBackoff")
    return_by_annotation(cluster)
    cluster.until("back", cluster.is_machine_ready, within=20)
    assert cluster.scheduled_machine("web").status.reclaim.returns == 0
    assert not cluster.scheduled_machine("web").metadata.annotations


@pytest.mark.exhaustive
def test_return_during_eviction_is_not_undone(cluster):
    cluster.start_machine()
    cluster.request_reclaim()
    cluster.run(0.5)
    assert cluster.scheduled_machine("web").status.phase == "EmergencyRemove"
    assert not cluster.scheduled_machine("web").spec.schedule.enabled
    return_by_command(cluster)
    cluster.until("back", cluster.is_machine_ready, within=60)


def test_kill_if_commands_without_agent_emits_event(cluster):
    cluster.start_machine(agent_namespace=False)
    assert "AgentNotInstalled" in cluster.reasons("web")


@pytest.mark.slow
def test_removing_kill_if_commands_outside_window_removes_agent_immediately(cluster):
    cluster.start_machine(keep_nodes=True)
    cluster.apply_schedule("web", schedule={"hoursOfDay": ["3"]})
    cluster.until("gone", lambda: cluster.scheduled_machine("web").status.phase == "Inactive", within=60)
    assert cluster.has_agent_config()
    cluster.apply_schedule("web", killIfCommands=None)
    cluster.until("cleaned up", lambda: not cluster.has_agent_config(), within=2)


def test_explain_shows_reclaim_reason_and_return_command(cluster, monkeypatch, capsys):
    monkeypatch.setattr(cli_explain, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))

    def explain_output():
        cli_explain.explain(["sm/web"])
        return " ".join(capsys.readouterr().out.split())

    cluster.kill_operator()
    cluster.define()
    assert "has not been reconciled" in explain_output()
    cluster.start()
    cluster.until("running", cluster.is_machine_ready)
    assert "web is Active" in explain_output()
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.scheduled_machine("web"), "a [/game]")
    cluster.run(30)
    for expected in ("reclaimed manually at", "a [/game]", "homelab-autoscaler return sm/web"):
        assert expected in explain_output()
    assert "Enable the schedule" not in explain_output()
