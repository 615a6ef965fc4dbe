"""The state machine of a pool's UPS, as pure functions. See docs/use-cases/power-cut.md."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import UpsState, UpsStatus
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.future_times import rewound_fields
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.ups.reading import ReadFailure

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Ups
    from homelab_autoscaler.runtime import ClockJump
    from homelab_autoscaler.ups.reading import Reading

_FULL: Final = 100
_CHARGE_STEP: Final = 5
"""On mains power, a smaller change of the charge is not worth a status write."""
_DISCHARGED: Final = 50
"""Below this charge, a discharge on mains power is taken for a power cut, unless `shedBelowCharge` is set."""
_REBOUND: Final = 10
"""A charge that is estimated from the voltage rises when the load is shed. That must not end the power cut."""
_CHARGED: Final = 95
_STUCK_AFTER: Final = timedelta(minutes=30)
"""How long a charged UPS on mains power has to report a low battery before that flag counts as stuck."""
_SHED_STATES: Final = frozenset({UpsState.SHEDDING, UpsState.RECOVERING})


def next_status(
    group: Group,
    result: Reading | ReadFailure,
    now: datetime,
    *,
    has_lost_machine: bool = False,
    jump: ClockJump | None = None,
) -> UpsStatus:
    """Return the `status.ups` that follows from the latest result. The Group must have `spec.ups`.

    `has_lost_machine` means that a machine of the pool may have lost power while the pool was on battery.
    `jump` is the latest jump of the clock.
    """
    spec, now = group.spec.ups, now.replace(microsecond=0)
    assert spec is not None
    status = group.status.ups or UpsStatus()
    status = status.model_copy(update={"since": status.since or now} | rewound_fields(status, now))
    if jump and jump.skipped_since(status.since) and (sheds_at(spec, status) or resumes_at(spec, status)):
        status = status.model_copy(update={"since": jump.after})
    if isinstance(result, ReadFailure):
        status = status.model_copy(
            update={"unreachable_since": status.unreachable_since or now, "low_while_charged_since": None}
        )
        if _is_resume_requested(group):
            return _enter(status, UpsState.UNKNOWN, now)
        return _enter(status, UpsState.SHEDDING, now) if _has_passed(sheds_at(spec, status), now) else status
    result = replace(result, on_battery=_is_on_battery(spec, status.state, result))
    # The battery may have run out while the operator was down. The pool then has to recover as if it had been shed.
    if _has_passed(sheds_at(spec, status), now) or (has_lost_machine and not result.on_battery):
        status = _enter(status, UpsState.SHEDDING, now)
    status = _enter(status, _state_for(spec, status.state, result), now)
    is_suspect = status.state is UpsState.RECOVERING and result.low_battery and (result.charge or 0) >= _CHARGED
    low_since = (status.low_while_charged_since or now) if is_suspect else None
    status = status.model_copy(update={"low_while_charged_since": low_since})
    if _has_passed(sheds_at(spec, status), now):
        status = _enter(status, UpsState.SHEDDING, now)
    elif _has_passed(resumes_at(spec, status), now) and _is_charged(spec, status, result):
        status = _enter(status, UpsState.MAINS, now)
    charge = _charge_to_store(group.status.ups, status.state, result.charge)
    return status.model_copy(update={"charge": charge, "unreachable_since": None})


def sheds_at(spec: Ups, status: UpsStatus) -> datetime | None:
    """Return when a pool on battery is shed at the latest, or None in any other state."""
    return status.since + spec.shed_after if status.state is UpsState.ON_BATTERY and status.since else None


def resumes_at(spec: Ups, status: UpsStatus) -> datetime | None:
    """Return when a recovering pool resumes at the earliest, or None in any other state."""
    if status.state is not UpsState.RECOVERING or status.since is None:
        return None
    at, low_since = status.since + spec.resume_after, status.low_while_charged_since
    return max(at, low_since + _STUCK_AFTER) if low_since else at


def resume_annotation(group: Group) -> dict[str, str] | None:
    """Return the Group annotation that ends the power cut, or None unless there is one and the UPS is unreachable.

    The value identifies this loss of contact, so an annotation that is left behind has no effect on a later one.
    """
    since = group.status.ups.unreachable_since if group.status.ups and find_power_cut(group) else None
    return {names.ANNOTATION_UPS_RESUME: format_time(since)} if since else None


def _is_resume_requested(group: Group) -> bool:
    requested = annotation_values.read_time(group.metadata.annotations.get(names.ANNOTATION_UPS_RESUME))
    return requested is not None and group.status.ups is not None and requested == group.status.ups.unreachable_since


def _state_for(spec: Ups, previous: UpsState, reading: Reading) -> UpsState:
    """Return the state that the reading causes, without the timers."""
    was_shed = previous in _SHED_STATES
    if reading.forced_shutdown:
        return UpsState.SHEDDING
    if not reading.on_battery:
        return UpsState.RECOVERING if was_shed else UpsState.MAINS
    is_low = reading.low_battery or _is_below(reading.charge, spec.shed_below_charge)
    return UpsState.SHEDDING if was_shed or is_low else UpsState.ON_BATTERY


def _is_on_battery(spec: Ups, previous: UpsState, reading: Reading) -> bool:
    """Return whether mains power has failed. `OL DISCHRG` is ambiguous, so the charge decides.

    See https://github.com/networkupstools/nut/pull/811 and https://github.com/networkupstools/nut/issues/1970.
    """
    threshold = spec.shed_below_charge or _DISCHARGED
    if reading.low_battery:  # The UPS may turn off before it reaches a very low `shedBelowCharge`.
        threshold = max(threshold, _DISCHARGED)
    if previous in {UpsState.ON_BATTERY, UpsState.SHEDDING}:
        threshold = max(threshold, min(threshold + _REBOUND, _CHARGED))
    return reading.on_battery or (reading.discharging and _is_below(reading.charge, threshold))


def _is_charged(spec: Ups, status: UpsStatus, reading: Reading) -> bool:
    is_low = reading.low_battery and status.low_while_charged_since is None  # Otherwise `resumes_at` has the wait.
    return not is_low and not _is_below(reading.charge, spec.resume_above_charge)


def _is_below(charge: int | None, threshold: int | None) -> bool:
    return charge is not None and threshold is not None and charge < threshold


def _has_passed(at: datetime | None, now: datetime) -> bool:
    return at is not None and now >= at


def _enter(status: UpsStatus, state: UpsState, now: datetime) -> UpsStatus:
    if status.state is state:
        return status
    resumed_at = None if state in _SHED_STATES else now if status.state in _SHED_STATES else status.resumed_at
    return status.model_copy(
        update={"state": state, "since": now, "resumed_at": resumed_at, "low_while_charged_since": None}
    )


def _charge_to_store(stored: UpsStatus | None, state: UpsState, charge: int | None) -> int | None:
    if stored is None or stored.charge is None or charge is None or {state, stored.state} != {UpsState.MAINS}:
        return charge
    return charge if charge == _FULL or abs(charge - stored.charge) >= _CHARGE_STEP else stored.charge
