"""The `ListWatch` interface that a reflector reads, and its implementation for an API server."""

from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple, Protocol, override

from homelab_autoscaler.runtime.client.decoding import MAX_BUFFERED_BYTES, parse_document
from homelab_autoscaler.runtime.client.request import collection_path, with_query
from homelab_autoscaler.runtime.client.transport import Reply
from homelab_autoscaler.runtime.errors import TransportError, from_reply

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime.client.transport import Transport
    from homelab_autoscaler.runtime.clock import Clock

LIST_TIMEOUT = 60.0
INACTIVITY_TIMEOUT = 75.0
"""Seconds without data after which a watch is reopened. The API server sends a bookmark about once a minute."""


@dataclass(frozen=True, slots=True)
class ListPage:
    """One page of a list response."""

    items: list[JsonObject]
    resource_version: str
    continue_token: str = ""


class WatchEvent(NamedTuple):
    """A watch event: ADDED, MODIFIED, DELETED, BOOKMARK or ERROR. For ERROR, `object` is a Status."""

    type: str
    object: JsonObject


_MALFORMED_EVENT = WatchEvent(type="", object={})


class Watch(Protocol):
    """An open watch."""

    def __iter__(self) -> Iterator[WatchEvent]:
        """Yield events until the server or `close` ends the watch. Raises ApiError if the watch fails."""
        ...

    def close(self) -> None:
        """End the watch. Safe to call from any thread."""
        ...


class ListWatch(Protocol):
    """Lists and watches the objects of one kind. Tests implement it without a server."""

    def list(self, *, resource_version: str, limit: int, continue_token: str) -> ListPage:
        """Return one page of objects, or raise ApiError.

        A `resource_version` of "" requests a consistent read, "0" any version, and a number at least that version.
        A `limit` of 0 requests all objects. `continue_token` comes from the previous page, and is "" for the first.
        """
        ...

    def watch(self, *, resource_version: str, timeout_seconds: int, initial_events: bool) -> Watch:
        """Open a watch, or raise ApiError.

        Args:
            resource_version: The version after which events start.
            timeout_seconds: The time after which the server ends the watch.
            initial_events: Request a streaming list: an ADDED event for each existing object, then a bookmark.
        """
        ...


class ApiListWatch(ListWatch):
    """Lists and watches one kind on an API server, in one namespace or in all.

    `inactivity` is the number of seconds without data after which a watch is reopened. `list_timeout` is the timeout
    for each page, in seconds.
    """

    def __init__(
        self,
        transport: Transport,
        clock: Clock,
        kind: type[KubeObject],
        *,
        namespace: str | None = None,
        inactivity: float = INACTIVITY_TIMEOUT,
        list_timeout: float = LIST_TIMEOUT,
    ) -> None:
        self._transport = transport
        self._clock = clock
        self._kind = kind
        self._path = collection_path(kind.resource, namespace)
        self._inactivity_timeout = inactivity
        self._list_timeout = list_timeout

    @override
    def list(self, *, resource_version: str, limit: int, continue_token: str) -> ListPage:
        """Request one page of objects."""
        query = {
            "limit": limit or None,
            "continue": continue_token or None,
            # The server rejects a resourceVersion together with a continue token, which contains its own version.
            "resourceVersion": None if continue_token else (resource_version or None),
        }
        target = with_query(self._path, query)
        reply = self._transport.request("GET", target, timeout=self._list_timeout, max_body=MAX_BUFFERED_BYTES)
        with closing(reply):
            if reply.status >= 400:
                raise from_reply(reply.status, reply.body, reply.headers, self._clock.now())
            body = parse_document(self._kind, reply.body, reply.rest, "items")
        metadata = body.get("metadata") or {}
        return ListPage(body.get("items") or [], metadata.get("resourceVersion", ""), metadata.get("continue") or "")

    @override
    def watch(self, *, resource_version: str, timeout_seconds: int, initial_events: bool) -> Watch:
        """Open a watch with bookmarks enabled."""
        query: dict[str, str | int | bool | None] = {
            "watch": True,
            "allowWatchBookmarks": True,
            "resourceVersion": resource_version or None,
            "timeoutSeconds": timeout_seconds,
        }
        if initial_events:
            query |= {"sendInitialEvents": True, "resourceVersionMatch": "NotOlderThan"}
        response = self._transport.stream(with_query(self._path, query), inactivity=self._inactivity_timeout)
        if isinstance(response, Reply):  # The transport returns a `Reply` instead of a stream for an error status.
            raise from_reply(response.status, response.body, response.headers, self._clock.now())
        return _JsonLinesWatch(response, self._kind)


class _JsonLinesWatch(Watch):
    """Parses JSON lines as watch events. An invalid line becomes `_MALFORMED_EVENT`, which the reflector skips."""

    def __init__(self, stream: _LineStream, kind: type[KubeObject]) -> None:
        self._stream = stream
        self._kind = kind

    @override
    def __iter__(self) -> Iterator[WatchEvent]:
        return map(self._parse, self._stream.lines())

    def _parse(self, line: bytes) -> WatchEvent:
        try:
            event = parse_document(self._kind, line, envelope="object")
        except TransportError:
            return _MALFORMED_EVENT
        obj = event.get("object")
        return WatchEvent(str(event.get("type")), obj) if isinstance(obj, dict) else _MALFORMED_EVENT

    @override
    def close(self) -> None:
        self._stream.close()


class _LineStream(Protocol):
    def lines(self) -> Iterator[bytes]: ...
    def close(self) -> None: ...
