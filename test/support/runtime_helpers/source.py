"""An in-memory `ListWatch` with fault injection."""

import threading
from collections import deque
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.cache.listwatch import ListPage, ListWatch, Watch, WatchEvent
from homelab_autoscaler.runtime.cache.reflector import INITIAL_EVENTS_END, key_of
from homelab_autoscaler.runtime.errors import BadRequestError, GoneError, ServerTimeoutError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject, ResourceInfo


class FakeSource(ListWatch):
    """Serves objects of one kind and their change history, like an API server.

    Args:
        resource: The kind.
        streaming_list: Whether to support streaming lists. If False, they are rejected, as by an older server.

    Attributes:
        list_errors: Exceptions for the next `list` calls to raise, one per call.
        watch_errors: Exceptions for the next `watch` calls to raise, one per call.
        list_versions: The resourceVersion of each `list` call, or `continue:<token>` for a later page.
        watch_versions: The resourceVersion of each `watch` call.
        list_limits: The limit of each `list` call.
        watch_timeouts: The timeout of each `watch` call.
        held: Whether events are held back. See `hold`.
        end_at_once: End each new watch as soon as it has sent the existing objects or history.
        final_event: With `end_at_once`, an event that every watch sends last.
    """

    def __init__(self, resource: ResourceInfo, *, streaming_list: bool = False) -> None:
        self._resource = resource
        self._streaming_list = streaming_list
        self._lock = threading.Condition()
        self._objects: dict[str, JsonObject] = {}
        self._history: list[tuple[int, WatchEvent]] = []
        self._version = 10
        self._compacted_version = 0
        self._open: list[FakeWatch] = []
        # For each continue token, the remaining items and the resourceVersion of their list.
        self._unfinished_lists: dict[str, tuple[list[JsonObject], int]] = {}
        self.list_errors: deque[Exception] = deque()
        self.watch_errors: deque[Exception] = deque()
        self.list_versions: list[str] = []
        self.watch_versions: list[str] = []
        self.list_limits: list[int] = []
        self.watch_timeouts: list[int] = []
        self.held = False
        self.end_at_once = False
        self.final_event: WatchEvent | None = None

    def add(self, obj: JsonObject) -> JsonObject:
        """Add or update an object and notify the watches. Return the object with its new version."""
        with self._lock:
            stored = self._with_next_version(obj)
            key = key_of(stored)
            event_type = "MODIFIED" if key in self._objects else "ADDED"
            self._objects[key] = stored
            self._publish(WatchEvent(event_type, stored))
            return stored

    def remove(self, namespace: str | None, name: str) -> JsonObject:
        """Delete an object and notify the watches. Return its final state."""
        with self._lock:
            key = f"{namespace}/{name}" if namespace else name
            last = self._with_next_version(self._objects.pop(key))
            self._publish(WatchEvent("DELETED", last))
            return last

    def bookmark(self) -> str:
        """Send a bookmark with the current version, and return that version."""
        with self._lock:
            version = str(self._version)
            event = WatchEvent("BOOKMARK", {"kind": self._resource.kind, "metadata": {"resourceVersion": version}})
            for watch in list(self._open):
                watch.push(event)
            return version

    def bump_version(self) -> str:
        """Increase the version, as a change to another kind would, and return it."""
        with self._lock:
            self._version += 1
            return str(self._version)

    def compact(self) -> None:
        """Discard the history, so that a watch from an older version fails with 410."""
        with self._lock:
            self._compacted_version = self._version
            self._history.clear()

    def end_watches(self, error: Exception | None = None) -> None:
        """End all open watches, optionally with an error."""
        with self._lock:
            for watch in list(self._open):
                watch.end(error)
            self._open.clear()

    def emit(self, event: WatchEvent) -> None:
        """Send an arbitrary event to all open watches, such as an ERROR or a duplicate."""
        with self._lock:
            for watch in list(self._open):
                watch.push(event)

    def hold(self) -> None:
        """Hold back events until `release`, so that the cache becomes stale."""
        with self._lock:
            self.held = True

    def release(self) -> None:
        """Send the events that were held back."""
        with self._lock:
            self.held = False
            for watch in list(self._open):
                watch.flush()

    def rewind(self, version: int) -> None:
        """Go back to an older version, like a server that was restored from a backup."""
        with self._lock:
            self._version = version
            self._history.clear()
            self._compacted_version = 0

    @property
    def open_watches(self) -> int:
        """The number of open watches."""
        with self._lock:
            return len(self._open)

    @property
    def version(self) -> int:
        """The current resourceVersion."""
        with self._lock:
            return self._version

    def keys(self) -> set[str]:
        """Return the keys of all objects."""
        with self._lock:
            return set(self._objects)

    def list(self, *, resource_version: str, limit: int, continue_token: str) -> ListPage:
        """Return one page. Unlike a real server, this also applies `limit` at version "0"."""
        with self._lock:
            self.list_versions.append(f"continue:{continue_token}" if continue_token else resource_version)
            self.list_limits.append(limit)
            if self.list_errors:
                raise self.list_errors.popleft()
            if resource_version.isdigit() and int(resource_version) > self._version:
                raise ServerTimeoutError(
                    f"Too large resource version: {resource_version}, current: {self._version}",
                    status=504,
                    reason="Timeout",
                    details={"causes": [{"reason": "ResourceVersionTooLarge"}]},
                )
            if continue_token:
                items, version = self._unfinished_lists[continue_token]
            else:
                items, version = list(self._objects.values()), self._version
            if not limit or len(items) <= limit:
                return ListPage(items, str(version))
            token = f"after-{len(self.list_versions)}"
            self._unfinished_lists[token] = (items[limit:], version)
            return ListPage(items[:limit], str(version), token)

    def watch(self, *, resource_version: str, timeout_seconds: int, initial_events: bool) -> Watch:
        """Open a watch that starts with the history after `resource_version`.

        With `initial_events`, or at version "" or "0", it starts with an ADDED event for each object instead.
        """
        with self._lock:
            self.watch_versions.append(resource_version)
            self.watch_timeouts.append(timeout_seconds)
            if self.watch_errors:
                raise self.watch_errors.popleft()
            if initial_events and not self._streaming_list:
                raise BadRequestError("sendInitialEvents is not understood", status=400)
            watch = FakeWatch(self)
            if initial_events or resource_version in {"", "0"}:
                for obj in self._objects.values():
                    watch.push(WatchEvent("ADDED", obj))
                if initial_events:
                    annotations = {INITIAL_EVENTS_END: "true"}
                    metadata = {"resourceVersion": str(self._version), "annotations": annotations}
                    watch.push(WatchEvent("BOOKMARK", {"kind": self._resource.kind, "metadata": metadata}))
            else:
                start = int(resource_version)
                if start < self._compacted_version:
                    raise GoneError(f"too old resource version: {start} ({self._compacted_version})", status=410)
                for version, event in self._history:
                    if version > start:
                        watch.push(event)
            self._register_or_end(watch)
            return watch

    def _register_or_end(self, watch: FakeWatch) -> None:
        if self.end_at_once:
            if self.final_event is not None:
                watch.push(self.final_event)
            watch.end(error=None)
            return
        self._open.append(watch)
        self._lock.notify_all()

    def wait_for_watch(self, real_timeout: float = 10.0) -> None:
        """Wait in real time until a watch is open.

        Raises:
            TimeoutError: No watch was opened in time.
        """
        with self._lock:
            if not self._lock.wait_for(lambda: bool(self._open), real_timeout):
                raise TimeoutError("no watch was opened")

    def forget(self, watch: FakeWatch) -> None:
        """Unregister a closed watch."""
        with self._lock:
            if watch in self._open:
                self._open.remove(watch)

    def _with_next_version(self, obj: JsonObject) -> JsonObject:
        self._version += 1
        metadata = {**obj["metadata"], "resourceVersion": str(self._version)}
        metadata.setdefault("uid", f"uid-{self._version}")
        return {"apiVersion": self._resource.api_version, "kind": self._resource.kind, **obj, "metadata": metadata}

    def _publish(self, event: WatchEvent) -> None:
        self._history.append((self._version, event))
        for watch in list(self._open):
            watch.push(event)


class FakeWatch(Watch):
    """An open watch of a `FakeSource`."""

    def __init__(self, source: FakeSource) -> None:
        self._source = source
        self._condition = threading.Condition()
        self._events: deque[WatchEvent] = deque()
        self._held: deque[WatchEvent] = deque()
        self._error: Exception | None = None
        self._ended = False

    def push(self, event: WatchEvent) -> None:
        """Send an event, or hold it back if the source is on hold."""
        with self._condition:
            buffer = self._held if self._source.held else self._events
            buffer.append(event)
            self._condition.notify_all()

    def flush(self) -> None:
        """Send the events that were held back."""
        with self._condition:
            self._events.extend(self._held)
            self._held.clear()
            self._condition.notify_all()

    def end(self, error: Exception | None) -> None:
        """End the watch after the events already sent. Events that are held back are lost."""
        with self._condition:
            self._error = error
            self._ended = True
            self._condition.notify_all()

    def __iter__(self) -> Iterator[WatchEvent]:
        """Yield events until the watch ends."""
        while True:
            with self._condition:
                while not self._events and not self._ended:
                    self._condition.wait()
                if not self._events:
                    if self._error is not None:
                        raise self._error
                    return
                event = self._events.popleft()
            yield event

    def close(self) -> None:
        """End the watch and discard unread events."""
        with self._condition:
            self._ended = True
            self._error = None
            self._events.clear()
            self._condition.notify_all()
        self._source.forget(self)
