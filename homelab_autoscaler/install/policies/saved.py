"""The admission policies that keep modes, freezes and schedule overrides from being lost or forged.

See docs/design/saved-settings.md.
"""

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changes_only_metadata,
    is_operator,
    is_unchanged,
    metadata_map,
    require,
    resource_rule,
)
from homelab_autoscaler.install.policies.users import KEEP_OFF
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces
from homelab_autoscaler.saved.entry import NAME_PREFIX
from homelab_autoscaler.saved.kinds import SAVED_KINDS
from homelab_autoscaler.saved.marker import MAX_COPIED_LENGTH


def saved_settings_policy(install: InstallNamespaces) -> Policy:
    """Return the policy for the ConfigMaps. Only the operator writes them, and deleting one can end the mode *off*."""
    slots = Node.resource
    return Policy(
        name=f"{MANAGER}-saved-settings",
        rules=[resource_rule("", "configmaps", operations=["CREATE", "UPDATE", "DELETE"])],
        conditions={
            "not-the-manager": f"!({is_operator(install)})",
            "is-saved-setting": f"request.namespace == '{install.manager}' && "
            f"[object, oldObject].exists(obj, obj != null && has(obj.metadata.name) && "
            f"obj.metadata.name.startsWith('{NAME_PREFIX}'))",
        },
        validations=[
            require(
                # The garbage collector removes a finalizer to finish a deletion in the foreground.
                "request.operation == 'DELETE' || oldObject != null && has(oldObject.metadata.deletionTimestamp) && "
                f"{is_unchanged('data')} && {changes_only_metadata('finalizers')}",
                f"only the operator can write the ConfigMaps {NAME_PREFIX}*. Use `homelab-autoscaler off`, `on`, "
                "`auto` or `freeze`",
            ),
            require(
                "request.operation != 'DELETE' || has(namespaceObject.metadata.deletionTimestamp) || "
                f"authorizer.group('{slots.group}').resource('{slots.plural}').check('{KEEP_OFF}').allowed()",
                "you are not allowed to delete a saved setting, which could be the mode off. Ask a user who has the "
                f'RBAC verb "{KEEP_OFF}" on "{slots.plural}" in all namespaces',
            ),
        ],
    )


def unsaved_settings_policy() -> Policy:
    """Return the policy that delays `kubectl replace` until the operator has saved the setting that it would drop."""
    marker = names.ANNOTATION_SAVED
    keys = {kind.resource.plural: row.setting for kind, row in SAVED_KINDS.items()}
    return Policy(
        name=f"{MANAGER}-unsaved-settings",
        rules=[resource_rule(kind.resource.group, kind.resource.plural, operations=["UPDATE"]) for kind in SAVED_KINDS],
        variables={
            "before": metadata_map("oldObject", "annotations"),
            "after": metadata_map("object", "annotations"),
            "key": f"{keys}[request.resource.resource]",
            "value": "variables.key in variables.before ? string(variables.before[variables.key]) : ''",
        },
        validations=[
            require(
                f"'{marker}' in variables.after || !('{marker}' in variables.before) || "
                f"variables.before['{marker}'] == object.metadata.uid + '/' + variables.value || "
                f"size(variables.value) > {MAX_COPIED_LENGTH}",
                "this would drop a mode, freeze or override that the operator has not saved yet. Try again when the "
                "operator is running, or use `kubectl apply`",
            )
        ],
    )
