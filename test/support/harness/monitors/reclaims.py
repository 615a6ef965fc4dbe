"""Monitors for reclaimed machines.

A machine counts as reclaimed if a NodeReclaim refers to its slot or its Node has an unprocessed reclaim request.
"""

from collections import Counter
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    Monitor,
    annotations,
    has_pending_request,
    is_deleting,
    job_slot,
    job_type,
    parse_timestamp,
    reclaims,
    unsuspended_job,
)
from harness.monitors.ground_truth import is_forced_off
from harness.record import ObjectChange, PowerCommand
from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_api.v2alpha1 import ReclaimSource

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_POWER_JOB_TYPES: Final = {names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN}
_REQUEST_ANNOTATIONS: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)


class NoPowerCommandAfterReclaimRequest(Monitor):
    """A Job that is unsuspended after a reclaim request sends no power command.

    A request can arrive between the last check and the unsuspend. The operator must then stop the Job in time.
    """

    guarantee = "R1"

    def __init__(self) -> None:
        self._unsuspended_after_request: set[str] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        job = unsuspended_job(entry)
        if job is not None and job_type(job) in _POWER_JOB_TYPES and has_pending_request(job_slot(job), state):
            self._unsuspended_after_request.add(job["metadata"]["name"])
        if isinstance(entry, PowerCommand) and entry.sender in self._unsuspended_after_request:
            yield f"{entry.sender} sent {entry.command} to {entry.machine} after a reclaim request"


class NoPowerOffDuringReturnGrace(Monitor):
    """A returned machine is not powered off during its grace period, unless that is forced."""

    guarantee = "R2"

    def __init__(self) -> None:
        self._unsuspended_during_grace: set[str] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        job = unsuspended_job(entry)
        if (
            job is not None
            and job_type(job) == names.JOB_TYPE_SHUTDOWN
            and _is_in_return_grace(job_slot(job), entry.at, state)
            and not is_forced_off(job_slot(job), entry.at, state)
        ):
            self._unsuspended_during_grace.add(job["metadata"]["name"])
        if (
            isinstance(entry, PowerCommand)
            and entry.command == "off"
            and entry.sender in self._unsuspended_during_grace
        ):
            yield f"{entry.sender} powered {entry.machine} off during its return grace period"


class NoClaimWhileReclaimed(Monitor):
    """The operator creates no claim for a reclaimed machine."""

    guarantee = "R3"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "claim" or not entry.created or not state.author(entry):
            return
        slot = (entry.after or {})["spec"]["slotRef"]["name"]
        if has_pending_request(slot, state) or any(not is_deleting(reclaim) for reclaim in reclaims(slot, state)):
            yield f"claim {entry.name} was created while slot {slot} is reclaimed"


class ScheduleToggledOncePerRequest(Monitor):
    """A reclaim request disables a schedule once, and enabling the schedule again returns the machine once."""

    guarantee = "R4"

    def __init__(self) -> None:
        self._disable_counts: Counter[tuple[str, str]] = Counter()
        self._pending_returns = 0

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.before is None or entry.after is None:
            return
        if entry.kind == "schedule":
            yield from self._check_schedule(entry, entry.before, entry.after, state)
        returns = entry.kind == "reclaim" and is_deleting(entry.after) and not is_deleting(entry.before)
        if returns and state.author(entry) and _needs_explicit_return(entry.after, state):
            self._pending_returns -= 1
            if self._pending_returns < 0:
                yield f"the machine of slot {entry.name} was returned without a request"

    def _check_schedule(
        self, entry: ObjectChange, before: JsonObject, after: JsonObject, state: ReplayState
    ) -> Iterator[str]:
        was_enabled, now_enabled = _is_enabled(before), _is_enabled(after)
        if not state.author(entry):
            self._pending_returns += now_enabled and not was_enabled
            return
        request = annotations(after).get(ANNOTATION_RECLAIM_DISABLED, "")
        request_changed = request != annotations(before).get(ANNOTATION_RECLAIM_DISABLED, "")
        if now_enabled and not was_enabled:
            yield f"a manager enabled schedule {entry.name}"
        elif was_enabled and not now_enabled and not (request_changed and request):
            yield f"a manager disabled schedule {entry.name} without recording the request"
        if request_changed and request:
            self._disable_counts[entry.uid, request] += 1
            if self._disable_counts[entry.uid, request] > 1:
                yield f"request {request} disabled schedule {entry.name} more than once"


class ReclaimRequestsProcessed(Monitor):
    """No Node has a reclaim request at the end of a run."""

    guarantee = "R5"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        del entry, state
        return iter(())

    def end(self, state: ReplayState) -> Iterator[str]:
        for node in state.all("node"):
            remaining = [key for key in _REQUEST_ANNOTATIONS if key in annotations(node)]
            if remaining:
                yield f"node {node['metadata']['name']} still has {remaining}"


def _is_in_return_grace(slot: str, now: datetime, state: ReplayState) -> bool:
    until = parse_timestamp(annotations(state.objects.get(("slot", slot))).get(names.ANNOTATION_RETURN_UNTIL))
    return until is not None and now < until


def _needs_explicit_return(reclaim: JsonObject, state: ReplayState) -> bool:
    """Return whether only a user can end the reclaim.

    A power-button reclaim or one of a deleted slot ends by itself.
    """
    slot = state.objects.get(("slot", reclaim["spec"]["slotRef"]["name"]))
    by_button = reclaim["spec"].get("source") == ReclaimSource.POWER_BUTTON.value
    return slot is not None and not is_deleting(slot) and not by_button


def _is_enabled(schedule: JsonObject) -> bool:
    spec = schedule["spec"]
    return bool(spec.get("enabled", True) and (spec.get("schedule") or {}).get("enabled", True))
