"""The answer of a schedule provider, and how it is recorded in the status."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import find_condition, merge_conditions, new_condition
from homelab_api.spotschedules.v1alpha1 import (
    READY,
    PrometheusSpotSchedule,
    ScheduleProviderReason,
    TimeBasedSpotSchedule,
)

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition, JsonObject

type ShippedSchedule = TimeBasedSpotSchedule | PrometheusSpotSchedule


@dataclass(frozen=True, slots=True)
class Answer:
    """What a schedule provider reports. If `active` is None, it is not ready and `status.active` stays as it is."""

    active: bool | None
    reason: ScheduleProviderReason
    message: str


DISABLED: Final = Answer(active=False, reason=ScheduleProviderReason.DISABLED, message="spec.enabled is false")


def invalid_spec(message: str) -> Answer:
    """Return the answer for a spec that cannot be evaluated."""
    return Answer(None, ScheduleProviderReason.INVALID_SPEC, message)


def ready_condition(schedule: ShippedSchedule) -> Condition | None:
    """Return the stored Ready condition, or None."""
    return find_condition(schedule.status.conditions, READY)


def status_patch(schedule: ShippedSchedule, answer: Answer, now: datetime) -> JsonObject:
    """Return the merge patch for the status fields that both kinds have. An unchanged answer gives a no-op."""
    status, generation = schedule.status, schedule.metadata.generation
    ready = new_condition(READY, answer.active is not None, answer.reason, answer.message, generation)
    # A time in the future, from before the clock was set back, would prolong the minimum on and off times.
    changed_at = status.last_transition_time and min(status.last_transition_time, now)
    if answer.active is not None and answer.active != bool(status.active):
        changed_at = now
    changes = {
        "active": status.active if answer.active is None else answer.active,
        "last_transition_time": changed_at,
        "conditions": merge_conditions(status.conditions, [ready], now.replace(microsecond=0)),
        "observed_generation": generation,
    }
    return status.model_copy(update=changes).to_replacement_patch()
