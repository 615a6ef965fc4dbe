"""Uses the leader Lease to check whether the operator is running. Every authenticated user may list that Lease."""

from datetime import timedelta
from enum import Enum
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.core import Lease
from homelab_api.v2alpha1.energy import ManagerOutage
from homelab_autoscaler.energy.accounting import manager_outages
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import ForbiddenError

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Client, Clock

MAX_CLOCK_SKEW: Final = timedelta(seconds=5)
_HANDOVER_TIME: Final = timedelta(seconds=15)
"""During a rollout, the old leader releases the Lease a few seconds before the new one acquires it."""
_FIX: Final = "Run `homelab-autoscaler doctor` for details"


class OperatorStatus(Enum):
    """Whether the operator is running. Each value is the words after "because"."""

    RUNNING = "the operator is running"
    STOPPED = "the operator is not running"
    NO_LEASE = "no running operator was found"
    LEASE_FORBIDDEN = "you may not read the Lease that shows whether the operator is running"
    NO_ANSWER = "the API server does not answer"

    @property
    def is_down(self) -> bool:
        """Whether the operator is known not to run."""
        return self in {OperatorStatus.STOPPED, OperatorStatus.NO_LEASE}

    @property
    def are_statuses_outdated(self) -> bool:
        """Whether what the operator has reported is known not to be kept up to date."""
        return self.is_down or self is OperatorStatus.NO_ANSWER

    @property
    def warning(self) -> str:
        """The problem, its effect on all machines and its fix. It is "" while the operator is running."""
        if self is OperatorStatus.RUNNING:
            return ""
        if self.is_down:
            return f"{self.value}, so no machine is powered on or off, and statuses are outdated. {_FIX}"
        return f"{self.value}, so statuses may be outdated. {_FIX}"

    def obstacle(self, name: str) -> str:
        """Return why nothing can be promised about the named machine or pool, or "" while the operator is running."""
        if self is OperatorStatus.RUNNING:
            return ""
        effect = f"nothing happens to {name} now" if self.is_down else f"it is unknown what happens to {name}"
        return f"{effect}, because {self.value}. {_FIX}"


class OperatorReading(NamedTuple):
    """The operator's status and, if it has stopped, when it last renewed its Lease."""

    status: OperatorStatus
    stopped_at: datetime | None = None

    def with_outage(self, group: Group, now: datetime) -> Group:
        """Return the pool with the ongoing outage, which its status lists only once the operator is back."""
        if self.stopped_at is None:
            return group
        outage = ManagerOutage(start=self.stopped_at, until=now.replace(microsecond=0) + timedelta(seconds=1))
        status = group.status.model_copy(update={"manager_outages": [*manager_outages(group), outage]})
        return group.model_copy(update={"status": status})


def read_operator(client: Client, clock: Clock) -> OperatorReading:
    """Return what the leader Lease shows. A caller that outlives a failed request uses `NO_ANSWER` instead.

    Raises:
        ApiError: The request failed for another reason than a missing permission.
    """
    try:
        leases = client.list(Lease, field_selector=f"metadata.name={LEADER_LEASE}").items
    except ForbiddenError:
        return OperatorReading(OperatorStatus.LEASE_FORBIDDEN)
    if not have_expired(leases, clock.now()):
        return OperatorReading(OperatorStatus.RUNNING if leases else OperatorStatus.NO_LEASE)
    renewals = (lease.spec.renew_time.replace(microsecond=0) for lease in leases if lease.spec.renew_time)
    return OperatorReading(OperatorStatus.STOPPED, max(renewals, default=None))


def read_operator_status(client: Client, clock: Clock) -> OperatorStatus:
    """Like `read_operator`, but return only the status."""
    return read_operator(client, clock).status


def have_expired(leases: Sequence[Lease], now: datetime) -> bool:
    """Return whether no Lease is held or has just been released. Without a Lease, the state is unknown."""
    is_recent = any(lease.spec.renew_time and now <= lease.spec.renew_time + _HANDOVER_TIME for lease in leases)
    return bool(leases) and not is_recent and not any(is_lease_held(lease, now) for lease in leases)


def is_lease_held(lease: Lease, now: datetime) -> bool:
    """Return whether the Lease has a holder and has not expired."""
    if not lease.spec.holder_identity or lease.spec.renew_time is None:
        return False
    return now <= lease.spec.renew_time + timedelta(seconds=lease.spec.lease_duration_seconds or 0) + MAX_CLOCK_SKEW
