"""The four writes that the operator makes to a workload. The admission policy allows no others."""

from collections import defaultdict
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_autoscaler.apps.app import OVERRIDDEN, AppState

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.apps.app import App, AppKey

_MAX_STOPS: Final = 3
_STOP_WINDOW: Final = timedelta(hours=1)


class Write(NamedTuple):
    """A change of a workload.

    Attributes:
        annotation: The new value of `stopped-replicas`, or None to remove it.
        replicas: The new replicas, or None to keep them.
    """

    annotation: str | None
    replicas: int | None = None

    def to_patch(self, app: App) -> JsonObject:
        """Return the merge patch, which fails if the workload has changed. One write cannot lose the old count."""
        annotations = {names.ANNOTATION_STOPPED_REPLICAS: self.annotation}
        metadata = {"resourceVersion": app.metadata.resource_version, "annotations": annotations}
        return {"metadata": metadata} | ({} if self.replicas is None else {"spec": {"replicas": self.replicas}})


GIVE_UP: Final = Write(OVERRIDDEN)
CLEAN_UP: Final = Write(None)


class RecentStops:
    """Notices a writer that replaces a whole workload again and again, which also removes the operator's annotation."""

    def __init__(self) -> None:
        self._times: dict[AppKey, list[datetime]] = defaultdict(list)

    def add(self, key: AppKey, now: datetime) -> None:
        """Count a stop."""
        self._times[key] = [*self._times[key], now][-_MAX_STOPS:]

    def forget(self, key: AppKey) -> None:
        """Forget the stops of an app that should run again."""
        self._times.pop(key, None)

    def are_too_many(self, key: AppKey, now: datetime) -> bool:
        """Return whether the app keeps coming back."""
        return sum(now - time < _STOP_WINDOW for time in self._times.get(key, ())) >= _MAX_STOPS


def next_write(app: App, *, must_be_stopped: bool, is_follower: bool, keeps_returning: bool) -> Write | None:
    """Return the write that brings a workload in line with its machine, or None.

    Args:
        app: The workload.
        must_be_stopped: It names a machine whose apps should have no replicas.
        is_follower: No problem keeps it from following that machine.
        keeps_returning: See `RecentStops`.
    """
    needs_zero = must_be_stopped and not app.follows_signal
    match app.state:
        case AppState.STOPPED if not (needs_zero and is_follower):
            return Write(None, app.stopped_replicas)
        case AppState.RAISED:  # `kubectl rollout undo` also brings back an old annotation.
            return GIVE_UP if needs_zero else CLEAN_UP
        case AppState.OVERRIDDEN if app.machine is None or app.follows_signal:
            return CLEAN_UP
        case AppState.UNTOUCHED if needs_zero and is_follower and app.spec.replicas:
            return GIVE_UP if keeps_returning else Write(str(app.spec.replicas), 0)
        case _:
            return None
