"""The `reclaim` and `return` commands, which hand a machine to its owner and back to its pool."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, connected
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.lookup import (
    MACHINE_ARGUMENT_HELP,
    find_slot_or_scheduled_machine,
    list_slot_schedules,
    unreconciled_slots_warning,
)
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Client


def reclaim(
    slot: Annotated[str, typer.Argument(help=MACHINE_ARGUMENT_HELP)],
    *,
    reason: Annotated[str, typer.Option("--reason", "-r", help="Why, for whoever wonders where the machine is.")] = "",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Take the machine of SLOT out of its pool immediately, and leave it powered on.

    Its pods are deleted, ignoring PodDisruptionBudgets. Its power Jobs are stopped, and its schedule is disabled. The
    operator does not power the machine on or off until you run `return`.
    """
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, _):
        target = find_slot_or_scheduled_machine(client, slot, pools_namespace)
        if isinstance(target, ScheduledMachine):
            typer.echo(_reclaim_capi_machine(client, target, reason))
            return
        typer.echo(_reclaim_slot(client, target, reason))
        warning_text = unreconciled_slots_warning(client, [target], pools_namespace)
    if warning_text:
        typer.echo(f"warning: {warning_text}", err=True)


def _reclaim_slot(client: Client, slot: Node, reason: str) -> str:
    """Create the slot's NodeReclaim and return the confirmation message."""
    name = slot.name
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=name), reason=reason, source=ReclaimSource.MANUAL)
    try:
        client.create(NodeReclaim(metadata=ObjectMeta(name=name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        existing = client.get(NodeReclaim, name, slot.namespace)
        existing_reason = f" ({existing.spec.reason})" if existing.spec.reason else ""
        raise CommandError(f'the machine of slot "{name}" is with its owner already{existing_reason}') from None
    return f'nodereclaim "{name}" created: the machine is its owner\'s until `homelab-autoscaler return {name}`'


def _reclaim_capi_machine(client: Client, machine: ScheduledMachine, reason: str) -> str:
    """Reclaim a Cluster API machine, which has no slot, by annotating its node as the agent would."""
    node_ref = machine.status.node_ref
    not_in_cluster_message = (
        f'the machine of scheduledmachine "{machine.name}" is not in the cluster: nothing is to be taken back'
    )
    if node_ref is None:
        raise CommandError(not_in_cluster_message)
    node_annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_BY_HAND: "true",
        names.ANNOTATION_RECLAIM_REASON: reason or None,
        names.ANNOTATION_RECLAIM_REQUESTED_AT: None,  # The operator records the time, using the API server's clock.
    }
    try:
        # Cluster API may have created the machine in another cluster. A node here could then have the same name.
        if client.get(CoreNode, node_ref.name).uid != node_ref.uid:
            raise CommandError(not_in_cluster_message)
        client.patch(CoreNode, node_ref.name, None, MergePatch({"metadata": {"annotations": node_annotations}}))
    except NotFoundError:
        raise CommandError(not_in_cluster_message) from None
    return (
        f'node "{node_ref.name}" asked for: the machine leaves the cluster until `homelab-autoscaler return '
        f"sm/{machine.name}`"
    )


app = single_command_app(reclaim)


def return_machine(
    slot: Annotated[str, typer.Argument(help=MACHINE_ARGUMENT_HELP)],
    *,
    keep_disabled: Annotated[
        bool, typer.Option("--keep-disabled", help="Leave a schedule off that the reclaim switched off.")
    ] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Return the reclaimed machine of SLOT to its pool.

    The machine stays on for a grace period even without a claim, so that it does not power off while its owner is still
    at it. A schedule that the reclaim disabled is enabled again.
    """
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, _):
        target = find_slot_or_scheduled_machine(client, slot, pools_namespace)
        if isinstance(target, ScheduledMachine):
            typer.echo(_return_capi_machine(client, target, keep_disabled=keep_disabled))
        else:
            typer.echo(_return_slot(client, target, pools_namespace, keep_disabled=keep_disabled))


def _return_slot(client: Client, slot: Node, namespace: str, *, keep_disabled: bool) -> str:
    """Delete the slot's NodeReclaim and return the confirmation message."""
    try:
        node_reclaim = client.get(NodeReclaim, slot.name, namespace)
    except NotFoundError:
        raise CommandError(
            f'the machine of slot "{slot.name}" is not with its owner: nothing is to be returned'
        ) from None
    reenabled = [] if keep_disabled else _reenable_schedules(client, list_slot_schedules(client, slot))
    client.delete(NodeReclaim, slot.name, namespace, uid=node_reclaim.uid)
    if not keep_disabled:
        # Repeat this step, because a reclaim that was still removing pods may have disabled the schedule again.
        reenabled_again = _reenable_schedules(client, list_slot_schedules(client, slot))
        reenabled += [name for name in reenabled_again if name not in reenabled]
    message = f'nodereclaim "{slot.name}" deleted: the machine rejoins'
    if reenabled:
        schedule_names = ", ".join(reenabled)
        message += f'; schedule "{schedule_names}" is followed again'
    return message


def _return_capi_machine(client: Client, machine: ScheduledMachine, *, keep_disabled: bool) -> str:
    """End the reclaim of a Cluster API machine by enabling its schedule, and return the confirmation message."""
    if keep_disabled:
        raise CommandError(f'the schedule "{machine.name}" is all that keeps its machine away: enable it')
    reenabled = _reenable_schedules(client, [machine])
    if not reenabled:
        raise CommandError(f'the schedule "{machine.name}" was not switched off for its machine\'s owner')
    return f'scheduledmachine "{machine.name}" is followed again: its machine rejoins with the next window'


def _reenable_schedules(client: Client, machines: list[ScheduledMachine]) -> list[str]:
    """Enable only the schedules that a reclaim disabled, and return their names."""
    disabled = [machine for machine in machines if ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations]
    for machine in disabled:
        body = {
            "metadata": {"uid": machine.uid, "annotations": {ANNOTATION_RECLAIM_DISABLED: None}},
            "spec": {"schedule": {"enabled": True}},
        }
        client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))
    return [machine.name for machine in disabled]


return_app = single_command_app(return_machine)
