"""The policy that restricts the Jobs which the operator's token can create or change.

It repeats what `lifecycle/jobs/spec.py` and `slot/pod_policy.py` guarantee, so it also holds for a stolen token, and in
a namespace without a Pod Security level.
"""

from typing import Final

from homelab_api import names
from homelab_autoscaler.install.policies.builder import (
    Policy,
    is_operator,
    matches_glob,
    metadata_map,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.install.policies.pod_security import pod_variables, restricted_validations
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces

JOBS_POLICY: Final = f"{MANAGER}-operator-jobs"

_SUBJECT: Final = "the operator's Jobs"


def jobs_policy(install: InstallNamespaces) -> Policy:
    """Return the policy, which applies in all namespaces."""
    reserved = ["kube-system", install.manager, names.AGENT_NAMESPACE]
    account = or_default("variables.spec.serviceAccountName", "'default'")
    priority_class = or_default("variables.spec.priorityClassName", "''")
    is_mounted = "variables.projections.exists(sources, sources.exists(s, has(s.serviceAccountToken)))"
    return Policy(
        name=JOBS_POLICY,
        rules=[resource_rule("batch", "jobs")],
        conditions={"is-operator": is_operator(install)},
        variables={
            # The Helm chart fills these two from the operator's flags. A Kustomize patch finds them by their position.
            "allowedServiceAccounts": "[]",
            "allowedSecrets": "[]",
            **pod_variables("object.spec.template"),
            "projections": "variables.volumes.filter(v, has(v.projected)).map(v, v.projected.sources)",
        },
        validations=[
            require(
                f"!(request.namespace in {reserved})",
                f"{_SUBJECT} cannot run in the namespaces {', '.join(reserved)}. Move the pool to its own namespace",
            ),
            *restricted_validations(_SUBJECT, ("configMap", "emptyDir", "projected", "secret")),
            require(
                f"!{or_default('variables.spec.hostNetwork', 'false')}"
                f" || '{names.LABEL_WAKE_ON_LAN}' in {metadata_map('namespaceObject', 'labels')}",
                f"{_SUBJECT} can use hostNetwork only in a namespace with the label {names.LABEL_WAKE_ON_LAN}. With "
                "the Helm value wakeOnLan.enabled=true, run `kubectl label --overwrite namespace NAME "
                f"{names.LABEL_WAKE_ON_LAN}=true pod-security.kubernetes.io/enforce=privileged`. Move other workloads "
                "out of the namespace first, because the label denies exec and pods that are not `restricted`",
            ),
            require(
                "!has(variables.spec.nodeName) && !has(variables.spec.resourceClaims)"
                f" && !{or_default('object.spec.manualSelector', 'false')}",
                f"{_SUBJECT} cannot set nodeName, resourceClaims or manualSelector",
            ),
            require(
                f"{priority_class} != '{names.FORBIDDEN_PRIORITY_CLASS}'",
                f"{_SUBJECT} cannot use the PriorityClass {names.FORBIDDEN_PRIORITY_CLASS}. Use "
                "system-cluster-critical",
            ),
            require(
                f"!{or_default('variables.spec.automountServiceAccountToken', 'true')}"
                f" && (!{is_mounted} || {matches_glob(account, 'variables.allowedServiceAccounts')})",
                f"{_SUBJECT} can mount only the token of an allowed ServiceAccount. Add --allowed-service-account to "
                "the Helm value extraArgs. With Kustomize, also set the variable allowedServiceAccounts of this policy",
            ),
            require(
                "variables.projections.all(sources, sources.all(s, has(s.serviceAccountToken) || has(s.configMap)"
                " || has(s.downwardAPI))) && variables.containers.all(c, !has(c.envFrom)"
                f" && {or_default('c.env', '[]')}.all(e, !has(e.valueFrom) || !has(e.valueFrom.secretKeyRef)))",
                f"{_SUBJECT} can read Secrets only through secret volumes",
            ),
            require(
                "variables.allowedSecrets.size() == 0 || variables.volumes.all(v, !has(v.secret)"
                f" || {matches_glob('v.secret.secretName', 'variables.allowedSecrets')})",
                f"{_SUBJECT} can mount only allowed Secrets. Add --allowed-secret to the Helm value extraArgs. With "
                "Kustomize, also set the variable allowedSecrets of this policy",
            ),
        ],
    )
