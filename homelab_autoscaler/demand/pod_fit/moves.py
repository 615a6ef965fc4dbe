"""Decides whether the pods of a node would certainly find other nodes during a drain. See docs/design/pod-fit.md."""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.demand.pod_fit.devices import NO_DEVICES, Devices
from homelab_autoscaler.demand.pod_fit.fit import uses_dra, why_uncertain, why_unfit
from homelab_autoscaler.demand.pod_fit.rejection import RejectionCause
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms, draining_room
from homelab_autoscaler.demand.pod_fit.topology import Topology

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.demand.pod_fit.topology import PodTopology
    from homelab_autoscaler.demand.pod_fit.volumes import Storage

_NO_ROOM: Final = "fits on no other node that stays on"


class UnplacedPod(NamedTuple):
    """A pod that has no certain place on another node.

    Attributes:
        pod: The pod.
        reason: The rest of a sentence about the pod, such as "fits on no other node that stays on".
        obstacle: `TOPOLOGY_SPREAD` or `ANTI_AFFINITY` if only that keeps the pod off some node. Otherwise None.
        fits_if_taints_honored: Whether the pod would fit with `nodeTaintsPolicy: Honor` in its spread constraints.
    """

    pod: PodSummary
    reason: str
    obstacle: RejectionCause | None = None
    fits_if_taints_honored: bool = False


class Destinations:
    """The nodes to which pods may be moved. Use one instance for all drains in one view of the cluster.

    Args:
        node_names: The names of these nodes.
        nodes: All Nodes. Those that are cordoned or off can still count for topology spread.
        pods: All pods.
        storage: The storage objects.
        devices: The DRA objects.
    """

    def __init__(
        self,
        node_names: Iterable[str],
        nodes: Sequence[CoreNode],
        pods: Sequence[PodSummary],
        storage: Storage,
        devices: Devices = NO_DEVICES,
    ) -> None:
        self._names = sorted(node_names)
        self._rooms = current_rooms(nodes, pods, devices)
        self._topology = Topology(nodes, pods)
        self._storage = storage
        self._devices = devices

    def find_unplaced(
        self, pods: Sequence[PodSummary], source: str, evicted: Iterable[PodSummary]
    ) -> list[UnplacedPod]:
        """Place replacements of the pods together, largest first, and return the pods that are left over.

        Args:
            pods: The pods to place. They may have ended or been deleted.
            source: The name of the node that is drained.
            evicted: All pods of the cluster that the drain removes from that node.
        """
        rooms = {name: self._rooms[name] for name in self._names if name != source}
        drained = [draining_room(self._rooms[source])] if source in self._rooms else []
        constraints = self._topology.constrain(pods, drained, evicted, is_pessimistic=True)
        all_needs = (self._devices.with_served_resources(self._storage.needs_of(pod)) for pod in pods)
        entries = zip(pods, all_needs, constraints, strict=True)
        unplaced = []
        for pod, needs, topology in sorted(entries, key=lambda entry: _size(entry[1]), reverse=True):
            in_use = [*drained, *rooms.values()]
            why_rejected = topology.checker(in_use)
            fitting = (room for room in rooms.values() if not (why_rejected(room) or why_uncertain(needs, room)))
            if (room := next(fitting, None)) is not None:
                rooms[room.name] = room.with_pods([needs], topology.itself)
            else:
                unplaced.append(_explain(pod, needs, topology, rooms.values(), in_use))
        return unplaced


def _explain(
    pod: PodSummary, needs: Needs, topology: PodTopology, rooms: Collection[Room], in_use: Collection[Room]
) -> UnplacedPod:
    if needs.problem:
        return UnplacedPod(pod, f"cannot be moved ({needs.problem})")
    may_use_dra = any(uses_dra(needs, room) and not why_unfit(needs, room) for room in rooms)
    if unchecked := needs.unmodelled or ("a request for a DRA device" if may_use_dra else ""):
        return UnplacedPod(pod, f"has {unchecked}, which the operator cannot check on other nodes")
    if not topology.is_constrained:
        return UnplacedPod(pod, _NO_ROOM)
    large_enough = [room for room in rooms if not why_uncertain(needs, room)]
    causes = {rejection.cause for rejection in map(topology.checker(in_use), large_enough) if rejection}
    # Anti-affinity is checked first, so it does not exclude the nodes that are rejected for their skew.
    if RejectionCause.TOPOLOGY_SPREAD in causes:
        would_fit = not all(map(topology.honoring_taints().checker(in_use), large_enough))
        return UnplacedPod(pod, f"{_NO_ROOM} because of its topology spread", RejectionCause.TOPOLOGY_SPREAD, would_fit)
    if RejectionCause.ANTI_AFFINITY in causes:
        return UnplacedPod(pod, f"{_NO_ROOM} because of pod anti-affinity", RejectionCause.ANTI_AFFINITY)
    return UnplacedPod(pod, _NO_ROOM)


def _size(needs: Needs) -> tuple[int, int, int, int]:
    """Return a sort key that is highest for the pods that are hardest to place."""
    requests = dict(needs.requests)
    constraints = len(needs.anti_affinity) + len(needs.spread)
    return len(needs.rules), constraints, requests.get("cpu", 0), requests.get("memory", 0)
