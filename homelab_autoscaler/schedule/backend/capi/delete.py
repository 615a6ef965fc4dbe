"""Removes a Cluster API machine: drains the node, deletes the Machine, and then deletes the other parts.

The parts are the Machine and its bootstrap and infrastructure objects.

The order is strict, because deleting the infrastructure object first would remove the machine during its drain. Objects
with another ScheduledMachine's UID are never deleted. Removal can resume after a crash at any point:

- After a part that finos/5-spot created was annotated with the ScheduledMachine's UID, it is found by that annotation.
- After the cordon, the drain continues with the same start time.
- After the Machine's timeouts and annotations were patched, the Machine is deleted.
- After the Machine's deletion started, the other parts wait until it is gone.
- After a part's deletion started, the removal waits until it is gone.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, MachineCondition, MachineReason
from homelab_api.meta import format_time, join_first
from homelab_autoscaler.lifecycle.node.patches import drain_patch, is_unschedulable
from homelab_autoscaler.lifecycle.shutdown.eviction import is_overdue
from homelab_autoscaler.runtime import ApiError, MergePatch, NotFoundError
from homelab_autoscaler.schedule.backend.base import BackendResult, RemovalCause
from homelab_autoscaler.schedule.backend.capi.lookup import POLL_INTERVAL, adopt_objects
from homelab_autoscaler.schedule.backend.capi.node import with_uid_annotation
from homelab_autoscaler.schedule.backend.capi.objects import SKIP_DETACH, SKIP_DRAIN, DeletionTimeouts

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.backend.base import RemovalRequest
    from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured
    from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects

log = structlog.get_logger(__name__)

STUCK_AFTER: Final = timedelta(minutes=10)
"""A deletion that takes longer than this is reported as stuck."""
_DENIED_RETRY_DELAY: Final = timedelta(minutes=1)
_DRAIN_POLL_INTERVAL: Final = timedelta(seconds=1)
_BLOCKED_RETRY_DELAY: Final = timedelta(seconds=15)
_MAX_LISTED_PODS: Final = 3


@dataclass(frozen=True, slots=True)
class PendingDrain:
    """An unfinished drain: when to continue, and the reason and message for the status."""

    requeue_at: datetime
    reason: MachineReason
    message: str


def _drain(
    cluster: NodeCluster, scheduled_machine: ScheduledMachine, node: CoreNode, removal: RemovalRequest, now: datetime
) -> PendingDrain | None:
    """Cordon the node and advance its drain by one step. Return None when it has finished.

    The operator does this itself, so that it can report what blocks the drain. The kill switch only cordons the node.

    Raises:
        ConflictError: The node has changed since it was read.
        ApiError: The API server denies the list of pods, or the list is incomplete.
    """
    start = removal.drain_start
    # Cordon even for the kill switch, because the node may outlive its Machine and would accept pods.
    denial, is_forced = None, _is_forced(scheduled_machine, removal)
    if not is_forced or not is_unschedulable(node):  # Keep a reclaim's taint.
        patch = with_uid_annotation(node, scheduled_machine, drain_patch(node, start))
        node, denial = cluster.node_writer.try_apply(node, patch)
    if is_forced:
        return None
    timed_out = now >= start + removal.drain_timeout
    try:
        remaining, incomplete = cluster.evictor.remaining_pods(node.name, resume=True)
    except ApiError as error:
        if error.refused:
            raise
        return _pending_drain(node, f"cannot list its pods: {error.message}", removal, now, is_lasting=timed_out)
    pods = [pod for pod in remaining if not (timed_out and is_overdue(pod, now))]
    if not pods and incomplete is not None:
        raise incomplete
    if not pods and (timed_out or is_unschedulable(node)):
        return None
    if is_unschedulable(node):
        progress = cluster.evictor.step(node.name, pods, start)
        detail = join_first(progress.blocking_pods, _MAX_LISTED_PODS, "; ") or "waiting for pods to terminate"
        is_lasting = progress.all_denied or (timed_out and bool(progress.blocking_pods))
    else:  # Do not evict pods yet, because they could be rescheduled to the same node.
        detail = f"cordon failed: {denial.message if denial else 'a webhook or another controller reverts it'}"
        is_lasting = True
    return _pending_drain(node, detail, removal, now, is_lasting=is_lasting)


def _pending_drain(
    node: CoreNode, detail: str, removal: RemovalRequest, now: datetime, *, is_lasting: bool
) -> PendingDrain:
    deadline = removal.drain_start + removal.drain_timeout
    requeue_at = now + (_BLOCKED_RETRY_DELAY if is_lasting else _DRAIN_POLL_INTERVAL)
    message = f"draining node {node.name}: {detail}"
    if now >= deadline:
        message += ". The machine stays until the node is drained. To remove it anyway, set spec.killSwitch to true"
        return PendingDrain(requeue_at, MachineReason.DRAIN_TIMED_OUT, message)
    message += f". The drain times out at {format_time(deadline)}"
    return PendingDrain(min(deadline, requeue_at), MachineReason.MACHINE_NOT_READY, message)


def _is_forced(scheduled_machine: ScheduledMachine, removal: RemovalRequest) -> bool:
    """Return whether the machine is removed without a drain. The kill switch also applies during a deletion."""
    return removal.cause is RemovalCause.KILL_SWITCH or scheduled_machine.spec.kill_switch


def stuck_objects(objects: CapiObjects, now: datetime) -> tuple[Unstructured, ...]:
    """Return the owned objects that have been terminating for at least `STUCK_AFTER`."""
    return tuple(
        obj
        for _, obj in objects.owned
        if obj.metadata.deletion_timestamp is not None and now >= obj.metadata.deletion_timestamp + STUCK_AFTER
    )


def is_abandoned(scheduled_machine: ScheduledMachine) -> bool:
    """Return whether a user has allowed the ScheduledMachine's deletion to finish while its objects remain."""
    return (
        scheduled_machine.deleting
        and scheduled_machine.metadata.annotations.get(ANNOTATION_ABANDON) == scheduled_machine.uid
    )


def abandon_hint(scheduled_machine: ScheduledMachine) -> str:
    """Return a message suffix that explains the abandon annotation, or "" if the object is not being deleted."""
    if not scheduled_machine.deleting:
        return ""
    return (
        ". To delete this ScheduledMachine without waiting, annotate it with "
        f"{ANNOTATION_ABANDON}={scheduled_machine.uid}"
    )


class MachineDeleter:
    """Deletes the Cluster API objects that belong to a ScheduledMachine."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def remove(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Advance the removal by one step. The result is `done` when no objects remain or they were abandoned.

        Raises:
            ApiError: A request failed with a transient error.
        """
        if not objects.owned or (is_abandoned(scheduled_machine) and stuck_objects(objects, now)):
            return BackendResult(done=True)
        if reason := objects.location.protection_reason:
            # Cluster API would drain and delete the node together with its Machine.
            text = f"{reason}, so its Machine is not deleted{abandon_hint(scheduled_machine)}"
            protected = new_condition(MachineCondition.MACHINE_READY, False, MachineReason.NODE_PROTECTED, text)
            return BackendResult(done=False, requeue_at=now + _DENIED_RETRY_DELAY, conditions=(protected,))
        try:
            return self._advance(scheduled_machine, objects, removal, now)
        except ApiError as error:
            if not error.refused:  # Only a denial, for example by RBAC or a webhook, needs a user's attention.
                raise
            if is_abandoned(scheduled_machine):
                return BackendResult(done=True)
            text = f"the API server denied the removal of the machine: {error.message}{abandon_hint(scheduled_machine)}"
            not_ready = new_condition(MachineCondition.MACHINE_READY, False, MachineReason.DELETION_STUCK, text)
            return BackendResult(done=False, requeue_at=now + _DENIED_RETRY_DELAY, conditions=(not_ready,), error=text)

    def _advance(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        adopt_objects(self._client, scheduled_machine, objects)  # Annotates the parts that finos/5-spot created.
        capi_machine = objects.machine
        if capi_machine is None:  # The other parts may only be deleted once the Machine is gone.
            for _, part in objects.owned:
                self._delete(part)
            return BackendResult(done=False, requeue_at=now + POLL_INTERVAL)
        if now < removal.drain_start and not capi_machine.deleting:
            return BackendResult(done=False, requeue_at=removal.drain_start)
        is_urgent = _is_forced(scheduled_machine, removal)
        if (problem := objects.location.problem) is not None and not is_urgent:
            # The node may run pods, even if the Machine has no node name yet. Cluster API may be cut off as well.
            hint = ". The machine stays until its node can be drained. To remove it anyway, set spec.killSwitch to true"
            suffix = ("" if capi_machine.deleting else hint) + abandon_hint(scheduled_machine)
            return BackendResult(done=False, conditions=(problem.to_condition(MachineCondition.MACHINE_READY, suffix),))
        if objects.node is not None:
            pending_drain = _drain(objects.location.cluster, scheduled_machine, objects.node, removal, now)
            if pending_drain is not None:
                reason, text = pending_drain.reason, pending_drain.message
                not_ready = new_condition(MachineCondition.MACHINE_READY, False, reason, text)
                return BackendResult(done=False, requeue_at=pending_drain.requeue_at, conditions=(not_ready,))
        # Cluster API drains a node that the operator cannot find, for as long as that takes.
        capi_should_drain = objects.is_node_missing and not is_urgent
        timeouts = DeletionTimeouts(None if capi_should_drain else removal.drain_timeout)
        self._prepare_for_deletion(capi_machine, timeouts, skip_drain=not capi_should_drain, is_urgent=is_urgent)
        self._delete(capi_machine)
        return BackendResult(done=False, requeue_at=now + POLL_INTERVAL)

    def _prepare_for_deletion(
        self, capi_machine: Unstructured, timeouts: DeletionTimeouts, *, skip_drain: bool, is_urgent: bool
    ) -> None:
        """Set the Machine's timeouts and optionally skip Cluster API's drain, even if its deletion has started."""
        patch: JsonObject = {}
        annotations = {SKIP_DRAIN: "true", SKIP_DETACH: "true"} if skip_drain else {}
        missing = {key: text for key, text in annotations.items() if key not in capi_machine.metadata.annotations}
        if missing:
            patch["metadata"] = {"annotations": missing}
        timeout_patch = timeouts.spec_patch(capi_machine)
        if timeout_patch:
            patch["spec"] = timeout_patch
        if not patch:
            return
        # The UID makes the patch fail if the Machine has been replaced by one with the same name.
        patch["metadata"] = {**patch.get("metadata", {}), "uid": capi_machine.uid}
        try:
            self._client.patch(type(capi_machine), capi_machine.name, capi_machine.namespace, MergePatch(patch))
        except ApiError as error:
            if not error.refused and not is_urgent:
                raise
            # A Machine that cannot be patched can still be deleted. The patch is repeated during the deletion.
            log.warning(
                "cannot patch the Machine, its deletion may be delayed",
                machine=capi_machine.name,
                error=error.message,
            )

    def _delete(self, obj: Unstructured) -> None:
        if obj.deleting:
            return
        try:
            self._client.delete(type(obj), obj.name, obj.namespace, uid=obj.uid)
        except NotFoundError:
            return
