"""Validation of node affinity in Pods and Pod templates."""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value, required
from kube_sandbox.apiserver.builtin.validation.common import (
    validate_dns_subdomain,
    validate_label_value,
    validate_qualified_name,
)

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_NODE_NAME_FIELD = "metadata.name"
_WEIGHTS = range(1, 101)


def validate_node_affinity(affinity: JsonObject | None, path: str) -> list[Cause]:
    """Validate the `nodeAffinity` at the field path `path`. None is valid."""
    node_affinity = affinity or {}
    problems: list[Cause] = []
    node_selector = node_affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    if node_selector is not None:
        term_path = f"{path}.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
        terms = node_selector.get("nodeSelectorTerms") or []
        if not terms:
            problems.append(required(term_path, "must have at least one node selector term"))
        for index, term in enumerate(terms):
            problems += _validate_term(term, f"{term_path}[{index}]", require_label_values=True)
    for index, item in enumerate(node_affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or []):
        term_path = f"{path}.preferredDuringSchedulingIgnoredDuringExecution[{index}]"
        weight = item.get("weight", 0)
        if weight not in _WEIGHTS:
            problems.append(invalid_value(f"{term_path}.weight", weight, "must be in the range 1-100"))
        # Preferred terms may contain values that are not valid label values.
        problems += _validate_term(item.get("preference") or {}, f"{term_path}.preference", require_label_values=False)
    return problems


def _validate_term(term: JsonObject, path: str, *, require_label_values: bool) -> list[Cause]:
    problems: list[Cause] = []
    for index, requirement in enumerate(term.get("matchExpressions") or []):
        item_path = f"{path}.matchExpressions[{index}]"
        problems += _validate_match_expression(requirement, item_path)
        if require_label_values:
            for value_index, value in enumerate(requirement.get("values") or []):
                problems += validate_label_value(f"{item_path}.values[{value_index}]", value)
    for index, requirement in enumerate(term.get("matchFields") or []):
        problems += _validate_match_field(requirement, f"{path}.matchFields[{index}]")
    return problems


def _validate_match_expression(requirement: JsonObject, path: str) -> list[Cause]:
    operator, values = requirement.get("operator", ""), requirement.get("values") or []
    problems: list[Cause] = []
    if operator in {"In", "NotIn"}:
        if not values:
            problems.append(required(f"{path}.values", "must be specified when `operator` is 'In' or 'NotIn'"))
    elif operator in {"Exists", "DoesNotExist"}:
        if values:
            message = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'"
            problems.append(forbidden_field(f"{path}.values", message))
    elif operator in {"Gt", "Lt"}:
        if len(values) != 1:
            message = "must be specified single value when `operator` is 'Lt' or 'Gt'"
            problems.append(required(f"{path}.values", message))
    else:
        problems.append(invalid_value(f"{path}.operator", operator, "not a valid selector operator"))
    return problems + validate_qualified_name(f"{path}.key", requirement.get("key", ""))


def _validate_match_field(requirement: JsonObject, path: str) -> list[Cause]:
    """Validate a `matchFields` requirement, which must name exactly one node."""
    operator, values, key = requirement.get("operator", ""), requirement.get("values") or [], requirement.get("key", "")
    problems: list[Cause] = []
    if operator not in {"In", "NotIn"}:
        problems.append(invalid_value(f"{path}.operator", operator, "not a valid selector operator"))
    elif len(values) != 1:
        message = "must be only one value when `operator` is 'In' or 'NotIn' for node field selector"
        problems.append(required(f"{path}.values", message))
    if key != _NODE_NAME_FIELD:
        problems.append(invalid_value(f"{path}.key", key, "not a valid field selector key"))
        return problems
    for value_index, value in enumerate(values):
        problems += validate_dns_subdomain(f"{path}.values[{value_index}]", value)
    return problems
