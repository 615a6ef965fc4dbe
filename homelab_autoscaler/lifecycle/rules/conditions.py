"""Slot conditions that explain why an operation is waiting or why the last Job failed.

Events expire after an hour, so every wait is also a condition for as long as it lasts. The conditions are only
informational. Times in their messages must stay the same between reconciles, or every reconcile would write the status.

"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import find_condition, new_condition, sanitize_message
from homelab_api.v2alpha1 import ClaimCondition, Node, NodeClaim, Reason, SlotCondition
from homelab_autoscaler.claim.deadlines import MAX_CORDON_WAIT
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.rules.silence import PROBE_FAILED
from homelab_autoscaler.phase import has_foreign_cordon, has_lasting_cordon
from homelab_autoscaler.slot.boot.record import DevicePower, Failure
from homelab_autoscaler.slot.job_identity import job_type

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode, Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.lock import LockHeldError
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

CIRCUIT_BUSY: Final = "CircuitBusy"
NO_ANSWER: Final = "NoAnswer"
STILL_REQUESTED: Final = "StillRequested"
_ALSO_ON_CLAIM: Final = frozenset(
    {ClaimCondition.JOB_FAILED, ClaimCondition.LOCKED, ClaimCondition.STARTUP_PAUSED, ClaimCondition.WAITING}
)


def waiting(reason: str, message: str) -> Condition:
    """Return the `Waiting` condition."""
    return new_condition(SlotCondition.WAITING, True, reason, message)


def locked(error: LockHeldError) -> Condition:
    """Return the condition for an operation that is blocked by another operation's lock."""
    fix = ". To continue sooner, correct or remove the invalid annotations" if error.lock.unreadable else ""
    return new_condition(SlotCondition.LOCKED, True, "LockUnreadable" if fix else "LockHeld", f"{error}{fix}")


def node_unusable(node: CoreNode | None, problem: str) -> Condition:
    """Return the condition for a claim that found its machine running and waits until the node can accept pods."""
    if node is None:
        message = f"{problem}. The operator waits without a timeout. Fix the service or spec.probe.readiness"
        return waiting(PROBE_FAILED, message)
    if node.deleting:
        fix = "let the deletion of the Node finish, then restart the kubelet"
    elif has_foreign_cordon(node):
        fix = f"run `kubectl uncordon {node.name}`" if has_lasting_cordon(node) else "wait for Talos to reboot"
    else:
        fix = f"find out why the taint has not been removed: `kubectl describe node {node.name}`"
    message = (
        f"The machine is running but cannot accept pods: {problem}. It stays on, and the operator waits without a "
        f"timeout. To continue, {fix}."
    )
    return waiting("NodeUnusable", message)


def startup_paused(node_name: str) -> Condition:
    """Return the condition for a startup whose timers are paused by a cordon that the operator did not set."""
    hours = MAX_CORDON_WAIT.total_seconds() / 3600
    message = (
        f"A user or another controller has cordoned node {node_name}, for example to upgrade it. The machine stays on "
        f"for up to {hours:.0f} hours. When the work is done, run `kubectl uncordon {node_name}`."
    )
    return new_condition(SlotCondition.STARTUP_PAUSED, True, "NodeCordoned", message)


def startup_overdue(snapshot: SlotSnapshot) -> Condition:
    """Return the condition for a running machine whose startup continues after the claim's deadline."""
    problem = snapshot.observation.gate_blocker or "see the slot's other conditions"
    message = (
        f"the deadline has passed ({problem}). The operator keeps trying while pods may be running. To power the "
        f"machine off, run `homelab-autoscaler off {snapshot.slot.name}`"
    )
    return waiting("NodeUnusable", message)


def earlier_startup_running() -> Condition:
    """Return the condition for a claim that waits for the boot of an earlier claim."""
    message = "waiting for the boot that has already begun, so that no second power-on is needed"
    return waiting("EarlierStartupRunning", message)


def job_cannot_start(job: Job, cause: str) -> Condition:
    """Return the condition for an unsuspended Job whose pod does not start. Its message begins with the Job's type."""
    message = f"{job_type(job) or names.JOB_TYPE_ACTIVITY} Job {job.name} cannot start: {cause}"
    return waiting(events.JOB_CANNOT_START, message)


def find_start_problem(slot_conditions: Iterable[Condition]) -> Condition | None:
    """Return the condition that reports why a Job cannot or could not start, or None."""
    return next((entry for entry in slot_conditions if entry.reason == events.JOB_CANNOT_START), None)


def with_start_problem(message: str, slot: Node) -> str:
    """Add the slot's reason why a startup Job could not start to the message of a failed claim, if that lacks it."""
    problem = find_start_problem(slot.status.conditions)
    cause = problem.message.partition(": ")[2] if problem and problem.message.startswith(names.JOB_TYPE_STARTUP) else ""
    return message if cause in message else f"a startup Job could not start: {cause}; {message}"


def unanswered_wake(slot: Node, claim: NodeClaim | None) -> str:
    """Return the report of the claim's Wake-on-LAN Job if the machine did not answer, or else ""."""
    power = find_condition(slot.status.conditions, SlotCondition.POWER)
    if claim is None or power is None or power.reason != NO_ANSWER:
        return ""
    return sanitize_message(power.message.partition(f"Job {claim.status.job_name}: ")[2])


def for_claim(slot_conditions: Iterable[Condition]) -> list[Condition]:
    """Return the slot conditions that are also shown on the claim, where they have the same types."""
    return [entry for entry in slot_conditions if entry.type in _ALSO_ON_CLAIM]


def last_job_failure(snapshot: SlotSnapshot) -> list[Condition]:
    """Return a `JobFailed` condition if the slot's last Job failed and no claim requests the machine.

    The message comes from the claim or the progress record, because the Job's pod is soon deleted.
    """
    if snapshot.owning_claim is not None and snapshot.owning_claim.wants_machine:
        return []
    newest = max(
        snapshot.claims,
        key=lambda claim: (claim.metadata.creation_timestamp or snapshot.now, claim.status.attempt),
        default=None,
    )
    command, created_at = snapshot.command, newest.metadata.creation_timestamp if newest else None
    is_current = created_at is None or created_at <= (
        command.ended_at or snapshot.shutdown_progress.ended_at or created_at
    )
    # A Job that could not reach a silent machine shows no fault. Nor does one whose machine is off after all.
    may_have_failed = not command.refused_at and snapshot.boot.device is not DevicePower.OFF
    is_relevant = snapshot.is_running or snapshot.boot.is_reported_on or may_have_failed
    if command.error and command.failure is not Failure.INHIBITED and is_current and is_relevant:
        message = f"a shutdown Job failed: {command.error}"
        return [new_condition(SlotCondition.JOB_FAILED, True, events.SHUTDOWN_JOB_FAILED, message)]
    if newest is not None and newest.status.reason in (Reason.STARTUP_JOB_FAILED, Reason.STARTUP_JOB_TIMEOUT):
        return [new_condition(SlotCondition.JOB_FAILED, True, str(newest.status.reason), newest.status.message)]
    return []
