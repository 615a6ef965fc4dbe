"""The admission plugin that evaluates ValidatingAdmissionPolicies.

Audit annotations are ignored. Type checking and cost limits are not implemented. `authorizer` checks only the
resource permissions of the request's user.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.status import details_of, failure, qualified
from kube_sandbox.apiserver.admission.matching import (
    CEL_ERRORS,
    MatchConditionError,
    build_admission_request,
    format_cel_error,
    matches_conditions,
    matches_rules,
    matches_selectors,
)
from kube_sandbox.apiserver.auth.rbac import AuthorizationAttributes, Authorizer
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json
from kube_sandbox.apiserver.schema import cel
from kube_sandbox.apiserver.store import Key

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.status import ApiStatusError
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall
    from kube_sandbox.apiserver.registry.resources import Registry
    from kube_sandbox.apiserver.store import Change, Store

_POLICIES: Final = "admissionregistration.k8s.io/validatingadmissionpolicies"
_BINDINGS: Final = "admissionregistration.k8s.io/validatingadmissionpolicybindings"
# Policies and bindings are exempt, so that a broken policy can always be fixed.
_EXEMPT_COLLECTIONS: Final = {_POLICIES, _BINDINGS}
_CODES_BY_REASON: Final = {"Forbidden": 403, "RequestEntityTooLarge": 413}
_DEFAULT_DENIAL_CODE: Final = 422


@dataclass(frozen=True, slots=True)
class _Binding:
    name: str
    spec: JsonObject


@dataclass(frozen=True, slots=True)
class _Policy:
    name: str
    spec: JsonObject
    bindings: list[_Binding] = field(default_factory=list)

    @property
    def constraints(self) -> JsonObject:
        constraints: JsonObject = self.spec.get("matchConstraints") or {}
        return constraints


@dataclass(frozen=True, slots=True)
class _Violation:
    message: str
    reason: str = "Invalid"


class _ParametersError(Exception):
    """The parameter objects of a policy binding could not be resolved."""


class PolicyAdmission:
    """Evaluates the ValidatingAdmissionPolicies that match a request."""

    def __init__(self, store: Store, registry: Registry, authorizer: Authorizer) -> None:
        self._authorizer = authorizer
        self._store = store
        self._registry = registry
        self._policies: list[_Policy] | None = None
        store.listeners.append(self._on_change)

    def _on_change(self, change: Change) -> None:
        """Drop the cached policies when a policy or binding changes."""
        if change.collection in {_POLICIES, _BINDINGS}:
            self._policies = None

    def _bound_policies(self) -> list[_Policy]:
        """Return the policies that have at least one binding, sorted by name."""
        if self._policies is None:
            by_name = {
                stored.key.name: _Policy(stored.key.name, stored.load()["spec"])
                for stored in self._store.collection(_POLICIES).items()
            }
            for stored in self._store.collection(_BINDINGS).items():
                spec = stored.load()["spec"]
                if spec.get("policyName") in by_name:
                    by_name[spec["policyName"]].bindings.append(_Binding(stored.key.name, spec))
            self._policies = [policy for _, policy in sorted(by_name.items()) if policy.bindings]
        return self._policies

    def handles(self, call: ApiCall, operation: str, subresource: str) -> bool:
        """Return whether the resource rules of any bound policy match the request."""
        if call.resource.collection in _EXEMPT_COLLECTIONS:
            return False
        return any(
            matches_rules(policy.constraints.get("resourceRules"), call, operation, subresource)
            for policy in self._bound_policies()
        )

    async def review(
        self,
        call: ApiCall,
        operation: str,
        new: JsonObject | None,
        old: JsonObject | None,
        options: JsonObject,
        *,
        name: str,
        dry_run: bool,
    ) -> None:
        """Evaluate all matching policies.

        Args:
            call: The request.
            operation: The admission operation, such as CREATE, UPDATE or DELETE.
            new: The object after the write, or None for a delete.
            old: The object before the write, or None for a create.
            options: The request's options, which expressions read as `request.options`.
            name: The object's name. Empty for deletecollection.
            dry_run: Whether the request is a dry run.

        Raises:
            ApiStatusError: The first denial. The code is 422 unless the validation sets another reason.
        """
        variables = {
            "object": new,
            "oldObject": old,
            "request": build_admission_request(call, operation, options, name=name, dry_run=dry_run),
            "namespaceObject": self._namespace_object(call),
            # Methods such as `authorizer.group(...)` add entries to this map.
            "authorizer": {},
            "check": lambda target, verb: {
                "allowed": self._authorizer.is_allowed(call.user, AuthorizationAttributes(verb, **target))
            },
        }
        denials = []
        for policy in self._bound_policies():
            if not self._matches_resources(policy.constraints, call, operation, new, old, name):
                continue
            for binding in policy.bindings:
                match_resources = binding.spec.get("matchResources")
                if match_resources is not None and not self._matches_resources(
                    match_resources, call, operation, new, old, name
                ):
                    continue
                try:
                    param_objects = self._resolve_params(policy, binding, call)
                except _ParametersError as error:
                    ignored = policy.spec.get("failurePolicy") == "Ignore"
                    violations = [] if ignored else [_Violation(f"failed to configure binding: {error}")]
                else:
                    violations = [
                        violation
                        for params in param_objects
                        for violation in _evaluate_policy(policy, {**variables, "params": params})
                    ]
                denials += _apply_actions(call, policy, binding, violations, name)
        if denials:
            raise denials[0]

    def _resolve_params(self, policy: _Policy, binding: _Binding, call: ApiCall) -> list[JsonObject | None]:
        """Return the values of `params` to evaluate the policy with, or `[None]` if it takes no parameters.

        Raises:
            _ParametersError: The paramRef cannot be resolved, or matches nothing and parameterNotFoundAction is Deny.
        """
        kind, param_ref = policy.spec.get("paramKind"), binding.spec.get("paramRef")
        if kind is None or param_ref is None:
            return [None]
        served = (entry for entry in self._registry.all() if entry.api_version == kind["apiVersion"])
        resource = next((entry for entry in served if entry.kind == kind["kind"]), None)
        if resource is None:
            raise _ParametersError(f"paramKind kind `{kind['apiVersion']}, Kind={kind['kind']}` not known")
        namespace = (param_ref.get("namespace") or call.target.namespace or "") if resource.namespaced else ""
        if resource.namespaced and not namespace:
            raise _ParametersError(
                "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
            )
        collection = self._store.collection(resource.collection)
        if param_ref.get("name"):
            named = collection.get(Key(namespace, param_ref["name"]))
            params = [] if named is None else [named]
        else:
            selector = label_selector_from_json(param_ref["selector"])
            in_namespace = (entry for entry in collection.items() if entry.key.namespace == namespace)
            params = [entry for entry in in_namespace if selector is None or selector.matches(entry.labels)]
        if not params and param_ref["parameterNotFoundAction"] == "Deny":
            raise _ParametersError("no params found for policy binding with `Deny` parameterNotFoundAction")
        return [entry.load() for entry in params]

    def _namespace_object(self, call: ApiCall) -> JsonObject | None:
        if not call.target.namespace or call.resource.collection == "/namespaces":
            return None
        namespace = self._store.collection("/namespaces").get(Key("", call.target.namespace))
        return namespace.load() if namespace is not None else None

    def _matches_resources(
        self,
        match_resources: JsonObject,
        call: ApiCall,
        operation: str,
        new: JsonObject | None,
        old: JsonObject | None,
        name: str,
    ) -> bool:
        subresource = call.target.subresource
        if matches_rules(match_resources.get("excludeResourceRules"), call, operation, subresource, name):
            return False
        rules = match_resources.get("resourceRules")
        if rules and not matches_rules(rules, call, operation, subresource, name):
            return False
        return matches_selectors(match_resources, call, new, old, self._store)


def _evaluate_policy(policy: _Policy, variables: JsonObject) -> Iterator[_Violation]:
    """Yield the failed validations of a policy in order."""
    ignores_errors = policy.spec.get("failurePolicy") == "Ignore"
    try:
        if not matches_conditions(policy.spec.get("matchConditions"), variables):
            return
    except MatchConditionError as error:
        if not ignores_errors:
            yield _Violation(str(error))
        return
    # CEL expressions read the policy's own `spec.variables` as `variables.<name>`.
    all_variables = {**variables, "variables": _evaluate_variables(policy, variables)}
    for rule in policy.spec.get("validations") or ():
        try:
            passed = cel.run(rule["expression"], all_variables) is True
        except CEL_ERRORS as error:
            if not ignores_errors:
                yield _Violation(format_cel_error(rule["expression"], error))
            continue
        if not passed:
            yield _Violation(_violation_message(rule, all_variables), rule.get("reason") or "Invalid")


def _evaluate_variables(policy: _Policy, variables: JsonObject) -> JsonObject:
    """Evaluate `spec.variables`. A variable that fails is omitted, so expressions that use it fail too."""
    values: JsonObject = {}
    for variable in policy.spec.get("variables") or ():
        try:
            values[variable["name"]] = cel.run(variable["expression"], {**variables, "variables": values})
        except CEL_ERRORS:
            continue
    return values


def _violation_message(rule: JsonObject, variables: JsonObject) -> str:
    """Return the result of `messageExpression` if it is one non-empty line, otherwise `message` or a default."""
    if rule.get("messageExpression"):
        try:
            message = cel.run(rule["messageExpression"], variables)
        except CEL_ERRORS:
            message = None
        if isinstance(message, str) and message.strip() and "\n" not in message.strip():
            return message.strip()
    return (rule.get("message") or "").strip() or f"failed expression: {rule['expression'].strip()}"


def _apply_actions(
    call: ApiCall, policy: _Policy, binding: _Binding, violations: list[_Violation], name: str
) -> list[ApiStatusError]:
    """Apply the binding's validationActions: add warnings for Warn and return the errors for Deny."""
    actions = binding.spec.get("validationActions") or ()
    if "Warn" in actions:
        prefix = f"Validation failed for ValidatingAdmissionPolicy '{policy.name}' with binding '{binding.name}'"
        for violation in violations:
            call.warn(f"{prefix}: {violation.message}")
    if "Deny" not in actions:
        return []
    return [_denied_error(call, policy, binding, violation, name) for violation in violations]


def _denied_error(
    call: ApiCall, policy: _Policy, binding: _Binding, violation: _Violation, name: str
) -> ApiStatusError:
    resource = call.resource
    prefix = f"ValidatingAdmissionPolicy '{policy.name}' with binding '{binding.name}' denied request"
    text = f"{prefix}: {violation.message}"
    details = {**details_of(resource.plural, resource.group, name), "causes": [{"message": text}]}
    subject = qualified(resource.plural, resource.group) + (f' "{name}"' if name else "")
    code = _CODES_BY_REASON.get(violation.reason, _DEFAULT_DENIAL_CODE)
    return failure(code, violation.reason, f"{subject} is forbidden: {text}", details)
