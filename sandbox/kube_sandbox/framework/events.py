"""Records Kubernetes Events for the simulated components."""

import secrets
from typing import TYPE_CHECKING, Final, Literal

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock

_CACHE_SIZE: Final = 1000
_MAX_MESSAGE_LENGTH: Final = 1024

log = structlog.get_logger(__name__)


class EventRecorder:
    """Writes core/v1 Events. A repeated Event increments the count of the existing one.

    Recording is best effort, as in client-go. An Event that the server rejects is dropped, for example when its
    namespace is gone.
    """

    def __init__(self, client: ApiClient, clock: SandboxClock, component: str, host: str = "") -> None:
        """Create a recorder for one component.

        Args:
            client: Writes the Events.
            clock: Provides timestamps.
            component: The value of `source.component`, for example `kubelet`.
            host: The value of `source.host`, set by kubelets.
        """
        self._client = client
        self._clock = clock
        self._source = {"component": component, **({"host": host} if host else {})}
        # Maps (object UID or name, reason, message) to the Event's URL path and its count.
        self._recorded: dict[tuple[str, str, str], tuple[str, int]] = {}

    async def record(
        self, obj: JsonObject, event_type: Literal["Normal", "Warning"], reason: str, message: str
    ) -> None:
        """Record an Event about an object.

        Args:
            obj: The involved object, including `kind` and `apiVersion`.
            event_type: Normal or Warning.
            reason: A machine-readable reason in CamelCase.
            message: A human-readable description.
        """
        namespace = objects.namespace(obj) or "default"
        now = objects.format_time(self._clock.now())
        event_key = (objects.uid(obj) or objects.name(obj), reason, message)
        try:
            if event_key in self._recorded:
                path, count = self._recorded[event_key]
                body: JsonObject = {"count": count + 1, "lastTimestamp": now}
                try:
                    await self._client.patch(path, body, MERGE_PATCH)
                except ApiStatusError as error:
                    if error.code != 404:  # After a 404 the Event is gone, so a new one is created below.
                        raise
                else:
                    self._recorded[event_key] = (path, count + 1)
                    return
            new_path = await self._create(obj, namespace, _event_fields(event_type, reason, message), now)
            self._remember(event_key, new_path)
        except ApiStatusError as error:
            log.debug("event dropped", reason=reason, object=objects.name(obj), error=str(error))

    def _remember(self, event_key: tuple[str, str, str], path: str) -> None:
        if len(self._recorded) > _CACHE_SIZE:
            self._recorded.clear()
        self._recorded[event_key] = (path, 1)

    async def _create(self, obj: JsonObject, namespace: str, event_fields: JsonObject, now: str) -> str:
        """Create an Event and return its URL path."""
        meta = objects.metadata(obj)
        reference = {
            "apiVersion": obj.get("apiVersion"),
            "kind": obj.get("kind"),
            "name": meta.get("name"),
            "namespace": meta.get("namespace"),
            "uid": meta.get("uid"),
            "resourceVersion": meta.get("resourceVersion"),
        }
        name = f"{objects.name(obj)}.{secrets.token_hex(8)}"
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": name, "namespace": namespace},
            "involvedObject": {field: value for field, value in reference.items() if value},
            **event_fields,
            "source": self._source,
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
            "reportingComponent": self._source["component"],
            "reportingInstance": self._source.get("host", ""),
        }
        await self._client.create(resources.path(resources.EVENTS, namespace), body)
        return resources.path(resources.EVENTS, namespace, name)


def _event_fields(event_type: str, reason: str, message: str) -> JsonObject:
    return {"type": event_type, "reason": reason, "message": message[:_MAX_MESSAGE_LENGTH]}
