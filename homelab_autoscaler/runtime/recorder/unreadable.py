"""Reports the objects that could not be read completely."""

import math
import threading
from typing import TYPE_CHECKING, Final

from homelab_api.partial import UNREADABLE_FIX

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder.recorder import EventRecorder
    from homelab_autoscaler.runtime.stop import StopSignal

UNREADABLE_OBJECT: Final = "UnreadableObject"
_MAX_WAITING: Final = 100


class UnreadableReporter:
    """Records one Warning event for each unreadable object and field.

    The caches are filled before the leader election, and only the leader may write. So events wait until `run` starts.
    """

    def __init__(self, recorder: EventRecorder) -> None:
        self._recorder = recorder
        self._lock = threading.Lock()
        self._waiting: dict[str, KubeObject] | None = {}

    def report(self, obj: KubeObject) -> None:
        """Record the event for an object that has `metadata.unreadable_field`, unless it was recorded before."""
        with self._lock:
            if self._waiting is not None:
                self._waiting[obj.uid] = obj
                if len(self._waiting) > _MAX_WAITING:
                    del self._waiting[next(iter(self._waiting))]
                return
        path, _ = obj.metadata.unreadable_field or ("", "")
        message = f"{obj.resource.kind} {obj.name} cannot be read completely: {obj.unreadable_reason}. {UNREADABLE_FIX}"
        self._recorder.event(obj, "Warning", UNREADABLE_OBJECT, message, dedupe=(path,), dedupe_window=math.inf)

    def run(self, stop: StopSignal) -> None:
        """Record the waiting events, and all later ones immediately."""
        del stop
        with self._lock:
            waiting, self._waiting = self._waiting or {}, None
        for obj in waiting.values():
            self.report(obj)
