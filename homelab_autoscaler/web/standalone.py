"""The data source of the `dashboard` command, which shows what the kubeconfig's user may list."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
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

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime.cache.store import Transform
    from homelab_autoscaler.settings import Settings

_API_GROUPS: Final = frozenset({Node.resource.group, ScheduledMachine.resource.group})


def standalone_source(client: Client, namespace: str, clock: Clock, settings: Settings) -> DataSource:
    """Return a source with informers for the resources that the user may list. The caller runs its cache.

    Raises:
        ApiError: The API server did not respond, or the user may not list slots.
    """
    cache, left_out = Cache(client.transport, clock), []
    transforms: dict[type[KubeObject], Transform] = {CoreNode: trim_node, Job: trim_job, Pod: _trimmed_pod}
    kinds: tuple[type[KubeObject], ...] = (*SNAPSHOT_KINDS, CoreEvent)
    for kind in kinds:
        scope = None if kind in {CoreNode, Pod} else namespace
        listing = ApiListWatch(client.transport, clock, kind.resource, namespace=scope)
        try:
            listing.list(resource_version="", limit=1, continue_token="")
        except (ForbiddenError, KindNotServedError):
            if kind is Node:
                raise
            left_out.append(kind.resource.group_resource)
        else:
            cache.informer(kind, namespace=scope, transform=transforms.get(kind))
    events = _ListedEvents(cache, clock) if cache.covering(CoreEvent, namespace) else None
    return DataSource(cache, client, clock, settings, events, left_out=tuple(left_out))


def _trimmed_pod(pod: JsonObject) -> JsonObject:
    """Drop most of the pod, because pods are only counted per node."""
    spec, status = pod.get("spec") or {}, pod.get("status") or {}
    return {**pod, "spec": {"nodeName": spec.get("nodeName", "")}, "status": {"phase": status.get("phase", "")}}


class _ListedEvents:
    """An `EventHistory` that reads the Kubernetes Events about this project's resources."""

    since = None

    def __init__(self, cache: Cache, clock: Clock) -> None:
        self._cache = cache
        self._clock = clock

    def latest(self) -> list[RecentEvent]:
        return list(islice(self._newest_first(), MAX_EVENTS))

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        return list(
            islice(
                (event for event in self._newest_first() if (event.namespace, event.slot) == (namespace, name)),
                MAX_EVENTS,
            )
        )

    def _newest_first(self) -> Iterator[RecentEvent]:
        slots, events = self._slots_by_object(), []
        for event in self._cache.lister(CoreEvent).list():
            involved, last_observed = event.involved_object, event.series.last_observed_time if event.series else None
            at = last_observed or event.last_timestamp or event.event_time or event.metadata.creation_timestamp
            if at is not None and involved.api_version.partition("/")[0] in _API_GROUPS:
                subject = (involved.kind, event.namespace, involved.name, slots.get((involved.kind, involved.name)))
                events.append(RecentEvent(at, event.type, event.reason, event.message, *subject))
        return reversed(sorted(events, key=lambda recent: recent.at))  # noqa: C413 - of events in the same second, the later one comes first

    def _slots_by_object(self) -> dict[tuple[str, str], str]:
        """Map (kind, name) to the slot that the object belongs to, including claims that were deleted."""
        snapshot, claim = snapshot_from_cache(self._cache, self._clock.now()), NodeClaim.resource.kind
        return {
            **{(kind.resource.kind, slot.name): slot.name for slot in snapshot.slots for kind in (Node, NodeReclaim)},
            **{(claim, row.claim): slot.name for slot in snapshot.slots for row in slot.status.recent_transitions},
            **{(claim, obj.name): obj.slot_name for obj in snapshot.claims},
            **{
                (obj.resource.kind, obj.name): obj.spec.slot_ref.name for obj in snapshot.schedules if obj.spec.slot_ref
            },
        }
