"""One look at a pool: the objects that a person wants to see together, from lists or from caches."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, TypeVar

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, GroupCondition, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.standstill import Cause
from homelab_autoscaler.runtime import KindNotServedError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Cache, Client, Clock

T = TypeVar("T", bound=KubeObject)
KINDS: tuple[type[KubeObject], ...] = (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine, CoreNode, Job, Pod)
"""What a snapshot is made of."""
_LONG_AGO = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Objects as of about one moment; the lists are not from one resourceVersion, so that they may disagree a little.

    Attributes:
        pods: of every namespace, since any may run on a machine.
        at: when it was taken, by the server's clock.
        unread: the kinds that were not read: that none of them is here says nothing.
    """

    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    jobs: tuple[Job, ...] = ()
    pods: tuple[Pod, ...] = ()
    schedules: tuple[ScheduledMachine, ...] = ()
    reclaims: tuple[NodeReclaim, ...] = ()
    at: datetime = _LONG_AGO
    unread: frozenset[type[KubeObject]] = frozenset()


def take(client: Client, namespace: str | None, clock: Clock | None = None) -> Snapshot:
    """Read everything but reclaims now, uncached.

    Args:
        client: to read with.
        namespace: the pools'; None for all.
        clock: the server's, as far as it is known; None for this computer's.

    Raises:
        ApiError: the server refused or did not answer.
    """
    return Snapshot(
        groups=tuple(client.list(Group, namespace).items),
        slots=tuple(client.list(Node, namespace).items),
        claims=tuple(client.list(NodeClaim, namespace).items),
        nodes=tuple(client.list(CoreNode).items),
        jobs=tuple(client.list(Job, namespace).items),
        pods=tuple(client.list(Pod).items),
        schedules=list_if_served(client, ScheduledMachine, namespace),
        at=clock.now() if clock is not None else datetime.now(UTC),
        unread=frozenset({NodeReclaim}),
    )


def take_what_is_left(client: Client, namespace: str | None) -> Snapshot:
    """What can still be read of a pool that is being taken away: a kind that the server does not know is empty.

    Pods are not read.

    Raises:
        ApiError: the server refused or did not answer.
    """
    return Snapshot(
        groups=list_if_served(client, Group, namespace),
        slots=list_if_served(client, Node, namespace),
        claims=list_if_served(client, NodeClaim, namespace),
        nodes=tuple(client.list(CoreNode).items),
        jobs=list_if_served(client, Job, namespace),
        unread=frozenset({Pod, ScheduledMachine, NodeReclaim}),
    )


def cached(cache: Cache, now: datetime) -> Snapshot:
    """What the caches hold, without a request. A kind that is not watched, or not listed yet, is unread."""
    filled = {informer.kind for informer in cache.informers() if informer.has_synced()}

    def held(kind: type[T]) -> tuple[T, ...]:
        return tuple(cache.lister(kind).list()) if kind in filled else ()

    return Snapshot(
        groups=held(Group),
        slots=held(Node),
        claims=held(NodeClaim),
        nodes=held(CoreNode),
        jobs=held(Job),
        pods=held(Pod),
        schedules=held(ScheduledMachine),
        reclaims=held(NodeReclaim),
        at=now,
        unread=frozenset(KINDS) - filled,
    )


def list_if_served(client: Client, kind: type[T], namespace: str | None) -> tuple[T, ...]:
    """The objects of a kind; none where the server does not know it."""
    try:
        return tuple(client.list(kind, namespace).items)
    except KindNotServedError:
        return ()


def only_watched(group: Group | None) -> bool:
    """Whether the pool's manager said last that it only watches."""
    said = group.status.conditions if group is not None else ()
    found = next((entry for entry in said if entry.type == GroupCondition.FROZEN), None)
    return found is not None and found.status == "True" and found.reason == Cause.WATCHING
