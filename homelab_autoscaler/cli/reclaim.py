"""`homelab-autoscaler reclaim`: take a machine back for its owner, at once."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import NodeReclaim, NodeReclaimSpec, ReclaimSource, SlotRef
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.owned import HELP, find_owned
from homelab_autoscaler.cli.unseen import warning
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Client


def reclaim(
    slot: Annotated[str, typer.Argument(help=HELP)],
    *,
    reason: Annotated[str, typer.Option("--reason", "-r", help="Why, for whoever wonders where the machine is.")] = "",
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Take the machine of SLOT out of the pool at once, and leave it on.

    Its pods are deleted without asking their budgets, its power Jobs are stopped, and nothing switches it until
    `return`. A schedule of it is switched off.
    """
    with connected(kubeconfig, context, namespace) as (client, where, _):
        found = find_owned(client, slot, where)
        if isinstance(found, ScheduledMachine):
            typer.echo(_ask(client, found, reason))
            return
        typer.echo(_hold(client, found, reason))
        said = warning(client, [found], where)
    if said:
        typer.echo(f"warning: {said}", err=True)


def _hold(client: Client, slot: Node, reason: str) -> str:
    name = slot.name
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=name), reason=reason, source=ReclaimSource.MANUAL)
    try:
        client.create(NodeReclaim(metadata=ObjectMeta(name=name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        present = client.get(NodeReclaim, name, slot.namespace)
        why = f" ({present.spec.reason})" if present.spec.reason else ""
        raise CommandError(f'the machine of slot "{name}" is with its owner already{why}') from None
    return f'nodereclaim "{name}" created: the machine is its owner\'s until `homelab-autoscaler return {name}`'


def _ask(client: Client, machine: ScheduledMachine, reason: str) -> str:
    """A machine of Cluster API has no slot to hold: it is asked for as its agent would, on its node."""
    node = machine.status.node_ref
    away = f'the machine of scheduledmachine "{machine.name}" is not in the cluster: nothing is to be taken back'
    if node is None:
        raise CommandError(away)
    marks = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_BY_HAND: "true",
        names.ANNOTATION_RECLAIM_REASON: reason or None,
        names.ANNOTATION_RECLAIM_REQUESTED_AT: None,  # The manager dates it, by the server's clock.
    }
    try:
        if client.get(CoreNode, node.name).uid != node.uid:  # It serves another cluster, and has a namesake here.
            raise CommandError(away)
        client.patch(CoreNode, node.name, None, MergePatch({"metadata": {"annotations": marks}}))
    except NotFoundError:
        raise CommandError(away) from None
    return (
        f'node "{node.name}" asked for: the machine leaves the cluster until `homelab-autoscaler return '
        f"sm/{machine.name}`"
    )


app = single(reclaim)
