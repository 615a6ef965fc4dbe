"""Scale-down in the simulated Cluster Autoscaler: finds unneeded nodes, then taints, drains and deletes them.

A node is unneeded while it passes `is_removable`. It first gets the deletion candidate taint (PreferNoSchedule), and
the to-be-deleted taint (NoSchedule) once its deletion starts.
"""

from typing import TYPE_CHECKING, Final

from homelab_simulation.autoscaler.context import LoopStep
from homelab_simulation.autoscaler.node_groups import (
    DELETION_CANDIDATE_TAINT,
    SCALE_DOWN_DISABLED,
    TO_BE_DELETED_TAINT,
    has_taint,
    taints_except,
)
from homelab_simulation.autoscaler.packing import allocatable, place_pods, requested
from homelab_simulation.autoscaler.provider_client import CallError, CrashError
from homelab_simulation.autoscaler.state import NodeDeletion
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_simulation.autoscaler.context import AutoscalerContext, ClusterSnapshot
    from homelab_simulation.autoscaler.observe import ObserveStep
    from homelab_simulation.autoscaler.provider_client import GroupOptions

_SAFE_TO_EVICT_ANNOTATION: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
_MIRROR_ANNOTATION: Final = "kubernetes.io/config.mirror"


def pods_to_move(node: JsonObject, pods: Sequence[JsonObject]) -> list[JsonObject]:
    """Return the node's pods that would need another node.

    This excludes DaemonSet pods, static pods, finished pods and pods that are being deleted.
    """
    return [
        pod
        for pod in pods
        if objects.spec(pod).get("nodeName") == objects.name(node)
        and not objects.is_finished_pod(pod)
        and not objects.is_deleting(pod)
        and not _is_daemon_or_static(pod)
    ]


def utilization(node: JsonObject, pods: Sequence[JsonObject], *, with_daemon_sets: bool) -> float:
    """Return the requested fraction of the node's CPU or memory, whichever is larger."""
    node_pods = [
        pod
        for pod in pods
        if objects.spec(pod).get("nodeName") == objects.name(node)
        and not objects.is_finished_pod(pod)
        and (with_daemon_sets or not _is_daemon_or_static(pod))
    ]
    totals = {name: allocatable(name, node) for name in ("cpu", "memory")}
    return max((requested(name, node_pods) / total for name, total in totals.items() if total > 0), default=0.0)


def blocks_scale_down(pod: JsonObject, *, skip_system_pods: bool) -> bool:
    """Return whether a pod prevents its node's removal.

    The safe-to-evict annotation decides if it is set. Otherwise a pod blocks removal if it has no controller, or if it
    is in kube-system and `skip_system_pods` is set.
    """
    safe_to_evict = objects.annotations(pod).get(_SAFE_TO_EVICT_ANNOTATION)
    if safe_to_evict is not None:
        return safe_to_evict != "true"
    if objects.controller_of(pod) is None:
        return True
    return skip_system_pods and objects.namespace(pod) == "kube-system"


def is_removable(
    node: JsonObject,
    pods: Sequence[JsonObject],
    others: Sequence[Room],
    options: GroupOptions,
    *,
    ready: bool,
    skip_system_pods: bool,
) -> bool:
    """Return whether a node is underutilized or unready, and all its pods can move to the other nodes."""
    if objects.annotations(node).get(SCALE_DOWN_DISABLED) == "true":
        return False
    used = utilization(node, pods, with_daemon_sets=not options.ignore_daemon_sets)
    # A node without requests counts as underutilized even if the threshold is 0.
    if ready and used >= options.utilization_threshold and used > 0:
        return False
    moving = pods_to_move(node, pods)
    if any(blocks_scale_down(pod, skip_system_pods=skip_system_pods) for pod in moving):
        return False
    unplaced = place_pods(moving, list(others))
    return not unplaced


def _is_daemon_or_static(pod: JsonObject) -> bool:
    """Return whether the pod is a DaemonSet pod or a static pod, which are never rescheduled."""
    owner = objects.controller_of(pod)
    return _MIRROR_ANNOTATION in objects.annotations(pod) or (owner is not None and owner.get("kind") == "DaemonSet")


class ScaleDownStep(LoopStep):
    """The step of the loop that removes nodes.

    The real autoscaler deletes nodes in goroutines. Here `advance` moves each deletion forward explicitly, so that a
    test can stop at any point.

    `_options` holds the autoscaler's own flags and `_times` its delays in seconds. `_options.generation` is the range
    of Cluster Autoscaler releases that is simulated. Settings for one group come from the provider as `GroupOptions`.
    """

    def __init__(self, context: AutoscalerContext, observer: ObserveStep) -> None:
        super().__init__(context)
        self._observer = observer

    def scale_down(self, snapshot: ClusterSnapshot) -> None:
        """Find the unneeded nodes, and start deleting those that have been unneeded for long enough."""
        now = self._clock.monotonic()
        unneeded = self._unneeded_nodes(snapshot)
        since = self._state.unneeded_since
        self._state.unneeded_since = {name: since.get(name, now) for name in unneeded}
        self._update_candidate_taints(snapshot, unneeded)
        if self._is_in_cooldown(now):
            return
        started = 0
        for name in unneeded:
            if started >= self._options.max_empty_bulk_delete:
                break
            if self._try_start_deletion(snapshot, name, now):
                started += 1

    def _is_in_cooldown(self, now: float) -> bool:
        """Return whether a recent scale-up, scale-down or failure still delays scale-down."""
        cooldowns = (
            (self._state.last_scale_up_at, self._times.scale_down_delay_after_add),
            (self._state.last_scale_down_at, self._times.scale_down_delay_after_delete),
            (self._state.last_failure_at, self._times.scale_down_delay_after_failure),
        )
        return any(since is not None and now - since < delay for since, delay in cooldowns)

    def _new_taint(self, key: str, effect: str) -> JsonObject:
        """Return a taint whose value is the current Unix time, as the real autoscaler writes it."""
        return {"key": key, "value": str(int(self._clock.now().timestamp())), "effect": effect}

    def _try_start_deletion(self, snapshot: ClusterSnapshot, name: str, now: float) -> bool:
        """Taint a node for deletion and return True, unless it is too early or its group is at its minimum size."""
        node = next(node for node in snapshot.nodes if objects.name(node) == name)
        group_state = snapshot.group_states[snapshot.group_of_node[name]]
        try:
            group_options = self._provider.group_options(group_state.id)
            target_size = self._provider.target_size(group_state.id)
        except CallError as error:
            self.add_journal_entry("ScaleDownRefused", name, str(error))
            return False
        required_time = group_options.unneeded_time if snapshot.ready[name] else group_options.unready_time
        if now - self._state.unneeded_since[name] < required_time:
            return False
        deleting_count = sum(deletion.group == group_state.id for deletion in self._state.deletions.values())
        if target_size - deleting_count <= group_state.group.min_size:
            return False
        taints = [*taints_except(node, TO_BE_DELETED_TAINT), self._new_taint(TO_BE_DELETED_TAINT, "NoSchedule")]
        # Only some releases cordon the node. None leaves an existing cordon unchanged.
        cordon = True if self._options.generation.cordons else None
        if not self._cluster.update_node(node, taints, unschedulable=cordon):
            return False
        self._state.deletions[name] = NodeDeletion(name, group_state.id, now)
        self.add_journal_entry("ScaleDownStarted", name)
        return True

    def _unneeded_nodes(self, snapshot: ClusterSnapshot) -> list[str]:
        """Return the names of the removable nodes, starting with the one that has been unneeded the longest."""
        unneeded: list[str] = []
        now = self._clock.monotonic()
        for node in snapshot.nodes:
            name = objects.name(node)
            group_id = snapshot.group_of_node.get(name)
            if group_id is None or name in self._state.deletions:
                continue
            # A node that still exists long after the provider accepted its deletion can be scaled down again.
            deleted_at = self._state.deleted_at.get(name)
            taint_expired = deleted_at is not None and now - deleted_at >= self._times.deletion_taint_expiry
            if has_taint(node, TO_BE_DELETED_TAINT) and not taint_expired:
                continue
            others = [room for room in snapshot.schedulable_nodes() if room.name != name and room.name not in unneeded]
            group_options = snapshot.group_states[group_id].options
            ready = snapshot.ready[name]
            if is_removable(
                node, snapshot.pods, others, group_options, ready=ready, skip_system_pods=self._options.skip_system_pods
            ):
                unneeded.append(name)
        return sorted(unneeded, key=lambda name: (self._state.unneeded_since.get(name, now), name))

    def _update_candidate_taints(self, snapshot: ClusterSnapshot, unneeded: Sequence[str]) -> None:
        """Keep the deletion candidate taint on exactly the unneeded nodes, with at most `max_soft_taints` changes.

        The provider is queried again for the group of each node to change, although the snapshot has it.
        """
        changes = 0
        for node in snapshot.nodes:
            name = objects.name(node)
            is_unneeded = name in unneeded
            is_up_to_date = has_taint(node, DELETION_CANDIDATE_TAINT) == is_unneeded
            if is_up_to_date or changes >= self._options.max_soft_taints or has_taint(node, TO_BE_DELETED_TAINT):
                continue
            if self.group_of(node) is None:
                continue
            taints = taints_except(node, DELETION_CANDIDATE_TAINT)
            if is_unneeded:
                taints.append(self._new_taint(DELETION_CANDIDATE_TAINT, "PreferNoSchedule"))
            if self._cluster.update_node(node, taints, unschedulable=None):
                changes += 1

    def advance(self) -> None:
        """Advance each deletion: wait after tainting, evict the pods, wait for them, then call the provider."""
        if not self._state.deletions:
            return
        nodes = {objects.name(node): node for node in self._cluster.nodes()}
        pods = self._cluster.pods()
        now = self._clock.monotonic()
        for deletion in list(self._state.deletions.values()):
            node = nodes.get(deletion.node)
            if node is None:
                del self._state.deletions[deletion.node]
            elif now - deletion.tainted_at >= self._times.node_delete_delay_after_taint:
                self._drain(deletion, node, pods, now)

    def _drain(self, deletion: NodeDeletion, node: JsonObject, pods: Sequence[JsonObject], now: float) -> None:
        """Evict the node's pods. Delete the node once they are gone or `max_graceful_termination` has passed."""
        remaining = [
            pod
            for pod in pods
            if objects.spec(pod).get("nodeName") == deletion.node
            and not objects.is_finished_pod(pod)
            and (objects.is_deleting(pod) or pod in pods_to_move(node, pods))
        ]
        if deletion.evicting_since is None:
            deletion.evicting_since = now
        eviction_timed_out = now - deletion.evicting_since > self._times.max_pod_eviction_time
        for pod in remaining:
            if objects.is_deleting(pod):
                continue
            evicted = self._cluster.evict(pod)
            if not evicted and eviction_timed_out:
                self._abort_deletion(deletion, node, f"pod {objects.name(pod)} cannot be evicted")
                return
        if remaining and now - deletion.evicting_since <= self._times.max_graceful_termination:
            return
        self._delete_via_provider(deletion, node)

    def _delete_via_provider(self, deletion: NodeDeletion, node: JsonObject) -> None:
        try:
            group = self._provider.group_of(node)
        except CallError as error:
            self._abort_deletion(deletion, node, str(error))
            return
        if group is None:
            if self._options.generation.crashes_when_node_loses_group:
                raise CrashError(f"node {deletion.node} left its node group during the scale-down")
            self._abort_deletion(deletion, node, "the node no longer belongs to a node group")
            return
        try:
            self._provider.delete(deletion.group, [node])
        except CallError as error:
            self._abort_deletion(deletion, node, str(error))
            return
        now = self._clock.monotonic()
        del self._state.deletions[deletion.node]
        self._state.deleted_at[deletion.node] = now
        self._state.last_scale_down_at = now
        self._state.unneeded_since.pop(deletion.node, None)
        self.add_journal_entry("NodeDeleted", deletion.node)
        if self._options.generation.queries_template_after_delete:
            # The result is unused. The point is that the provider gets the same calls as from the real autoscaler.
            self._observer.provider_template(deletion.group)

    def _abort_deletion(self, deletion: NodeDeletion, node: JsonObject, reason: str) -> None:
        """Abort a deletion, and remove the node's taint and cordon."""
        del self._state.deletions[deletion.node]
        self._state.last_failure_at = self._clock.monotonic()
        self._observer.remove_deletion_taint(node)
        self.add_journal_entry("ScaleDownFailed", deletion.node, reason)
