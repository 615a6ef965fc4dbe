"""The admission policy that lets only the operator write the slot annotations in `OPERATOR_ONLY_ANNOTATIONS`.

The operator acts on these annotations with its own permissions. For example, it copies the remembered node's labels and
annotations to a Kubernetes Node. RBAC cannot protect single annotations, and the validating webhook is skipped while
the operator is down, so a ValidatingAdmissionPolicy protects them.

Other users may keep or remove such an annotation, so that `kubectl apply`, `edit` and `replace` work as usual. The
operator must therefore be safe without it. Administrators get no exception, because GitOps tools apply the manifests of
slot authors with an administrator's permissions. See docs/design/remembered-nodes.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces, policy_match

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

SLOT_POLICY_NAME: Final = f"{MANAGER}-slot-annotations"
"""The name of the ValidatingAdmissionPolicy and its binding."""


def slot_policy(install: InstallNamespaces) -> list[JsonObject]:
    """Return the policy and its binding, which apply in all namespaces."""
    rule = {
        "apiGroups": [Node.resource.group],
        "apiVersions": ["*"],
        "operations": ["CREATE", "UPDATE"],
        "resources": [Node.resource.plural],
    }
    operator = f"system:serviceaccount:{install.manager}:{MANAGER}"
    policy = {
        "failurePolicy": "Fail",
        "matchConstraints": policy_match(rule),
        "matchConditions": [{"name": "not-the-manager", "expression": f"request.userInfo.username != '{operator}'"}],
        "variables": [
            {
                "name": name,
                "expression": f"{obj} != null && has({obj}.metadata.annotations) ? {obj}.metadata.annotations : {{}}",
            }
            for name, obj in (("before", "oldObject"), ("after", "object"))
        ],
        "validations": [_unchanged_or_absent(key) for key in names.OPERATOR_ONLY_ANNOTATIONS],
    }
    binding = {"policyName": SLOT_POLICY_NAME, "validationActions": ["Deny"]}
    return [
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": kind,
            "metadata": {"name": SLOT_POLICY_NAME, "labels": {"app.kubernetes.io/name": MANAGER}},
            "spec": spec,
        }
        for kind, spec in (("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding))
    ]


def _unchanged_or_absent(key: str) -> JsonObject:
    return {
        "expression": (
            f"!('{key}' in variables.after) || "
            f"'{key}' in variables.before && variables.before['{key}'] == variables.after['{key}']"
        ),
        "message": (
            f"only the operator can set or change the annotation {key}. Remove it from your manifest. To keep it when "
            'you restore a backup, see "Back up and restore" in the maintenance guide'
        ),
        "reason": "Forbidden",
    }
