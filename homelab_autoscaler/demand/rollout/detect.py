"""Finds the DaemonSets and pods that expect a Node to work, even while its machine is off."""

import hashlib
import re
from collections import defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Taint
from homelab_autoscaler.demand.pod_fit.fit import why_excluded
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms
from homelab_autoscaler.demand.usage import has_no_replacement
from homelab_autoscaler.slot.moved_pods import MovedPods, owner_uid
from homelab_autoscaler.slot.tolerations import DRAIN_TAINTS, TaintToleration, describe_drain_toleration

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

_DAEMON_TOLERATIONS: Final = (
    *(TaintToleration(key, effect="NoExecute") for key in (names.TAINT_NOT_READY, names.TAINT_UNREACHABLE)),
    *(TaintToleration(f"node.kubernetes.io/{resource}-pressure") for resource in ("disk", "memory", "pid")),
    TaintToleration(names.TAINT_UNSCHEDULABLE),
)
"""See https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/#taints-and-tolerations."""
_OFF_TAINTS: Final = (*DRAIN_TAINTS, Taint(key=names.TAINT_UNREACHABLE, effect="NoSchedule"))
_CRON_JOB_RUN: Final = re.compile(r"(.+)-\d{8,}")
"""A CronJob names each Job after itself and the scheduled time, in minutes since 1970."""


@dataclass(frozen=True, slots=True)
class Rollout:
    """One version of a DaemonSet, or the pods of another controller, as seen from one Node.

    Attributes:
        key: Identifies the version or the controller in a `RolloutRecord`.
        owner: The DaemonSet, or one of the pods.
        pods: Its unfinished pods on the Node.
        needs_node: Whether the rollout cannot end while the Node's kubelet is not running.
        is_available: Whether nothing is left to wait for.
    """

    key: str
    owner: DaemonSetSummary | PodSummary
    pods: Sequence[PodSummary]
    needs_node: bool
    is_available: bool

    @property
    def subject(self) -> str:
        """The owner for messages, such as "DaemonSet kube-system/cilium"."""
        return f"{self.owner.resource.kind} {self.owner.namespace}/{self.owner.name}"

    @property
    def has_old_pod(self) -> bool:
        """Whether a replaced pod is still on the Node. A DaemonSet's status omits it unless it targets the Node."""
        versions = {pod.metadata.labels.get("pod-template-generation") for pod in self.pods if pod.deleting}
        return isinstance(self.owner, DaemonSetSummary) and bool(versions - {self.owner.state.template_generation})


def find_daemon_set_rollouts(
    daemon_sets: Iterable[DaemonSetSummary], node: CoreNode, pods: Iterable[PodSummary]
) -> Iterator[Rollout]:
    """Yield the current version of each DaemonSet. `pods` are those on the Node.

    A pod there counts even if the DaemonSet no longer targets the Node, because it uses up `maxUnavailable`.
    """
    room, by_owner = _room_of(node), _by_controller(pods)
    for daemon_set in daemon_sets:
        own, state = by_owner.get(daemon_set.uid, []), daemon_set.state
        key = _digest(f"{daemon_set.uid}/{state.template_generation}")
        yield Rollout(key, daemon_set, own, bool(own) or _targets(daemon_set, room), state.is_available)


def find_pod_rollouts(pods: Iterable[PodSummary]) -> Iterator[Rollout]:
    """Yield the controllers, other than DaemonSets, of the pods on a Node."""
    pods = filter(has_no_replacement, pods)
    for controller, own in _by_controller(pods).items():
        waiting = [pod for pod in own if pod.state.awaits_kubelet or _may_be_stranded(pod)]
        is_available = all(pod.state.is_ready for pod in own)
        yield Rollout(_digest(controller), (waiting or own)[0], waiting, bool(waiting), is_available)


def _may_be_stranded(pod: PodSummary) -> bool:
    """A pod that tolerates the drain can start just before the power-off, and then stays Running."""
    return pod.state.has_kubelet_status and bool(describe_drain_toleration(pod.needs.tolerations))


def was_forced_off(rollout: Rollout, record: ShutdownProgress) -> bool:
    """Return whether the last shutdown was forced despite these pods, or the pods that they replace."""
    if rollout.owner.resource.kind != "Pod" or record.drain_forced_at is None or record.ended_at is None:
        return False
    moved = MovedPods(record.ended_at, record.evicted_once)
    return all(
        moved.is_within_window(pod.state.scheduled_at)
        and (not pod.state.awaits_kubelet or owner_uid(pod) in moved.owner_uids)
        for pod in rollout.pods
    )


def targets_node_while_off(daemon_set: DaemonSetSummary, node: CoreNode) -> bool:
    """Return whether the DaemonSet wants a pod on the Node while the machine is off, so that it is never ready."""
    room = _room_of(node)
    return _targets(daemon_set, replace(room, taints=(*room.taints, *_OFF_TAINTS)))


def _targets(daemon_set: DaemonSetSummary, room: Room) -> bool:
    needs = daemon_set.needs
    if needs.problem or daemon_set.state.node_name not in {"", room.name}:
        return False
    return why_excluded(needs.rules, (*needs.tolerations, *_DAEMON_TOLERATIONS), room) is None


def excluding_taints(daemon_set: DaemonSetSummary, room: Room) -> list[Taint]:
    """Return the taints that keep the DaemonSet off a node on which it would otherwise run."""
    if not _targets(daemon_set, replace(room, taints=())):
        return []
    return [taint for taint in room.taints if not _targets(daemon_set, replace(room, taints=(taint,)))]


def _room_of(node: CoreNode) -> Room:
    return current_rooms([node], ())[node.name]


def _by_controller(pods: Iterable[PodSummary]) -> dict[str, list[PodSummary]]:
    """Group the unfinished pods by `_controller_of`."""
    groups = defaultdict(list)
    for pod in sorted((pod for pod in pods if not pod.ended), key=lambda pod: pod.key):
        groups[_controller_of(pod)].append(pod)
    return groups


def _controller_of(pod: PodSummary) -> str:
    """Identify the pod's CronJob, or else its controller by UID, or else its template."""
    owner = pod.metadata.controller_owner()
    if owner and owner.kind == "Job" and (run := _CRON_JOB_RUN.fullmatch(owner.name)):
        return f"{pod.namespace}/CronJob/{run[1]}"
    return owner.uid if owner else f"{pod.namespace}/{pod.state.template}"


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:10]
