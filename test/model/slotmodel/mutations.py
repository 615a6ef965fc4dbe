"""Mutations that each disable one check of the operator, to prove that the model tests would notice.

The search in search.py runs the operator's code through every ordering of a few disturbances, and checks invariants in
each state. With a mutation applied, it must find a counterexample: a sequence of steps that violates an invariant. If
it finds none, either the search does not cover that check or the check is unnecessary.

Each key of `MUTATIONS` states the behaviour that the mutation breaks.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_autoscaler.claim.availability import ObstacleKind
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.controllers.claim import active as active_claim
from homelab_autoscaler.controllers.claim import cleanup as claim_cleanup
from homelab_autoscaler.controllers.slot import controller as slot_controller
from homelab_autoscaler.controllers.slot import dry_run, operations, pending_shutdown
from homelab_autoscaler.lifecycle import annotation_repair, fsm, monitor, pause, snapshot
from homelab_autoscaler.lifecycle.guards import common as common_guards
from homelab_autoscaler.lifecycle.guards import shutdown as shutdown_guards
from homelab_autoscaler.lifecycle.guards import table as guard_table
from homelab_autoscaler.lifecycle.jobs import client as jobs
from homelab_autoscaler.lifecycle.jobs import tampering, unsuspend, watch
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat, HeartbeatTracker
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.shutdown import attempts, drain
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.lifecycle.shutdown.drain import ShutdownDrainer
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.lifecycle.startup import launch
from homelab_autoscaler.lifecycle.transition import RequeueError
from homelab_autoscaler.phase import RuleName, matching_rule
from homelab_autoscaler.schedule import grace, table
from homelab_autoscaler.schedule import snapshot as schedule_snapshot
from homelab_autoscaler.schedule.backend import slot as slot_backend
from homelab_autoscaler.schedule.backend.base import BackendResult
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.slot import job_identity
from slotmodel import state

if TYPE_CHECKING:
    from collections.abc import Callable

# The names of initial states. They are lookup keys for `scenarios.start` and must match scenarios.py exactly.
OFF = "a claim for a machine that is off"
READY = "a ready machine"
UNWANTED = "an unwanted machine"
KUBELET_NOT_READY = "a machine whose kubelet is not ready"
CORDONED = "a claim for a running machine that is cordoned"
TWO_CLAIMS = "two claims created in the same second"
FALSE_SHUTDOWN = "a shutdown that falsely reported success"
NEVER_JOINS = "a machine that never joins"
WINDOW_OPENS = "a window that opens"
SCHEDULED = "a machine on schedule"
SCHEDULED_WITH_POD = "a machine on schedule with a pod"
WITH_POD = "an unwanted machine with a pod"
WITH_BUDGET = "a ready machine with a pod that has a budget"
ON_DEMAND = "an on-demand window without a claim"
NEW_SCHEDULE = "a machine that gets a schedule"
TWO_SCHEDULES = "two schedules of one slot"
WINDOW_CLOSED = "a window that closed on a new claim"
FAILING = "a schedule of a machine that never joins"

ANY_VIOLATION = ""
"""An `expected_violation` that accepts every counterexample."""


@dataclass(frozen=True)
class Mutation:
    """A disabled safety check and the search that must detect it.

    Attributes:
        apply: Function that takes pytest's monkeypatch and disables the check.
        start: Name of the initial state.
        intents: The most normal user actions in one run, such as creating or deleting a claim.
        faults: The most failures, crashes and pauses in one run.
        expected_violation: Substring of the message of the invariant that must be violated.
        manual_changes: The most edits in one run to objects that only the operator should change, such as deleting a
            Job or removing a finalizer. See chaos.py.
    """

    apply: Callable
    start: str
    intents: int
    faults: int
    expected_violation: str
    manual_changes: int = 0


def override(owner, name, value):
    """Return a mutation that replaces an attribute."""
    return lambda patch: patch.setattr(owner, name, value)


def _override_input(**fields):
    """Return a mutation that overrides fields of the decision table's input."""

    def apply(patch):
        original = SlotSnapshot.decision_input
        patch.setattr(
            SlotSnapshot,
            "decision_input",
            lambda self, *, ignore_job_uid="": replace(original(self, ignore_job_uid=ignore_job_uid), **fields),
        )

    return apply


def change_guard(check, **columns):
    """Return a mutation that changes columns in the row of a guard."""

    def apply(patch):
        assert any(row.check is check for row in guard_table.GUARDS)
        rows = (replace(row, **columns) if row.check is check else row for row in guard_table.GUARDS)
        patch.setattr(guard_table, "GUARDS", tuple(rows))

    return apply


def _remove_step(step):
    """Return a mutation that removes a step of the slot controller."""

    def apply(patch):
        stages = slot_controller.STAGES
        assert any(step in stage.steps for stage in stages)
        rows = (replace(stage, steps=tuple(other for other in stage.steps if other is not step)) for stage in stages)
        patch.setattr(slot_controller, "STAGES", tuple(rows))

    return apply


def _replace_callback(callback, *replacements):
    """Return a mutation that replaces a callback in every transition. Without replacements, it is removed."""

    def apply(patch):
        assert any(callback in row.before for row in fsm.TRANSITIONS)
        rows = []
        for row in fsm.TRANSITIONS:
            callbacks = []
            for existing in row.before:
                callbacks += replacements if existing is callback else [existing]
            rows.append(replace(row, before=tuple(callbacks)))
        patch.setattr(fsm, "MACHINE", fsm.build_machine(rows))

    return apply


def _always_requeue(ctx):
    """Stall a transition forever. This removes no safety check. It tests that the search notices missing progress."""
    raise RequeueError(ctx.deps.after_requeue_delay(ctx.snapshot.now))


def _ignore_reclaim_in_decisions(patch):
    """Ignore a reclaim in the decision table and in the guards."""
    _override_input(reclaimed=False)(patch)
    change_guard(common_guards.reclaimed, operations=())(patch)


def _forget_that_machine_was_running(patch):
    """Let the claim time out, and remove the guard that keeps the machine on after that."""
    patch.setattr(pause, "_may_have_been_powered_on", lambda *_: True)
    change_guard(shutdown_guards.claim_failed_while_running, operations=())(patch)


def _ignore_claim_uid_in_uncached_check(patch):
    def first_blocker(inputs):
        claim = inputs.snapshot.owning_claim
        return guard_table.first_blocker(replace(inputs, claim_uid=claim.uid if claim else ""))

    patch.setattr(unsuspend, "first_blocker", first_blocker)


def _create_jobs_unsuspended(patch):
    for module in (launch, shutdown):
        original = module.build_job

        def build_unsuspended_job(*args, original=original):
            body = original(*args)
            body["spec"]["suspend"] = False
            return body

        patch.setattr(module, "build_job", build_unsuspended_job)


def _ignore_reclaim_in_uncached_check(patch):
    original = UncachedSnapshotReader.read

    def read(self, namespace, name):
        slot_snapshot = original(self, namespace, name)
        return replace(slot_snapshot, reclaim=None) if slot_snapshot else None

    patch.setattr(UncachedSnapshotReader, "read", read)


def _disable_optimistic_locking(patch):
    """Write claim status without optimistic locking."""
    original = ClaimStatusWriter._write

    def write(self, *args, **kwargs):
        client, self._client = self._client, _UnconditionalClient(self._client)
        try:
            return original(self, *args, **kwargs)
        finally:
            self._client = client

    patch.setattr(ClaimStatusWriter, "_write", write)


class _UnconditionalClient:
    def __init__(self, client):
        self._client = client

    def patch_status(self, current, status, *, resource_version=None):
        return self._client.patch_status(current, status)


def _ignore_competing_claims(patch):
    patch.setattr(snapshot, "has_duplicate_claims", lambda claims: False)
    patch.setattr(monitor, "has_duplicate_claims", lambda claims: False)
    patch.setattr(SlotSnapshot, "extra_claims", [])


def _allow_concurrent_operations(patch):
    _override_input(other_job_unfinished=False, unrecorded_operation=None)(patch)
    _remove_step(operations.cancel_obsolete_startup)(patch)


def _use_per_leader_job_names(patch):
    """Put the leader's generation into Job names, so that the next leader cannot find the Job.

    Renumbering of generations is disabled too, because it would hide the difference.
    """
    patch.setattr(state, "_leaders_in_order", lambda current: current)
    original = fsm.NodeFSM.trigger

    def trigger(self, event):
        generation = self._ctx.deps.locks.owner.rpartition("/")[2]
        patch.setattr(launch, "startup_job_name", lambda name, uid: f"{name}-startup-{generation}")
        return original(self, event)

    patch.setattr(fsm.NodeFSM, "trigger", trigger)


def _identify_jobs_by_labels(patch):
    patch.setattr(job_identity, "_environment", lambda job: {})


def _skip_template_precondition(patch):
    """Unsuspend Jobs without the precondition on the pod template's annotations."""
    original = jobs.JsonPatch
    template = "/spec/template/metadata/annotations"
    patch.setattr(
        jobs, "JsonPatch", lambda body: original([e for e in body if (e["op"], e["path"]) != ("test", template)])
    )


def _remove_schedule_rule(action):
    """Return a mutation that removes the rule with this action from the schedule decision table."""
    return lambda patch: patch.setattr(
        table, "SCHEDULE_RULES", tuple(entry for entry in table.SCHEDULE_RULES if entry.action is not action)
    )


def _override_schedule_input(**fields):
    """Return a mutation that overrides inputs of the schedule decision table."""
    return lambda patch: patch.setattr(
        schedule_snapshot, "ScheduleInput", lambda **inputs: table.ScheduleInput(**{**inputs, **fields})
    )


def _ignore_obstacle(cause):
    """Return a mutation that lets a schedule claim its machine despite the obstacle `cause`."""

    def apply(patch):
        original = slot_backend.find_obstacles
        others = lambda *args: (entry for entry in original(*args) if entry.kind is not cause)  # noqa: E731
        patch.setattr(slot_backend, "find_obstacles", others)

    return apply


def _ignore_reclaim_in_schedule(patch):
    """Ignore a reclaim in both places that check it: the decision table and the backend."""
    _override_schedule_input(reclaimed=False)(patch)
    _ignore_obstacle(ObstacleKind.RECLAIMED)(patch)


def _end_foreign_claims(patch):
    """Make a deleted schedule end all claims, including those it did not create."""
    original = slot_backend._should_delete
    patch.setattr(
        slot_backend,
        "_should_delete",
        lambda claim, machine, reason: claim.wants_machine or original(claim, machine, reason),
    )


MUTATIONS = {
    "a claim that found its machine running never powers it off by failing": Mutation(
        _forget_that_machine_was_running,
        CORDONED,
        intents=0,
        faults=0,
        expected_violation="because a claim failed",
    ),
    "guards are checked with uncached reads before a Job is unsuspended": Mutation(
        override(unsuspend, "first_blocker", lambda _: None),
        UNWANTED,
        intents=1,
        faults=1,
        expected_violation="wants the machine",
    ),
    "the uncached check verifies that the same claim still owns the slot": Mutation(
        _ignore_claim_uid_in_uncached_check, OFF, intents=1, faults=1, expected_violation="does not want the machine"
    ),
    "the uncached check blocks Jobs for a reclaimed machine": Mutation(
        _ignore_reclaim_in_uncached_check, OFF, intents=1, faults=1, expected_violation="machine is reclaimed"
    ),
    "the decision table and the guards block operations on a reclaimed machine": Mutation(
        _ignore_reclaim_in_decisions, UNWANTED, intents=1, faults=1, expected_violation="machine is reclaimed"
    ),
    "a Job is checked again after it is unsuspended": Mutation(
        override(unsuspend, "stop_job_if_obsolete", lambda *_: None),
        UNWANTED,
        intents=1,
        faults=1,
        expected_violation="and stays",
    ),
    "a Job is stopped if its reason ends while its image is pulled": Mutation(
        override(watch, "watch_job", lambda *_: None),
        UNWANTED,
        intents=1,
        faults=1,
        expected_violation="may still send",
    ),
    "a pod that arrives after the Job was unsuspended is evicted": Mutation(
        override(ShutdownDrainer, "is_disturbed", lambda *_: False),
        WITH_POD,
        intents=1,
        faults=1,
        expected_violation="not evicted",
        manual_changes=1,
    ),
    "a drain that times out keeps the machine on": Mutation(
        override(drain, "forces_on_timeout", lambda *_: True),
        WITH_BUDGET,
        intents=1,
        faults=0,
        expected_violation="PodDisruptionBudget",
    ),
    "a machine that is requested again is handed over": Mutation(
        change_guard(shutdown_guards.still_requested, operations=()),
        SCHEDULED,
        intents=2,
        faults=0,
        expected_violation="requests the machine again",
    ),
    "a dry run predicts a schedule's claim": Mutation(
        override(dry_run._Prediction, "_add_due_claim", lambda _: None),
        WINDOW_OPENS,
        intents=0,
        faults=0,
        expected_violation="a dry run would",
    ),
    "Jobs are created suspended": Mutation(
        _create_jobs_unsuspended, OFF, intents=1, faults=1, expected_violation="two claims are active"
    ),
    "Jobs have deterministic names": Mutation(
        _use_per_leader_job_names, OFF, intents=0, faults=1, expected_violation=ANY_VIOLATION
    ),
    "leftover suspended Jobs are resumed or deleted": Mutation(
        _remove_step(operations.resume_suspended_jobs),
        UNWANTED,
        intents=0,
        faults=1,
        expected_violation="stays forever",
    ),
    "a slot runs only one operation at a time": Mutation(
        _allow_concurrent_operations, OFF, intents=1, faults=1, expected_violation="while Job a-startup runs"
    ),
    "a startup that is no longer requested is cancelled": Mutation(
        _remove_step(operations.cancel_obsolete_startup),
        OFF,
        intents=1,
        faults=1,
        expected_violation="stays forever",
    ),
    "orphaned pods are stopped": Mutation(
        override(JobClient, "stop_orphaned_pods", lambda *_: False),
        OFF,
        intents=1,
        faults=1,
        expected_violation="while pod",
    ),
    "a later leader's lock is respected": Mutation(
        override(SlotLocks, "can_take", lambda *_: True),
        UNWANTED,
        intents=0,
        faults=2,
        expected_violation="still valid",
    ),
    "locks without an operation are cleared": Mutation(
        override(SlotLocks, "clear_stale", lambda *_: False),
        OFF,
        intents=1,
        faults=1,
        expected_violation="stays locked",
    ),
    "a claim gets its finalizer before its startup Job is created": Mutation(
        _replace_callback(launch.add_claim_finalizer), OFF, intents=1, faults=0, expected_violation="has no finalizer"
    ),
    "claim status is written with optimistic locking": Mutation(
        _disable_optimistic_locking, OFF, intents=1, faults=1, expected_violation="moves from"
    ),
    "a machine that may have been powered on is shut down when its claim ends": Mutation(
        override(snapshot, "needs_shutdown", lambda *_, **__: False),
        OFF,
        intents=1,
        faults=1,
        expected_violation="a machine that is on",
    ),
    "a heartbeat counts as stopped only after that was observed": Mutation(
        override(HeartbeatTracker, "read", lambda *_, **__: Heartbeat.STOPPED),
        KUBELET_NOT_READY,
        intents=1,
        faults=0,
        expected_violation="a machine that is on",
    ),
    "a claim is finalized only after its machine is confirmed off": Mutation(
        override(
            claim_cleanup,
            "can_finalize_claim",
            lambda value: matching_rule(value).name in {RuleName.RELEASED_OFF, RuleName.ENDED_OFF},
        ),
        FALSE_SHUTDOWN,
        intents=0,
        faults=1,
        expected_violation="that is on",
    ),
    "an unknown heartbeat does not count as stopped": Mutation(
        override(SlotSnapshot, "is_kubelet_stopped", True),
        FALSE_SHUTDOWN,
        intents=0,
        faults=1,
        expected_violation="a machine that is on",
    ),
    "a running kubelet means the machine is on": Mutation(
        _override_input(not_ready_but_alive=False),
        UNWANTED,
        intents=0,
        faults=1,
        expected_violation="no condition reports it",
    ),
    "no operation begins while two claims are active": Mutation(
        _ignore_competing_claims, TWO_CLAIMS, intents=0, faults=1, expected_violation="two claims are active"
    ),
    "a machine is given time to shut down": Mutation(
        override(SlotSnapshot, "settle_until", lambda _: None),
        READY,
        intents=1,
        faults=0,
        expected_violation="just powered",
    ),
    "the decision table waits for a shutdown that is in progress": Mutation(
        _override_input(shutdown_in_flight=False), READY, intents=1, faults=0, expected_violation="just powered"
    ),
    "a shutdown attempt is counted before its Job is unsuspended": Mutation(
        override(ClaimStatusWriter, "record_shutdown_attempt", lambda self, owner, *_: owner),
        READY,
        intents=1,
        faults=0,
        expected_violation="without being counted",
    ),
    "the number of shutdown attempts in a row is limited": Mutation(
        override(attempts, "next_attempt_or_retry_at", lambda count, *_: count + 1),
        READY,
        intents=1,
        faults=1,
        expected_violation="in a row",
    ),
    "a claim fails if it is not ready by its deadline": Mutation(
        override(active_claim, "is_past_deadline", lambda *_: False),
        NEVER_JOINS,
        intents=0,
        faults=1,
        expected_violation="past its deadline",
    ),
    "a ready claim fails when its machine's heartbeat stops": Mutation(
        override(active_claim, "check_heartbeat", lambda *_: None),
        READY,
        intents=0,
        faults=1,
        expected_violation="stays ready",
    ),
    "Nodes of powered-off machines are deleted": Mutation(
        override(NodeWriter, "delete", lambda *_: None), READY, intents=1, faults=0, expected_violation="node object"
    ),
    "the slot's pending shutdown is carried out after its claim is force-deleted": Mutation(
        override(snapshot, "find_orphaned_shutdown", lambda *_: None),
        NEVER_JOINS,
        intents=0,
        faults=0,
        expected_violation="stays on",
        manual_changes=1,
    ),
    "Jobs are identified by immutable fields": Mutation(
        _identify_jobs_by_labels, OFF, intents=1, faults=1, expected_violation="while Job", manual_changes=1
    ),
    "a finalizer that was removed from a claim is restored": Mutation(
        override(active_claim, "_is_finalizer_missing", lambda *_: False),
        READY,
        intents=0,
        faults=0,
        expected_violation="without its finalizer",
        manual_changes=1,
    ),
    "a finalizer that was removed from a slot is restored": Mutation(
        override(pending_shutdown, "_needs_finalizer", lambda *_: False),
        READY,
        intents=0,
        faults=0,
        expected_violation="without its finalizer",
        manual_changes=1,
    ),
    "Jobs that were tampered with are deleted": Mutation(
        _remove_step(tampering.delete_tampered_jobs),
        UNWANTED,
        intents=0,
        faults=0,
        expected_violation="stays forever",
        manual_changes=1,
    ),
    "a machine is given time to shut down even if its shutdown Job was deleted": Mutation(
        override(SlotSnapshot, "missing_shutdown_job", ""),
        UNWANTED,
        intents=0,
        faults=0,
        expected_violation="just powered",
        manual_changes=1,
    ),
    "a Job is unsuspended at most once": Mutation(
        _skip_template_precondition, OFF, intents=0, faults=1, expected_violation="a second power-on", manual_changes=1
    ),
    "a missing shutdown record is restored": Mutation(
        override(annotation_repair, "_repair_shutdown_record", lambda *_: None),
        UNWANTED,
        intents=0,
        faults=1,
        expected_violation="just powered",
        manual_changes=1,
    ),
    "a deleted schedule releases its claim": Mutation(
        _remove_schedule_rule(ScheduleAction.REMOVE_FOR_DELETION),
        SCHEDULED,
        intents=1,
        faults=0,
        expected_violation="stays forever",
    ),
    "the kill switch removes the machine": Mutation(
        _remove_schedule_rule(ScheduleAction.REMOVE_FOR_KILL_SWITCH),
        SCHEDULED_WITH_POD,
        intents=1,
        faults=0,
        expected_violation="though the kill switch is on",
    ),
    "an invalid schedule does not release its claim": Mutation(
        _remove_schedule_rule(ScheduleAction.REPORT_INVALID),
        SCHEDULED,
        intents=1,
        faults=0,
        expected_violation="without a reason",
    ),
    "a schedule releases its claim when the window closes": Mutation(
        _remove_schedule_rule(ScheduleAction.REMOVE_AFTER_GRACE_PERIOD),
        SCHEDULED,
        intents=1,
        faults=0,
        expected_violation="long after its window",
    ),
    "a machine is powered off after its claim is released": Mutation(
        _replace_callback(shutdown.check_guards_uncached, _always_requeue),
        SCHEDULED,
        intents=1,
        faults=0,
        expected_violation="runs on long after",
    ),
    "a schedule claims its machine when the window opens": Mutation(
        _remove_schedule_rule(ScheduleAction.CREATE),
        WINDOW_OPENS,
        intents=0,
        faults=0,
        expected_violation="no claim requests",
    ),
    "a schedule does not claim a reclaimed machine": Mutation(
        _ignore_reclaim_in_schedule, SCHEDULED, intents=1, faults=0, expected_violation="machine is reclaimed"
    ),
    "on-demand mode creates no claim": Mutation(
        _override_schedule_input(on_demand=False),
        ON_DEMAND,
        intents=0,
        faults=0,
        expected_violation="outside its window",
    ),
    "deleting a claim skips the rest of the window": Mutation(
        _override_schedule_input(skipped=False), SCHEDULED, intents=1, faults=0, expected_violation="dismissed"
    ),
    "a machine stays on for its grace period": Mutation(
        override(schedule_snapshot.ScheduleSnapshot, "in_grace_period", False),
        SCHEDULED_WITH_POD,
        intents=1,
        faults=0,
        expected_violation="grace",
    ),
    "a grace period does not restart": Mutation(
        override(grace, "_recorded_start", lambda *_: None),
        SCHEDULED_WITH_POD,
        intents=1,
        faults=0,
        expected_violation="long after",
    ),
    "a schedule records a shutdown in its status before it continues": Mutation(
        override(schedule_snapshot.ScheduleSnapshot, "must_store_shutdown_start", False),
        WINDOW_CLOSED,
        intents=1,
        faults=1,
        expected_violation="no claim requests",
    ),
    "a schedule keeps a claim that was forced outside its window": Mutation(
        override(slot_backend, "ignores_schedule", lambda _: False),
        WINDOW_OPENS,
        intents=2,
        faults=0,
        expected_violation="forced it outside",
    ),
    "a deleted schedule releases only its own claims": Mutation(
        _end_foreign_claims, NEW_SCHEDULE, intents=1, faults=0, expected_violation="without a reason"
    ),
    "only one schedule controls a slot": Mutation(
        override(slot_backend, "_slot_conflict", lambda *_: None),
        TWO_SCHEDULES,
        intents=0,
        faults=0,
        expected_violation="without a reason",
    ),
    "a schedule stops claiming a machine after repeated boot failures": Mutation(
        _ignore_obstacle(ObstacleKind.EXHAUSTED), FAILING, intents=0, faults=0, expected_violation="whose boots fail"
    ),
    "a scheduled machine is protected from scale-down": Mutation(
        override(SlotBackend, "maintain", lambda *_: BackendResult()),
        NEW_SCHEDULE,
        intents=0,
        faults=0,
        expected_violation="the autoscaler may take",
    ),
    "scale-down protection is removed when the schedule is deleted": Mutation(
        override(SlotBackend, "clean_up", lambda *_: BackendResult()),
        NEW_SCHEDULE,
        intents=1,
        faults=0,
        expected_violation="the autoscaler may not take",
    ),
}
