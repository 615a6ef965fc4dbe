"""Connects commands to a cluster.

This module defines the kubectl-style flags, loads the kubeconfig, and converts API errors to messages for the user.
Commands use `open_cluster`. `connected` is a shortcut for code that needs only a client and one namespace.
"""

import os
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.spotschedules import v1alpha1 as spotschedules
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.help import CLUSTER_FLAGS_HEADING
from homelab_autoscaler.cli.program import COMPLETE_VARIABLE
from homelab_autoscaler.install.lookup import APPLY_CRDS_HINT
from homelab_autoscaler.runtime import (
    ApiError,
    Client,
    ConfigError,
    DeniedError,
    ForbiddenError,
    KindNotServedError,
    ServerClock,
    SystemClock,
    TooManyRequestsError,
    TransportError,
    UnauthorizedError,
    load_config,
)
from homelab_autoscaler.runtime.client import Transport
from homelab_autoscaler.views.operator import OperatorStatus, read_operator_status

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import ClientConfig, Clock

CUSTOM_RESOURCES: Final[tuple[type[KubeObject], ...]] = (
    Group,
    Node,
    NodeClaim,
    NodeReclaim,
    ScheduledMachine,
    *spotschedules.KINDS,
)
CHECK_TIMEOUT: Final = 10.0
"""Seconds to wait for each request of `check_cluster`."""


class ServerUnavailableError(CommandError):
    """The API server is unreachable, overloaded or returns a server error. Retrying may help."""


def cluster_config(kubeconfig: str | None, context: str | None = None) -> ClientConfig:
    """Return the client configuration selected by the flags, the environment and the kubeconfig.

    Raises:
        UsageError: There is no usable configuration.
    """
    try:
        return load_config(kubeconfig, context)
    except ConfigError as error:
        raise UsageError(str(error)) from error


def parse_autoscaler_flag(text: str) -> tuple[str, str]:
    """Return the namespace and name of Cluster Autoscaler's Deployment from the value of `--autoscaler`.

    Raises:
        UsageError: The value does not have the form NAMESPACE/NAME.
    """
    namespace, slash, name = text.partition("/")
    if not (namespace and slash and name):
        raise UsageError(
            f'--autoscaler: "{text}" is invalid. Use NAMESPACE/NAME, for example kube-system/cluster-autoscaler'
        )
    return namespace, name


def check_cluster(config: ClientConfig, namespace: str | None) -> None:
    """Check that the API server responds and serves all of the operator's custom resources.

    This reports a wrong cluster immediately. Otherwise the informers would retry and log errors forever.

    Raises:
        ServerUnavailableError: The API server is unreachable, overloaded or failing.
        CommandError: The request is denied, or a CRD is missing.
    """
    from homelab_autoscaler.runtime.cache import ApiListWatch  # noqa: PLC0415 - slow to import

    clock = SystemClock()
    transport = Transport(config, clock)
    try:
        for kind in CUSTOM_RESOURCES:
            source = ApiListWatch(transport, clock, kind, namespace=namespace, list_timeout=CHECK_TIMEOUT)
            try:
                # The operator also runs this check at startup, where a full list would permanently grow its heap.
                source.list(resource_version="", limit=1, continue_token="")
            except KindNotServedError as error:
                raise CommandError(
                    f"{_describe_server(config)} has no CRD {kind.resource.group_resource}. {APPLY_CRDS_HINT}"
                ) from error
            except ApiError as error:
                message = describe_api_error(config, error)
                if is_temporary(error):
                    raise ServerUnavailableError(message) from error
                raise CommandError(message) from error
    finally:
        transport.close()


def is_temporary(error: ApiError) -> bool:
    """Return whether the same request may succeed later."""
    return isinstance(error, TransportError | TooManyRequestsError) or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def describe_api_error(config: ClientConfig, error: ApiError) -> str:
    """Return a message for a failed request that names the server, the error and the fix."""
    server = _describe_server(config)
    if isinstance(error, TransportError):
        return f"cannot reach {server}: {error}. Check that the cluster is running and that the address is correct."
    if isinstance(error, UnauthorizedError):
        return f"{server} rejected the credentials: {error}. Log in again, or select another --context."
    if isinstance(error, ForbiddenError) and not isinstance(error, DeniedError):
        return f"{server} denied the request: {error}. Grant this permission with RBAC, or select another --namespace."
    if isinstance(error, KindNotServedError):
        return f"{server} does not have the Homelab Autoscaler CRDs. {APPLY_CRDS_HINT}"
    return f"{server} returned an error: {error}"


def _describe_server(config: ClientConfig) -> str:
    return f"the API server {config.host} (from {config.source})"


def complete_from_cluster(ctx: typer.Context, find: Callable[[Cluster], Iterable[str]]) -> list[str]:
    """Return the results of `find` for shell completion, or nothing if the cluster is not available."""
    flags = ctx.params
    try:
        with open_cluster(flags.get("kubeconfig"), flags.get("context"), flags.get("namespace")) as cluster:
            return sorted(set(find(cluster)))
    except CommandError:
        return []


def _complete_names(ctx: typer.Context, kind: type[KubeObject]) -> list[str]:
    return complete_from_cluster(ctx, lambda cluster: (obj.name for obj in cluster.search(kind)))


def complete_machines(ctx: typer.Context) -> list[str]:
    """Return the machine names. Pass this function as `autocompletion` to an argument."""
    return _complete_names(ctx, Node)


def complete_pools(ctx: typer.Context) -> list[str]:
    """Return the pool names. Pass this function as `autocompletion` to an argument."""
    return _complete_names(ctx, Group)


def complete_schedules(ctx: typer.Context) -> list[str]:
    """Return the names of the ScheduledMachines. Pass this function as `autocompletion` to an argument."""
    return _complete_names(ctx, ScheduledMachine)


ReportedMachinesArgument = Annotated[
    list[str] | None,
    typer.Argument(
        metavar="[MACHINE]...", help="Names of the machines.", show_default="all", autocompletion=complete_machines
    ),
]
KubeconfigOption = Annotated[
    str | None,
    typer.Option(
        metavar="FILE",
        help="Path to the kubeconfig file.",
        show_default="$KUBECONFIG, then ~/.kube/config",
        rich_help_panel=CLUSTER_FLAGS_HEADING,
    ),
]
ContextOption = Annotated[
    str | None,
    typer.Option(
        metavar="NAME",
        help="The kubeconfig context to use.",
        show_default="the current context",
        rich_help_panel=CLUSTER_FLAGS_HEADING,
    ),
]
NamespaceOption = Annotated[
    str | None,
    typer.Option(
        "--namespace",
        "-n",
        metavar="NAME",
        help="The namespace of the pools.",
        show_default="found automatically",
        rich_help_panel=CLUSTER_FLAGS_HEADING,
    ),
]
AllNamespacesOption = Annotated[
    bool,
    typer.Option(
        "--all-namespaces", "-A", help="Include the pools of all namespaces.", rich_help_panel=CLUSTER_FLAGS_HEADING
    ),
]


@contextmanager
def open_cluster(
    kubeconfig: str | None,
    context: str | None = None,
    namespace: str | None = None,
    all_namespaces: bool = False,  # noqa: FBT001, FBT002 - mirrors the flags
) -> Iterator[Cluster]:
    """Yield the cluster that the flags select. As in kubectl, `--all-namespaces` overrides `--namespace`.

    It first warns if the operator has stopped. A missing operator is normal for some commands, such as `init`.

    Raises:
        UsageError: There is no usable client configuration.
        CommandError: An API request inside the `with` block failed.
    """
    config = cluster_config(kubeconfig, context)
    clock = ServerClock()
    transport = Transport(config, clock, on_date=clock.observe_date)
    client = Client(config, clock, transport=transport, field_manager="homelab-autoscaler-cli")
    try:
        if COMPLETE_VARIABLE not in os.environ and read_operator_status(client, clock) is OperatorStatus.STOPPED:
            warn(OperatorStatus.STOPPED.warning)
        yield Cluster(
            client,
            clock,
            namespace=None if all_namespaces else namespace,
            all_namespaces=all_namespaces,
            context_namespace=config.namespace,
            flags=_cluster_flags(kubeconfig, context),
        )
    except ApiError as error:
        if not is_temporary(error):
            _warn_about_upstream_crds(client, namespace)
        raise CommandError(describe_api_error(config, error)) from error
    else:
        _warn_about_upstream_crds(client, namespace)
    finally:
        client.close()


def _warn_about_upstream_crds(client: Client, namespace: str | None) -> None:
    """Warn if the cluster serves claims but no NodeReclaims, as it does with the CRDs of homelab-autoscaler 0.2."""
    with suppress(ApiError):  # The user may lack the permissions, which the command itself may not need.
        try:
            client.list(NodeReclaim, namespace)
        except KindNotServedError:
            client.list(NodeClaim, namespace)
            warn(
                f"the CRD {NodeReclaim.resource.group_resource} is missing, so this operator cannot run. The installed "
                f"CRDs are probably those of homecluster-dev/homelab-autoscaler. {APPLY_CRDS_HINT} See "
                f"{docs_link('integrations/migrate-from-homelab-autoscaler.md')}."
            )


@contextmanager
def connected(
    kubeconfig: str | None, context: str | None = None, namespace: str | None = None
) -> Iterator[tuple[Client, str, Clock]]:
    """Yield a client, the pools' namespace and a clock that follows the API server's time.

    Raises:
        UsageError: There is no usable client configuration, or the namespace is ambiguous.
        CommandError: An API request inside the `with` block failed.
    """
    with open_cluster(kubeconfig, context, namespace) as cluster:
        yield cluster.client, cluster.single_namespace(), cluster.clock


def _cluster_flags(kubeconfig: str | None, context: str | None) -> tuple[str, ...]:
    """Return the flags that a suggested command needs to act on the same cluster."""
    flags = []
    if kubeconfig:
        flags.append(f"--kubeconfig={Path(kubeconfig).expanduser().absolute()}")
    if context:
        flags.append(f"--context={context}")
    return tuple(flags)
