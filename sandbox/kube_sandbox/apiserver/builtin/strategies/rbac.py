"""Strategies for Roles, ClusterRoles and their bindings: the defaulting and validation that run on each write.

Privilege escalation is checked in `auth/rbac.py`.
"""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, go_value, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.builtin.validation.common import validate_dns_subdomain
from kube_sandbox.apiserver.registry.names import path_segment_errors
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

RBAC_GROUP = "rbac.authorization.k8s.io"


def _validate_role(body: JsonObject) -> list[Cause]:
    problems = []
    for index, rule in enumerate(body.get("rules") or []):
        path = f"rules[{index}]"
        if not rule.get("verbs"):
            problems.append(required(f"{path}.verbs", "verbs must contain at least one value"))
        if rule.get("nonResourceURLs"):
            continue
        if not rule.get("apiGroups"):
            problems.append(required(f"{path}.apiGroups", "resource rules must supply at least one api group"))
        if not rule.get("resources"):
            problems.append(required(f"{path}.resources", "resource rules must supply at least one resource"))
    return problems


def _default_binding(body: JsonObject) -> None:
    reference = body.setdefault("roleRef", {})
    reference["apiGroup"] = reference.get("apiGroup") or RBAC_GROUP
    for subject in body.get("subjects") or []:
        if subject.get("kind") in {"User", "Group"}:
            subject["apiGroup"] = subject.get("apiGroup") or RBAC_GROUP
        elif subject.get("kind") == "ServiceAccount" and body["metadata"].get("namespace"):
            subject.setdefault("namespace", body["metadata"]["namespace"])


def _validate_binding(body: JsonObject) -> list[Cause]:
    problems = []
    reference = body.get("roleRef") or {}
    if reference.get("apiGroup") != RBAC_GROUP:
        problems.append(unsupported_value("roleRef.apiGroup", reference.get("apiGroup", ""), [RBAC_GROUP]))
    kinds = ("Role", "ClusterRole") if body["kind"] == "RoleBinding" else ("ClusterRole",)
    if reference.get("kind") not in kinds:
        problems.append(unsupported_value("roleRef.kind", reference.get("kind", ""), kinds))
    if not reference.get("name"):
        problems.append(required("roleRef.name"))
    problems += [
        invalid_value("roleRef.name", reference["name"], message)
        for message in path_segment_errors(reference.get("name", ""))
    ]
    for index, subject in enumerate(body.get("subjects") or []):
        if not subject.get("name"):
            problems.append(required(f"subjects[{index}].name"))
        if subject.get("kind") == "ServiceAccount":
            if subject.get("name"):
                problems += validate_dns_subdomain(f"subjects[{index}].name", subject["name"])
            if subject.get("apiGroup"):
                problems.append(unsupported_value(f"subjects[{index}].apiGroup", subject["apiGroup"], [""]))
            if not subject.get("namespace"):
                problems.append(required(f"subjects[{index}].namespace"))
        elif subject.get("kind") in {"User", "Group"}:
            if subject.get("apiGroup") != RBAC_GROUP:
                group = subject.get("apiGroup", "")
                problems.append(unsupported_value(f"subjects[{index}].apiGroup", group, [RBAC_GROUP]))
        else:
            problems.append(
                unsupported_value(
                    f"subjects[{index}].kind", subject.get("kind", ""), ["ServiceAccount", "User", "Group"]
                )
            )
    return problems


def _validate_binding_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    new_ref, old_ref = body.get("roleRef") or {}, old.get("roleRef") or {}
    if new_ref == old_ref:
        return []
    # kube-apiserver prints the Go struct, so the keys are its capitalized field names.
    value = go_value(
        {"APIGroup": new_ref.get("apiGroup", ""), "Kind": new_ref.get("kind", ""), "Name": new_ref.get("name", "")}
    )
    return [Cause("FieldValueInvalid", f"Invalid value: {value}: cannot change roleRef", "roleRef")]


# RBAC names such as `system:basic-user` are not DNS names. They only need to be valid URL path segments.
ROLE = Strategy(name_rule="path", validate=_validate_role)
BINDING = Strategy(
    name_rule="path",
    default=_default_binding,
    validate=_validate_binding,
    validate_update=_validate_binding_update,
)
