"""The last events that this process recorded, so that the page needs no right to list any."""

from __future__ import annotations

import json
import threading
import zlib
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.claim.whose import slot_of
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder import Observation

KEPT: Final = 64
_SLOTS: Final = 16_384
"""Slots come and go: beyond this many, the one that has been quiet for longest is forgotten."""


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """One event, to the second. `kind` and `name` are its object's; `slot` is None if that belongs to none."""

    at: datetime
    type: str
    reason: str
    message: str
    kind: str
    namespace: str
    name: str
    slot: str | None


class RecentEvents:
    """The last 64 of each slot, and of everything. Give `record` to `EventRecorder.on_event`.

    Those of a slot are kept as one compressed block: its boots read much alike.

    Args:
        since: from when on events are known.
        on_change: called after each event, in the thread that recorded it.
    """

    def __init__(self, since: datetime, on_change: Callable[[], None] = lambda: None) -> None:
        self.since = since
        self._on_change = on_change
        self._lock = threading.Lock()
        self._slots: LruTable[bytes] = LruTable(_SLOTS)
        self._latest: deque[bytes] = deque(maxlen=KEPT)

    def record(self, obj: KubeObject, seen: Observation) -> None:
        """Keep an event; that of a claim, a reclaim or a schedule counts for its slot. A repetition moves it up."""
        slot = slot_of(obj)
        said = json.dumps([seen.type, seen.reason, seen.message, obj.resource.kind, obj.namespace, obj.name, slot])
        line = f"{int(seen.at.timestamp())} {said}".encode()
        with self._lock:
            _append(self._latest, line)
            if slot is not None:
                key = f"{obj.namespace}/{slot}"
                lines = self._lines(key)
                _append(lines, line)
                # A small window and table: the usual ones take 256 KiB for each call.
                packer = zlib.compressobj(wbits=12, memLevel=4)
                self._slots.put(key, packer.compress(b"\n".join(lines)) + packer.flush())
        self._on_change()

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        """Newest first."""
        with self._lock:
            lines = self._lines(f"{namespace}/{name}")
        return [_read(line) for line in reversed(lines)]

    def latest(self) -> list[RecentEvent]:
        """Of all objects, groups too; newest first."""
        with self._lock:
            lines = list(self._latest)
        return [_read(line) for line in reversed(lines)]

    def _lines(self, key: str) -> deque[bytes]:
        block = self._slots.get(key)
        return deque(zlib.decompress(block).split(b"\n") if block else (), maxlen=KEPT)


def _append(lines: deque[bytes], line: bytes) -> None:
    if lines and lines[-1].partition(b" ")[2] == line.partition(b" ")[2]:
        lines.pop()
    lines.append(line)


def _read(line: bytes) -> RecentEvent:
    at, _, said = line.partition(b" ")
    return RecentEvent(datetime.fromtimestamp(int(at), UTC), *json.loads(said))
