"""Remembers which startups certainly sent no power command, so that `cancel` can drop their pending shutdown."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

from homelab_autoscaler.slot.boot_record import cancel_startup

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_SlotKey = tuple[str, str]
"""A slot's (namespace, name)."""


class UnlaunchedStartups:
    """Tracks startups that recorded a pending shutdown but have not created their Job. Thread-safe.

    The pending shutdown is written before the claim's finalizer and the Job. If either of those is denied, the machine
    was never powered on and must not get a shutdown command. Only startups that this process began are tracked.
    """

    def __init__(self) -> None:
        self._claim_uids: dict[_SlotKey, str] = {}
        self._lock = threading.Lock()

    def add(self, slot_key: _SlotKey, claim_uid: str) -> None:
        """Record that this process is writing the claim's pending shutdown and that no Job exists yet."""
        with self._lock:
            self._claim_uids[slot_key] = claim_uid

    def discard(self, slot_key: _SlotKey) -> None:
        """Stop tracking the slot, for example because its Job may exist now and may send a command."""
        with self._lock:
            self._claim_uids.pop(slot_key, None)

    def awaits_cancellation(self, snapshot: SlotSnapshot, claim_uid: str) -> bool:
        """Return whether `cancel_obsolete_startup` is about to cancel the pending shutdown of this ended claim."""
        is_tracked = self.claim_uid(snapshot.key) == claim_uid
        return is_tracked and bool(cancel_startup(snapshot.slot, claim_uid))

    def claim_uid(self, slot_key: _SlotKey) -> str:
        """Return the UID of the claim that certainly sent no power command, or ""."""
        with self._lock:
            return self._claim_uids.get(slot_key, "")
