"""The policies that restrict what the tokens of the operator and the bundled Cluster Autoscaler can do to nodes.

RBAC can only grant every field of every node. A node is protected if it has a control plane role label, or if its name
matches none of the installation's patterns. On a protected node, a token can only remove what it has added earlier.

An eviction does not name the pod's node, so no policy can limit evictions to some nodes.
"""

from typing import Final

from homelab_api import names, reserved_keys
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_autoscaler.install.policies.builder import (
    Policy,
    changed_keys,
    changes_only,
    changes_only_metadata,
    is_operator,
    is_service_account,
    is_unchanged,
    matches_glob,
    metadata_map,
    or_default,
    require,
    resource_rule,
)
from homelab_autoscaler.install.roles import AUTOSCALER, MANAGER, InstallNamespaces
from homelab_autoscaler.lifecycle.powered_off import SUSPENDED

NODES_POLICY: Final = f"{MANAGER}-operator-nodes"

_ROLES: Final = list(names.CONTROL_PLANE_LABELS)
_AUTOSCALER_TAINTS: Final = [names.TAINT_TO_BE_DELETED, names.TAINT_DELETION_CANDIDATE]
_OWN_KEY: Final = f"(key.startsWith('{names.GROUP}/') || key.startsWith('{fivespot.GROUP}/'))"
_OWN_LABEL: Final = (
    f"(key == '{names.LABEL_RECLAIM_AGENT}' || key == '{names.LABEL_EXCLUDE_FROM_BALANCERS}'"
    f" && variables.oldLabels[key] == '{names.OWN_EXCLUSION_VALUE}')"
)


def nodes_policy(install: InstallNamespaces) -> Policy:
    """Return the policy for Nodes and for the deletion of pods."""
    is_pod = "request.resource.resource == 'pods'"
    is_autoscaler = is_service_account(install.manager, AUTOSCALER)
    record = f"'{names.ANNOTATION_APPLIED_NODE_LABELS}'"
    variables = {
        # The Helm chart sets these two from its values. A Kustomize patch finds them by their position.
        "allowControlPlane": "false",
        "allowedNodes": "[]",
        "old": "dyn(oldObject)",
        "new": "dyn(object)",
        "node": f"{is_pod} ? {or_default('variables.old.spec.nodeName', repr(''))} : oldObject.metadata.name",
        "isAllowed": (
            f"variables.allowedNodes.size() == 0 || {matches_glob('variables.node', 'variables.allowedNodes')}"
        ),
        **{
            f"{age}{field.title()}": metadata_map(obj, field)
            for age, obj in (("old", "oldObject"), ("new", "object"))
            for field in ("labels", "annotations")
        },
        "isControlPlane": f"{_ROLES}.exists(key, key in variables.oldLabels)",
        "isProtected": "!variables.isAllowed || variables.isControlPlane && !variables.allowControlPlane",
        "labels": changed_keys("variables.oldLabels", "variables.newLabels"),
        "annotations": changed_keys("variables.oldAnnotations", "variables.newAnnotations"),
        "appliedLabels": f"{record} in variables.oldAnnotations ? variables.oldAnnotations[{record}].split(',') : []",
        "oldTaints": or_default("variables.old.spec.taints", "[]"),
        "newTaints": or_default("variables.new.spec.taints", "[]"),
        "addedTaints": _missing_taints("variables.newTaints", "variables.oldTaints"),
        "removedTaints": _missing_taints("variables.oldTaints", "variables.newTaints"),
    }
    is_deletion = "request.operation == 'DELETE'"
    return Policy(
        name=NODES_POLICY,
        rules=[
            resource_rule("", "nodes", "nodes/status", operations=["UPDATE", "DELETE"]),
            resource_rule("", "pods", operations=["DELETE"]),
        ],
        conditions={"is-operator-or-autoscaler": f"{is_operator(install)} || {is_autoscaler}"},
        variables=variables,
        validations=[
            require(
                f"!({is_pod}) || variables.node != '' && variables.isAllowed"
                " || authorizer.group('batch').resource('jobs').namespace(request.namespace).check('delete').allowed()",
                "outside the pools' namespaces, the operator can delete only pods that run on an allowed node",
            ),
            require(
                f"!({is_deletion}) || {is_pod} || variables.isAllowed && !variables.isControlPlane",
                "the operator cannot delete a control plane node or a node that the installation does not allow",
            ),
            *(require(f"{is_deletion} || ({rule})", message) for message, rule in _update_rules().items()),
            require(
                f"!({is_autoscaler}) || variables.labels.size() + variables.annotations.size() == 0"
                f" && {is_unchanged('spec.providerID', 'variables.new', 'variables.old')}"
                f" && (variables.addedTaints + variables.removedTaints).all(key, key in {_AUTOSCALER_TAINTS})",
                "Cluster Autoscaler can change only its own taints and the cordon of a node",
            ),
        ],
    )


def _update_rules() -> dict[str, str]:
    """Return the CEL expression of each requirement for a Node update, by its error message."""
    keeps_provider_id = is_unchanged("spec.providerID", "variables.new", "variables.old")
    conditions = {age: or_default(f"variables.{age}.status.conditions", "[]") for age in ("old", "new")}
    applied = f"'{fivespot.ANNOTATION_APPLIED_TAINTS}'"
    is_own_taint = (
        f"{_OWN_KEY} || key in {[*_AUTOSCALER_TAINTS, names.TAINT_STARTUP]} || {applied} in variables.oldAnnotations"
        f" && variables.oldAnnotations[{applied}].contains('\"' + key + '\"')"
    )
    is_suspended = f"c.type == '{SUSPENDED}' && c.status != 'False'"
    cordoned = {age: or_default(f"variables.{age}.spec.unschedulable", "false") for age in ("old", "new")}
    return {
        "the operator can change only the labels, annotations, taints, cordon and providerID of a node": (
            f"{changes_only_metadata('labels', 'annotations')}"
            f" && {changes_only('variables.old.spec', 'variables.new.spec', ['providerID', 'taints', 'unschedulable'])}"
            f" && ({keeps_provider_id} || variables.new.spec.providerID.startsWith('{names.PROVIDER_ID_SCHEME}'))"
        ),
        f"the operator can change only the condition {SUSPENDED} in the status of a node": (
            f"{changes_only('variables.old.status', 'variables.new.status', ['conditions'])}"
            f" && {conditions['old']}.filter(c, c.type != '{SUSPENDED}')"
            f" == {conditions['new']}.filter(c, c.type != '{SUSPENDED}')"
        ),
        "the operator can remove only the labels that it has applied": (
            f"variables.labels.all(key, key in variables.newLabels || {_OWN_LABEL}"
            f" || key in variables.appliedLabels && !{reserved_keys.LABELS.cel('key', 'variables.oldLabels[key]')})"
        ),
        f"the operator cannot set control plane roles or other {names.RESTRICTED_DOMAIN} labels": (
            f"variables.labels.all(key, !(key in {_ROLES})"
            f" && (!key.contains('{names.RESTRICTED_DOMAIN}/')"
            f" || key in {[names.LABEL_NAMESPACE, names.LABEL_WORKER]}))"
        ),
        "the operator cannot add or remove control plane taints or taints in node.kubernetes.io": (
            "(variables.addedTaints + variables.removedTaints)"
            f".all(key, !(key in {_ROLES}) && (!key.startsWith('node.kubernetes.io/') || key == '{names.TAINT_ROLE}'))"
        ),
        "the node is protected, so the operator can only remove its own changes. See the Helm values under nodes": (
            f"!variables.isProtected || {keeps_provider_id}"
            f" && variables.labels.all(key, !(key in variables.newLabels) && {_OWN_LABEL})"
            f" && variables.annotations.all(key, !(key in variables.newAnnotations) && {_OWN_KEY})"
            f" && variables.addedTaints.size() == 0 && variables.removedTaints.all(key, {is_own_taint})"
            f" && ({cordoned['old']} == {cordoned['new']} || {cordoned['old']}"
            f" && ('{names.ANNOTATION_CORDONED_BY}' in variables.oldAnnotations"
            f" || variables.oldTaints.exists(t, t.key == '{names.TAINT_TO_BE_DELETED}')))"
            f" && ({conditions['new']} == {conditions['old']}"
            f" || {conditions['old']}.exists(c, {is_suspended}) && !{conditions['new']}.exists(c, {is_suspended}))"
        ),
    }


def _missing_taints(taints: str, others: str) -> str:
    """Return a CEL expression that lists the keys of the `taints` that are not in `others`, whatever their time."""
    same_value = f"{or_default('o.value', repr(''))} == {or_default('t.value', repr(''))}"
    is_same = f"o.key == t.key && o.effect == t.effect && {same_value}"
    # `in` is much cheaper than `exists`, so a node with hundreds of taints stays within the cost limit.
    return f"{taints}.filter(t, !(t in {others}) && !{others}.exists(o, {is_same})).map(t, t.key)"
