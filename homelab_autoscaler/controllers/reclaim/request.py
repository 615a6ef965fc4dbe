"""The reclaim request controller: turns the reclaim annotations on a node into a NodeReclaim.

Power commands are already blocked from the moment the annotations are written (see `SlotSnapshot.is_reclaimed`). A
malformed reason or timestamp never prevents the reclaim. The request is rejected if the node is *protected*: it has a
control-plane role, or it runs the manager and no other node could. See docs/design/reclaim.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.reclaim.request import clear_request, set_request_time
from homelab_autoscaler.runtime import AlreadyExistsError, ControllerBuilder, Manager, MergePatch, Result
from homelab_autoscaler.runtime.controller.predicate import objects
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.reclaim_request import read_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.reclaim.eject import Ejector
    from homelab_autoscaler.runtime import Request
    from homelab_autoscaler.slot.reclaim_request import ReclaimRequest

_RETRY_SECONDS: Final = 0.5
_UNHANDLED_EVENT_INTERVAL_SECONDS: Final = 86400.0


class ReclaimRequestReconciler:
    """Reconciles Kubernetes nodes that have a reclaim request.

    A Cluster API machine without a reclaimable slot gets no NodeReclaim. The schedule controller carries out its
    request. This controller only rejects that request if the node is protected.
    """

    def __init__(self, deps: ControllerDependencies, ejector: Ejector) -> None:
        self._deps = deps
        self._ejector = ejector
        self._node_writer = NodeWriter(deps.client, deps.protection.removal_reason)

    def reconcile(self, request: Request) -> Result:
        """Accept, reject or clear the node's reclaim request."""
        node = self._deps.cached.nodes.get(request.name)
        reclaim_request = read_reclaim_request(node)
        if node is None or reclaim_request is None:
            return Result()
        slot = self._deps.cached.oldest_slot_for_node(node.name)
        snapshot = self._deps.snapshots.read(slot.namespace, slot.name) if slot is not None else None
        if snapshot is None or not snapshot.is_reclaimable:
            # The node has no slot, or neither the slot nor its schedules enable reclaim with `killIfCommands`.
            cluster_api_schedules = self._deps.cached.cluster_api_schedules(node.name)
            if not cluster_api_schedules:
                self._warn_unhandled(node, reclaim_request)
            elif protection_reason := self._deps.protection.removal_reason(node.name, node):
                self._reject(node, reclaim_request, protection_reason, cluster_api_schedules)
            return Result()
        if protection_reason := self._deps.protection.removal_reason(node.name, node, snapshot.slot):
            self._reject(node, reclaim_request, protection_reason, [snapshot.slot, *snapshot.schedules])
            return Result()
        if not reclaim_request.has_timestamp:
            # The time identifies the request. Writing it triggers the next reconcile, which creates the NodeReclaim.
            with self._ejector.eject_if_unrecorded(snapshot):
                set_request_time(self._node_writer, node, self._deps.clock.now())
            if reclaim_request.requested_at:
                key = names.ANNOTATION_RECLAIM_REQUESTED_AT
                message = (
                    f"annotation {key} of node {node.name} had an invalid value, so it was set to the current time"
                )
                self._deps.recorder.event(snapshot.slot, "Warning", events.ANNOTATION_UNREADABLE, message)
            return Result()
        with self._ejector.eject_if_unrecorded(snapshot):
            return self._ensure_node_reclaim(snapshot, reclaim_request)

    def _reject(
        self, node: CoreNode, reclaim_request: ReclaimRequest, protection_reason: str, related: Sequence[KubeObject]
    ) -> None:
        message = f"the reclaim request ({reclaim_request.reason}) was rejected because {protection_reason}"
        for obj in (*related, node):
            self._deps.recorder.event(obj, "Warning", events.NODE_PROTECTED, message)
        clear_request(self._deps.client, node)

    def _ensure_node_reclaim(self, snapshot: SlotSnapshot, reclaim_request: ReclaimRequest) -> Result:
        """Create the NodeReclaim for a request. If an earlier one is being deleted, wait until it is gone.

        If the slot already has a NodeReclaim, the reclaim controller handles the request as part of that one.
        """
        existing = snapshot.reclaim
        if existing is not None and existing.deleting:
            return Result(requeue_after=_RETRY_SECONDS)
        spec = NodeReclaimSpec(
            slot_ref=SlotRef(name=snapshot.slot.name),
            node_uid=reclaim_request.node_uid,
            reason=reclaim_request.reason,
            requested_at=annotation_values.read_time(reclaim_request.requested_at),
            source=ReclaimSource.AGENT,
            scheduled_machine=snapshot.schedules[0].name if snapshot.schedules else None,
        )
        # The exact text of the timestamp identifies the request. `spec.requestedAt` only has the parsed time.
        reclaim_annotations = {names.ANNOTATION_RECLAIM_REQUESTED_AT: reclaim_request.requested_at}
        if existing is None:
            # Without the finalizer, an early return would leave the request unhandled, and it would reclaim again.
            metadata = ObjectMeta(
                name=snapshot.slot.name,
                namespace=snapshot.slot.namespace,
                annotations={**reclaim_annotations, names.ANNOTATION_RECLAIMED_NODE_NAME: snapshot.node_name},
                finalizers=[names.FINALIZER_RECLAIM],
            )
            try:
                self._deps.client.create(NodeReclaim(metadata=metadata, spec=spec))
            except AlreadyExistsError:
                return Result(requeue_after=_RETRY_SECONDS)
        elif existing.spec.source is ReclaimSource.POWER_BUTTON:
            # This NodeReclaim was created because the owner powered the machine on manually. Now the agent requests a
            # reclaim too, so replace its source and reason with those of the request.
            body = {"metadata": {"uid": existing.uid, "annotations": reclaim_annotations}, "spec": spec.to_json()}
            self._deps.client.patch(NodeReclaim, existing.name, existing.namespace, MergePatch(body))
        return Result()

    def _warn_unhandled(self, node: CoreNode, reclaim_request: ReclaimRequest) -> None:
        """Warn that no slot or ScheduledMachine handles the request. The annotations stay on the node."""
        message = (
            f"the reclaim request ({reclaim_request.reason}) is ignored because this node has no slot or "
            "ScheduledMachine with killIfCommands. Set spec.killIfCommands on one of them"
        )
        self._deps.recorder.event(
            node,
            "Warning",
            events.RECLAIM_NOT_ENABLED,
            message,
            dedupe=(reclaim_request.identity,),
            dedupe_window=_UNHANDLED_EVENT_INTERVAL_SECONDS,
        )


def setup(manager: Manager, deps: ControllerDependencies, ejector: Ejector) -> None:
    """Register the controller for reclaim requests on Kubernetes Nodes."""
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    (
        ControllerBuilder(manager, "owner-request")
        .for_(CoreNode, predicate=objects(lambda node: names.ANNOTATION_RECLAIM_REQUESTED in node.metadata.annotations))
        .watches(NodeReclaim, mappers.to_nodes(mappers.slot), namespace=namespace, in_informer_thread=True)
        .complete(
            ErrorReporter(
                deps, ReclaimRequestReconciler(deps, ejector), lambda name, _: deps.cached.oldest_slot_for_node(name)
            )
        )
    )
