"""A running machine is handed from one claim to the next without a power cycle. See docs/design/claims.md.

Runs on virtual time, starting at 09:00 UTC.
"""

from contextlib import nullcontext
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.claim.names import claim_name
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import claim as cli_claim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}


def at(minute):
    return START + timedelta(minutes=minute)


def windows(*spans):
    return {"windows": [{"from": f"{at(start):%H:%M}", "to": f"{at(end):%H:%M}"} for start, end in spans]}


def requesting(cluster):
    return [(claim.spec.request.call, str(claim.phase)) for claim in cluster.claims() if claim.wants_machine]


def freeze_until(cluster, minute):
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: format_time(at(minute))})


def start_blocked_drain(cluster, claim, reason="NodeDeleted"):
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})
    cluster.delete_claim(claim, reason)
    cluster.until("the drain has begun", lambda: cluster.node().spec.unschedulable)


def expect_handover(cluster, predecessor, call):
    cluster.until("the successor is ready", lambda: requesting(cluster) == [(call, "ready")], within=70)
    cluster.run(10)
    slot = cluster.slot()
    (successor,) = (claim for claim in cluster.claims() if claim.holds_machine)
    assert successor.name == claim_name("m", slot.uid, predecessor.uid)
    assert successor.committed
    assert successor.uid in slot.metadata.annotations[PendingShutdown.annotation]
    assert (slot.status.last_claim.uid, slot.status.last_claim.reason) == (predecessor.uid, "Superseded")
    assert not cluster.node().spec.unschedulable
    assert job_commands(cluster) == ["on"]
    assert [event.reason for event in cluster.reported if event.type == "Warning" and "Drain" not in event.reason] == []


@pytest.fixture
def cli(cluster, monkeypatch):
    monkeypatch.setattr(cli_claim, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    return cli_claim


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["window", "kill switch"])
def test_claim_is_kept_when_its_reason_to_end_passes_during_a_pause(cluster, cause):
    cluster.add_machine(**FAST)
    cluster.apply_schedule(schedule=windows((0, 2), (4, 60)), gracefulShutdownTimeout="0s")
    cluster.advance_to("09:01")
    (claim,) = cluster.claims()
    freeze_until(cluster, 5)
    cluster.run(1)
    cluster.apply_schedule(killSwitch=cause == "kill switch")
    cluster.advance_to("09:04")
    cluster.apply_schedule(killSwitch=False)
    cluster.restart()
    cluster.advance_to("09:06")
    assert cluster.refetch(claim).wants_machine
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_paused_drain_is_aborted_when_a_window_has_opened(cluster):
    cluster.add_machine(**FAST)
    claim = cluster.claim_and_wait_until_ready()
    start_blocked_drain(cluster, claim)
    freeze_until(cluster, 1)
    cluster.apply_schedule(schedule=windows((0, 60)))
    cluster.advance_to("09:01")
    cluster.restart()
    expect_handover(cluster, claim, Call.SCHEDULE)


@pytest.mark.slow
@pytest.mark.parametrize("ends_early", [False, True])
@pytest.mark.parametrize("cause", ["window", "expiry"])
@pytest.mark.matrix
def test_postponed_release_happens_when_the_freeze_ends(cluster, cause, ends_early):
    cluster.add_machine(**FAST)
    if cause == "window":
        cluster.apply_schedule(schedule=windows((0, 2)), gracefulShutdownTimeout="0s")
    else:
        cluster.create_claim(call=Call.MANUAL, expires_at=at(2))
    cluster.advance_to("09:01")
    freeze_until(cluster, 60 if ends_early else 4)
    cluster.run(170)
    assert len(requesting(cluster)) == 1
    if ends_early:
        cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: None})
    cluster.until("off", lambda: cluster.power() == "off", within=30)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "successor"),
    [
        ("NodeDeleted", Call.INCREASE_SIZE),
        ("Expired", Call.MANUAL),
        ("ScheduleEnded", Call.SCHEDULE),
        ("ScheduleEnded", Call.INCREASE_SIZE),
    ],
)
@pytest.mark.matrix
def test_draining_machine_is_handed_over(cluster, cli, reason, successor):
    cluster.add_machine(**FAST)
    claim = cluster.claim_and_wait_until_ready()
    cluster.add_machine("spare")
    start_blocked_drain(cluster, claim, reason)
    if successor is Call.SCHEDULE:
        cluster.apply_schedule(schedule=windows((0, 60)))
    elif successor is Call.MANUAL:
        cli.claim(["m"])
    else:
        assert cluster.increase_size()
    expect_handover(cluster, claim, successor)


@pytest.mark.exhaustive
@pytest.mark.parametrize("on", ["autoscaler claim", "no claim"])
def test_window_that_opens_just_before_the_job_is_unsuspended_keeps_the_machine_on(cluster, on):
    cluster.add_machine(**FAST, on=on == "no claim")
    claim = cluster.claim_and_wait_until_ready() if on == "autoscaler claim" else None
    hook = RequestHook(cluster, is_job_creation, action=lambda: cluster.apply_schedule(schedule=windows((0, 60))))
    if claim:
        cluster.delete_claim(claim)
    cluster.until("the schedule has the machine", lambda: requesting(cluster) == [(Call.SCHEDULE, "ready")], step=5)
    assert hook.triggered
    assert "off" not in job_commands(cluster)


@pytest.mark.slow
def test_no_schedule_or_autoscaler_gets_the_machine_of_a_deleted_claim(cluster):
    cluster.add_machine(**FAST)
    claim = cluster.claim_and_wait_until_ready()
    start_blocked_drain(cluster, claim, "DeletedByHand")
    cluster.apply_schedule(schedule=windows((0, 60)))
    cluster.run(15)
    assert not cluster.increase_size()
    assert requesting(cluster) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("state", ["booting", "tainted", "cordoned"])
def test_machine_that_cannot_accept_pods_is_handed_over_and_stays_on(cluster, state):
    cluster.apply_group(nodeReadinessTaints=[{"key": "wait", "effect": "NoSchedule"}])
    cluster.add_machine(boot_seconds=280 if state == "booting" else 3)
    cluster.create_claim(call=Call.MANUAL, expires_at=at(1))
    cluster.apply_schedule(schedule=windows((0, 60)))
    cluster.run(30)
    if state == "tainted":
        cluster.set_taints({"key": "wait", "effect": "NoSchedule"})
    elif state == "cordoned":
        cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.advance_to("09:15")
    assert requesting(cluster) == [(Call.SCHEDULE, "ready" if state == "booting" else "pending")]
    assert job_commands(cluster) == ["on"]


ENDINGS = {
    "window": lambda cluster: cluster.apply_schedule("b", schedule=windows((30, 40))),
    "kill switch": lambda cluster: cluster.apply_schedule("b", killSwitch=True),
    "disabled": lambda cluster: cluster.apply_schedule("b", schedule={"enabled": False}),
    "deleted": lambda cluster: cluster.client.delete(ScheduledMachine, "b", NAMESPACE),
}


def started_jobs(cluster):
    jobs = [write for write in cluster.writes() if write.resource == "jobs" and write.after]
    return {write.name for write in jobs if not write.after["spec"].get("suspend")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "mode"),
    [*((ending, "Always") for ending in ENDINGS), *((ending, "OnDemand") for ending in ENDINGS if ending != "deleted")],
)
@pytest.mark.matrix
def test_startup_job_is_not_unsuspended_when_only_the_api_server_shows_the_end_of_the_schedule(cluster, ending, mode):
    cluster.add_machine(**FAST)
    hook = RequestHook(cluster, is_job_creation, action=lambda: ENDINGS[ending](cluster))
    cluster.apply_schedule("b", schedule=windows((0, 20)), mode=mode)
    if mode == "OnDemand":
        cluster.run(1)
        cluster.create_claim()
    cluster.run(20)
    assert hook.triggered
    assert started_jobs(cluster) == set()
    assert requesting(cluster) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ["on-demand window", "kill switch", "expiry"])
def test_machines_that_wait_for_their_circuit_are_not_started_when_all_claims_end_together(cluster, ending):
    for name in "abcd":
        cluster.add_machine(name, slot={"circuit": {"name": "rack", "maxBooting": 1}}, boot_seconds=200)
        mode = "OnDemand" if ending == "on-demand window" else "Always"
        if ending != "expiry":
            cluster.apply_schedule(name, name, schedule=windows((0, 20 if ending == "kill switch" else 1)), mode=mode)
        if ending in {"expiry", "on-demand window"}:
            cluster.create_claim(name, Call.MANUAL, expires_at=at(1 if ending == "expiry" else 30))
    cluster.run(30)
    if ending == "kill switch":
        for name in "abcd":
            cluster.apply_schedule(name, killSwitch=True)
    cluster.advance_to("09:02")
    assert requesting(cluster) == []
    assert len([name for name in started_jobs(cluster) if "startup" in name]) == 1


@pytest.mark.parametrize("how", ["abandoned", "without finalizer"])
@pytest.mark.matrix
def test_claim_does_not_outlive_its_schedule(cluster, how):
    cluster.add_machine(**FAST)
    cluster.apply_schedule(schedule=windows((0, 60)))
    cluster.until("ready", lambda: requesting(cluster) == [(Call.SCHEDULE, "ready")])
    abandon = {"annotations": {ANNOTATION_ABANDON: cluster.scheduled_machine().uid}}
    metadata = abandon if how == "abandoned" else {"finalizers": None}
    cluster.client.patch(ScheduledMachine, "hours", NAMESPACE, MergePatch({"metadata": metadata}))
    cluster.client.delete(ScheduledMachine, "hours", NAMESPACE)
    cluster.run(2)
    assert cluster.scheduled_machine() is None
    assert requesting(cluster) == []
