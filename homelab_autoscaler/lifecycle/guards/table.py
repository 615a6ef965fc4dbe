"""The table of all guards, and the pure functions that evaluate it. The first guard that blocks decides."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.guards import common, hosts, mounts, shutdown, standalone, startup
from homelab_autoscaler.lifecycle.guards.base import Alternative, Blocked, GuardInput
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator


class WhenShed(Enum):
    """What a guard does while a power cut keeps its pool off (UPS shedding)."""

    APPLIES = "applies"
    SKIPPED = "skipped"
    """The guard does not apply, because the machine would lose power anyway."""
    KEEPS_CLAIM = "keeps the claim"
    """The guard applies. A machine that it keeps on also keeps its claim, which shedding would otherwise release."""


@dataclass(frozen=True, slots=True)
class Guard:
    """One row of `GUARDS`.

    Attributes:
        check: Returns why the operation may not proceed, or None. It has no side effects.
        operations: The operations that the guard applies to.
        when_shed: What the guard does while the pool is shed.
        stops_unsuspended_job: False if the guard only decides when an operation begins.
        alternative: What the slot controller does instead of the shutdown if this guard is the first to block.
    """

    check: Callable[[GuardInput], Blocked | None]
    operations: tuple[Operation, ...]
    when_shed: WhenShed = WhenShed.APPLIES
    stops_unsuspended_job: bool = True
    alternative: Alternative | None = None


STARTUP, SHUTDOWN = (Operation.START_NODE,), (Operation.SHUTDOWN_NODE,)
BOTH = STARTUP + SHUTDOWN
SKIPPED, KEEPS_CLAIM = WhenShed.SKIPPED, WhenShed.KEEPS_CLAIM

GUARDS: Final = (
    Guard(common.reclaimed, BOTH, when_shed=KEEPS_CLAIM),
    Guard(common.invalid_slot, BOTH, when_shed=KEEPS_CLAIM),
    Guard(common.previous_controller, BOTH, when_shed=KEEPS_CLAIM),
    Guard(standalone.unprobed, BOTH, stops_unsuspended_job=False),
    Guard(common.no_longer_requested, BOTH),
    Guard(shutdown.still_requested, SHUTDOWN),
    Guard(common.frozen, BOTH, when_shed=KEEPS_CLAIM),
    Guard(common.ups_unread, BOTH, stops_unsuspended_job=False),
    Guard(startup.already_running, STARTUP),
    Guard(startup.power_cut, STARTUP),
    Guard(startup.not_woken, STARTUP),
    Guard(startup.claim_not_admitted, STARTUP, stops_unsuspended_job=False),
    Guard(startup.node_renamed, STARTUP),
    Guard(startup.earlier_boot, STARTUP, stops_unsuspended_job=False),
    Guard(hosts.host_not_ready, STARTUP, stops_unsuspended_job=False),
    Guard(shutdown.kept_on, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.adoptable, SHUTDOWN, when_shed=SKIPPED, alternative=Alternative.ADOPT),
    Guard(standalone.left_on, SHUTDOWN),
    Guard(shutdown.never_used, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.undrainable_for_owner, SHUTDOWN, when_shed=KEEPS_CLAIM),
    Guard(shutdown.powered_on_by_owner, SHUTDOWN, when_shed=KEEPS_CLAIM, alternative=Alternative.LEAVE_TO_OWNER),
    Guard(shutdown.kubelet_missing, SHUTDOWN),
    Guard(shutdown.unreachable_after_use, SHUTDOWN),
    Guard(shutdown.recovering, SHUTDOWN),
    Guard(shutdown.unseen_boot, SHUTDOWN),
    Guard(shutdown.mass_failure, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.return_grace, SHUTDOWN, when_shed=SKIPPED),
    Guard(common.api_denied, BOTH),
    Guard(shutdown.never_booted, SHUTDOWN),
    Guard(shutdown.wrong_machine, SHUTDOWN, when_shed=KEEPS_CLAIM),
    Guard(common.shared_device, BOTH, when_shed=KEEPS_CLAIM),
    Guard(shutdown.protected_node, SHUTDOWN, when_shed=KEEPS_CLAIM),
    Guard(standalone.address_of_node, SHUTDOWN, when_shed=KEEPS_CLAIM),
    Guard(hosts.dependent_running, SHUTDOWN),
    Guard(mounts.mounted, SHUTDOWN),
    Guard(shutdown.in_use, SHUTDOWN),
    Guard(shutdown.retry_backoff, SHUTDOWN, stops_unsuspended_job=False),
    Guard(shutdown.keeps_restarting, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.flapping, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.attempts_exhausted, SHUTDOWN, when_shed=SKIPPED),
    Guard(shutdown.pods_unread, SHUTDOWN, stops_unsuspended_job=False),
    Guard(common.locked, BOTH, stops_unsuspended_job=False),
    Guard(startup.startup_throttled, STARTUP, stops_unsuspended_job=False),
    Guard(common.device_cooling_down, BOTH, stops_unsuspended_job=False),
    Guard(shutdown.activity_unchecked, SHUTDOWN),
)


def first_blocker(inputs: GuardInput) -> Blocked | None:
    """Return the result of the first guard that blocks the operation, or None if it may proceed."""
    return next(all_blockers(inputs), None)


def all_blockers(inputs: GuardInput, *, assume_due: bool = False) -> Iterator[Blocked]:
    """Yield the result of each guard that blocks. `assume_due` is for predictions of an operation that is not due."""
    is_unsuspended = inputs.job is not None and not inputs.job.suspended
    for guard in GUARDS:
        is_skipped = (
            inputs.operation not in guard.operations
            or (is_unsuspended and not guard.stops_unsuspended_job)
            or (guard.when_shed is SKIPPED and inputs.snapshot.is_shed)
            or (assume_due and guard.check is common.no_longer_requested)
        )
        if not is_skipped and (blocked := guard.check(inputs)):
            yield replace(blocked, alternative=guard.alternative)


def keeps_claim_when_shed(inputs: GuardInput) -> bool:
    """Return whether a guard keeps the machine on, with its claim, although its pool is shed."""
    return any(guard.check(inputs) for guard in GUARDS if guard.when_shed is KEEPS_CLAIM)


def blocks_repeated_startup(inputs: GuardInput) -> bool:
    """Return whether a guard forbids repeating a harmless startup. Such a startup cannot disturb a boot."""
    skipped = (common.no_longer_requested, startup.already_running, startup.earlier_boot)
    checks = (guard.check for guard in GUARDS if Operation.START_NODE in guard.operations)
    return any(check(inputs) for check in checks if check not in skipped)
