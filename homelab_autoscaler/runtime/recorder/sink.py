"""Writes core/v1 Events to the API server."""

import hashlib
from typing import TYPE_CHECKING, override

from homelab_api.meta import JsonObject, format_time
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import NotFoundError
from homelab_autoscaler.runtime.recorder.correlator import (
    CorrelationResult,
    Correlator,
    CorrelatorOptions,
    RecordedEvent,
)
from homelab_autoscaler.runtime.recorder.model import CoreEvent, ObjectReference
from homelab_autoscaler.runtime.recorder.recorder import EventSink

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

DEFAULT_NAMESPACE = "default"
"""The namespace for Events about cluster-scoped objects."""
_MAX_NAME_PREFIX = 230
"""Leaves room for the suffix within the 253 characters of an object name."""


def _namespace(reference: ObjectReference) -> str:
    return reference.namespace or DEFAULT_NAMESPACE


class _EventNamer:
    """Generates Event names of the form `<object name>.<nanoseconds in hex>`, or with a digest for `once`."""

    def __init__(self) -> None:
        self._last_suffix = 0

    def next(self, event: RecordedEvent) -> str:
        reference = event.reference
        if event.once is not None:
            digest = hashlib.sha256(f"{reference.uid}/{event.reason}/{event.once}".encode()).hexdigest()
            return f"{reference.name[:_MAX_NAME_PREFIX]}.{digest[:16]}"
        nanoseconds = int(event.at.timestamp() * 1_000_000) * 1000
        self._last_suffix = max(self._last_suffix + 1, nanoseconds)
        return f"{reference.name[:_MAX_NAME_PREFIX]}.{self._last_suffix:x}"


class CoreSink(EventSink):
    """Writes core/v1 Events, which kubectl and most other tools read.

    As in client-go, a `Correlator` detects repeated events and drops spam. For a repeat, the sink patches the count and
    the last timestamp of the existing Event, or creates a new Event if that one has expired.

    Args:
        client: The API client.
        clock: The clock for the correlator's rate limits.
        component: The name of the program that reports the events.
        instance: The identity of this replica of the program.
        options: The limits for aggregation and spam, or None for the defaults.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        component: str,
        instance: str,
        *,
        options: CorrelatorOptions | None = None,
    ) -> None:
        self._client = client
        self._component = component
        self._instance = instance
        self._correlator = Correlator(clock, options)
        self._names = _EventNamer()
        self._last_event: RecordedEvent | None = None
        self._last_result: CorrelationResult | None = None

    @override
    def write(self, event: RecordedEvent) -> bool:
        """Create or patch the Event. Return False if it was dropped as spam."""
        # A retry after a failed write passes the same object. Correlate it only once, so that it is not counted twice.
        if event is not self._last_event:
            self._last_result = self._correlator.correlate(event)
            self._last_event = event
        result = self._last_result
        if result is None:
            return False
        namespace = _namespace(event.reference)
        if result.stored_name is not None:
            patch: JsonObject = {
                "count": result.count,
                "lastTimestamp": format_time(event.at),
                "message": result.message,
            }
            try:
                self._client.patch(CoreEvent, result.stored_name, namespace, MergePatch(patch))
            except NotFoundError:
                result = self._correlator.restart(result, event)
            else:
                return True
        name = self._names.next(event)
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": name, "namespace": namespace},
            "involvedObject": event.reference.to_json(),
            "type": event.type,
            "reason": event.reason,
            "message": result.message,
            "count": result.count,
            "firstTimestamp": format_time(result.first),
            "lastTimestamp": format_time(event.at),
            "source": {"component": self._component},
            "reportingComponent": self._component,
            "reportingInstance": self._instance,
        }
        self._client.create_json(CoreEvent, body, namespace)
        self._correlator.record_name(result.key, name)
        return True
