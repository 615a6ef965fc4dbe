"""The reflector, which keeps a store in sync with the API server by listing and watching.

"Version" always means a resourceVersion. A streaming list is a watch that first sends all existing objects and then a
bookmark with the `INITIAL_EVENTS_END` annotation.

| Situation | Reaction |
|---|---|
| The server ends the watch, or the connection breaks | Resume the watch. Pause first if it lasted under 1 s |
| Opening the watch fails with no response, 429, 503 or 504 | Back off and resume the watch |
| An ERROR event with 429 | Back off and resume the watch |
| 410, on opening or as an ERROR event | Back off and relist at the last version |
| The server is behind the last version (restored from a backup) | Back off and relist with a consistent read |
| A list fails with 410 or "too large resource version" | Relist at once with a consistent read |
| A watch ends in under 1 s without any event | Back off and relist, to avoid a busy loop |
| No data within the inactivity timeout | Resume the watch. This is not an error |
| An event is malformed or has another kind | Count and skip it |
"""

import random
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

import orjson
import structlog

from homelab_autoscaler.runtime.cache.backoff import Backoff
from homelab_autoscaler.runtime.cache.store import object_key
from homelab_autoscaler.runtime.client.objects import is_older
from homelab_autoscaler.runtime.errors import (
    ApiError,
    BadRequestError,
    ForbiddenError,
    GoneError,
    InternalServerError,
    InvalidError,
    KindNotServedError,
    ServerTimeoutError,
    StallError,
    TooManyRequestsError,
    TransportError,
    UnavailableError,
    from_status,
    is_too_large_resource_version,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from homelab_api.meta import JsonObject, ResourceInfo
    from homelab_autoscaler.runtime.cache.listwatch import ListWatch, WatchEvent
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal

PAGE_SIZE = 100
"""Objects per list page. Small, because a page is decoded as a whole and the heap rarely shrinks afterwards."""
INITIAL_EVENTS_END = "k8s.io/initial-events-end"
# The two special values of `resourceVersion` in a list or watch request.
_MOST_RECENT = ""  # A consistent read.
_ANY_VERSION = "0"  # May be stale.
_SHORT_WATCH_SECONDS = 1.0
_PAUSE_AFTER_CHANGE_SECONDS = 0.2
_RETRIABLE_WATCH_ERRORS = (TransportError, TooManyRequestsError, UnavailableError, ServerTimeoutError)
_log = structlog.get_logger("homelab_autoscaler.runtime.reflector")


class Sink(Protocol):
    """The destination of a reflector, implemented by `Informer`. Only the reflector's thread calls it."""

    def trimmed(self, obj: JsonObject) -> JsonObject:
        """Return the part of an object that will be stored, so that an incomplete list uses less memory."""
        ...

    def replace(self, keys: Collection[str], objects: Iterable[JsonObject], resource_version: str) -> None:
        """Replace all objects with the result of a list at this version.

        `objects` has the same order as `keys` and may be produced lazily.
        """
        ...

    def upsert(self, obj: JsonObject) -> None:
        """Add or update an object."""
        ...

    def remove(self, obj: JsonObject) -> None:
        """Remove an object. `obj` is its final state."""
        ...

    def bookmark(self, resource_version: str) -> None:
        """Record that there are no further changes up to this version."""
        ...


@dataclass(frozen=True, slots=True)
class ReflectorOptions:
    """Options of a reflector.

    Attributes:
        watch_timeout: The minimum duration of a watch in seconds. Each watch lasts between one and two times this.
        internal_error_retry: Seconds for which a watch is retried after a 500 before relisting. 0 relists at once.
        streaming_list: Use a streaming list (KEP-3157), and fall back to a normal list if that fails.
        page_size: Objects per page of a normal list.
        consistent_first_list: Make the first normal list a consistent read. This costs the API server more, but it
            then sends pages. From its watch cache, it would send all objects in one response.
        may_be_unavailable: Do not log that the kind is denied or not served, because the owner reports that.
    """

    watch_timeout: float = 300.0
    internal_error_retry: float = 0.0
    streaming_list: bool = True
    page_size: int = PAGE_SIZE
    consistent_first_list: bool = False
    may_be_unavailable: bool = False


class _ShortWatchError(Exception):
    """The server ended a watch immediately, without any event."""


class Reflector:
    """Lists and watches one kind and writes the results to a sink. API errors are retried, never raised.

    Args:
        source: Lists and watches the objects.
        sink: Receives the objects.
        resource: The expected kind. Objects of other kinds are skipped.
        clock: Used for backoff and timing.
        options: The options, or None for the defaults.
        on_error: Called after each failure.
        rng: The source of jitter.
    """

    def __init__(
        self,
        source: ListWatch,
        sink: Sink,
        resource: ResourceInfo,
        clock: Clock,
        *,
        options: ReflectorOptions | None = None,
        on_error: Callable[[Exception], None] | None = None,
        rng: random.Random | None = None,
    ) -> None:
        self._source = source
        self.sink = sink
        self.resource = resource
        self._clock = clock
        self._options = options or ReflectorOptions()
        self._on_error = on_error
        self._rng = rng or random.Random()  # noqa: S311 - only used for jitter
        self._backoff = Backoff(clock, self._rng)
        self._version = ""
        self._version_unusable = False  # If True, the next list must be a consistent read.
        self._has_watch_cache = True  # Assumed of the API server until a list shows otherwise.
        self._use_streaming_list = self._options.streaming_list
        self._last_contact = clock.monotonic()
        self.skipped = 0
        """The number of events and list items that were not objects of the expected kind."""

    @property
    def resource_version(self) -> str:
        """The last resourceVersion that was applied to the sink."""
        return self._version

    def advance(self, version: str) -> None:
        """Record that the sink has all changes up to this version. An older version is ignored."""
        if not is_older(version, self._version):
            self._version = version
            self._version_unusable = False

    def is_newer(self, version: str) -> bool:
        """Return whether this version is newer than the last applied one. False if they are not comparable."""
        return is_older(self._version, version)

    def reset_version(self, version: str) -> None:
        """Set the version after a complete list, even if it is older than the current one."""
        self._version = version
        self._version_unusable = False

    def raise_if_server_is_behind(self, version: str) -> None:
        """Raise an error if the version of a bookmark is older than the last applied one.

        After a restore from a backup, a watch from a future version would otherwise get no changes and no error.

        Raises:
            GoneError: The server is behind, so a relist is needed.
        """
        if is_older(version, self._version):
            self._version_unusable = True
            message = f"the API server's resourceVersion {version} is older than the last applied one, {self._version}"
            raise GoneError(message, status=410)

    @property
    def seconds_since_contact(self) -> float:
        """Seconds since the API server last sent anything."""
        return max(0.0, self._clock.monotonic() - self._last_contact)

    def run(self, stop: StopSignal) -> None:
        """List and watch until `stop` is set."""
        while not stop.is_set():
            try:
                self._list_and_watch(stop)
            except Exception as error:  # noqa: BLE001 - a bug or a bad response must not end the loop
                if stop.is_set():
                    return
                self._report(error)
            self._backoff.wait(stop)

    def _report(self, error: Exception) -> None:
        if isinstance(error, GoneError) and not self._version_unusable:
            # Without bookmarks, the version of a rarely changed kind expires. This is normal and only needs a relist.
            _log.debug("resourceVersion expired, relisting", resource=self.resource.group_resource, error=str(error))
        elif self._is_expected(error):
            _log.debug("kind is unavailable", resource=self.resource.group_resource, error=str(error))
        elif isinstance(error, ApiError | _ShortWatchError):
            _log.warning("list or watch failed", resource=self.resource.group_resource, error=str(error))
        else:
            _log.error("unexpected error in list or watch", resource=self.resource.group_resource, exc_info=error)
        if self._on_error is not None:
            self._on_error(error)

    def _is_expected(self, error: Exception) -> bool:
        return self._options.may_be_unavailable and isinstance(error, KindNotServedError | ForbiddenError)

    def _list_and_watch(self, stop: StopSignal) -> None:
        has_listed = self._use_streaming_list and self._try_streaming_list(stop)
        if stop.is_set():
            return
        if not has_listed:
            self._list()
        self._watch_loop(stop)

    def _try_streaming_list(self, stop: StopSignal) -> bool:
        """Run a watch that begins with a streaming list, until it ends. Return False if a normal list is needed."""
        try:
            self._watch_once(stop, initial_events=True)
        except (BadRequestError, InvalidError, ForbiddenError) as error:
            # This is how older servers and some proxies reject a streaming list, so do not try again.
            self._use_streaming_list = False
            (_log.debug if self._is_expected(error) else _log.info)(
                "streaming list not supported, using a normal list",
                resource=self.resource.group_resource,
                error=str(error),
            )
            return False
        except _StreamingListFailed as failure:
            if isinstance(failure.cause, StallError):
                self._use_streaming_list = False  # The next stream would probably stall as well.
            return False
        return True

    def _relist_version(self) -> str:
        if self._version_unusable:
            return _MOST_RECENT
        return self._version or (_MOST_RECENT if self._options.consistent_first_list else _ANY_VERSION)

    def _list(self) -> None:
        requested_version = self._relist_version()
        try:
            items, version = self._list_pages(requested_version)
        except ApiError as error:
            if not (isinstance(error, GoneError) or is_too_large_resource_version(error)):
                raise
            # The requested version has expired, or the server has not reached it.
            self._version_unusable = True
            items, version = self._list_pages(_MOST_RECENT)
        self._last_contact = self._clock.monotonic()
        self.apply_list(items, version)

    def apply_list(self, collected: dict[str, bytes], version: str) -> None:
        """Pass a complete list to the sink.

        `collected` holds the serialized objects by store key. It is emptied, to avoid holding each object twice.
        """
        keys = list(collected)
        self.sink.replace(keys, (orjson.loads(collected.pop(key)) for key in keys), version)
        self.reset_version(version)

    def _list_pages(self, version: str) -> tuple[dict[str, bytes], str]:
        """Return the serialized objects of all pages by store key, and the version of the list."""
        # The API server can serve a list at a specific version from its watch cache only if the list is not paginated.
        is_specific_version = version not in {_MOST_RECENT, _ANY_VERSION}
        limit = 0 if is_specific_version and self._has_watch_cache else self._options.page_size  # 0 means no limit.
        items: dict[str, bytes] = {}
        token = ""
        while True:
            try:
                page = self._source.list(resource_version=version, limit=limit, continue_token=token)
            except GoneError:
                if not token:
                    raise
                # The continue token has expired, so list everything in one response.
                page = self._source.list(resource_version=version, limit=0, continue_token="")
                return self._serialize_page(page.items), page.resource_version
            items |= self._serialize_page(page.items)
            token = page.continue_token
            if not token:
                return items, page.resource_version
            if version == _ANY_VERSION:
                self._has_watch_cache = False  # A watch cache would have ignored the limit and sent a single page.

    def _serialize_page(self, page: Collection[JsonObject]) -> dict[str, bytes]:
        valid_items = [item for item in page if self.is_expected_kind(item)]
        self.skipped += len(page) - len(valid_items)
        return {key_of(item): self.serialize(item) for item in valid_items}

    def serialize(self, obj: JsonObject) -> bytes:
        """Return an object as bytes, which take a tenth of the memory, to hold it until its list is complete."""
        # Copy the bytes, because the buffer that orjson returns is several times larger than its content.
        return memoryview(orjson.dumps(self.sink.trimmed(obj))).tobytes()

    def _watch_loop(self, stop: StopSignal) -> None:
        """Watch repeatedly. Unless `stop` is set, both returning and raising make `run` back off and relist."""
        failing_since: float | None = None
        while not stop.is_set():
            try:
                self._watch_once(stop, initial_events=False)
                failing_since = None
            except GoneError as error:
                self._report(error)
                return
            except _RETRIABLE_WATCH_ERRORS as error:
                if is_too_large_resource_version(error):
                    self._version_unusable = True
                    raise
                if not stop.is_set():
                    self._report(error)
                    self._backoff.wait(stop)
            except InternalServerError:
                now = self._clock.monotonic()
                if failing_since is None:
                    failing_since = now
                if now - failing_since >= self._options.internal_error_retry:
                    raise
                self._backoff.wait(stop)

    def _watch_once(self, stop: StopSignal, *, initial_events: bool) -> None:
        """Run one watch to its end. With `initial_events`, the watch begins with a streaming list."""
        version = self._relist_version() if initial_events else self._version
        if initial_events and version == _ANY_VERSION:
            version = _MOST_RECENT  # Unlike the first normal list, the first streaming list is a consistent read.
        session = _WatchSession(self, streaming_list=initial_events, replaying=version in {_MOST_RECENT, _ANY_VERSION})
        try:
            self._run_session(session, version, stop)
        except BadRequestError, InvalidError, ForbiddenError:
            raise  # Not wrapped, because `_try_streaming_list` treats these as "not supported".
        except ApiError as error:
            if not session.is_listing:
                raise
            if isinstance(error, GoneError):
                self._version_unusable = True
            raise _StreamingListFailed(error) from error

    def _run_session(self, session: _WatchSession, version: str, stop: StopSignal) -> None:
        timeout = int(self._options.watch_timeout * (1 + self._rng.random()))
        watch = self._source.watch(resource_version=version, timeout_seconds=timeout, initial_events=session.is_listing)
        opened_at = self._clock.monotonic()
        self._last_contact = opened_at
        unsubscribe = stop.on_set(watch.close)
        try:
            for event in watch:
                self._last_contact = self._clock.monotonic()
                session.handle(event)
        except TransportError as error:
            # Treat a broken connection like a normal end of the watch, unless the streaming list is incomplete.
            if session.is_listing:
                raise
            # Not every server sends bookmarks, so inactivity is no error. If the server is down, the next watch fails.
            if not stop.is_set() and not isinstance(error, StallError):
                self._report(error)
        finally:
            unsubscribe()
            watch.close()
        if stop.is_set():
            return
        if session.is_listing:
            raise TransportError("the stream ended before the list was complete")
        if self._clock.monotonic() - opened_at >= _SHORT_WATCH_SECONDS:
            return
        if session.event_count == 0:
            raise _ShortWatchError("the server ended the watch in under a second without an event")
        # Always pause after a short watch, to avoid a busy loop. Pause only briefly if the watch delivered a real
        # change, because the number of such watches is limited by the number of changes.
        if session.saw_change:
            self._backoff.reset()
            self._clock.sleep(_PAUSE_AFTER_CHANGE_SECONDS, stop)
        else:
            self._backoff.wait(stop)

    def is_expected_kind(self, obj: JsonObject) -> bool:
        """Return whether this is a named object of the expected kind, and not for example a Table or a Status."""
        metadata = obj.get("metadata")
        if not isinstance(metadata, dict) or not metadata.get("name"):
            return False
        return bool(obj.get("kind", self.resource.kind) == self.resource.kind)


def key_of(obj: JsonObject) -> str:
    """Return the store key of an object in JSON form."""
    metadata = obj["metadata"]
    return object_key(metadata.get("namespace"), metadata["name"])


class _StreamingListFailed(Exception):  # noqa: N818 - control flow inside this module
    """A watch failed before its streaming list was complete."""

    def __init__(self, cause: ApiError) -> None:
        super().__init__(str(cause))
        self.cause = cause


class _WatchSession:
    """Processes the events of one watch.

    Args:
        reflector: The reflector that opened the watch.
        streaming_list: The watch begins with a streaming list. Its objects are collected until its final bookmark.
        replaying: The watch has no start version, so the server first replays the existing objects as ADDED events.
            These events are not ordered by version, so they do not advance the reflector's version.
    """

    def __init__(self, reflector: Reflector, *, streaming_list: bool, replaying: bool) -> None:
        self._reflector = reflector
        # The serialized objects of the streaming list so far. None if there is no such list or it is complete.
        self._collected: dict[str, bytes] | None = {} if streaming_list else None
        self._replaying = replaying
        self.event_count = 0
        self.saw_change = False
        """Whether a live event was newer than the last applied version."""

    @property
    def is_listing(self) -> bool:
        """Whether the watch began with a streaming list that is not complete yet."""
        return self._collected is not None

    def handle(self, event: WatchEvent) -> None:
        """Process one event. An ERROR event is raised as an ApiError."""
        reflector = self._reflector
        sink = reflector.sink
        obj = event.object
        if event.type == "ERROR":
            raise from_status(obj)
        metadata = obj.get("metadata")
        if not isinstance(metadata, dict):
            metadata = {}
        version = metadata.get("resourceVersion", "")
        if event.type == "BOOKMARK":
            self._bookmark(metadata, version)
            return
        if event.type not in {"ADDED", "MODIFIED", "DELETED"} or not reflector.is_expected_kind(obj):
            reflector.skipped += 1
            _log.warning("skipping malformed watch event", resource=reflector.resource.group_resource, type=event.type)
            return
        self.event_count += 1
        if self._collected is not None:
            key = key_of(obj)
            if event.type == "DELETED":
                self._collected.pop(key, None)
            else:
                self._collected[key] = reflector.serialize(obj)
            return
        if event.type == "DELETED":
            sink.remove(obj)
        else:
            sink.upsert(obj)
        if event.type != "ADDED":
            self._replaying = False  # A replay has only ADDED events, so this event is a live change.
        if version and not self._replaying:
            self.saw_change = self.saw_change or reflector.is_newer(version)
            reflector.advance(version)

    def _bookmark(self, metadata: JsonObject, version: str) -> None:
        reflector = self._reflector
        self.event_count += 1
        if not version:
            return
        if self._collected is not None:
            if (metadata.get("annotations") or {}).get(INITIAL_EVENTS_END) != "true":
                return
            collected, self._collected = self._collected, None
            reflector.apply_list(collected, version)
        else:
            reflector.raise_if_server_is_behind(version)
            reflector.sink.bookmark(version)
            reflector.advance(version)
        self._replaying = False
