"""Detects a running controller of another project that uses the same kinds as the operator.

Two controllers for one object would undo each other's work. The operator therefore does not act on these kinds while
the other controller holds its leader Lease.
"""

import threading
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.core import Lease
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime.errors import suppress_denial

if TYPE_CHECKING:
    from homelab_api.meta import ResourceInfo
    from homelab_autoscaler.runtime import Client

_CACHE_TTL: Final = timedelta(seconds=5)


@dataclass(frozen=True, slots=True)
class OtherController:
    """The controller of a project that uses the same kinds as the operator.

    Attributes:
        project: The project's name, for messages.
        lease: The name of its leader election Lease, which can be in any namespace.
        resource: The kind that both controllers act on.
        objects: The plural name of that kind, for messages.
    """

    project: str
    lease: str
    resource: ResourceInfo
    objects: str


FIVE_SPOT: Final = OtherController("5-Spot", "5spot-leader", ScheduledMachine.resource, "ScheduledMachines")
HOMECLUSTER: Final = OtherController(
    "homecluster-dev/homelab-autoscaler", "1076db86.homecluster.dev", Node.resource, "slots"
)
OTHER_CONTROLLERS: Final = (FIVE_SPOT, HOMECLUSTER)


class ControllerDetector:
    """Checks whether another controller holds its leader Lease. The result is cached for five seconds."""

    recheck_interval: Final = timedelta(seconds=15)
    """The duration of the controllers' Leases, and so how long a caller should wait before it checks again."""

    def __init__(self, client: Client, controller: OtherController) -> None:
        self._controller = controller
        self._client = client
        self._lock = threading.Lock()
        self._checked_at: datetime | None = None
        self._cached_message: str | None = None

    def describe_active_controller(self, now: datetime) -> str | None:
        """Return a message that identifies the active controller, or None if there is none.

        Raises:
            ApiError: The request failed with a transient error. A denied request counts as no controller.
        """
        with self._lock:
            # A negative age means that the clock was set back, so the result does not count as fresh.
            fresh = self._checked_at is not None and timedelta() <= now - self._checked_at < _CACHE_TTL
            if not fresh:
                self._cached_message = self._describe_lease_holder(now)
                self._checked_at = now
            return self._cached_message

    def _describe_lease_holder(self, now: datetime) -> str | None:
        other = self._controller
        leases: list[Lease] = []
        with suppress_denial():
            leases = self._client.list(Lease, namespace=None, field_selector=f"metadata.name={other.lease}").items
        for lease in leases:
            spec = lease.spec
            renewed = spec.renew_time or spec.acquire_time
            if not spec.holder_identity or renewed is None:
                continue
            expires_at = renewed + timedelta(
                seconds=spec.lease_duration_seconds or self.recheck_interval.total_seconds()
            )
            if now < expires_at:
                return (
                    f'the {other.project} controller is still running ("{spec.holder_identity}" holds the Lease '
                    f"{lease.namespace}/{other.lease}). The operator does not act on {other.objects} until you stop it"
                )
        return None
