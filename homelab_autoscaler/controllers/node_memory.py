"""The node memory controller: restores a machine's labels, taints and annotations, and keeps their record up to date.

It also keeps those from the specs, and the on-demand taint, on the Node. It has its own queue and does not wait for
locks, claims, freezes or reclaims, so that a new Node gets its metadata as early as possible, even after a manual
power-on. See docs/design/remembered-nodes.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, pool_changed
from homelab_autoscaler.controllers.slot.conditions import find_older_slot
from homelab_autoscaler.demand.pod_fit.device_summaries import SliceSummary
from homelab_autoscaler.lifecycle.node.applied import report_applied
from homelab_autoscaler.lifecycle.node.memory import (
    mark_pool_member,
    remember_node,
    restore_patch,
    slot_node,
)
from homelab_autoscaler.lifecycle.node.patches import drift_patch, on_demand_taint_patch, pool_change_patch
from homelab_autoscaler.lifecycle.node.startup_taint import startup_taint_end, startup_taint_patches
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.runtime.client import TokenBucket
from homelab_autoscaler.slot.remembered_node import FEATURE_WAIT, RememberedNode

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_DRIFT_BURST: Final = 10
_DRIFT_INTERVAL_SECONDS: Final = 30
"""After a burst, the time between writes to one Node. Another controller may revert each of them at once."""


class NodeMemoryReconciler:
    """Copies user metadata from a slot's record to a new Node, and otherwise from the Node to the record."""

    def __init__(self, deps: ControllerDependencies, workloads: Workloads) -> None:
        self._deps = deps
        self._workloads = workloads
        self._drift_limits: dict[Request, TokenBucket] = {}

    def reconcile(self, request: Request) -> Result:
        """Reconcile one slot. It writes the Node at most once, and the watch event triggers the next reconcile."""
        deps = self._deps
        snapshot = deps.snapshots.read(request.namespace, request.name)
        if snapshot is None or snapshot.is_left_alone or not snapshot.node_name:
            self._drift_limits.pop(request, None)
            return Result()
        if find_older_slot(snapshot.slot, deps.cached.slots_for_node(snapshot.node_name)):
            return Result()
        node = slot_node(snapshot)
        is_starting = snapshot.owning_claim is not None and snapshot.owning_claim.is_starting_up
        writer = NodeWriter(deps.client, deps.protection.removal_reason)
        # During a startup, the readiness gate calls `mark_pool_member`.
        was_marked = not is_starting and mark_pool_member(writer, snapshot, deps.protection.own_node)
        if was_marked or deps.protection_reason(snapshot):
            return Result()
        if node is not None and self._update_startup_taint(snapshot, node):
            return Result()
        if node is not None and (patch := restore_patch(snapshot)):
            deps.node_writer.apply(node, patch)
        else:
            remember_node(deps.client, deps.recorder, snapshot, self._workloads.drivers_on(snapshot.node_name))
            if node is not None and (
                patch := drift_patch(node, snapshot.slot, snapshot.group, snapshot.owning_claim)
                or pool_change_patch(node, snapshot.slot, snapshot.group)
                or on_demand_taint_patch(node, snapshot.group)
            ):
                limit = TokenBucket(1 / _DRIFT_INTERVAL_SECONDS, _DRIFT_BURST, deps.clock)
                if not self._drift_limits.setdefault(request, limit).try_take():
                    return Result(requeue_after=_DRIFT_INTERVAL_SECONDS)
                report_applied(deps.recorder, snapshot.slot, node, deps.node_writer.apply(node, patch))
        return Result(requeue_after=_seconds_until_due(snapshot))

    def _update_startup_taint(self, snapshot: SlotSnapshot, node: CoreNode) -> bool:
        """Add or remove the startup taint. Return whether the Node was patched."""
        for patch in startup_taint_patches(snapshot, node):
            patched, error = self._deps.node_writer.try_apply(node, patch)
            if error is None:
                report_applied(self._deps.recorder, snapshot.slot, node, patched)
                return True
            if not error.refused:  # A transient error is retried. After a denial, try the next patch.
                raise error
        return False


def _seconds_until_due(snapshot: SlotSnapshot) -> float | None:
    """Return the time until the startup taint or the wait for the Node's features ends, or None."""
    record, now = RememberedNode.read(snapshot.slot), snapshot.now
    ends = (
        startup_taint_end(snapshot.node, now) if snapshot.node else None,
        record.waiting_since + FEATURE_WAIT if record and record.waiting_since else None,
    )
    return min(((end - now).total_seconds() for end in ends if end and end > now), default=None)


def setup(manager: Manager, deps: ControllerDependencies, workloads: Workloads) -> None:
    """Register the node memory controller."""
    namespace = deps.options.namespace
    controller = (
        ControllerBuilder(manager, "node-memory")
        .for_(Node, namespace=namespace)
        .watches(CoreNode, EventMappers(deps.cached).slots_of_node, in_informer_thread=True)
        .watches(Group, EventMappers(deps.cached).slots_of_group, pool_changed, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(ErrorReporter(deps, NodeMemoryReconciler(deps, workloads)))
    )

    def on_slice_change(obj: KubeObject | None) -> None:
        if isinstance(obj, SliceSummary):
            slots = deps.cached.slots_for_node(obj.node_name)
        else:
            slots = deps.cached.slots.list() if obj is None and workloads.drivers_on("") is not None else []
        for slot in slots:
            controller.enqueue(Request(slot.namespace, slot.name))

    workloads.subscribe(on_slice_change)
