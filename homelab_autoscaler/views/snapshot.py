"""Reads the objects that views such as `status` show, either from the API server or from informer caches."""

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import ForbiddenError, KindNotServedError, SystemClock
from homelab_autoscaler.views.operator import OperatorReading, OperatorStatus, read_operator

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Cache, Client, Clock

SNAPSHOT_KINDS: tuple[type[KubeObject], ...] = (
    Node,
    Group,
    NodeClaim,
    NodeReclaim,
    ScheduledMachine,
    CoreNode,
    Job,
)
"""The kinds that are read for a `PoolSnapshot`."""
_MAX_LOOKUP_AGE: Final = timedelta(minutes=10)
_MIN_TIME = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class PoolSnapshot:
    """The objects of one or more pools at about the same time.

    Each kind is read with its own request or informer, so the lists may be slightly inconsistent with each other.

    Attributes:
        pods: Empty unless the caller adds them. No view shows pods, and reading them all is slow.
        at: When the snapshot was taken, by the API server's clock if available. `datetime.min` if not recorded.
        unread: The kinds that were not read. For these, an empty tuple means unknown.
        operator: Whether an operator keeps the statuses up to date, and acts on them.
    """

    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    jobs: tuple[Job, ...] = ()
    pods: tuple[Pod, ...] = ()
    schedules: tuple[ScheduledMachine, ...] = ()
    reclaims: tuple[NodeReclaim, ...] = ()
    at: datetime = _MIN_TIME
    unread: frozenset[type[KubeObject]] = frozenset()
    operator: OperatorStatus = OperatorStatus.RUNNING

    def with_operator(self, operator: OperatorReading) -> PoolSnapshot:
        """Return the snapshot with the operator's status. The time since it has stopped counts as unknown."""
        groups = tuple(operator.with_outage(group, self.at) for group in self.groups)
        return replace(self, operator=operator.status, groups=groups)

    def without_lookups(self) -> PoolSnapshot:
        """Leave out the temporary objects of `init`. Those that a killed command has left behind reappear later."""

        def is_shown(obj: KubeObject) -> bool:
            is_lookup = names.LOOKUP_LABELS.items() <= obj.metadata.labels.items()
            return not is_lookup or self.at - (obj.metadata.creation_timestamp or _MIN_TIME) > _MAX_LOOKUP_AGE

        return replace(self, groups=tuple(filter(is_shown, self.groups)), slots=tuple(filter(is_shown, self.slots)))


def read_pool_snapshot(client: Client, namespace: str | None, clock: Clock | None = None) -> PoolSnapshot:
    """Read all kinds except NodeReclaim directly from the API server.

    Nodes and Jobs are left unread if the user may not list them.

    Args:
        client: The API client.
        namespace: The pools' namespace, or None for all namespaces.
        clock: A clock that follows the API server's time. Defaults to this computer's clock.

    Raises:
        ApiError: A request failed.
    """
    unread: set[type[KubeObject]] = {NodeReclaim}
    clock = clock or SystemClock()

    def list_if_permitted[T: KubeObject](kind: type[T], scope: str | None) -> tuple[T, ...]:
        try:
            return tuple(client.list(kind, scope).items)
        except ForbiddenError:
            unread.add(kind)
            return ()

    snapshot = PoolSnapshot(
        groups=tuple(client.list(Group, namespace).items),
        slots=tuple(client.list(Node, namespace).items),
        claims=tuple(client.list(NodeClaim, namespace).items),
        nodes=list_if_permitted(CoreNode, None),
        jobs=list_if_permitted(Job, namespace),
        schedules=list_if_served(client, ScheduledMachine, namespace),
        at=clock.now(),
        unread=frozenset(unread),
    )
    return snapshot.without_lookups().with_operator(read_operator(client, clock))


def read_remaining_objects(client: Client, namespace: str | None) -> PoolSnapshot:
    """Read what remains of a pool during an uninstall. A kind whose CRD is gone counts as empty.

    ScheduledMachines and NodeReclaims are not read.

    Raises:
        ApiError: A request failed.
    """
    return PoolSnapshot(
        groups=list_if_served(client, Group, namespace),
        slots=list_if_served(client, Node, namespace),
        claims=list_if_served(client, NodeClaim, namespace),
        nodes=tuple(client.list(CoreNode).items),
        jobs=list_if_served(client, Job, namespace),
        unread=frozenset({ScheduledMachine, NodeReclaim}),
    )


def snapshot_from_cache(cache: Cache, now: datetime) -> PoolSnapshot:
    """Build a snapshot from informer caches. Kinds that are not watched or not yet synced are listed in `unread`."""
    synced = {informer.kind for informer in cache.informers() if informer.has_synced()}

    def list_cached[T: KubeObject](kind: type[T]) -> tuple[T, ...]:
        return tuple(cache.lister(kind).list()) if kind in synced else ()

    return PoolSnapshot(
        groups=list_cached(Group),
        slots=list_cached(Node),
        claims=list_cached(NodeClaim),
        nodes=list_cached(CoreNode),
        jobs=list_cached(Job),
        schedules=list_cached(ScheduledMachine),
        reclaims=list_cached(NodeReclaim),
        at=now,
        unread=frozenset(SNAPSHOT_KINDS) - synced,
    ).without_lookups()


def list_if_served[T: KubeObject](client: Client, kind: type[T], namespace: str | None) -> tuple[T, ...]:
    """List the objects of a kind, or return an empty tuple if the API server does not serve that kind."""
    try:
        return tuple(client.list(kind, namespace).items)
    except KindNotServedError:
        return ()


def is_unreconciled(slot: Node) -> bool:
    """Return whether the operator has never written to the slot. This is briefly true for every new slot."""
    is_observed = (slot.status.observed_generation or 0) > 0  # The CRD's default is -1.
    return not (slot.metadata.finalizers or is_observed or slot.status.conditions)
