"""The interface between the ScheduledMachine controller and its backends.

A backend provides the machine, either by claiming a slot or by creating Cluster API objects.

Each call is one idempotent step and never waits. A backend does not write the ScheduledMachine's status. It returns the
values that the controller should store there.
"""

# ruff: noqa: ARG002 - the default methods ignore their arguments

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from homelab_api.fivespot.v1beta1 import (
        ClaimRef,
        MachineReason,
        NodeTaint,
        ObjectRef,
        ReclaimStatus,
        ScheduledMachine,
        WorkloadClusterRef,
    )
    from homelab_api.meta import Condition
    from homelab_autoscaler.slot.reclaim_request import ReclaimRequest


class RemovalCause(StrEnum):
    """Why a machine is removed."""

    WINDOW = "window"
    """The window has closed, the schedule was disabled, or an unhealthy machine is replaced."""
    KILL_SWITCH = "kill-switch"
    """Remove the machine immediately, without a drain."""
    DELETION = "deletion"
    """The ScheduledMachine is being deleted."""


@dataclass(frozen=True, slots=True)
class RemovalRequest:
    """The parameters for removing a machine.

    Attributes:
        cause: Why the machine is removed.
        drain_start: When the drain may start. It can be the current time, so derive no deadline from it.
        drain_timeout: When the drain times out. Only the kill switch removes a machine whose pods cannot be evicted.
    """

    cause: RemovalCause
    drain_start: datetime
    drain_timeout: timedelta


@dataclass(frozen=True, slots=True)
class MachineRefs:
    """References to the machine's objects, as stored in the ScheduledMachine's status.

    An object is recorded before it is created, so that it can still be found and deleted after the spec changes.
    `machine`, `bootstrap` and `infrastructure` are Cluster API objects. `taints` are those applied to the node.
    """

    node: ObjectRef | None = None
    workload_cluster: WorkloadClusterRef | None = None
    provider_id: str = ""
    machine: ObjectRef | None = None
    bootstrap: ObjectRef | None = None
    infrastructure: ObjectRef | None = None
    claim: ClaimRef | None = None
    taints: tuple[NodeTaint, ...] = ()


def stored_refs(scheduled_machine: ScheduledMachine) -> MachineRefs:
    """Return the references that are in the status of a Cluster API ScheduledMachine now."""
    status = scheduled_machine.status
    return MachineRefs(
        node=status.node_ref,
        workload_cluster=status.workload_cluster,
        provider_id=status.provider_id,
        machine=status.machine_ref,
        bootstrap=status.bootstrap_ref,
        infrastructure=status.infrastructure_ref,
        taints=tuple(status.applied_node_taints),
    )


@dataclass(frozen=True, slots=True)
class ObservedMachine:
    """The state of a machine as observed by a backend.

    Attributes:
        exists: The machine's claim or at least one of its Cluster API objects exists.
        is_started: The machine is booting or running, and is not being removed.
        terminating: The machine is being removed.
        is_on_demand: Other sources may claim the machine outside the windows.
        outlasts_window: Another source has claimed the machine, and the schedule allows that outside its windows.
        may_run_pods: The machine has a node that may run pods. Otherwise it is removed without a grace period.
            It becomes False during the grace period when the node is empty.
        in_intended_state: The slot is in its intended state, even if the machine is not ready. For example, its node is
            cordoned or its pool is frozen. Always False for Cluster API machines.
        reclaimed: The owner has reclaimed the machine.
        returning: The owner has just returned the machine.
        requested_at: When the schedule requested the current machine, or None if something else requested it.
        reclaim_request: An unhandled reclaim request. Always None for slots, which use a NodeReclaim instead.
        refs: The references to store in the status.
        conditions: Conditions to report whichever backend method is called next, mainly MachineReady.
        recheck_at: When to observe again whichever method is called next, or None.
    """

    exists: bool = False
    is_started: bool = False
    terminating: bool = False
    is_on_demand: bool = False
    outlasts_window: bool = False
    may_run_pods: bool = False
    in_intended_state: bool = False
    reclaimed: bool = False
    returning: bool = False
    requested_at: datetime | None = None
    reclaim_request: ReclaimRequest | None = None
    refs: MachineRefs = field(default_factory=MachineRefs)
    conditions: tuple[Condition, ...] = ()
    recheck_at: datetime | None = None


@dataclass(frozen=True, slots=True)
class BackendResult:
    """The result of a backend call.

    Attributes:
        done: The requested action is complete.
        requeue_at: When to reconcile again, or None to wait for a watch event.
        conditions: Conditions to report. They override observed conditions of the same type.
        refs: References to store instead of the observed ones. The status update triggers the next reconcile.
        reclaim: The new `status.reclaim`, or None to leave it unchanged.
        error: A problem that a user must fix before the action can succeed, or "".
        reason: The reason for `error`, if there is a specific one.
    """

    done: bool = True
    requeue_at: datetime | None = None
    conditions: tuple[Condition, ...] = ()
    refs: MachineRefs | None = None
    reclaim: ReclaimStatus | None = None
    error: str = ""
    reason: MachineReason | None = None


class ScheduleBackend(Protocol):
    """Creates, maintains and removes the machine of a ScheduledMachine.

    `observed` is what `observe` returned for the ScheduledMachine in the same reconcile.

    Every method raises ApiError if a request fails. The reconcile is then retried. From `reclaim` on, the methods do
    nothing by default.
    """

    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedMachine:
        """Return the machine's state. Read from caches, except where stale data would be harmful."""
        ...

    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Request the machine, or continue creating it."""
        ...

    def maintain(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Keep the machine's node up to date during its window: apply taints and remove the operator's cordon."""
        ...

    def reclaim(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Start or continue taking the machine out of the cluster for its owner.

        The reclaim request is stored in the status before the machine is removed.
        """
        return BackendResult()

    def record_reclaim_and_auto_return(
        self,
        scheduled_machine: ScheduledMachine,
        observed: ObservedMachine,
        now: datetime,
        *,
        window_requests_machine: bool,
    ) -> BackendResult:
        """Check on a machine that is already reclaimed, and end its reclaim when due.

        `window_requests_machine` is True if the schedule would request the machine now if it were not reclaimed.
        """
        return BackendResult()

    def cordon(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine) -> None:
        """Keep new pods off the machine's node. This is called repeatedly during the grace period."""
        return

    def remove(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Start or continue removing the machine. The result is `done` when the backend has nothing left to remove."""
        return BackendResult()

    def clean_up(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Remove the ScheduledMachine's annotations and taints from the objects that outlive it."""
        return BackendResult()
