"""The RBAC authorizer, including privilege escalation prevention for roles and bindings."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, failure, forbidden
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json
from kube_sandbox.apiserver.store import Change, Collection, Key, Store

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.request import User

_GROUP = "rbac.authorization.k8s.io"
_COLLECTIONS = {f"{_GROUP}/{name}" for name in ("roles", "clusterroles", "rolebindings", "clusterrolebindings")}
_MASTERS = "system:masters"  # Members of this group may do everything.


@dataclass(frozen=True, slots=True)
class AuthorizationAttributes:
    """The action to authorize, like `authorizer.Attributes` in k8s.io/apiserver.

    `path` is set only for non-resource requests. `namespace` is empty at cluster scope.
    """

    verb: str
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""

    @property
    def full_resource(self) -> str:
        """The resource with its subresource, for example `pods/status`."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


@dataclass(frozen=True, slots=True)
class PolicyRule:
    """A rule of a Role or ClusterRole.

    `groups` holds its apiGroups, `names` its resourceNames and `paths` its nonResourceURLs.
    """

    verbs: tuple[str, ...]
    groups: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()
    names: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()

    @classmethod
    def from_json(cls, rule: JsonObject) -> PolicyRule:
        """Parse an entry of a role's `rules`."""
        fields = ("verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs")
        return cls(*(tuple(rule.get(field) or ()) for field in fields))

    def allows(self, action: AuthorizationAttributes) -> bool:
        """Return whether the rule allows an action."""
        if "*" not in self.verbs and action.verb not in self.verbs:
            return False
        if action.path:
            return any(
                path in {"*", action.path} or (path.endswith("*") and action.path.startswith(path[:-1]))
                for path in self.paths
            )
        return (
            ("*" in self.groups or action.group in self.groups)
            and self._covers_resource(action)
            and (not self.names or action.name in self.names)
        )

    def _covers_resource(self, action: AuthorizationAttributes) -> bool:
        return any(
            item in {"*", action.full_resource} or (action.subresource != "" and item == f"*/{action.subresource}")
            for item in self.resources
        )

    def to_json(self) -> JsonObject:
        """Return the rule in the format of a SelfSubjectRulesReview."""
        if self.paths:
            return {"verbs": list(self.verbs), "nonResourceURLs": list(self.paths)}
        rule: JsonObject = {
            "verbs": list(self.verbs),
            "apiGroups": list(self.groups),
            "resources": list(self.resources),
        }
        if self.names:
            rule["resourceNames"] = list(self.names)
        return rule

    def split(self) -> Iterator[PolicyRule]:
        """Split the rule into rules with one verb and either one path or one group, resource and name."""
        for verb in self.verbs:
            for path in self.paths:
                yield PolicyRule(verbs=(verb,), paths=(path,))
            for group in self.groups:
                for resource in self.resources:
                    for name in self.names or ("",):
                        yield PolicyRule(
                            verbs=(verb,), groups=(group,), resources=(resource,), names=(name,) if name else ()
                        )

    def covers(self, single: PolicyRule) -> bool:
        """Return whether this rule grants everything that `single`, one of the rules from `split`, grants."""
        verb = single.verbs[0]
        if "*" not in self.verbs and verb not in self.verbs:
            return False
        if single.paths:
            return any(
                item in {"*", single.paths[0]} or (item.endswith("*") and single.paths[0].startswith(item[:-1]))
                for item in self.paths
            )
        resource = single.resources[0]
        _, slash, subresource = resource.partition("/")
        return (
            ("*" in self.groups or single.groups[0] in self.groups)
            and any(item in {"*", resource} or (slash != "" and item == f"*/{subresource}") for item in self.resources)
            and (not self.names or (bool(single.names) and single.names[0] in self.names))
        )

    def describe(self) -> str:
        """Format the rule for a privilege escalation error."""
        parts = [
            ("APIGroups", self.groups),
            ("Resources", self.resources),
            ("ResourceNames", self.names),
            ("NonResourceURLs", self.paths),
            ("Verbs", self.verbs),
        ]
        return (
            "{" + ", ".join(f"{name}:{orjson.dumps(list(values)).decode()}" for name, values in parts if values) + "}"
        )


class Authorizer:
    """Authorizes requests with the stored roles and bindings.

    Every request needs the bindings, so they are indexed by subject. The index is rebuilt after any RBAC object
    changes.
    """

    def __init__(self, store: Store, *, enabled: bool) -> None:
        self._store = store
        self.enabled = enabled
        self.listeners: list[Callable[[User, AuthorizationAttributes, bool], None]] = []
        """Callbacks that receive (user, attributes, allowed) for each check. Tests use them to audit permissions."""
        self._bindings: dict[str, list[tuple[str, JsonObject]]] | None = None
        store.listeners.append(self._on_change)

    def _on_change(self, change: Change) -> None:
        if change.collection in _COLLECTIONS:
            self._bindings = None

    def _collection(self, name: str) -> Collection:
        return self._store.collection(f"{_GROUP}/{name}")

    def _bindings_by_subject(self) -> dict[str, list[tuple[str, JsonObject]]]:
        """Return (namespace, roleRef) pairs by subject. The namespace is empty for ClusterRoleBindings."""
        if self._bindings is None:
            index: dict[str, list[tuple[str, JsonObject]]] = {}
            for name in ("clusterrolebindings", "rolebindings"):
                for stored in self._collection(name).items():
                    binding = stored.load()
                    for subject in binding.get("subjects") or ():
                        index.setdefault(_subject_key(subject, stored.key.namespace), []).append(
                            (stored.key.namespace, binding["roleRef"])
                        )
            self._bindings = index
        return self._bindings

    def rules(self, user: User, namespace: str) -> Iterator[PolicyRule]:
        """Yield a user's rules in a namespace, or only the cluster-wide rules if `namespace` is empty."""
        if _MASTERS in user.groups:
            yield PolicyRule(verbs=("*",), groups=("*",), resources=("*",))
            yield PolicyRule(verbs=("*",), paths=("*",))
            return
        bindings = self._bindings_by_subject()
        for subject in (f"User:{user.name}", *(f"Group:{group}" for group in user.groups)):
            for binding_namespace, reference in bindings.get(subject, ()):
                if binding_namespace and binding_namespace != namespace:
                    continue
                yield from self._role_rules(reference, binding_namespace)

    def _role_rules(self, reference: JsonObject, namespace: str) -> Iterator[PolicyRule]:
        if reference.get("kind") == "Role":
            stored = self._collection("roles").get(Key(namespace, reference.get("name", "")))
        else:
            stored = self._collection("clusterroles").get(Key("", reference.get("name", "")))
        if stored is not None:
            yield from self.effective_rules(stored.load())

    def effective_rules(self, role: JsonObject) -> Iterator[PolicyRule]:
        """Yield the rules of a role, including those of aggregated ClusterRoles."""
        aggregation = (role.get("aggregationRule") or {}).get("clusterRoleSelectors") or ()
        if aggregation:
            for selector in aggregation:
                label_selector = label_selector_from_json(selector)
                for stored in self._collection("clusterroles").items():
                    if label_selector is not None and label_selector.matches(stored.labels):
                        yield from (PolicyRule.from_json(rule) for rule in stored.load().get("rules") or ())
        yield from (PolicyRule.from_json(rule) for rule in role.get("rules") or ())

    def is_allowed(self, user: User, action: AuthorizationAttributes) -> bool:
        """Return whether a user may perform an action. Everything is allowed if RBAC is disabled."""
        if not self.enabled:
            return True
        return any(rule.allows(action) for rule in self.rules(user, action.namespace))

    def check(self, user: User, action: AuthorizationAttributes) -> None:
        """Authorize an action and notify the listeners.

        Raises:
            ApiStatusError: 403 if the action is not allowed.
        """
        allowed = self.is_allowed(user, action)
        for listener in self.listeners:
            listener(user, action, allowed)
        if not allowed:
            raise forbidden_error(user, action)

    def check_role_escalation(self, user: User, role: JsonObject, namespace: str, *, plural: str) -> None:
        """Reject a role that grants permissions the user lacks, unless the user has the `escalate` verb.

        `plural` is "roles" or "clusterroles".

        Raises:
            ApiStatusError: 403 with the missing permissions.
        """
        if not self.enabled or _MASTERS in user.groups:
            return
        name = role["metadata"].get("name", "")
        escalate = AuthorizationAttributes("escalate", _GROUP, "v1", resource=plural, namespace=namespace, name=name)
        if self.is_allowed(user, escalate):
            return
        granted = [PolicyRule.from_json(rule) for rule in role.get("rules") or ()]
        self._check_covered(user, granted, namespace, plural=plural, name=name)

    def check_binding_escalation(self, user: User, binding: JsonObject, namespace: str, *, plural: str) -> None:
        """Reject a binding that grants permissions the user lacks, unless the user has the `bind` verb.

        `plural` is "rolebindings" or "clusterrolebindings".

        Raises:
            ApiStatusError: 403 with the missing permissions.
        """
        if not self.enabled or _MASTERS in user.groups:
            return
        reference = binding.get("roleRef") or {}
        role_plural = "roles" if reference.get("kind") == "Role" else "clusterroles"
        bind = AuthorizationAttributes(
            "bind", _GROUP, "v1", resource=role_plural, namespace=namespace, name=reference.get("name", "")
        )
        if self.is_allowed(user, bind):
            return
        granted = list(self._role_rules(reference, namespace))
        self._check_covered(user, granted, namespace, plural=plural, name=binding["metadata"].get("name", ""))

    def _check_covered(
        self, user: User, granted: Iterable[PolicyRule], namespace: str, *, plural: str, name: str
    ) -> None:
        """Raise a 403 for the object `plural`/`name` unless the user already has every permission in `granted`."""
        user_rules = list(self.rules(user, namespace))
        missing = [
            single
            for rule in granted
            for single in rule.split()
            if not any(user_rule.covers(single) for user_rule in user_rules)
        ]
        if missing:
            groups = orjson.dumps(list(user.groups)).decode()
            description = "\n".join(rule.describe() for rule in missing)
            raise forbidden(
                plural,
                _GROUP,
                name,
                f'user "{user.name}" (groups={groups}) is attempting to grant RBAC permissions not currently held:\n'
                f"{description}",
            )


def _subject_key(subject: JsonObject, namespace: str) -> str:
    """Return `User:<name>` or `Group:<name>`. A ServiceAccount defaults to `namespace`, that of its binding."""
    kind, name = subject.get("kind", ""), subject.get("name", "")
    if kind == "ServiceAccount":
        return f"User:system:serviceaccount:{subject.get('namespace') or namespace}:{name}"
    return f"{kind}:{name}"


def forbidden_error(user: User, action: AuthorizationAttributes) -> ApiStatusError:
    """Return the 403 error for a denied action, with kube-apiserver's message."""
    if action.path:
        return failure(
            403, "Forbidden", f'forbidden: User "{user.name}" cannot {action.verb} path "{action.path}"', details={}
        )
    scope = f'in the namespace "{action.namespace}"' if action.namespace else "at the cluster scope"
    message = (
        f'User "{user.name}" cannot {action.verb} resource "{action.full_resource}" in API group "{action.group}" '
        f"{scope}"
    )
    return forbidden(action.resource, action.group, action.name, message)
