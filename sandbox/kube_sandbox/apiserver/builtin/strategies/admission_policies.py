"""Strategies for ValidatingAdmissionPolicy and ValidatingAdmissionPolicyBinding."""

import re
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.status import (
    Cause,
    duplicate,
    forbidden_field,
    invalid_value,
    required,
    unsupported_value,
)
from kube_sandbox.apiserver.builtin.strategies.webhooks import validate_admission_rule
from kube_sandbox.apiserver.builtin.validation.common import (
    validate_dns_subdomain,
    validate_label_selector,
    validate_qualified_name,
)
from kube_sandbox.apiserver.registry import names
from kube_sandbox.apiserver.registry.resources import Strategy
from kube_sandbox.apiserver.schema import cel

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_ACTIONS: Final = ("Audit", "Deny", "Warn")
_REASONS: Final = ("Forbidden", "Invalid", "RequestEntityTooLarge")
_FAILURE_POLICIES: Final = ("Fail", "Ignore")
_MATCH_POLICIES: Final = ("Equivalent", "Exact")
_IDENTIFIER: Final = re.compile(r"[_a-zA-Z][_a-zA-Z0-9]*")
_GROUP_VERSION: Final = re.compile(r"([a-z0-9.-]+/)?[a-z0-9]+")
_PARAMETER_NOT_FOUND_ACTIONS: Final = ("Allow", "Deny")


def _default_match_resources(match_resources: JsonObject | None) -> None:
    if match_resources is None:
        return
    match_resources.setdefault("matchPolicy", "Equivalent")
    match_resources.setdefault("namespaceSelector", {})
    match_resources.setdefault("objectSelector", {})
    for key in ("resourceRules", "excludeResourceRules"):
        for rule in match_resources.get(key) or []:
            rule.setdefault("scope", "*")


def _default_policy(body: JsonObject) -> None:
    spec = body["spec"]
    spec.setdefault("failurePolicy", "Fail")
    _default_match_resources(spec.get("matchConstraints"))


def _default_binding(body: JsonObject) -> None:
    _default_match_resources(body["spec"].get("matchResources"))


def _validate_policy(body: JsonObject) -> list[Cause]:
    spec = body["spec"]
    problems = []
    if spec["failurePolicy"] not in _FAILURE_POLICIES:
        problems.append(unsupported_value("spec.failurePolicy", spec["failurePolicy"], _FAILURE_POLICIES))
    if spec.get("paramKind") is not None:
        problems += _validate_param_kind(spec["paramKind"], "spec.paramKind")
    constraints = spec.get("matchConstraints")
    if constraints is None:
        problems.append(required("spec.matchConstraints"))
    else:
        problems += _validate_match_resources(constraints, "spec.matchConstraints")
        if not constraints.get("resourceRules"):
            problems.append(required("spec.matchConstraints.resourceRules"))
    problems += _validate_match_conditions(spec.get("matchConditions") or [], "spec.matchConditions")
    for index, variable in enumerate(spec.get("variables") or []):
        problems += _validate_variable(variable, f"spec.variables[{index}]")
    if not spec.get("validations") and not spec.get("auditAnnotations"):
        message = "validations or auditAnnotations must contain at least one item"
        problems += [required("spec.validations", message), required("spec.auditAnnotations", message)]
    for index, rule in enumerate(spec.get("validations") or []):
        problems += _validate_validation_rule(rule, f"spec.validations[{index}]")
    return problems


def _validate_param_kind(kind: JsonObject, path: str) -> list[Cause]:
    problems = []
    version = kind.get("apiVersion") or ""
    if not version:
        problems.append(required(f"{path}.apiVersion"))
    elif not _GROUP_VERSION.fullmatch(version):
        problems.append(invalid_value(f"{path}.apiVersion", version, "must be GROUP/VERSION, or v1"))
    return problems if kind.get("kind") else [*problems, required(f"{path}.kind")]


def _validate_param_ref(param_ref: JsonObject, path: str) -> list[Cause]:
    problems = []
    set_fields = [key for key in ("name", "selector") if param_ref.get(key) not in (None, "")]
    if len(set_fields) > 1:
        problems += [forbidden_field(f"{path}.{key}", "name and selector are mutually exclusive") for key in set_fields]
    elif not set_fields:
        problems.append(required(path, "one of name or selector must be specified"))
    action = param_ref.get("parameterNotFoundAction")
    if not action:
        problems.append(required(f"{path}.parameterNotFoundAction"))
    elif action not in _PARAMETER_NOT_FOUND_ACTIONS:
        problems.append(unsupported_value(f"{path}.parameterNotFoundAction", action, _PARAMETER_NOT_FOUND_ACTIONS))
    return problems


def _validate_match_resources(match_resources: JsonObject, path: str) -> list[Cause]:
    problems = []
    if match_resources["matchPolicy"] not in _MATCH_POLICIES:
        problems.append(unsupported_value(f"{path}.matchPolicy", match_resources["matchPolicy"], _MATCH_POLICIES))
    for key in ("namespaceSelector", "objectSelector"):
        problems += validate_label_selector(f"{path}.{key}", match_resources.get(key))
    for key in ("resourceRules", "excludeResourceRules"):
        for index, rule in enumerate(match_resources.get(key) or []):
            item_path = f"{path}.{key}[{index}]"
            resource_names = rule.get("resourceNames") or []
            for name_index, name in enumerate(resource_names):
                field = f"{item_path}.resourceNames[{name_index}]"
                problems += [invalid_value(field, name, message) for message in names.path_segment_errors(name)]
                if name in resource_names[:name_index]:
                    problems.append(duplicate(field, name))
            problems += validate_admission_rule(rule, item_path)
    return problems


def _validate_match_conditions(conditions: list[JsonObject], path: str) -> list[Cause]:
    problems = []
    seen = set()
    for index, condition in enumerate(conditions):
        item_path, name = f"{path}[{index}]", condition.get("name", "")
        problems += _validate_expression(condition.get("expression", ""), f"{item_path}.expression")
        problems += validate_qualified_name(f"{item_path}.name", name) if name else [required(f"{item_path}.name")]
        if name and name in seen:
            problems.append(duplicate(f"{item_path}.name", name))
        seen.add(name)
    return problems


def _validate_variable(variable: JsonObject, path: str) -> list[Cause]:
    name = variable.get("name", "")
    problems = []
    if not name.strip():
        problems.append(required(f"{path}.name", "name is not specified"))
    elif not _IDENTIFIER.fullmatch(name) or cel.escape_identifier(name) != name:
        problems.append(invalid_value(f"{path}.name", name, "must be a valid CEL identifier"))
    return problems + _validate_expression(
        variable.get("expression", ""), f"{path}.expression", "expression is not specified"
    )


def _validate_validation_rule(rule: JsonObject, path: str) -> list[Cause]:
    problems = _validate_expression(rule.get("expression", ""), f"{path}.expression", "expression is not specified")
    for key in ("messageExpression", "message"):
        if rule.get(key) and not rule[key].strip():
            problems.append(invalid_value(f"{path}.{key}", rule[key], "must be non-empty if specified"))
    if (rule.get("messageExpression") or "").strip():
        problems += _validate_expression(rule["messageExpression"], f"{path}.messageExpression")
    if re.search(r"[\n\r]", (rule.get("message") or "").strip()):
        problems.append(invalid_value(f"{path}.message", rule["message"], "must not contain line breaks"))
    if rule.get("reason") is not None and rule["reason"] not in _REASONS:
        problems.append(unsupported_value(f"{path}.reason", rule["reason"], _REASONS))
    return problems


def _validate_expression(expression: str, path: str, missing_message: str = "") -> list[Cause]:
    if not expression.strip():
        return [required(path, missing_message)]
    try:
        cel.compile_expression(expression)
    except cel.CelError as error:
        return [invalid_value(path, expression, f"compilation failed: {error}")]
    return []


def _validate_binding(body: JsonObject) -> list[Cause]:
    spec = body["spec"]
    name = spec.get("policyName", "")
    problems = validate_dns_subdomain("spec.policyName", name) if name else [required("spec.policyName")]
    if spec.get("paramRef") is not None:
        problems += _validate_param_ref(spec["paramRef"], "spec.paramRef")
    if spec.get("matchResources") is not None:
        problems += _validate_match_resources(spec["matchResources"], "spec.matchResources")
    return problems + _validate_actions(spec.get("validationActions") or [], "spec.validationActions")


def _validate_actions(actions: list[str], path: str) -> list[Cause]:
    problems = []
    for index, action in enumerate(actions):
        if action not in _ACTIONS:
            problems.append(unsupported_value(f"{path}[{index}]", action, _ACTIONS))
        if action in actions[:index]:
            problems.append(duplicate(f"{path}[{index}]", action))
    if {"Deny", "Warn"} <= set(actions):
        message = (
            "must not contain both Deny and Warn (repeating the same validation failure information in the API "
            "response and headers serves no purpose)"
        )
        problems.append(invalid_value(path, actions, message))
    if not actions:
        problems.append(required(path, "at least one validation action is required"))
    return problems


POLICY = Strategy(
    unconditional_update=False,
    qualified_finalizers=False,
    tracks_generation=True,
    default=_default_policy,
    validate=_validate_policy,
)
BINDING = Strategy(
    unconditional_update=False,
    qualified_finalizers=False,
    tracks_generation=True,
    default=_default_binding,
    validate=_validate_binding,
)
