"""Reclaims a Cluster API machine for its owner.

The request is first copied to the ScheduledMachine's status, because the node and its annotations may be deleted later.
Then the pods are deleted, the schedule is disabled, and the Cluster API Machine is deleted without a drain. If the node
still exists after that, it stays cordoned until the owner ends the reclaim, because its kubelet could accept pods.

See docs/design/reclaim.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.node.patches import reclaim_patch
from homelab_autoscaler.reclaim.auto_return import new_capi_reclaim_status, with_disabled_generation
from homelab_autoscaler.reclaim.request import clear_request, set_request_time
from homelab_autoscaler.schedule.backend.base import BackendResult, RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.backend.capi.node import with_uid_annotation
from homelab_autoscaler.slot.reclaim_request import ReclaimRequest, read_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.lifecycle.node.patches import NodeWriter
    from homelab_autoscaler.lifecycle.shutdown.eviction import PodEvictor
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
    from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
    from homelab_autoscaler.reclaim.eject import ReclaimProtection
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.backend.capi.delete import MachineDeleter
    from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects


def _unfinished_request(scheduled_machine: ScheduledMachine, node: CoreNode | None) -> ReclaimRequest | None:
    """Return the unfinished request from the status, or else a new request from the node, or None."""
    record = scheduled_machine.status.reclaim
    if record is not None and record.handled_at is None:
        return ReclaimRequest(record.node_name, record.node_uid, record.requested_at, record.reason)
    request = read_reclaim_request(node)
    return None if request is None or _is_recorded(scheduled_machine, request) else request


def _is_recorded(scheduled_machine: ScheduledMachine, request: ReclaimRequest) -> bool:
    record = scheduled_machine.status.reclaim
    return record is not None and (record.node_uid, record.requested_at) == (request.node_uid, request.requested_at)


class CapiReclaimer:
    """Carries out reclaim requests for Cluster API machines.

    Args:
        managed_by_slot: Returns whether a slot handles the node's reclaim requests instead.
        force_after: How long a deleted pod may remain before it is force-deleted.
    """

    def __init__(
        self,
        *,
        client: Client,
        node_writer: NodeWriter,
        evictor: PodEvictor,
        deleter: MachineDeleter,
        disabler: ScheduleDisabler,
        agent_config: AgentConfigWriter,
        protection: ReclaimProtection,
        managed_by_slot: Callable[[CoreNode], bool],
        force_after: timedelta,
    ) -> None:
        self._client = client
        self._node_writer = node_writer
        self._evictor = evictor
        self._deleter = deleter
        self._disabler = disabler
        self._agent_config = agent_config
        self._protection = protection
        self._managed_by_slot = managed_by_slot
        self._force_after = force_after

    def pending_request(self, scheduled_machine: ScheduledMachine, node: CoreNode | None) -> ReclaimRequest | None:
        """Return the request to carry out, or None. New requests on protected or slot-managed nodes are ignored."""
        eligible = node is not None and not self._managed_by_slot(node) and not self._protection.protection_reason(node)
        return _unfinished_request(scheduled_machine, node if eligible else None)

    def reclaim(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, request: ReclaimRequest, now: datetime
    ) -> BackendResult:
        """Advance the reclaim by one step. The result is `done` when the reclaim is complete."""
        known_nodes = [known for known in (objects.node, objects.leftover_node) if known is not None]
        node = next((known for known in known_nodes if known.uid == request.node_uid), None)
        if not request.has_timestamp and node is not None:
            # The timestamp tells this request apart from later ones, so set it before recording the request.
            set_request_time(self._client, node, now)
            return BackendResult(done=False, requeue_at=now)
        if not _is_recorded(scheduled_machine, request):
            return BackendResult(
                done=False, requeue_at=now, reclaim=new_capi_reclaim_status(scheduled_machine, request, now)
            )
        if node is not None:
            self._agent_config.sync(node, patterns=())  # Removes the agent's label and ConfigMap.
            patch = with_uid_annotation(node, scheduled_machine, reclaim_patch(node, "NoSchedule"))
            node, _ = self._node_writer.try_apply(node, patch)
            self._evictor.eject(node, keep=self._protection.is_own_pod, force_after=self._force_after)
            if objects.node is not None and objects.node.uid == node.uid:
                objects = replace(objects, node=node)  # Pass on the patched node, so that the removal sees the cordon.
        assert scheduled_machine.status.reclaim is not None
        record = with_disabled_generation(scheduled_machine, scheduled_machine.status.reclaim)
        # `disabled_generation` is set once the schedule shows that it was disabled. Never disable it a second time,
        # because a user returns the machine by enabling it.
        if record.disabled_generation is None:
            self._disabler.disable(scheduled_machine, request.identity, request.reason)
        # A reclaim removes the Machine in the same way as the kill switch does.
        without_drain = RemovalRequest(RemovalCause.KILL_SWITCH, drain_start=now, drain_timeout=timedelta())
        result = self._deleter.remove(scheduled_machine, objects, without_drain, now)
        if node is not None and node.name == self._protection.own_node:
            # Delete the manager's own pod now that all urgent writes are sent. The next leader finishes the reclaim.
            self._evictor.eject(node, keep=lambda _: False, force_after=self._force_after)
        if not result.done:
            # Keep the schedule out of the Error phase. The conditions still report a denied removal.
            return replace(result, error="", reclaim=record)
        if node is not None:
            clear_request(self._client, node)
        return BackendResult(reclaim=record.model_copy(update={"handled_at": now}))

    def clear_handled_request(self, scheduled_machine: ScheduledMachine, node: CoreNode) -> None:
        """Remove the annotations of an already handled request from a node that is back in the cluster."""
        request = read_reclaim_request(node)
        if request is not None and _is_recorded(scheduled_machine, request):
            clear_request(self._client, node)
