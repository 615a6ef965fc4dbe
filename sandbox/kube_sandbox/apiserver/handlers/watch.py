"""The watch verb: streams changes from a given resourceVersion, with optional bookmarks.

As in etcd, a revision is a resourceVersion as an integer.
"""

import asyncio
import time
from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import not_acceptable
from kube_sandbox.apiserver.handlers.options import ListOptions, parse_list_options, parse_resource_version
from kube_sandbox.apiserver.handlers.read import SelectionPredicate, expired_error
from kube_sandbox.apiserver.presentation.negotiation import Representation, negotiate
from kube_sandbox.apiserver.presentation.tables import to_partial_metadata, to_table
from kube_sandbox.apiserver.request import ApiResponse
from kube_sandbox.apiserver.store import Change, ExpiredRevisionError, StoredObject, Watcher

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Iterable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.registry.resources import Resource

# Without timeoutSeconds, kube-apiserver ends a watch after a random 30 to 60 minutes. The sandbox always uses 60.
_DEFAULT_TIMEOUT = 3600.0
_BOOKMARK_PERIOD = 60.0
# Send a final bookmark this many seconds before the timeout, so that the client resumes from a recent revision.
_BOOKMARK_BEFORE_END = 2.0
# The maximum number of backlog events per chunk, so that one watch does not block the event loop.
_MAX_BATCH_SIZE = 500


class WatchHandler:
    """Handles watch requests and tracks the open watches."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self._watchers: set[Watcher] = set()

    @property
    def open_count(self) -> int:
        """The number of open watches."""
        return len(self._watchers)

    def close_all(self) -> None:
        """End all watches when the server stops."""
        for watcher in list(self._watchers):
            watcher.close()

    def watch(self, call: ApiCall) -> ApiResponse:
        """Start a watch and return its streaming response.

        Raises:
            ApiStatusError: The options are invalid, or the client does not accept JSON.
        """
        options = parse_list_options(call.request)
        selection = SelectionPredicate.from_request(call, options)
        representation = negotiate(call.request.headers.get("accept", ""))
        if representation.format != "json":
            raise not_acceptable()
        encoder = _EventEncoder(call.resource, representation, call.request.parameter("includeObject"), self._state)
        version = options.resource_version
        start: int | None = None
        if version and version != "0":
            start = parse_resource_version(version, watching=True)
        store = self._state.store
        # Do not await between here and registering the watcher, or a change could be missed.
        backlog: list[bytes] = []  # Encoded events to send before the live changes.
        expired = False
        if start is None or options.send_initial_events:
            # Start at the current revision, and first send the existing objects unless the client declined them.
            if options.send_initial_events is not False:
                existing = store.collection(call.resource.collection).items(selection.namespace)
                backlog = [encoder.encode_initial(item) for item in existing if selection.matches(item)]
            if options.send_initial_events:
                backlog.append(encoder.encode_bookmark(store.revision, initial=True))
        else:
            # Resume after the client's revision, and first send the changes that the client missed.
            try:
                missed = store.changes_since(call.resource.collection, start)
                backlog = encoder.encode_changes(missed, selection)
            except ExpiredRevisionError as error:
                backlog = [_encode_event("ERROR", expired_error(error).status)]
                expired = True
        watcher = Watcher()
        if not expired:
            store.watch(call.resource.collection, watcher)
            self._watchers.add(watcher)
        collection = call.resource.collection
        chunks = self._stream_events(watcher, options, selection, encoder, backlog, expired=expired)
        return ApiResponse(200, stream=_WatchStream(chunks, on_close=lambda: self._unregister(collection, watcher)))

    def _unregister(self, collection: str, watcher: Watcher) -> None:
        self._state.store.unwatch(collection, watcher)
        self._watchers.discard(watcher)

    async def _stream_events(
        self,
        watcher: Watcher,
        options: ListOptions,
        selection: SelectionPredicate,
        encoder: _EventEncoder,
        backlog: list[bytes],
        *,
        expired: bool,
    ) -> AsyncGenerator[bytes]:
        """Yield the backlog, then changes and bookmarks until the watch ends.

        If `expired`, the requested revision is too old and the only event is the error.
        """
        for offset in range(0, len(backlog), _MAX_BATCH_SIZE):
            yield b"".join(backlog[offset : offset + _MAX_BATCH_SIZE])
        if expired:
            return
        timeout = options.timeout if options.timeout is not None else _DEFAULT_TIMEOUT
        deadline = time.monotonic() + timeout
        next_bookmark = self._next_bookmark_time(deadline) if options.bookmarks else deadline
        while not watcher.closed:
            now = time.monotonic()
            if now >= deadline:
                return
            if not await watcher.wait(min(next_bookmark, deadline) - now):
                if options.bookmarks and time.monotonic() >= next_bookmark:
                    yield encoder.encode_bookmark(self._state.store.revision)
                    next_bookmark = self._next_bookmark_time(deadline)
                continue
            changes = watcher.take()
            lines = encoder.encode_changes(changes, selection)
            if lines:
                yield b"".join(lines)
            if watcher.overflowed:
                return  # The client fell too far behind and changes were dropped. It must start a new watch.
            if options.bookmarks and time.monotonic() >= next_bookmark:
                # A bookmark must not be ahead of changes that are still queued.
                behind = watcher.pending and bool(changes)
                yield encoder.encode_bookmark(changes[-1].revision if behind else self._state.store.revision)
                next_bookmark = self._next_bookmark_time(deadline)
            # Yield to the event loop even if changes keep arriving.
            await asyncio.sleep(0)

    @staticmethod
    def _next_bookmark_time(deadline: float) -> float:
        """Return when the next bookmark is due, or a time after the deadline if it is too late for another one."""
        now = time.monotonic()
        before_end = deadline - _BOOKMARK_BEFORE_END
        if before_end > now + 0.05:
            return min(now + _BOOKMARK_PERIOD, before_end)
        return deadline + 1


class _WatchStream:
    """The chunks of a watch. Unlike a plain generator, it cleans up even if closed before the first chunk."""

    def __init__(self, chunks: AsyncGenerator[bytes], on_close: Callable[[], None]) -> None:
        self._chunks = chunks
        self._on_close = on_close

    def __aiter__(self) -> _WatchStream:
        return self

    async def __anext__(self) -> bytes:
        try:
            return await anext(self._chunks)
        except BaseException:
            # The stream ended, failed or was cancelled.
            self._on_close()
            raise

    async def aclose(self) -> None:
        """End the watch."""
        self._on_close()
        await self._chunks.aclose()


class _EventEncoder:
    """Encodes the events of one watch in the requested representation."""

    def __init__(
        self, resource: Resource, representation: Representation, include_object: str, state: ServerState
    ) -> None:
        self._resource = resource
        self._form = representation.form
        self._include_object = include_object
        self._state = state
        self._needs_headings = True
        self._cache_key = (resource.api_version, self._form)
        # The stored JSON can be sent as is if the client wants whole objects and they need no version conversion.
        self._sends_stored_json = not self._form and resource.from_storage is None

    def encode_initial(self, stored: StoredObject) -> bytes:
        """Encode the initial ADDED event for an existing object."""
        if self._sends_stored_json:
            return b'{"type":"ADDED","object":' + stored.raw + b"}\n"
        return self._encode("ADDED", self._state.load(self._resource, stored))

    def encode_changes(self, changes: Iterable[Change], selection: SelectionPredicate) -> list[bytes]:
        """Encode the events for the changes that the selection includes."""
        lines = (self.encode_change(change, selection) for change in changes)
        return [line for line in lines if line]

    def encode_change(self, change: Change, selection: SelectionPredicate) -> bytes | None:
        """Encode the event for a change, or return None if the selection excludes it."""
        if selection.namespace is not None and change.stored.key.namespace != selection.namespace:
            return None
        event_type: str = change.type
        stored = change.stored
        if not selection.is_unfiltered:
            matched_before = change.previous is not None and selection.matches(change.previous)
            matches_now = change.type != "DELETED" and selection.matches(change.stored)
            if not matched_before and not matches_now:
                return None
            if change.type == "MODIFIED":
                # An object that enters the selection is reported as ADDED, and one that leaves it as DELETED.
                if not matched_before:
                    event_type = "ADDED"
                elif not matches_now and change.previous is not None:
                    return self._encode_no_longer_matching(change.previous, change.revision)
        if self._form == "Table":
            # Tables are not cached, because their headings, ages and included objects differ between watches.
            return self._encode(event_type, self._state.load(self._resource, stored))
        if self._sends_stored_json:
            # Concatenation is cheap, so do not cache the result in the change log.
            return b'{"type":"' + event_type.encode() + b'","object":' + stored.raw + b"}\n"
        key = (event_type, *self._cache_key)
        line = change.encoded_events.get(key)
        if line is None:
            line = change.encoded_events[key] = self._encode(event_type, self._state.load(self._resource, stored))
        return line

    def _encode_no_longer_matching(self, previous: StoredObject, revision: int) -> bytes:
        """Encode a DELETED event for an object that no longer matches: its previous state with the new revision."""
        body = self._state.load(self._resource, previous)
        body["metadata"]["resourceVersion"] = str(revision)
        return self._encode("DELETED", body)

    def _encode(self, event_type: str, body: JsonObject) -> bytes:
        if self._form == "Table":
            metadata = {"resourceVersion": body["metadata"].get("resourceVersion", "")}
            body = to_table(
                self._resource,
                [body],
                metadata,
                self._state.clock.now(),
                self._include_object,
                headings=self._needs_headings,
            )
            self._needs_headings = False
        elif self._form:
            body = to_partial_metadata(body)
        return _encode_event(event_type, body)

    def encode_bookmark(self, revision: int, *, initial: bool = False) -> bytes:
        """Encode a BOOKMARK event. `initial` marks the end of the initial events."""
        metadata: JsonObject = {"resourceVersion": str(revision), "creationTimestamp": None}
        if initial:
            metadata["annotations"] = {"k8s.io/initial-events-end": "true"}
        object_kind, api_version = self._resource.kind, self._resource.api_version
        if self._form == "Table":
            empty_table: JsonObject = {
                "kind": "Table",
                "apiVersion": "meta.k8s.io/v1",
                "metadata": {"resourceVersion": str(revision)},
                "columnDefinitions": None,
                "rows": [],
            }
            return _encode_event("BOOKMARK", empty_table)
        if self._form:
            object_kind, api_version = "PartialObjectMetadata", "meta.k8s.io/v1"
        return _encode_event("BOOKMARK", {"kind": object_kind, "apiVersion": api_version, "metadata": metadata})


def _encode_event(event_type: str, body: JsonObject) -> bytes:
    return b'{"type":"' + event_type.encode() + b'","object":' + orjson.dumps(body) + b"}\n"
