"""Guards: everything that can delay or forbid a startup or a shutdown.

Each operation has one ordered list of guards, at the end of this file. The first guard that blocks decides. The slot
controller, the checks before and after a Job is unsuspended, dry run, `explain` and the web UI all evaluate that list.

`Blocked.without_condition` is a block that sets no condition on the slot. `explain` and dry run still show it.
A block's effect decides what happens to an operation that has begun but has not sent its power command:

- `Effect.DELAY` deletes the suspended Job, which is created again later. A drained Node stays cordoned.
- `Effect.PAUSE` leaves everything as it is, including the suspended Job.
- `Effect.CANCEL` deletes the suspended Job and uncordons the Node.

Every effect deletes an unsuspended Job whose power command has not begun. See `jobs/watch.py`.

To add a guard, write a function that returns `Blocked` or None, add it to a list, and add a case to
test/faults/slots/test_guards.py. A guard must not write to the API server. See docs/design/state-machine.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.deadlines import is_expired, is_past_deadline
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.lifecycle import events, power_on
from homelab_autoscaler.lifecycle.guard_types import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.handover import describe_successor, find_successor_request, successor_due_at
from homelab_autoscaler.lifecycle.node.identity import WRONG_MACHINE_HINT
from homelab_autoscaler.lifecycle.pause import ClaimPause, cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.shutdown.attempts import can_reuse_sequence, next_shutdown_attempt
from homelab_autoscaler.lifecycle.shutdown.mass_failure import delayed_until, detect_mass_failure
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.lifecycle.ups_guards import power_cut, recovering, ups_unread
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.slot.power_on_record import PowerOnState
from homelab_autoscaler.slot.takeover import TAKEOVER, is_inherited_node

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

Guard = Callable[[GuardInput], Blocked | None]

# Reasons that other modules react to.
ADOPTING: Final = "Adopting"
DEVICE_COOLDOWN: Final = "DeviceCooldown"
KEPT_ON: Final = "PoweredOnManually"
NOT_REQUESTED: Final = "NotRequested"
POWERED_ON_BY_OWNER: Final = "PoweredOnByOwner"


def first_blocker(inputs: GuardInput) -> Blocked | None:
    """Return the result of the first guard that blocks the operation, or None if it may proceed."""
    return next(all_blockers(inputs), None)


def all_blockers(inputs: GuardInput) -> Iterator[Blocked]:
    """Yield the result of each guard that blocks the operation, in order."""
    guards = STARTUP_GUARDS if inputs.operation is Operation.START_NODE else SHUTDOWN_GUARDS
    if inputs.job is not None and not inputs.job.suspended:
        guards = tuple(guard for guard in guards if guard not in _TURN_GUARDS)
    if inputs.snapshot.is_shed:
        guards = tuple(guard for guard in guards if guard not in _SKIPPED_WHEN_SHED)
    return (blocked for guard in guards if (blocked := guard(inputs)))


def reclaimed(inputs: GuardInput) -> Blocked | None:
    """No power command may reach a machine that its owner has reclaimed."""
    if not inputs.snapshot.is_reclaimed:
        return None
    return Blocked.without_condition("Reclaimed", "the machine is reclaimed by its owner", Effect.CANCEL)


def invalid_slot(inputs: GuardInput) -> Blocked | None:
    """Do nothing if a spec cannot be parsed, the slot names two pools, or the slot may not use its Node."""
    snapshot = inputs.snapshot
    name_violation = inputs.operator.protection.name_violation(snapshot.node_name)
    message = snapshot.unsupported_spec or snapshot.slot.group_conflict or snapshot.namespace_conflict or name_violation
    return Blocked.without_condition("InvalidSlot", message, Effect.CANCEL) if message else None


def shared_device(inputs: GuardInput) -> Blocked | None:
    """Send no command to a power device that could switch another slot's running or reclaimed machine."""
    conflict = inputs.operator.contested_device(inputs.snapshot.slot, inputs.operation)
    if conflict is None:
        return None
    return Blocked(
        events.DEVICE_SHARED,
        f"{conflict.path}: {conflict.problem}, so a power command could reach the wrong machine. {conflict.fix}",
        inputs.after(inputs.settings.retry_interval),
        Effect.CANCEL,
        SlotCondition.NEEDS_HUMAN,
        warning=events.DEVICE_SHARED,
    )


def no_longer_requested(inputs: GuardInput) -> Blocked | None:
    """The decision table must still request this operation for the same claim."""
    snapshot = inputs.snapshot
    claim = snapshot.owning_claim
    job = inputs.job
    # The decision table must ignore the operation's own Job, or it would see the operation as already under way.
    job_uid = job.uid if job else ""
    if (claim.uid if claim else "") != inputs.claim_uid:
        message = "the slot's claim has changed"
    elif (
        inputs.operation is Operation.START_NODE and job and job.suspended and claim and claim.status.power_requested_at
    ):
        message = "a power-on command was already sent for this claim"
    elif inputs.operation is Operation.START_NODE and snapshot.slot.deleting:
        message = "the slot is being deleted"
    elif next_event(snapshot.decision_input(ignore_job_uid=job_uid)) is not inputs.operation:
        message = "the operation is no longer needed"
    else:
        return None
    return Blocked.without_condition(NOT_REQUESTED, message, Effect.CANCEL)


def frozen(inputs: GuardInput) -> Blocked | None:
    """A freeze stops all power actions in a pool. Dry run is a freeze of every pool."""
    freeze = inputs.snapshot.freeze
    return Blocked.from_condition(conditions.frozen(freeze), freeze.until, Effect.PAUSE) if freeze else None


def previous_controller(inputs: GuardInput) -> Blocked | None:
    """Do nothing while the controller of homecluster-dev/homelab-autoscaler is running."""
    message = inputs.operator.other_controller(inputs.snapshot.now)
    return Blocked(TAKEOVER, message, inputs.after(inputs.settings.retry_interval), Effect.PAUSE) if message else None


def api_denied(inputs: GuardInput) -> Blocked | None:
    """Back off before creating another Job after the API server denied one, or its pod."""
    until = inputs.operator.denied_until(inputs.snapshot) if inputs.job is None else None
    if until is None:
        return None
    return Blocked.without_condition("Denied", "the API server denied the previous Job", Effect.DELAY, until)


def locked(inputs: GuardInput) -> Blocked | None:
    """Wait for a lock that another process or tool holds."""
    error = inputs.operator.lock_conflict(inputs.snapshot.slot)
    return Blocked.from_condition(conditions.locked(error), error.until, Effect.PAUSE) if error else None


def device_cooling_down(inputs: GuardInput) -> Blocked | None:
    """Leave a pause between two Jobs that use the same power device."""
    job = inputs.job
    until = inputs.operator.cooldown_until(job, inputs.snapshot.now) if job else None
    if until is None:
        return None
    return Blocked.without_condition(
        DEVICE_COOLDOWN, "pausing briefly after the previous Job on the same power device", Effect.PAUSE, until
    )


def claim_expired(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim whose `expiresAt` has passed."""
    claim = inputs.snapshot.owning_claim
    if claim is None or not is_expired(claim, inputs.snapshot.now):
        return None
    return Blocked.without_condition("Expired", "the claim has expired", Effect.CANCEL)


def never_powers_on(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim that only keeps it on, for example after a manual power-on."""
    claim = inputs.snapshot.owning_claim
    if claim is None or not source_of(claim).never_powers_on:
        return None
    message = (
        f"claim {claim.name} only keeps the machine on while it is running. Power the machine on manually, or run "
        f"`homelab-autoscaler unclaim {claim.slot_name}`"
    )
    return Blocked(KEPT_ON, message, effect=Effect.CANCEL)


def claim_not_admitted(inputs: GuardInput) -> Blocked | None:
    """Start a machine only for a claim that has an attempt number within the limit and is not past its deadline.

    The claim controller assigns the attempt number, and ends a claim that is over either limit.
    """
    claim, limit = inputs.snapshot.owning_claim, inputs.settings.max_attempts
    if claim is None or (0 < claim.status.attempt <= limit and not is_past_deadline(claim, inputs.snapshot.now)):
        return None
    message = f"waiting for the operator to check the attempt limit and deadline of claim {claim.name}"
    return Blocked.without_condition("ClaimNotAdmitted", message, Effect.PAUSE)


def schedule_closed(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim that a schedule is about to release, for example at the end of a window."""
    claim = inputs.snapshot.owning_claim
    objection = inputs.operator.schedule_objection(inputs.snapshot, claim) if claim else ""
    if not objection:
        return None
    until = inputs.after(inputs.settings.retry_interval)
    return Blocked.without_condition("ScheduleClosed", objection, Effect.DELAY, until)


def already_running(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine that is running or rebooting, although its Node is not Ready."""
    snapshot = inputs.snapshot
    if not found_machine_running(snapshot) and cordon_pause_end(snapshot) is None:
        return None
    pause = ClaimPause.read_active(snapshot.owning_claim, snapshot.now)
    return Blocked.from_condition(conditions.node_not_ready(snapshot.node_name), pause.until if pause else None)


def node_renamed(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine that is already running under another Node name, unless a slot has that name.

    The expected Node would never become ready, so the startup would fail. The shutdown after that failure would kill
    the pods on the renamed Node, which was never drained.
    """
    snapshot, other_name = inputs.snapshot, inputs.snapshot.identity.other_node_name
    may_run_under_other_name = other_name and snapshot.node is not None and not snapshot.shutdown_succeeded_since_boot
    if not may_run_under_other_name or inputs.operator.has_slot_for(other_name):
        return None
    until = inputs.after(inputs.settings.monitor_poll)
    return Blocked.without_condition(
        "NodeRenamed", f'the machine is already running as node "{other_name}"', Effect.DELAY, until
    )


def startup_throttled(inputs: GuardInput) -> Blocked | None:
    """Respect the boot limit of the electrical circuit and the pool's `bootSpacing`.

    This guard has a side effect. It can add the startup to the boot throttle's in-memory queue.
    """
    wait = inputs.operator.request_startup(inputs.snapshot, inputs.job)
    return replace(Blocked.from_condition(wait.condition, wait.until), is_throttled=True) if wait else None


def still_requested(inputs: GuardInput) -> Blocked | None:
    """A machine that another source requests is handed over to a new claim instead of being shut down."""
    request = find_successor_request(inputs.snapshot, inputs.operator)
    if request is None:
        return None
    due_at = successor_due_at(inputs.snapshot, inputs.settings)
    waiting = conditions.still_requested(describe_successor(inputs.snapshot, request, due_at))
    return Blocked.from_condition(waiting, inputs.after(inputs.settings.retry_interval))


def kept_on(inputs: GuardInput) -> Blocked | None:
    """A machine without an owner that was powered on manually stays on for its pool's `manualPowerOn.keepFor`."""
    until = power_on.kept_on_until(inputs.snapshot, inputs.power_on_record)
    if until is None:
        return None
    message = f"the machine was powered on manually, so it stays on until {format_time(until)} (manualPowerOn.keepFor)"
    return Blocked(KEPT_ON, message, until)


def adoptable(inputs: GuardInput) -> Blocked | None:
    """A running machine whose slot was never used is claimed if its pool adopts machines or it is taken over."""
    snapshot, slot = inputs.snapshot, inputs.snapshot.slot
    if (
        not _is_new_slot(snapshot)
        or protected_node(inputs)
        or inputs.operator.schedule_objection(snapshot, None)  # The schedule would release the claim at once.
        or snapshot.group is None
    ):
        return None
    if snapshot.group.spec.adopt_running_machines:
        return Blocked.without_condition(ADOPTING, f"pool {slot.group} adopts running machines", Effect.DELAY)
    if is_inherited_node(snapshot.node, slot):
        return Blocked.without_condition(ADOPTING, "the previous operator has powered the machine on", Effect.DELAY)
    return None


def never_used(inputs: GuardInput) -> Blocked | None:
    """Give users time to react before the first shutdown of a machine that was never claimed."""
    snapshot = inputs.snapshot
    if not _is_new_slot(snapshot) or inputs.job is not None or snapshot.group is None:
        return None
    record = inputs.power_on_record
    if record.state is PowerOnState.BY_OWNER and record.since is not None:
        return None  # The owner has just powered the machine on, so it must not accept pods in the meantime.
    # The wait starts again when the operator restarts or the slot or its Group is created.
    creation_times = (obj.metadata.creation_timestamp for obj in (snapshot.slot, snapshot.group))
    wait_start = max((at for at in (inputs.operator.started_at, *creation_times) if at), default=None)
    until = wait_start + timedelta(seconds=inputs.settings.never_used_wait) if wait_start else snapshot.now
    if snapshot.now >= until:
        return None
    return Blocked.from_condition(conditions.never_used(snapshot.slot.name, until), until)


def _is_new_slot(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot was never used, unless it is being deleted or its Node is another slot's machine."""
    return snapshot.never_used and not snapshot.slot.deleting and not snapshot.identity.wrong_machine_message


def powered_on_by_owner(inputs: GuardInput) -> Blocked | None:
    """A machine with an owner stays on unless the operator powered it on. It is drained and reclaimed instead."""
    if inputs.power_on_record.state is not PowerOnState.BY_OWNER:
        return None
    # A Node that must not be drained for a shutdown must not be drained for its owner either.
    message = "the machine's owner powered it on, so it stays on and is reclaimed after the drain"
    until = inputs.after(inputs.settings.retry_interval)
    return wrong_machine(inputs) or protected_node(inputs) or Blocked(POWERED_ON_BY_OWNER, message, until)


def claim_failed_while_running(inputs: GuardInput) -> Blocked | None:
    """A claim that fails to become ready never powers off a machine that the operator did not power on."""
    claim_name = power_on.failed_claim_name(inputs.snapshot, inputs.power_on_record)
    if not claim_name:
        return None
    name = inputs.snapshot.slot.name
    message = (
        f"claim {claim_name} failed, but machine {name} stays on because the operator did not power it on. Fix the "
        f"cause, then run `homelab-autoscaler claim {name}`. To power it off, run `homelab-autoscaler unclaim {name}` "
        "after that"
    )
    return Blocked("LeftRunning", message, effect=Effect.CANCEL, condition_type=SlotCondition.NEEDS_HUMAN)


def mass_failure(inputs: GuardInput) -> Blocked | None:
    """Delay automatic shutdowns while much of the pool is unreachable. Deleting an active claim bypasses the delay."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    if claim is not None and claim.active:
        return None
    failure = detect_mass_failure(inputs.operator.pool_claims(snapshot.slot), inputs.settings)
    # Position 0 means that the shutdown waits only for the common delay, and not for other delayed operations.
    until = delayed_until(failure, position=0, now=snapshot.now, settings=inputs.settings)
    return Blocked.from_condition(conditions.mass_failure_suspected(until), until) if until else None


def return_grace(inputs: GuardInput) -> Blocked | None:
    """Keep a machine on for a while after its owner returned it. They may still be sitting at it."""
    until = inputs.snapshot.return_grace_until
    return Blocked.from_condition(conditions.return_grace(until), until) if until else None


def never_booted(inputs: GuardInput) -> Blocked | None:
    """Do not retry a shutdown that could not reach a machine that never booted.

    A retry would fail in the same way, and the machine's claim is about to end.
    """
    claim = inputs.snapshot.owning_claim
    if claim is None or not inputs.snapshot.never_booted_and_unreachable(claim):
        return None
    until = inputs.after(inputs.settings.retry_interval)
    return Blocked.without_condition(
        "Unreachable", "the machine never booted and cannot be reached", Effect.DELAY, until
    )


def wrong_machine(inputs: GuardInput) -> Blocked | None:
    """Run no Job while the Node is another slot's machine. A script might use the Node name to reach it."""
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


def flapping(inputs: GuardInput) -> Blocked | None:
    """Pause a slot that was shut down too often within the flapping window."""
    record = inputs.snapshot.shutdown_record
    until = record.flapping_until(inputs.snapshot.now, inputs.settings)
    if until is None or _has_begun(inputs):
        return None
    window = format_duration(timedelta(seconds=inputs.settings.flapping_window))
    message = (
        f"the machine was shut down too often ({len(record.start_times)} within {window}), so shutdowns are paused "
        f"until {format_time(until)}. Check what keeps claiming it or powering it on"
    )
    reason = events.POWER_FLAPPING
    return Blocked(reason, message, until, condition_type=SlotCondition.POWER_FLAPPING, warning=reason)


def attempts_exhausted(inputs: GuardInput) -> Blocked | None:
    """Pause after too many shutdown Jobs in a row have left the machine on."""
    slot, last_error = inputs.snapshot.slot, inputs.snapshot.shutdown_record.last_error
    attempt_or_retry_at = next_shutdown_attempt(inputs.snapshot, inputs.settings)
    if isinstance(attempt_or_retry_at, int):
        return None  # An attempt is left.
    if _has_begun(inputs):
        return None
    until = attempt_or_retry_at
    detail = f" ({last_error})" if last_error else ""
    suspect = "spec.shutdownPodSpec" if slot.spec.shutdown_pod_spec else "spec.power"
    message = (
        f"{inputs.settings.max_attempts} shutdown Jobs did not power off machine {slot.name}{detail}. Shutdowns are "
        f"paused until {format_time(until)}. Check {suspect} of the slot, or power off the machine manually"
    )
    reason = events.SHUTDOWN_ATTEMPT_LIMIT_REACHED
    return Blocked(reason, message, until, condition_type=SlotCondition.NEEDS_HUMAN, warning=reason)


def _has_begun(inputs: GuardInput) -> bool:
    """Return whether this shutdown was allowed earlier and has begun.

    The flapping and attempt counts may already include such a shutdown, and it must not be blocked by its own count.
    """
    return inputs.job is not None or can_reuse_sequence(inputs.snapshot)


_TURN_GUARDS: Final = frozenset({ups_unread, claim_not_admitted, locked, startup_throttled, device_cooling_down})
"""The guards that only make an operation wait for its turn. An unsuspended Job has had its turn."""

_SKIPPED_WHEN_SHED: Final = frozenset(
    {
        kept_on,
        adoptable,
        never_used,
        claim_failed_while_running,
        mass_failure,
        return_grace,
        flapping,
        attempts_exhausted,
    }
)
"""The guards that do not apply from UPS shedding until the pool resumes. The machine would lose power anyway."""

STARTUP_GUARDS: Final[tuple[Guard, ...]] = (
    reclaimed,
    invalid_slot,
    previous_controller,
    no_longer_requested,
    claim_expired,
    never_powers_on,
    frozen,
    ups_unread,
    already_running,
    power_cut,
    claim_not_admitted,
    schedule_closed,
    node_renamed,
    shared_device,
    api_denied,
    locked,
    startup_throttled,
    device_cooling_down,
)

SHUTDOWN_GUARDS: Final[tuple[Guard, ...]] = (
    reclaimed,
    invalid_slot,
    previous_controller,
    no_longer_requested,
    still_requested,
    frozen,
    ups_unread,
    kept_on,
    adoptable,
    never_used,
    powered_on_by_owner,
    recovering,
    claim_failed_while_running,
    mass_failure,
    return_grace,
    api_denied,
    never_booted,
    wrong_machine,
    shared_device,
    protected_node,
    flapping,
    attempts_exhausted,
    locked,
    device_cooling_down,
)
