"""The admission policy that lets only the operator write the records that are declared as `operator_only`.

The operator acts on these annotations with its own permissions. For example, it copies the remembered node's labels and
annotations to a Kubernetes Node. RBAC cannot protect single annotations, and the validating webhook is skipped while
the operator is down, so a ValidatingAdmissionPolicy protects them.

Other users may keep or remove such an annotation, so that `kubectl apply`, `edit` and `replace` work as usual. The
operator must therefore be safe without it. Administrators get no exception, because GitOps tools apply the manifests of
slot authors with an administrator's permissions. See docs/design/remembered-nodes.md.
"""

from typing import Final

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.policies.builder import Policy, is_operator, metadata_map, require, resource_rule
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces
from homelab_autoscaler.slot.record import operator_only_annotations

SLOT_POLICY_NAME: Final = f"{MANAGER}-slot-annotations"


def operator_namespace_policy(install: InstallNamespaces) -> Policy:
    """Return the policy that rejects new pools in the operator's namespace. Existing ones can still be moved away."""
    return Policy(
        name=f"{MANAGER}-operator-namespace",
        rules=[resource_rule(names.GROUP, "groups", "nodes", "nodeclaims", operations=["CREATE"])],
        validations=[
            require(
                f"request.namespace != '{install.manager}'",
                f'metadata.namespace cannot be "{install.manager}", because power Jobs could read the Secrets of the '
                "operator there. Use the namespace of the Helm value pools.namespace, or convert the file with "
                "`homelab-autoscaler manifests migrate`",
            )
        ],
    )


def slot_annotations_policy(install: InstallNamespaces) -> Policy:
    """Return the policy, which applies in all namespaces."""
    return Policy(
        name=SLOT_POLICY_NAME,
        rules=[resource_rule(Node.resource.group, Node.resource.plural)],
        conditions={"not-the-manager": f"!({is_operator(install)})"},
        variables={"before": metadata_map("oldObject", "annotations"), "after": metadata_map("object", "annotations")},
        validations=[
            require(
                f"!('{key}' in variables.after) || "
                f"'{key}' in variables.before && variables.before['{key}'] == variables.after['{key}']",
                f"only the operator can set or change the annotation {key}. Remove it from your manifest. To keep it "
                'when you restore a backup, see "Back up and restore" in the maintenance guide',
            )
            for key in operator_only_annotations()
        ],
    )
