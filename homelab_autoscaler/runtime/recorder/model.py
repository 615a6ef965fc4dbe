"""The fields of a core/v1 Event that the operator reads or writes."""

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import ALL_FIELDS, KubeModel, KubeObject, MicroTime, ResourceInfo, Time


class ObjectReference(KubeModel):
    """The object that an Event refers to."""

    api_version: str = ""
    kind: str = ""
    namespace: str | None = None
    name: str = ""
    uid: str | None = None
    resource_version: str | None = None


class EventSource(KubeModel):
    """The component that reported an Event."""

    component: str = ""
    host: str | None = None


class EventSeries(KubeModel):
    """The repeat count of an Event that was written through the events.k8s.io API."""

    count: int = 0
    last_observed_time: MicroTime | None = None


class CoreEvent(KubeObject):
    """A core/v1 Event."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Event", "events")
    read_limit: ClassVar[int] = 16 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ALL_FIELDS

    involved_object: ObjectReference = Field(default_factory=ObjectReference)
    type: str = ""
    reason: str = ""
    message: str = ""
    count: int | None = None
    first_timestamp: Time | None = None
    last_timestamp: Time | None = None
    event_time: MicroTime | None = None
    source: EventSource = Field(default_factory=EventSource)
    series: EventSeries | None = None
    action: str | None = None
    reporting_component: str = ""
    reporting_instance: str = ""
