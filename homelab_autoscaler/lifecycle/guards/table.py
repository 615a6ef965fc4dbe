"""The table of all guards, and the pure functions that evaluate it. The first guard that blocks decides.

A guard's function only says whether its situation applies. Its row decides what follows. docs/design/power-off.md is
generated from this table.
"""

from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.guards import apps, common, shutdown, startup, use
from homelab_autoscaler.lifecycle.guards.base import Effect
from homelab_autoscaler.lifecycle.rules import left_on
from homelab_autoscaler.lifecycle.rules.activity import must_pods_leave
from homelab_autoscaler.lifecycle.rules.attempts import can_reuse_sequence
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_autoscaler.lifecycle.guards.base import Blocked, Delay, GuardInput


class Result(Enum):
    """What happens to an operation in a guard's situation, in the words of the docs. See `_find_effect`."""

    UNTOUCHED = "No drain and no command"
    FROZEN = "Stays as it is"
    CANCELLED = "No command. A drain is undone"
    PAUSED = "Pauses"
    WAITS = "Waits"
    WAITS_IN_SERVICE = "Waits in service"
    WAITS_FOR_ANSWER = "Waits for the answer"
    WAITS_FOR_APPS = "Stops the apps, and waits"
    LEFT_DRAINED = "Drained, and left on"
    RECLAIMED = "Drained, then reclaimed for its owner"
    IGNORED = "Ignored"


UNTOUCHED, FROZEN, CANCELLED, PAUSED, WAITS, IN_SERVICE, FOR_ANSWER, FOR_APPS, LEFT_DRAINED, RECLAIMED, IGNORED = Result
STARTUP, SHUTDOWN = (Operation.START_NODE,), (Operation.SHUTDOWN_NODE,)
BOTH = STARTUP + SHUTDOWN


@dataclass(frozen=True, slots=True)
class Guard:
    """One row of `GUARDS`.

    Attributes:
        situation: When the row applies, for users.
        check: Returns why the operation may not proceed, or None. It has no side effects.
        ordinary: The result for a startup, or for a shutdown that is not forced.
        forced: The result for a shutdown with `--force`, a kill switch or a power cut.
        operations: The operations that the guard applies to.
        stops_unsuspended_job: False if the guard only decides when an operation begins.
        stops_repeat: False if a wake Job ignores the guard.
        is_internal: The row is part of every operation, so the docs and the slot's status leave it out.
    """

    situation: str
    check: Callable[[GuardInput], Delay | None]
    ordinary: Result = WAITS
    forced: Result = WAITS
    operations: tuple[Operation, ...] = SHUTDOWN
    stops_unsuspended_job: bool = True
    stops_repeat: bool = True
    is_internal: bool = False

    def result_for(self, inputs: GuardInput) -> Result:
        """Return what happens if the situation applies. With `IGNORED`, the check does not run."""
        if inputs.operation not in self.operations:
            return IGNORED
        if (inputs.is_job_unsuspended and not self.stops_unsuspended_job) or (
            inputs.is_repeat and not self.stops_repeat
        ):
            return IGNORED
        is_forced = inputs.operation is Operation.SHUTDOWN_NODE and inputs.snapshot.is_forced_off
        return self.forced if is_forced else self.ordinary


# fmt: off
GUARDS: Final = (
    Guard("The machine is reclaimed",
          common.reclaimed, UNTOUCHED, UNTOUCHED, BOTH),
    Guard("The slot is invalid",
          common.invalid_slot, UNTOUCHED, UNTOUCHED, BOTH),
    Guard("Another project's controller for slots is running",
          common.other_controller, FROZEN, FROZEN, BOTH),
    Guard("The operator has not yet read the probe, the UPS or the pods, or stored a new boot",
          common.unobserved, PAUSED, PAUSED, BOTH, stops_unsuspended_job=False, is_internal=True),
    Guard("The decision table no longer requests the operation for this claim",
          common.no_longer_requested, CANCELLED, CANCELLED, BOTH, stops_repeat=False, is_internal=True),
    Guard("The machine is requested, even before its next claim exists",
          shutdown.still_requested, WAITS, IGNORED),
    Guard("The machine is about to be adopted",
          shutdown.adopting, WAITS, IGNORED),
    Guard("The pool is frozen",
          common.frozen, FROZEN, FROZEN, BOTH),

    Guard("The machine is already running",
          startup.already_running, operations=STARTUP, stops_repeat=False),
    Guard("An earlier claim's boot is under way",
          startup.earlier_startup, operations=STARTUP, stops_unsuspended_job=False, stops_repeat=False),
    Guard("The UPS has not returned to `Mains`, or no request wakes the machine",
          startup.not_woken, operations=STARTUP),
    Guard("The claim's attempt limit and deadline have not been checked",
          startup.claim_not_admitted, PAUSED, operations=STARTUP, stops_unsuspended_job=False),
    Guard("The machine runs under another node name",
          startup.renamed_node, operations=STARTUP),

    Guard("The machine runs under another node name",
          use.left_on(left_on.renamed_node), UNTOUCHED, UNTOUCHED),
    Guard("The node is another slot's machine",
          shutdown.wrong_machine, UNTOUCHED, UNTOUCHED),
    Guard("The power device could switch another machine",
          common.shared_device, UNTOUCHED, UNTOUCHED, BOTH),
    Guard("The node is protected",
          shutdown.protected_node, UNTOUCHED, UNTOUCHED),
    Guard("The address of a standalone machine belongs to a node",
          shutdown.address_of_node, UNTOUCHED, UNTOUCHED),
    Guard("A host in `spec.dependsOn` is not ready",
          startup.host_not_ready, operations=STARTUP, stops_unsuspended_job=False),

    Guard("The machine has no shutdown method",
          use.left_on(left_on.no_shutdown_method), CANCELLED, CANCELLED),
    Guard("The machine does not respond",
          shutdown.silent, CANCELLED, IGNORED),
    Guard("The machine does not respond, and the force [does not apply](boots.md#silent-machines)",
          shutdown.silent_despite_force, IGNORED, CANCELLED),
    Guard("The startup settings have changed since the power test, and the mode is not `off`",
          use.left_on(left_on.untested_startup), CANCELLED, IGNORED),
    Guard("A standalone machine has no check, and the mode is not `off`",
          use.left_on(left_on.standalone_without_check), CANCELLED, IGNORED),
    Guard("The slot is less than a minute old",
          shutdown.never_used, WAITS, IGNORED),
    Guard("The machine has an owner, and an [outside boot](boots.md#who-booted-it) has not been reclaimed yet",
          shutdown.powered_on_by_owner, RECLAIMED, RECLAIMED),
    Guard("The pool is recovering from a power cut",
          shutdown.recovering, CANCELLED, IGNORED),
    Guard("The owner has returned the machine within the last ten minutes",
          shutdown.return_grace, WAITS, IGNORED),

    Guard("A dependent is running, or [may be](standalone-machines.md)",
          use.dependent_running, CANCELLED, CANCELLED),
    Guard("A host has no check",
          use.left_on(left_on.host_without_check), CANCELLED, CANCELLED),
    Guard("The machine has an owner and no check, and the mode is not `off`",
          use.left_on(left_on.owner_without_check), LEFT_DRAINED, IGNORED),
    Guard("The check of a standalone machine or a host reports a guest, even one without a slot",
          use.guest_running, IN_SERVICE, IN_SERVICE),
    Guard("A host's check fails",
          use.guests_unknown, IN_SERVICE, IN_SERVICE),
    Guard("The check reports any other use or fails, or a program inhibits the shutdown",
          use.in_use, IN_SERVICE, IGNORED),
    Guard("The machine has a check, and has booted within the idle timeout",
          shutdown.boot_grace, IN_SERVICE, IGNORED),
    Guard("A power-off was cancelled within the idle timeout, after it had stopped the machine's apps",
          apps.apps_restarted, IN_SERVICE, IGNORED),
    Guard("A pod mounts a share of the machine",
          use.mounted, IN_SERVICE, IGNORED),
    Guard("In a power cut, a node that mounts a share of the machine is being shut down",
          use.mounted_by_shed_node, IGNORED, IN_SERVICE),

    Guard("Many machines of the pool stopped responding together",
          shutdown.mass_failure, WAITS, IGNORED),
    Guard("The machine has [restarted](boots.md#restarts) after each of its last shutdowns",
          shutdown.keeps_restarting, IN_SERVICE, IGNORED),
    Guard("In a power cut, the machine keeps restarting",
          shutdown.restarts_in_power_cut, IGNORED, IN_SERVICE),
    Guard("The machine was shut down too often",
          shutdown.flapping, WAITS, IGNORED),
    Guard("Too many shutdown Jobs in a row have left the machine on",
          shutdown.attempts_exhausted, WAITS, IGNORED),
    Guard("The last shutdown Job sent no command, and its retry backoff has not expired",
          shutdown.retry_backoff, WAITS, WAITS, stops_unsuspended_job=False),

    Guard("Another process holds the slot's lock",
          common.locked, PAUSED, PAUSED, BOTH, stops_unsuspended_job=False),
    Guard("The machine has not been off for its `spec.minOffTime`",
          startup.just_powered_off, operations=STARTUP, stops_unsuspended_job=False),
    Guard("The boot limit of the machine's circuit is reached",
          startup.startup_throttled, operations=STARTUP, stops_unsuspended_job=False),
    Guard("Another Job has just used the power device",
          common.device_cooling_down, PAUSED, PAUSED, BOTH, stops_unsuspended_job=False, is_internal=True),
    Guard("An app that [follows the machine](following-apps.md) is running, or has only just stopped",
          apps.apps_running, FOR_APPS, IGNORED),
    Guard("In a power cut, such an app is running, and `ups.drainTimeout` has not passed",
          apps.apps_running_in_power_cut, IGNORED, FOR_APPS),
    Guard("The activity check has no recent answer",
          use.unchecked, FOR_ANSWER, IGNORED, is_internal=True),
    Guard("The kubelet has sent no heartbeat in the last seconds",
          shutdown.outdated_heartbeat, PAUSED, IGNORED, stops_unsuspended_job=False, is_internal=True),
)
# fmt: on

_FIXED_EFFECTS: Final = {
    UNTOUCHED: Effect.CANCEL,
    CANCELLED: Effect.CANCEL,
    FROZEN: Effect.PAUSE,
    PAUSED: Effect.PAUSE,
    WAITS: Effect.DELAY,
}


def _find_effect(result: Result, inputs: GuardInput) -> Effect:
    """Return what a result does now. A node that waits in service accepts pods, unless no pod could keep it on."""
    if result in _FIXED_EFFECTS:
        return _FIXED_EFFECTS[result]
    snapshot = inputs.snapshot
    must_drain = must_pods_leave(snapshot, inputs.operator)
    if result is IN_SERVICE and snapshot.is_running and not (must_drain and snapshot.node):
        return Effect.CANCEL
    if inputs.job is not None:
        return Effect.DELAY  # The Job has to go first.
    if result in {LEFT_DRAINED, RECLAIMED}:
        return Effect.DRAIN_AND_LEAVE if result is LEFT_DRAINED else Effect.DRAIN_AND_RECLAIM
    has_begun = result in {FOR_ANSWER, FOR_APPS} and can_reuse_sequence(snapshot)
    return Effect.DRAIN_AND_WAIT if must_drain or has_begun else Effect.DELAY


def first_blocker(inputs: GuardInput) -> Blocked | None:
    """Return the result of the first guard that blocks the next step of the operation, or None if it may proceed."""
    return next((blocked for blocked in all_blockers(inputs) if blocked.effect is not Effect.DRAIN_AND_WAIT), None)


def all_blockers(inputs: GuardInput, only: Callable[[Guard], bool] = lambda _: True) -> Iterator[Blocked]:
    """Yield the result of each guard that blocks the operation, out of those that `only` selects."""
    return (delay.with_effect(_find_effect(result, inputs)) for result, delay in all_objections(inputs, only))


def all_objections(
    inputs: GuardInput, only: Callable[[Guard], bool] = lambda _: True
) -> Iterator[tuple[Result, Delay]]:
    """Like `all_blockers`, but yield each guard's column of the table instead of its effect on work that has begun."""
    for guard in filter(only, GUARDS):
        result = guard.result_for(inputs)
        if result is not IGNORED and (delay := guard.check(inputs)):
            yield result, delay


def forbids_forced_drain(inputs: GuardInput) -> bool:
    """Return whether even a forced shutdown does not begin. A power cut then leaves the machine's claim alone."""
    return any(all_blockers(inputs, lambda guard: guard.forced in {UNTOUCHED, FROZEN, RECLAIMED}))
