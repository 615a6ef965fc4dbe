"""The web UI's data source for the `dashboard` command, which runs on the user's computer and not in the operator.

It shows the objects and Kubernetes Events that the kubeconfig's user may list.
"""

from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.transforms import trim_job, trim_node
from homelab_autoscaler.runtime import Cache, Client, Clock, ForbiddenError, KindNotServedError
from homelab_autoscaler.runtime.cache import ApiListWatch
from homelab_autoscaler.runtime.recorder import CoreEvent
from homelab_autoscaler.views.snapshot import SNAPSHOT_KINDS, snapshot_from_cache
from homelab_autoscaler.web.events import MAX_EVENTS, RecentEvent
from homelab_autoscaler.web.source import DataSource

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.cache.store import Transform
    from homelab_autoscaler.settings import Settings

_PROJECT_API_GROUPS: Final = frozenset({Node.resource.group, ScheduledMachine.resource.group})


def standalone_source(client: Client, namespace: str | None, clock: Clock, settings: Settings) -> DataSource:
    """Return a source with informers for the resources that the user may list. The caller runs its cache.

    Raises:
        ApiError: The API server did not respond, or the user may not list slots.
    """
    cache = Cache(client.transport, clock)
    left_out = []
    transforms: dict[type[KubeObject], Transform] = {CoreNode: trim_node, Job: trim_job}
    kinds: tuple[type[KubeObject], ...] = (*SNAPSHOT_KINDS, CoreEvent)
    for kind in kinds:
        watched_namespace = None if kind is CoreNode else namespace  # None means cluster-wide.
        listing = ApiListWatch(client.transport, clock, kind, namespace=watched_namespace)
        try:
            # List one object to find out whether the user may list this kind.
            listing.list(resource_version="", limit=1, continue_token="")
        except ForbiddenError, KindNotServedError:
            if kind is Node:  # The slot resource. `CoreNode` is the Kubernetes Node.
                raise
            left_out.append(kind.resource.group_resource)
        else:
            cache.informer(kind, namespace=watched_namespace, transform=transforms.get(kind))
    event_informer = cache.find_informer(CoreEvent, namespace)
    events = _ListedEvents(cache, clock) if event_informer else None
    return DataSource(cache, client, clock, settings, events, left_out=tuple(left_out))


class _ListedEvents:
    """An `EventHistory` that reads the Kubernetes Events about this project's resources."""

    since = None  # The history covers all events that the API server retains.

    def __init__(self, cache: Cache, clock: Clock) -> None:
        self._cache = cache
        self._clock = clock

    def latest(self) -> list[RecentEvent]:
        return list(islice(self._newest_first(), MAX_EVENTS))

    def of_slot(self, namespace: str | None, name: str) -> list[RecentEvent]:
        events = (event for event in self._newest_first() if event.namespace == namespace and event.slot == name)
        return list(islice(events, MAX_EVENTS))

    def _newest_first(self) -> Iterator[RecentEvent]:
        slot_names = self._slots_by_object()
        events = []
        for event in self._cache.lister(CoreEvent).list():
            involved = event.involved_object
            api_group = involved.api_version.partition("/")[0]
            last_observed = event.series.last_observed_time if event.series else None
            at = last_observed or event.last_timestamp or event.event_time or event.metadata.creation_timestamp
            if at is None or api_group not in _PROJECT_API_GROUPS:
                continue
            slot_name = slot_names.get((involved.kind, involved.name))
            events.append(
                RecentEvent(
                    at,
                    event.type,
                    event.reason,
                    event.message,
                    involved.kind,
                    event.namespace,
                    involved.name,
                    slot_name,
                )
            )
        # Sort and then reverse. `sort(reverse=True)` would leave events with the same timestamp in their listed order.
        events.sort(key=lambda recent: recent.at)
        return reversed(events)

    def _slots_by_object(self) -> dict[tuple[str, str], str]:
        """Map (kind, name) to the slot that the object belongs to, including claims that were deleted."""
        snapshot = snapshot_from_cache(self._cache, self._clock.now())
        slots: dict[tuple[str, str], str] = {}
        for slot in snapshot.slots:
            slots[Node.resource.kind, slot.name] = slot.name
            slots[NodeReclaim.resource.kind, slot.name] = slot.name  # A NodeReclaim has its slot's name.
            for name in filter(None, (transition.claim for transition in slot.status.recent_transitions)):
                slots[NodeClaim.resource.kind, name] = slot.name
        for claim in snapshot.claims:
            slots[NodeClaim.resource.kind, claim.name] = claim.slot_name
        for schedule in snapshot.schedules:
            if schedule.spec.slot_ref:
                slots[ScheduledMachine.resource.kind, schedule.name] = schedule.spec.slot_ref.name
        return slots
