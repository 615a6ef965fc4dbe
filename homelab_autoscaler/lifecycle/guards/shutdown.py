"""The guards of shutdowns, except those about the use of the machine. `table` sets their order."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import SlotCondition, UpsState
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.guards.common import shared_device
from homelab_autoscaler.lifecycle.jobs.client import power_request_of
from homelab_autoscaler.lifecycle.observation.identity import WRONG_MACHINE_HINT
from homelab_autoscaler.lifecycle.rules import activity, missing_kubelet
from homelab_autoscaler.lifecycle.rules.attempts import can_reuse_sequence, next_shutdown_attempt
from homelab_autoscaler.lifecycle.rules.conditions import STILL_REQUESTED
from homelab_autoscaler.lifecycle.rules.mass_failure import detect_mass_failure
from homelab_autoscaler.lifecycle.rules.next_claim import describe_next_claim, find_next_request
from homelab_autoscaler.lifecycle.rules.standalone import LEFT_ON, NO_SHUTDOWN, why_left_on
from homelab_autoscaler.runtime import wait_start
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.machine_addresses import find_node_at_address
from homelab_autoscaler.slot.power_off_command import Failure

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_INHIBITOR_RETRY_SECONDS: Final = 300
_RESTART_LIMIT: Final = 2
_RESTART_PAUSE: Final = timedelta(hours=24)


def wanted(inputs: GuardInput) -> Blocked | None:
    """A machine that is requested or adoptable gets a claim. A freeze or a power cut postpones an adoption."""
    may_adopt = not (inputs.snapshot.freeze or inputs.snapshot.is_shed)
    return still_requested(inputs) or (adoptable(inputs) if may_adopt else None)


def protected_or_in_doubt(inputs: GuardInput) -> Blocked | None:
    """Leave a protected node alone, and any machine that a drain or a power command could confuse with another."""
    return _wrong_machine(inputs) or shared_device(inputs) or protected_node(inputs) or _address_of_node(inputs)


def waiting_time(inputs: GuardInput) -> Blocked | None:
    """Give a person time to use the machine, or to claim it."""
    return unseen_boot(inputs) or kept_on(inputs) or never_used(inputs) or return_grace(inputs)


def owners_boot(inputs: GuardInput) -> Blocked | None:
    """Leave a machine to the owner who powered it on. A new slot is not drained for that at once."""
    blocked = powered_on_by_owner(inputs)
    return blocked and (never_used(inputs) or blocked)


def too_many_failures(inputs: GuardInput) -> Blocked | None:
    """Pause while many machines, or many shutdowns of this machine, suggest a fault."""
    return mass_failure(inputs) or keeps_restarting(inputs) or flapping(inputs) or attempts_exhausted(inputs)


def still_requested(inputs: GuardInput) -> Blocked | None:
    """A machine that is wanted gets a new claim instead of a shutdown, except one power cycle after a failed boot."""
    if (request := find_next_request(inputs.request_input)) is None:
        return None
    return Blocked(STILL_REQUESTED, describe_next_claim(inputs.request_input, request), inputs.retry_at)


def kept_on(inputs: GuardInput) -> Blocked | None:
    """A machine without an owner stays on for a while after a boot without a claim."""
    if (until := inputs.snapshot.kept_on_until) is None:
        return None
    message = f"the machine was powered on manually, so it stays on until {format_time(until)}"
    return Blocked(events.POWERED_ON_MANUALLY, message, until)


def adoptable(inputs: GuardInput) -> Blocked | None:
    """A running machine is adopted before its slot's first claim or shutdown, if its pool adopts machines."""
    snapshot, slot = inputs.snapshot, inputs.snapshot.slot
    if (
        not _is_new_slot(snapshot)
        or _was_power_off_due(snapshot)
        or snapshot.keep_off
        or protected_node(inputs)
        or inputs.operator.schedules.why_closed(snapshot)
        or snapshot.group is None
        or not snapshot.group.spec.adopt_running_machines
    ):
        return None
    return Blocked.without_condition("Adopting", f"pool {slot.group} adopts running machines", Effect.DELAY)


def never_used(inputs: GuardInput) -> Blocked | None:
    """Give users time to react before the first shutdown of a machine that was never claimed."""
    snapshot = inputs.snapshot
    if not _is_new_slot(snapshot) or inputs.job is not None or snapshot.group is None:
        return None
    created_at = snapshot.slot.metadata.creation_timestamp or snapshot.now
    if snapshot.boot.is_owners and (snapshot.observation.since or created_at) > created_at:
        return None  # The owner has just powered the machine on, so it must not accept pods in the meantime.
    # The wait starts again when the operator restarts or the slot or its Group is created.
    creation_times = (obj.metadata.creation_timestamp for obj in (snapshot.slot, snapshot.group))
    start = max(
        (at for at in (inputs.operator.started_at, *creation_times) if at and not is_far_ahead(at, snapshot.now)),
        default=None,
    )
    length = timedelta(seconds=inputs.settings.never_used_wait)
    until = wait_start(start, snapshot.clock_jump, within=length) + length if start else snapshot.now
    message = (
        f"the machine is on but was never requested, so it will be powered off at {format_time(until)}. To keep it "
        f"on, run `homelab-autoscaler on {snapshot.slot.name}`"
    )
    return Blocked("NeverClaimed", message, until) if snapshot.now < until else None


def powered_on_by_owner(inputs: GuardInput) -> Blocked | None:
    """A machine with an owner stays on unless the operator powered it on. It is drained and reclaimed instead."""
    if not inputs.snapshot.boot.is_owners or not inputs.snapshot.is_running:
        return None
    message = "the machine's owner powered it on, so it stays on and is reclaimed after the drain"
    return Blocked(events.POWERED_ON_BY_OWNER, message, inputs.retry_at)


def unreachable(inputs: GuardInput) -> Blocked | None:
    """Send no command to a machine that does not respond and may be in use, or that no command can reach."""
    snapshot = inputs.snapshot
    if why_left_on(snapshot) == NO_SHUTDOWN:
        return Blocked(LEFT_ON, NO_SHUTDOWN, effect=Effect.CANCEL)
    reason, message = missing_kubelet.describe(snapshot)
    if not snapshot.must_respond_for_shutdown or snapshot.heartbeat_lost is False:
        if not snapshot.is_unreachable_after_use:
            return never_booted(inputs)
        message = (
            "the machine was in use before it stopped responding, so it gets no power-off. If it is hung, restart it "
            "manually"
        )
    elif snapshot.has_owner:
        message = "the machine has an owner, so it is powered off only if its kubelet sends a heartbeat"
    # Cancelling also uncordons the Node, which must not happen to a kept Node that an earlier shutdown has cordoned.
    must_abort = snapshot.heartbeat_lost and snapshot.shutdown_progress.in_progress
    return Blocked(reason, message, inputs.retry_at, Effect.CANCEL if must_abort else Effect.DELAY)


def recovering(inputs: GuardInput) -> Blocked | None:
    """Once mains power is back, a machine that is on or may be booting waits for its pool to resume and claim it."""
    cut = inputs.snapshot.power_cut
    if cut is None or cut.state is not UpsState.RECOVERING:
        return None
    message = "mains power is back, so the machine is not powered off before its pool resumes"
    return Blocked("PowerCut", message, effect=Effect.CANCEL)


def unseen_boot(inputs: GuardInput) -> Blocked | None:
    """A machine stays on if a person has powered it on, and it has not responded since."""
    snapshot = inputs.snapshot
    if not snapshot.boot.is_unseen or snapshot.is_running:
        return None
    message = (
        "the machine was already on before its startup, but does not respond. It may be hung, or running another "
        f"system. To power it off, run `homelab-autoscaler off {snapshot.slot.name} --force`"
    )
    return Blocked("LeftRunning", message, effect=Effect.CANCEL, condition_type=SlotCondition.NEEDS_HUMAN)


def mass_failure(inputs: GuardInput) -> Blocked | None:
    """Delay automatic shutdowns while much of the pool is unreachable. Deleting an active claim bypasses the delay."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    failure = detect_mass_failure(inputs.operator.pool_claims(snapshot.slot), inputs.settings)
    if failure is None or snapshot.now >= failure.until or (claim is not None and claim.active):
        return None
    message = (
        "many machines of the pool stopped responding together, which may be a network outage. Automatic shutdowns "
        f"are delayed until {format_time(failure.until)}, or until half of the machines are back"
    )
    return Blocked("MassFailure", message, failure.until)


def return_grace(inputs: GuardInput) -> Blocked | None:
    """Keep a machine on for a while after its owner returned it. They may still be sitting at it."""
    until = inputs.snapshot.return_grace_until
    message = "the owner returned the machine. Unless it is requested, it stays on until"
    return Blocked("ReturnGrace", f"{message} {format_time(until)}", until) if until else None


def never_booted(inputs: GuardInput) -> Blocked | None:
    """Do not retry a shutdown that could not reach a machine that never booted.

    A retry would fail in the same way, and the machine's claim is about to end.
    """
    claim = inputs.snapshot.owning_claim
    if claim is None or not inputs.snapshot.never_booted_and_unreachable(claim):
        return None
    return Blocked.without_condition(
        "Unreachable", "the machine never booted and cannot be reached", Effect.DELAY, inputs.retry_at
    )


def _wrong_machine(inputs: GuardInput) -> Blocked | None:
    """Run no Job while the machine has a different Node name, or while its Node is another slot's machine.

    In the second case, a script might use the Node name to reach that other machine.
    """
    if inputs.snapshot.identity.other_node_name:
        return Blocked(LEFT_ON, why_left_on(inputs.snapshot), effect=Effect.CANCEL)
    problem = inputs.snapshot.identity.wrong_machine_message
    if not problem:
        return None
    message = f"{problem}. The node is not drained and no shutdown Job runs. {WRONG_MACHINE_HINT}"
    return Blocked(SlotCondition.WRONG_MACHINE, message, effect=Effect.CANCEL, condition_type=SlotCondition.NEEDS_HUMAN)


def protected_node(inputs: GuardInput) -> Blocked | None:
    """Never power off a protected node, such as a control plane node or the operator's own node."""
    snapshot, protection = inputs.snapshot, inputs.operator.protection
    reason = protection.reason(snapshot.node_name, snapshot.node, snapshot.slot)
    if not reason:
        return None
    message = f"{reason}, so it is not changed or powered off. {protection.hint(snapshot.node_name)}"
    return Blocked(
        "NodeProtected",
        message,
        effect=Effect.CANCEL,
        condition_type=SlotCondition.PROTECTED,
        warning=events.NODE_PROTECTED,
    )


def _address_of_node(inputs: GuardInput) -> Blocked | None:
    """Do not power off a standalone machine whose address belongs to a Node. It would not be drained."""
    slot = inputs.snapshot.slot
    node = find_node_at_address(slot, inputs.operator.protection.nodes()) if slot.spec.probe else None
    if node is None:
        return None
    message = (
        f"spec.probe: the address belongs to node {node.name}, so the machine is not powered off. Correct the "
        f"address, or replace spec.probe with kubernetesNodeName: {node.name}"
    )
    return Blocked(
        "NodeProtected", message, inputs.retry_at, Effect.CANCEL, SlotCondition.PROTECTED, events.NODE_PROTECTED
    )


def retry_backoff(inputs: GuardInput) -> Blocked | None:
    """Wait before repeating a Job that changed nothing. A request can take the machine back in the meantime."""
    snapshot, record, refused_at = inputs.snapshot, inputs.snapshot.command, inputs.snapshot.command.refused_at
    if refused_at is None or not snapshot.is_running:
        return None
    until = refused_at + timedelta(seconds=_retry_delay(snapshot, inputs.settings))
    message = f"the shutdown is retried after {format_time(until)} ({record.error or 'its Job did not run'})"
    return Blocked("ShutdownRefused", message, until) if refused_at <= snapshot.now < until else None


def _retry_delay(snapshot: SlotSnapshot, settings: Settings) -> float:
    record = snapshot.shutdown_progress
    if snapshot.is_forced_off:
        was_ordinary = any(_is_ordinary_shutdown(job) for job in snapshot.jobs if job.name == record.job_name)
        answered_at, refused_at = snapshot.activity.answered_at, snapshot.command.refused_at
        has_new_answer = answered_at and refused_at and answered_at > refused_at
        return 0 if was_ordinary or has_new_answer else settings.power_off_wait
    if snapshot.command.failure is not Failure.INHIBITED:
        return settings.power_off_wait
    # After an answer, the activity check decides when to try again.
    return 0 if snapshot.take_back.was_checked_since_refusal else _INHIBITOR_RETRY_SECONDS


def _is_ordinary_shutdown(job: Job) -> bool:
    request = power_request_of(job)
    return activity.runs_full_check(job) if request is None else not request.overrides_use


def keeps_restarting(inputs: GuardInput) -> Blocked | None:
    """Pause the shutdowns of a machine that has booted directly after each of its last two."""
    snapshot, boot = inputs.snapshot, inputs.snapshot.boot
    until = boot.since + _RESTART_PAUSE if boot.since and boot.immediate_restarts >= _RESTART_LIMIT else snapshot.now
    if snapshot.now >= until:
        return None
    message = (
        f"the machine came back on directly after its last shutdowns, so it stays on until {format_time(until)}. Check "
        "its Wake-on-LAN and power restore settings. To power it off, run "
        f"`homelab-autoscaler off {snapshot.slot.name} --force`"
    )
    condition = SlotCondition.POWERS_ON_BY_ITSELF
    return Blocked("ReturnsAfterShutdown", message, until, Effect.CANCEL, condition, warning=condition)


def flapping(inputs: GuardInput) -> Blocked | None:
    """Pause a slot that was shut down too often within the flapping window."""
    record = inputs.snapshot.shutdown_progress
    until = record.flapping_until(inputs.snapshot.now, inputs.settings)
    if until is None or _has_begun(inputs):
        return None
    window = format_duration(timedelta(seconds=inputs.settings.flapping_window))
    message = (
        f"the machine was shut down too often ({len(record.recent_shutdown_times)} within {window}), so shutdowns are "
        f"paused until {format_time(until)}. Check what keeps claiming it or powering it on"
    )
    return Blocked(
        events.POWER_FLAPPING,
        message,
        until,
        condition_type=SlotCondition.POWER_FLAPPING,
        warning=events.POWER_FLAPPING,
    )


def attempts_exhausted(inputs: GuardInput) -> Blocked | None:
    """Pause after too many shutdown Jobs in a row have left the machine on."""
    slot, last_error = inputs.snapshot.slot, inputs.snapshot.command.error
    until = next_shutdown_attempt(inputs.snapshot, inputs.settings)
    if isinstance(until, int) or _has_begun(inputs):  # A number means that an attempt is left.
        return None
    detail = f" ({last_error})" if last_error else ""
    suspect = "spec.shutdownPodSpec" if slot.spec.shutdown_pod_spec else "spec.power"
    message = (
        f"{inputs.settings.max_attempts} shutdown Jobs did not power off machine {slot.name}{detail}. Shutdowns are "
        f"paused until {format_time(until)}. Check {suspect} of the slot, or power off the machine manually"
    )
    reason = events.SHUTDOWN_ATTEMPT_LIMIT_REACHED
    return Blocked(reason, message, until, condition_type=SlotCondition.NEEDS_HUMAN, warning=reason)


def _is_new_slot(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot was never used and its Node does not belong to another slot's machine."""
    return snapshot.never_used and not snapshot.identity.wrong_machine_message


def _was_power_off_due(snapshot: SlotSnapshot) -> bool:
    """Return whether a shutdown without a claim has begun, or has waited for the activity check.

    Records that are older than the slot come from a backup, and do not count.
    """
    progress, created_at = snapshot.shutdown_progress, snapshot.slot.metadata.creation_timestamp
    times = (*progress.recent_shutdown_times, progress.ended_at, snapshot.activity.due_since)
    return not progress.claim_uid and any(at and created_at and at >= created_at for at in times)


def _has_begun(inputs: GuardInput) -> bool:
    """Return whether this shutdown was allowed earlier and has begun.

    The flapping and attempt counts may already include such a shutdown, and it must not be blocked by its own count.
    """
    return inputs.job is not None or can_reuse_sequence(inputs.snapshot)
