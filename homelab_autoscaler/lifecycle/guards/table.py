"""The table of all guards, and the pure functions that evaluate it. The first guard that blocks decides.

docs/design/power-off.md is generated from this table.
"""

from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.guards import common, shutdown, startup, use
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_autoscaler.lifecycle.guards.base import Blocked, GuardInput


class Result(Enum):
    """What happens to an operation in a guard's situation, in the words of the docs."""

    UNTOUCHED = "No drain and no command"
    NO_COMMAND = "No command"
    RECLAIMED = "Drained, then reclaimed for its owner"
    WAITS = "Waits"
    WAITS_FOR_OFF = "Waits for `off`"
    WAITS_FOR_SHED_NODES = "Ignored. In a power cut, waits for the nodes that mount it and are being shut down"
    WAITS_FOR_DRAIN = "Waits, as the pool's `drain` specifies"
    DELETES_POD = "The pod is deleted"
    IGNORED = "Ignored"


STARTUP, SHUTDOWN = (Operation.START_NODE,), (Operation.SHUTDOWN_NODE,)
BOTH = STARTUP + SHUTDOWN
UNTOUCHED, NO_COMMAND, WAITS, IGNORED = Result.UNTOUCHED, Result.NO_COMMAND, Result.WAITS, Result.IGNORED


@dataclass(frozen=True, slots=True)
class Guard:
    """One row of `GUARDS`.

    Attributes:
        situation: When the row applies, for users.
        check: Returns why the operation may not proceed, or None. It has no side effects. It is None in the row that
            the drain carries out.
        ordinary: The result for a startup, or for a shutdown that is not forced.
        forced: The result with `--force`, a kill switch or a power cut. With `IGNORED`, the check does not run.
        operations: The operations that the guard applies to.
        stops_unsuspended_job: False if the guard only decides when an operation begins.
        is_internal: The row is part of every operation, so the docs and the slot's status leave it out.
    """

    situation: str
    check: Callable[[GuardInput], Blocked | None] | None
    ordinary: Result = WAITS
    forced: Result = WAITS
    operations: tuple[Operation, ...] = SHUTDOWN
    stops_unsuspended_job: bool = True
    is_internal: bool = False


# fmt: off
GUARDS: Final = (
    Guard("The machine is reclaimed",
          common.reclaimed, UNTOUCHED, UNTOUCHED, BOTH),
    Guard("The slot is invalid, or another project's controller for slots is running",
          common.invalid_slot, UNTOUCHED, UNTOUCHED, BOTH),
    Guard("The operator has not yet read the probe, the UPS or the pods",
          common.unobserved, WAITS, WAITS, BOTH, stops_unsuspended_job=False, is_internal=True),
    Guard("The decision table no longer requests the operation for this claim",
          common.no_longer_requested, NO_COMMAND, NO_COMMAND, BOTH, is_internal=True),
    Guard("The machine is requested, even before its next claim exists. A failed boot still gets one power cycle",
          shutdown.wanted, NO_COMMAND, IGNORED),
    Guard("The pool is frozen",
          common.frozen, UNTOUCHED, UNTOUCHED, BOTH),

    Guard("The machine is already running or booting",
          startup.already_running, operations=STARTUP),
    Guard("The UPS has not returned to `Mains`, or no request wakes the machine",
          startup.not_woken, operations=STARTUP),
    Guard("The claim's attempt limit and deadline have not been checked",
          startup.claim_not_admitted, operations=STARTUP, stops_unsuspended_job=False),
    Guard("The machine runs under another Node name, or its power device is shared",
          startup.machine_in_doubt, operations=STARTUP),
    Guard("A host in `spec.dependsOn` is not ready",
          startup.host_not_ready, operations=STARTUP, stops_unsuspended_job=False),

    Guard("The node is protected, or it is not certain which machine or power device this is",
          shutdown.protected_or_in_doubt, UNTOUCHED, UNTOUCHED),
    Guard("The machine has an owner, and runs a [boot without a claim](boots.md). If it has a "
          "claim, `off` or a kill switch powers it off instead",
          shutdown.owners_boot, Result.RECLAIMED, Result.RECLAIMED),
    Guard("The machine does not respond, and it is a host, is standalone, has an owner, was in use or has never "
          "booted. This row also applies if no shutdown method is configured",
          shutdown.unreachable, NO_COMMAND, NO_COMMAND),
    Guard("A standalone machine has no activity check, or the startup settings have changed since the power test",
          use.left_on, Result.WAITS_FOR_OFF, IGNORED),
    Guard("The pool is recovering from a power cut",
          shutdown.recovering, WAITS, IGNORED),
    Guard("A grace period is active: for a new slot, after a boot without a claim, or after `return`",
          shutdown.waiting_time, WAITS, IGNORED),
    Guard("A dependent is running, or [has just stopped responding](standalone-machines.md)",
          use.dependent_running, WAITS, WAITS),
    Guard("The check of a standalone machine or a host reports a guest, even one without a slot",
          use.guest_running, WAITS, WAITS),
    Guard("A host's check fails, or the host has no check",
          use.guests_unknown, WAITS, WAITS),
    Guard("The check reports any other use or fails, or a program inhibits the shutdown",
          use.in_use, WAITS, IGNORED),
    Guard("A pod mounts a share of the machine",
          use.mounted, WAITS, Result.WAITS_FOR_SHED_NODES),
    Guard("A pod cannot be evicted, or has data in an `emptyDir`",
          None, Result.WAITS_FOR_DRAIN, Result.DELETES_POD),
    Guard("Many machines of the pool stopped responding together. This row also applies after too many recent or "
          "failed shutdowns, and if the machine restarted immediately after each of its last two shutdowns",
          shutdown.too_many_failures, WAITS, IGNORED),

    Guard("The last shutdown Job sent no command, and its retry backoff has not expired",
          shutdown.retry_backoff, WAITS, WAITS, stops_unsuspended_job=False),
    Guard("Another process holds the slot's lock",
          common.locked, WAITS, WAITS, BOTH, stops_unsuspended_job=False),
    Guard("The boot limit of the machine's circuit is reached",
          startup.startup_throttled, operations=STARTUP, stops_unsuspended_job=False),
    Guard("Another Job has just used the power device",
          common.device_cooling_down, WAITS, WAITS, BOTH, stops_unsuspended_job=False, is_internal=True),
    Guard("The activity check has no recent answer",
          use.unchecked, WAITS, IGNORED, is_internal=True),
)
# fmt: on


def first_blocker(inputs: GuardInput) -> Blocked | None:
    """Return the result of the first guard that blocks the next step of the operation, or None if it may proceed."""
    return next((blocked for blocked in all_blockers(inputs) if not blocked.allows_drain), None)


def all_blockers(inputs: GuardInput, only: Callable[[Guard], bool] = lambda _: True) -> Iterator[Blocked]:
    """Yield the result of each guard that blocks the operation, out of those that `only` selects."""
    for guard in filter(only, GUARDS):
        is_skipped = (
            inputs.operation not in guard.operations
            or (inputs.is_job_unsuspended and not guard.stops_unsuspended_job)
            or (guard.forced is IGNORED and inputs.snapshot.is_forced_off)
        )
        if guard.check and not is_skipped and (blocked := guard.check(inputs)):
            yield blocked


def forbids_forced_drain(inputs: GuardInput) -> bool:
    """Return whether even a forced shutdown does not begin. A power cut then leaves the machine's claim alone."""
    return any(all_blockers(inputs, lambda guard: guard.forced in {UNTOUCHED, Result.RECLAIMED}))


def blocks_repeated_startup(inputs: GuardInput) -> bool:
    """Return whether a guard forbids repeating a harmless startup. Such a startup cannot disturb a boot."""
    skipped = (common.no_longer_requested, startup.already_running)
    return any(all_blockers(inputs, lambda guard: guard.check not in skipped))
