"""Kubelet heartbeats: the evidence that a machine is really off.

A NotReady or missing Node proves nothing, because the kubelet may still be running. The heartbeat counts as stopped if
the node lifecycle controller set Ready=Unknown, or if the kubelet's Lease was unchanged or missing across two reads at
least `heartbeat_timeout` apart (40 seconds by default). A Lease that is renewed after Ready=Unknown means that
the kubelet is alive and only its status updates fail.

That uses only resourceVersions and the operator's own clock, so a wrong clock on a machine does no harm. See
docs/design/crash-safety.md.
"""

import threading
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Lease
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.runtime.client.objects import get_or_none, is_older
from homelab_autoscaler.runtime.errors import suppress_denial

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_autoscaler.runtime import Client, Clock


_PAUSE_FRACTION: Final = 0.375
"""Two renewals that are further apart than this fraction of `heartbeat_timeout`, 15 s by default, show a pause."""
_NO_LEASE: Final = ""
"""The version of a Lease that does not exist."""


@dataclass(slots=True)
class _LeaseHistory:
    """What has been observed about the Lease of a Node that is not Ready. Times are monotonic seconds.

    Attributes:
        version: `<UID>/<resourceVersion>` of the Lease, or `_NO_LEASE`.
        unchanged_since: When that version was first seen.
        renewal_seen: Whether that version replaced an earlier one while this history was kept.
        node_unknown: Whether the Node was Ready=Unknown at the last read.
        read_at: When the last response arrived.
    """

    version: str
    unchanged_since: float
    renewal_seen: bool
    node_unknown: bool
    read_at: float = 0.0


def _is_older_version(version: str, known_version: str) -> bool:
    """Return whether this Lease version is older than the known one, as happens with a delayed response."""
    uid, _, number = version.partition("/")
    known_uid, _, known_number = known_version.partition("/")
    return bool(uid) and uid == known_uid and is_older(number, known_number)


class HeartbeatTracker:
    """Reads kubelet Leases and tracks how long each has been unchanged. Shared by all controllers.

    The state is kept in memory. A restart delays detection by one `heartbeat_timeout` but never gives a wrong result.
    """

    def __init__(self, client: Client, clock: Clock, heartbeat_timeout: float) -> None:
        self._client = client
        self._clock = clock
        self._heartbeat_timeout = heartbeat_timeout
        self._history: dict[str, _LeaseHistory] = {}
        self._renewals: dict[str, tuple[datetime, float]] = {}  # The renewal time, and when it was read.
        self._old_renewals: dict[str, tuple[datetime, float]] = {}  # The same, for `is_current`.
        self._lock = threading.Lock()

    def read(self, node: CoreNode | None, *, verify_lease: bool = False) -> Heartbeat:
        """Return the heartbeat of a Node that is not Ready.

        Args:
            node: The Node, or None if it does not exist.
            verify_lease: Read the Lease even if the Node is Ready=Unknown. Leave this off for unclaimed machines, so
                that an idle pool causes no requests.
        """
        if node is None:
            return Heartbeat.NOT_FOUND
        node_unknown = node.status_unknown
        if node_unknown and not verify_lease:
            return Heartbeat.STOPPED
        requested_at = self._clock.monotonic()
        with suppress_denial():
            lease = get_or_none(self._client, Lease, node.name, names.NODE_LEASE_NAMESPACE)
            version = f"{lease.uid}/{lease.metadata.resource_version}" if lease else _NO_LEASE
            result = self._evaluate(node.name, version, requested_at, node_unknown=node_unknown)
            if lease is None:
                return Heartbeat.STOPPED if node_unknown or result is Heartbeat.STOPPED else Heartbeat.NOT_FOUND
            return result
        return Heartbeat.UNKNOWN  # A denied read is no evidence, and must not fail the reconcile.

    def _evaluate(self, name: str, version: str, requested_at: float, *, node_unknown: bool) -> Heartbeat:
        """Compare a Lease version with the previous one and update the history.

        When a Node becomes Unknown, earlier renewals no longer count as a sign of life. The unchanged period is
        measured up to when the request was sent, because the response may have been delayed. A response that is older
        than one already processed is ignored.
        """
        now = self._clock.monotonic()
        # Until a renewal or a long enough pause has been seen, only the Node's Ready=Unknown is evidence.
        result_from_node = Heartbeat.STOPPED if node_unknown else Heartbeat.UNKNOWN
        with self._lock:
            history = self._history.get(name)
            if history is None:
                self._history[name] = _LeaseHistory(
                    version, unchanged_since=now, renewal_seen=False, node_unknown=node_unknown, read_at=now
                )
                return result_from_node
            if requested_at < history.read_at and _is_older_version(version, history.version):
                return Heartbeat.ALIVE if history.renewal_seen else Heartbeat.UNKNOWN
            has_changed = version != history.version
            became_unknown = node_unknown and not history.node_unknown
            history.read_at = now
            history.node_unknown = node_unknown
            if has_changed:
                history.version = version
                history.unchanged_since = now
            if became_unknown:
                history.renewal_seen = False
                return Heartbeat.STOPPED
            if has_changed:
                history.renewal_seen = version != _NO_LEASE
                return Heartbeat.ALIVE if history.renewal_seen else Heartbeat.UNKNOWN
            if requested_at - history.unchanged_since >= self._heartbeat_timeout:
                return Heartbeat.STOPPED
            return Heartbeat.ALIVE if history.renewal_seen else result_from_node

    def last_renewal(self, name: str) -> datetime | None:
        """Return when a Node's Lease was last renewed, by the machine's clock. None if the Lease cannot be read."""
        with suppress_denial():
            lease = get_or_none(self._client, Lease, name, names.NODE_LEASE_NAMESPACE)
            return lease.spec.renew_time if lease else None
        return None

    def is_current(self, name: str) -> bool:
        """Read a Node's Lease and return whether it was renewed in the last seconds. Call every `poll_seconds`.

        If the machine's clock is wrong, only a change between two reads shows that. True without a Lease.
        """
        renewed_at, now = self.last_renewal(name), self._clock.monotonic()
        max_age = _PAUSE_FRACTION * self._heartbeat_timeout
        if renewed_at is None or abs((self._clock.now() - renewed_at).total_seconds()) <= max_age:
            return True
        with self._lock:
            previous, read_at = self._old_renewals.get(name, (renewed_at, now))
            self._old_renewals[name] = (renewed_at, now)
        return renewed_at != previous and now - read_at <= max_age

    def renewed_after_pause(self, name: str, ready_since: datetime | None) -> bool:
        """Read a Node's Lease and return whether its kubelet has resumed after a pause. Call every `poll_seconds`.

        The pause is the difference between two consecutive renewals, so an offset of the machine's clock does no harm.
        Time before `ready_since`, when the kubelet last made the Node Ready, belongs to an earlier sleep.
        """
        renewed_at, now = self.last_renewal(name), self._clock.monotonic()
        if renewed_at is None:
            return False
        with self._lock:
            # Drop old reads. A renewal may have been missed since then.
            self._renewals = {
                key: read for key, read in self._renewals.items() if now - read[1] < 2 * self.poll_seconds
            }
            previous, _ = self._renewals.get(name, (renewed_at, now))
            pause = renewed_at - max(previous, ready_since or previous)
            has_paused = pause.total_seconds() > _PAUSE_FRACTION * self._heartbeat_timeout
            # Keep the result until the caller has stored it and stops asking.
            self._renewals[name] = (previous if has_paused else renewed_at, now)
        return has_paused

    @property
    def poll_seconds(self) -> float:
        """An interval for reading a Lease that misses no renewal."""
        return self._heartbeat_timeout / 10

    def forget(self, name: str) -> None:
        """Reset the history of a Node that is Ready or deleted, so that old reads do not count the next time."""
        with self._lock:
            self._history.pop(name, None)
