"""Collects pending pods that arrive together, so that they get one plan and share machines."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Set as AbstractSet

    from homelab_autoscaler.settings import Settings


class Batch:
    """Ends when no pod has arrived for `wake_batch_idle`, and at the latest after `wake_batch_window`.

    Args:
        began_at: The monotonic time at which the first pod was seen.
        hold: How many seconds it lasts in any case.
    """

    def __init__(self, settings: Settings, began_at: float, hold: float = 0) -> None:
        self._idle = settings.wake_batch_idle
        self._ends_at = began_at + max(hold, settings.wake_batch_idle)
        self._latest_end = began_at + max(hold, settings.wake_batch_window)
        self._pods: set[str] = set()

    def add(self, pod_uids: AbstractSet[str], seen_at: float, now: float) -> float | None:
        """Add the pods that were pending at `seen_at`. Return when to look for more, or None if the batch has ended."""
        if not pod_uids <= self._pods:
            self._pods |= pod_uids
            self._ends_at = max(self._ends_at, min(seen_at + self._idle, self._latest_end))
        return self._ends_at if seen_at < self._ends_at and now < self._latest_end else None
