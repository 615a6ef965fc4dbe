"""Finds the machines that pods name in an annotation or mount. See docs/design/standalone-machines.md."""

from collections import defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.usage import BlockingPod, has_no_replacement, is_workload
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import DevicePower, State
from homelab_autoscaler.slot.ignored_pods import is_ignored
from homelab_autoscaler.slot.machine_addresses import hosts_of, hosts_of_node, without_domain
from homelab_autoscaler.slot.slot_names import SlotNames

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.trigger import Trigger

_OUT_OF_SERVICE: Final = "node.kubernetes.io/out-of-service"
"""With this taint, an administrator confirms that a node is off."""


class MachineNeed(NamedTuple):
    """A machine that a pod names or mounts.

    Attributes:
        pod: The pod.
        slot: The machine's slot.
        is_from_volume: Whether a volume names the machine, and not only the annotation.
        is_named: Whether the annotation names the machine.
        why_no_wake: Why the pod may not wake the machine, worded to follow "because", or "".
    """

    pod: PodSummary
    slot: Node
    is_from_volume: bool
    is_named: bool
    why_no_wake: str

    @property
    def may_be_mounted(self) -> bool:
        """Whether the pod may have mounted the volume."""
        return self.is_from_volume and bool(self.pod.state.node_name)

    @property
    def keeps_on(self) -> bool:
        """Whether the pod may keep the machine on. A mount does even if it may not wake the machine."""
        return self.may_be_mounted or not self.why_no_wake


def named_slots(pod: PodSummary) -> list[str]:
    """Return the entries of the pod's `needs-machines` annotation."""
    return pod.metadata.annotations.get(names.ANNOTATION_NEEDS_MACHINES, "").replace(",", " ").split()


def may_need_machine(pod: PodSummary) -> bool:
    """Return whether the pod has the annotation, or a volume that may be a share."""
    return bool(pod.state.servers or pod.state.pvc_names) or names.ANNOTATION_NEEDS_MACHINES in pod.metadata.annotations


def _is_out_of_service(node: CoreNode) -> bool:
    return any(taint.key == _OUT_OF_SERVICE for taint in node.spec.taints)


class MachineNeeds:
    """Relates pods and slots in one view of the cluster. `WakePlanner.needs` provides the callbacks.

    Args:
        awaits_boot: Returns whether a node is booting for a pending pod.
        may_fit: Returns whether a pending pod may fit on some node once its volumes have been created.
    """

    def __init__(
        self,
        view: ClusterView,
        trigger: Trigger,
        awaits_boot: Callable[[PodSummary], bool] = lambda _: False,
        may_fit: Callable[[PodSummary], bool] = lambda _: True,
    ) -> None:
        self._view, self._trigger, self._awaits_boot, self._may_fit = view, trigger, awaits_boot, may_fit
        self._by_host: dict[str, list[Node]] = defaultdict(list)
        self._by_node_host: dict[str, list[Node]] = defaultdict(list)
        self._names = SlotNames(view.all(Node))
        for slot in view.all(Node):
            for host in hosts_of(slot):
                self._by_host[host].append(slot)
            for host in hosts_of_node(node) if (node := view.node_of(slot)) else ():
                self._by_node_host[without_domain(host)].append(slot)

    def of_pod(self, pod: PodSummary) -> list[MachineNeed]:
        """Return the machines that the pod names or mounts and does not follow, whatever state the pod is in."""
        servers = sorted(self._view.storage.servers_of(pod))
        mounted = {key_of(slot): slot for server in servers for slot in self._find_servers(pod, server)}
        named = {key_of(slot): slot for name in named_slots(pod) if (slot := self._names.find(name, pod.namespace))}
        return [
            MachineNeed(pod, slot, key in mounted, key in named, self._why_no_wake(pod, slot, is_named=key in named))
            for key, slot in (named | mounted).items()
            if not self._view.following.follows(pod, slot)
        ]

    def describe_unknown(self, pod: PodSummary) -> str:
        """Return an error for the first entry of the pod's annotation that does not name exactly one slot, or ""."""
        name = next((name for name in named_slots(pod) if self._names.find(name, pod.namespace) is None), None)
        return self._names.describe_unknown(names.ANNOTATION_NEEDS_MACHINES, name) if name else ""

    def unknown(self) -> Iterator[tuple[PodSummary, str]]:
        """Yield the unfinished pods for which `describe_unknown` has an error, with the error."""
        return ((pod, error) for pod in self._pods if not pod.ended and (error := self.describe_unknown(pod)))

    def is_current(self, need: MachineNeed) -> bool:
        """Return whether the pod may be running, or is about to run."""
        pod = need.pod
        if pod.ended:
            return False
        if pod.state.node_name:
            if need.is_from_volume:
                return self._may_node_hold_mount(pod)
            return not self.is_presumed_off(pod.state.node_name)
        if pod.deleting or pod.state.is_gated:
            return False
        # The pod is not scheduled before its volume exists, and the CSI driver needs the server to create it.
        claims = self._view.storage.provisioning_claims(pod).values()
        awaits_volume = any(need.is_named or hosts_of(need.slot).intersection(servers) for servers in claims)
        return self._may_fit(pod) if awaits_volume else self._awaits_boot(pod)

    def is_presumed_off(self, node_name: str) -> bool:
        """Return whether the node has no heartbeat, and is tainted out-of-service or has a slot that reports Off."""
        view, node = self._view, self._view.node_named(node_name)
        if node is not None and not node.status_unknown:
            return False
        if node is not None and _is_out_of_service(node):
            return True
        slots = view.slots_for_node(node_name)
        is_claimed = any(claim.holds_machine for slot in slots for claim in view.claims_of(slot))
        may_be_on = any(Boot.read(slot).state is State.STARTING or Boot.read(slot).is_reported_on for slot in slots)
        return bool(slots) and not (is_claimed or may_be_on)

    def of_slot(self, slot: Node) -> Sequence[MachineNeed]:
        """Return the needs of all pods for the machine, oldest pod first. They may not be current."""
        return self._by_slot.get(key_of(slot), ())

    def of_silent_node(self, slot: Node) -> list[MachineNeed]:
        """Return the needs of the pods that are bound to the slot's node, if it went down without a drain.

        Such a pod never becomes pending. While the machine has a ready claim, `demand.idle` decides instead.
        """
        group, node = self._view.group_of(slot), self._view.node_of(slot)
        if group is None or group.spec.wake_on_demand is None or group.uses_cluster_autoscaler:
            return []
        if node is None or not node.status_unknown or Boot.read(slot).silence is None:
            return []
        if any(claim.wants_machine and not claim.is_starting_up for claim in self._view.claims_of(slot)):
            return []
        pods = (pod for pod in self._view.pods_on(node.name) if has_no_replacement(pod) and not pod.ended)
        waking = (pod for pod in pods if not (self._view.is_ignored(pod, slot) or self._trigger.why_restricted(pod)))
        return [MachineNeed(pod, slot, is_from_volume=False, is_named=False, why_no_wake="") for pod in waking]

    def mounts(self, slot: Node) -> list[PodSummary]:
        """Return the pods that may have a share of the machine mounted now."""
        return [need.pod for need in self.of_slot(slot) if need.may_be_mounted and self.is_current(need)]

    def following_pods(self, slot: Node) -> list[PodSummary]:
        """Return the pods that follow the machine and may have mounted it, even through a `hostPath`.

        A deleted pod ends before the kubelet unmounts its volumes, so it counts until it is gone.
        """
        following = self._view.following
        pods = self._view.all(PodSummary) if following.followers_of(slot) else ()
        bound = (pod for pod in pods if pod.state.node_name and following.follows(pod, slot))
        return [pod for pod in bound if (pod.deleting or not pod.ended) and self._may_node_hold_mount(pod)]

    def blocking_pods(self, slot: Node) -> list[BlockingPod]:
        """Return the pods that keep the machine on now, oldest first."""
        return [self._describe(need) for need in self.of_slot(slot) if need.keeps_on and self.is_current(need)]

    def fix_for(self, pod: PodSummary, slot: Node) -> str:
        """Return how a user can keep the pod from needing the machine, as an imperative, or "" for normal work."""
        node = self._view.node_named(pod.state.node_name)
        if node is None or not node.status_unknown:
            return "" if named_slots(pod) else self._view.following.advice_for(pod, slot)
        taint = f"run `kubectl taint node {node.name} {_OUT_OF_SERVICE}:NoExecute`"
        return f"bring its node {node.name} back. If you have checked that the node is off, you can instead {taint}"

    def _may_node_hold_mount(self, pod: PodSummary) -> bool:
        """Return whether the pod's node is on, or may only be hung. Containers keep running when a kubelet hangs."""
        if not self.is_presumed_off(pod.state.node_name):
            return True
        node = self._view.node_named(pod.state.node_name)
        # After a successful shutdown Job, the operator deletes the Node or sets its Suspended condition.
        if node is None or is_suspended(node) or _is_out_of_service(node):
            return False
        if any(Boot.read(slot).device is DevicePower.OFF for slot in self._view.slots_for_node(node.name)):
            return False
        return pod.state.has_kubelet_status

    def _describe(self, need: MachineNeed) -> BlockingPod:
        reason = "uses a share of the machine" if need.is_from_volume else "names the machine in needs-machines"
        return BlockingPod(need.pod, reason, self.fix_for(need.pod, need.slot))

    @cached_property
    def _pods(self) -> list[PodSummary]:
        pods = filter(may_need_machine, self._view.all(PodSummary))
        return [pod for pod in pods if names.LABEL_JOB_TYPE not in pod.metadata.labels]

    @cached_property
    def _by_slot(self) -> dict[str, list[MachineNeed]]:
        found, needs = defaultdict(list), (need for pod in self._pods for need in self.of_pod(pod))
        for need in sorted(needs, key=lambda need: (str(need.pod.metadata.creation_timestamp), need.pod.key)):
            found[key_of(need.slot)].append(need)
        return found

    def _find_servers(self, pod: PodSummary, host: str) -> list[Node]:
        """Return the machines at this address, except the pod's own node. A mount there ends with the node."""
        nodes = self._by_node_host.get(without_domain(host), ())
        others = (slot for slot in nodes if slot.spec.kubernetes_node_name != pod.state.node_name)
        return [*self._by_host.get(host, ()), *others]

    def _why_no_wake(self, pod: PodSummary, slot: Node, *, is_named: bool) -> str:  # noqa: PLR0911 - one for each reason
        group, needed_node = self._view.group_of(slot), slot.spec.kubernetes_node_name
        if restriction := self._trigger.why_restricted(pod):
            return restriction
        if group is None or group.spec.wake_on_demand is None:
            return f"pool {slot.group} has no spec.wakeOnDemand"
        if needed_node and not is_workload(pod):  # The pods of a DaemonSet would keep each other's nodes on.
            return "a DaemonSet pod or static pod cannot request a node"
        if needed_node and not is_named:  # The address of a node is unknown once its Node is deleted.
            return f"a volume wakes no node. Name the machine in the pod's annotation {names.ANNOTATION_NEEDS_MACHINES}"
        if pod.state.node_name and self.is_presumed_off(pod.state.node_name):
            return f"its node {pod.state.node_name} has no heartbeat"
        if pod.deleting and needed_node and needed_node == pod.state.node_name:
            return "the pod is leaving that machine"
        return "the pod matches wakeOnDemand.ignorePods" if is_ignored(pod, group) else ""
