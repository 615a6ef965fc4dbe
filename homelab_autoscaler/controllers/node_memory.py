"""The node memory controller: restores a machine's labels, taints and annotations, and keeps their record up to date.

It also keeps those from the specs, and the on-demand taint, on the Node. It has its own queue and does not wait for
locks, claims, freezes or reclaims, so that a new Node gets its metadata as early as possible, even after a manual
power-on. See docs/design/remembered-nodes.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.controllers.api_denials import slot_denial_key
from homelab_autoscaler.controllers.mappers import EventMappers, pool_changed
from homelab_autoscaler.controllers.slot.conditions import find_older_slot
from homelab_autoscaler.lifecycle.node.applied import report_applied
from homelab_autoscaler.lifecycle.node.memory import (
    mark_pool_member,
    remember_node,
    resources_settled_at,
    restore_patch,
    slot_node,
)
from homelab_autoscaler.lifecycle.node.patches import drift_patch, on_demand_taint_patch
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.runtime.client import TokenBucket

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies

_DRIFT_BURST: Final = 10
_DRIFT_INTERVAL_SECONDS: Final = 30
"""After a burst, the time between writes to one Node. Another controller may revert each of them at once."""


class NodeMemoryReconciler:
    """Copies user metadata from a slot's record to a new Node, and otherwise from the Node to the record."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps
        self._drift_limits: dict[Request, TokenBucket] = {}

    def reconcile(self, request: Request) -> Result:
        """Reconcile one slot. It writes the Node at most once, and the watch event triggers the next reconcile."""
        deps = self._deps
        snapshot = deps.snapshots.read(request.namespace, request.name)
        if snapshot is None or snapshot.needs_takeover:
            self._drift_limits.pop(request, None)
            return Result()
        if find_older_slot(snapshot.slot, deps.cached.slots_for_node(snapshot.node_name)):
            return Result()
        node = slot_node(snapshot)
        is_starting = snapshot.owning_claim is not None and snapshot.owning_claim.is_starting_up
        # During a startup, the readiness gate adds the labels.
        writer = NodeWriter(deps.client, deps.protection.removal_reason)
        was_marked = not is_starting and mark_pool_member(writer, snapshot, deps.protection.own_node)
        if was_marked or deps.protection_reason(snapshot):
            return Result()
        if node is not None and (patch := restore_patch(snapshot)):
            deps.node_writer.apply(node, patch)
        else:
            remember_node(deps.client, deps.recorder, snapshot)
            if node is not None and (
                patch := drift_patch(node, snapshot.slot, snapshot.group, snapshot.owning_claim)
                or on_demand_taint_patch(node, snapshot.slot, snapshot.group)
            ):
                limit = TokenBucket(1 / _DRIFT_INTERVAL_SECONDS, _DRIFT_BURST, deps.clock)
                if not self._drift_limits.setdefault(request, limit).try_take():
                    return Result(requeue_after=_DRIFT_INTERVAL_SECONDS)
                report_applied(deps.recorder, snapshot.slot, node, deps.node_writer.apply(node, patch))
        settled_at = resources_settled_at(node) if node is not None else None
        if settled_at is None or settled_at <= snapshot.now:
            return Result()
        return Result(requeue_after=(settled_at - snapshot.now).total_seconds())


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the node memory controller."""
    namespace = deps.options.namespace
    (
        ControllerBuilder(manager, "node-memory")
        .for_(Node, namespace=namespace)
        .watches(CoreNode, EventMappers(deps.cached).slots_of_node, in_informer_thread=True)
        .watches(Group, EventMappers(deps.cached).slots_of_group, pool_changed, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(deps.denial_reporter.wrap(NodeMemoryReconciler(deps), "node-memory", slot_denial_key))
    )
