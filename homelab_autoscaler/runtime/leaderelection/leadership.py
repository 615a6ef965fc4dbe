"""The leadership state of this process."""

import threading
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime.clock import Clock


class LeadershipLost(Exception):  # noqa: N818 - named like an event
    """This process lost the Lease. It must exit immediately, because another replica may already be the leader."""


class Leadership:
    """Reports whether this process is the leader.

    `is_leader` uses the local monotonic clock. It becomes False as soon as the last renewal is too old, even if the
    process was paused and the election thread has not noticed yet.

    This is not fencing, because another process can become leader between a check and a write. An action that must
    not happen twice needs deterministic names, preconditions, or a lock with a fencing token. `transitions` is such a
    token, but it is comparable only for the same `lease_uid`, because a re-created Lease may count differently.

    Attributes:
        identity: The name of this process in the Lease's holderIdentity.
        since: When this process became leader. Until then, the time at which it started. Only for reporting.
        vacant_since: The previous leader's last renewTime, or None if there was none. Only for reporting.
    """

    def __init__(self, clock: Clock, identity: str, renew_deadline: float | None) -> None:
        """`renew_deadline` is the number of seconds for which a renewal is valid, or None for no limit."""
        self.identity = identity
        self.since = clock.now()
        self.vacant_since: datetime | None = None
        self._clock = clock
        self._renew_deadline = renew_deadline
        self._lock = threading.Lock()
        self._renewed_at: float | None = None
        self._transitions = 0
        self._lease_uid = ""
        self._resigned = False

    @property
    def transitions(self) -> int:
        """The Lease's leaseTransitions at acquisition. 0 before that and without leader election."""
        return self._transitions

    @property
    def lease_uid(self) -> str:
        """The UID of the acquired Lease. Empty before that and without leader election."""
        return self._lease_uid

    def is_leader(self) -> bool:
        """Return whether this process is the leader now."""
        with self._lock:
            return self._renewed_at is not None and not self._resigned and not self._is_renewal_overdue()

    def check(self) -> None:
        """Raise if this process was the leader and no longer is. A process that was never the leader passes.

        Raises:
            LeadershipLost: Leadership was lost or released.
        """
        with self._lock:
            if self._renewed_at is not None and (self._resigned or self._is_renewal_overdue()):
                raise LeadershipLost("this process lost the leader election Lease and must not write any more")

    def seconds_since_renewal(self) -> float | None:
        """Return the seconds since the last renewal, or None if this process was never the leader."""
        with self._lock:
            return None if self._renewed_at is None else self._clock.monotonic() - self._renewed_at

    def record_renewal(self, at: float, transitions: int, lease_uid: str = "") -> None:
        """Record an acquisition or renewal. `at` is the monotonic time at which its request started."""
        with self._lock:
            self._renewed_at = at
            self._transitions = transitions
            self._lease_uid = lease_uid

    def resign(self) -> None:
        """Record that leadership was released or lost."""
        with self._lock:
            self._resigned = True

    def _is_renewal_overdue(self) -> bool:
        if self._renew_deadline is None or self._renewed_at is None:
            return False
        return self._clock.monotonic() - self._renewed_at >= self._renew_deadline


def always_leading(clock: Clock, identity: str) -> Leadership:
    """Return a `Leadership` that is always the leader, for a process without leader election."""
    leadership = Leadership(clock, identity, renew_deadline=None)
    leadership.record_renewal(clock.monotonic(), transitions=0)
    return leadership
