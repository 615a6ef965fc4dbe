"""The policy that restricts the operator to stopping and restoring the apps that follow a machine.

RBAC can only grant `patch` on every field of every Deployment and StatefulSet. With that, the operator's token could
run any image as any ServiceAccount. See docs/guides/following-apps.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.names import ANNOTATION_FOLLOWS_MACHINE, ANNOTATION_STOPPED_REPLICAS
from homelab_autoscaler.apps.app import OVERRIDDEN
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changes_only,
    changes_only_metadata,
    is_operator,
    metadata_map,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import MANAGER

if TYPE_CHECKING:
    from homelab_autoscaler.install.roles import InstallNamespaces

APPS_POLICY: Final = f"{MANAGER}-operator-apps"

_FOLLOWS: Final = f"'{ANNOTATION_FOLLOWS_MACHINE}'"
_SAVED: Final = f"'{ANNOTATION_STOPPED_REPLICAS}'"
_WRITES: Final = {
    "stops": "!variables.wasSaved && variables.isSaved && oldObject.spec.replicas > 0 && object.spec.replicas == 0"
    f" && variables.after[{_SAVED}] == string(oldObject.spec.replicas)",
    "restores": "variables.wasSaved && !variables.isSaved && oldObject.spec.replicas == 0"
    f" && variables.before[{_SAVED}].matches('^0*' + string(object.spec.replicas) + '$')",
    "givesUp": "variables.isSaved && variables.keepsReplicas && object.spec.replicas > 0"
    f" && variables.after[{_SAVED}] == '{OVERRIDDEN}'",
    "cleansUp": "variables.wasSaved && !variables.isSaved && variables.keepsReplicas",
}
"""The allowed writes. All but the first also apply after the user has removed the annotation that names the machine."""


def apps_policy(install: InstallNamespaces) -> Policy:
    """Return the policy, which applies in all namespaces."""
    return Policy(
        name=APPS_POLICY,
        rules=[resource_rule("apps", "deployments", "statefulsets", operations=["UPDATE"])],
        conditions={"is-operator": is_operator(install)},
        variables={
            "before": metadata_map("oldObject", "annotations"),
            "after": metadata_map("object", "annotations"),
            "wasSaved": f"{_SAVED} in variables.before",
            "isSaved": f"{_SAVED} in variables.after",
            "keepsReplicas": "object.spec.replicas == oldObject.spec.replicas",
            **_WRITES,
        },
        validations=[
            require(
                f"{_FOLLOWS} in variables.before || variables.wasSaved",
                f"the operator can change only workloads with the annotation {ANNOTATION_FOLLOWS_MACHINE}",
            ),
            require(
                f"{changes_only('dyn(oldObject.spec)', 'dyn(object.spec)', ['replicas'])}"
                f" && {changes_only_metadata('annotations')}"
                f" && {changes_only('variables.before', 'variables.after', [ANNOTATION_STOPPED_REPLICAS])}",
                f"the operator can change only spec.replicas and the annotation {ANNOTATION_STOPPED_REPLICAS}",
            ),
            require(
                " || ".join(f"variables.{write}" for write in _WRITES),
                "the operator can scale a workload only to zero, while it saves the count in the annotation "
                f"{ANNOTATION_STOPPED_REPLICAS}, and back to that count",
            ),
        ],
    )
