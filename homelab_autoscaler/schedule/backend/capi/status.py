"""Derives the status references and the MachineReady condition from a machine's Cluster API objects.

These objects, called parts, are the Machine and its bootstrap and infrastructure objects.
"""

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason, ObjectRef
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.schedule.backend.base import MachineRefs
from homelab_autoscaler.schedule.backend.capi.delete import abandon_hint, stuck_objects
from homelab_autoscaler.schedule.backend.capi.lookup import describe_foreign, describe_pause
from homelab_autoscaler.schedule.backend.capi.node import applied_taints
from homelab_autoscaler.schedule.backend.capi.objects import (
    MachinePart,
    machine_provider_id,
    object_ref,
    status_summary,
)

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import Condition
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured
    from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects


def status_refs(scheduled_machine: ScheduledMachine, objects: CapiObjects) -> MachineRefs:
    """Return the references to store in the status.

    While any part exists, the stored references of the missing parts are kept. They show what was about to be created
    and whether a Machine ever existed.
    """
    status = scheduled_machine.status
    capi_machine = objects.machine
    location = objects.location
    node = location.node or location.leftover_node
    taints = applied_taints(node) if node is not None else ()

    def ref(part: MachinePart, previous: ObjectRef | None) -> ObjectRef | None:
        existing = objects.part(part)
        if existing is not None:
            return object_ref(existing)
        return previous if objects.owned else None

    return MachineRefs(
        node=_node_ref(objects, status.node_ref),
        workload_cluster=location.workload,
        provider_id=machine_provider_id(capi_machine) if capi_machine is not None else "",
        machine=ref(MachinePart.MACHINE, status.machine_ref),
        bootstrap=ref(MachinePart.BOOTSTRAP, status.bootstrap_ref),
        infrastructure=ref(MachinePart.INFRASTRUCTURE, status.infrastructure_ref),
        taints=taints if location.problem is None else tuple(status.applied_node_taints),
    )


def reachable_conditions(objects: CapiObjects) -> tuple[Condition, ...]:
    """Return the WorkloadClusterReachable condition, or () for a machine in the management cluster."""
    location, condition_type = objects.location, MachineCondition.WORKLOAD_CLUSTER_REACHABLE
    if location.problem is not None:
        return (location.problem.to_condition(condition_type),)
    return (new_condition(condition_type, True, MachineReason.REACHABLE),) if location.workload is not None else ()


def machine_ready_condition(scheduled_machine: ScheduledMachine, objects: CapiObjects, now: datetime) -> Condition:
    """Return the MachineReady condition."""
    condition = _readiness(scheduled_machine, objects, now)
    if pause := describe_pause(objects.cluster, objects.machine):
        return condition.model_copy(update={"reason": MachineReason.CLUSTER_PAUSED, "message": pause})
    return condition


def _readiness(scheduled_machine: ScheduledMachine, objects: CapiObjects, now: datetime) -> Condition:  # noqa: PLR0911 - one return per state
    stuck = stuck_objects(objects, now)
    if stuck:
        return _condition(False, MachineReason.DELETION_STUCK, _stuck_message(scheduled_machine, stuck[0]))
    capi_machine, location = objects.machine, objects.location
    if location.problem is not None:
        return location.problem.to_condition(MachineCondition.MACHINE_READY)
    if capi_machine is None:
        for obj in objects.foreign:
            if obj.resource.kind == "Machine" and not obj.deleting:
                return _condition(False, MachineReason.FOREIGN_OBJECT, describe_foreign(obj, scheduled_machine))
        leftover_note = f", but its node {location.leftover_node.name} still exists" if location.leftover_node else ""
        blocking = "; ".join(
            f'{obj.resource.kind} "{obj.name}" is being deleted{_describe_finalizers(obj)}'
            for _, obj in objects.owned
            if obj.deleting
        )
        return _condition(False, MachineReason.NO_MACHINE, blocking or f"the Machine does not exist{leftover_note}")
    if capi_machine.deleting or not objects.node_name:
        state = "is being deleted" if capi_machine.deleting else "has no node yet"
        cluster = capi_machine.spec.get("clusterName")
        no_status_hint = f'Cluster API has not reconciled it. Check that Cluster "{cluster}" exists in this namespace'
        return _condition(
            False,
            MachineReason.MACHINE_NOT_READY,
            f'Machine "{capi_machine.name}" {state} ({status_summary(capi_machine) or no_status_hint})',
        )
    if objects.node is None:
        fix = (
            "Check that the kubeconfig Secret is for the cluster that the machine joined"
            if location.workload is not None or scheduled_machine.spec.kubeconfig_secret_ref is not None
            else f"A node in another cluster needs a kubeconfig Secret. {location.kubeconfig_hint}"
        )
        text = (
            f'cannot find node {objects.node_name} of Machine "{capi_machine.name}". The schedule still applies, and '
            f"Cluster API drains the node. {fix}"
        )
        return _condition(None, MachineReason.WORKLOAD_CLUSTER, text)
    is_ready = observed_power(objects.node) is PowerState.ON
    reason = MachineReason.MACHINE_READY if is_ready else MachineReason.NODE_NOT_READY
    return _condition(is_ready, reason, f"node {objects.node.name} is {'ready' if is_ready else 'not ready'}")


def _describe_finalizers(obj: Unstructured) -> str:
    return f", waiting for finalizers {', '.join(obj.metadata.finalizers)}" if obj.metadata.finalizers else ""


def _stuck_message(scheduled_machine: ScheduledMachine, obj: Unstructured) -> str:
    deleted_at = obj.metadata.deletion_timestamp
    since = f" since {format_time(deleted_at)}" if deleted_at else ""
    finalizers = _describe_finalizers(obj)
    summary = status_summary(obj)
    details = f" ({summary})" if summary else ""
    return (
        f'{obj.resource.kind} "{obj.name}" has been stuck in deletion{since}{finalizers}{details}. Check the '
        f"logs of its Cluster API provider{abandon_hint(scheduled_machine)}"
    )


def _node_ref(objects: CapiObjects, stored: ObjectRef | None) -> ObjectRef | None:
    if objects.is_node_missing:  # Keep a known UID, by which `NodeLocator` recognizes the node again.
        is_known = stored is not None and stored.name == objects.node_name
        return stored if is_known else ObjectRef(api_version="v1", kind="Node", name=objects.node_name)
    if objects.location.problem is not None:
        return stored
    node = objects.node or objects.location.leftover_node
    return ObjectRef(api_version="v1", kind="Node", name=node.name, uid=node.uid) if node is not None else None


def _condition(status: bool | None, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - condition status
    return new_condition(MachineCondition.MACHINE_READY, status, reason, text)
