"""Request matching and AdmissionRequest construction, shared by admission webhooks and policies."""

from typing import TYPE_CHECKING

from kube_sandbox.apiserver.auth.reviews import user_info
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json
from kube_sandbox.apiserver.schema import cel
from kube_sandbox.apiserver.store import Key

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall
    from kube_sandbox.apiserver.store import Store

CEL_ERRORS = (cel.CelError, RuntimeError, ValueError, TypeError, KeyError, OverflowError)
"""The exceptions that evaluating a user-supplied CEL expression can raise."""


def matches_rules(
    rules: Iterable[JsonObject] | None, call: ApiCall, operation: str, subresource: str, name: str | None = None
) -> bool:
    """Return whether any rule matches the request.

    Only the requested API version is compared, so `matchPolicy: Equivalent` behaves like `Exact`.

    Args:
        rules: The rules of a webhook or policy.
        call: The request.
        operation: CREATE, UPDATE, DELETE or CONNECT.
        subresource: The subresource, or empty for the object itself.
        name: The object name. None ignores `resourceNames`.
    """
    resource = call.resource
    for rule in rules or ():
        scope = rule.get("scope", "*")
        if scope != "*" and (scope == "Namespaced") != resource.namespaced:
            continue
        if not _matches_value(operation, rule.get("operations")) or not _matches_value(
            resource.group, rule.get("apiGroups")
        ):
            continue
        if not _matches_value(resource.version, rule.get("apiVersions")):
            continue
        if name is not None and rule.get("resourceNames") and name not in rule["resourceNames"]:
            continue
        if any(_matches_resource(pattern, resource.plural, subresource) for pattern in rule.get("resources") or ()):
            return True
    return False


def _matches_resource(pattern: str, plural: str, subresource: str) -> bool:
    resource_pattern, _, subresource_pattern = pattern.partition("/")
    return resource_pattern in {"*", plural} and subresource_pattern in {"*", subresource}


def _matches_value(value: str, allowed: list[str] | None) -> bool:
    return bool(allowed) and ("*" in allowed or value in allowed)  # type: ignore[operator]


def matches_selectors(
    config: JsonObject, call: ApiCall, new: JsonObject | None, old: JsonObject | None, store: Store
) -> bool:
    """Return whether the `objectSelector` and `namespaceSelector` in `config` match the request."""
    bodies = [body for body in (new, old) if body is not None]
    object_selector = label_selector_from_json(config.get("objectSelector") or {})
    if object_selector and not any(object_selector.matches(body["metadata"].get("labels") or {}) for body in bodies):
        return False
    namespace_selector = label_selector_from_json(config.get("namespaceSelector") or {})
    if namespace_selector:
        if call.resource.collection == "/namespaces":
            # A Namespace is matched by its own labels.
            return any(namespace_selector.matches(body["metadata"].get("labels") or {}) for body in bodies)
        if call.target.namespace:
            namespace = store.collection("/namespaces").get(Key("", call.target.namespace))
            return namespace is not None and namespace_selector.matches(namespace.labels)
    return True


def format_cel_error(expression: str, error: Exception) -> str:
    """Format a CEL evaluation error as kube-apiserver does."""
    text = f"no such key: {error.args[0]}" if isinstance(error, KeyError) else str(error)
    return f"expression '{expression}' resulted in error: {text}"


class MatchConditionError(Exception):
    """A match condition could not be evaluated."""


def matches_conditions(conditions: Sequence[JsonObject] | None, variables: JsonObject) -> bool:
    """Return whether all match conditions are true. A false condition takes precedence over an error.

    Raises:
        MatchConditionError: No condition is false and at least one failed to evaluate.
    """
    first_error = ""
    for condition in conditions or ():
        try:
            if cel.run(condition.get("expression", ""), variables) is not True:
                return False
        except CEL_ERRORS as error:
            first_error = first_error or format_cel_error(condition.get("expression", ""), error)
    if first_error:
        raise MatchConditionError(first_error)
    return True


def build_admission_request(
    call: ApiCall, operation: str, options: JsonObject, *, name: str, dry_run: bool
) -> JsonObject:
    """Return the `request` of an AdmissionReview, without `uid`, `object` and `oldObject`."""
    resource = call.resource
    gvk = {"group": resource.group, "version": resource.version, "kind": resource.kind}
    gvr = {"group": resource.group, "version": resource.version, "resource": resource.plural}
    request: JsonObject = {"kind": gvk, "resource": gvr}
    if call.target.subresource:
        request["subResource"] = call.target.subresource
    request |= {"requestKind": gvk, "requestResource": gvr}
    if call.target.subresource:
        request["requestSubResource"] = call.target.subresource
    if name:
        request["name"] = name
    if call.target.namespace:
        request["namespace"] = call.target.namespace
    return {
        **request,
        "operation": operation,
        "userInfo": user_info(call.user),
        "dryRun": dry_run,
        "options": options,
    }
