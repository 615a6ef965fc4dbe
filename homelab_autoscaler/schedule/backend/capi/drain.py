"""Drains a node whose drain Cluster API has skipped.

Cluster API skips its pre-drain hooks, its drain and its wait for volumes unless the Cluster has control plane Machines
or an externally managed control plane. See https://cluster-api.sigs.k8s.io/tasks/automated-machine-management/machine_deletions
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.core import VolumeAttachment
from homelab_api.meta import join_first
from homelab_autoscaler.lifecycle.drain.eviction import is_overdue
from homelab_autoscaler.lifecycle.drain.policy import describe_return, drain_toleration
from homelab_autoscaler.lifecycle.drain.volumes import VolumeReader
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.backend.capi.objects import SKIP_DETACH, SKIP_DRAIN, pre_drain_hooks

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode, Pod
    from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured

_MAX_LISTED: Final = 3
_CORDON_MARGIN: Final = timedelta(seconds=20)
"""A pod that arrives this soon after a cordon may have been scheduled before the cordon took effect."""


def came_back(pod: Pod, cordoned_at: datetime | None) -> bool:
    """Return whether the pod has come to the node despite its cordon, so that its replacement would too."""
    if cordoned_at is None or pod.deleting or not pod.metadata.controller_owner():
        return False
    return pod.was_scheduled_after(cordoned_at if drain_toleration(pod) else cordoned_at + _CORDON_MARGIN)


def advance_drain(cluster: NodeCluster, machine: Unstructured, node: CoreNode, now: datetime) -> str:
    """Take one step in the drain of a cordoned node. Return what the drain waits for, or "" when it has finished."""
    if hooks := pre_drain_hooks(machine):
        return f"waiting for the hooks {join_first(hooks, _MAX_LISTED)}"
    if SKIP_DRAIN not in machine.metadata.annotations and (pending := _evict(cluster, machine, node, now)):
        return pending
    if SKIP_DETACH in machine.metadata.annotations or node.status_unknown:  # A detach needs a running kubelet.
        return ""
    try:
        attachments = cluster.client.list_bounded(VolumeAttachment, "").items
    except ApiError as error:
        fix = ". In a workload cluster, apply config/workload-cluster again" if error.refused else ""
        return f"cannot list VolumeAttachments: {error.message}{fix}"
    attached = sorted(entry.volume for entry in attachments if entry.spec.node_name == node.name)
    volumes = VolumeReader(cluster.client).unused(node, attached)
    return f"waiting for volumes to detach: {join_first(volumes, _MAX_LISTED)}" if volumes else ""


def _evict(cluster: NodeCluster, machine: Unstructured, node: CoreNode, now: datetime) -> str:
    try:
        remaining, incomplete = cluster.evictor.remaining_pods(node.name, resume=True)
    except ApiError as error:
        return f"cannot list its pods: {error.message}"
    # Without a kubelet, a terminating pod never disappears.
    pods = [pod for pod in remaining if _behavior(pod) != "skip" and not (node.status_unknown and is_overdue(pod, now))]
    if evictable := [pod for pod in pods if _behavior(pod) != "waitcompleted"]:
        since = machine.metadata.deletion_timestamp or now
        cordoned_at = max(since, drain_taint_time(node) or since)
        kept = {pod.uid: describe_return(pod) for pod in evictable if came_back(pod, cordoned_at)}
        progress = cluster.evictor.step(node.name, evictable, since, kept)
        return join_first(progress.blocking_pods, _MAX_LISTED, "; ") or "waiting for pods to terminate"
    if pods:
        return f"waiting for pod {pods[0].namespace}/{pods[0].name} to complete"
    return incomplete.message if incomplete else ""


def _behavior(pod: Pod) -> str:
    return pod.metadata.labels.get("cluster.x-k8s.io/drain", "").lower().replace("-", "")
