"""The `manifests` commands, which print Kubernetes manifests for `kubectl apply -f -`.

Two of them print something else: `teardown` a shell script, and `startup-taints` flags for Cluster Autoscaler.
"""

from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.crd import definitions
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.app import App
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, connected
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.yaml_files import as_yaml, parse_object, read_documents
from homelab_autoscaler.install.agent import IMAGE, agent_objects, agent_teardown_script
from homelab_autoscaler.install.lookup import find_operator_nodes
from homelab_autoscaler.install.migrate import find_mounted_objects, find_skip_reason, is_pool_object, migrate_object
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_objects
from homelab_autoscaler.install.pool import exclusion_reason, group_manifest, pool_warnings, slot_manifest, slot_name
from homelab_autoscaler.install.power_method import PowerMethod
from homelab_autoscaler.install.roles import (
    MANAGER,
    POOLS_NAMESPACE,
    InstallNamespaces,
    all_namespaces_roles,
    manager_roles,
    pool_roles,
)
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

    from homelab_api.meta import JsonObject

app = App()


@app.callback()
def _manifests() -> None:
    """Print Kubernetes manifests for `kubectl apply -f -`.

    Examples:
        # Install or upgrade the CRDs
        homelab-autoscaler manifests crds | kubectl apply --server-side -f -
    """


@app.command()
def crds() -> None:
    """Print the CustomResourceDefinitions of this version.

    Examples:
        # Install or upgrade the CRDs
        homelab-autoscaler manifests crds | kubectl apply --server-side -f -
    """
    typer.echo(as_yaml(definitions()), nl=False)


@app.command()
def rbac(
    *,
    namespace: Annotated[str, typer.Option(help="The pools' namespace.")] = POOLS_NAMESPACE,
    own_namespace: Annotated[str, typer.Option(help="The operator's namespace.")] = names.DEFAULT_NAMESPACE,
    all_namespaces: Annotated[
        bool,
        typer.Option("--all-namespaces", help="Also grant access to pools, but not to their Jobs, in all namespaces."),
    ] = False,
) -> None:
    """Print the operator's ServiceAccount and RBAC roles.

    The Helm chart and `config/default` also install admission policies that restrict these roles.

    Examples:
        # Print the roles for pools in the namespace lab
        homelab-autoscaler manifests rbac --namespace lab
    """
    namespaces = InstallNamespaces(manager=own_namespace, pools=namespace)
    account: JsonObject = {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": MANAGER, "namespace": own_namespace},
        "automountServiceAccountToken": False,
    }
    cluster_wide = all_namespaces_roles(namespaces) if all_namespaces else []
    typer.echo(as_yaml([account, *manager_roles(namespaces), *pool_roles(namespaces), *cluster_wide]), nl=False)


@app.command()
def agent(
    *,
    image: Annotated[str, typer.Option(help="The operator's image, including its registry.")] = IMAGE,
    own_namespace: Annotated[str, typer.Option(help="The operator's namespace.")] = names.DEFAULT_NAMESPACE,
    older_kernels: Annotated[
        bool, typer.Option("--older-kernels", help="Run as root with NET_ADMIN, for Linux kernels before 6.6.")
    ] = False,
) -> None:
    """Print the manifests of the agent, which detects when an owner needs a machine. Requires Kubernetes 1.30+.

    Examples:
        # Install the agent
        homelab-autoscaler manifests agent --image registry.example/homelab-autoscaler:TAG | kubectl apply -f -
    """
    namespaces = InstallNamespaces(manager=own_namespace)
    typer.echo(as_yaml(agent_objects(namespaces, image, older_kernels=older_kernels)), nl=False)


@app.command()
def wake_on_lan(
    *,
    namespace: Annotated[
        list[str] | None,
        typer.Option(help="A namespace with pools. Can be repeated.", show_default=POOLS_NAMESPACE),
    ] = None,
    own_namespace: Annotated[str, typer.Option(help="The operator's namespace.")] = names.DEFAULT_NAMESPACE,
) -> None:
    """Print the policies that allow `hostNetwork` only for Wake-on-LAN Jobs. Requires Kubernetes 1.30+.

    The operator also needs the --wake-on-lan flag. With Helm, set wakeOnLan.enabled=true instead, because this output
    would overwrite the chart's policies.

    Examples:
        # Allow Wake-on-LAN for pools in two namespaces
        homelab-autoscaler manifests wake-on-lan --namespace lab --namespace office | kubectl apply -f -
    """
    objects = wake_on_lan_objects(InstallNamespaces(manager=own_namespace), namespace or [POOLS_NAMESPACE])
    typer.echo(as_yaml(objects), nl=False)


@app.command()
def teardown(
    *,
    with_requests: Annotated[
        bool, typer.Option("--with-requests", help="Also remove pending reclaim requests from the nodes.")
    ] = False,
) -> None:
    """Print a `sh` script that completely removes the agent from a cluster.

    Examples:
        # Remove the agent
        homelab-autoscaler manifests teardown | sh
    """
    for line in agent_teardown_script(with_requests=with_requests):
        typer.echo(line)


@app.command()
def pool(
    name: Annotated[str, typer.Argument(help="Name of the new pool.")],
    *,
    from_nodes: Annotated[
        str, typer.Option("--from-nodes", metavar="SELECTOR", help="Label selector for the nodes, such as rack=cellar.")
    ],
    power: Annotated[
        str, typer.Option(metavar="METHOD", help="How the machines are powered on and off, as for `init`.")
    ] = "redfish",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Print a pool and its slots for existing nodes, as a template that you complete in an editor.

    Required values are set to REPLACE-ME. To discover them and create the Secrets too, use `init` instead. Nodes that
    must stay on are skipped and listed on stderr.

    Examples:
        # Write a template for the nodes with the label rack=cellar
        homelab-autoscaler manifests pool rack --from-nodes rack=cellar --power ipmi > rack.yaml
    """
    name = fold(name)
    try:
        template = PowerMethod.parse(power).template()
    except ValueError as error:
        raise UsageError(f"--power: {error}") from error
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, _):
        nodes = client.list(CoreNode, label_selector=from_nodes).items
        operator_nodes = find_operator_nodes(client)
        slots = client.list(Node).items
    managed = {slot.spec.kubernetes_node_name: f"already has the slot {slot.namespace}/{slot.name}" for slot in slots}
    taken = {slot.name for slot in slots if slot.namespace == pools_namespace}
    selected = []
    for node in sorted(nodes, key=lambda node: natural_key(node.name)):
        if reason := exclusion_reason(node, operator_nodes) or managed.get(node.name):
            typer.echo(f"Skipped {node.name}: it {reason}.", err=True)
        else:
            selected.append(node)
    if not selected:
        raise CommandError(
            f'no node that matches "{from_nodes}" can be added to a pool. '
            "Check the labels with `kubectl get nodes --show-labels`."
        )
    for warning in pool_warnings(selected):
        typer.echo(f"Warning: {warning}", err=True)
    new_slots = [slot_manifest(node, slot_name(node.name, taken), name, pools_namespace, template) for node in selected]
    typer.echo(as_yaml([group_manifest(name, pools_namespace, selected), *new_slots]), nl=False)


FilesArgument = Annotated[list[str] | None, typer.Argument(metavar="[FILE]...", help='YAML files. Use "-" for stdin.')]


@app.command()
def migrate(
    files: FilesArgument = None,
    namespace: Annotated[
        str,
        typer.Option(
            "--namespace",
            "-n",
            help="Namespace of the converted objects.",
            show_default=f"{POOLS_NAMESPACE} for objects in {names.DEFAULT_NAMESPACE}, otherwise unchanged",
        ),
    ] = "",
) -> None:
    """Convert the manifests of homecluster-dev/homelab-autoscaler and print them.

    The input can have Groups, Nodes and NodeClaims of v1alpha1 or v2alpha1, and their Secrets, ConfigMaps and
    ServiceAccounts. Objects leave the operator's namespace, and Jobs no longer use its ServiceAccount. Dropped objects
    and fields, and anything that needs your review, are listed on stderr. YAML comments are not kept.

    Examples:
        # Convert a file
        homelab-autoscaler manifests migrate old.yaml > new.yaml
    """
    documents = list(read_documents(files or ["-"]))
    pool_objects = list(_convert((entry for entry in documents if is_pool_object(entry[1])), namespace))
    mounted = find_mounted_objects(pool_objects)
    others = list(_convert((entry for entry in documents if not is_pool_object(entry[1])), namespace, mounted))
    if not pool_objects and not others:
        raise UsageError("the input has no Group, Node or NodeClaim, so there is nothing to convert")
    # The validating webhook warns about a slot without its Group, and rejects a claim without its slot.
    pool_objects.sort(key=lambda body: ("Group", "Node", "NodeClaim").index(body["kind"]))
    typer.echo(as_yaml([*others, *pool_objects]), nl=False)


def _convert(
    documents: Iterable[tuple[str, JsonObject]], namespace: str, mounted: Collection[tuple[str, str]] = ()
) -> Iterator[JsonObject]:
    """Yield the converted objects, and print the notes."""
    for location, document in documents:
        try:
            skip_reason = find_skip_reason(document, mounted)
            result = None if skip_reason else migrate_object(document, namespace)
        except ValueError as error:
            raise UsageError(f"{location}: {error}") from error
        name = (document.get("metadata") or {}).get("name", f"in {location}")
        for note in result.notes if result else [f"skipped, because {skip_reason}"]:
            typer.echo(f"{document.get('kind')} {name}: {note}", err=True)
        if result:
            yield result.body


@app.command()
def startup_taints(
    files: FilesArgument = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Print a `--startup-taint` flag for Cluster Autoscaler for each key in the pools' `nodeReadinessTaints`.

    Without FILE, the pools are read from the cluster.

    Examples:
        # Print the flags for the pools in the cluster
        homelab-autoscaler manifests startup-taints
    """
    if files:
        groups = list(_read_groups(files))
    else:
        with connected(kubeconfig, context, namespace) as (client, pools_namespace, _):
            groups = client.list(Group, pools_namespace).items
    if not groups:
        raise UsageError(
            "no Group found. Pass a file that contains Groups, or select their namespace with --namespace."
        )
    keys = {taint.key for group in groups for taint in group.spec.node_readiness_taints}
    if not keys:
        typer.echo("No Group has nodeReadinessTaints, so no flag is needed.", err=True)
    for key in sorted(keys):
        typer.echo(f"--startup-taint={key}")


def _read_groups(files: Iterable[str]) -> Iterator[Group]:
    for location, document in read_documents(files):
        if document.get("apiVersion") == Group.resource.api_version and document.get("kind") == Group.resource.kind:
            yield parse_object(Group, location, document)
