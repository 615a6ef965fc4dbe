"""A machine that its owner takes back: by a program that the agent saw, by hand, and how it returns. Virtual time."""

import json
from contextlib import nullcontext

import pytest
from virtual.operator import pause_watch_events
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Job, Pod
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.cli.commands import reclaim as cli_reclaim
from homelab_autoscaler.cli.commands import reclaim as cli_return
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.kubelet.node_agent import NodeAgent

pytestmark = pytest.mark.faults
REQUEST = {
    names.ANNOTATION_RECLAIM_REQUESTED: "true",
    names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
    names.ANNOTATION_RECLAIM_REQUESTED_AT: "2031-01-01T00:00:00Z",  # the machine's own clock, years ahead
}


@pytest.fixture
def workstation(cluster):
    """Somebody's machine, at the pool's work."""
    cluster.machine(slot={"killIfCommands": ["steam"]})
    return cluster


def ask(cluster, **changes):
    marks = {**REQUEST, **changes}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": marks}}))


def reclaim(cluster):
    return cluster.get(NodeReclaim, "m")


def held(cluster):
    found = reclaim(cluster)
    return found is not None and found.status.phase == "Held"


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-17", "RECLAIM-30")
def test_a_request_of_the_owner_clears_the_machine_and_leaves_it_on(workstation):
    cluster = workstation
    claim = cluster.ready()
    cluster.pod("work")
    ask(cluster)
    cluster.run(0.5)
    assert reclaim(cluster).spec.source == "Agent"
    assert cluster.node().spec.unschedulable
    cluster.until("held", lambda: held(cluster), within=60)
    assert cluster.phase(claim) in {"failed", "gone"}
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    cluster.run(1800)
    assert cluster.commands() == ["on"]
    assert cluster.power() == "up"


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-29", "RECLAIM-40")
def test_a_machine_that_is_given_back_serves_again_without_having_been_off(workstation):
    cluster = workstation
    cluster.ready()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    assert not cluster.increase()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("released machines", lambda: reclaim(cluster) is None, within=10)
    cluster.run(300)  # its owner may still sit there
    assert cluster.power() == "up"
    claim = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=30)
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-23")
def test_the_schedule_of_a_reclaimed_machine_is_switched_off_once_and_says_how_it_comes_back(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]}, gracefulShutdownTimeout="0s")
    cluster.until("serving", lambda: cluster.sm().status.phase == "Active" and cluster.power() == "up")
    cluster.run(120)
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(5)
    machine = cluster.sm()
    assert not machine.spec.schedule.enabled
    assert machine.status.phase == "Disabled"
    said = next(entry for entry in machine.status.conditions if entry.type == "Scheduled")
    assert said.reason == "EmergencyReclaimDisabledSchedule"
    assert "steam" in said.message
    assert "kubectl patch" in said.message
    cluster.run(3600)
    assert cluster.commands() == ["on"]
    cluster.schedule(schedule={"enabled": True})
    cluster.until("back", lambda: cluster.sm().status.phase == "Active" and reclaim(cluster) is None, within=60)
    cluster.until("ready", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()), within=600)
    assert cluster.commands() == ["on"]
    assert cluster.reasons("hours").count("EmergencyReclaimDisabledSchedule") == 1


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-41")
def test_whose_program_still_runs_is_ejected_again_and_returns_later_each_time(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    waits = []
    for number in range(3):
        ask(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:0{number}:00Z"})
        cluster.until("held", lambda: held(cluster) and not cluster.sm().spec.schedule.enabled, within=60)
        cluster.schedule(schedule={"enabled": True})
        waits.append(cluster.until("back", lambda: reclaim(cluster) is None, within=600))
    assert waits[0] < 15
    assert 50 <= waits[1] < 75
    assert 110 <= waits[2] < 135


@pytest.mark.requirement("RECLAIM-53")
def test_a_return_in_which_the_manager_dies_is_counted_all_the_same(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    ask(cluster)
    cluster.until("held", lambda: held(cluster) and not cluster.sm().spec.schedule.enabled, within=60)
    strike = RequestHook(
        cluster, lambda method, target, _: method == "DELETE" and "/nodereclaims/" in target, kills=True
    )
    cluster.schedule(schedule={"enabled": True})
    cluster.until("released machines", lambda: strike.triggered, within=60)
    cluster.restart()
    cluster.until("back", lambda: reclaim(cluster) is None, within=60)
    cluster.run(60)
    assert cluster.sm().status.reclaim.returns == 1


@pytest.mark.slow
def test_who_gives_the_machine_back_themselves_need_not_wait_the_next_time(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    for number in range(3):
        cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
        cluster.run(5)
        again(cluster, number)
        cluster.until("held", lambda: held(cluster) and not cluster.sm().spec.schedule.enabled, within=60)
        if number == 1:
            by_hand = {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: None}}}
            cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch(by_hand))
            cluster.client.delete(NodeReclaim, "m", "lab")
        cluster.schedule(schedule={"enabled": True})
        assert cluster.until("back", lambda: reclaim(cluster) is None, within=600) < 15


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-49")
def test_git_gives_nothing_back_that_a_hand_took(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "mine"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("held", lambda: held(cluster), within=60)
    for _ in range(5):
        cluster.schedule(schedule={"enabled": True})
        cluster.run(60)
    assert held(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-54")
def test_who_presses_the_button_of_their_own_machine_keeps_it(workstation):
    cluster = workstation
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(300)
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: reclaim(cluster) is not None, within=300)
    assert reclaim(cluster).spec.source == "PowerButton"
    cluster.run(1800)
    assert cluster.power() == "up"
    assert cluster.commands() == ["on", "off", "on"]  # the last by hand


@pytest.mark.slow
def test_who_presses_the_button_keeps_the_machine_though_its_node_does_not_get_ready(workstation, monkeypatch):
    cluster = workstation
    cluster.delete_claim(cluster.ready())
    cluster.until("off", lambda: cluster.power() == "off" and cluster.node() is None)
    cluster.run(300)
    monkeypatch.setattr(NodeAgent, "set_ready", lambda agent, **said: None)  # it says what it said first
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: reclaim(cluster) is not None, within=600)
    assert cluster.node().condition("Ready").status == "False"
    cluster.run(1800)
    assert cluster.power() == "up"
    assert cluster.commands() == ["on", "off", "on"]  # the last by hand


def test_who_presses_the_button_keeps_the_machine_for_the_rest_of_a_window_from_which_it_was_sent_off(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    cluster.run(5)
    cluster.delete_claim(cluster.claims()[0], reason="DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims())
    cluster.run(300)
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: held(cluster), within=300)
    cluster.run(1800)
    assert held(cluster)
    assert cluster.power() == "up"
    assert cluster.commands() == ["on", "off", "on"]  # the last by hand


# --- whatever the machine is doing ------------------------------------------------------------------------------------


def pending(cluster):
    """Somebody works at the slot, so its boot has not begun."""
    add_foreign_lock(cluster, "scale-up", 300.0)
    claim = cluster.claim()
    cluster.run(2)
    assert cluster.phase(claim) == "pending"
    ask(cluster)


def about_to_start(cluster):
    """The startup Job was made, and nobody has let it run."""
    strike = RequestHook(cluster, is_job_creation, action=lambda: ask(cluster))  # the next Job, of whatever kind
    cluster.claim()
    cluster.until("its Job is made", lambda: strike.triggered, step=0.1)


def booting(cluster):
    cluster.claim()
    cluster.until("asked to start", lambda: cluster.power() != "off", step=0.1)
    ask(cluster)


def at_the_gate(cluster):
    """It runs, and the pool does not let it work yet."""
    cluster.group(nodeReadinessTaints=[{"key": "example.com/starting", "effect": "NoSchedule"}])
    claim = cluster.claim()
    cluster.until("registered", lambda: cluster.node() is not None, step=0.1)
    cluster.taint({"key": "example.com/starting", "effect": "NoSchedule"})
    cluster.run(5)
    assert cluster.phase(claim) == "booting"
    ask(cluster)


def draining(cluster):
    claim = cluster.ready()
    cluster.pod("work")
    cluster.create_pdb("never", {"app": "work"})
    cluster.delete_claim(claim)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, step=0.2)
    ask(cluster)


def about_to_go_off(cluster):
    """The shutdown Job was made, and nobody has let it run."""
    claim = cluster.ready()
    strike = RequestHook(cluster, is_job_creation, action=lambda: ask(cluster))
    cluster.delete_claim(claim)
    cluster.until("its Job is made", lambda: strike.triggered)


def going_off(cluster):
    cluster.delete_claim(cluster.ready())
    cluster.until("asked to go off", lambda: job_commands(cluster)[-1] == "off", step=0.1)
    ask(cluster)


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-7", "RECLAIM-36")
@pytest.mark.parametrize(
    "reached",
    [pending, about_to_start, booting, at_the_gate, draining, about_to_go_off, going_off],
    ids=lambda reached: reached.__name__,
)
def test_whatever_the_machine_is_doing_its_owner_gets_it_and_gives_it_back(workstation, reached):
    cluster = workstation
    cluster.group(deleteNodeObjects=False)  # so that there is a node to ask on while it is off
    if reached in {pending, about_to_start, booting}:
        cluster.delete_claim(cluster.ready())
        cluster.until("off", lambda: cluster.power() == "off" and not cluster.claims())
        cluster.run(120)
    reached(cluster)
    sent = cluster.commands()
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(900)
    assert cluster.commands() == sent, "no power command follows a request"
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations, "what was under way is over"
    assert not [claim for claim in cluster.claims() if claim.active]
    assert not cluster.increase()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.group(nodeReadinessTaints=[])
    cluster.until("released machines", lambda: reclaim(cluster) is None, within=10)
    cluster.taint()
    claim = cluster.claim()
    cluster.until("serves again", lambda: cluster.phase(claim) == "ready", within=900)
    assert not cluster.node().spec.unschedulable


# --- who asks twice, says nonsense, or thinks better of it ------------------------------------------------------------


def again(cluster, number):
    ask(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:0{number}:00Z"})


def asked(cluster):
    return names.ANNOTATION_RECLAIM_REQUESTED in cluster.node().metadata.annotations


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-26")
def test_who_asks_again_gets_the_machine_once_and_keeps_it(workstation):
    cluster = workstation
    cluster.ready()
    cluster.pod("work")
    ask(cluster)
    cluster.until("ejecting", lambda: reclaim(cluster) is not None, step=0.1)
    again(cluster, 1)
    cluster.until("held", lambda: held(cluster) and not asked(cluster), within=60)
    first = reclaim(cluster).uid
    again(cluster, 2)
    cluster.until("heard", lambda: not asked(cluster), within=60)
    assert reclaim(cluster).uid == first
    ask(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T10:02:00Z"})  # the very same again
    cluster.until("taken off", lambda: not asked(cluster), within=5)
    assert held(cluster)
    cluster.run(900)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-50")
def test_who_asks_while_the_machine_returns_has_it(workstation):
    cluster = workstation
    cluster.ready()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    first = reclaim(cluster).uid
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("returning", lambda: reclaim(cluster).status.phase == "Returning", within=5, step=0.1)
    again(cluster, 1)
    cluster.until("held", lambda: held(cluster) and reclaim(cluster).uid != first, within=60)
    cluster.run(1800)
    assert held(cluster)
    assert not asked(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-50")
def test_who_gives_the_machine_back_while_it_is_cleared_has_it_cleared_and_returned(workstation):
    cluster = workstation
    cluster.ready()
    cluster.pod("work")
    ask(cluster)
    cluster.until("ejecting", lambda: reclaim(cluster) is not None, step=0.1)
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("released machines", lambda: reclaim(cluster) is None, within=60)
    assert not asked(cluster)
    claim = cluster.claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("RECLAIM-9")
def test_nothing_that_a_request_says_keeps_it_from_being_followed(workstation):
    cluster = workstation
    cluster.ready()
    instant, reason = names.ANNOTATION_RECLAIM_REQUESTED_AT, names.ANNOTATION_RECLAIM_REASON
    for said in (
        {instant: None},
        {instant: "soon"},
        {instant: "9" * 10_000},
        {instant: "0001-01-01T00:00:00+14:00"},
        {instant: "9999-12-31T23:59:59-14:00"},
        {reason: "a\x00b\x1b[2Jc\u202e" + "x" * 10_000, instant: "2026-03-04T10:00:00Z"},
        {reason: None, instant: "2026-03-04T10:01:00+01:00"},
    ):
        ask(cluster, **said)
        cluster.until("held", lambda: held(cluster) and not asked(cluster), within=60)
        found = reclaim(cluster)
        assert found.spec.reason.isprintable()
        assert 0 < len(found.spec.reason) <= 1024
        assert not [mark for mark in cluster.node().metadata.annotations if "reclaim-re" in mark]
        cluster.client.delete(NodeReclaim, "m", "lab")
        cluster.until("released machines", lambda: reclaim(cluster) is None, within=10)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-27")
def test_who_opts_out_while_the_machine_is_cleared_still_gets_it(workstation):
    cluster = workstation
    cluster.ready()
    cluster.pod("work")
    ask(cluster)
    cluster.until("ejecting", lambda: reclaim(cluster) is not None, step=0.1)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": []}}))
    cluster.until("held", lambda: held(cluster) and not asked(cluster), within=60)
    cluster.run(900)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-8")
def test_a_request_that_the_caches_do_not_show_keeps_the_machine_on(workstation):
    cluster = workstation
    claim = cluster.ready()
    with pause_watch_events(cluster.operator, CoreNode, NodeReclaim):
        ask(cluster)
        cluster.delete_claim(claim)
        cluster.run(300)
        assert cluster.commands() == ["on"]
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(900)
    assert cluster.commands() == ["on"]


# --- what goes, or comes, meanwhile -----------------------------------------------------------------------------------


@pytest.mark.requirement("RECLAIM-38")
def test_a_slot_that_is_deleted_while_its_owner_asks_leaves_them_the_machine(workstation):
    cluster = workstation
    cluster.ready()
    ask(cluster)
    cluster.client.delete(Node, "m", "lab")
    cluster.until("gone", lambda: cluster.slot() is None, within=300)
    cluster.until("nothing holds it", lambda: reclaim(cluster) is None, within=300)
    cluster.run(900)
    assert not asked(cluster)
    assert cluster.commands() == ["on"]
    assert cluster.power() == "up"
    assert not cluster.node().spec.unschedulable
    assert not [taint for taint in cluster.node().spec.taints if taint.key.startswith(names.GROUP)]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-27")
def test_a_schedule_that_is_deleted_while_the_machine_is_cleared_leaves_it_with_its_owner(cluster):
    cluster.machine()
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]}, killIfCommands=["steam"])
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    cluster.pod("work")
    ask(cluster)
    cluster.until("ejecting", lambda: reclaim(cluster) is not None, step=0.1)
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    cluster.until("held", lambda: held(cluster) and not asked(cluster), within=60)
    cluster.until("gone", lambda: cluster.sm() is None, within=60)
    cluster.run(900)
    assert held(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-29")
def test_a_new_node_object_of_a_held_machine_is_closed_as_well(workstation):
    cluster = workstation
    cluster.ready()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.client.delete(CoreNode, "node-m")
    cluster.call_in_loop(lambda: cluster.at("m").reboot())
    cluster.until("registered anew", lambda: cluster.power() == "up" and cluster.node() is not None)
    cluster.pod("stray")
    cluster.until("cleared", lambda: cluster.get(Pod, "stray") is None, within=60)
    node = cluster.node()
    assert node.spec.unschedulable
    assert (names.TAINT_RECLAIMED, "NoExecute") in [(taint.key, taint.effect) for taint in node.spec.taints]
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_a_power_job_that_comes_after_the_machine_was_cleared_goes_too(workstation):
    cluster = workstation
    cluster.ready()
    (job,) = cluster.jobs()
    raw = cluster.raw("batch", "jobs", job.name)
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    template = {"metadata": {}, "spec": raw["spec"]["template"]["spec"]}
    late = {"metadata": {"name": "late", "labels": raw["metadata"]["labels"]}}
    spec = {"suspend": True, "backoffLimit": 0, "template": template}
    cluster.client.create_json(Job, {**late, "spec": spec}, "lab")
    cluster.until("gone", lambda: all(entry.finished for entry in cluster.jobs()), within=30)
    assert held(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-39")
def test_a_reclaim_that_is_older_than_its_slot_holds_it_from_the_first_moment(cluster):
    cluster.machine(on=True, declare=False)
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.run(5)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(1800)
    assert not cluster.increase()
    assert cluster.commands() == []


@pytest.mark.requirement("RECLAIM-11")
def test_a_request_on_a_control_plane_node_is_refused_and_taken_off(workstation):
    cluster = workstation
    claim = cluster.ready()
    role = {"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(role))
    ask(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: None})
    cluster.until("taken off", lambda: not asked(cluster), within=5)
    cluster.run(60)
    assert reclaim(cluster) is None
    assert cluster.phase(claim) == "ready"
    assert "NodeProtected" in cluster.reasons("node-m")


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-31")
def test_the_agent_is_where_a_machine_may_be_asked_for_and_nowhere_else(workstation):
    cluster = workstation
    cluster.namespace(names.AGENT_NAMESPACE)
    cluster.ready()

    def watched():
        config = cluster.get(ConfigMap, config_map_name("node-m"), names.AGENT_NAMESPACE)
        label = cluster.node().metadata.labels.get(names.LABEL_RECLAIM_AGENT)
        assert (label is None) is (config is None)
        return config is not None and "steam" in config.data["reclaim.toml"]

    assert watched()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    assert not watched()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("released machines", lambda: reclaim(cluster) is None, within=10)
    cluster.run(5)
    assert watched()
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": []}}))
    cluster.run(5)
    assert not watched()


# --- the commands -----------------------------------------------------------------------------------------------------


@pytest.mark.requirement("RECLAIM-40")
@pytest.mark.parametrize("keep_disabled", [False, True])
def test_the_commands_take_a_machine_and_return_it_with_its_schedule(workstation, monkeypatch, capsys, keep_disabled):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("serving", lambda: any(str(claim.phase) == "ready" for claim in cluster.claims()))
    for command in (cli_reclaim, cli_return):
        monkeypatch.setattr(command, "connected", lambda *_: nullcontext((cluster.client, "lab", None)))
    cli_reclaim.reclaim("m", reason="a game")
    with pytest.raises(CommandError, match=r"with its owner already \(a game\)"):
        cli_reclaim.reclaim("m")
    cluster.until("held", lambda: held(cluster) and not cluster.sm().spec.schedule.enabled, within=60)
    cli_return.return_machine("m", keep_disabled=keep_disabled)
    assert ('schedule "hours" is followed again' in capsys.readouterr().out) is not keep_disabled
    cluster.until("released machines", lambda: reclaim(cluster) is None, within=10)
    cluster.run(120)
    assert cluster.sm().spec.schedule.enabled is not keep_disabled
    assert any(str(claim.phase) == "ready" for claim in cluster.claims()) is not keep_disabled
    assert cluster.power() == "up"
    assert cluster.commands() == ["on"]
    with pytest.raises(CommandError, match="nothing is to be returned"):
        cli_return.return_machine("m")


# --- the Job by which a machine leaves --------------------------------------------------------------------------------


@pytest.mark.requirement("RECLAIM-28")
@pytest.mark.parametrize(("code", "runs", "status"), [(0, 1, "True"), (1, 3, "False")])
def test_a_machine_leaves_its_cluster_by_the_job_of_its_slot_which_is_tried_three_times(cluster, code, runs, status):
    cluster.script("leave", "m", sends=0, code=code)
    leave = {"image": "power", "command": ["leave", "m"]}
    cluster.machine(slot={"killIfCommands": ["steam"], "reclaimPodSpec": leave})
    cluster.ready()
    ask(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    cluster.run(900)
    assert [run[0] for run in cluster.scripts.runs].count("leave") == runs
    assert next(entry.status for entry in reclaim(cluster).status.conditions if entry.type == "LeftCluster") == status
    assert cluster.commands() == ["on"]


# --- the power button -------------------------------------------------------------------------------------------------


@pytest.mark.requirement("RECLAIM-55")
def test_who_switches_their_own_machine_off_again_has_ended_it_and_may_come_back(workstation):
    cluster = workstation
    cluster.run(5)
    for _ in range(2):
        cluster.call_in_loop(lambda: cluster.at("m").press_button())
        cluster.until("theirs", lambda: held(cluster), within=600)
        cluster.run(900)
        assert cluster.power() == "up"
        cluster.call_in_loop(lambda: cluster.at("m").press_button())
        cluster.until("over", lambda: reclaim(cluster) is None, within=300)
        assert cluster.power() == "off"
    assert job_commands(cluster) == []


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-57")
def test_a_program_of_the_owner_makes_more_of_a_pressed_button(workstation):
    cluster = workstation
    cluster.schedule(schedule={"windows": [{"from": "12:00", "to": "18:00"}]})
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: held(cluster), within=600)
    assert cluster.sm().spec.schedule.enabled
    ask(cluster)
    cluster.until("heard", lambda: not asked(cluster) and held(cluster), within=60)
    assert reclaim(cluster).spec.source == "Agent"
    assert not cluster.sm().spec.schedule.enabled
    cluster.advance_to("12:30")
    assert held(cluster)
    assert job_commands(cluster) == []


@pytest.mark.requirement("RECLAIM-56")
@pytest.mark.parametrize("ready", [True, False])
def test_a_machine_that_was_on_before_its_window_stays_on_after_it(workstation, ready):
    """Also when its node is not Ready at the end: its kubelet speaks, so somebody may sit there."""
    cluster = workstation
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: held(cluster), within=600)
    cluster.schedule(schedule={"windows": [{"from": "10:00", "to": "11:00"}]}, gracefulShutdownTimeout="1m")
    cluster.advance_to("10:30")
    assert cluster.sm().status.phase == "Active"
    assert not cluster.node().spec.unschedulable
    cluster.advance_to("10:59")
    cluster.call_in_loop(lambda: cluster.at("m").kubelet.agent.set_ready(ready=ready))
    cluster.advance_to("11:30")
    assert held(cluster)
    assert cluster.power() == "up"
    assert job_commands(cluster) == []


@pytest.mark.slow
def test_a_machine_that_a_window_took_over_in_vain_is_still_its_owners(workstation):
    cluster = workstation
    cluster.call_in_loop(lambda: cluster.at("m").press_button())
    cluster.until("theirs", lambda: held(cluster), within=600)
    answer = json.dumps({"kind": "Status", "code": 403, "reason": "Forbidden", "message": "no claims today"}).encode()
    cluster.intercept_requests(
        lambda method, target: (403, answer) if method == "POST" and "/nodeclaims" in target else None
    )
    cluster.schedule(schedule={"windows": [{"from": "10:00", "to": "10:05"}]})
    cluster.advance_to("10:04")
    assert not held(cluster)
    cluster.advance_to("11:30")
    assert held(cluster)
    assert cluster.power() == "up"
    assert job_commands(cluster) == []
