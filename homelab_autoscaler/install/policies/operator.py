"""The policies that limit the operator's token to the objects and fields that the operator writes.

RBAC cannot restrict `create` by name or `patch` by field. Each policy matches only the requests of the operator or the
bundled Cluster Autoscaler, so it cannot block another user. `operator_jobs.py` and `operator_nodes.py` cover Jobs and
nodes. See docs/security/threat-model.md.
"""

from typing import Final

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_autoscaler.connections.messages import REPORTS, TARGETS
from homelab_autoscaler.install.permissions import (
    CERTIFICATE_SECRETS,
    CLUSTER_API_PERMISSIONS,
    LEADER_LEASE,
    WEB_TOKEN_SECONDS,
    WEB_UI_SERVICE,
)
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changes_only,
    changes_only_metadata,
    enables_no_schedule,
    is_operator,
    is_service_account,
    metadata_map,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import AUTOSCALER, AUTOSCALER_STATUS, MANAGER, InstallNamespaces
from homelab_autoscaler.reclaim.config_map import CONFIG_MAP_PREFIX
from homelab_autoscaler.saved.entry import NAME_PREFIX

FIELDS_POLICY: Final = f"{MANAGER}-operator-fields"
NAMES_POLICY: Final = f"{MANAGER}-operator-names"
CLUSTER_API_POLICY: Final = f"{MANAGER}-operator-cluster-api"

_WRITES: Final = ("CREATE", "UPDATE", "DELETE")
_CAPI_GROUPS: Final = sorted(
    {entry.group for entry in CLUSTER_API_PERMISSIONS if "create" in entry.verbs} - {"", fivespot.GROUP}
)
_CAPI_CONTROL_PLANE_LABEL: Final = "cluster.x-k8s.io/control-plane"


def fields_policy(install: InstallNamespaces) -> Policy:
    """Return the policy that lists the fields which the operator may change in objects that others define."""
    old_hook, new_hook = (f"variables.{age}.webhooks.filter(w, w.name == hook.name)[0]" for age in ("old", "new"))
    keeps_spec = "variables.new.spec == variables.old.spec"
    rules = {
        ("validatingwebhookconfigurations",): require(
            f"{changes_only_metadata()}"
            " && has(variables.new.webhooks)"
            " && variables.new.webhooks.map(w, w.name) == variables.old.webhooks.map(w, w.name)"
            f" && variables.new.webhooks.all(hook, {changes_only(old_hook, new_hook, ['clientConfig'])}"
            f" && {changes_only(f'{old_hook}.clientConfig', 'hook.clientConfig', ['caBundle'])})",
            "the operator can change only caBundle in the webhook configuration",
        ),
        ("pods",): require(
            f"{keeps_spec} && {changes_only_metadata('labels')} && "
            + changes_only(metadata_map("oldObject", "labels"), metadata_map("object", "labels"), [names.LABEL_LEADER]),
            f"the operator can change only the label {names.LABEL_LEADER} of a pod",
        ),
        ("groups", "nodes"): require(
            f"{keeps_spec} && {changes_only_metadata('annotations', 'finalizers')}",
            "the operator can change only the annotations, finalizers and status of a slot or Group",
        ),
        ("scheduledmachines",): require(
            f"{changes_only_metadata('annotations', 'finalizers')}"
            f" && {changes_only('variables.old.spec', 'variables.new.spec', ['enabled', 'schedule'])}"
            f" && {changes_only('variables.old.spec.schedule', 'variables.new.spec.schedule', ['enabled'])}"
            f" && {enables_no_schedule('variables.old', 'variables.new')}",
            "in the spec of a ScheduledMachine, the operator can only set enabled and schedule.enabled to false",
        ),
        ("events",): require(
            "[variables.old, variables.new].all(event, event == null"
            f" || has(event.reportingComponent) && event.reportingComponent == '{MANAGER}')",
            "the operator can write only its own events",
        ),
        ("serviceaccounts",): require(
            f"variables.new.spec.expirationSeconds <= {WEB_TOKEN_SECONDS}",
            f"the operator can request a token for at most {WEB_TOKEN_SECONDS} seconds",
        ),
    }
    return Policy(
        name=FIELDS_POLICY,
        rules=[
            resource_rule("admissionregistration.k8s.io", "validatingwebhookconfigurations", operations=["UPDATE"]),
            resource_rule("", "pods", operations=["UPDATE"]),
            resource_rule(names.GROUP, "groups", "nodes", operations=["UPDATE"]),
            resource_rule(fivespot.GROUP, "scheduledmachines", operations=["UPDATE"]),
            resource_rule("", "events", "serviceaccounts/token"),
        ],
        conditions={"is-operator": is_operator(install)},
        variables={"old": "dyn(oldObject)", "new": "dyn(object)"},
        validations=[
            {**rule, "expression": f"!(request.resource.resource in {list(resources)}) || ({rule['expression']})"}
            for resources, rule in rules.items()
        ],
    )


def names_policy(install: InstallNamespaces) -> Policy:
    """Return the policy that lists the Secrets, Leases and ConfigMaps which the two tokens may write."""
    operator = is_operator(install)
    secrets = [*CERTIFICATE_SECRETS, WEB_UI_SERVICE]
    return Policy(
        name=NAMES_POLICY,
        rules=[
            resource_rule("", "configmaps", "secrets", operations=_WRITES),
            resource_rule("coordination.k8s.io", "leases", operations=["CREATE"]),
        ],
        conditions={"is-operator-or-autoscaler": f"{operator} || {is_service_account(install.manager, AUTOSCALER)}"},
        variables={"subject": "dyn(object != null ? object : oldObject)", "name": "variables.subject.metadata.name"},
        validations=[
            # Kubernetes would fill a Secret of the type service-account-token with any token of the namespace.
            require(
                f"request.resource.resource != 'secrets' || variables.name in {secrets}"
                " && variables.subject.type in ['Opaque', 'kubernetes.io/tls']",
                "the operator can write only the Secrets with its own certificates",
            ),
            require(
                "request.resource.resource != 'leases'"
                f" || variables.name == ({operator} ? '{LEADER_LEASE}' : '{AUTOSCALER}')",
                "the operator and Cluster Autoscaler can create only their own leader election Lease",
            ),
            require(
                f"request.resource.resource != 'configmaps' || ({operator}"
                f" ? (request.namespace == '{install.manager}' ? variables.name.startsWith('{NAME_PREFIX}')"
                f" : request.namespace == '{names.WATCHER_NAMESPACE}' ? variables.name in {[REPORTS, TARGETS]}"
                f" : variables.name.startsWith('{CONFIG_MAP_PREFIX}')) : variables.name == '{AUTOSCALER_STATUS}')",
                "the operator can write only saved settings and the ConfigMaps of the agents and the watcher, and "
                "Cluster Autoscaler only its status",
            ),
        ],
    )


def cluster_api_policy(install: InstallNamespaces) -> Policy:
    """Return the policy that limits the wildcard permissions for Cluster API to the objects of ScheduledMachines."""
    return Policy(
        name=CLUSTER_API_POLICY,
        rules=[resource_rule(group, "*/*", operations=_WRITES) for group in _CAPI_GROUPS],
        conditions={"is-operator": is_operator(install)},
        variables={
            # The Helm chart fills this from its values. A Kustomize patch finds it by its position.
            "allowedNamespaces": "[]",
            "subject": "oldObject != null ? oldObject : object",
            "labels": metadata_map("variables.subject", "labels"),
        },
        validations=[
            require(
                "has(variables.subject.metadata.namespace)"
                " && (variables.allowedNamespaces.size() == 0 || request.namespace in variables.allowedNamespaces)",
                "the operator cannot write Cluster API objects here. Add the namespace to the Helm value "
                "clusterAPI.namespaces",
            ),
            require(
                f"'{fivespot.ANNOTATION_MACHINE_UID}' in {metadata_map('variables.subject', 'annotations')}",
                "the operator can write only the Cluster API objects of a ScheduledMachine",
            ),
            require(
                f"[variables.labels, {metadata_map('object', 'labels')}]"
                f".all(labels, !('{_CAPI_CONTROL_PLANE_LABEL}' in labels))",
                f"the operator cannot manage control plane machines. Remove the label {_CAPI_CONTROL_PLANE_LABEL}",
            ),
            require(
                f"{or_default('request.subResource', repr(''))} == ''",
                "the operator cannot write the status of Cluster API objects",
            ),
        ],
    )
