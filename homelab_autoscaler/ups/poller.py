"""Polls each UPS in a thread of its own, so that a slow server delays neither a reconcile nor another UPS."""

import threading
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import structlog

from homelab_autoscaler.runtime import StopSignal, SystemClock
from homelab_autoscaler.ups.nut import find_allowed_ups
from homelab_autoscaler.ups.reading import FailureReason, ReadFailure, Reading

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.ups.nut import AllowedServer, NutUps

log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Poll:
    """The polling of one UPS. `groups` has the namespace and name of each Group that uses it."""

    stop: StopSignal
    groups: set[tuple[str, str]] = field(default_factory=set)
    result: Reading | ReadFailure | None = None


class NutPoller:
    """A `UpsReader` for NUT servers, and a runnable. It connects only to a UPS that a Group uses.

    Args:
        servers: The servers that the installation allows.
        interval: The seconds between two readings of a UPS.
    """

    name = "ups-poller"

    def __init__(self, servers: Sequence[AllowedServer], interval: float) -> None:
        self._servers = servers
        self._interval = interval
        self._stop = StopSignal()
        self._lock = threading.Lock()
        self._polls: dict[NutUps, _Poll] = {}
        self._subscribers: list[Callable[[str, str], None]] = []

    def run(self, stop: StopSignal) -> None:
        """End all polling when `stop` is set."""
        stop.wait(None, SystemClock())
        self._stop.set()

    def subscribe(self, on_change: Callable[[str, str], None]) -> None:
        """Call `on_change` with a Group's namespace and name whenever its latest result changes."""
        self._subscribers.append(on_change)

    def latest(self, group: Group) -> Reading | ReadFailure | None:
        """Return the latest result for the Group's `spec.ups`, or None during the first attempt."""
        assert group.spec.ups is not None
        ups = find_allowed_ups(group.spec.ups.nut, self._servers)
        if isinstance(ups, ReadFailure):
            self.forget(group.namespace, group.name)
            return ups
        self.forget(group.namespace, group.name, keep=ups)
        with self._lock:
            if ups not in self._polls:
                self._polls[ups] = _Poll(self._stop.child())
                threading.Thread(target=self._poll, args=(ups, self._polls[ups]), name=self.name, daemon=True).start()
            self._polls[ups].groups.add((group.namespace, group.name))
            return self._polls[ups].result

    def forget(self, namespace: str, name: str, *, keep: NutUps | None = None) -> None:
        """Stop polling any UPS but `keep` for this Group. A UPS is polled until its last Group is forgotten."""
        with self._lock:
            for ups, poll in list(self._polls.items()):
                if ups != keep:
                    poll.groups.discard((namespace, name))
                if not poll.groups:
                    self._polls.pop(ups).stop.set()

    def _poll(self, ups: NutUps, poll: _Poll) -> None:
        while not poll.stop.is_set():
            result = _read(ups)
            if isinstance(result, ReadFailure) and isinstance(poll.result, Reading):
                # A single lost connection is not worth a warning and a notification.
                poll.stop.wait(self._interval, SystemClock())
                result = _read(ups)
            with self._lock:
                changed = list(poll.groups) if result != poll.result else []
                poll.result = result
            for namespace, name in changed:
                for on_change in self._subscribers:
                    on_change(namespace, name)
            poll.stop.wait(self._interval, SystemClock())


def _read(ups: NutUps) -> Reading | ReadFailure:
    try:
        return ups.read()
    except Exception:  # If the thread ended, its last reading would be trusted forever.
        log.exception("cannot read the UPS", ups=ups.name)
        return ReadFailure(FailureReason.CONNECTION_FAILED, "reading the UPS failed. See the operator's log")
