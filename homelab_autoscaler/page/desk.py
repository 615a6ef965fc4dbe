"""The source of a page at a desk: whatever the user of a kubeconfig may list."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.trim import trimmed_job, trimmed_node
from homelab_autoscaler.facts.snapshot import KINDS, cached
from homelab_autoscaler.page.recent import KEPT, RecentEvent
from homelab_autoscaler.page.source import Source
from homelab_autoscaler.runtime import Cache, Client, Clock, ForbiddenError, KindNotServedError
from homelab_autoscaler.runtime.cache import ApiListWatch
from homelab_autoscaler.runtime.recorder import CoreEvent

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime.cache.store import Transform
    from homelab_autoscaler.settings import Settings

_OURS: Final = frozenset({Node.resource.group, ScheduledMachine.resource.group})


def desk_source(client: Client, namespace: str, clock: Clock, settings: Settings) -> Source:
    """A source whose cache is yet to be run.

    Raises:
        ApiError: the server does not answer, or slots cannot be listed: without them there is nothing to show.
    """
    cache, left_out = Cache(client.transport, clock), []
    trims: dict[type[KubeObject], Transform] = {CoreNode: trimmed_node, Job: trimmed_job, Pod: _trimmed_pod}
    kinds: tuple[type[KubeObject], ...] = (*KINDS, CoreEvent)
    for kind in kinds:
        where = None if kind in {CoreNode, Pod} else namespace
        listing = ApiListWatch(client.transport, clock, kind.resource, namespace=where)
        try:
            listing.list(resource_version="", limit=1, continue_token="")
        except (ForbiddenError, KindNotServedError):
            if kind is Node:
                raise
            left_out.append(kind.resource.group_resource)
        else:
            cache.informer(kind, namespace=where, transform=trims.get(kind))
    events = _ListedEvents(cache, clock) if cache.covering(CoreEvent, namespace) else None
    return Source(cache, client, clock, settings, events, left_out=tuple(left_out))


def _trimmed_pod(pod: JsonObject) -> JsonObject:
    """Pods are only counted."""
    spec, status = pod.get("spec") or {}, pod.get("status") or {}
    return {**pod, "spec": {"nodeName": spec.get("nodeName", "")}, "status": {"phase": status.get("phase", "")}}


class _ListedEvents:
    """The API server's events about our kinds. See `source.Events`."""

    since = None

    def __init__(self, cache: Cache, clock: Clock) -> None:
        self._cache = cache
        self._clock = clock

    def latest(self) -> list[RecentEvent]:
        return list(islice(self._all(), KEPT))

    def of_slot(self, namespace: str, name: str) -> list[RecentEvent]:
        return list(islice((one for one in self._all() if (one.namespace, one.slot) == (namespace, name)), KEPT))

    def _all(self) -> Iterator[RecentEvent]:
        slots, found = self._slots(), []
        for event in self._cache.lister(CoreEvent).list():
            about, again = event.involved_object, event.series.last_observed_time if event.series else None
            at = again or event.last_timestamp or event.event_time or event.metadata.creation_timestamp
            if at is not None and about.api_version.partition("/")[0] in _OURS:
                whose = (about.kind, event.namespace, about.name, slots.get((about.kind, about.name)))
                found.append(RecentEvent(at, event.type, event.reason, event.message, *whose))
        return reversed(sorted(found, key=lambda one: one.at))  # noqa: C413 - within one second the later comes first

    def _slots(self) -> dict[tuple[str, str], str]:
        """Slots by kind and name of what belongs to them, claims that are gone included."""
        known, claim = cached(self._cache, self._clock.now()), NodeClaim.resource.kind
        return {
            **{(kind.resource.kind, slot.name): slot.name for slot in known.slots for kind in (Node, NodeReclaim)},
            **{(claim, row.claim): slot.name for slot in known.slots for row in slot.status.recent_transitions},
            **{(claim, one.name): one.slot_name for one in known.claims},
            **{(one.resource.kind, one.name): one.spec.slot_ref.name for one in known.schedules if one.spec.slot_ref},
        }
