"""The `uninstall-check` command, which finds objects that still depend on the operator."""

from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import CUSTOM_RESOURCES, ContextOption, KubeconfigOption, open_cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.help import CLUSTER_FLAGS_HEADING
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.snapshot import list_if_served

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject

_MAX_LISTED: Final = 20
_UNINSTALL_INSTRUCTIONS: Final = """
Delete the objects in namespace {pools}. Every machine stays as it is, so first power on those that you still need.

  kubectl -n {pools} delete groups.infra.homecluster.dev,nodes.infra.homecluster.dev,nodereclaims,scheduledmachines \
--all
"""
"""A template. `pools` is a namespace with remaining objects."""
_HELM_INSTRUCTIONS: Final = """\
The operator is still running, but Helm now has the status "uninstalling" and rejects upgrades. Run `helm uninstall`
again when these objects are gone. Or, to keep the operator, run:

  helm rollback {revision} -n {own}
"""


def uninstall_check(
    *,
    own_namespace: Annotated[str, typer.Option(help="The operator's namespace.")] = names.DEFAULT_NAMESPACE,
    helm_revision: Annotated[str, typer.Option(hidden=True)] = "",  # The chart's hook passes "RELEASE REVISION".
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: Annotated[
        str | None,
        typer.Option(
            "--namespace",
            "-n",
            metavar="NAME",
            help="Check only this namespace.",
            show_default="all namespaces",
            rich_help_panel=CLUSTER_FLAGS_HEADING,
        ),
    ] = None,
) -> None:
    """Check whether the operator can be uninstalled, and list what to delete first. Nothing is changed.

    Exit codes: 0 if it can be uninstalled, 1 if a slot, an active claim or an object with a finalizer remains, or if
    the check could not run.

    Examples:
        # Uninstall only if no machine depends on the operator
        homelab-autoscaler uninstall-check && helm uninstall homelab-autoscaler -n homelab-autoscaler-system
    """
    with open_cluster(kubeconfig, context) as cluster:
        remaining = [
            obj
            for kind in CUSTOM_RESOURCES
            for obj in sorted(
                list_if_served(cluster.client, kind, namespace), key=lambda obj: natural_key(obj.namespace, obj.name)
            )
            if _needs_manager(obj)
        ]
    if not remaining:
        typer.echo("No objects depend on the operator. You can uninstall it.")
        return
    typer.echo("These objects still depend on the operator:")
    for obj in remaining[:_MAX_LISTED]:
        typer.echo(f"{obj.resource.group_resource} {obj.namespace}/{obj.name}")
    if len(remaining) > _MAX_LISTED:
        typer.echo(f"and {len(remaining) - _MAX_LISTED} more")
    for pools_namespace in sorted({obj.namespace for obj in remaining}):
        typer.echo(_UNINSTALL_INSTRUCTIONS.format(pools=pools_namespace))
    if helm_revision:
        typer.echo(_HELM_INSTRUCTIONS.format(revision=helm_revision, own=own_namespace))
    raise CommandError("do not uninstall yet. Only the operator can clean up after these objects.")


def _needs_manager(obj: KubeObject) -> bool:
    """Return whether the object is a slot, an active claim or any object with a finalizer."""
    return isinstance(obj, Node) or (isinstance(obj, NodeClaim) and obj.active) or bool(obj.metadata.finalizers)


app = single_command_app(uninstall_check)
