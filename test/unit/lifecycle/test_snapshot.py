"""What a slot's snapshot derives from its records and objects. Times are seconds relative to `make.now`."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest
from harness.builders import NOW, timestamp_at

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import NodeReclaimStatus, PowerState
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.jobs.client import recorded_job_names
from homelab_autoscaler.lifecycle.monitor import needs_monitor
from homelab_autoscaler.lifecycle.observation.identity import IdentityCheck
from homelab_autoscaler.lifecycle.observation.snapshot_readers import node_of_scheduled_machine
from homelab_autoscaler.lifecycle.operation.unsuspend import check_guards
from homelab_autoscaler.lifecycle.rules.conditions import last_job_failure
from homelab_autoscaler.phase import (
    MachineState,
    Operation,
    RuleName,
    can_finalize_claim,
    matching_rule,
    next_event,
    state,
)
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot import Boot, events
from homelab_autoscaler.slot.boot.record import Origin, Outcome, PowerOffCommand, Startup, State
from homelab_autoscaler.slot.boot.transitions import next_record
from homelab_autoscaler.slot.requests import Off, StoredRequests
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

CLAIM_UID = "uid-worker-01-7f4b9c00"
SENT = PowerOffCommand(Outcome.SENT, at=NOW)
FAILED = PowerOffCommand(Outcome.UNKNOWN, at=NOW, error="no route")
RUNNING = Boot(State.UP, since=NOW - timedelta(hours=1))
STARTING = Boot(State.STARTING, startup=Startup(NOW, NOW + timedelta(minutes=10), CLAIM_UID))


def slot_with(make, progress=None, *records, grace_until=None, **fields):
    """Return a slot with progress fields, other records or a return grace period."""
    annotations = {record.annotation: record.serialize() for record in records if record}
    if progress:
        annotations[ShutdownProgress.annotation] = json.dumps(progress)
    if grace_until:
        annotations[names.ANNOTATION_RETURN_UNTIL] = timestamp_at(grace_until)
    return make.slot(metadata={"annotations": annotations}, **fields)


def slot_after(make, command, claim_uid=CLAIM_UID):
    """Return a slot whose shutdown Job has ended at time 0, while the machine still responded."""
    boot = replace(RUNNING, state=State.STOPPING, command=command)
    return slot_with(make, {"claimUid": claim_uid, "endedAt": timestamp_at(0)}, boot)


def rejection_reason(snapshot, operation, claim_uid, job):
    """Return the message of the first guard that blocks the suspended Job, or ""."""
    blocked = first_blocker(GuardInput(operation, snapshot, Settings(), OperatorState(), claim_uid, job))
    return blocked.message if blocked else ""


def test_shutdown_is_not_due_while_startup_job_runs(make):
    claim = make.claim(phase="booting", committed=True, deleting=True, jobName="startup")
    snapshot = make.snapshot(claim, node=make.node(), slot=slot_with(make, None, RUNNING))
    assert next_event(snapshot.decision_input()) is Operation.SHUTDOWN_NODE
    assert next_event(replace(snapshot, jobs=(make.job("startup"),)).decision_input()) is None


def test_suspended_startup_job_is_still_required_by_its_booting_claim(make):
    job = make.job("startup", suspended=True)
    snapshot = make.snapshot(make.claim(phase="booting", committed=True, attempt=1), jobs=[job])
    assert next_event(snapshot.decision_input()) is None
    assert next_event(snapshot.decision_input(ignore_job_uid=job.uid)) is Operation.START_NODE
    assert rejection_reason(snapshot, Operation.START_NODE, "uid-worker-01-7f4b9c00", job) == ""


@pytest.mark.parametrize(
    ("build_snapshot", "message"),
    [
        (lambda make, claim, job: make.snapshot(claim, jobs=[job], reclaim=make.reclaim()), "reclaimed by its owner"),
        (
            lambda make, claim, job: make.snapshot(claim, make.claim("newer", created=0), jobs=[job]),
            "claim has changed",
        ),
        (
            lambda make, claim, job: make.snapshot(
                make.claim(phase="booting", committed=True, deleting=True), jobs=[job]
            ),
            "no longer needed",
        ),
        (
            lambda make, claim, job: make.snapshot(
                claim, jobs=[job], node=make.node(), slot=slot_with(make, None, RUNNING)
            ),
            "no longer needed",
        ),
        (
            lambda make, claim, job: make.snapshot(claim, jobs=[job], node=make.node()),
            "not read the machine's new boot",
        ),
        (
            lambda make, claim, job: make.snapshot(claim, jobs=[job, make.job("shutdown", name="other")]),
            "no longer needed",
        ),
    ],
)
def test_uncached_check_rejects_startup_that_is_no_longer_needed(make, build_snapshot, message):
    job, claim = make.job("startup", suspended=True), make.claim(phase="booting", committed=True)
    assert message in rejection_reason(build_snapshot(make, claim, job), Operation.START_NODE, claim.uid, job)


def test_uncached_check_rejects_startup_of_deleted_slot():
    assert check_guards(None, Operation.START_NODE, None).message == "the slot was deleted"


def test_uncached_check_rejects_second_power_on_for_same_claim(make):
    job = make.job("startup", suspended=True)
    claim = make.claim(phase="booting", committed=True, powerRequestedAt=make.at(-30).isoformat())
    message = rejection_reason(make.snapshot(claim, jobs=[job]), Operation.START_NODE, claim.uid, job)
    assert message == "a power-on command was already sent for this claim"


def test_uncached_check_rejects_shutdown_when_claim_is_pending(make):
    job = make.job("shutdown", owner="uid-slot", suspended=True)
    snapshot = make.snapshot(
        make.claim(phase="pending"), node=make.node(), jobs=[job], slot=slot_with(make, None, RUNNING)
    )
    assert "claim has changed" in rejection_reason(snapshot, Operation.SHUTDOWN_NODE, "", job)


def test_uncached_check_rejects_shutdown_in_return_grace_period(make):
    job = make.job("shutdown", owner="uid-slot", suspended=True)
    slot = slot_with(make, None, RUNNING, grace_until=600)
    early = make.snapshot(node=make.node(), jobs=[job], slot=slot, at=599)
    assert "returned the machine" in rejection_reason(early, Operation.SHUTDOWN_NODE, "", job)
    assert (
        rejection_reason(
            make.snapshot(node=make.node(), jobs=[job], slot=slot, at=600), Operation.SHUTDOWN_NODE, "", job
        )
        == ""
    )
    claim = make.claim(phase="ready", committed=True, deleting=True)
    claim_deleted = make.snapshot(claim, node=make.node(), jobs=[job], slot=slot)
    assert "returned the machine" in rejection_reason(claim_deleted, Operation.SHUTDOWN_NODE, claim.uid, job)


@pytest.mark.parametrize("text", ["", "soon", "2026-03-04T09:48:15"])
def test_invalid_return_annotation_gives_no_grace_period(make, text):
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_RETURN_UNTIL: text}})
    assert make.snapshot(node=make.node(), slot=slot).return_grace_until is None


def test_shutdown_is_repeated_only_after_two_minute_wait(make):
    claim = make.claim(phase="ready", committed=True, deleting=True)
    early = make.snapshot(claim, node=make.node(), slot=slot_after(make, SENT), at=119)
    late = make.snapshot(claim, node=make.node(), slot=slot_after(make, SENT), at=120)
    assert state(early.decision_input()) == MachineState.SHUTTINGDOWN
    assert next_event(early.decision_input()) is None
    assert state(late.decision_input()) == MachineState.READY
    assert next_event(late.decision_input()) == Operation.SHUTDOWN_NODE


@pytest.mark.parametrize("command", [SENT, FAILED], ids=["sent", "failed"])
def test_shutdown_is_not_repeated_at_once_when_power_off_is_unconfirmed(make, command):
    claim = make.claim(phase="ready", committed=True, deleting=True)
    for node, heartbeat in ((make.node("False"), Heartbeat.ALIVE), (None, Heartbeat.NOT_FOUND)):
        snapshot = make.snapshot(claim, node=node, slot=slot_after(make, command), heartbeat=heartbeat, at=1)
        assert next_event(snapshot.decision_input()) is None


@pytest.mark.parametrize(("ready", "operation"), [("False", Operation.SHUTDOWN_NODE), (None, None)])
def test_failed_shutdown_is_repeated_only_if_the_machine_responds(make, ready, operation):
    claim = make.claim(phase="ready", committed=True, deleting=True)
    node, heartbeat = (make.node(ready), Heartbeat.ALIVE) if ready else (None, Heartbeat.NOT_FOUND)
    snapshot = make.snapshot(claim, node=node, slot=slot_after(make, FAILED), heartbeat=heartbeat, at=120)
    assert next_event(snapshot.decision_input()) is operation


def test_new_claim_starts_powered_off_machine_without_waiting(make):
    slot = slot_after(make, SENT, claim_uid="")
    assert (
        next_event(make.snapshot(make.claim(phase="pending"), slot=slot, at=1).decision_input()) is Operation.START_NODE
    )


def test_deleted_booting_claim_waits_for_the_boot_and_gets_no_shutdown_without_one(make):
    claim = make.claim(phase="booting", committed=True, deleting=True, jobName="startup")
    snapshot = make.snapshot(claim, slot=slot_with(make, None, STARTING), heartbeat=Heartbeat.NOT_FOUND)
    assert snapshot.power is PowerState.OFF
    assert "only after its boot" in rejection_reason(snapshot, Operation.SHUTDOWN_NODE, claim.uid, None)
    assert not can_finalize_claim(snapshot.decision_input())
    overdue = replace(snapshot, now=STARTING.startup.until).decision_input()
    assert next_event(overdue) is None
    assert can_finalize_claim(overdue)


def test_machine_without_node_is_confirmed_off_after_shutdown_job(make):
    claim = make.claim(phase="booting", committed=True, deleting=True, jobName="startup")
    snapshot = make.snapshot(claim, slot=slot_after(make, SENT), heartbeat=Heartbeat.NOT_FOUND)
    assert can_finalize_claim(snapshot.decision_input())


@pytest.mark.parametrize(("forced_at", "operation"), [(None, None), (NOW, Operation.SHUTDOWN_NODE)])
def test_deleted_claim_of_a_silent_machine_leads_to_a_shutdown_only_with_force(make, forced_at, operation):
    claim = make.claim(phase="ready", committed=True, deleting=True, jobName="startup")
    silent = next_record(RUNNING, events.GoesSilent(make.at(-300), since=make.at(-300)))
    slot = slot_with(make, None, silent, StoredRequests(off=Off(set_at=NOW, forced_at=forced_at)))
    inputs = make.snapshot(claim, slot=slot, heartbeat=Heartbeat.NOT_FOUND).decision_input()
    assert next_event(inputs) is operation
    assert can_finalize_claim(inputs) is (operation is None)


@pytest.mark.parametrize(("booted_at", "has_outlived"), [(-1000, False), (-700, True)])
def test_only_a_boot_after_the_start_of_its_shutdown_outlives_a_claim(make, booted_at, has_outlived):
    claim = make.claim(phase="ready", committed=True, deleting=True)
    claim = claim.model_copy(
        update={"metadata": claim.metadata.model_copy(update={"deletion_timestamp": make.at(-1000)})}
    )
    progress = {"claimUid": claim.uid, "recentShutdownTimes": [timestamp_at(-800)], "endedAt": timestamp_at(-650)}
    slot = slot_with(make, progress, Boot(State.UP, since=make.at(booted_at), origin=Origin.WAKE))
    assert make.snapshot(claim, slot=slot, node=make.node("True")).has_outlived_claim is has_outlived


def test_power_off_is_confirmed_only_after_heartbeat_stops(make):
    claim = make.claim(phase="ready", committed=True, deleting=True)
    slot = slot_after(make, SENT)
    assert not can_finalize_claim(
        make.snapshot(claim, node=make.node("False"), slot=slot, heartbeat=Heartbeat.UNKNOWN).decision_input()
    )
    assert can_finalize_claim(
        make.snapshot(claim, node=make.node("False"), slot=slot, heartbeat=Heartbeat.STOPPED).decision_input()
    )
    assert not can_finalize_claim(
        make.snapshot(claim, node=make.node("Unknown"), slot=slot, heartbeat=Heartbeat.UNKNOWN).decision_input()
    )


def test_two_active_claims_trigger_no_operation_and_no_monitor(make):
    snapshot = make.snapshot(make.claim(phase="booting"), make.claim("newer", created=0), node=make.node())
    assert next_event(snapshot.decision_input()) is None
    assert not needs_monitor(snapshot)


def test_reclaimed_slot_triggers_no_operation(make):
    for claim in (make.claim(phase="pending"), make.claim(phase="ready", deleting=True, committed=True)):
        snapshot = make.snapshot(claim, node=make.node(), reclaim=make.reclaim())
        assert matching_rule(snapshot.decision_input()).name is RuleName.RECLAIMED
        assert next_event(snapshot.decision_input()) is None
        assert not needs_monitor(snapshot)


def test_committed_claim_keeps_node_name_after_slot_changes(make):
    claim = make.claim(phase="ready", committed=True, nodeName="node-old")
    assert make.snapshot(claim).node_name == "node-old"
    assert make.snapshot(make.claim(phase="pending")).node_name == "node-worker-01"


@pytest.mark.parametrize(
    ("phase", "heartbeat", "needs_drain", "heartbeat_lost"),
    [
        ("ready", Heartbeat.UNKNOWN, True, None),
        ("ready", Heartbeat.NOT_FOUND, True, None),
        ("ready", Heartbeat.ALIVE, True, False),
        ("ready", Heartbeat.STOPPED, False, True),
        ("failed", Heartbeat.UNKNOWN, True, None),
        (None, Heartbeat.STOPPED, False, True),
    ],
)
@pytest.mark.parametrize("ready", ["False", "Unknown"])
def test_drain_is_required_unless_heartbeat_has_stopped(make, phase, heartbeat, needs_drain, heartbeat_lost, ready):
    claims = [make.claim(phase=phase, committed=True)] if phase else []
    snapshot = make.snapshot(*claims, node=make.node(ready), heartbeat=heartbeat)
    assert snapshot.needs_drain == needs_drain
    assert snapshot.heartbeat_lost == heartbeat_lost


def test_missing_node_needs_no_drain_and_has_no_heartbeat(make):
    snapshot = make.snapshot(make.claim(phase="ready", committed=True), heartbeat=Heartbeat.NOT_FOUND)
    assert snapshot.needs_drain is False
    assert snapshot.heartbeat_lost is True
    assert snapshot.is_running is False


@pytest.mark.parametrize(
    ("heartbeat", "next_operation"), [(Heartbeat.UNKNOWN, None), (Heartbeat.ALIVE, Operation.SHUTDOWN_NODE)]
)
def test_unclaimed_not_ready_machine_is_shut_down_only_with_heartbeat(make, heartbeat, next_operation):
    assert next_event(make.snapshot(node=make.node("False"), heartbeat=heartbeat).decision_input()) is next_operation


def test_kubelet_that_has_registered_but_has_no_lease_yet_is_not_off(make):
    snapshot = make.snapshot(node=make.node(ready="False"), heartbeat=Heartbeat.NOT_FOUND)
    assert not snapshot.decision_input().off_confirmed


def test_startup_waits_while_node_is_not_ready_just_after_shutdown(make):
    slot = slot_after(make, SENT, claim_uid="")
    claim = make.claim(phase="pending")
    assert next_event(make.snapshot(claim, node=make.node("False"), slot=slot, at=119).decision_input()) is None
    assert (
        next_event(make.snapshot(claim, node=make.node("False"), slot=slot, at=120).decision_input())
        is Operation.START_NODE
    )
    assert (
        next_event(make.snapshot(claim, node=make.node("Unknown"), slot=slot, at=1).decision_input())
        is Operation.START_NODE
    )


@pytest.mark.parametrize(
    ("progress", "claim_job_name", "job", "missing"),
    [
        ({}, "", "", ""),
        ({"claimUid": ""}, "", "", ""),
        ({"claimUid": "deleted-claim"}, "", "", "off-1"),
        ({"lastAttemptJobName": "off-1"}, "", "", "off-1"),
        ({}, "off-1", "another", "off-1"),
        ({}, "off-1", "off-1", ""),
        ({"inProgress": False}, "off-1", "", ""),
    ],
)
def test_shutdown_job_is_missing_only_if_it_was_created_and_has_not_ended(make, progress, claim_job_name, job, missing):
    """Job "off-1" is missing if it is not listed although its attempt was counted or its claim is gone."""
    slot = slot_with(make, {"inProgress": True, "jobName": "off-1", "claimUid": CLAIM_UID, **progress})
    jobs = [make.job("startup", name=job)] if job else []
    snapshot = make.snapshot(make.claim(shutdownJobName=claim_job_name), jobs=jobs, slot=slot)
    assert snapshot.missing_shutdown_job == missing
    assert snapshot.decision_input().shutdown_in_flight == bool(missing)


def test_slot_is_unused_until_it_has_a_claim_or_an_activation(make):
    assert make.snapshot().never_used
    assert not make.snapshot(make.claim()).never_used
    assert not make.snapshot(slot=make.slot(status={"activationsTotal": 1})).never_used


@pytest.mark.parametrize(("deleted", "handled"), [(True, True), (True, False), (False, True)])
def test_machine_is_returning_only_when_a_completed_reclaim_is_deleted(make, deleted, handled):
    reclaim = make.reclaim()
    metadata = reclaim.metadata.model_copy(update={"deletion_timestamp": make.now if deleted else None})
    slot = slot_with(make, spec={"killIfCommands": ["game"]})
    pods_gone = new_condition("PodsGone", handled, "Done")
    status = NodeReclaimStatus(phase="Held" if handled else "Ejecting", conditions=[pods_gone])
    snapshot = make.snapshot(reclaim=reclaim.model_copy(update={"metadata": metadata, "status": status}), slot=slot)
    assert snapshot.is_returning is (deleted and handled)
    assert not replace(snapshot, node=make.node(annotations={names.ANNOTATION_RECLAIM_REQUESTED: "true"})).is_returning


@pytest.mark.parametrize(
    ("claim", "kept_on"),
    [
        ({"phase": "ready"}, False),
        ({"phase": "failed"}, True),
        ({"phase": "ready", "deleting": True}, True),
    ],
)
def test_return_grace_period_applies_however_the_last_claim_ended(make, claim, kept_on):
    claim, slot = make.claim(committed=True, **claim), slot_with(make, grace_until=600)
    assert make.snapshot(claim, slot=slot).return_grace_until == (make.at(600) if kept_on else None)
    assert make.snapshot(claim, slot=slot, at=601).return_grace_until is None


@pytest.mark.parametrize(
    ("phase", "reason", "shutdown_claim_uid", "expected"),
    [
        ("failed", "StartupJobTimeout", None, ("StartupJobTimeout", "no image")),
        ("failed", "StartupJobFailed", CLAIM_UID, ("ShutdownJobFailed", "a shutdown Job failed: no route")),
        (None, None, CLAIM_UID, ("ShutdownJobFailed", "a shutdown Job failed: no route")),
        ("failed", "DeadlineExceeded", None, None),
        ("pending", None, CLAIM_UID, None),
    ],
)
def test_slot_reports_the_last_failed_job_until_the_machine_is_requested_again(
    make, phase, reason, shutdown_claim_uid, expected
):
    older = make.claim("older", "failed", created=-900, reason="StartupJobFailed", message="outdated", attempt=3)
    claims = [older, make.claim(phase=phase, reason=reason, message="no image", attempt=1)] if phase else []
    found = last_job_failure(
        make.snapshot(
            *claims,
            slot=slot_after(make, FAILED, shutdown_claim_uid) if shutdown_claim_uid else None,
        )
    )
    assert [(c.type, c.status, c.reason, c.message) for c in found] == (
        [("JobFailed", "True", *expected)] if expected else []
    )


@pytest.mark.parametrize(("created", "expected"), [(-900, "ShutdownJobFailed"), (-10, "StartupJobFailed")])
def test_failed_shutdown_without_claim_is_reported_unless_a_claim_is_newer(make, created, expected):
    record = ShutdownProgress().started(make.at(-70), timedelta(hours=1), "worker-01-shutdown-1", "")
    record = record.ended(make.at(-60), Outcome.UNKNOWN)
    claim = make.claim(phase="failed", created=created, reason="StartupJobFailed", message="no image")
    boot = replace(RUNNING, state=State.STOPPING, command=replace(FAILED, at=make.at(-60)))
    snapshot = make.snapshot(claim, slot=slot_with(make, None, record, boot))
    assert [condition.reason for condition in last_job_failure(snapshot)] == [expected]


def test_jobs_are_looked_up_by_name_for_active_claims_and_pending_shutdowns(make):
    claims = [
        make.claim("a", "pending", jobName="a-on"),
        make.claim("b", "failed", committed=True, jobName="b-on", shutdownJobName="b-off"),
        make.claim("c", "failed", jobName="c-on"),
    ]
    assert recorded_job_names(slot_with(make, {"jobName": "off-1"}), claims) == ["a-on", "b-on", "b-off", "off-1"]


def schedule(*, enabled=True, **spec):
    spec = {"slotRef": {"name": "m"}, "schedule": {"hoursOfDay": ["9"], "enabled": enabled}, **spec}
    metadata = {"name": "hours", "resourceVersion": "1"}
    return ScheduledMachine.from_json({"metadata": metadata, "spec": spec, "status": {"nodeRef": {"name": "node-m"}}})


def test_schedule_of_a_slot_is_not_indexed_by_its_node():
    assert list(node_of_scheduled_machine(schedule())) == []


@pytest.mark.parametrize(("spec", "blocks"), [({}, True), ({"enabled": False}, False), ({"killSwitch": True}, False)])
def test_unreadable_schedule_blocks_the_slot_only_while_it_is_in_effect(make, spec, blocks):
    snapshot = replace(make.snapshot(), schedules=(schedule(), schedule(priority="high", **spec)))
    assert snapshot.unsupported_spec == (
        'ScheduledMachine hours, spec.priority: this operator version does not support "high"' if blocks else ""
    )


def test_node_is_unusable_with_a_readiness_taint_of_its_pool_or_the_wrong_machine(make):
    taint = {"key": "example.com/booting", "effect": "NoSchedule"}
    snapshot = make.snapshot(node=make.node(taints=[taint]))
    assert snapshot.unusable_reason is None
    assert taint["key"] in replace(snapshot, group=make.group(nodeReadinessTaints=[taint])).unusable_reason
    assert (
        replace(snapshot, identity=IdentityCheck(wrong_machine_message="another machine")).unusable_reason
        == "another machine"
    )


def test_wait_for_power_off_ends_after_two_minutes_and_does_not_delay_a_boot(make):
    slot, booting = slot_after(make, FAILED), make.claim(phase="booting", committed=True)
    ends = [make.snapshot(node=make.node(), slot=slot, at=at).settle_until() for at in (119, 120, 121)]
    assert ends == [make.at(120), None, None]
    assert make.snapshot(booting, node=make.node("Unknown"), slot=slot).settle_until() is None
    assert not make.snapshot(node=make.node("False")).decision_input().off_confirmed


@pytest.mark.parametrize(
    ("claim", "node_ready", "job", "expected"),
    [
        (None, False, None, False),
        (None, True, {}, True),
        (None, True, {"suspended": True}, False),
        (None, True, {"end": "Complete"}, False),
        ({"phase": "pending"}, False, None, False),
        ({"phase": "pending"}, True, None, True),
        ({"phase": "booting"}, False, None, True),
        ({"phase": "booting", "committed": True, "deleting": True}, False, None, False),
        ({"phase": "ready"}, True, None, False),
    ],
)
def test_a_monitor_is_needed_while_a_job_runs_or_a_claim_waits_for_its_node(make, claim, node_ready, job, expected):
    claims = [make.claim(**claim)] if claim else []
    jobs = [] if job is None else [make.job(**job)]
    assert needs_monitor(make.snapshot(*claims, node=make.node() if node_ready else None, jobs=jobs)) is expected
