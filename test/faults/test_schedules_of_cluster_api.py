"""Machines of Cluster API under the whole manager, assembled as `--cluster-api` has it. Virtual time."""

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


def test_it_says_when_its_machine_was_asked_for(site):
    begun = site.time.now()
    site.start_machine()
    assert site.sm("web").status.last_scheduled_time == begun


@pytest.mark.requirement("RECLAIM-11")
def test_a_machine_with_a_control_plane_role_is_refused_to_its_owner(site):
    site.start_machine()
    site.patch_node_metadata(labels={"node-role.kubernetes.io/control-plane": ""})
    site.request()
    site.run(30)
    assert site.is_machine_ready()
    assert not site.has_agent_config()
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.web_node.metadata.annotations
    assert {said.kind for said in site.reported if said.reason == "NodeProtected"} == {"CoreNode", "ScheduledMachine"}


@pytest.mark.requirement("RECLAIM-21")
def test_a_manager_on_the_machine_goes_when_all_else_is_sent(site):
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
def test_a_node_that_outlives_a_reclaim_is_closed_until_its_schedule_returns_or_goes(site, end):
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
def test_the_agent_leaves_a_node_that_outlives_its_schedule(site):
    site.start_machine(nodes_stay=True)
    assert site.has_agent_config()
    site.schedule("web", killSwitch=True)
    site.client.delete(ScheduledMachine, "web", "lab")
    site.until("no trace", lambda: site.sm("web") is None and not site.has_agent_config(), within=60)


@pytest.mark.requirement("RECLAIM-13")
def test_a_request_for_a_machine_that_is_also_a_slot_is_the_slots(site):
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
def test_a_return_by_hand_forgets_the_returns_before_it(site):
    site.start_machine()
    for marks, returns in (({}, 1), ({ANNOTATION_RECLAIM_DISABLED: None}, 0)):
        site.take()
        body = {"metadata": {"annotations": marks}, "spec": {"schedule": {"enabled": True}}}
        site.client.patch(ScheduledMachine, "web", "lab", MergePatch(body))
        site.until("back", site.is_machine_ready, within=50)
        assert site.sm("web").status.reclaim.returns == returns


@pytest.mark.requirement("RECLAIM-14")
def test_the_command_takes_no_namesake_of_a_node_in_another_cluster(site):
    elsewhere = {"status": {"nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "host"}}}
    with pytest.raises(CommandError, match="is not in the cluster"):
        cli_reclaim._reclaim_capi_machine(
            site.client, ScheduledMachine.from_json(scheduled_machine_body("web", "v1beta2") | elsewhere), ""
        )
    assert names.ANNOTATION_RECLAIM_REQUESTED not in site.get(CoreNode, "host", None).metadata.annotations


def test_the_kill_switch_ends_the_drain_of_a_schedule_that_is_deleted(site):
    site.start_machine()
    site.pod("kept", "web")
    site.create_pdb("never", {"app": "kept"})
    site.client.delete(ScheduledMachine, "web", "lab")
    site.run(5)
    assert not site.get(Pod, "kept").deleting
    site.schedule("web", killSwitch=True)
    site.until("gone", lambda: site.sm("web") is None, within=40)


@pytest.mark.requirement("SCHEDULE-49")
def test_the_kill_switch_closes_a_node_that_outlives_its_machine(site):
    site.start_machine(nodes_stay=True)
    site.schedule("web", killSwitch=True)
    site.until("gone", lambda: not site.capi_objects(), within=60)
    assert site.web_node.spec.unschedulable
    site.schedule("web", killSwitch=False)
    site.until("back", site.is_machine_ready, within=60)


def scheduled(site):
    return next((one.status, one.reason) for one in site.sm("web").status.conditions if one.type == "Scheduled")


def by_command(site):
    cli_return._reenable_schedules(site.client, [site.sm("web")])


def by_annotation(site):
    site.client.patch(
        ScheduledMachine, "web", "lab", MergePatch({"metadata": {"annotations": {ANNOTATION_RETURN_NOW: "true"}}})
    )


@pytest.mark.requirement("RECLAIM-49")
@pytest.mark.parametrize("give_back", [by_command, by_annotation])
def test_git_gives_nothing_back_that_a_hand_took(site, give_back):
    site.start_machine(nodes_stay=True)
    by_annotation(site)  # said too early: it is not about this reclaim
    cli_reclaim._reclaim_capi_machine(site.client, site.sm("web"), "a game")
    for _ in range(3):
        site.run(30)
        site.schedule("web", schedule={"enabled": True})
    assert (site.capi_objects(), site.has_agent_config(), scheduled(site)) == ([], False, ("False", "HeldByHand"))
    give_back(site)
    site.until("back", lambda: site.is_machine_ready() and site.has_agent_config(), within=30)
    site.take()
    assert not site.sm("web").status.reclaim.by_hand


@pytest.mark.requirement("RECLAIM-42")
def test_a_return_that_waits_says_so_and_a_person_can_end_the_wait(site):
    site.start_machine()
    for _ in range(2):
        site.until("it serves", site.is_machine_ready, within=60)
        site.take()
        assert site.sm("web").status.reclaim.disabled_generation == site.sm("web").metadata.generation
        site.schedule("web", schedule={"enabled": True})
    site.run(5)
    assert scheduled(site) == ("False", "ReturnSpaced")
    by_annotation(site)
    site.until("back", site.is_machine_ready, within=20)
    assert site.sm("web").status.reclaim.returns == 0
    assert not site.sm("web").metadata.annotations


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-43")
def test_a_return_while_the_machine_is_cleared_is_not_undone(site):
    site.start_machine()
    site.request()
    site.run(0.5)
    assert site.sm("web").status.phase == "EmergencyRemove"
    assert not site.sm("web").spec.schedule.enabled
    by_command(site)
    site.until("back", site.is_machine_ready, within=60)


@pytest.mark.requirement("RECLAIM-33")
def test_patterns_without_an_agent_are_told(site):
    site.start_machine(agents=False)
    assert "AgentNotInstalled" in site.reasons("web")


@pytest.mark.requirement("RECLAIM-33")
def test_who_opts_out_between_windows_is_rid_of_the_agent_at_once(site):
    site.start_machine(nodes_stay=True)
    site.schedule("web", schedule={"hoursOfDay": ["3"]})
    site.until("gone", lambda: site.sm("web").status.phase == "Inactive", within=60)
    assert site.has_agent_config()
    site.schedule("web", killIfCommands=None)
    site.until("no trace", lambda: not site.has_agent_config(), within=2)


@pytest.mark.requirement("RECLAIM-44")
def test_explain_says_why_the_machine_is_out_and_how_it_comes_back(site, monkeypatch, capsys):
    monkeypatch.setattr(cli_explain, "connected", lambda *_: nullcontext((site.client, "lab", site.clock)))

    def explained():
        cli_explain.explain("sm/web")
        return " ".join(capsys.readouterr().out.split())

    site.kill()
    site.define()
    assert "no manager has ever looked" in explained()
    site.start()
    site.until("it serves", site.is_machine_ready)
    assert "node web serves" in explained()
    cli_reclaim._reclaim_capi_machine(site.client, site.sm("web"), "a [/game]")
    site.run(30)
    for words in ("held by hand, since 2026", "a [/game]", "you can homelab-autoscaler return sm/web"):
        assert words in explained()
    assert "enabled to true" not in explained()


class Harassed:
    """No write of the manager goes well at its first try."""

    def __init__(self, site, fault):
        self._site, self._fault, self._dead = site, fault, False
        self._tries = {}
        site.operator.client.transport.after = self._after
        site.intercept_requests(self._instead)

    def _instead(self, method, target):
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

    def until(self, what, holds):
        def revived():
            if self._dead:
                self._dead = False
                self._site.restart().client.transport.after = self._after
            return holds()

        self._site.until(what, revived, within=900)


@pytest.mark.parametrize("fault", ["death", "lost reply", "conflict"])
def test_a_fault_at_every_write_of_a_whole_life_makes_nothing_twice_and_leaves_nothing(site, fault):
    until = Harassed(site, fault).until

    def gone(phase):
        until(phase, lambda: site.sm("web").status.phase == phase and not site.capi_objects())

    def window(*, is_open):
        site.schedule("web", schedule={"hoursOfDay": ["0-23" if is_open else "3"]})

    site.define(gracefulShutdownTimeout="30s")
    until("it serves", site.is_machine_ready)
    site.pod("kept", "web")
    site.create_pdb("never", {"app": "kept"})
    for leaves in (lambda: site.sm("web").status.phase == "ShuttingDown", lambda: site.web_node.spec.unschedulable):
        window(is_open=False)
        until("in its grace, then in its drain", leaves)
        window(is_open=True)
        until("it serves on", site.is_machine_ready)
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
    until("no trace", lambda: site.sm("web") is None and not site.has_agent_config())
    assert site.capi_objects() == []
    parts = ["simulatedbootstraps", "simulatedchassis", "machines"]
    assert [
        write.resource for write in site.writes() if write.verb == "create" and write.resource in parts
    ] == parts * 4
