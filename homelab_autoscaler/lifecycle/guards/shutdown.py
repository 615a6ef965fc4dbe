"""The guards of shutdowns, except those about the use of the machine. `table` sets their order."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import SlotCondition, UpsState
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Delay, GuardInput
from homelab_autoscaler.lifecycle.jobs.client import power_request_of
from homelab_autoscaler.lifecycle.observation.identity import WRONG_MACHINE_HINT
from homelab_autoscaler.lifecycle.rules import activity, holds
from homelab_autoscaler.lifecycle.rules.attempts import can_reuse_sequence, next_shutdown_attempt
from homelab_autoscaler.lifecycle.rules.conditions import STILL_REQUESTED
from homelab_autoscaler.lifecycle.rules.mass_failure import detect_mass_failure
from homelab_autoscaler.lifecycle.rules.next_claim import describe_next_claim, find_next_request
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.runtime import wait_start
from homelab_autoscaler.slot.boot.evidence import is_shutting_down
from homelab_autoscaler.slot.boot.record import Failure, State
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.machine_addresses import find_node_at_address

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_INHIBITOR_RETRY_SECONDS: Final = 300
_REPORTED_RESTARTS: Final = 3


def still_requested(inputs: GuardInput) -> Delay | None:
    """A machine that is wanted gets a new claim instead of a shutdown. Without a kubelet, it only stays on."""
    if request := find_next_request(inputs.request_input):
        return Delay(STILL_REQUESTED, describe_next_claim(inputs.request_input, request), inputs.retry_at)
    if inputs.snapshot.boot.state is State.NO_KUBELET and inputs.request_input.counted:
        return Delay(STILL_REQUESTED, "the machine is still requested, although its kubelet is down", inputs.retry_at)
    return None


def adopting(inputs: GuardInput) -> Delay | None:
    """An adoptable machine gets a claim. A freeze or a power cut postpones that."""
    return None if inputs.snapshot.freeze or inputs.snapshot.is_shed else adoptable(inputs)


def adoptable(inputs: GuardInput) -> Delay | None:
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
    return Delay.without_condition("Adopting", f"pool {slot.group} adopts running machines")


def never_used(inputs: GuardInput) -> Delay | None:
    """Give users time to react before the first shutdown of a machine that was never claimed."""
    snapshot = inputs.snapshot
    if not _is_new_slot(snapshot) or inputs.job is not None or snapshot.group is None or snapshot.freeze:
        return None
    if not snapshot.is_running or holds.kept_until(snapshot):
        return None
    created_at = snapshot.slot.metadata.creation_timestamp or snapshot.now
    if snapshot.boot.is_reclaim_due and (snapshot.observation.since or created_at) > created_at:
        return None  # The owner has just powered the machine on, so it must not accept pods in the meantime.
    # The wait starts again when the operator restarts or the slot or its Group is created.
    creation_times = (obj.metadata.creation_timestamp for obj in (snapshot.slot, snapshot.group))
    start = max(
        (at for at in (inputs.operator.started_at, *creation_times) if at and not is_far_ahead(at, snapshot.now)),
        default=None,
    )
    length = timedelta(seconds=inputs.settings.never_used_wait)
    until = wait_start(start, snapshot.clock_jump, within=length) + length if start else snapshot.now
    outcome = "drained" if snapshot.has_owner else "powered off"
    message = (
        f"the machine is on but was never requested, so it will be {outcome} at {format_time(until)}. To keep it "
        f"on, run `homelab-autoscaler on {snapshot.slot.name}`"
    )
    return Delay("NeverClaimed", message, until) if snapshot.now < until else None


def powered_on_by_owner(inputs: GuardInput) -> Delay | None:
    """After an outside boot, a machine with an owner is drained and reclaimed instead."""
    if not inputs.snapshot.boot.is_reclaim_due or not inputs.snapshot.is_running:
        return None
    message = "the machine's owner powered it on, so it stays on and is reclaimed after the drain"
    return Delay(events.POWERED_ON_BY_OWNER, message, inputs.retry_at)


def silent(inputs: GuardInput) -> Delay | None:
    """A machine that does not respond may be in a firmware update, a disk check or another operating system."""
    snapshot = inputs.snapshot
    if snapshot.responds:
        return None
    if snapshot.awaits_boot and snapshot.boot.startup is not None:
        message = "the machine is starting, so it is powered off only after its boot"
        return Delay("Starting", message, snapshot.boot.startup.until)
    return Delay("NotResponding", "the machine does not respond, so it gets no power-off", inputs.retry_at)


def silent_despite_force(inputs: GuardInput) -> Delay | None:
    """Only some forced shutdowns apply to a machine that does not respond."""
    return None if inputs.snapshot.is_silent_shutdown_due else silent(inputs)


def outdated_heartbeat(inputs: GuardInput) -> Delay | None:
    """A Node stays Ready for almost a minute after its machine has begun a reboot, so read its Lease."""
    snapshot, node, since = inputs.snapshot, inputs.snapshot.node, inputs.snapshot.observation.since
    if node is None or inputs.job is None or not snapshot.is_running:
        return None
    # A kubelet keeps announcing a shutdown that was cancelled.
    is_recent = since is not None and abs(snapshot.now - since) < boot_window(snapshot, inputs.settings)
    is_leaving = is_shutting_down(node) and is_recent
    if not is_leaving and inputs.operator.has_current_heartbeat(node.name):
        return None
    message = "waiting for the kubelet's next heartbeat, because the machine may be rebooting"
    return Delay(
        "OutdatedHeartbeat", message, inputs.after(inputs.settings.heartbeat_timeout / 10), None, is_routine=True
    )


def recovering(inputs: GuardInput) -> Delay | None:
    """Once mains power is back, a machine that is on or may be booting waits for its pool to resume and claim it."""
    cut = inputs.snapshot.power_cut
    if cut is None or cut.state is not UpsState.RECOVERING:
        return None
    message = "mains power is back, so the machine is not powered off before its pool resumes"
    return Delay("PowerCut", message)


def boot_grace(inputs: GuardInput) -> Delay | None:
    """Give a person time to log in after any boot, so that the activity check can see them."""
    if (until := holds.grace_until(inputs.snapshot)) is None:
        return None
    return Delay("JustBooted", f"the machine has just booted, so it stays on until {format_time(until)}", until)


def mass_failure(inputs: GuardInput) -> Delay | None:
    """Delay automatic shutdowns while much of the pool is unreachable. Deleting an active claim bypasses the delay."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    failure = detect_mass_failure(inputs.operator.pool_claims(snapshot.slot), inputs.settings)
    if failure is None or snapshot.now >= failure.until or (claim is not None and claim.active):
        return None
    message = (
        "many machines of the pool stopped responding together, which may be a network outage. Automatic shutdowns "
        f"are delayed until {format_time(failure.until)}, or until half of the machines are back"
    )
    return Delay("MassFailure", message, failure.until)


def return_grace(inputs: GuardInput) -> Delay | None:
    """Keep a machine on for a while after its owner returned it. They may still be sitting at it."""
    until = inputs.snapshot.return_grace_until
    message = "the owner returned the machine. Unless it is requested, it stays on until"
    return Delay("ReturnGrace", f"{message} {format_time(until)}", until) if until else None


def wrong_machine(inputs: GuardInput) -> Delay | None:
    """Run no Job while the Node is another slot's machine. A script might use the Node name to reach that machine."""
    problem = inputs.snapshot.identity.wrong_machine_message
    if not problem:
        return None
    message = f"{problem}. The node is not drained and no shutdown Job runs. {WRONG_MACHINE_HINT}"
    return Delay(SlotCondition.WRONG_MACHINE, message, condition_type=SlotCondition.NEEDS_HUMAN)


def protected_node(inputs: GuardInput) -> Delay | None:
    """Never power off a protected node, such as a control plane node or the operator's own node."""
    snapshot, protection = inputs.snapshot, inputs.operator.protection
    reason = protection.reason(snapshot.node_name, snapshot.node, snapshot.slot)
    if not reason:
        return None
    message = f"{reason}, so it is not changed or powered off. {protection.hint(snapshot.node_name)}"
    return Delay(
        "NodeProtected",
        message,
        condition_type=SlotCondition.PROTECTED,
        warning=events.NODE_PROTECTED,
    )


def address_of_node(inputs: GuardInput) -> Delay | None:
    """Do not power off a standalone machine whose address belongs to a Node. It would not be drained."""
    slot = inputs.snapshot.slot
    node = find_node_at_address(slot, inputs.operator.protection.nodes()) if slot.spec.probe else None
    if node is None:
        return None
    message = (
        f"spec.probe: the address belongs to node {node.name}, so the machine is not powered off. Correct the "
        f"address, or replace spec.probe with kubernetesNodeName: {node.name}"
    )
    return Delay("NodeProtected", message, inputs.retry_at, SlotCondition.PROTECTED, events.NODE_PROTECTED)


def retry_backoff(inputs: GuardInput) -> Delay | None:
    """Wait before repeating a Job that changed nothing. A request can take the machine back in the meantime."""
    snapshot, record, refused_at = inputs.snapshot, inputs.snapshot.command, inputs.snapshot.command.refused_at
    if refused_at is None or not snapshot.is_running:
        return None
    until = refused_at + timedelta(seconds=_retry_delay(snapshot, inputs.settings))
    message = f"the shutdown is retried after {format_time(until)} ({record.error or 'its Job did not run'})"
    return Delay("ShutdownRefused", message, until) if refused_at <= snapshot.now < until else None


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


def keeps_restarting(inputs: GuardInput) -> Delay | None:
    """Pause the shutdowns of a machine that has booted soon after each of its last ones."""
    snapshot, restarts = inputs.snapshot, inputs.snapshot.boot.restarts
    if (until := holds.restart_wait_until(snapshot)) is None:
        return None
    message = (
        f"the machine came back on soon after each of its last {restarts} shutdowns, so it stays on until "
        f"{format_time(until)}. If no person did that, check its Wake-on-LAN and power restore settings. To power it "
        f"off, run `homelab-autoscaler off {snapshot.slot.name}`"
    )
    if restarts < _REPORTED_RESTARTS:
        return Delay("ReturnsAfterShutdown", message, until)
    condition = SlotCondition.POWERS_ON_BY_ITSELF
    return Delay("ReturnsAfterShutdown", message, until, condition, warning=condition)


def restarts_in_power_cut(inputs: GuardInput) -> Delay | None:
    """Do not cycle a machine on battery power that boots again after each shutdown."""
    if (until := holds.power_cut_restart_wait_until(inputs.snapshot)) is None:
        return None
    message = (
        f"the machine comes back on after each shutdown, so the next one waits until {format_time(until)}. To power "
        f"it off now, run `homelab-autoscaler off {inputs.snapshot.slot.name} --force`"
    )
    return Delay("ReturnsAfterShutdown", message, until)


def flapping(inputs: GuardInput) -> Delay | None:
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
    return Delay(
        events.POWER_FLAPPING,
        message,
        until,
        condition_type=SlotCondition.POWER_FLAPPING,
        warning=events.POWER_FLAPPING,
    )


def attempts_exhausted(inputs: GuardInput) -> Delay | None:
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
    return Delay(reason, message, until, condition_type=SlotCondition.NEEDS_HUMAN, warning=reason)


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
