"""The policy that restricts the reclaim agent to three annotations on its own node.

RBAC can only grant the agent every field of every node. The policy needs the node name in the pod's token, which
requires Kubernetes 1.30 or later. See docs/design/reclaim.md.
"""

from typing import Final

from homelab_api import names
from homelab_autoscaler.install.policies.builder import (
    TOKEN_NODES,
    Policy,
    changed_keys,
    is_service_account,
    is_unchanged,
    metadata_map,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import AGENT, MANAGER
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS
from homelab_autoscaler.slot.reclaim_request import MAX_REASON_LENGTH

AGENT_POLICY_NAME: Final = f"{MANAGER}-{AGENT}"
AGENT_ANNOTATIONS: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)
"""The only node annotations that an agent may change."""

_PROTECTED_FIELDS: Final = (
    "metadata.labels",
    "metadata.finalizers",
    "metadata.ownerReferences",
    "metadata.generateName",
    "spec",
    "status",
)


def agent_policies() -> list[Policy]:
    """Return the policies for the agent's token."""
    nodes = Policy(
        name=AGENT_POLICY_NAME,
        labels=AGENT_LABELS,
        rules=[resource_rule("", "nodes", "nodes/*", operations=["*"])],
        conditions={"is-agent": is_service_account(names.AGENT_NAMESPACE, AGENT)},
        variables={
            "nodes": TOKEN_NODES,
            "before": metadata_map("oldObject", "annotations"),
            "after": metadata_map("object", "annotations"),
        },
        validations=[
            require("request.operation == 'UPDATE'", "the agent cannot create or delete nodes"),
            require(
                "variables.nodes == [request.name]", "the agent can change only the node that its token is bound to"
            ),
            require(
                f"{changed_keys('variables.before', 'variables.after')}.all(key, key in {list(AGENT_ANNOTATIONS)})",
                f"the agent can change only the annotations {', '.join(AGENT_ANNOTATIONS)}",
            ),
            require(
                f"{changed_keys('variables.before', 'variables.after')}.all(key, "
                f"!(key in variables.after) || size(variables.after[key]) <= {MAX_REASON_LENGTH})",
                f"the agent cannot write an annotation that is longer than {MAX_REASON_LENGTH} characters",
            ),
            *(require(is_unchanged(path), f"the agent cannot change {path} of its node") for path in _PROTECTED_FIELDS),
        ],
    )
    return [nodes]
