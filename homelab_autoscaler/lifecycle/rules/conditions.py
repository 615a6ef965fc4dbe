"""Slot conditions that explain why an operation is waiting or why the last Job failed.

Events expire after an hour, so every wait is also a condition for as long as it lasts. The conditions are only
informational. Times in their messages must stay the same between reconciles, or every reconcile would write the status.

"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, Reason, SlotCondition
from homelab_autoscaler.claim.deadlines import MAX_CORDON_WAIT
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.rules.missing_kubelet import PROBE_FAILED
from homelab_autoscaler.phase import has_foreign_cordon, has_lasting_cordon
from homelab_autoscaler.slot.power_off_command import Failure

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.lock import LockHeldError
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.slot.freeze import ActiveFreeze
    from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

CIRCUIT_BUSY: Final = "CircuitBusy"
STILL_REQUESTED: Final = "StillRequested"
_CLAIM_CONDITION_TYPES: Final = {
    SlotCondition.JOB_FAILED.value: ClaimCondition.JOB_FAILED.value,
    SlotCondition.LOCKED.value: ClaimCondition.LOCKED.value,
    SlotCondition.STARTUP_PAUSED.value: ClaimCondition.STARTUP_PAUSED.value,
    SlotCondition.WAITING.value: ClaimCondition.WAITING.value,
}


def locked(error: LockHeldError) -> Condition:
    """Return the condition for an operation that is blocked by another operation's lock."""
    if not error.lock.unreadable:
        return new_condition(SlotCondition.LOCKED, True, "LockHeld", str(error))
    message = f"{error}. To continue sooner, correct or remove the invalid annotations"
    return new_condition(SlotCondition.LOCKED, True, "LockUnreadable", message)


def mass_failure_suspected(until: datetime) -> Condition:
    """Return the condition for shutdowns that are delayed by a suspected mass failure."""
    message = (
        "many machines of the pool stopped responding together, which may be a network outage. Automatic shutdowns "
        f"are delayed until {format_time(until)}, or until half of the machines are back"
    )
    return new_condition(SlotCondition.WAITING, True, "MassFailure", message)


def frozen(freeze: ActiveFreeze) -> Condition:
    """Return the condition for an operation that is blocked by a freeze."""
    return new_condition(
        SlotCondition.WAITING, True, freeze.cause, freeze.describe("The machine is not powered on or off")
    )


def return_grace(until: datetime) -> Condition:
    """Return the condition for a machine that stays on because its owner has just returned it."""
    message = f"the owner returned the machine. Without a claim, it stays on until {format_time(until)}"
    return new_condition(SlotCondition.WAITING, True, "ReturnGrace", message)


def never_used(slot_name: str, until: datetime) -> Condition:
    """Return the condition for the delay before a running machine that was never claimed is powered off."""
    message = (
        f"the machine is on but has never been claimed, so it will be powered off at {format_time(until)}. To keep it "
        f"on, run `homelab-autoscaler claim {slot_name}`"
    )
    return new_condition(SlotCondition.WAITING, True, "NeverClaimed", message)


def still_requested(message: str) -> Condition:
    """Return the condition for a machine whose claim has ended, and that waits for its next claim."""
    return new_condition(SlotCondition.WAITING, True, STILL_REQUESTED, message)


def earlier_shutdown_possible(until: datetime) -> Condition:
    """Return the condition for a claim that waits in case its machine is still shutting down."""
    message = (
        "the machine was already on, but an earlier shutdown may still be in progress. The claim continues at "
        f"{format_time(until)}"
    )
    return new_condition(SlotCondition.WAITING, True, "EarlierShutdownPossible", message)


def node_unusable(node: CoreNode | None, problem: str) -> Condition:
    """Return the condition for a claim that found its machine running and waits until the node can accept pods."""
    if node is None:
        message = f"{problem}. Its claim waits without a timeout. Fix the service or spec.probe.readiness"
        return new_condition(SlotCondition.WAITING, True, PROBE_FAILED, message)
    if node.deleting:
        fix = "let the deletion of the Node finish, then restart the kubelet"
    elif has_foreign_cordon(node):
        fix = f"run `kubectl uncordon {node.name}`" if has_lasting_cordon(node) else "wait for Talos to reboot"
    else:
        fix = f"find out why the taint has not been removed: `kubectl describe node {node.name}`"
    message = (
        f"The machine is running but cannot accept pods: {problem}. It stays on, and its claim waits without a "
        f"timeout. To continue, {fix}."
    )
    return new_condition(SlotCondition.WAITING, True, "NodeUnusable", message)


def node_not_ready(node_name: str) -> Condition:
    """Return the condition for a claim whose machine is running or rebooting, although its Node is not Ready."""
    message = (
        f"Node {node_name} is not Ready, but the machine is running or rebooting, so it is not powered on. The claim "
        f"waits until the kubelet has been gone for one boot window. Check `kubectl describe node {node_name}`."
    )
    return new_condition(SlotCondition.WAITING, True, "NodeNotReady", message)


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
        f"machine off, run `homelab-autoscaler keep-off {snapshot.slot.name}`"
    )
    return new_condition(SlotCondition.WAITING, True, "NodeUnusable", message)


def earlier_startup_running() -> Condition:
    """Return the condition for a claim that waits for the boot of a claim that it superseded."""
    message = "waiting for the boot that an earlier claim began, so that no second power-on is needed"
    return new_condition(SlotCondition.WAITING, True, "EarlierStartupRunning", message)


def circuit_busy(circuit: str, limit: int) -> Condition:
    """Return the condition for a startup that waits because its electrical circuit is at its boot limit."""
    message = (
        f'waiting for another machine on circuit "{circuit}" to finish booting (spec.circuit.maxBooting is {limit}). '
        "The oldest claim boots next"
    )
    return new_condition(SlotCondition.WAITING, True, CIRCUIT_BUSY, message)


def job_name_taken(message: str) -> Condition:
    """Return the condition for an operation whose Job name is used by another Job."""
    return new_condition(SlotCondition.WAITING, True, events.JOB_NAME_TAKEN, message)


def job_cannot_start(job_name: str, message: str) -> Condition:
    """Return the condition for an unsuspended Job whose pod exists but does not start."""
    return new_condition(
        SlotCondition.WAITING, True, events.JOB_CANNOT_START, f"Job {job_name} cannot start: {message}"
    )


def node_deletion_pending(message: str) -> Condition:
    """Return the condition for a startup that waits for the previous boot's Node to be deleted."""
    return new_condition(SlotCondition.WAITING, True, events.NODE_BEING_DELETED, message)


def for_claim(slot_conditions: Iterable[Condition]) -> list[Condition]:
    """Return the slot conditions that are also shown on the claim, converted to claim condition types."""
    return [
        entry.model_copy(update={"type": _CLAIM_CONDITION_TYPES[entry.type]})
        for entry in slot_conditions
        if entry.type in _CLAIM_CONDITION_TYPES
    ]


def _is_last_shutdown_current(record: ShutdownProgress, newest_claim: NodeClaim | None, now: datetime) -> bool:
    """Return whether no claim has followed the recorded shutdown."""
    if newest_claim is None or record.claim_uid == newest_claim.uid:
        return True
    if record.claim_uid:
        return False  # The shutdown was for an older claim.
    # The shutdown had no claim, so only the times show which came first.
    created_at = newest_claim.metadata.creation_timestamp or now
    return created_at <= (record.ended_at or now)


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
    command = snapshot.command
    is_current = _is_last_shutdown_current(snapshot.shutdown_progress, newest, snapshot.now)
    if command.error and command.failure is not Failure.INHIBITED and is_current:
        message = f"a shutdown Job failed: {command.error}"
        return [new_condition(SlotCondition.JOB_FAILED, True, events.SHUTDOWN_JOB_FAILED, message)]
    if newest is not None and newest.status.reason in (Reason.STARTUP_JOB_FAILED, Reason.STARTUP_JOB_TIMEOUT):
        return [new_condition(SlotCondition.JOB_FAILED, True, str(newest.status.reason), newest.status.message)]
    return []
