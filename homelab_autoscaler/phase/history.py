"""Compute the status fields that record a slot's phase and its history.

Only this module produces `phase`, `claim`, `previousPhase`, `lastTransitionTime`, `recentTransitions`, the activation
counts, the last startup and shutdown times, the display status with its history, and `health`.

An *activation* is one boot of the machine. `recentTransitions` is a short list for display, and its length limit would
cap the number of activations. They are therefore counted in the separate `recentActivations` list.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, Protocol

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import (
    ClaimPhase,
    DisplayStatus,
    DisplayStatusChange,
    PowerState,
    SlotHealth,
    SlotPhase,
    SlotStatus,
    SlotTransition,
)

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.phase.input import ClaimInput

_PHASES_BEFORE_BOOT: Final = frozenset({SlotPhase.OFF, SlotPhase.PENDING})
_PHASES_AFTER_BOOT: Final = frozenset({SlotPhase.BOOTING, SlotPhase.READY})
_FAILED_BOOT_SHUTDOWN_TIME: Final = timedelta(hours=1)


class HistoryLimits(Protocol):
    """The size limits of a slot's history. `Settings` implements this protocol."""

    @property
    def max_transitions(self) -> int:
        """Maximum number of entries in `recentTransitions`."""

    @property
    def history_window(self) -> float:
        """Seconds for which transitions and activations are kept."""

    @property
    def max_activations(self) -> int:
        """Maximum number of timestamps in `recentActivations`."""


def record_phase(  # noqa: PLR0917 - all six arguments are required
    status: SlotStatus,
    phase: SlotPhase,
    at: datetime,
    claim: ClaimInput | None,
    reason: str,
    limits: HistoryLimits,
) -> JsonObject:
    """Return the status patch that records the slot's phase and active claim.

    An activation is counted when the phase changes from off or pending to booting. A direct change to ready counts too,
    because the operator may have been down during the boot. So does the boot of a reclaimed machine that was returned
    while off. A machine that becomes ready again after a cordon or an aborted drain was never off and is not counted.
    Neither is a startup that begins and fails between two status writes.

    Args:
        status: The slot's status as read. The caller must make the write conditional on it.
        phase: The phase derived from the decision table.
        at: The time of the change.
        claim: The owning claim, or None.
        reason: A one-word reason for the entry in `recentTransitions`, or "".
        limits: The size limits of the history.

    Returns:
        Merge patch fields under `status`, by their JSON names. Empty if nothing changes.
    """
    fields: JsonObject = {}
    claim_name = claim.name if claim and claim.phase.active else ""
    if claim_name != status.claim:
        fields["claim"] = claim_name or None
    if phase is status.phase:
        return fields
    cutoff = at - timedelta(seconds=limits.history_window)
    new_transition = SlotTransition(
        at=at, from_phase=status.phase, to=phase, claim=claim.name if claim else None, reason=reason or None
    )
    transitions = [transition for transition in status.recent_transitions if transition.at > cutoff]
    transitions.append(new_transition)
    fields |= {
        "phase": phase.value,
        "previousPhase": status.phase.value if status.phase else None,
        "lastTransitionTime": format_time(at),
        "recentTransitions": [transition.to_json() for transition in transitions[-limits.max_transitions :]],
    }
    if phase is SlotPhase.OFF and status.phase in {*_PHASES_AFTER_BOOT, SlotPhase.DRAINING}:
        fields["lastShutdownTime"] = format_time(at)
    activations = [activated_at for activated_at in status.recent_activations if activated_at > cutoff]
    if status.phase is None:
        fields["activationsLast24H"] = len(activations)  # Even if it is zero, so that the column is not empty.
    returned_while_off = status.phase is SlotPhase.RECLAIMED and status.power_state is PowerState.OFF
    # After a power-off that a device has confirmed, the next startup Job can begin before the Node shows the power-off.
    was_shutting_down = status.phase is SlotPhase.DRAINING and status.power_state is PowerState.ON
    is_restart = was_shutting_down and claim is not None and claim.phase is ClaimPhase.BOOTING
    # A machine that is powered on manually is in the phase draining until it has a claim.
    came_on_unclaimed = status.phase is SlotPhase.DRAINING and status.previous_phase is SlotPhase.OFF
    starts_first_boot = status.phase is None and claim is not None and claim.phase is ClaimPhase.BOOTING
    was_off = status.phase in _PHASES_BEFORE_BOOT or starts_first_boot or returned_while_off or came_on_unclaimed
    if phase in _PHASES_AFTER_BOOT and (was_off or is_restart):
        activations.append(at)
        fields["activationsTotal"] = status.activations_total + 1
    # A node can become ready several times after one boot. Only the first time ends the startup.
    last_startup = status.last_startup_time
    if phase is SlotPhase.READY and activations and not (last_startup and activations[-1] <= last_startup <= at):
        fields["lastStartupTime"] = format_time(at)
    return fields | _activation_fields(status, activations[-limits.max_activations :])


def record_display_status(
    status: SlotStatus, display_status: DisplayStatus, at: datetime, limits: HistoryLimits
) -> JsonObject:
    """Return the status patch that records the display status. It is empty if the display status is unchanged.

    Old entries are only dropped here, so that an idle slot needs no write. The last entry before the history window is
    kept, because it gives the status at the start of the window. See `record_phase` for the arguments.
    """
    if display_status is status.display_status:
        return {}
    cutoff = at - timedelta(seconds=limits.history_window)
    changes = [*status.display_status_history, DisplayStatusChange(at=at, to=display_status)]
    kept = [change for index, change in enumerate(changes[:-1]) if changes[index + 1].at > cutoff] + changes[-1:]
    return {
        "displayStatus": display_status.value,
        "displayStatusSince": format_time(at),
        # The status can change without the phase, so this list is longer than `recentTransitions`.
        "displayStatusHistory": [change.to_json() for change in kept[-2 * limits.max_transitions :]],
    }


def only_display_status(patch: JsonObject) -> JsonObject:
    """Return the part of a status patch that rewrites no list, which could have entries of an unknown format."""
    return {key: value for key, value in patch.items() if key in {"displayStatus", "displayStatusSince"}}


def record_health(status: SlotStatus, power: PowerState, *, is_power_unknown: bool) -> JsonObject:
    """Return the status patch that records the machine's health. It is empty if the health is unchanged."""
    if power is PowerState.ON:
        health = SlotHealth.HEALTHY
    else:
        health = SlotHealth.UNKNOWN if is_power_unknown else SlotHealth.OFFLINE
    return {} if health is status.health else {"health": health.value}


def expire_history(status: SlotStatus, now: datetime, limits: HistoryLimits) -> JsonObject:
    """Return the status patch that drops entries older than the history window. It may be empty."""
    cutoff = now - timedelta(seconds=limits.history_window)
    fields: JsonObject = {}
    transitions = [transition for transition in status.recent_transitions if transition.at > cutoff]
    if len(transitions) < len(status.recent_transitions):
        fields["recentTransitions"] = [transition.to_json() for transition in transitions]
    activations = [activated_at for activated_at in status.recent_activations if activated_at > cutoff]
    return fields | _activation_fields(status, activations)


def next_history_expiry(status: SlotStatus, limits: HistoryLimits) -> datetime | None:
    """Return when the oldest history entry expires, or None if there are no entries."""
    times = [transition.at for transition in status.recent_transitions] + status.recent_activations
    return min(times) + timedelta(seconds=limits.history_window) if times else None


def last_running_at(slot: Node, shutdown_ended_at: datetime | None = None) -> datetime | None:
    """Estimate when the machine was last on. For a machine that never was, return the creation of its slot.

    The shutdown after a failed boot does not count. The history then has only the last successful startup.
    `shutdown_ended_at` is the end of the latest shutdown Job, which the status may not show yet.
    """
    status, last = slot.status, slot.status.last_claim
    shutdown_at = max(filter(None, (status.last_shutdown_time, shutdown_ended_at)), default=None)
    times = [shutdown_at]
    if last is not None and last.finished_at is not None:
        if last.reached_ready:
            times.append(last.finished_at)
        elif shutdown_at and shutdown_at < last.finished_at + _FAILED_BOOT_SHUTDOWN_TIME:
            times = [status.last_startup_time]
    return max(filter(None, times), default=slot.metadata.creation_timestamp)


def has_booted_after(status: SlotStatus, at: datetime) -> bool:
    """Return whether the machine's last startup was later than this time."""
    return status.last_startup_time is not None and status.last_startup_time > at


def _activation_fields(status: SlotStatus, activations: list[datetime]) -> JsonObject:
    fields: JsonObject = {}
    if activations != status.recent_activations:
        fields["recentActivations"] = [format_time(activated_at) for activated_at in activations]
    if len(activations) != status.activations_last24_h:
        fields["activationsLast24H"] = len(activations)
    return fields
