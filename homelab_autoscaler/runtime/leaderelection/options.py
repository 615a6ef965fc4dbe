"""The options of leader election."""

from __future__ import annotations

import socket
import uuid
from dataclasses import dataclass, field

JITTER = 1.2


def new_identity() -> str:
    """Return a unique identity of the form `<hostname>_<uuid>`."""
    return f"{socket.gethostname()}_{uuid.uuid4()}"


@dataclass(frozen=True, slots=True)
class LeaderElectionOptions:
    """The Lease and the timing of leader election. Durations are in seconds.

    Attributes:
        name: The name of the Lease.
        namespace: The namespace of the Lease. Defaults to the namespace of the client configuration.
        lease_duration: How long other replicas wait after the last observed change before they take over.
        renew_deadline: How long the leader tries to renew the Lease before it gives up leadership.
        retry_period: The interval between attempts.
        identity: The holder identity of this process.

    Raises:
        ValueError: `lease_duration > renew_deadline > 1.2 * retry_period` is not true.
    """

    name: str
    namespace: str | None = None
    lease_duration: float = 15.0
    renew_deadline: float = 10.0
    retry_period: float = 2.0
    identity: str = field(default_factory=new_identity)

    def __post_init__(self) -> None:
        if not self.name:
            raise ValueError("leader election needs the name of a Lease")
        if self.retry_period <= 0 or self.renew_deadline <= self.retry_period * JITTER:
            raise ValueError(
                f"leader election: renew_deadline ({self.renew_deadline:g} s) must be longer than "
                f"{JITTER:g} x retry_period ({self.retry_period:g} s), which must be positive"
            )
        if self.lease_duration <= self.renew_deadline:
            raise ValueError(
                f"leader election: lease_duration ({self.lease_duration:g} s) must be longer than "
                f"renew_deadline ({self.renew_deadline:g} s)"
            )
