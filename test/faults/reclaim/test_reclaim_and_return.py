"""Reclaiming a machine through the agent, the CLI or the power button, and returning it to the pool."""

import json
from contextlib import nullcontext

import pytest
from virtual.operator import pause_watch_events
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Job, Pod
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import reclaim as cli_reclaim
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.kubelet.node_agent import NodeAgent

pytestmark = pytest.mark.faults
REQUEST_ANNOTATIONS = {
    names.ANNOTATION_RECLAIM_REQUESTED: "true",
    names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
    names.ANNOTATION_RECLAIM_REQUESTED_AT: "2031-01-01T00:00:00Z",  # The machine's clock is years ahead.
}


@pytest.fixture
def workstation(cluster):
    """A cluster with one machine that has the reclaim agent enabled."""
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    return cluster


def request_reclaim(cluster, **changes):
    annotations = {**REQUEST_ANNOTATIONS, **changes}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": annotations}}))


def get_reclaim(cluster):
    return cluster.get(NodeReclaim, "m")


def has_ready_claim(cluster):
    return any(str(claim.phase) == "ready" for claim in cluster.claims())


def is_reclaimed(cluster):
    found = get_reclaim(cluster)
    return found is not None and found.status.phase == "Held"


def assert_left_on(cluster):
    assert cluster.condition(cluster.slot(), "Waiting").reason == "LeftOn"
    assert (get_reclaim(cluster), cluster.node().spec.unschedulable) == (None, True)


def test_schedule_that_is_enabled_during_ejection_is_not_disabled_again(cluster):
    cluster.add_machine(boot_seconds=2, slot={"killIfCommands": ["steam"]})
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("ready", lambda: has_ready_claim(cluster))
    cluster.create_pod("work")
    cluster.intercept_requests(lambda _, target: (503, b"{}") if "/pods/work" in target else None)
    request_reclaim(cluster)
    cluster.until("disabled", lambda: not cluster.scheduled_machine().spec.schedule.enabled, within=5)
    cluster.apply_schedule(schedule={"enabled": True})
    cluster.run(5)
    assert not is_reclaimed(cluster)
    assert cluster.scheduled_machine().spec.schedule.enabled


@pytest.mark.exhaustive
def test_reclaim_request_empties_node_and_leaves_machine_on(workstation):
    cluster = workstation
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("work")
    request_reclaim(cluster)
    cluster.run(0.5)
    assert get_reclaim(cluster).spec.source == "Agent"
    assert cluster.node().spec.unschedulable
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    assert cluster.phase(claim) in {"failed", "gone"}
    assert names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations
    cluster.run(1800)
    assert cluster.commands() == ["on"]
    assert cluster.power() == "up"


@pytest.mark.exhaustive
def test_reclaim_disables_schedule_once_and_explains_how_to_enable_it(workstation):
    cluster = workstation
    windows = [{"from": "09:00", "to": "09:30"}, {"from": "09:45", "to": "18:00"}]
    cluster.apply_schedule(schedule={"windows": windows}, gracefulShutdownTimeout="0s")
    cluster.until(
        "in service", lambda: cluster.scheduled_machine().status.phase == "Active" and cluster.power() == "up"
    )
    cluster.run(120)
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.run(5)
    machine = cluster.scheduled_machine()
    assert not machine.spec.schedule.enabled
    assert machine.status.phase == "Disabled"
    condition = next(entry for entry in machine.status.conditions if entry.type == "Scheduled")
    assert condition.reason == "EmergencyReclaimDisabledSchedule"
    assert "steam" in condition.message
    assert "kubectl patch" in condition.message
    cluster.run(3600)  # The second window opens meanwhile.
    assert is_reclaimed(cluster)
    assert not [claim for claim in cluster.claims() if claim.active]
    assert cluster.commands() == ["on"]
    cluster.apply_schedule(schedule={"enabled": True})
    cluster.until(
        "back", lambda: cluster.scheduled_machine().status.phase == "Active" and get_reclaim(cluster) is None, within=60
    )
    cluster.until("ready", lambda: has_ready_claim(cluster), within=600)
    assert cluster.commands() == ["on"]
    assert cluster.reasons("hours").count("EmergencyReclaimDisabledSchedule") == 1


@pytest.mark.exhaustive
def test_manual_return_resets_return_backoff(workstation):
    """All three returns are immediate, because the second one is manual and resets the backoff."""
    cluster = workstation
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    for number in range(3):
        cluster.until("in service", lambda: has_ready_claim(cluster))
        cluster.run(5)
        request_reclaim_again(cluster, number)
        cluster.until(
            "reclaimed",
            lambda: is_reclaimed(cluster) and not cluster.scheduled_machine().spec.schedule.enabled,
            within=60,
        )
        if number == 1:
            clear_annotation = {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: None}}}
            cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch(clear_annotation))
            cluster.client.delete(NodeReclaim, "m", "lab")
        cluster.apply_schedule(schedule={"enabled": True})
        assert cluster.until("back", lambda: get_reclaim(cluster) is None, within=600) < 15


@pytest.mark.exhaustive
def test_power_button_reclaims_machine_whose_node_stays_not_ready(workstation, monkeypatch):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("off", lambda: cluster.power() == "off" and cluster.node() is None)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(300)
    # The node keeps its initial NotReady status.
    monkeypatch.setattr(NodeAgent, "set_ready", lambda agent, **_: None)
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("reclaimed", lambda: get_reclaim(cluster) is not None, within=600)
    assert cluster.node().condition("Ready").status == "False"
    cluster.run(1800)
    assert cluster.power() == "up"
    assert cluster.commands() == ["on", "off", "on"]  # The last command is the button press.


def request_reclaim_again(cluster, number):
    """Request a reclaim with a timestamp that differs for each `number`, so that it counts as a new request."""
    request_reclaim(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: f"2026-03-04T10:0{number}:00Z"})


def has_reclaim_request(cluster):
    return names.ANNOTATION_RECLAIM_REQUESTED in cluster.node().metadata.annotations


@pytest.mark.exhaustive
def test_repeated_requests_reuse_same_reclaim(workstation):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("work")
    request_reclaim(cluster)
    cluster.until("ejecting", lambda: get_reclaim(cluster) is not None, step=0.1)
    request_reclaim_again(cluster, 1)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster) and not has_reclaim_request(cluster), within=60)
    first = get_reclaim(cluster).uid
    request_reclaim_again(cluster, 2)
    cluster.until("request processed", lambda: not has_reclaim_request(cluster), within=60)
    assert get_reclaim(cluster).uid == first
    request_reclaim_again(cluster, 2)  # Repeat the identical request.
    cluster.until("request removed", lambda: not has_reclaim_request(cluster), within=5)
    assert is_reclaimed(cluster)
    cluster.run(900)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_request_during_return_reclaims_machine_again(workstation):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    first = get_reclaim(cluster).uid
    hook = RequestHook(
        cluster, lambda _method, _target, body: b'"Returning"' in body, action=lambda: request_reclaim_again(cluster, 1)
    )
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("returning", lambda: hook.triggered, within=5, step=0.1)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster) and get_reclaim(cluster).uid != first, within=60)
    cluster.run(cluster.settings.return_grace + 300)
    assert is_reclaimed(cluster)
    assert not has_reclaim_request(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_request_with_invalid_time_or_reason_is_still_honored(workstation):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    requested_at, reason = names.ANNOTATION_RECLAIM_REQUESTED_AT, names.ANNOTATION_RECLAIM_REASON
    for overrides in (
        {requested_at: None},
        {requested_at: "soon"},
        {requested_at: "9" * 10_000},
        {requested_at: "0001-01-01T00:00:00+14:00"},
        {requested_at: "9999-12-31T23:59:59-14:00"},
        {reason: "a\x00b\x1b[2Jc\u202e" + "x" * 10_000, requested_at: "2026-03-04T10:00:00Z"},
        {reason: None, requested_at: "2026-03-04T10:01:00+01:00"},
    ):
        request_reclaim(cluster, **overrides)
        cluster.until("reclaimed", lambda: is_reclaimed(cluster) and not has_reclaim_request(cluster), within=60)
        found = get_reclaim(cluster)
        assert found.spec.reason.isprintable()
        assert 0 < len(found.spec.reason) <= 1024
        assert not [key for key in cluster.node().metadata.annotations if "reclaim-re" in key]
        cluster.client.delete(NodeReclaim, "m", "lab")
        cluster.until("returned", lambda: get_reclaim(cluster) is None, within=10)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_request_missing_from_cache_still_prevents_power_off(workstation):
    cluster = workstation
    claim = cluster.claim_and_wait_until_ready()
    with pause_watch_events(cluster.operator, CoreNode, NodeReclaim):
        request_reclaim(cluster)
        cluster.delete_claim(claim)
        cluster.run(300)
        assert cluster.commands() == ["on"]
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.run(900)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_recreated_node_of_reclaimed_machine_is_cordoned_and_tainted(workstation):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.client.delete(CoreNode, "node-m")
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.until("registered again", lambda: cluster.power() == "up" and cluster.node() is not None)
    cluster.create_pod("stray")
    cluster.until("cleared", lambda: cluster.get(Pod, "stray") is None, within=60)
    node = cluster.node()
    assert node.spec.unschedulable
    assert (names.TAINT_RECLAIMED, "NoExecute") in [(taint.key, taint.effect) for taint in node.spec.taints]
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_power_job_created_after_reclaim_is_deleted(workstation):
    cluster = workstation
    cluster.claim_and_wait_until_ready()
    (job,) = cluster.jobs()
    raw = cluster.raw("batch", "jobs", job.name)
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    template = {"metadata": {}, "spec": raw["spec"]["template"]["spec"]}
    late = {"metadata": {"name": "late", "labels": raw["metadata"]["labels"]}}
    spec = {"suspend": True, "backoffLimit": 0, "template": template}
    cluster.client.create_json(Job, {**late, "spec": spec}, "lab")
    cluster.until("gone", lambda: all(entry.finished for entry in cluster.jobs()), within=30)
    assert is_reclaimed(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_request_on_control_plane_node_is_rejected_and_removed(workstation):
    cluster = workstation
    claim = cluster.claim_and_wait_until_ready()
    role = {"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(role))
    request_reclaim(cluster, **{names.ANNOTATION_RECLAIM_REQUESTED_AT: None})
    cluster.until("request removed", lambda: not has_reclaim_request(cluster), within=5)
    cluster.run(60)
    assert get_reclaim(cluster) is None
    assert cluster.phase(claim) == "ready"
    assert "NodeProtected" in cluster.reasons("node-m")


@pytest.mark.exhaustive
def test_agent_is_enabled_only_while_machine_can_be_reclaimed(workstation):
    cluster = workstation
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.claim_and_wait_until_ready()

    def is_agent_enabled():
        config = cluster.get(ConfigMap, config_map_name("node-m"), names.AGENT_NAMESPACE)
        label = cluster.node().metadata.labels.get(names.LABEL_RECLAIM_AGENT)
        assert (label is None) is (config is None)
        return config is not None and "steam" in config.data["reclaim.toml"]

    assert is_agent_enabled()
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    assert not is_agent_enabled()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("returned", lambda: get_reclaim(cluster) is None, within=10)
    cluster.run(5)
    assert is_agent_enabled()
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"killIfCommands": []}}))
    cluster.run(5)
    assert not is_agent_enabled()


@pytest.mark.parametrize("keep_disabled", [False, True])
@pytest.mark.matrix
def test_cli_reclaims_and_returns_machine_with_its_schedule(workstation, monkeypatch, capsys, keep_disabled):
    cluster = workstation
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("in service", lambda: has_ready_claim(cluster))
    monkeypatch.setattr(cli_reclaim, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    cli_reclaim.reclaim(["m"], reason="a game", yes=True)
    with pytest.raises(CommandError, match=r"already reclaimed \(a game\)"):
        cli_reclaim.reclaim(["m"], yes=True)
    cluster.until(
        "reclaimed", lambda: is_reclaimed(cluster) and not cluster.scheduled_machine().spec.schedule.enabled, within=60
    )
    cli_reclaim.return_machine(["m"], keep_disabled=keep_disabled)
    assert ('schedule "hours" enabled' in capsys.readouterr().out) is not keep_disabled
    cluster.until("returned", lambda: get_reclaim(cluster) is None, within=10)
    cluster.run(120)
    assert cluster.scheduled_machine().spec.schedule.enabled is not keep_disabled
    assert has_ready_claim(cluster) is not keep_disabled
    assert cluster.power() == "up"
    assert cluster.commands() == ["on"]
    with pytest.raises(CommandError, match="it is not reclaimed"):
        cli_reclaim.return_machine(["m"])


@pytest.mark.slow
@pytest.mark.parametrize(("code", "runs", "status"), [(0, 1, "True"), (1, 3, "False")])
@pytest.mark.matrix
def test_leave_job_runs_on_reclaim_and_is_tried_up_to_three_times(cluster, code, runs, status):
    cluster.set_power_script("leave", "m", commands_sent=0, code=code)
    leave = {"image": "power", "command": ["leave", "m"]}
    cluster.add_machine(slot={"killIfCommands": ["steam"], "reclaimPodSpec": leave})
    cluster.claim_and_wait_until_ready()
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    cluster.run(900)
    assert [command for command, _, _ in cluster.scripts.runs].count("leave") == runs
    assert (
        next(entry.status for entry in get_reclaim(cluster).status.conditions if entry.type == "LeftCluster") == status
    )
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("ready", [True, False])
def test_machine_powered_on_manually_before_window_stays_on_after_it(workstation, ready):
    """This also holds for a NotReady node: its kubelet is alive, so the owner may be using the machine."""
    cluster = workstation
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=600)
    # The window outlasts the return grace period, which would also keep the machine on.
    cluster.apply_schedule(schedule={"windows": [{"from": "09:03", "to": "09:16"}]}, gracefulShutdownTimeout="1m")
    cluster.advance_to("09:10")
    assert cluster.scheduled_machine().status.phase == "Active"
    assert not cluster.node().spec.unschedulable
    cluster.advance_to("09:15")
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=ready))
    cluster.advance_to("09:40")
    assert_left_on(cluster)
    assert cluster.power() == "up"
    assert job_commands(cluster) == []


@pytest.mark.exhaustive
def test_machine_is_left_on_after_window_that_could_not_create_claim(workstation):
    cluster = workstation
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=600)
    forbidden = json.dumps(
        {"kind": "Status", "code": 403, "reason": "Forbidden", "message": "no claims today"}
    ).encode()
    cluster.intercept_requests(
        lambda method, target: (403, forbidden) if method == "POST" and "/nodeclaims" in target else None
    )
    cluster.apply_schedule(schedule={"windows": [{"from": "09:03", "to": "09:08"}]})
    cluster.advance_to("09:07")
    assert not is_reclaimed(cluster)
    cluster.advance_to("09:35")
    assert_left_on(cluster)
    assert cluster.power() == "up"
    assert job_commands(cluster) == []
