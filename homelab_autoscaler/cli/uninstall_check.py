"""`homelab-autoscaler uninstall-check`: whether the manager can go without leaving anything that waits for it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.cluster import KINDS
from homelab_autoscaler.cli.connection import Context, Kubeconfig, connected
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.facts.snapshot import list_if_served
from homelab_autoscaler.install.roles import MANAGER

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject

_NAMED: Final = 20
_WAYS_OUT: Final = """
Stop Cluster Autoscaler, and decide about the machines of {pools}. To have them go off, delete and wait:

  kubectl -n {pools} delete scheduledmachines,nodes.infra.homecluster.dev --all

To have them stay on:

  kubectl -n {own} scale deployment/{deployment} --replicas=0
  for kind in scheduledmachines nodereclaims nodeclaims nodes.infra.homecluster.dev groups.infra.homecluster.dev; do
    kubectl -n {pools} get $kind -o name | xargs -r -I{{}} kubectl -n {pools} patch {{}} --type=merge \
-p '{{"metadata":{{"finalizers":null}}}}'
    kubectl -n {pools} delete $kind --all
  done

Then keep the list of machines that are on, and uninstall:

  homelab-autoscaler status --on --namespace {pools}
"""


def uninstall_check(
    *,
    own_namespace: Annotated[str, typer.Option(help="The manager's namespace.")] = names.DEFAULT_NAMESPACE,
    deployment: Annotated[str, typer.Option(help="The manager's Deployment.")] = MANAGER,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Annotated[
        str | None, typer.Option("--namespace", "-n", help="Look only there.", show_default="every namespace")
    ] = None,
) -> None:
    """Say whether the manager can be uninstalled, and what has to go first. Nothing is changed.

    Exit codes: 0 it can; 1 there is a slot, a live claim or an object with a finalizer, or it could not look.
    """
    with connected(kubeconfig, context) as (client, _, _):
        left = [obj for kind in KINDS for obj in list_if_served(client, kind, namespace) if _needs_manager(obj)]
    if not left:
        typer.echo("nothing needs the manager any more: it can be uninstalled")
        return
    for obj in left[:_NAMED]:
        typer.echo(f"{obj.resource.group_resource} {obj.namespace}/{obj.name}")
    if len(left) > _NAMED:
        typer.echo(f"and {len(left) - _NAMED} more")
    for pools in sorted({obj.namespace for obj in left}):
        typer.echo(_WAYS_OUT.format(pools=pools, own=own_namespace, deployment=deployment))
    raise CommandError("the manager is still needed: nobody else switches these machines off, or lets these objects go")


def _needs_manager(obj: KubeObject) -> bool:
    return isinstance(obj, Node) or (isinstance(obj, NodeClaim) and obj.live) or bool(obj.metadata.finalizers)


app = single(uninstall_check)
