"""Computes the state of a machine that users see: one of six statuses, and the reason for it.

The status writer stores the result in the slot, and all views show it from there. No decision may depend on it.
See docs/concepts/when-is-my-machine-on.md.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.conditions import Severity, find_condition, sanitize_message
from homelab_api.meta import format_time, join_first
from homelab_api.v2alpha1 import DisplayStatus, PowerState, SlotCondition
from homelab_autoscaler.claim.availability import find_cordon_obstacle
from homelab_autoscaler.claim.sources import describe_requester, wakes_machine
from homelab_autoscaler.claim.wording import NOT_REQUESTED, is_failure
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.jobs.command import state_reporting_step
from homelab_autoscaler.lifecycle.rules.conditions import unanswered_wake
from homelab_autoscaler.lifecycle.rules.pause import unusable_node_wait
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.lifecycle.status import silence
from homelab_autoscaler.phase import (
    ClaimKind,
    Operation,
    has_foreign_cordon,
    is_being_scaled_down,
    matching_rule,
    next_event,
)
from homelab_autoscaler.slot.boot.record import State

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import RequestStatus
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_PROBLEMS: Final = (
    SlotCondition.UNKNOWN_GROUP,
    SlotCondition.INVALID_SLOT,
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.POWER_MISMATCH,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.POWERS_ON_BY_ITSELF,
    SlotCondition.PROTECTED,
    SlotCondition.WRONG_MACHINE,
    SlotCondition.DRAIN_BLOCKED,
    SlotCondition.REQUEST_DENIED,
    SlotCondition.LOCKED,
    SlotCondition.WAITING,
)
"""The conditions that give the status Problem if they have that severity, most important first."""
_EARLIER_FAILURES: Final = (SlotCondition.JOB_FAILED, SlotCondition.EXHAUSTED, SlotCondition.MAINTENANCE_BOOT_FAILED)
"""These give the status Problem too, but not during a new attempt."""
_WAITS: Final = (SlotCondition.DRAIN_BLOCKED, SlotCondition.LOCKED, SlotCondition.WAITING, SlotCondition.STARTUP_PAUSED)
_BLOCKS_SHUTDOWN: Final = frozenset(
    {SlotCondition.WAITING, SlotCondition.LOCKED, SlotCondition.PROTECTED, SlotCondition.REQUEST_DENIED}
)
"""The conditions that show a blocked shutdown whose cause is not in the snapshot, such as a suspected mass failure."""
_CORDONED: Final = "its node is cordoned and accepts no new pods"
_MAX_LISTED_REQUESTS: Final = 5


class Display(NamedTuple):
    """A status and its reason. The reason has no final period, and its times are in RFC 3339."""

    status: DisplayStatus
    reason: str


def describe_status(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> Display:
    """Return the status of a machine, given the slot's conditions after the status write. The function is pure."""
    status, progress = describe_progress(snapshot, conditions, settings)
    if status is DisplayStatus.RECLAIMED:
        return Display(status, progress)
    is_new_attempt = snapshot.live_claim is not None and status in {DisplayStatus.STARTING, DisplayStatus.ON}
    kinds = [*_PROBLEMS, *(() if is_new_attempt else _EARLIER_FAILURES)]
    if status is DisplayStatus.OFF and not _is_woken(snapshot):
        kinds = [kind for kind in kinds if kind is not SlotCondition.EXHAUSTED]  # The reason names the failed boot.
    found = (find_condition(conditions, kind) for kind in kinds)
    problems = [entry.message for entry in found if entry and SlotCondition.severity(entry) is Severity.PROBLEM]
    problems += [progress] if status is DisplayStatus.PROBLEM else []
    if stopped_force := silence.describe_stopped_force(snapshot.slot, snapshot.now):
        return Display(DisplayStatus.PROBLEM, stopped_force)
    parts = [*problems[:1], *_describe_waits(snapshot, conditions)] or [progress]
    reasons = dict.fromkeys(part.rstrip(".") for part in (*parts, _describe_requests(snapshot)) if part)
    return Display(DisplayStatus.PROBLEM if problems else status, "; ".join(reasons) or NOT_REQUESTED)


def describe_progress(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> Display:
    """Return how far the machine is in its power cycle, regardless of problem conditions. The reason can be ""."""
    if snapshot.is_reclaimed:
        return Display(DisplayStatus.RECLAIMED, "reclaimed by its owner")
    # The API server may reject the condition of a slot that cannot be parsed.
    if snapshot.group is None or snapshot.unsupported_spec:
        return Display(DisplayStatus.PROBLEM, snapshot.unsupported_spec or "it is not in a pool")
    return _describe_silent(snapshot) or _describe_by_claim(snapshot, conditions, settings)


def _describe_by_claim(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> Display:
    inputs = snapshot.decision_input()
    if inputs.claim_kind is ClaimKind.READY:
        return _describe_ready(snapshot, conditions)
    if inputs.claim_kind in {ClaimKind.PENDING, ClaimKind.BOOTING}:
        return _describe_startup(snapshot, conditions, settings)
    if matching_rule(inputs).operation is Operation.SHUTDOWN_NODE:
        return _describe_shutdown(snapshot, conditions, settings)
    return Display(DisplayStatus.ON, _why_unusable(snapshot, conditions))  # Its node is not Ready.


def _describe_silent(snapshot: SlotSnapshot) -> Display | None:
    """Return the status of a machine that does not respond, or None if its claim or its shutdown decides."""
    boot, claim = snapshot.boot, snapshot.live_claim
    if not _seems_off(snapshot):
        return None
    if _is_woken(snapshot) and boot.has_failed_boot:
        return Display(DisplayStatus.PROBLEM, silence.describe_failed_boot(snapshot))
    if claim is not None and (claim.is_starting_up or wakes_machine(claim)):
        return None if claim.is_starting_up else Display(DisplayStatus.STARTING, "it does not respond")
    if snapshot.awaits_boot:
        return Display(DisplayStatus.STARTING, "")
    return None if snapshot.is_assumed_on else _describe_unrequested_silence(snapshot)


def _seems_off(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine does not respond, or its power-off is confirmed although its Node is still Ready."""
    boot = snapshot.boot
    is_confirmed_off = boot.state is State.OFF and boot.command.is_stopping and not snapshot.has_unrecorded_boot
    return is_confirmed_off or not snapshot.is_running


def _describe_unrequested_silence(snapshot: SlotSnapshot) -> Display:
    """Return Off only after the power device was asked."""
    boot = snapshot.boot
    is_unrecorded = boot.state is State.UP and state_reporting_step(snapshot.slot) is not None
    if boot.may_be_reported_on or is_unrecorded:
        return Display(DisplayStatus.ON, silence.describe_reported_on(snapshot))
    return Display(DisplayStatus.OFF, _why_off(snapshot))


def describe_request(request: RequestStatus, format_end: Callable[[datetime], str] = format_time) -> str:
    """Return who requests the machine and until when, such as `a user (alice), until 2026-03-04T18:00:00Z`."""
    end = f"until {format_end(request.until)}" if request.until else request.end
    return sanitize_message(f"{request.requester}, {end}")


def _describe_requests(snapshot: SlotSnapshot) -> str:
    """Return who requests the machine and what overrules that, or ""."""
    requests, claim = snapshot.slot.status.requests, snapshot.live_claim
    if counted := [describe_request(entry) for entry in requests if not entry.overruled_by]:
        return f"requested by {join_first(counted, _MAX_LISTED_REQUESTS, '; ')}"
    if requests:
        blocked = join_first([entry.requester for entry in requests], _MAX_LISTED_REQUESTS)
        return f"requested by {blocked}, but {requests[0].overruled_by}"
    if snapshot.keep_off:
        return snapshot.keep_off.describe()
    return f"requested by {describe_requester(claim)}" if claim and not snapshot.freeze else ""


def _describe_waits(snapshot: SlotSnapshot, conditions: Sequence[Condition]) -> list[str]:
    """Return what delays the operation that is due."""
    status, freeze = snapshot.slot.status, snapshot.freeze
    waits = [entry.message for entry in conditions if entry.type in _WAITS and entry.status == "True"]
    if snapshot.live_claim is None:
        waits += [delay.message for delay in status.power_off_delays]
    elif freeze and all(entry.overruled_by for entry in status.requests):
        waits.append(freeze.message)  # A frozen pool does not release its claims.
    # Every machine of a frozen pool would repeat how to end the freeze.
    return [freeze.message if freeze and wait.startswith(freeze.message) else wait for wait in waits]


def _why_unusable(snapshot: SlotSnapshot, conditions: Sequence[Condition]) -> str:
    """Prefer the Usable condition, whose message does not change with each number that the kubelet reports."""
    problem, usable = snapshot.unusable_reason or "", find_condition(conditions, SlotCondition.USABLE)
    return usable.message if problem and usable and usable.message else problem


def _describe_ready(snapshot: SlotSnapshot, conditions: Sequence[Condition]) -> Display:
    node = snapshot.node
    if node is not None and is_being_scaled_down(node):
        return Display(DisplayStatus.STOPPING, "no longer needed by Cluster Autoscaler")
    if node is not None and node.spec.unschedulable and snapshot.power is PowerState.ON:
        return Display(DisplayStatus.ON, _CORDONED)
    problem = _why_unusable(snapshot, conditions)
    return Display(DisplayStatus.PROBLEM if problem else DisplayStatus.ON, problem)


def _describe_startup(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> Display:
    inputs, claim, node = snapshot.decision_input(), snapshot.owning_claim, snapshot.node
    is_pending = inputs.claim_kind is ClaimKind.PENDING
    if is_pending and inputs.shutdown_in_flight:
        return _describe_startup_after_shutdown(snapshot)
    if _has_stayed_unusable(snapshot, settings):
        return Display(DisplayStatus.PROBLEM, "it does not become usable")  # The condition Waiting names the fix.
    if snapshot.power is PowerState.ON:
        # The readiness gate is about to remove a cordon that the last shutdown left behind.
        if node is not None and has_foreign_cordon(node):
            return Display(DisplayStatus.ON, _CORDONED)
        if claim is not None and not claim.status.job_name:
            return Display(DisplayStatus.ON, "")  # The machine was already on, so it does not boot.
    if snapshot.is_running:
        return Display(DisplayStatus.STARTING, _why_unusable(snapshot, conditions))
    status = DisplayStatus.OFF if is_pending and not snapshot.awaits_boot else DisplayStatus.STARTING
    return Display(status, unanswered_wake(snapshot.slot, claim))


def _describe_startup_after_shutdown(snapshot: SlotSnapshot) -> Display:
    """A request does not change the status of a machine that was already shown as off."""
    until = snapshot.settle_until()
    if until is None or snapshot.is_assumed_on or not _seems_off(snapshot):
        return Display(DisplayStatus.STOPPING, "shutting down, and starts again afterwards")
    return Display(DisplayStatus.OFF, f"it has just been powered off, so its startup waits until {format_time(until)}")


def _has_stayed_unusable(snapshot: SlotSnapshot, settings: Settings) -> bool:
    """Return whether the machine responds, but is still not usable after a failed claim or a whole boot window."""
    if not snapshot.is_running or snapshot.is_usable:
        return False
    last, since, claim = snapshot.slot.status.last_claim, snapshot.boot.since, snapshot.owning_claim
    if last and last.last_failure_at and since and last.last_failure_at >= since:
        return True
    is_cordoned = snapshot.node is not None and has_foreign_cordon(snapshot.node)
    waits_since = claim.metadata.creation_timestamp if claim and unusable_node_wait(snapshot) else None
    return not is_cordoned and waits_since is not None and snapshot.now >= waits_since + boot_window(snapshot, settings)


def _describe_shutdown(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> Display:
    """Return the status of a machine that no claim requests and that is not confirmed off."""
    has_suspended_job = any(job.suspended for job in snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN))
    is_sent = snapshot.decision_input().shutdown_in_flight and not has_suspended_job
    if not is_sent and _is_shutdown_blocked(snapshot, conditions, settings):
        is_on = snapshot.is_running or snapshot.boot.is_reported_on
        return Display(DisplayStatus.ON if is_on else DisplayStatus.OFF, "")
    is_draining = snapshot.needs_drain and snapshot.is_running and not (is_sent or has_suspended_job)
    return Display(DisplayStatus.STOPPING, "evicting its pods" if is_draining else "shutting down")


def _is_shutdown_blocked(snapshot: SlotSnapshot, conditions: Sequence[Condition], settings: Settings) -> bool:
    inputs, true_conditions = snapshot.decision_input(), {entry.type for entry in conditions if entry.status == "True"}
    # A denied eviction sets RequestDenied too, but the drain goes on until its timeout.
    if snapshot.freeze or (true_conditions & _BLOCKS_SHUTDOWN and SlotCondition.DRAIN_BLOCKED not in true_conditions):
        return True
    if next_event(inputs) is None:
        return False  # The shutdown follows as soon as the running Job ends.
    claim_uid = inputs.claim.uid if inputs.claim else ""
    return (
        first_blocker(GuardInput(Operation.SHUTDOWN_NODE, snapshot, settings, OperatorState(), claim_uid)) is not None
    )


def _why_off(snapshot: SlotSnapshot) -> str:
    """Return what is unusual about a machine that is off without a claim, or ""."""
    last = snapshot.slot.status.last_claim
    if unusual := silence.describe_silent_off(snapshot):
        return unusual
    if snapshot.keep_off or any(entry.overruled_by for entry in snapshot.slot.status.requests):
        return ""
    if snapshot.power_cut:
        return snapshot.power_cut.message
    if cordon := find_cordon_obstacle(snapshot.slot, snapshot.group, snapshot.node):
        return f"pods do not wake it, because {cordon.message}"
    return f"its last run failed ({last.reason})" if last and is_failure(last.phase, last.reason) else ""


def _is_woken(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot's status lists a waking request that counts."""
    return any(entry.wakes and not entry.overruled_by for entry in snapshot.slot.status.requests)
