"""Schedules with the Cluster API backend, with the operator set up as for `--cluster-api`.

Runs on virtual time.
"""

import itertools
from contextlib import nullcontext
from dataclasses import replace

import orjson
import pytest
from capi.backend_harness import scheduled_machine_body
from capi.cluster import CapiCluster
from virtual.operator import OperatorKilled
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED, ANNOTATION_RETURN_NOW, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.cli.commands import explain as cli_explain
from homelab_autoscaler.cli.commands import reclaim as cli_reclaim
from homelab_autoscaler.cli.commands import reclaim as cli_return
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.runtime.errors import TransportError

pytestmark = pytest.mark.faults


@pytest.fixture
def site():
    with CapiCluster() as running:
        running.start()
        yield running


def test_status_records_last_scheduled_time(site):
    begun = site.time.now()
    site.start_machine()
    assert site.sm("web").status.last_scheduled_time == begun


@pytest.mark.requirement("RECLAIM-11")
def test_reclaim_of_control_plane_node_is_rejected(site):
    site.start_machine()
    site.patch_node_metadata(labels={"node-role.kubernetes.io/control-plane": ""})
    site.request()
    site.run(30)
    assert site.is_machine_ready()
    assert not site.has_agent_config()
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.web_node.metadata.annotations
    assert {event.kind for event in site.reported if event.reason == "NodeProtected"} == {
        "CoreNode",
        "ScheduledMachine",
    }


@pytest.mark.requirement("RECLAIM-21")
def test_reclaim_deletes_operator_pod_last(site):
    site.assembly = replace(site.assembly, own_node="web", own_pod="lab/manager")
    site.restart()
    site.start_machine()
    site.pod("manager", "web")
    strike = RequestHook(site, lambda method, target, _: method == "DELETE" and "/pods/manager" in target, kills=True)
    site.request()
    site.run(30)
    assert strike.triggered
    assert not site.sm("web").spec.schedule.enabled
    assert site.kinds.machine not in site.capi_objects()


@pytest.mark.requirement("RECLAIM-46")
@pytest.mark.parametrize("end", ["returns", "deleted"])
def test_reclaimed_node_stays_cordoned_until_schedule_is_enabled_or_deleted(site, end):
    site.start_machine(nodes_stay=True)
    site.take()
    assert site.web_node.spec.unschedulable
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.web_node.metadata.annotations
    if end == "returns":
        site.schedule("web", schedule={"enabled": True})
    else:
        site.client.delete(ScheduledMachine, "web", "lab")
    site.until("open", lambda: not site.web_node.spec.unschedulable, within=120)
    assert names.TAINT_RECLAIMED not in [taint.key for taint in site.web_node.spec.taints]


@pytest.mark.requirement("RECLAIM-32")
def test_agent_is_removed_from_node_when_schedule_is_deleted(site):
    site.start_machine(nodes_stay=True)
    assert site.has_agent_config()
    site.schedule("web", killSwitch=True)
    site.client.delete(ScheduledMachine, "web", "lab")
    site.until("cleaned up", lambda: site.sm("web") is None and not site.has_agent_config(), within=60)


@pytest.mark.requirement("RECLAIM-13")
def test_slot_handles_reclaim_when_node_also_belongs_to_a_schedule(site):
    site.start_machine()
    site.client.create_json(Node, site.slot_body("m", kubernetesNodeName="web", killIfCommands=["steam"]), "lab")
    site.request()
    site.run(70)
    assert site.get(NodeReclaim, "m").status.phase == "Held"
    assert len(site.capi_objects()) == 3
    assert site.web_node.spec.unschedulable
    assert not site.has_agent_config()
    before = len(site.operator.client.transport.writes)
    site.run(130)
    assert site.operator.client.transport.writes[before:] == []


@pytest.mark.requirement("RECLAIM-45")
def test_manual_return_resets_return_count(site):
    site.start_machine()
    for annotations, returns in (({}, 1), ({ANNOTATION_RECLAIM_DISABLED: None}, 0)):
        site.take()
        body = {"metadata": {"annotations": annotations}, "spec": {"schedule": {"enabled": True}}}
        site.client.patch(ScheduledMachine, "web", "lab", MergePatch(body))
        site.until("back", site.is_machine_ready, within=50)
        assert site.sm("web").status.reclaim.returns == returns


@pytest.mark.requirement("RECLAIM-14")
def test_reclaim_command_ignores_same_named_node_of_another_cluster(site):
    elsewhere = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "host"}}}
    with pytest.raises(CommandError, match="is not in the cluster"):
        cli_reclaim._reclaim_capi_machine(
            site.client, ScheduledMachine.from_json(scheduled_machine_body("web", "v1beta2") | elsewhere), ""
        )
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.get(CoreNode, "host", None).metadata.annotations


def test_kill_switch_ends_drain_of_deleted_schedule(site):
    site.start_machine()
    site.pod("kept", "web")
    site.create_pdb("never", {"app": "kept"})
    site.client.delete(ScheduledMachine, "web", "lab")
    site.run(5)
    assert not site.get(Pod, "kept").deleting
    site.schedule("web", killSwitch=True)
    site.until("gone", lambda: site.sm("web") is None, within=40)


@pytest.mark.requirement("SCHEDULE-49")
def test_kill_switch_cordons_node_that_outlives_its_machine(site):
    site.start_machine(nodes_stay=True)
    site.schedule("web", killSwitch=True)
    site.until("gone", lambda: not site.capi_objects(), within=60)
    assert site.web_node.spec.unschedulable
    site.schedule("web", killSwitch=False)
    site.until("back", site.is_machine_ready, within=60)


def scheduled_condition(site):
    return next(
        (condition.status, condition.reason)
        for condition in site.sm("web").status.conditions
        if condition.type == "Scheduled"
    )


def return_by_command(site):
    cli_return._reenable_schedules(site.client, [site.sm("web")])


def return_by_annotation(site):
    site.client.patch(
        ScheduledMachine, "web", "lab", MergePatch({"metadata": {"annotations": {ANNOTATION_RETURN_NOW: "true"}}})
    )


@pytest.mark.requirement("RECLAIM-49")
@pytest.mark.parametrize("give_back", [return_by_command, return_by_annotation])
def test_gitops_sync_does_not_undo_manual_reclaim(site, give_back):
    site.start_machine(nodes_stay=True)
    return_by_annotation(site)  # Set before the reclaim, so it must not end that reclaim.
    cli_reclaim._reclaim_capi_machine(site.client, site.sm("web"), "a game")
    for _ in range(3):
        site.run(30)
        site.schedule("web", schedule={"enabled": True})
    assert (site.capi_objects(), site.has_agent_config(), scheduled_condition(site)) == (
        [],
        False,
        ("False", "HeldByHand"),
    )
    give_back(site)
    site.until("back", lambda: site.is_machine_ready() and site.has_agent_config(), within=30)
    site.take()
    assert not site.sm("web").status.reclaim.by_hand


@pytest.mark.requirement("RECLAIM-42")
def test_delayed_return_is_reported_and_annotation_skips_the_delay(site):
    site.start_machine()
    for _ in range(2):
        site.until("running", site.is_machine_ready, within=60)
        site.take()
        assert site.sm("web").status.reclaim.disabled_generation == site.sm("web").metadata.generation
        site.schedule("web", schedule={"enabled": True})
    site.run(5)
    assert scheduled_condition(site) == ("False", "ReturnSpaced")
    return_by_annotation(site)
    site.until("back", site.is_machine_ready, within=20)
    assert site.sm("web").status.reclaim.returns == 0
    assert not site.sm("web").metadata.annotations


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-43")
def test_return_during_eviction_is_not_undone(site):
    site.start_machine()
    site.request()
    site.run(0.5)
    assert site.sm("web").status.phase == "EmergencyRemove"
    assert not site.sm("web").spec.schedule.enabled
    return_by_command(site)
    site.until("back", site.is_machine_ready, within=60)


@pytest.mark.requirement("RECLAIM-33")
def test_kill_if_commands_without_agent_emits_event(site):
    site.start_machine(agents=False)
    assert "AgentNotInstalled" in site.reasons("web")


@pytest.mark.requirement("RECLAIM-33")
def test_removing_kill_if_commands_outside_window_removes_agent_immediately(site):
    site.start_machine(nodes_stay=True)
    site.schedule("web", schedule={"hoursOfDay": ["3"]})
    site.until("gone", lambda: site.sm("web").status.phase == "Inactive", within=60)
    assert site.has_agent_config()
    site.schedule("web", killIfCommands=None)
    site.until("cleaned up", lambda: not site.has_agent_config(), within=2)


@pytest.mark.requirement("RECLAIM-44")
def test_explain_shows_reclaim_reason_and_return_command(site, monkeypatch, capsys):
    monkeypatch.setattr(cli_explain, "connected", lambda *_: nullcontext((site.client, "lab", site.clock)))

    def explained():
        cli_explain.explain("sm/web")
        return " ".join(capsys.readouterr().out.split())

    site.kill()
    site.define()
    assert "no manager has ever looked" in explained()
    site.start()
    site.until("running", site.is_machine_ready)
    assert "node web serves" in explained()
    cli_reclaim._reclaim_capi_machine(site.client, site.sm("web"), "a [/game]")
    site.run(30)
    for expected in ("held by hand, since 2026", "a [/game]", "you can homelab-autoscaler return sm/web"):
        assert expected in explained()
    assert "enabled to true" not in explained()


class WriteFaultInjector:
    """Injects a fault (crash, lost reply or conflict) into every write of the operator."""

    def __init__(self, site, fault):
        self._site, self._fault, self._dead = site, fault, False
        self._tries = {}
        site.operator.client.transport.after = self._after
        site.intercept_requests(self._respond_with_conflict)

    def _respond_with_conflict(self, method, target):
        if method == "GET" or self._fault != "conflict":
            return None
        if next(self._tries.setdefault((method, target), itertools.cycle((False, True)))):
            return None
        return 409, orjson.dumps({"kind": "Status", "status": "Failure", "reason": "Conflict", "code": 409})

    def _after(self, method, target, _):
        if method == "GET" or "dryRun" in target:
            return
        if self._fault == "lost reply":
            raise TransportError("injected")
        if self._fault == "death":
            self._dead = True
            raise OperatorKilled

    def until(self, what, predicate):
        def restart_and_check():
            if self._dead:
                self._dead = False
                self._site.restart().client.transport.after = self._after
            return predicate()

        self._site.until(what, restart_and_check, within=900)


@pytest.mark.parametrize("fault", ["death", "lost reply", "conflict"])
def test_fault_at_every_write_causes_no_duplicate_or_leaked_objects(site, fault):
    until = WriteFaultInjector(site, fault).until

    def gone(phase):
        until(phase, lambda: site.sm("web").status.phase == phase and not site.capi_objects())

    def window(*, is_open):
        site.schedule("web", schedule={"hoursOfDay": ["0-23" if is_open else "3"]})

    site.define(gracefulShutdownTimeout="30s")
    until("running", site.is_machine_ready)
    site.pod("kept", "web")
    site.create_pdb("never", {"app": "kept"})
    for is_leaving in (lambda: site.sm("web").status.phase == "ShuttingDown", lambda: site.web_node.spec.unschedulable):
        window(is_open=False)
        until("in its grace, then in its drain", is_leaving)
        window(is_open=True)
        until("still running", site.is_machine_ready)
    site.request()
    gone("Disabled")
    site.schedule("web", schedule={"enabled": True})
    until("it has returned", site.is_machine_ready)
    site.schedule("web", killSwitch=True)
    gone("Terminated")
    site.schedule("web", killSwitch=False)
    until("it is back", site.is_machine_ready)
    window(is_open=False)
    gone("Inactive")
    window(is_open=True)
    until("its next window", site.is_machine_ready)
    site.client.delete(ScheduledMachine, "web", "lab")
    until("cleaned up", lambda: site.sm("web") is None and not site.has_agent_config())
    assert site.capi_objects() == []
    parts = ["simulatedbootstraps", "simulatedchassis", "machines"]
    assert [
        write.resource for write in site.writes() if write.verb == "create" and write.resource in parts
    ] == parts * 4
