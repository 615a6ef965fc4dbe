"""The policy that restricts the watcher to its own report.

RBAC can only grant the watcher every field of the ConfigMap. With `immutable`, a finalizer or an owner reference, its
token could block all reports, block an uninstall or delete the ConfigMap.
"""

from homelab_api import names
from homelab_autoscaler.install.policies.builder import (
    TOKEN_NODES,
    Policy,
    changed_keys,
    changes_only,
    changes_only_metadata,
    is_service_account,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import MANAGER, WATCHER


def watcher_policy() -> Policy:
    """Return the policy for the watcher's token."""
    return Policy(
        name=f"{MANAGER}-{WATCHER}",
        rules=[resource_rule("", "configmaps", operations=["UPDATE"])],
        conditions={"is-watcher": is_service_account(names.WATCHER_NAMESPACE, WATCHER)},
        variables={
            "nodes": TOKEN_NODES,
            "before": or_default("oldObject.data", "{}"),
            "after": or_default("object.data", "{}"),
        },
        validations=[
            require(
                f"{changes_only('dyn(oldObject)', 'dyn(object)', ['data', 'metadata'])} && {changes_only_metadata()}",
                "the watcher can change only the data of its ConfigMap",
            ),
            require(
                f"{changed_keys('variables.before', 'variables.after')}.all(key, key in variables.nodes)",
                "the watcher can change only the report of the node that its token is bound to",
            ),
        ],
    )
