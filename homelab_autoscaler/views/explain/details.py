"""The internals behind an explanation: the input of the decision table, the matching rule, Jobs and the slot lock.

`explain -v` and the web UI show these lines. See docs/design/decision-rules.md for the rules.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.wording import describe_state
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.rules.activity import CHECKING
from homelab_autoscaler.lifecycle.rules.left_on import why_left_on
from homelab_autoscaler.phase import matching_rule, next_event
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.views.models import Line

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Node, NodeReclaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_GUARD_CONDITIONS: Final = (SlotCondition.WAITING, SlotCondition.LOCKED, SlotCondition.PROTECTED)
"""The conditions in which the operator reports a guard that blocks an operation."""


def detail_lines(snapshot: SlotSnapshot, settings: Settings, schedule_text: str) -> tuple[Line, ...]:
    """Return the internals of a slot. `schedule_text` describes the slot's schedule, or is "" if it has none."""
    rule = matching_rule(snapshot.decision_input())
    reclaim, lock = snapshot.reclaim, read_lock(snapshot.slot)
    lock_text = ""
    if lock is not None:
        expires_at = lock.expires_at(snapshot.now, settings.lock_timeout, settings.lock_hold_limit)
        lock_text = f"{lock.describe()}, expires at {format_time(expires_at)}"
    observed = find_condition(snapshot.slot.status.conditions, SlotCondition.OBSERVED)
    lines = [
        Line("Pool", snapshot.slot.group or "none"),
        Line("Node", snapshot.node_name),
        Line("Depends on", ", ".join(snapshot.slot.spec.depends_on)),
        Line("Phase", rule.slot_phase if snapshot.node_name else ""),
        Line("Claim", _describe_claim(snapshot)),
        Line("Reclaimed", (sanitize_message(reclaim.spec.reason) or "yes") if reclaim else ""),
        Line("Freeze", snapshot.freeze.message if snapshot.freeze else ""),
        Line("Schedule", schedule_text),
        Line("Power", sanitize_message(f"{observed.reason}: {observed.message}") if observed else ""),
        Line(
            "Accepts pods" if snapshot.node_name else "Usable",
            "yes" if snapshot.unusable_reason is None else f"no: {snapshot.unusable_reason}",
        ),
        Line("Rule", f"{rule.name}: {rule.title}"),
        Line("Operation due", _describe_next_operation(snapshot, settings)),
        Line("Needs shutdown", "yes" if snapshot.is_assumed_on and not why_left_on(snapshot) else ""),
        Line("Lock", lock_text),
        *(
            Line("Job", f"{job.name} ({job_type(job)}): {job_state(job, snapshot.slot, reclaim)}")
            for job in snapshot.jobs
        ),
    ]
    return tuple(line for line in lines if line.text)


def _blocking_message(snapshot: SlotSnapshot, settings: Settings) -> str:
    """Return why the operation that is due cannot start, or "" if none is due or nothing blocks it."""
    operation = next_event(snapshot.decision_input())
    if operation is None:
        return ""
    if snapshot.freeze is not None:
        return snapshot.freeze.message
    claim_uid = snapshot.owning_claim.uid if snapshot.owning_claim else ""
    # This code cannot see the running operator's state, such as the boot throttle. `OperatorState()` supplies defaults
    # with which the guards that need such state never block. So if no guard blocks here, fall back to the blocker that
    # the operator has reported in the slot's conditions.
    blocked = first_blocker(GuardInput(operation, snapshot, settings, OperatorState(), claim_uid))
    reported = (entry.message for entry in snapshot.slot.status.conditions if entry.type in _GUARD_CONDITIONS)
    if blocked and blocked.reason == CHECKING.reason:  # This guard comes last, so a reported one has precedence.
        return next(reported, blocked.message)
    return blocked.message if blocked else next(reported, "")


def job_state(job: Job, slot: Node, reclaim: NodeReclaim | None) -> str:
    """Return the state of a Job as a short phrase."""
    if job.finished:
        return "succeeded" if job.succeeded else "failed"
    if job.suspended:
        return "suspended"
    # The slot reports on its power Job, and the NodeReclaim on the Job that makes the machine leave the cluster.
    is_power_job = job_type(job) in {names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN}
    reporter = slot if is_power_job else reclaim
    conditions = reporter.status.conditions if reporter else ()
    return "cannot start" if any(entry.reason == events.JOB_CANNOT_START for entry in conditions) else "running"


def _describe_claim(snapshot: SlotSnapshot) -> str:
    claim = snapshot.owning_claim
    if claim is None:
        return "none"
    deleting = ", released" if claim.deleting else ""
    state = describe_state(claim.phase, claim.status.reason)
    attempt = f", attempt {claim.status.attempt}" if claim.status.attempt else ""
    return f"{claim.name} {state}{deleting}, source {claim.spec.request.call}{attempt}"


def _describe_next_operation(snapshot: SlotSnapshot, settings: Settings) -> str:
    inputs = snapshot.decision_input()
    if operation := next_event(inputs):
        blocker = _blocking_message(snapshot, settings)
        name = operation if snapshot.node_name else operation.removesuffix("Node")
        return f"{name}, blocked: {blocker}" if blocker else name
    if matching_rule(inputs).operation is None:
        return "none"
    return "none until the duplicate claims have ended" if snapshot.extra_claims else "none until the current one ends"
