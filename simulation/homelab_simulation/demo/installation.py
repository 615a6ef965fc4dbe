"""Prepares the demo's cluster as the Helm chart would, for an operator that runs as a local process."""

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Namespace
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.core.apps import Deployment
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.install.permissions import WEBHOOK_CONFIGURATION
from homelab_autoscaler.install.policies import default_policies
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_policies
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.runtime.client.reviews import ServiceAccount
from kube_sandbox.kubeconfig import KubeconfigContext, read_kubeconfig

if TYPE_CHECKING:
    from pathlib import Path

    from homelab_api.meta import JsonObject, ResourceInfo
    from homelab_autoscaler.runtime import Client

IMAGE: Final = "homelab-autoscaler"
_NAMESPACES: Final = InstallNamespaces()
_TOKEN_SECONDS: Final = 365 * 86400


def install(client: Client, kubeconfig: Path, webhook_address: str) -> Path:
    """Create the namespaces, the operator's ServiceAccount and the webhook configuration.

    Make the pools' namespace the default of the user's `kubeconfig`, and return the path of the operator's kubeconfig.
    """
    for name in (_NAMESPACES.manager, _NAMESPACES.pools):
        client.create_json(Namespace, {"metadata": {"name": name}}, None)
    client.create_json(ServiceAccount, {"metadata": {"name": MANAGER}}, _NAMESPACES.manager)
    webhooks = [
        *(_webhook(kind.resource, webhook_address, "CREATE") for kind in (NodeClaim, NodeReclaim)),
        *(_webhook(kind.resource, webhook_address, "CREATE", "UPDATE") for kind in (Group, Node, ScheduledMachine)),
    ]
    configuration = {"metadata": {"name": WEBHOOK_CONFIGURATION}, "webhooks": webhooks}
    client.create_json(ValidatingWebhookConfiguration, configuration, None)

    user = replace(KubeconfigContext.from_kubeconfig(read_kubeconfig(kubeconfig)), namespace=_NAMESPACES.pools)
    kubeconfig.write_text(json.dumps(user.to_json()), encoding="utf-8")
    operator = replace(user, user={"token": client.request_token(_NAMESPACES.manager, MANAGER, _TOKEN_SECONDS)})
    operator_kubeconfig = kubeconfig.with_name("operator-kubeconfig")
    operator_kubeconfig.write_text(json.dumps(operator.to_json()), encoding="utf-8")
    return operator_kubeconfig


def add_admission_policies(client: Client, *, wake_on_lan: bool) -> None:
    """Create the admission policies. They slow the sandbox down, so call this after the scenario."""
    from homelab_autoscaler.doctor.state import AdmissionPolicy, AdmissionPolicyBinding  # noqa: PLC0415 - slow

    policies = default_policies(_NAMESPACES)
    if wake_on_lan:
        _prepare_wake_on_lan(client)
        policies += wake_on_lan_policies(_NAMESPACES)
    for policy in policies:
        definition, binding = policy.manifests()
        client.create_json(AdmissionPolicy, definition, None)
        client.create_json(AdmissionPolicyBinding, binding, None)


def _prepare_wake_on_lan(client: Client) -> None:
    """Label the pools' namespace, and create the Deployment from which a policy reads the operator's image."""
    label = {"metadata": {"labels": {names.LABEL_WAKE_ON_LAN: "true"}}}
    client.patch(Namespace, _NAMESPACES.pools, None, MergePatch(label))
    labels = {"app": MANAGER}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "manager", "image": IMAGE}]}}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    client.create_json(Deployment, {"metadata": {"name": MANAGER}, "spec": spec}, _NAMESPACES.manager)


def _webhook(kind: ResourceInfo, address: str, *operations: str) -> JsonObject:
    operator = f"system:serviceaccount:{_NAMESPACES.manager}:{MANAGER}"
    return {
        "name": f"{kind.plural}.{kind.group}",
        "admissionReviewVersions": ["v1"],
        "clientConfig": {"url": f"https://{address}/validate-{kind.plural}"},
        "rules": [
            {
                "apiGroups": [kind.group],
                "apiVersions": [kind.version],
                "resources": [kind.plural],
                "operations": list(operations),
            }
        ],
        "failurePolicy": "Ignore",
        "sideEffects": "None",
        "matchConditions": [
            {"name": "not-the-manager", "expression": f"request.userInfo.username != '{operator}'"},
            {"name": "spec-changes", "expression": "request.operation == 'CREATE' || object.spec != oldObject.spec"},
        ],
    }
