"""What the writers of a slot's report know of each other, so that none sends what the server is bound to refuse.

It only saves requests: the server still compares each write that is sent, and one that is held back is to its writer
a conflict like any other.
"""

from __future__ import annotations

import contextlib
import threading
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import ConflictError
from homelab_autoscaler.runtime.cache import is_older

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.runtime import ApiError, Clock
    from homelab_autoscaler.runtime.client.hooks import RequestInfo, Write

_SLOTS: Final = 256
_BELIEVED: Final = 5.0
"""Seconds. Caches have caught up by then; and the versions of a server that is restored from a backup go back."""


class SlotWrites:
    """The last writes of this process to slots. Safe between threads; nobody waits for another's request."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._last: dict[str, tuple[str, float]] = {}
        self._under_way: set[tuple[str, str]] = set()
        self._patching: dict[int, tuple[tuple[str, str], float]] = {}

    def asks(self, asked: RequestInfo) -> None:
        """For `Client.before_request`: a lock that is being written is about to replace the slot's version, too."""
        if asked.kind is Node and asked.verb == "patch":
            with self._lock:
                until = self._clock.monotonic() + _BELIEVED
                self._patching[threading.get_ident()] = ((asked.namespace, asked.name), until)

    def answered(self, _asked: RequestInfo, _error: ApiError | None) -> None:
        """For `Client.on_answer`."""
        with self._lock:
            self._patching.pop(threading.get_ident(), None)

    def heard(self, write: Write) -> None:
        """For `Client.on_write`."""
        if write.kind is not Node:
            return
        with self._lock:
            self._last.pop(write.uid, None)
            self._last[write.uid] = (write.resource_version, self._clock.monotonic() + _BELIEVED)
            if len(self._last) > _SLOTS:
                del self._last[next(iter(self._last))]

    @contextlib.contextmanager
    def replacing(self, slot: Node) -> Iterator[None]:
        """Around a write that is bound to this version of the slot.

        Raises:
            ConflictError: this process has replaced that version, or is doing so.
        """
        version = slot.metadata.resource_version
        key = (slot.uid, version)
        with self._lock:
            written, until = self._last.get(slot.uid, (version, 0.0))
            now, own = self._clock.monotonic(), threading.get_ident()
            patched = any(
                thread != own and place == (slot.namespace, slot.name) and now < end
                for thread, (place, end) in self._patching.items()
            )
            if patched or key in self._under_way or (is_older(version, written) and now < until):
                raise ConflictError(f"slot {slot.name} was written since it was read", status=409)
            self._under_way.add(key)
        try:
            yield
        finally:
            with self._lock:
                self._under_way.discard(key)
