"""Server-sent events. Each event is encoded once and sent to all clients of its topic."""

import asyncio
import re
import threading
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from aiohttp import web

from homelab_autoscaler.web.auth import current_user, is_authorized

if TYPE_CHECKING:
    from collections.abc import Callable


MAX_STREAMS: Final = 32
"""Half of the server's connections, so that open event streams leave enough of them for page loads."""
MAX_STREAMS_PER_USER: Final = 8
"""All tabs of a browser share one stream."""
RETRY_AFTER: Final = 15
"""Seconds after which a rejected client may try again."""
MAX_QUEUED_EVENTS: Final = 64
MAX_QUEUED_BYTES: Final = 1 << 20
"""A client has fallen behind when its queue reaches this size or `MAX_QUEUED_EVENTS` events."""
_EMPTY_COMMENT: Final = b":\n\n"
_KEEPALIVE: Final = b"event: keepalive\ndata:\n\n"
"""An event, because a browser does not pass comments to scripts."""
_KEEPALIVE_INTERVAL: Final = 10.0
"""Seconds. Keep it below half of SILENCE_MS in web-ui.js."""


def encode_event(name: str, data: str) -> bytes:
    """Encode one event. A line break in `data` cannot end the event or start another."""
    lines = "".join(f"data: {line}\n" for line in re.split(r"\r\n|\r|\n", data))
    return f"event: {name}\n{lines}\n".encode()


RELOAD: Final = encode_event("reload", "reload")
"""The last event for a client that has fallen behind or may no longer read anything. It ends the stream."""


class EventStreams[T]:
    """The open event streams of one server.

    Args:
        on_change: Called after a client has connected or disconnected.
    """

    def __init__(self, on_change: Callable[[], None] = lambda: None) -> None:
        self._on_change = on_change
        self._lock = threading.Lock()
        self._queues: dict[EventQueue, tuple[T | None, asyncio.AbstractEventLoop]] = {}
        self._usernames: list[str] = []  # One entry for each stream. Only the event loop uses it.

    @property
    def has_clients(self) -> bool:
        """Whether any client is connected."""
        return bool(self._queues)

    @property
    def topics(self) -> set[T]:
        """The topics that have clients."""
        with self._lock:
            return {topic for topic, _ in self._queues.values() if topic is not None}

    async def serve(
        self, request: web.Request, topic: T | None = None, first_event: Callable[[], bytes] = lambda: _EMPTY_COMMENT
    ) -> web.StreamResponse:
        """Send `first_event()` and then the topic's events, until the client disconnects or loses its permission."""
        username = current_user(request).name  # Not the key, which differs for each token of a user.
        if username and self._usernames.count(username) >= MAX_STREAMS_PER_USER:
            raise web.HTTPTooManyRequests(
                text=f"You already have {MAX_STREAMS_PER_USER} open event streams. Close one, and try again.\n",
                headers={"Retry-After": str(RETRY_AFTER)},
            )
        if len(self._queues) >= MAX_STREAMS:
            raise web.HTTPServiceUnavailable(
                text=f"The limit of {MAX_STREAMS} open event streams is reached. Try again later.\n",
                headers={"Retry-After": str(RETRY_AFTER)},
            )
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream", "X-Accel-Buffering": "no"})
        queue = EventQueue()
        with self._lock:
            self._queues[queue] = (topic, asyncio.get_running_loop())
        self._usernames.append(username)
        try:
            self._on_change()
            chunk: bytes | None = first_event()  # Called after subscribing, so that no change is missed.
            with suppress(ConnectionError):
                await response.prepare(request)
                while chunk is not None and await is_authorized(request):
                    await response.write(chunk)
                    chunk = await queue.get()
        finally:
            self._usernames.remove(username)
            with self._lock:
                del self._queues[queue]
            self._on_change()
        return response

    def publish(self, events: bytes, topic: T | None = None) -> None:
        """Queue encoded events for the topic's clients. Any thread may call this, and it does not wait."""
        with self._lock:
            for queue, (subscribed, loop) in self._queues.items():
                if subscribed == topic:
                    loop.call_soon_threadsafe(queue.put, events)


class EventQueue:
    """The unsent events of one client. On overflow they are replaced by `RELOAD`, and the stream ends."""

    def __init__(self) -> None:
        self._events: deque[bytes] = deque()
        self._has_ended = False
        self._added = asyncio.Event()

    def put(self, events: bytes) -> None:
        """Add encoded events. Call this only on the event loop."""
        if self._has_ended:
            return
        is_full = len(self._events) >= MAX_QUEUED_EVENTS or sum(map(len, self._events)) >= MAX_QUEUED_BYTES
        if is_full or events == RELOAD:
            self._events = deque([RELOAD])
            self._has_ended = True
        else:
            self._events.append(events)
        self._added.set()

    async def get(self) -> bytes | None:
        """Return the next events, a keepalive event after an idle period, or None at the end of the stream."""
        if not self._events:
            if self._has_ended:
                return None
            self._added.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(_KEEPALIVE_INTERVAL):
                    await self._added.wait()
        return self._events.popleft() if self._events else _KEEPALIVE
