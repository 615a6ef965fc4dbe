"""spotschedules.5spot.finos.org/v1alpha1: the schedule providers that the operator includes.

A schedule provider reports in `status.active` whether the ScheduledMachines that refer to it should have their machine.
See docs/integrations/schedule-providers.md.
"""

from datetime import datetime, timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Final, override

from pydantic import Field, ValidationError

from homelab_api.fivespot.v1beta1 import SCHEDULE_PROVIDER_GROUP, Windows
from homelab_api.meta import Conditions, Duration, JsonObject, KubeModel, ResourceInfo, Time
from homelab_api.partial import Spec, TolerantObject
from homelab_api.schema import Bounds, Decimal, DnsLabel, UnsignedDecimal, max_duration, min_duration

READY: Final = "Ready"
"""The condition that reports whether `status.active` is up to date."""


class ScheduleProviderReason(StrEnum):
    """Reasons of the Ready condition. Add each new one to docs/reference/reasons.md."""

    WINDOW_OPEN = "WindowOpen"
    WINDOW_CLOSED = "WindowClosed"
    DISABLED = "Disabled"
    THRESHOLD_MET = "ThresholdMet"
    THRESHOLD_NOT_MET = "ThresholdNotMet"
    MINIMUM_TIME = "MinimumTime"
    INVALID_SPEC = "InvalidSpec"
    ANOTHER_CONTROLLER = "AnotherController"
    SERVER_NOT_CONFIGURED = "ServerNotConfigured"
    QUERY_FAILED = "QueryFailed"
    INVALID_RESULT = "InvalidResult"
    STALE_DATA = "StaleData"


class ScheduleProviderStatus(KubeModel):
    """The status fields that both kinds have."""

    active: bool | None = None
    """Whether the machines that follow this schedule provider should be in the cluster."""
    last_transition_time: Time | None = None
    """When `active` last changed. Unset if it has never been true."""
    conditions: Conditions = Field(default_factory=list)
    """The `Ready` condition. Unless it is True, ScheduledMachines keep their last known answer."""
    observed_generation: int | None = None
    """Generation of the spec that this status describes."""

    @property
    def expires_at(self) -> datetime | None:
        """The time by which the operator replaces this status, or None if it can stay as it is."""
        return None


class TimeBasedSpotScheduleSpec(Windows, Spec):
    """When the schedule provider is active: `daysOfWeek` and `hoursOfDay`, plus `windows`, minus `exceptions`."""

    enabled: bool = True
    """If false, `status.active` is false, so the machines that follow this schedule provider are removed."""


class TimeBasedSpotScheduleStatus(ScheduleProviderStatus):
    """Whether a window is open, and when that changes."""

    next_transition_time: Time | None = None
    """When `active` changes next."""

    @property
    @override
    def expires_at(self) -> datetime | None:
        """The time of the next change."""
        return self.next_transition_time


class TimeBasedSpotSchedule(TolerantObject):
    """A schedule provider that is active during time windows. Many ScheduledMachines can share it."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        SCHEDULE_PROVIDER_GROUP, "v1alpha1", "TimeBasedSpotSchedule", "timebasedspotschedules"
    )

    spec: TimeBasedSpotScheduleSpec
    """The time windows."""
    status: TimeBasedSpotScheduleStatus = Field(default_factory=TimeBasedSpotScheduleStatus)
    """Whether a window is open, and when that changes."""


class Direction(StrEnum):
    """The side of the threshold on which a PrometheusSpotSchedule is active."""

    ABOVE = "Above"
    """Active when the value is greater than the threshold."""
    BELOW = "Below"
    """Active when the value is less than the threshold."""


class PrometheusSpotScheduleSpec(Spec):
    """The query, and how its value becomes `status.active`."""

    server: DnsLabel = "default"
    """Name of the Prometheus server, from the Helm value `prometheusSchedules.servers`."""
    query: Annotated[str, Bounds(min_length=1, max_length=4096)]
    """PromQL query that returns one series or a scalar."""
    active_when: Direction
    """The side of the threshold on which the schedule provider is active."""
    threshold: Decimal
    """The value to compare with, for example `0.15`."""
    hysteresis: UnsignedDecimal = "0"
    """Once active, stay active until the value is this far on the other side of the threshold."""
    min_on_time: Annotated[Duration, max_duration("7d")] = timedelta()
    """Stay active for at least this long."""
    min_off_time: Annotated[Duration, max_duration("7d")] = timedelta()
    """After being active, stay inactive for at least this long."""
    interval: Annotated[Duration, min_duration("1s"), max_duration("24h")] = timedelta(minutes=1)
    """Time between two queries."""
    max_age: Annotated[Duration, min_duration("1s"), max_duration("7d")] = timedelta(minutes=5)
    """Older data makes the schedule provider not ready. Unless `query` is a plain selector, set `timestampQuery`."""
    timestamp_query: Annotated[str, Bounds(max_length=4096)] = ""
    """PromQL query that returns when the data was measured, in Unix seconds. Defaults to `timestamp(<query>)`."""
    enabled: bool = True
    """If false, `status.active` is false, so the machines that follow this schedule provider are removed."""


class PrometheusSpotScheduleStatus(ScheduleProviderStatus):
    """The result of the query."""

    value: Annotated[str | None, Bounds(max_length=32)] = None
    """The query's value when this status was written. It is not updated for every query."""
    valid_until: Time | None = None
    """After this time, ScheduledMachines wait for a new result, for example when the operator has been down."""

    @property
    @override
    def expires_at(self) -> datetime | None:
        """The end of the result's validity."""
        return self.valid_until


class PrometheusSpotSchedule(TolerantObject):
    """A schedule provider that is active while the value of a Prometheus query is above or below a threshold."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        SCHEDULE_PROVIDER_GROUP, "v1alpha1", "PrometheusSpotSchedule", "prometheusspotschedules"
    )

    spec: PrometheusSpotScheduleSpec
    """The query and its threshold."""
    status: PrometheusSpotScheduleStatus = Field(default_factory=PrometheusSpotScheduleStatus)
    """The result of the query."""

    @classmethod
    @override
    def _placeholders(cls, metadata: JsonObject, status: JsonObject) -> JsonObject:
        del metadata, status
        return {"query": "", "activeWhen": Direction.ABOVE, "threshold": "0"}


KINDS: Final = (TimeBasedSpotSchedule, PrometheusSpotSchedule)
_STATUS_MODELS: Final[dict[str, type[ScheduleProviderStatus]]] = {
    TimeBasedSpotSchedule.resource.kind: TimeBasedSpotScheduleStatus,
    PrometheusSpotSchedule.resource.kind: PrometheusSpotScheduleStatus,
}


def is_outdated(kind: str, generation: int | None, status: JsonObject, now: datetime) -> bool:
    """Return whether the operator is about to replace a schedule provider's status. If so, do not act on it.

    This happens when the operator was down while a window opened or closed, or while the spec changed. It is never the
    case for a third-party kind.
    """
    if kind not in _STATUS_MODELS:
        return False
    try:
        parsed = _STATUS_MODELS[kind].model_validate(status)
    except ValidationError:
        return True
    # The API server sets -1 until a controller reports a generation.
    is_behind = 0 < (parsed.observed_generation or 0) < (generation or 0)
    return is_behind or (parsed.expires_at is not None and parsed.expires_at <= now)
