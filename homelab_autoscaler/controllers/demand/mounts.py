"""Provides the mounts of a machine's shares to the shutdown guards."""

from typing import TYPE_CHECKING, override

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.apps.app import app_of_pod
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.lifecycle.guards.base import Mount, Mounts
from homelab_autoscaler.slot.power_cut import find_power_cut

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.demand.cluster import ClusterView


class WatchedMounts(Mounts):
    """Reads the mounts from the watches of pods and volumes."""

    def __init__(self, workloads: Workloads) -> None:
        self._workloads = workloads
        self._nodes: dict[str, set[str]] = {}

    @override
    def pods(self, slot: Node, /, *, uncached: bool) -> Sequence[Mount] | None:
        """Read the pods from the cache or from the API server."""
        if (needs := self._read_needs(slot, uncached=uncached)) is None:
            return None
        return [Mount(pod.key, needs.fix_for(pod, slot)) for pod in needs.mounts(slot)]

    @override
    def nodes(self, slot: Node, /) -> Sequence[str]:
        """Return the remembered nodes, or all nodes while the pods are unknown.

        For a node, only current mounts count. Otherwise the nodes of a pool would all wait for each other.
        """
        if slot.spec.probe is None:
            needs = self._read_needs(slot, uncached=False)
            return sorted(_mounting_nodes(needs, slot)) if needs else []
        known = self._nodes.get(slot.uid) if self._workloads.find_failure() is None else None
        return sorted(self._workloads.node_names() if known is None else known)

    @override
    def running_apps(self, slot: Node, /, *, uncached: bool) -> Sequence[str]:
        """Read the apps from the cache. While the pods are unknown, every app may have some."""
        followers = self._workloads.following().followers_of(slot)
        if not followers:
            return []
        view = self._workloads.uncached_view() if uncached else self._workloads.view()
        pods = MachineNeeds(view, Trigger()).following_pods(slot) if view else []
        with_pods = {str(app_of_pod(pod)) for pod in pods}
        return [key for key, replicas in followers.items() if view is None or replicas or key in with_pods]

    def remember(self, view: ClusterView, needs: MachineNeeds) -> None:
        """Remember each node with a mount until it is off, because its drain removes the pods earlier."""
        self._nodes = {
            slot.uid: _mounting_nodes(needs, slot)
            | {name for name in self._earlier_nodes(view, slot) if not needs.is_presumed_off(name)}
            for slot in view.all(Node)
            if slot.spec.probe
        }

    def _read_needs(self, slot: Node, *, uncached: bool) -> MachineNeeds | None:
        view = self._workloads.uncached_view() if uncached else self._workloads.view()
        if view is None and slot.spec.probe is None:  # A node alone does not start the watches.
            view = self._workloads.listed_mounts(uncached=uncached)
        return None if view is None else MachineNeeds(view, Trigger())

    def _earlier_nodes(self, view: ClusterView, slot: Node) -> Iterable[str]:
        if slot.uid in self._nodes:
            return self._nodes[slot.uid]
        # After a restart in a power cut, any node may have been drained already.
        return self._workloads.node_names() if find_power_cut(view.group_of(slot)) else ()


def _mounting_nodes(needs: MachineNeeds, slot: Node) -> set[str]:
    pods = (*needs.mounts(slot), *needs.following_pods(slot))
    return {pod.state.node_name for pod in pods} - {slot.spec.kubernetes_node_name}
