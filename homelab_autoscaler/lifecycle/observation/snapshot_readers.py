"""Readers that build a `SlotSnapshot`, and the cache indexes they use.

Reconciles read from the informer caches. The uncached check before a power command reads from the API server. Both
readers return the same type, so the same decision logic runs on both.
"""

from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, PowerState
from homelab_api.v2alpha1.probe import Probe, ProbeStatus
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.take_back import find_responsible_claim
from homelab_autoscaler.lifecycle.jobs.client import list_slot_jobs, recorded_job_names
from homelab_autoscaler.lifecycle.observation.slot_objects import recorded_node_name
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.runtime import KindNotServedError, get_or_none, last_jump
from homelab_autoscaler.slot.boot.evidence import node_for_claim
from homelab_autoscaler.slot.depends_on import INDEX_HOST, find_dependents
from homelab_autoscaler.slot.job_identity import job_slot_name

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import OwnerReference
    from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.observation.identity import IdentityChecker
    from homelab_autoscaler.runtime import Cache, Client, Clock, Lister
    from homelab_autoscaler.saved.keeper import SettingsKeeper
    from homelab_autoscaler.settings import Settings


INDEX_SLOT: Final = "slot"
"""Index of claims and Jobs by `<namespace>/<slot>`."""
INDEX_NODE_NAME: Final = "kubernetes-node-name"
"""Index of slots by Kubernetes Node name."""
INDEX_MACHINE_NODE: Final = "machine-node"
"""Index of Cluster API ScheduledMachines by their last known Node name, which may be out of date."""
INDEX_SCHEDULED_SLOT: Final = "scheduled-slot"
"""Index of ScheduledMachines by `<namespace>/<slot>`."""
INDEX_GROUP: Final = "group"
"""Index of slots by `<namespace>/<group>`."""
ProbedSlots = dict[tuple[str, str], tuple[Probe, ProbeStatus]]
"""The probe of each standalone machine and its latest result, by the slot's namespace and name."""


def slot_of_claim(claim: NodeClaim) -> Iterable[str]:
    """Return a claim's `INDEX_SLOT` key."""
    return (f"{claim.namespace}/{claim.slot_name}",)


def slot_of_job(job: Job) -> Iterable[str]:
    """Return a lifecycle Job's `INDEX_SLOT` key. Other Jobs have none."""
    slot = job_slot_name(job)
    return (f"{job.namespace}/{slot}",) if slot else ()


def slot_of_scheduled_machine(machine: ScheduledMachine) -> Iterable[str]:
    """Return a ScheduledMachine's `INDEX_SCHEDULED_SLOT` key. Cluster API machines have none."""
    return (f"{machine.namespace}/{machine.spec.slot_ref.name}",) if machine.spec.slot_ref else ()


def node_of_scheduled_machine(machine: ScheduledMachine) -> Iterable[str]:
    """Return a Cluster API ScheduledMachine's `INDEX_MACHINE_NODE` key, unless its Node is in a workload cluster."""
    node_ref = machine.status.node_ref if machine.status.workload_cluster is None else None
    return (node_ref.name,) if machine.spec.slot_ref is None and node_ref is not None else ()


def node_name_of_slot(slot: Node) -> Iterable[str]:
    """Return a slot's `INDEX_NODE_NAME` key."""
    return filter(None, (slot.spec.kubernetes_node_name,))


def group_of_slot(slot: Node) -> Iterable[str]:
    """Return a slot's `INDEX_GROUP` key."""
    return (f"{slot.namespace}/{slot.group}",) if slot.group else ()


class SnapshotReader(Protocol):
    """A source of slot snapshots."""

    def read(self, namespace: str, name: str, *, include_deleted: bool = False) -> SlotSnapshot | None:
        """Return a snapshot of the slot, or None if the slot does not exist.

        A slot that is being deleted counts as missing, unless `include_deleted` is set. A Group that is being
        deleted always counts as missing.
        """


def read_heartbeat(heartbeats: HeartbeatTracker, claim: NodeClaim | None, node: CoreNode | None) -> Heartbeat:
    """Return the kubelet's heartbeat if a decision depends on it, otherwise UNKNOWN.

    It is not needed while the Node is Ready or a claim is pending or booting. For an unclaimed machine, Ready=Unknown
    is accepted without reading the kubelet's Lease, so that machines that are off cause no API requests.

    `claim` is the slot's owning claim if it is still responsible for the machine, which means that it is active or has
    yet to be cleaned up (see `find_responsible_claim`). Otherwise it is None.
    """
    if observed_power(node) is PowerState.ON:
        return Heartbeat.UNKNOWN
    is_pending_or_booting = claim is not None and claim.wants_machine and claim.phase is not ClaimPhase.READY
    if is_pending_or_booting:
        return Heartbeat.UNKNOWN
    return heartbeats.read(node, verify_lease=claim is not None)


def claims_of(slot: Node, claims: Iterable[NodeClaim]) -> tuple[NodeClaim, ...]:
    """Return the given claims, except those that belong to an earlier slot with the same name."""

    def is_earlier_slot(owner: OwnerReference) -> bool:
        return (owner.kind, owner.name) == ("Node", slot.name) and owner.uid != slot.uid

    return tuple(claim for claim in claims if not any(map(is_earlier_slot, claim.metadata.owner_references)))


def _unless_deleted(group: Group | None) -> Group | None:
    return None if group is None or group.deleting else group


def _awaits_probe(slot: Node, probed_slots: ProbedSlots | None) -> bool:
    if slot.spec.probe is None or probed_slots is None or slot.spec.unsupported_reason:
        return False
    probe, latest = probed_slots.get((slot.namespace, slot.name), (None, None))
    stored = slot.status.probe
    return probe != slot.spec.probe or latest is None or stored is None or latest.state is not stored.state


class CachedSnapshotReader:
    """Builds snapshots from the informer caches, which may lag behind the API server.

    `UncachedSnapshotReader` describes the arguments that both readers take.
    """

    def __init__(
        self,
        cache: Cache,
        heartbeats: HeartbeatTracker,
        clock: Clock,
        settings: Settings,
        identity_checker: IdentityChecker,
        *,
        probed_slots: ProbedSlots | None = None,
        saved: SettingsKeeper | None = None,
    ) -> None:
        self._probed_slots, self._saved = probed_slots, saved
        self.identity_checker = identity_checker
        self._slots = cache.lister(Node)
        self._groups = cache.lister(Group)
        self._claims = cache.lister(NodeClaim)
        self._reclaims = cache.lister(NodeReclaim)
        self._nodes = cache.lister(CoreNode)
        self._jobs = cache.lister(Job)
        self._schedules = cache.lister(ScheduledMachine)
        self._heartbeats = heartbeats
        self._clock = clock
        self._settings = settings

    def read(self, namespace: str, name: str, *, include_deleted: bool = False) -> SlotSnapshot | None:
        """See `SnapshotReader.read`."""
        slot = self._slots.get(name, namespace)
        if slot is None or (slot.deleting and not include_deleted):
            return None
        claims = claims_of(slot, self._claims.by_index(INDEX_SLOT, f"{namespace}/{name}"))
        claim = find_responsible_claim(claims)
        node = node_for_claim(slot, claim, self._nodes.get(recorded_node_name(claim, slot)))
        group = _unless_deleted(self._groups.get(slot.group, namespace)) if slot.group else None
        schedules = tuple(self._schedules.by_index(INDEX_SCHEDULED_SLOT, f"{namespace}/{name}"))
        return SlotSnapshot(
            slot=slot,
            group=group,
            claims=claims,
            reclaim=self._reclaims.get(name, namespace),
            node=node,
            jobs=tuple(self._jobs.by_index(INDEX_SLOT, f"{namespace}/{name}")),
            heartbeat=read_heartbeat(self._heartbeats, claim, node),
            now=self._clock.now(),
            clock_jump=last_jump(self._clock),
            clock_settle_time=self._settings.clock_settle_time,
            power_off_wait=self._settings.power_off_wait,
            identity=self.identity_checker.check(slot, node),
            schedules=schedules,
            restore_freeze=self._saved.find_freeze(slot, group, *schedules) if self._saved else None,
            awaits_probe=_awaits_probe(slot, self._probed_slots),
            dependent_names=find_dependents(slot, self._slots.by_index(INDEX_HOST, f"{namespace}/{name}")),
            read_related=partial(self.read, namespace),
        )


class UncachedSnapshotReader:
    """Builds snapshots with several direct API requests, for the uncached check before a power command.

    Args:
        client: The API client.
        heartbeats: The shared heartbeat tracker.
        clock: The operator's clock.
        settings: The operator's settings.
        identity_checker: Checks the machine's identity. It needs all slots and Nodes, so it may use caches.
        probed_slots: The results of this process. With None, the stored `status.probe` is trusted.
        saved: Knows whether saved settings are missing. With None, the objects count as complete.
        cached_slots: Saves listing all slots to find the dependents. The operator starts only slots in its cache.
    """

    def __init__(
        self,
        client: Client,
        heartbeats: HeartbeatTracker,
        clock: Clock,
        settings: Settings,
        identity_checker: IdentityChecker,
        *,
        probed_slots: ProbedSlots | None = None,
        saved: SettingsKeeper | None = None,
        cached_slots: Lister[Node] | None = None,
    ) -> None:
        self._probed_slots, self._saved = probed_slots, saved
        self._client, self._cached_slots = client, cached_slots
        self.identity_checker = identity_checker
        self._heartbeats = heartbeats
        self._clock = clock
        self._settings = settings

    def read(self, namespace: str, name: str, *, include_deleted: bool = False) -> SlotSnapshot | None:
        """See `SnapshotReader.read`.

        The NodeReclaim is read after the slot, claims, Node and Jobs, so a reclaim created during those reads is seen.
        """
        slot = get_or_none(self._client, Node, name, namespace)
        if slot is None or (slot.deleting and not include_deleted):
            return None
        claims = claims_of(slot, list_claims_for_slots(self._client, namespace, {name}))
        claim = find_responsible_claim(claims)
        node = get_or_none(self._client, CoreNode, recorded_node_name(claim, slot), namespace=None)
        node = node_for_claim(slot, claim, node)
        jobs = list_slot_jobs(self._client, slot, recorded_job_names(slot, claims))
        schedules = tuple(self._list_schedules(slot))
        group = _unless_deleted(get_or_none(self._client, Group, slot.group, namespace))
        return SlotSnapshot(
            slot=slot,
            group=group,
            claims=claims,
            node=node,
            jobs=tuple(jobs),
            heartbeat=read_heartbeat(self._heartbeats, claim, node),
            reclaim=get_or_none(self._client, NodeReclaim, name, namespace),
            now=self._clock.now(),
            clock_jump=last_jump(self._clock),
            clock_settle_time=self._settings.clock_settle_time,
            power_off_wait=self._settings.power_off_wait,
            identity=self.identity_checker.check(slot, node),
            schedules=schedules,
            awaits_probe=_awaits_probe(slot, self._probed_slots),
            restore_freeze=self._saved.find_freeze(slot, group, *schedules) if self._saved else None,
            dependent_names=self._find_dependents(slot),
            read_related=partial(self.read, namespace),
        )

    def _find_dependents(self, slot: Node) -> tuple[str, ...]:
        if self._cached_slots is None:
            return find_dependents(slot, self._client.list(Node, slot.namespace).items)
        return find_dependents(slot, self._cached_slots.by_index(INDEX_HOST, f"{slot.namespace}/{slot.name}"))

    def _list_schedules(self, slot: Node) -> list[ScheduledMachine]:
        """List the slot's ScheduledMachines. The list is empty if their CRD is not installed."""
        try:
            schedules = self._client.list(ScheduledMachine, slot.namespace).items
        except KindNotServedError:
            return []
        return [
            machine for machine in schedules if f"{slot.namespace}/{slot.name}" in slot_of_scheduled_machine(machine)
        ]
