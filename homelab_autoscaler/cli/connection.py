"""Connects commands to a cluster.

This module defines the kubectl-style connection flags, loads the kubeconfig, checks that the API server is usable, and
converts API errors to messages for the user. It also parses `--autoscaler` and looks up a slot by name.
"""

from __future__ import annotations

from contextlib import contextmanager
from http import HTTPStatus
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.runtime import (
    ApiError,
    Client,
    ConfigError,
    ForbiddenError,
    KindNotServedError,
    NotFoundError,
    ServerClock,
    SystemClock,
    TooManyRequestsError,
    TransportError,
    UnauthorizedError,
    load_config,
)
from homelab_autoscaler.runtime.cache import ApiListWatch
from homelab_autoscaler.runtime.client import Transport

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import ClientConfig

CUSTOM_RESOURCES: Final[tuple[type[KubeObject], ...]] = (Group, Node, NodeClaim, NodeReclaim, ScheduledMachine)
CHECK_TIMEOUT: Final = 10.0
"""Seconds to wait for each request of `check_cluster`."""
APPLY_CRDS_HINT: Final = (
    "apply the CustomResourceDefinitions with `homelab-autoscaler manifests crds | kubectl apply --server-side -f -`"
)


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
        raise UsageError(f'--autoscaler: "{text}" is no NAMESPACE/NAME, like kube-system/cluster-autoscaler')
    return namespace, name


def check_cluster(config: ClientConfig, namespace: str | None) -> None:
    """Check that the API server responds and serves all of the operator's custom resources.

    This reports a wrong cluster immediately. Otherwise the informers would retry and log errors forever.

    Raises:
        ServerUnavailableError: The API server is unreachable, overloaded or failing.
        CommandError: The request is denied, or a CRD is missing.
    """
    clock = SystemClock()
    transport = Transport(config, clock)
    try:
        for kind in CUSTOM_RESOURCES:
            source = ApiListWatch(transport, clock, kind.resource, namespace=namespace, list_timeout=CHECK_TIMEOUT)
            try:
                # The operator also runs this check at startup, where a full list would permanently grow its heap.
                source.list(resource_version="", limit=1, continue_token="")
            except KindNotServedError as error:
                raise CommandError(
                    f"{_describe_server(config)} does not know {kind.resource.group_resource}: {APPLY_CRDS_HINT}"
                ) from error
            except ApiError as error:
                message = describe_api_error(config, error)
                if _is_temporary(error):
                    raise ServerUnavailableError(message) from error
                raise CommandError(message) from error
    finally:
        transport.close()


def _is_temporary(error: ApiError) -> bool:
    return isinstance(error, TransportError | TooManyRequestsError) or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def describe_api_error(config: ClientConfig, error: ApiError) -> str:
    """Return a message for a failed request that names the server, the error and the fix."""
    server = _describe_server(config)
    if isinstance(error, TransportError):
        return f"{server} does not answer: {error}. Check the address, and that the server runs"
    if isinstance(error, UnauthorizedError):
        return f"{server} does not accept our credentials: {error}"
    if isinstance(error, ForbiddenError):
        return f"{server} does not allow it: {error}. A role is missing or not bound"
    if isinstance(error, KindNotServedError):
        return f"{server} does not know a kind that this needs: {APPLY_CRDS_HINT}"
    return f"{server}: {error}"


def _describe_server(config: ClientConfig) -> str:
    return f"the API server {config.host} (from {config.source})"


KubeconfigOption = Annotated[
    str | None, typer.Option(help="Kubeconfig file.", show_default="KUBECONFIG, then ~/.kube/config")
]
ContextOption = Annotated[str | None, typer.Option(help="Context of the kubeconfig.", show_default="its current one")]
NamespaceOption = Annotated[
    str | None, typer.Option("--namespace", "-n", help="The pools' namespace.", show_default="the context's")
]


@contextmanager
def connected(
    kubeconfig: str | None, context: str | None = None, namespace: str | None = None
) -> Iterator[tuple[Client, str, ServerClock]]:
    """Yield a client, the selected namespace and a clock that follows the API server's time.

    The operator compares the timestamps that a command writes with the server's time, and the user's own clock may be
    wrong by hours. The yielded clock is accurate once the first response has arrived.

    Raises:
        UsageError: There is no usable client configuration.
        CommandError: An API request inside the `with` block failed.
    """
    config = cluster_config(kubeconfig, context)
    clock = ServerClock()
    transport = Transport(config, clock, on_date=clock.observe_date)
    client = Client(config, clock, transport=transport, field_manager="homelab-autoscaler-cli")
    try:
        yield client, namespace or config.namespace or "default", clock
    except ApiError as error:
        raise CommandError(describe_api_error(config, error)) from error
    finally:
        client.close()


def find_slot(client: Client, name: str, namespace: str) -> Node:
    """Return the slot with the given name.

    Raises:
        CommandError: The slot does not exist. The message lists the existing slots.
    """
    try:
        return client.get(Node, name, namespace)
    except NotFoundError:
        existing = ", ".join(slot.name for slot in client.list(Node, namespace).items) or "none"
        raise CommandError(f'no slot "{name}" in namespace {namespace}; there is: {existing}') from None
