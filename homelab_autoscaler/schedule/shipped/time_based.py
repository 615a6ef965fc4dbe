"""Evaluates a TimeBasedSpotSchedule. All functions are pure."""

from typing import TYPE_CHECKING

from homelab_api.spotschedules.v1alpha1 import ScheduleProviderReason
from homelab_autoscaler.schedule.parser import parse_schedule, validate_windows
from homelab_autoscaler.schedule.shipped.answer import DISABLED, Answer, invalid_spec
from homelab_autoscaler.schedule.window import is_window_open, next_change

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotScheduleSpec


def evaluate_windows(spec: TimeBasedSpotScheduleSpec, now: datetime) -> tuple[Answer, datetime | None]:
    """Return the answer at `now`, and when it changes. The time is None if it is beyond the search horizon."""
    if not spec.enabled:
        return DISABLED, None
    if spec.unsupported_reason:
        return invalid_spec(spec.unsupported_reason), None
    if errors := validate_windows(spec, "spec"):
        return invalid_spec(str(errors[0])), None
    calendar = parse_schedule(spec)
    change = next_change(calendar, now)
    if is_window_open(calendar, now):
        answer = Answer(active=True, reason=ScheduleProviderReason.WINDOW_OPEN, message="a window is open")
    else:
        message = "; ".join(["no window is open", *empty_list_warnings(spec)])
        answer = Answer(active=False, reason=ScheduleProviderReason.WINDOW_CLOSED, message=message)
    return answer, change.at if change is not None else None


def empty_list_warnings(spec: TimeBasedSpotScheduleSpec) -> list[str]:
    """Return a warning if days or hours are missing. 5-Spot accepts that, and an empty list matches nothing."""
    if spec.days_of_week and not spec.hours_of_day:
        return ["spec.hoursOfDay is empty, so daysOfWeek has no effect. Set hours such as 9-17, or 0-23 for whole days"]
    if spec.hours_of_day and not spec.days_of_week:
        return ["spec.daysOfWeek is empty, so hoursOfDay has no effect. Set days such as mon-fri"]
    if spec.enabled and not (spec.days_of_week or spec.windows):
        return ["spec never opens a window. Set daysOfWeek and hoursOfDay, or add windows"]
    return []
