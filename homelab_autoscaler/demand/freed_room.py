"""Finds the pending pods that only wait for terminating pods on a running node. See docs/design/wake-on-demand.md."""

from collections import defaultdict
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.topology import Topology
from homelab_autoscaler.phase import observed_power

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime

    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.matching import PendingPod

_MARGIN: Final = timedelta(seconds=10)
"""Time for the kubelet to remove a pod after its grace period. It is also the scheduler's longest backoff."""
_MAX_WAIT: Final = timedelta(minutes=2)
"""How long a pod waits at most, whatever the grace periods are and however many pods terminate one after another."""


class RoomWait(NamedTuple):
    """The node on which a pending pod is about to get room, and when the pod stops waiting for it."""

    node_name: str
    until: datetime

    def describe(self) -> str:
        """Return the verdict for the pod."""
        until = format_time(self.until.replace(microsecond=0))
        return f"it waits for terminating pods to leave node {self.node_name}, and wakes no machine before {until}"

    def nominate(self, pod: PodSummary) -> PodSummary:
        """Return a copy of the pod that takes up room on the node."""
        return pod.model_copy(update={"state": pod.state._replace(nominated_node=self.node_name)})


class FreedRoom:
    """The room that terminating pods are about to leave on nodes that are Ready.

    Attributes:
        deadlines: When each of those pods counts as stuck, by its UID.
    """

    def __init__(self, view: ClusterView, now: datetime) -> None:
        self._view, self._now = view, now
        self.deadlines: dict[str, datetime] = {}
        self._leaving: dict[str, list[PodSummary]] = defaultdict(list)
        ready = {node.name for node in view.all(CoreNode) if observed_power(node) is PowerState.ON}
        for pod in view.all(PodSummary):
            gone_at = pod.metadata.deletion_timestamp  # The end of the grace period
            if gone_at and now < gone_at + _MARGIN and pod.state.node_name in ready and not pod.ended:
                self.deadlines[pod.uid] = gone_at + _MARGIN
                self._leaving[pod.state.node_name].append(pod)

    def assign(self, pending: Sequence[PendingPod], earlier: Mapping[str, RoomWait]) -> dict[str, RoomWait]:
        """Return the pods that wait, by UID.

        Args:
            pending: The pods that would otherwise wake a machine.
            earlier: The last result. Once the room is free, those pods give the scheduler a moment to place them.
        """
        now = self._now
        waits = {
            uid: wait._replace(until=min(wait.until, now + _MARGIN))
            for uid in (entry.pod.uid for entry in pending)
            if (wait := earlier.get(uid)) and now < wait.until
        }
        recent = [entry for entry in pending if self._leaving and now < self._gives_up_at(entry.pod)]
        recent.sort(key=lambda entry: (-entry.pod.state.priority, self._gives_up_at(entry.pod), entry.pod.key))
        for pod, node_name in self._place(recent) if recent else ():
            freed_at = max(self.deadlines[other.uid] for other in self._leaving[node_name])
            waits[pod.uid] = RoomWait(node_name, min(freed_at, self._gives_up_at(pod)))
        return waits

    def _gives_up_at(self, pod: PodSummary) -> datetime:
        return (pod.state.unschedulable_since or self._now) + _MAX_WAIT

    def _place(self, pending: Sequence[PendingPod]) -> Iterator[tuple[PodSummary, str]]:
        """Yield each pod that gets some of the room, with its node."""
        all_nodes, pods = self._view.all(CoreNode), self._view.all(PodSummary)
        nodes = [node for node in all_nodes if node.name in self._leaving]
        before = self._view.rooms_of(nodes, pods)
        after = list(self._view.rooms_of(nodes, (pod for pod in pods if pod.uid not in self.deadlines)).values())
        topology = Topology(all_nodes, pods)
        unclaimed = {name: list(leaving) for name, leaving in self._leaving.items()}
        placed, gone = [entry.pod for entry in pending], [pod for pod in pods if pod.uid in self.deadlines]
        rules = zip(topology.constrain(placed, ()), topology.constrain(placed, (), gone), strict=True)
        for entry, (rules_before, rules_after) in zip(pending, rules, strict=True):
            why_rejected_before, why_rejected = rules_before.checker(()), rules_after.checker(after)
            for position, room in enumerate(after):
                if why_unfit(entry.needs, room) or why_rejected(room):
                    continue
                if not (why_unfit(entry.needs, before[room.name]) or why_rejected_before(before[room.name])):
                    # The scheduler rejects the node for a reason that is not modelled, such as a device in use.
                    predecessor = next((old for old in unclaimed[room.name] if self._replaces(entry.pod, old)), None)
                    if predecessor is None:
                        continue
                    unclaimed[room.name].remove(predecessor)
                after[position] = room.with_pods([entry.needs], rules_after.itself)
                yield entry.pod, room.name
                break

    def _replaces(self, pod: PodSummary, old: PodSummary) -> bool:
        """Return whether the pod may need what the old pod has: a DRA device, a volume, or what equal specs request."""
        if self._view.devices.is_used_by(pod) and self._view.devices.is_used_by(old):
            return True
        shares_volume = not set(pod.state.pvc_names).isdisjoint(old.state.pvc_names)
        return pod.namespace == old.namespace and (shares_volume or pod.state.template == old.state.template)
