"""The ordered list of guards for each operation, and the functions that evaluate it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from homelab_autoscaler.lifecycle.guards import common, shutdown, startup
from homelab_autoscaler.lifecycle.guards.base import Blocked, GuardInput
from homelab_autoscaler.phase import Operation

Guard = Callable[[GuardInput], Blocked | None]

STARTUP_GUARDS: Final[tuple[Guard, ...]] = (
    common.reclaimed,
    common.invalid_slot,
    common.previous_controller,
    common.no_longer_requested,
    startup.claim_expired,
    startup.never_powers_on,
    common.frozen,
    common.ups_unread,
    startup.already_running,
    startup.power_cut,
    startup.claim_not_admitted,
    startup.schedule_closed,
    startup.node_renamed,
    common.shared_device,
    common.api_denied,
    common.locked,
    startup.startup_throttled,
    common.device_cooling_down,
)

SHUTDOWN_GUARDS: Final[tuple[Guard, ...]] = (
    common.reclaimed,
    common.invalid_slot,
    common.previous_controller,
    common.no_longer_requested,
    shutdown.still_requested,
    common.frozen,
    common.ups_unread,
    shutdown.kept_on,
    shutdown.adoptable,
    shutdown.never_used,
    shutdown.powered_on_by_owner,
    shutdown.recovering,
    shutdown.claim_failed_while_running,
    shutdown.mass_failure,
    shutdown.return_grace,
    common.api_denied,
    shutdown.never_booted,
    shutdown.wrong_machine,
    common.shared_device,
    shutdown.protected_node,
    shutdown.flapping,
    shutdown.attempts_exhausted,
    common.locked,
    common.device_cooling_down,
)

_SKIPPED_WHEN_UNSUSPENDED: Final = frozenset(
    {
        common.ups_unread,
        startup.claim_not_admitted,
        common.locked,
        startup.startup_throttled,
        common.device_cooling_down,
    }
)
"""The guards that only decide when an operation begins. They do not stop a Job that is already unsuspended."""

_SKIPPED_WHEN_SHED: Final = frozenset(
    {
        shutdown.kept_on,
        shutdown.adoptable,
        shutdown.never_used,
        shutdown.claim_failed_while_running,
        shutdown.mass_failure,
        shutdown.return_grace,
        shutdown.flapping,
        shutdown.attempts_exhausted,
    }
)
"""The guards that do not apply from UPS shedding until the pool resumes. The machine would lose power anyway."""

KEEP_CLAIM_WHEN_SHED: Final = (
    common.reclaimed,
    common.invalid_slot,
    common.previous_controller,
    common.frozen,
    shutdown.powered_on_by_owner,
    shutdown.wrong_machine,
    common.shared_device,
    shutdown.protected_node,
)
"""UPS shedding does not release every claim. A machine that one of these guards keeps on also keeps its claim."""


def first_blocker(inputs: GuardInput) -> Blocked | None:
    """Return the result of the first guard that blocks the operation, or None if it may proceed."""
    return next(all_blockers(inputs), None)


def all_blockers(inputs: GuardInput) -> Iterator[Blocked]:
    """Yield the result of each guard that blocks the operation, in order."""
    guards = STARTUP_GUARDS if inputs.operation is Operation.START_NODE else SHUTDOWN_GUARDS
    if inputs.job is not None and not inputs.job.suspended:
        guards = tuple(guard for guard in guards if guard not in _SKIPPED_WHEN_UNSUSPENDED)
    if inputs.snapshot.is_shed:
        guards = tuple(guard for guard in guards if guard not in _SKIPPED_WHEN_SHED)
    return (blocked for guard in guards if (blocked := guard(inputs)))
