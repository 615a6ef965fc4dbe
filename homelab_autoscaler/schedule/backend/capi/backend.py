"""The entry point of the Cluster API backend.

This backend sends no power commands. When a window closes, the machine leaves the cluster and may stay on, depending on
its infrastructure provider.

The backend only modifies Cluster API objects that belong to the ScheduledMachine. The deletion of a ScheduledMachine
waits until they are gone, unless a user sets the `abandon` annotation. A node that outlives its Machine stays cordoned
until the next window. `locate.py` decides which cluster the node is in. While that cluster cannot be used, only the
kill switch and a reclaim that has already started remove the machine, and no machine is created.

The *parts* are the Cluster API Machine (`objects.machine`), its bootstrap config and its infrastructure object.
"""

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import ANNOTATION_RETURN_NOW, MachineCondition, MachineReason
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.drain.eviction import is_node_empty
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
from homelab_autoscaler.schedule.backend.base import (
    BackendResult,
    ObservedMachine,
    RemovalCause,
    RemovalRequest,
    stored_refs,
)
from homelab_autoscaler.schedule.backend.capi.create import CreationBackoff, MachineCreator
from homelab_autoscaler.schedule.backend.capi.delete import MachineDeleter, abandon_hint, is_abandoned
from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery
from homelab_autoscaler.schedule.backend.capi.locate import NodeLocator
from homelab_autoscaler.schedule.backend.capi.lookup import (
    POLL_INTERVAL,
    CapiObjectFinder,
    CapiObjects,
    describe_pause,
)
from homelab_autoscaler.schedule.backend.capi.node import (
    NodeSyncer,
    applied_taints,
    no_node_conditions,
    with_uid_annotation,
)
from homelab_autoscaler.schedule.backend.capi.reclaim import CapiReclaimer
from homelab_autoscaler.schedule.backend.capi.remediation import RemediationBackoff, needs_remediation
from homelab_autoscaler.schedule.backend.capi.status import machine_ready_condition, reachable_conditions, status_refs
from homelab_autoscaler.schedule.backend.capi.workload.agent import sync_agent
from homelab_autoscaler.schedule.grace import drain_timeout

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
    from homelab_autoscaler.schedule.backend.capi.workload.clusters import WorkloadClusters

_RUNNING_POLL_INTERVAL: Final = timedelta(minutes=1)
"""Poll interval for a running machine. Machines are not watched, so only polling detects a deletion."""
_CLUSTER_POLL_INTERVAL: Final = timedelta(seconds=10)
"""Poll interval while a workload cluster cannot be used. Secrets are not watched."""


@dataclass(frozen=True, slots=True)
class ObservedCapiMachine(ObservedMachine):
    """An observed machine with its Cluster API objects, for use in the same reconcile."""

    objects: CapiObjects = field(default_factory=CapiObjects)


class CapiBackend:
    """Provides machines through Cluster API. Implements `ScheduleBackend`.

    Args:
        management: The cluster in which the operator runs. Its client has `CLUSTER_API_PERMISSIONS`.
        workloads: The workload clusters, or None if they are disabled.
        disabler: Disables a reclaimed machine's schedule, and removes the annotations that record this.
        force_after: How long an ejected pod may remain before it is force-deleted.
    """

    def __init__(
        self,
        *,
        management: NodeCluster,
        workloads: WorkloadClusters | None,
        clock: Clock,
        disabler: ScheduleDisabler,
        force_after: timedelta,
    ) -> None:
        self._management = management
        client = management.client
        self.discovery = KindDiscovery(client, clock)
        self._backoff = CreationBackoff()
        self._finder = CapiObjectFinder(self.discovery, NodeLocator(management, workloads))
        self._creator = MachineCreator(client, self.discovery, self._backoff, clock)
        self._deleter = MachineDeleter(client, force_after)
        self._remediations = RemediationBackoff()
        self._disabler = disabler
        self._reclaimer = CapiReclaimer(clock, self._deleter, disabler, force_after)

    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedCapiMachine:
        """Read the machine's Cluster API objects and its node."""
        try:
            objects = self._finder.find(scheduled_machine)
        except ApiError as error:
            if error.refused and is_abandoned(scheduled_machine):
                return ObservedCapiMachine()  # Report no objects, so that the deletion can finish without access.
            objects = self._finder.find_without_parts(scheduled_machine, error)
            request = self._reclaimer.pending_request(scheduled_machine, objects.location)
            if request is None:
                raise
            return ObservedCapiMachine(
                exists=True, reclaim_request=request, refs=stored_refs(scheduled_machine), objects=objects
            )
        capi_machine, location = objects.machine, objects.location
        has_node = capi_machine is not None and not capi_machine.deleting and bool(objects.node_name)
        is_closing = has_node and scheduled_machine.status.shutdown_started_at is not None
        is_empty = is_closing and objects.node is not None and is_node_empty(location.cluster.client, objects.node.name)
        return ObservedCapiMachine(
            exists=bool(objects.owned),
            is_started=capi_machine is not None and not capi_machine.deleting,
            terminating=_is_terminating(scheduled_machine, objects),
            may_run_pods=has_node and not is_empty,
            reclaimed=needs_explicit_return(scheduled_machine),
            reclaim_request=self._reclaimer.pending_request(scheduled_machine, objects.location),
            requested_at=capi_machine.metadata.creation_timestamp if capi_machine is not None else None,
            refs=status_refs(scheduled_machine, objects),
            conditions=(machine_ready_condition(scheduled_machine, objects, now), *reachable_conditions(objects)),
            recheck_at=now + _CLUSTER_POLL_INTERVAL if location.problem is not None else None,
            objects=objects,
        )

    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Create the machine. After a reclaim, first finish its return."""
        return_result = self._advance_return(scheduled_machine, now)
        if return_result is not None:
            return return_result
        if (problem := _objects_of(observed).location.problem) is not None:
            return BackendResult(done=False, error=problem.text, reason=problem.reason)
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
        """Keep the node up to date, replace an unhealthy Machine, or resume an interrupted creation."""
        objects = _objects_of(observed)
        if objects.machine is None:
            return self.create(scheduled_machine, observed, now)
        if objects.location.problem is not None:
            return BackendResult()
        if not needs_remediation(objects.machine) or describe_pause(objects.cluster, objects.machine):
            return self._sync_node(scheduled_machine, observed, now)
        replace_at = self._remediations.replace_at(scheduled_machine.uid, observed.requested_at or now)
        outlook = f"The operator replaces it after {format_time(replace_at)}"
        if objects.node is not None and objects.location.cluster.managed_by_slot(objects.node):
            outlook = "It is not replaced, because a slot manages its node and its owner may be using it"
            result = self._sync_node(scheduled_machine, observed, now)
        elif now < replace_at:
            result = replace(self._sync_node(scheduled_machine, observed, now), requeue_at=now + POLL_INTERVAL)
        else:
            removal = RemovalRequest(RemovalCause.WINDOW, now, drain_timeout(scheduled_machine))
            result = self._deleter.remove(scheduled_machine, objects, removal, now)
            if result.conditions:  # They explain why the Machine cannot be deleted.
                return result
        text = f'Machine "{objects.machine.name}" has failed its MachineHealthCheck. {outlook}'
        unhealthy = new_condition(MachineCondition.MACHINE_READY, False, MachineReason.MACHINE_UNHEALTHY, text)
        return replace(result, conditions=(unhealthy, *result.conditions))

    def _sync_node(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime
    ) -> BackendResult:
        objects = _objects_of(observed)
        cluster, leftover_node = objects.location.cluster, objects.location.leftover_node
        if objects.node_name and leftover_node is not None:
            # The machine rejoined under another node name. The status tracks only one node, so clean up the old one.
            self._clean_up_node(scheduled_machine, cluster, leftover_node)
        if objects.node is None:
            interval = _RUNNING_POLL_INTERVAL if objects.is_node_missing else POLL_INTERVAL
            return BackendResult(requeue_at=now + interval, conditions=no_node_conditions(scheduled_machine))
        self._reclaimer.clear_handled_request(scheduled_machine, cluster.client, objects.node)
        node, taint_condition = NodeSyncer(cluster.node_writer).sync(
            scheduled_machine, objects.node, managed_by_slot=cluster.managed_by_slot(objects.node)
        )
        agent_condition = sync_agent(cluster, scheduled_machine, node) if cluster is not self._management else None
        taints = applied_taints(node)
        interval = _RUNNING_POLL_INTERVAL if observed_power(node) is PowerState.ON else POLL_INTERVAL
        return BackendResult(
            requeue_at=now + interval,
            conditions=tuple(entry for entry in (taint_condition, agent_condition) if entry is not None),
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
        """Cordon the node, if it is accessible. `maintain` removes the cordon if a window opens again."""
        location = _objects_of(observed).location
        if (node := location.node) is not None and not node.spec.unschedulable:
            patch = with_uid_annotation(node, scheduled_machine, grace_cordon_patch(node, in_grace_period=True))
            location.cluster.node_writer.try_apply(node, patch)

    def remove(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Drain the node and delete the Cluster API objects."""
        self._backoff.forget(scheduled_machine)
        return self._deleter.remove(scheduled_machine, _objects_of(observed), removal, now)

    def clean_up(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Remove the ScheduledMachine's cordon, taints and annotations from its nodes."""
        self._remediations.forget(scheduled_machine.uid)
        self._backoff.forget(scheduled_machine)
        location = _objects_of(observed).location
        if location.is_cleanup_blocked and observed.refs.node is not None:
            text = (
                f"cannot clean up node {observed.refs.node.name}: {location.problem}{abandon_hint(scheduled_machine)}"
            )
            return BackendResult(done=False, error=text)
        for node in (location.node, location.leftover_node):
            if node is None:
                continue
            denial = self._clean_up_node(scheduled_machine, location.cluster, node)
            if denial is not None and not is_abandoned(scheduled_machine):
                text = (
                    f"cannot remove this ScheduledMachine's cordon, taints and annotations from node {node.name}: "
                    f"{denial.message}"
                )
                return BackendResult(done=False, requeue_at=now + POLL_INTERVAL, error=text)
        return BackendResult()

    def _clean_up_node(
        self, scheduled_machine: ScheduledMachine, cluster: NodeCluster, node: CoreNode
    ) -> ApiError | None:
        if cluster is not self._management:  # There, the agent controller removes the agent.
            node = cluster.agent_config.remove(node)
        return NodeSyncer(cluster.node_writer).clean_up(scheduled_machine, node)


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
