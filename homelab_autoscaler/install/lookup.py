"""Finds the installed operator from objects that only administrators can write."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.core.apps import Deployment
from homelab_autoscaler.install.permissions import WEBHOOK_CONFIGURATION
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime import Client, ForbiddenError, NotFoundError
from homelab_autoscaler.util.manager_labels import is_manager

if TYPE_CHECKING:
    from collections.abc import Iterator

APPLY_CRDS_HINT: Final = (
    "Install or upgrade the Helm chart, or run `homelab-autoscaler manifests crds | kubectl apply --server-side -f -`."
)


def find_operator_namespace(client: Client) -> str | None:
    """Return the namespace of the webhook's Service, or the default namespace if the user may not read it.

    Any tenant can imitate the operator's Lease, pod or Deployment in another namespace. The result is None, which means
    all namespaces, only if there is no webhook configuration, as for an operator that runs outside the cluster.
    """
    try:
        webhooks = client.get(ValidatingWebhookConfiguration, WEBHOOK_CONFIGURATION).webhooks
    except NotFoundError:
        return None
    except ForbiddenError:
        return names.DEFAULT_NAMESPACE
    services = (webhook["clientConfig"].get("service") for webhook in webhooks)
    return next((service["namespace"] for service in services if service), names.DEFAULT_NAMESPACE)


def operator_arguments(client: Client, operator_namespace: str | None) -> Iterator[str]:
    """Yield the arguments in the operator's Deployment, or nothing if there is none. Raises ForbiddenError."""
    for deployment in client.list(Deployment, operator_namespace).items:
        template = deployment.spec.template
        if is_manager(template.metadata.labels):
            for container in template.spec.containers:
                yield from container.args


def find_operator_deployments(client: Client, operator_namespace: str | None) -> Iterator[Deployment]:
    """Yield the operator's Deployment, whatever its name is. Raises ForbiddenError."""
    for deployment in client.list(Deployment, operator_namespace).items:
        labels = deployment.spec.template.metadata.labels
        if labels.get("app.kubernetes.io/name") == MANAGER or names.LABEL_MANAGER in labels:
            yield deployment


def operator_flag_values(client: Client, operator_namespace: str | None, flag: str) -> Iterator[str]:
    """Yield the values of a flag, such as `--namespace`, in the operator's Deployment. Raises ForbiddenError."""
    for deployment in find_operator_deployments(client, operator_namespace):
        for container in deployment.spec.template.spec.containers:
            yield from (arg.partition("=")[2] for arg in container.args if arg.startswith(f"{flag}="))


def find_operator_nodes(client: Client) -> set[str]:
    """Return the names of the nodes on which a leading operator pod runs."""
    leaders = client.list(Pod, find_operator_namespace(client), label_selector=f"{names.LABEL_LEADER}=true").items
    return {pod.spec.node_name for pod in leaders}
