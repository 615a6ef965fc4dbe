"""The guards of the product, each with a way to take it out and the bound at which its absence must show.

A guard that can be taken out without a counterexample is not checked by the search, or not needed. Each entry is a
function that patches the product in place, through pytest's monkeypatch.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_autoscaler.claim.availability import ObstacleKind
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.controllers import claim as claim_controller
from homelab_autoscaler.controllers.claim import ClaimReconciler
from homelab_autoscaler.controllers.slot.controller import SlotReconciler
from homelab_autoscaler.controllers.slot.pending_shutdown import PendingShutdownTracker
from homelab_autoscaler.lifecycle import annotation_repair, monitor, snapshot
from homelab_autoscaler.lifecycle.jobs import client as jobs
from homelab_autoscaler.lifecycle.jobs import unsuspend
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.jobs.tampering import TamperedJobCleaner
from homelab_autoscaler.lifecycle.lock import SlotLocks
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat, HeartbeatTracker
from homelab_autoscaler.lifecycle.node.patches import NodeWriter
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.lifecycle.shutdown.launch import Shutdown
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.lifecycle.startup import launch
from homelab_autoscaler.lifecycle.startup.cancel import StartupCanceller
from homelab_autoscaler.lifecycle.startup.launch import Startup
from homelab_autoscaler.phase import matching_rule
from homelab_autoscaler.schedule import grace, table
from homelab_autoscaler.schedule import snapshot as situation
from homelab_autoscaler.schedule.backend import slot as slot_backend
from homelab_autoscaler.schedule.backend.base import BackendResult
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.slot import job_identity
from slotmodel import state

if TYPE_CHECKING:
    from collections.abc import Callable

OFF = "a claim for a machine that is off"
READY = "a ready machine"
UNWANTED = "an unwanted machine"
SICK = "a machine whose kubelet is not ready"
TWO = "two claims of one second"
LIED = "a shutdown that lied"
NEVER = "a machine that never joins"
OPENS = "a window that opens"
SCHEDULED = "a machine on schedule"
ON_DEMAND = "a window that lets others ask"
LATE = "a machine that gets a schedule"
SCHEDULES = "two schedules of one slot"
CLOSED = "a window that closed on a new claim"
FAILING = "a schedule of a machine that never joins"


@dataclass(frozen=True)
class Guard:
    """One guard.

    Attributes:
        remove: takes it out; is given monkeypatch and the stage (for guards that know who runs).
        start: where the search begins.
        intents, faults, hands: its bound.
        breaks: part of the rule that must turn out broken.
    """

    remove: Callable
    start: str
    intents: int
    faults: int
    breaks: str
    hands: int = 0


def _put(owner, name, value):
    return lambda patch: patch.setattr(owner, name, value)


def _input(**fields):
    """The law is asked with some facts left out."""

    def remove(patch):
        true = SlotSnapshot.decision_input
        patch.setattr(
            SlotSnapshot,
            "decision_input",
            lambda this, *, releasing="": replace(true(this, releasing=releasing), **fields),
        )

    return remove


def _claim_of_the_second_read(patch):
    true = unsuspend.rejection_reason
    patch.setattr(
        unsuspend,
        "rejection_reason",
        lambda seen, operation, claim_uid, job_uid: true(
            seen, operation, seen.owning_claim.uid if seen and seen.owning_claim else "", job_uid
        ),
    )


def _suspend(patch):
    for module in (launch, shutdown):
        true = module.build_job

        def running(*args, true=true):
            body = true(*args)
            body["spec"]["suspend"] = False
            return body

        patch.setattr(module, "build_job", running)


def _reclaim_read_last(patch):
    true = UncachedSnapshotReader.read

    def read(this, namespace, name):
        seen = true(this, namespace, name)
        return replace(seen, reclaim=None) if seen else None

    patch.setattr(UncachedSnapshotReader, "read", read)


def _versions(patch):
    """Writes of a claim's status land whatever happened to the claim since it was read."""
    true = ClaimStatusWriter._write

    def write(this, claim, fields, changes, **how):
        client, this._client = this._client, _Unbound(this._client)
        try:
            return true(this, claim, fields, changes, **how)
        finally:
            this._client = client

    patch.setattr(ClaimStatusWriter, "_write", write)


class _Unbound:
    def __init__(self, client):
        self._client = client

    def patch_status(self, current, status, *, resource_version=None):
        return self._client.patch_status(current, status)


def _contested(patch):
    patch.setattr(snapshot, "has_duplicate_claims", lambda claims: False)
    patch.setattr(monitor, "has_duplicate_claims", lambda claims: False)
    patch.setattr(SlotSnapshot, "extra_claims", [])


def _one_at_a_time(patch):
    _input(other_job_unfinished=False)(patch)
    patch.setattr(StartupCanceller, "step", lambda this, seen: False)


def _names(patch):
    """Names that another process would not find again: they have its number, which so must not be counted anew."""
    patch.setattr(state, "_leaders_in_order", lambda present: present)
    true = Startup.begin

    def begin(this, seen, claim, adopting=None):
        generation = this._locks.owner.rpartition("/")[2]
        with_process = f"{claim.name}-startup-{generation}"
        patch.setattr(launch, "startup_job_name", lambda name, uid: with_process)
        return true(this, seen, claim, adopting)

    patch.setattr(Startup, "begin", begin)


def _identity_by_labels(patch):
    patch.setattr(job_identity, "_environment", lambda job: {})


def _templates(patch):
    """Releases do not look at what stands in the template."""
    true = jobs.JsonPatch
    template = "/spec/template/metadata/annotations"
    patch.setattr(jobs, "JsonPatch", lambda body: true([e for e in body if (e["op"], e["path"]) != ("test", template)]))


def _row(number):
    """The table of schedules without one of its rows."""
    return lambda patch: patch.setattr(
        table, "SCHEDULE_RULES", tuple(entry for entry in table.SCHEDULE_RULES if entry.number != number)
    )


def _facts(**fields):
    """The table of schedules is asked with some facts as they never change."""
    return lambda patch: patch.setattr(
        situation, "ScheduleInput", lambda **told: table.ScheduleInput(**{**told, **fields})
    )


def _obstacle(cause):
    """A schedule asks for its machine whatever stands against it."""

    def remove(patch):
        true = slot_backend.find_obstacles
        others = lambda *args: (entry for entry in true(*args) if entry.kind is not cause)  # noqa: E731
        patch.setattr(slot_backend, "find_obstacles", others)

    return remove


def _owner(patch):
    """Table and backend both know whose hands a machine is in."""
    _facts(held=False)(patch)
    _obstacle(ObstacleKind.RECLAIMED)(patch)


def _own_claims(patch):
    """A schedule that is deleted takes every claim with it."""
    true = slot_backend._should_delete
    patch.setattr(
        slot_backend, "_should_delete", lambda claim, machine, why: claim.wants_machine or true(claim, machine, why)
    )


GUARDS = {
    "the second read": Guard(_put(unsuspend, "still_asked", lambda *_: ""), UNWANTED, 1, 1, "wants the machine"),
    "the claim's uid in the second read": Guard(_claim_of_the_second_read, OFF, 1, 1, "does not want the machine"),
    "the reclaim in the second read": Guard(_reclaim_read_last, OFF, 1, 1, "owner's hands"),
    "row 0": Guard(_input(held=False), UNWANTED, 1, 1, "owner's hands"),
    "the look after the release": Guard(_put(unsuspend, "_gone_since", lambda *_: ""), UNWANTED, 1, 1, "and stays"),
    "Jobs are made suspended": Guard(_suspend, OFF, 1, 1, "two claims are live"),
    "Jobs have deterministic names": Guard(_names, OFF, 0, 1, ""),
    "suspended Jobs are settled": Guard(
        _put(SlotReconciler, "_settle_suspended", lambda *_: False), UNWANTED, 0, 1, "stays for ever"
    ),
    "one operation at a time": Guard(_one_at_a_time, OFF, 1, 1, "while Job a-startup runs"),
    "reversed boots are ended": Guard(_put(StartupCanceller, "step", lambda *_: False), OFF, 1, 1, "stays for ever"),
    "stray pods are seen off": Guard(_put(JobClient, "stop_strays", lambda *_: False), OFF, 1, 1, "while pod"),
    "the lock of a later leader binds": Guard(
        _put(SlotLocks, "ours_to_take", lambda *_: True), UNWANTED, 0, 2, "binds"
    ),
    "locks without an operation are cleared": Guard(
        _put(SlotLocks, "clear_stale", lambda *_: False), OFF, 1, 1, "stays locked"
    ),
    "the finalizer comes before the Job": Guard(
        _put(Startup, "_finalize", lambda this, claim: claim), OFF, 1, 0, "does not remember"
    ),
    "claims are written at the version that was read": Guard(_versions, OFF, 1, 1, "moves from"),
    "power debt": Guard(_put(snapshot, "in_debt", lambda *_, **__: False), OFF, 1, 1, "a machine that is on"),
    "silence has to be seen": Guard(
        _put(HeartbeatTracker, "read", lambda *_, **__: Heartbeat.STOPPED), SICK, 1, 0, "a machine that is on"
    ),
    "off has to be confirmed": Guard(
        _put(claim_controller, "may_release", lambda value: matching_rule(value).number in (10, 12)),
        LIED,
        0,
        1,
        "that is on",
    ),
    "unknown is not silent": Guard(_put(SlotSnapshot, "silent", True), LIED, 0, 1, "a machine that is on"),
    "a kubelet that lives is not off": Guard(_input(kubelet_alive=False), UNWANTED, 0, 1, "nothing says so"),
    "nothing fires while two claims are live": Guard(_contested, TWO, 0, 1, "two claims are live"),
    "the settle window": Guard(_put(SlotSnapshot, "settle_until", lambda _: None), READY, 1, 0, "just switched"),
    "a shutdown in flight": Guard(_input(shutdown_in_flight=False), READY, 1, 0, "just switched"),
    "a shutdown's Job is counted before its release": Guard(
        _put(ClaimStatusWriter, "count_shutdown", lambda this, owner, *_: owner), READY, 1, 0, "without being counted"
    ),
    "shutdown attempts have a bound": Guard(
        _put(shutdown, "next_attempt", lambda attempts, *_: attempts + 1), READY, 1, 1, "in a row"
    ),
    "boots have a deadline": Guard(
        _put(claim_controller, "overdue", lambda *_: False), NEVER, 0, 1, "past its deadline"
    ),
    "a ready claim's machine is watched": Guard(
        _put(ClaimReconciler, "_watch_machine", lambda *_: None), READY, 0, 1, "stays ready"
    ),
    "node objects of machines that are off go": Guard(
        _put(NodeWriter, "delete", lambda *_: None), READY, 1, 0, "node object"
    ),
    "the slot's own debt": Guard(_put(snapshot, "owed_by_slot", lambda *_: None), NEVER, 0, 0, "stays on", hands=1),
    "Jobs are known by what nobody can change": Guard(_identity_by_labels, OFF, 1, 1, "while Job", hands=1),
    "the claim's finalizer is put back": Guard(
        _put(claim_controller, "_stripped", lambda *_: False), READY, 0, 0, "without its finalizer", hands=1
    ),
    "the slot's finalizer is put back": Guard(
        _put(PendingShutdownTracker, "_needs_finalizer", lambda *_: False),
        READY,
        0,
        0,
        "without its finalizer",
        hands=1,
    ),
    "Jobs that others stop or let run are ended": Guard(
        _put(TamperedJobCleaner, "end", lambda *_: False), UNWANTED, 0, 0, "stays for ever", hands=1
    ),
    "a shutdown Job that is gone is given time": Guard(
        _put(SlotSnapshot, "missing_shutdown", ""), UNWANTED, 0, 0, "just switched", hands=1
    ),
    "a Job is released once": Guard(_templates, OFF, 0, 1, "a second power-on", hands=1),
    "a ledger that is gone is written anew": Guard(
        _put(annotation_repair, "_ledger", lambda *_: None), UNWANTED, 0, 1, "just switched", hands=1
    ),
    "a schedule that is deleted lets go": Guard(_row("2"), SCHEDULED, 1, 0, "stays for ever"),
    "the kill switch": Guard(_row("3"), SCHEDULED, 1, 0, "though the kill switch is on"),
    "a schedule that cannot be read ends nothing": Guard(_row("4"), SCHEDULED, 1, 0, "nobody wished it"),
    "a window's end": Guard(_row("6"), SCHEDULED, 1, 0, "long after its window"),
    "a machine goes off with its claim's end": Guard(
        _put(Shutdown, "_begins_in_vain", lambda *_: True), SCHEDULED, 1, 0, "runs on long after"
    ),
    "an open window claims the machine": Guard(_row("7"), OPENS, 0, 0, "nobody asks"),
    "a schedule leaves its owner the machine": Guard(_owner, SCHEDULED, 1, 0, "owner's hands"),
    "on demand nobody is claimed for": Guard(_facts(on_demand=False), ON_DEMAND, 0, 0, "outside its window"),
    "a hand ends a claim for the rest of the window": Guard(_facts(skipped=False), SCHEDULED, 1, 0, "sent off"),
    "a machine serves on for its grace": Guard(
        _put(situation.ScheduleSnapshot, "in_grace", False), SCHEDULED, 1, 0, "grace"
    ),
    "a grace has one beginning": Guard(_put(grace, "_started", lambda *_: None), SCHEDULED, 1, 0, "long after"),
    "an end is written down first": Guard(
        _put(situation.ScheduleSnapshot, "new_end", False), CLOSED, 1, 1, "nobody asks"
    ),
    "who claims outside the window means it": Guard(
        _put(slot_backend, "_outside_window", lambda _: False), OPENS, 2, 0, "outside its hours"
    ),
    "a schedule ends no claims of others": Guard(_own_claims, LATE, 1, 0, "nobody wished it"),
    "a slot follows one schedule": Guard(
        _put(SlotBackend, "_taken", lambda *_: None), SCHEDULES, 0, 0, "nobody wished"
    ),
    "a slot whose boots fail rests": Guard(_obstacle(ObstacleKind.EXHAUSTED), FAILING, 0, 0, "whose boots fail"),
    "the autoscaler leaves scheduled machines": Guard(
        _put(SlotBackend, "serve", lambda *_: BackendResult()), LATE, 0, 0, "the autoscaler may take"
    ),
    "the autoscaler gets back what no schedule keeps": Guard(
        _put(SlotBackend, "forget", lambda *_: BackendResult()), LATE, 1, 0, "the autoscaler may not take"
    ),
}
