"""Builds a ValidatingAdmissionPolicy and its binding, and the CEL expressions that several policies share.

Use only CEL features of Kubernetes 1.30.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import EnabledField
from homelab_autoscaler.install.roles import MANAGER

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.install.roles import InstallNamespaces

_API_VERSION: Final = "admissionregistration.k8s.io/v1"
_EXTRA: Final = "request.userInfo.extra"
_NODE_KEY: Final = "'authentication.kubernetes.io/node-name'"
TOKEN_NODES: Final = f"has({_EXTRA}) && {_NODE_KEY} in {_EXTRA} ? {_EXTRA}[{_NODE_KEY}] : []"
"""A CEL expression for a list with the node of the pod that sent the request. It is empty for other tokens."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """A policy that denies a request if a validation fails or cannot be evaluated.

    Attributes:
        name: The name of the policy and of its binding.
        rules: The requests to check, from `resource_rule`.
        conditions: CEL expressions by name. The policy skips a request unless all are true. A condition must never
            fail with an error, because that denies the request of any user.
        variables: CEL expressions by name. Later variables and the validations read them as `variables.<name>`.
        validations: The requirements, from `require`.
        namespace_label: A label that a namespace must have for the policy to apply in it, or "" for all namespaces.
        deployment: The namespace and name of a Deployment that the expressions read as `params`.
        object_labels: Labels, each with its possible values, that an object must have for the policy to apply.
        labels: The labels of both objects. The uninstall guide finds the objects by these labels.
    """

    name: str
    rules: Sequence[JsonObject]
    conditions: Mapping[str, str] = field(default_factory=dict)
    variables: Mapping[str, str] = field(default_factory=dict)
    validations: Sequence[JsonObject]
    namespace_label: str = ""
    deployment: tuple[str, str] | None = None
    object_labels: Mapping[str, Sequence[str]] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=lambda: {"app.kubernetes.io/name": MANAGER})

    def manifests(self) -> list[JsonObject]:
        """Return the policy and its binding."""
        policy: JsonObject = {
            "failurePolicy": "Fail",
            "matchConstraints": _match(resourceRules=list(self.rules)),
            "matchConditions": _named_expressions(self.conditions),
            "variables": _named_expressions(self.variables),
            "validations": list(self.validations),
        }
        binding: JsonObject = {"policyName": self.name, "validationActions": ["Deny"]}
        if self.namespace_label:
            has_label = {"key": self.namespace_label, "operator": "Exists"}
            binding["matchResources"] = _match(namespaceSelector={"matchExpressions": [has_label]})
        if self.object_labels:
            terms = [{"key": key, "operator": "In", "values": values} for key, values in self.object_labels.items()]
            binding.setdefault("matchResources", _match())["objectSelector"] = {"matchExpressions": terms}
        if self.deployment:
            namespace, name = self.deployment
            policy["paramKind"] = {"apiVersion": "apps/v1", "kind": "Deployment"}
            binding["paramRef"] = {"name": name, "namespace": namespace, "parameterNotFoundAction": "Deny"}
        return [
            {
                "apiVersion": _API_VERSION,
                "kind": kind,
                "metadata": {"name": self.name, "labels": dict(self.labels)},
                "spec": {key: value for key, value in spec.items() if value},
            }
            for kind, spec in (("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding))
        ]


def policy_manifests(policies: Iterable[Policy]) -> list[JsonObject]:
    """Return each policy followed by its binding."""
    return [manifest for policy in policies for manifest in policy.manifests()]


def resource_rule(group: str, *resources: str, operations: Sequence[str] = ("CREATE", "UPDATE")) -> JsonObject:
    """Return a rule that matches resources such as `pods` or `pods/eviction`. A PATCH request counts as UPDATE."""
    return {
        "apiGroups": [group],
        "apiVersions": ["*"],
        "operations": list(operations),
        "resources": list(resources),
        "scope": "*",
    }


def require(expression: str, message: str) -> JsonObject:
    """Return a validation that denies the request with `message` unless the CEL expression is true."""
    return {"expression": expression, "message": message, "reason": "Forbidden"}


def is_service_account(namespace: str, name: str) -> str:
    """Return a CEL expression that is true if this ServiceAccount sent the request."""
    return f"request.userInfo.username == 'system:serviceaccount:{namespace}:{name}'"


def is_operator(install: InstallNamespaces) -> str:
    """Return a CEL expression that is true if the operator sent the request."""
    return is_service_account(install.manager, MANAGER)


def or_default(path: str, default: str) -> str:
    """Return a CEL expression for an optional field whose parent exists."""
    return f"(has({path}) ? {path} : {default})"


def metadata_map(obj: str, name: str) -> str:
    """Return a CEL expression for the `labels` or `annotations` of `object` or `oldObject`, which may be null."""
    return f"({obj} != null && has({obj}.metadata.{name}) ? {obj}.metadata.{name} : {{}})"


def is_unchanged(path: str, new: str = "object", old: str = "oldObject") -> str:
    """Return a CEL expression that is true if an update keeps an optional field whose parent exists."""
    new, old = f"{new}.{path}", f"{old}.{path}"
    return f"has({new}) == has({old}) && (!has({new}) || {new} == {old})"


def changed_keys(before: str, after: str) -> str:
    """Return a CEL expression that lists the keys that were added, changed or removed between two maps."""
    return (
        f"({before} == {after} ? [] : {after}.filter(key, !(key in {before}) || {before}[key] != {after}[key])"
        f" + {before}.filter(key, !(key in {after})))"
    )


def changes_only(before: str, after: str, keys: Sequence[str]) -> str:
    """Return a CEL expression that is true if two maps or objects differ at most in the given keys."""
    return (
        f"{after}.all(key, key in {list(keys)} || key in {before} && {before}[key] == {after}[key])"
        f" && {before}.all(key, key in {list(keys)} || key in {after})"
    )


def changes_only_metadata(*fields: str) -> str:
    """Return a CEL expression that is true if an update changes at most these fields of the metadata.

    Other fields can do harm. For example, an owner reference to a missing object makes Kubernetes delete the object.
    """
    set_by_server = ("generation", "managedFields", "resourceVersion")
    return changes_only("dyn(oldObject.metadata)", "dyn(object.metadata)", [*fields, *set_by_server])


def enables_no_schedule(old: str, new: str) -> str:
    """Return a CEL expression that is true if each `enabled` field of a ScheduledMachine that was false stays false."""
    return " && ".join(f"({old}.{field} || !{new}.{field})" for field in EnabledField)


def matches_glob(text: str, patterns: str) -> str:
    """Return a CEL expression that is true if a string matches any entry of a list of shell patterns."""
    regex = "string(glob).replace('.', '\\\\.').replace('*', '.*').replace('?', '.').replace('[!', '[^')"
    return f"{patterns}.exists(glob, {text}.matches('^' + {regex} + '$'))"


def _match(**fields: object) -> JsonObject:
    # The API server replaces this field as a whole. Without its defaults, every `kubectl apply` would report a change.
    return {"matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {}, **fields}


def _named_expressions(expressions: Mapping[str, str]) -> list[JsonObject]:
    return [{"name": name, "expression": expression} for name, expression in expressions.items()]
