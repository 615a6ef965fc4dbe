"""Removes a Cluster API machine: cordons the node, deletes the Machine, and then deletes the other parts.

The parts are the Machine and its bootstrap and infrastructure objects.

Cluster API drains the node, so its hooks and rules apply. It skips the drain in some Clusters, so `DRAIN_HOOK` keeps
the infrastructure until either Cluster API has started its drain, or `drain.py` has finished its own.

The order is strict, because deleting the infrastructure object first would remove the machine during its drain. Objects
with another ScheduledMachine's UID are never deleted. Removal can resume after a crash at any point:

- After the cordon, or after the Machine's timeouts and annotations were patched, the Machine is deleted.
- After the hook was removed, it is not added again, because the Machine is already being deleted.
- After the Machine's deletion started, the other parts wait until it is gone.
- After a part's deletion started, the removal waits until it is gone.
"""

from contextlib import contextmanager
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, MachineCondition, MachineReason
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.drain.eviction import is_node_empty
from homelab_autoscaler.lifecycle.node.patches import drain_patch, is_unschedulable
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.runtime import ApiError, MergePatch, NotFoundError
from homelab_autoscaler.schedule.backend.base import BackendResult, RemovalCause
from homelab_autoscaler.schedule.backend.capi.drain import advance_drain, came_back
from homelab_autoscaler.schedule.backend.capi.lookup import POLL_INTERVAL, describe_pause
from homelab_autoscaler.schedule.backend.capi.node import with_uid_annotation
from homelab_autoscaler.schedule.backend.capi.objects import (
    DRAIN_HOOK,
    SKIP_DETACH,
    SKIP_DRAIN,
    MachinePart,
    has_started_drain,
    is_at_pre_terminate_hook,
    no_timeouts_patch,
    pre_drain_hooks,
    status_summary,
)
from homelab_autoscaler.schedule.grace import drain_timeout

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import Condition, JsonObject
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.backend.base import RemovalRequest
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured
    from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects

log = structlog.get_logger(__name__)

STUCK_AFTER: Final = timedelta(minutes=10)
"""A deletion that takes longer than this is reported as stuck."""
_DENIED_RETRY_DELAY: Final = timedelta(minutes=1)
_SKIP_WAITS: Final = dict.fromkeys((SKIP_DRAIN, SKIP_DETACH), names.FIELD_MANAGER)


@contextmanager
def _best_effort(failure: str) -> Iterator[None]:
    """Log an API error instead of raising it. The next reconcile repeats the step."""
    try:
        yield
    except NotFoundError:
        return
    except ApiError as error:
        log.warning(failure, error=error.message)


def _cordon(scheduled_machine: ScheduledMachine, objects: CapiObjects, now: datetime) -> str:
    """Cordon the node, if it is accessible. Return why it still accepts pods, or ""."""
    if objects.node is None:
        return ""
    patch = with_uid_annotation(objects.node, scheduled_machine, drain_patch(objects.node, now))
    node, denial = objects.location.cluster.node_writer.try_cordon(objects.node, patch)
    if is_unschedulable(node):
        return ""
    return f"cordon failed: {denial.message if denial else 'a webhook or another controller reverts it'}"


def _drain_condition(node_name: str, detail: str, deadline: datetime, now: datetime) -> Condition:
    reason, outlook = MachineReason.MACHINE_NOT_READY, f"The drain times out at {format_time(deadline)}"
    if now >= deadline:
        reason = MachineReason.DRAIN_TIMED_OUT
        outlook = "The machine stays until the node is drained. To remove it anyway, set spec.killSwitch to true"
    text = f"draining node {node_name}: {detail}. {outlook}"
    return new_condition(MachineCondition.MACHINE_READY, False, reason, text)


def _wait_for_pod_data(objects: CapiObjects) -> tuple[Condition, ...]:
    """Return a condition if a pod has data in an `emptyDir`. Cluster API's drain would evict that pod."""
    node, evictor = objects.node, objects.location.cluster.evictor
    if node is None or node.status_unknown:
        return ()
    with_data = evictor.find_pods_with_data(node.name, None)
    for pod in evictor.remaining_pods(node.name)[0] if with_data else ():
        if pod.uid in with_data:
            text = f"the Machine is not deleted while pod {pod.namespace}/{pod.name} runs: {with_data[pod.uid]}"
            return (new_condition(MachineCondition.MACHINE_READY, False, MachineReason.MACHINE_NOT_READY, text),)
    return ()


def _is_forced(scheduled_machine: ScheduledMachine, removal: RemovalRequest) -> bool:
    """Return whether the machine is removed without a drain. The kill switch also applies during a deletion."""
    return removal.cause is RemovalCause.KILL_SWITCH or scheduled_machine.spec.kill_switch


def _needs_own_drain(objects: CapiObjects) -> bool:
    """Return whether Cluster API has skipped its drain, or is likely to skip it."""
    if objects.machine is not None and is_at_pre_terminate_hook(objects.machine):
        return not has_started_drain(objects.machine)
    return objects.cluster is None or not objects.cluster.spec.get("controlPlaneRef")


def _deleting_parts(objects: CapiObjects) -> list[Unstructured]:
    return [obj for _, obj in objects.owned if obj.deleting and obj is not objects.machine]


def stuck_objects(objects: CapiObjects, now: datetime) -> tuple[Unstructured, ...]:
    """Return the owned objects that have been terminating for at least `STUCK_AFTER`."""
    # The Machine's deletion includes the drain. Once it waits for another part, only that part's time counts.
    return tuple(
        obj
        for obj in _deleting_parts(objects) or [obj for _, obj in objects.owned]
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

    def __init__(self, client: Client, force_after: timedelta) -> None:
        self._force_after = force_after
        self._client = client

    def remove(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Advance the removal by one step. The result is `done` when no objects remain or they were abandoned.

        Raises:
            ApiError: A request failed with a transient error.
        """
        if is_abandoned(scheduled_machine) and objects.machine is not None and not _needs_own_drain(objects):
            with _best_effort("cannot remove the hook of an abandoned Machine"):  # This is the last reconcile.
                self._patch(objects.machine, {DRAIN_HOOK: None})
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
        capi_machine = objects.machine
        if capi_machine is None:  # The other parts may only be deleted once the Machine is gone.
            for _, part in objects.owned:
                self._delete(part)
            return BackendResult(done=False, requeue_at=now + POLL_INTERVAL)
        if now < removal.drain_start and not capi_machine.deleting:
            return BackendResult(done=False, requeue_at=removal.drain_start)
        if _is_forced(scheduled_machine, removal):
            self._force(scheduled_machine, objects, capi_machine, now)
            return BackendResult(done=False, requeue_at=now + POLL_INTERVAL)
        if capi_machine.deleting:
            # The deletion of a Cluster drains no node.
            is_released = has_started_drain(capi_machine) or (objects.cluster is not None and objects.cluster.deleting)
            capi_machine = self._patch(capi_machine, {DRAIN_HOOK: None} if is_released else {})
        if (problem := objects.location.problem) is not None:
            # The node may run pods, even if the Machine has no node name yet. Cluster API may be cut off as well.
            hint = ". The machine stays until its node can be drained. To remove it anyway, set spec.killSwitch to true"
            suffix = ("" if capi_machine.deleting else hint) + abandon_hint(scheduled_machine)
            return BackendResult(done=False, conditions=(problem.to_condition(MachineCondition.MACHINE_READY, suffix),))
        conditions: tuple[Condition, ...] = ()
        cordon_error = _cordon(scheduled_machine, objects, now)
        if removal.cause is RemovalCause.WINDOW and not capi_machine.deleting:
            conditions = _wait_for_pod_data(objects)
        pending = (
            "" if conditions else self._remove_gracefully(scheduled_machine, objects, capi_machine, cordon_error, now)
        )
        if pending and (deleted_at := capi_machine.metadata.deletion_timestamp):
            conditions = (_drain_condition(objects.node_name, pending, deleted_at + removal.drain_timeout, now),)
        return BackendResult(done=False, requeue_at=now + POLL_INTERVAL, conditions=conditions)

    def _remove_gracefully(
        self,
        scheduled_machine: ScheduledMachine,
        objects: CapiObjects,
        capi_machine: Unstructured,
        cordon_error: str,
        now: datetime,
    ) -> str:
        """Delete the Machine and follow its drain. Return what the drain waits for, or "" if none is running."""
        if describe_pause(objects.cluster, capi_machine):
            return ""
        if not capi_machine.deleting:
            adds_hook = objects.node is not None
            if adds_hook and is_abandoned(scheduled_machine):  # No later reconcile drains the node or removes a hook.
                if _needs_own_drain(objects):
                    return ""
                adds_hook = False
            # Undo a forced removal that was canceled before the deletion. A user's annotations have other values.
            current = capi_machine.metadata.annotations
            stale = {key: None for key, text in _SKIP_WAITS.items() if current.get(key) == text}
            self._patch(capi_machine, {**stale, DRAIN_HOOK: names.FIELD_MANAGER if adds_hook else None})
            self._delete(capi_machine)
            return ""
        if not is_at_pre_terminate_hook(capi_machine):
            infrastructure = objects.part(MachinePart.INFRASTRUCTURE)
            is_draining = objects.node_name and infrastructure is not None and not infrastructure.deleting
            is_noticed = capi_machine.status.get("phase") == "Deleting"  # Cluster API may be down.
            return status_summary(capi_machine) if is_draining and is_noticed else ""
        pending = ""
        if objects.node is not None and DRAIN_HOOK in capi_machine.metadata.annotations:
            # Without a cordon, evicted pods could be rescheduled to the same node.
            is_late = now >= (capi_machine.metadata.deletion_timestamp or now) + drain_timeout(scheduled_machine)
            if cordon_error and is_late and is_node_empty(objects.location.cluster.client, objects.node.name):
                cordon_error = ""
            pending = cordon_error or advance_drain(objects.location.cluster, capi_machine, objects.node, now)
        if not pending:
            self._patch(capi_machine, {DRAIN_HOOK: None})
        return pending

    def _force(
        self, scheduled_machine: ScheduledMachine, objects: CapiObjects, capi_machine: Unstructured, now: datetime
    ) -> None:
        """Delete the Machine without a drain. Also delete the pods, because Cluster API may be paused or down."""
        if objects.node is not None and not is_unschedulable(objects.node):  # Keep a reclaim's taint.
            _cordon(scheduled_machine, objects, now)
        hooks = dict.fromkeys((DRAIN_HOOK, *pre_drain_hooks(capi_machine))) if capi_machine.deleting else {}
        with _best_effort("cannot patch the Machine, its deletion may be delayed"):
            self._patch(capi_machine, {**_SKIP_WAITS, **hooks})
        try:
            self._delete(capi_machine)
        finally:
            if objects.node is not None:
                cluster, cordoned_at = objects.location.cluster, drain_taint_time(objects.node)
                with _best_effort("cannot delete the pods of the machine"):
                    cluster.evictor.eject(
                        objects.node,
                        lambda pod: cluster.protection.is_own_pod(pod) or came_back(pod, cordoned_at),
                        self._force_after,
                    )

    def _patch(self, capi_machine: Unstructured, changes: JsonObject) -> Unstructured:
        """Apply these changes to the Machine's annotations, remove its timeouts, and return it."""
        changes = {key: text for key, text in changes.items() if capi_machine.metadata.annotations.get(key) != text}
        spec = no_timeouts_patch(capi_machine)
        if not changes and not spec:
            return capi_machine
        # The UID makes the patch fail if the Machine has been replaced by one with the same name.
        patch = {"metadata": {"uid": capi_machine.uid, "annotations": changes}, "spec": spec}
        return self._client.patch(type(capi_machine), capi_machine.name, capi_machine.namespace, MergePatch(patch))

    def _delete(self, obj: Unstructured) -> None:
        if obj.deleting:
            return
        try:
            self._client.delete(type(obj), obj.name, obj.namespace, uid=obj.uid)
        except NotFoundError:
            return
