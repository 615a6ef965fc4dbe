"""Hands a machine to its owner, and returns it to its pool."""

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine, enabled_patch
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import Node, NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.forecasts import add_forecast
from homelab_autoscaler.actions.lookup import list_slot_schedules
from homelab_autoscaler.actions.pods import node_client, require_known_node
from homelab_autoscaler.reclaim.auto_return import RECLAIM_ANNOTATIONS, field_disabled_by_reclaim
from homelab_autoscaler.runtime import AlreadyExistsError, Client, MergePatch, NotFoundError, get_or_none
from homelab_autoscaler.views.operator import read_operator_status
from homelab_autoscaler.views.outlook import Outlook


def reclaim(actor: Actor, target: Node | ScheduledMachine, reason: str = "") -> Outcome:
    """Take a machine out of the cluster immediately, without powering it on or off.

    Args:
        actor: The user.
        target: The slot, or the ScheduledMachine of a Cluster API machine.
        reason: A note for other users.

    Raises:
        ActionError: The slot is already reclaimed, or the Cluster API machine is not in the cluster.
    """
    name, stored = target.name, f"the reclaim of {target.name} is stored"
    if isinstance(target, ScheduledMachine):
        require_known_node(target)
        obstacle = read_operator_status(actor.client, actor.clock).obstacle(name)
        with node_client(actor, target) as client:
            _reclaim_capi_machine(client, target, actor.with_name(reason))
        return Outcome([stored], [obstacle]) if obstacle else Outcome([f"{name} reclaimed"])
    outlook = Outlook.read(actor.client, actor.clock, target)
    _reclaim_slot(actor.client, target, actor.with_name(reason))
    forecast = outlook.after_reclaim()
    if forecast.is_blocked:
        return add_forecast(Outcome([stored]), actor, outlook, forecast)
    return Outcome([f"{name} reclaimed{', which ends its mode on' if outlook.snapshot.stored_requests.on else ''}"])


def return_machine(actor: Actor, target: Node | ScheduledMachine, *, keep_disabled: bool = False) -> Outcome:
    """End the reclaim of a slot or of a Cluster API machine, and enable the schedules that the reclaim disabled.

    Raises:
        ActionError: The machine is not reclaimed, or `keep_disabled` is set for a Cluster API machine.
    """
    if isinstance(target, ScheduledMachine):
        obstacle = read_operator_status(actor.client, actor.clock).obstacle(target.name)
        returned = _return_capi_machine(actor.client, target, keep_disabled=keep_disabled)
        if obstacle:
            return Outcome([_describe_schedule(returned)], [obstacle])
        joins = "; its machine joins the cluster when a window is open" if returned.spec.is_enabled else ""
        return Outcome([_describe_schedule(returned) + joins])
    outlook = Outlook.read(actor.client, actor.clock, target)
    schedules = _return_slot(actor.client, target, keep_disabled=keep_disabled)
    result = f"the return of {target.name} is stored" if outlook.why_unattended else f"{target.name} returned"
    outcome, forecast = Outcome(["; ".join([result, *map(_describe_schedule, schedules)])]), outlook.after_return()
    return add_forecast(outcome, actor, outlook, forecast) if forecast.is_blocked else outcome


def find_reclaim(client: Client, slot: Node) -> NodeReclaim | None:
    """Return the slot's NodeReclaim, or None."""
    return get_or_none(client, NodeReclaim, slot.name, slot.namespace)


def _reclaim_slot(client: Client, slot: Node, reason: str) -> None:
    """Create the slot's NodeReclaim."""
    name = slot.name
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=name), reason=reason, source=ReclaimSource.MANUAL)
    try:
        client.create(NodeReclaim(metadata=ObjectMeta(name=name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        existing = client.get(NodeReclaim, name, slot.namespace)
        existing_reason = f" ({sanitize_message(existing.spec.reason)})" if existing.spec.reason else ""
        raise ActionError(f"{name} is already reclaimed{existing_reason}") from None


def _reclaim_capi_machine(client: Client, machine: ScheduledMachine, reason: str) -> None:
    """Reclaim a Cluster API machine, which has no slot, by annotating its node as the agent would."""
    node_ref = machine.status.node_ref
    not_in_cluster_message = f"cannot reclaim sm/{machine.name}: its machine is not in the cluster"
    if node_ref is None:
        raise ActionError(not_in_cluster_message)
    node_annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_BY_HAND: "true",
        names.ANNOTATION_RECLAIM_REASON: reason or None,
        names.ANNOTATION_RECLAIM_REQUESTED_AT: None,  # The operator records the time, using the API server's clock.
    }
    try:
        # Cluster API may have created the machine in another cluster. A node here could then have the same name.
        if client.get(CoreNode, node_ref.name).uid != node_ref.uid:
            raise ActionError(not_in_cluster_message)
        client.patch(CoreNode, node_ref.name, None, MergePatch({"metadata": {"annotations": node_annotations}}))
    except NotFoundError:
        raise ActionError(not_in_cluster_message) from None


def _return_slot(client: Client, slot: Node, *, keep_disabled: bool) -> list[ScheduledMachine]:
    """Delete the slot's NodeReclaim, and return the schedules that the reclaim had disabled."""
    node_reclaim = find_reclaim(client, slot)
    if node_reclaim is None:
        raise ActionError(f"cannot return {slot.name}: it is not reclaimed")
    reenabled = {} if keep_disabled else _reenable_schedules(client, list_slot_schedules(client, slot))
    client.delete(NodeReclaim, slot.name, slot.namespace, uid=node_reclaim.uid)
    if not keep_disabled:
        # Repeat this step, because a reclaim that was still removing pods may have disabled the schedule again.
        reenabled |= _reenable_schedules(client, list_slot_schedules(client, slot))
    return list(reenabled.values())


def _return_capi_machine(client: Client, machine: ScheduledMachine, *, keep_disabled: bool) -> ScheduledMachine:
    """End the reclaim of a Cluster API machine by enabling its schedule, and return that schedule."""
    if keep_disabled:
        raise ActionError(
            f"cannot return sm/{machine.name} with --keep-disabled: a Cluster API machine is returned by enabling its "
            "schedule. Run the command without this flag."
        )
    returned = _reenable_schedules(client, [machine]).get(machine.name)
    if returned is None:
        raise ActionError(f"cannot return sm/{machine.name}: it is not reclaimed")
    return returned


def _describe_schedule(machine: ScheduledMachine) -> str:
    state = "enabled" if machine.spec.is_enabled else f"stays disabled, because {machine.spec.disabled_reason}"
    return f'schedule "{machine.name}" {state}'


def _reenable_schedules(client: Client, machines: list[ScheduledMachine]) -> dict[str, ScheduledMachine]:
    """Undo only what a reclaim did to the schedules, and return the updated ones by name."""
    updated = {}
    for machine in machines:
        if ANNOTATION_RECLAIM_DISABLED not in machine.metadata.annotations:
            continue
        field = field_disabled_by_reclaim(machine)
        metadata = {"uid": machine.uid, "annotations": dict.fromkeys(RECLAIM_ANNOTATIONS)}
        body = {"metadata": metadata, **enabled_patch([field] if field else [], enabled=True)}
        updated[machine.name] = client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))
    return updated
