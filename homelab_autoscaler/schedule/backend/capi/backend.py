"""The entry point of the Cluster API backend.

This backend sends no power commands. When a window closes, the machine leaves the cluster and may stay on, depending on
its infrastructure provider.

The backend only modifies Cluster API objects that belong to the ScheduledMachine. The deletion of a ScheduledMachine
waits until they are gone, unless a user sets the `abandon` annotation. A node that outlives its Machine stays cordoned
until the next window. A node in another cluster is not drained or tainted here. Cluster API drains it.

The *parts* are the Cluster API Machine (`objects.machine`), its bootstrap config and its infrastructure object.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ANNOTATION_RETURN_NOW
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.node.patches import grace_cordon_patch
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.reclaim.auto_return import (
    capi_return_time,
    needs_explicit_return,
    return_delayed_condition,
    with_return_count_reset,
    with_return_counted,
)
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.backend.base import BackendResult, ObservedMachine
from homelab_autoscaler.schedule.backend.capi.create import CreationBackoff, MachineCreator
from homelab_autoscaler.schedule.backend.capi.delete import CapiNodeDrainer, MachineDeleter, is_abandoned
from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery, server_version
from homelab_autoscaler.schedule.backend.capi.lookup import POLL_INTERVAL, CapiObjectFinder, CapiObjects, adopt_objects
from homelab_autoscaler.schedule.backend.capi.node import (
    NodeSyncer,
    applied_taints,
    no_node_conditions,
    with_uid_annotation,
)
from homelab_autoscaler.schedule.backend.capi.reclaim import CapiReclaimer
from homelab_autoscaler.schedule.backend.capi.status import machine_ready_condition, status_refs, stored_refs

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.lifecycle.shutdown.eviction import PodEvictor
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
    from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.schedule.backend.base import RemovalRequest
    from homelab_autoscaler.slot.node_protection import NodeProtection

_RUNNING_POLL_INTERVAL: Final = timedelta(minutes=1)
"""Poll interval for a running machine. Machines are not watched, so only polling detects a deletion."""


@dataclass(frozen=True, slots=True)
class ObservedCapiMachine(ObservedMachine):
    """An observed machine with its Cluster API objects, for use in the same reconcile."""

    objects: CapiObjects = field(default_factory=CapiObjects)


class CapiBackend:
    """Provides machines through Cluster API. Implements `ScheduleBackend`.

    Args:
        client: A client with the permissions in `CLUSTER_API_PERMISSIONS`.
        node_writer: Writes cordons, taints and annotations to nodes.
        evictor: Removes pods from a node, in a drain or a reclaim.
        get_node: Returns a node by name, from a cache that keeps its full metadata and spec.
        drain_timeout: Returns the drain timeout of a ScheduledMachine.
        disabler: Disables a reclaimed machine's schedule, and removes the annotations that record this.
        agent_config: Writes the agent's node label and ConfigMap.
        protection: Identifies the manager's own node and pod.
        managed_by_slot: Returns whether a slot has reclaimed the node or handles its agent and reclaim requests.
        force_after: How long an ejected pod may remain before it is force-deleted.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        node_writer: NodeWriter,
        evictor: PodEvictor,
        get_node: Callable[[str], CoreNode | None],
        drain_timeout: Callable[[ScheduledMachine], timedelta],
        disabler: ScheduleDisabler,
        agent_config: AgentConfigWriter,
        protection: NodeProtection,
        managed_by_slot: Callable[[CoreNode], bool],
        force_after: timedelta,
    ) -> None:
        self._client = client
        self._node_writer = node_writer
        self._evictor = evictor
        self.discovery = KindDiscovery(client, clock)
        self._backoff = CreationBackoff()
        self._finder = CapiObjectFinder(self.discovery, get_node)
        self._creator = MachineCreator(
            client, self.discovery, self._backoff, drain_timeout, lambda _: server_version(client, clock)
        )
        self._deleter = MachineDeleter(client, CapiNodeDrainer(node_writer, evictor), node_writer.protection_reason)
        self._node_syncer = NodeSyncer(node_writer)
        self._disabler = disabler
        self._managed_by_slot = managed_by_slot
        self._reclaimer = CapiReclaimer(
            client=client,
            clock=clock,
            node_writer=node_writer,
            evictor=evictor,
            deleter=self._deleter,
            disabler=disabler,
            agent_config=agent_config,
            protection=protection,
            managed_by_slot=managed_by_slot,
            force_after=force_after,
        )

    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedCapiMachine:
        """Read the machine's Cluster API objects from the API server and its node from the cache."""
        try:
            objects = self._finder.find(scheduled_machine)
        except ApiError as error:
            if error.refused and is_abandoned(scheduled_machine):
                return ObservedCapiMachine()  # Report no objects, so that the deletion can finish without access.
            objects = self._finder.find_without_parts(scheduled_machine, error)
            request = self._reclaimer.pending_request(scheduled_machine, objects.node)
            if request is None:
                raise
            return ObservedCapiMachine(
                exists=True, reclaim_request=request, refs=stored_refs(scheduled_machine), objects=objects
            )
        capi_machine = objects.machine
        has_node = capi_machine is not None and not capi_machine.deleting and bool(objects.node_name)
        is_closing = has_node and scheduled_machine.status.shutdown_started_at is not None
        is_empty = is_closing and objects.node is not None and self._evictor.is_empty(objects.node.name)
        return ObservedCapiMachine(
            exists=bool(objects.owned),
            terminating=_is_terminating(scheduled_machine, objects),
            may_run_pods=has_node and not is_empty,
            reclaimed=needs_explicit_return(scheduled_machine),
            reclaim_request=self._reclaimer.pending_request(scheduled_machine, objects.node),
            requested_at=capi_machine.metadata.creation_timestamp if capi_machine is not None else None,
            refs=status_refs(scheduled_machine, objects),
            conditions=(machine_ready_condition(scheduled_machine, objects, now),),
            objects=objects,
        )

    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Create the machine. After a reclaim, first finish its return."""
        return_result = self._advance_return(scheduled_machine, now)
        if return_result is not None:
            return return_result
        return self._creator.create(scheduled_machine, _objects_of(observed), observed.refs, now)

    def _advance_return(self, scheduled_machine: ScheduledMachine, now: datetime) -> BackendResult | None:
        """Take the next step of the return after a reclaim. Return None if no step is left.

        Each step takes one reconcile. The state is in `status.reclaim` and in two annotations of the ScheduledMachine:
        `reclaim-disabled`, which the reclaim sets when it disables the schedule, and `return-now`, which a user sets.

        An automatic return starts when the schedule is enabled again while `reclaim-disabled` is present:

        1. The return delay is not over: wait. The delay grows with the count in `returns`.
        2. The delay is over and `returned_at` is unset: set it and increment `returns`.
        3. `returned_at` is set: remove `reclaim-disabled`.

        A manual return has no delay:

        1. `return-now` is present: remove both annotations. A user can also remove `reclaim-disabled` directly.
        2. `reclaim-disabled` is gone and `returned_at` is unset: reset `returns`, unless it is already 0.

        See `reclaim/auto_return.py`.
        """
        if ANNOTATION_RETURN_NOW in scheduled_machine.metadata.annotations:
            # This leaves returned_at unset, which is how the next reconcile recognizes a manual return.
            self._disabler.clear_annotations(scheduled_machine)
            return BackendResult(done=False, requeue_at=now)
        return_at = capi_return_time(scheduled_machine)
        if return_at is not None and now < return_at:
            return BackendResult(done=False, requeue_at=return_at, conditions=(return_delayed_condition(return_at),))
        if return_at is not None and scheduled_machine.status.reclaim is not None:
            counted_record = with_return_counted(scheduled_machine.status.reclaim, now)
            if counted_record is None:
                # None means that an earlier reconcile has already counted this return.
                self._disabler.clear_annotations(scheduled_machine)
            return BackendResult(done=False, requeue_at=now, reclaim=counted_record)
        reset_record = with_return_count_reset(scheduled_machine)
        # Only a manual return resets the count. An automatic return also removes the annotation, but sets returned_at.
        if reset_record is not None and reset_record.returned_at is None:
            return BackendResult(done=False, requeue_at=now, reclaim=reset_record)
        return None

    def maintain(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Keep the node up to date. If the Machine is missing, resume the interrupted creation."""
        objects = _objects_of(observed)
        if objects.machine is None:
            return self.create(scheduled_machine, observed, now)
        adopt_objects(self._client, scheduled_machine, objects)
        if objects.node_name and objects.leftover_node is not None:
            # The machine rejoined under another node name. The status tracks only one node, so clean up the old one.
            self._node_syncer.clean_up(scheduled_machine, objects.leftover_node)
        if objects.node is None:
            # The node has either not joined yet or is in another cluster.
            interval = _RUNNING_POLL_INTERVAL if objects.in_other_cluster else POLL_INTERVAL
            return BackendResult(requeue_at=now + interval, conditions=no_node_conditions(scheduled_machine))
        self._reclaimer.clear_handled_request(scheduled_machine, objects.node)
        node, taint_condition = self._node_syncer.sync(
            scheduled_machine, objects.node, managed_by_slot=self._managed_by_slot(objects.node)
        )
        taints = applied_taints(node)
        interval = _RUNNING_POLL_INTERVAL if observed_power(node) is PowerState.ON else POLL_INTERVAL
        return BackendResult(
            requeue_at=now + interval,
            conditions=(taint_condition,) if taint_condition is not None else (),
            refs=replace(observed.refs, taints=taints) if taints != observed.refs.taints else None,
        )

    def reclaim(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Start or continue the observed reclaim request."""
        assert observed.reclaim_request is not None
        return self._reclaimer.reclaim(scheduled_machine, _objects_of(observed), observed.reclaim_request, now)

    def record_reclaim_and_auto_return(
        self,
        scheduled_machine: ScheduledMachine,
        observed: ObservedMachine,
        now: datetime,
        *,
        window_requests_machine: bool,
    ) -> BackendResult:
        """Do nothing. In this backend, `reclaim` records the reclaim and `create` handles the return."""
        del scheduled_machine, observed, now, window_requests_machine
        return BackendResult()

    def cordon(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine) -> None:
        """Cordon the node, unless it is in another cluster. `maintain` removes the cordon if a window opens again."""
        if (node := _objects_of(observed).node) is not None and not node.spec.unschedulable:
            patch = with_uid_annotation(node, scheduled_machine, grace_cordon_patch(node, in_grace_period=True))
            self._node_writer.try_apply(node, patch)

    def remove(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Drain the node and delete the Cluster API objects."""
        self._backoff.forget(scheduled_machine)
        return self._deleter.remove(scheduled_machine, _objects_of(observed), removal, now)

    def clean_up(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Remove the ScheduledMachine's cordon, taints and annotations from its nodes."""
        self._backoff.forget(scheduled_machine)
        objects = _objects_of(observed)
        for node in (objects.node, objects.leftover_node):
            if node is None:
                continue
            denial = self._node_syncer.clean_up(scheduled_machine, node)
            if denial is not None and not is_abandoned(scheduled_machine):
                text = (
                    f"cannot remove this ScheduledMachine's cordon, taints and annotations from node {node.name}: "
                    f"{denial.message}"
                )
                return BackendResult(done=False, requeue_at=now + POLL_INTERVAL, error=text)
        return BackendResult()


def _is_terminating(scheduled_machine: ScheduledMachine, objects: CapiObjects) -> bool:
    """Return whether the Machine is being deleted, or is already gone while other parts remain.

    Parts that never had a Machine do not count. They belong to an unfinished creation.
    """
    if objects.machine is not None:
        return objects.machine.deleting
    had_machine = scheduled_machine.status.machine_ref is not None and bool(scheduled_machine.status.machine_ref.uid)
    # Cluster API makes the Machine the owner of the other parts, so an owner also shows that there was a Machine.
    parts_left_over = any(part.deleting or part.metadata.controller_owner() is not None for _, part in objects.owned)
    return bool(objects.owned) and (had_machine or parts_left_over)


def _objects_of(observed: ObservedMachine) -> CapiObjects:
    assert isinstance(observed, ObservedCapiMachine), "expected the result of CapiBackend.observe"
    return observed.objects
