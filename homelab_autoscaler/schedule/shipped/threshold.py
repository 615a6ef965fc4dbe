"""Turns the value of a PrometheusSpotSchedule's query into its answer. All functions are pure."""

import re
from decimal import Decimal
from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.schema import DECIMAL_PATTERN
from homelab_api.spotschedules.v1alpha1 import Direction, ScheduleProviderReason
from homelab_autoscaler.schedule.shipped.answer import Answer
from homelab_autoscaler.schedule.validation import Blocks, FieldError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.spotschedules.v1alpha1 import PrometheusSpotScheduleSpec, ScheduleProviderStatus


def find_spec_error(spec: PrometheusSpotScheduleSpec) -> str:
    """Return why a spec cannot be evaluated, or "". Only another version of the CRD accepts such a spec."""
    if spec.unsupported_reason:
        return spec.unsupported_reason
    for field, text in (("spec.threshold", spec.threshold), ("spec.hysteresis", spec.hysteresis)):
        if not re.fullmatch(DECIMAL_PATTERN, text):
            return str(FieldError(field, text, 'use a value such as "0.15"', Blocks.SCHEDULE, "is not a number"))
    return ""


def evaluate_value(
    spec: PrometheusSpotScheduleSpec, status: ScheduleProviderStatus, value: float, now: datetime
) -> tuple[Answer, datetime | None]:
    """Return the answer for a value. If a minimum on or off time delays a change, also return when that time ends.

    All state comes from `status`, so it survives a restart. The message omits the value, so that a new value alone
    does not change the status.
    """
    was_active = bool(status.active)
    margin = abs(Decimal(spec.hysteresis)) if was_active else Decimal()
    if spec.active_when is Direction.ABOVE:
        limit = Decimal(spec.threshold) - margin
        is_met = value > float(limit)
    else:
        limit = Decimal(spec.threshold) + margin
        is_met = value < float(limit)
    if is_met != was_active and status.last_transition_time is not None:
        field, minimum = ("minOnTime", spec.min_on_time) if was_active else ("minOffTime", spec.min_off_time)
        delayed_until = min(status.last_transition_time, now) + minimum
        if now < delayed_until:
            message = f"spec.{field} delays the next change until {format_time(delayed_until.replace(microsecond=0))}"
            return Answer(was_active, ScheduleProviderReason.MINIMUM_TIME, message), delayed_until
    side = spec.active_when.lower()
    if is_met:
        message = f"the value has been {side} {spec.threshold}, with a hysteresis of {spec.hysteresis}"
        return Answer(active=True, reason=ScheduleProviderReason.THRESHOLD_MET, message=message), None
    message = f"the value is not {side} {spec.threshold}"
    return Answer(active=False, reason=ScheduleProviderReason.THRESHOLD_NOT_MET, message=message), None
