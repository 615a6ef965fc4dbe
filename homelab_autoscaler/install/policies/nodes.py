"""The admission policies that limit what reaches a Kubernetes Node. See docs/design/node-protection.md."""

from typing import Final

from homelab_api import names, reserved_keys
from homelab_api.control_plane import MARKERS
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID, ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.policies.builder import Policy, changed_keys, metadata_map, require, resource_rule
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces

_IS_KUBELET: Final = {"is-kubelet": "request.userInfo.username.startsWith('system:node:')"}
_SCALE_DOWN: Final = names.ANNOTATION_SCALE_DOWN_DISABLED
_OPERATOR_RECORDS: Final = (
    names.ANNOTATION_AGENT_ENABLED_BY,
    names.ANNOTATION_APPLIED_NODE_ANNOTATIONS,
    names.ANNOTATION_APPLIED_NODE_LABELS,
    names.ANNOTATION_CORDONED_BY,
    names.ANNOTATION_METADATA_RESTORED,
    names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR,
    ANNOTATION_APPLIED_TAINTS,
    ANNOTATION_MACHINE_UID,
)
_MAX_ENTRIES: Final = {
    "metadata.labels": 2000,
    "metadata.annotations": 2000,
    "spec.taints": 500,
    "status.conditions": 500,
}
"""The API server's time to evaluate a policy grows with the square of these counts. Without a limit, a kubelet could
make every write of the operator to its Node time out."""


def reserved_keys_policy() -> Policy:
    """Return the policy that rejects reserved keys in slots, Groups and ScheduledMachines.

    An entry that the object already has is accepted, so that an older object can still be corrected and deleted.
    """
    maps = {
        "spec.nodeLabels": reserved_keys.LABELS,
        "spec.nodeAnnotations": reserved_keys.ANNOTATIONS,
        "spec.machineTemplate.labels": reserved_keys.MACHINE_LABELS,
    }
    variables: dict[str, str] = {}
    validations = []
    for path, rule in (maps | {"spec.nodeTaints": reserved_keys.TAINTS}).items():
        name = path.rpartition(".")[2]
        new, old = f"variables.{name}", f"variables.{name}Before"
        empty = "{}" if path in maps else "[]"
        variables[name], variables[f"{name}Before"] = (_field(obj, path, empty) for obj in ("object", "oldObject"))
        if path in maps:
            is_kept = f"key in {old} && {old}[key] == {new}[key]"
            rejected = f"{new}.filter(key, {rule.cel('key', f'{new}[key]')} && !({is_kept}))"
        else:
            is_reserved = rule.cel("taint.key", "(has(taint.value) && taint.value != null ? taint.value : '')")
            rejected = f"{new}.filter(taint, {is_reserved} && !(taint in {old})).map(taint, taint.key)"
        variables[f"{name}Rejected"] = rejected
        validations.append(
            require(f"size({new}Rejected) == 0", f"{path} has a reserved key: {rule.hint}")
            | {"messageExpression": f"'{path}: \"' + {new}Rejected[0] + '\" is reserved: ' + \"{rule.hint}\""}
        )
    return Policy(
        name=f"{MANAGER}-reserved-keys",
        rules=[resource_rule(kind.resource.group, kind.resource.plural) for kind in (Node, Group, ScheduledMachine)],
        variables=variables,
        validations=validations,
    )


def _field(obj: str, path: str, default: str) -> str:
    """Return a CEL expression for a nested optional field. `dyn` allows a field that only some of the kinds have."""
    steps = path.split(".")
    present = (f"has(dyn({obj}).{'.'.join(steps[: depth + 1])})" for depth in range(len(steps)))
    return f"{obj} != null && {' && '.join(present)} ? dyn({obj}).{path} : {default}"


def kubelet_nodes_policy() -> Policy:
    """Return the policy that keeps a kubelet from forging the operator's records, or from keeping its machine on.

    A real kubelet never writes the records, and sets its control plane markers only when it registers.
    """
    sizes = (
        (limit, *(f"size({_field(obj, path, 'dyn([])')})" for obj in ("object", "oldObject")))
        for path, limit in _MAX_ENTRIES.items()
    )
    limits = ", ".join(f"{limit} {path.partition('.')[2]}" for path, limit in _MAX_ENTRIES.items())
    variables = {
        "exceedsLimit": " || ".join(f"{new} > {limit} && {new} > {old}" for limit, new, old in sizes),
        "labels": metadata_map("object", "labels"),
        "labelsBefore": metadata_map("oldObject", "labels"),
        "annotations": metadata_map("object", "annotations"),
        "annotationsBefore": metadata_map("oldObject", "annotations"),
        # The API server evaluates all validations, even after one has failed.
        **{
            f"changed{field.title()}": (
                f"variables.exceedsLimit ? [] : {changed_keys(f'variables.{field}Before', f'variables.{field}')}"
            )
            for field in ("labels", "annotations")
        },
        "isInPool": f"'{names.LABEL_NAMESPACE}' in variables.labelsBefore",
    }
    return Policy(
        name=f"{MANAGER}-kubelet-nodes",
        rules=[resource_rule("", "nodes", "nodes/status")],
        conditions=_IS_KUBELET,
        variables=variables,
        validations=[
            require("!variables.exceedsLimit", f"a kubelet can give its node at most {limits}. Use kubectl"),
            require(
                f"!variables.changedAnnotations.exists(key, key in {list(_OPERATOR_RECORDS)})",
                "a kubelet cannot change the annotations in which Homelab Autoscaler records its own changes",
            ),
            require(
                f"!(oldObject == null || variables.isInPool) || !('{_SCALE_DOWN}' in variables.changedAnnotations)",
                f"a kubelet cannot change the annotation {_SCALE_DOWN} of a new node or a node in a pool. Use kubectl",
            ),
            require(
                f"!('{names.ANNOTATION_CORDONED_BY}' in variables.annotationsBefore) || "
                "!has(oldObject.spec.unschedulable) || has(object.spec.unschedulable)",
                "a kubelet cannot uncordon a node that Homelab Autoscaler has cordoned. Use kubectl",
            ),
            require(
                "!variables.isInPool || "
                f"!(variables.changedLabels + variables.changedAnnotations).exists(key, key in {list(MARKERS)})",
                "a kubelet cannot change the control plane markers of a node in a pool. Use kubectl",
            ),
        ],
    )


def mirror_pods_policy(install: InstallNamespaces) -> Policy:
    """Return the policy that keeps a kubelet from joining the operator's Services with a mirror pod."""
    return Policy(
        name=f"{MANAGER}-mirror-pods",
        rules=[resource_rule("", "pods", operations=("CREATE",))],
        conditions={**_IS_KUBELET, "operator-namespace": f"request.namespace == '{install.manager}'"},
        variables={"labels": metadata_map("object", "labels")},
        validations=[
            require(
                f"!('{names.LABEL_LEADER}' in variables.labels || 'app.kubernetes.io/name' in variables.labels && "
                f"variables.labels['app.kubernetes.io/name'] == '{MANAGER}')",
                "a static pod in the namespace of Homelab Autoscaler cannot have the labels that its Services select",
            )
        ],
    )
