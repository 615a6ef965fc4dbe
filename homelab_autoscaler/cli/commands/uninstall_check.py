"""The `uninstall-check` command, which finds objects that still depend on the operator."""

from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.apps.app import APP_KINDS, AppState
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import CUSTOM_RESOURCES, ContextOption, KubeconfigOption, open_cluster
from homelab_autoscaler.cli.errors import CommandError, warn
from homelab_autoscaler.cli.help import CLUSTER_FLAGS_HEADING
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.snapshot import list_if_served

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.apps.app import App
    from homelab_autoscaler.runtime import Client

_MAX_LISTED: Final = 20
_UNINSTALL_INSTRUCTIONS: Final = """
Delete the objects in namespace {pools}. Every machine stays as it is, so first power on those that you still need.

  kubectl -n {pools} delete groups.infra.homecluster.dev,nodes.infra.homecluster.dev,nodereclaims,scheduledmachines \
--all
"""
"""A template. `pools` is a namespace with remaining objects."""
_STOPPED_APPS_INSTRUCTIONS: Final = """
The operator has scaled these apps to zero. It starts them again when their machine is on, or when its slot is deleted.
If it does not, run:
"""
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
            help="Check only the pools in this namespace.",
            show_default="all namespaces",
            rich_help_panel=CLUSTER_FLAGS_HEADING,
        ),
    ] = None,
) -> None:
    """Check whether the operator can be uninstalled, and list what to delete first. Nothing is changed.

    Exit codes: 0 if it can be uninstalled, 1 if a slot, an active claim, an object with a finalizer or an app that the
    operator has stopped remains, or if the check could not run.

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
        stopped = _stopped_apps(cluster.client)
    if not remaining and not stopped:
        typer.echo("No objects depend on the operator. You can uninstall it.")
        return
    typer.echo("These objects still depend on the operator:")
    dependents = [*remaining, *stopped]
    for obj in dependents[:_MAX_LISTED]:
        typer.echo(f"{obj.resource.group_resource} {obj.namespace}/{obj.name}")
    if len(dependents) > _MAX_LISTED:
        typer.echo(f"and {len(dependents) - _MAX_LISTED} more")
    for pools_namespace in sorted({obj.namespace for obj in remaining}):
        typer.echo(_UNINSTALL_INSTRUCTIONS.format(pools=pools_namespace))
    if stopped:
        typer.echo("\n".join([_STOPPED_APPS_INSTRUCTIONS, *(f"  {app.restore_command}" for app in stopped), ""]))
    if helm_revision:
        typer.echo(_HELM_INSTRUCTIONS.format(revision=helm_revision, own=own_namespace))
    raise CommandError("do not uninstall yet. Only the operator can clean up after these objects.")


def _stopped_apps(client: Client) -> list[App]:
    try:
        return [
            app for kind in APP_KINDS for app in list_if_served(client, kind, None) if app.state is AppState.STOPPED
        ]
    except ForbiddenError:
        warn(
            "no permission to list Deployments and StatefulSets. If one has no replicas and the annotation "
            f"{names.ANNOTATION_STOPPED_REPLICAS}, scale it to that number yourself."
        )
        return []


def _needs_manager(obj: KubeObject) -> bool:
    """Return whether the object is a slot, an active claim or any object with a finalizer."""
    return isinstance(obj, Node) or (isinstance(obj, NodeClaim) and obj.active) or bool(obj.metadata.finalizers)


app = single_command_app(uninstall_check)
