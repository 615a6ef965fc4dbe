"""Reclaims a Cluster API machine for its owner.

The request is first copied to the ScheduledMachine's status, because the node and its annotations may be deleted later.
Then the pods are deleted, the schedule is disabled, and the Cluster API Machine is deleted without a drain. If the node
still exists after that, it stays cordoned until the owner ends the reclaim, because its kubelet could accept pods.

A step that fails does not stop the others. Only the Machine's deletion waits until the request is in the status.

See docs/design/reclaim.md.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.node.patches import reclaim_patch
from homelab_autoscaler.reclaim.auto_return import new_capi_reclaim_status, with_disabled_generation
from homelab_autoscaler.reclaim.replacements import describe_spared
from homelab_autoscaler.reclaim.request import clear_request, set_request_time
from homelab_autoscaler.reclaim.steps import Step, StepRunner
from homelab_autoscaler.schedule.backend.base import BackendResult, RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.backend.capi.drain import came_back
from homelab_autoscaler.schedule.backend.capi.node import with_uid_annotation
from homelab_autoscaler.slot.reclaim_request import ReclaimRequest, read_reclaim_request

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode, Pod
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.schedule.backend.capi.delete import MachineDeleter
    from homelab_autoscaler.schedule.backend.capi.locate import NodeLocation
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
        force_after: How long a deleted pod may remain before it is force-deleted.
    """

    def __init__(
        self, clock: Clock, deleter: MachineDeleter, disabler: ScheduleDisabler, force_after: timedelta
    ) -> None:
        self._clock = clock
        self._deleter = deleter
        self._disabler = disabler
        self._force_after = force_after
        self._recording: set[str] = set()  # UIDs of ScheduledMachines whose request is not in the status yet.

    def pending_request(self, scheduled_machine: ScheduledMachine, location: NodeLocation) -> ReclaimRequest | None:
        """Return the request to carry out, or None. New requests on protected or slot-managed nodes are ignored."""
        node = location.node
        eligible = (
            node is not None
            and not location.cluster.managed_by_slot(node)
            and not location.cluster.node_writer.protection_reason(node)
        )
        return _unfinished_request(scheduled_machine, node if eligible else None)

    def reclaim(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, request: ReclaimRequest, now: datetime
    ) -> BackendResult:
        """Advance the reclaim by one step. The result is `done` when the reclaim is complete."""
        location = objects.location
        known_nodes = [known for known in (location.node, location.leftover_node) if known is not None]
        node = next((known for known in known_nodes if known.uid == request.node_uid), None)
        steps = StepRunner(self._clock)
        record = scheduled_machine.status.reclaim
        if record is None or not _is_recorded(scheduled_machine, request):
            return self._record(scheduled_machine, objects, node, request, steps, now=now)
        self._recording.discard(scheduled_machine.uid)
        record = with_disabled_generation(scheduled_machine, record)
        # `disabled_generation` is set once the schedule shows that it was disabled. Never disable it a second time,
        # because a user returns the machine by enabling it.
        spared = self._eject(
            scheduled_machine, objects, node, request, steps, disable_schedule=record.disabled_generation is None
        )
        result = BackendResult(done=False)
        with steps.attempt(Step.LEAVE):
            if objects.lookup_error is not None:
                raise objects.lookup_error
            # A reclaim removes the Machine in the same way as the kill switch does. Its node needs no second cordon.
            without_drain = RemovalRequest(RemovalCause.KILL_SWITCH, drain_start=now, drain_timeout=timedelta())
            without_node = replace(objects, location=replace(location, node=None))
            result = self._deleter.remove(scheduled_machine, without_node, without_drain, now)
        removal_ended = result.done or bool(result.error) or steps.failed(Step.LEAVE)
        if node is not None and removal_ended and not steps.failed(Step.DISABLE_SCHEDULE):
            with steps.attempt(Step.CLEAR_REQUEST):
                clear_request(location.cluster.client, node)
        if node is not None and node.name == location.cluster.protection.own_node:
            # Delete the manager's own pod now that all urgent writes are sent. The next leader finishes the reclaim.
            with steps.attempt(Step.DELETE_PODS):
                location.cluster.evictor.eject(node, keep=lambda _: False, force_after=self._force_after)
        # Nothing repeats these steps once the reclaim is complete. A node that outlives its Machine needs its cordon.
        may_have_missed_node = location.is_cleanup_blocked and not scheduled_machine.deleting
        if (
            result.done
            and not may_have_missed_node
            and not steps.failed(Step.CORDON, Step.DISABLE_SCHEDULE, Step.CLEAR_REQUEST)
        ):
            return BackendResult(reclaim=record.model_copy(update={"handled_at": now}))
        return _unfinished(replace(result, reclaim=record), steps, now, spared)

    def _record(
        self,
        scheduled_machine: ScheduledMachine,
        objects: CapiObjects,
        node: CoreNode | None,
        request: ReclaimRequest,
        steps: StepRunner,
        *,
        now: datetime,
    ) -> BackendResult:
        """Return the record of a new request for the status. If an earlier record was not stored, also eject."""
        if not request.has_timestamp and node is not None:
            # The timestamp tells this request apart from later ones, so set it before recording the request.
            with steps.attempt(Step.RECORD):
                set_request_time(objects.location.cluster.node_writer, node, now)
                return BackendResult(done=False, requeue_at=now)
            if not steps.describe_failures():  # The node has changed since it was read.
                return _unfinished(BackendResult(), steps, now)
        if scheduled_machine.uid in self._recording:
            self._eject(scheduled_machine, objects, node, request, steps, disable_schedule=True)
        self._recording.add(scheduled_machine.uid)
        if not request.has_timestamp and node is not None:
            request = replace(request, requested_at=format_time(now))
        record = new_capi_reclaim_status(scheduled_machine, request, now)
        return BackendResult(done=False, requeue_at=now, reclaim=record)

    def _eject(
        self,
        scheduled_machine: ScheduledMachine,
        objects: CapiObjects,
        node: CoreNode | None,
        request: ReclaimRequest,
        steps: StepRunner,
        *,
        disable_schedule: bool,
    ) -> list[Pod]:
        """Remove the agent, cordon the node, delete its pods and disable the schedule. Return pods that came back."""
        location = objects.location
        # The node is cordoned before the first object is deleted.
        cordoned_at = min(filter(None, (obj.metadata.deletion_timestamp for _, obj in objects.owned)), default=None)
        spared: list[Pod] = []

        def is_kept(pod: Pod) -> bool:
            if came_back(pod, cordoned_at):
                spared.append(pod)
                return True
            return location.cluster.protection.is_own_pod(pod)

        if node is not None:
            with steps.attempt(Step.REMOVE_AGENT):
                node = location.cluster.agent_config.remove(node)
            with steps.attempt(Step.CORDON):
                patch = with_uid_annotation(node, scheduled_machine, reclaim_patch(node, "NoSchedule"))
                node = location.cluster.node_writer.cordon(node, patch)
            with steps.attempt(Step.DELETE_PODS):
                location.cluster.evictor.eject(node, keep=is_kept, force_after=self._force_after)
        if disable_schedule:
            with steps.attempt(Step.DISABLE_SCHEDULE):
                self._disabler.disable(scheduled_machine, request.identity, request.reason)
        if node is not None and steps.failed(Step.DELETE_PODS):
            with steps.attempt(Step.CORDON):  # Let Kubernetes remove the pods instead.
                location.cluster.node_writer.apply(node, reclaim_patch(node, "NoExecute"))
        return spared

    def clear_handled_request(self, scheduled_machine: ScheduledMachine, client: Client, node: CoreNode) -> None:
        """Remove the annotations of an already handled request from a node that is back in the cluster."""
        request = read_reclaim_request(node)
        if request is not None and _is_recorded(scheduled_machine, request):
            clear_request(client, node)


def _unfinished(result: BackendResult, steps: StepRunner, now: datetime, spared: Sequence[Pod] = ()) -> BackendResult:
    """Add the failed steps, their retry and the spared pods to the result. The schedule avoids the Error phase."""
    requeue_at, conditions = result.requeue_at, result.conditions
    if steps.retry_after is not None:
        retry_at = now + timedelta(seconds=steps.retry_after)
        requeue_at = min(retry_at, requeue_at or retry_at)
    failures = steps.describe_failures()
    if not conditions and (failures or spared):
        message = f"the operator {failures}" if failures else describe_spared(spared)
        conditions = (new_condition(MachineCondition.MACHINE_READY, False, MachineReason.MACHINE_NOT_READY, message),)
    return replace(result, done=False, error="", requeue_at=requeue_at, conditions=conditions)
