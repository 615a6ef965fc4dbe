"""Finds the operator's ongoing outage, which no pool lists until the operator starts again."""

from typing import TYPE_CHECKING

from homelab_api.core import Lease
from homelab_api.v2alpha1.energy import ManagerOutage
from homelab_autoscaler.energy.accounting import manager_outages
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.views.operator import have_expired

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Client, Clock


def read_ongoing_outage(client: Client, clock: Clock) -> ManagerOutage | None:
    """Return the time since the operator last renewed its Lease, or None if it is not known to have stopped.

    Raises:
        ApiError: The request failed for another reason than a missing permission.
    """
    try:
        leases = client.list(Lease, field_selector=f"metadata.name={LEADER_LEASE}").items
    except ForbiddenError:
        return None
    now = clock.now()
    renewed_at = max((lease.spec.renew_time for lease in leases if lease.spec.renew_time), default=None)
    if renewed_at is None or not have_expired(leases, now):
        return None
    return ManagerOutage(start=renewed_at.replace(microsecond=0), until=now.replace(microsecond=0))


def with_outage(group: Group, outage: ManagerOutage | None) -> Group:
    """Return the pool with the outage added to its status."""
    if outage is None:
        return group
    status = group.status.model_copy(update={"manager_outages": [*manager_outages(group), outage]})
    return group.model_copy(update={"status": status})
