"""Validation and rounding of container resource requests and limits."""

import math
from fractions import Fraction
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery.quantity import canonical_quantity, parse_quantity
from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value, required
from kube_sandbox.apiserver.builtin.validation.common import validate_qualified_name
from kube_sandbox.apiserver.registry.names import qualified_name_errors

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_COMPUTE_RESOURCES: Final = frozenset({"cpu", "memory"})
_CONTAINER_RESOURCES: Final = _COMPUTE_RESOURCES | {"ephemeral-storage"}
_INTEGER_RESOURCES: Final = frozenset(
    {
        "pods",
        "resourcequotas",
        "services",
        "replicationcontrollers",
        "secrets",
        "configmaps",
        "persistentvolumeclaims",
        "services.nodeports",
        "services.loadbalancers",
    }
)
_STANDARD_RESOURCES: Final = (
    _CONTAINER_RESOURCES
    | _INTEGER_RESOURCES
    | {f"{kind}.{name}" for kind in ("requests", "limits") for name in _CONTAINER_RESOURCES}
    | {"storage", "requests.storage"}
)
_MAX_INT64: Final = 2**63 - 1
_HUGEPAGES_PREFIX: Final = "hugepages-"
_REQUESTS_PREFIX: Final = "requests."


def validate_resource_requirements(resources: JsonObject, path: str) -> list[Cause]:
    """Validate the `resources` of a container at the field path `path`."""
    limits: dict[str, str] = resources.get("limits") or {}
    requests: dict[str, str] = resources.get("requests") or {}
    problems = _validate_quantities(limits, f"{path}.limits")
    problems += _validate_quantities(requests, f"{path}.requests")
    for name, text in requests.items():
        problems += _validate_request_against_limit(name, text, limits.get(name), path)
    names = {*limits, *requests}
    if any(name.startswith(_HUGEPAGES_PREFIX) for name in names) and not names & _COMPUTE_RESOURCES:
        problems.append(forbidden_field(path, "HugePages require cpu or memory"))
    return problems


def _validate_quantities(quantities: dict[str, str], path: str) -> list[Cause]:
    problems: list[Cause] = []
    for name, text in quantities.items():
        field, value, canonical = f"{path}[{name}]", _parse_capped(text), canonical_quantity(text)
        problems += _validate_resource_name(field, name)
        if value < 0:
            problems.append(invalid_value(field, canonical, "must be greater than or equal to 0"))
        # kube-apiserver converts to int64 milli-units for this check, so a whole number that overflows is rejected too.
        # The exception is a value with a binary suffix (Ki, Mi and so on).
        is_integer = value.denominator == 1 and (value * 1000 <= _MAX_INT64 or text.endswith("i"))
        if (name in _INTEGER_RESOURCES or _is_extended(name)) and not is_integer:
            problems.append(invalid_value(field, canonical, "must be an integer"))
        if name.startswith(_HUGEPAGES_PREFIX) and not _is_page_multiple(name, value):
            problems.append(invalid_value(field, canonical, f"{canonical} is not positive integer multiple of {name}"))
    return problems


def _validate_resource_name(field: str, name: str) -> list[Cause]:
    """Validate a resource name. A name such as `pods` is a standard resource, but not one that a container can use."""
    problems = validate_qualified_name(field, name)
    if "/" not in name:
        if (
            not problems
            and name not in _STANDARD_RESOURCES
            and not name.removeprefix(_REQUESTS_PREFIX).startswith(_HUGEPAGES_PREFIX)
        ):
            problems.append(invalid_value(field, name, "must be a standard resource type or fully qualified"))
        if name not in _CONTAINER_RESOURCES and not name.startswith(_HUGEPAGES_PREFIX):
            problems.append(invalid_value(field, name, "must be a standard resource for containers"))
    elif not _is_native(name) and not _is_extended(name):
        problems.append(invalid_value(field, name, "doesn't follow extended resource name standard"))
    return problems


def _validate_request_against_limit(name: str, request: str, limit: str | None, path: str) -> list[Cause]:
    can_overcommit = _is_native(name) and not name.startswith(_HUGEPAGES_PREFIX)
    if limit is None:
        message = "Limit must be set for non overcommitable resources"
        return [] if can_overcommit else [required(f"{path}.limits", message)]
    request_value, limit_value = _parse_capped(request), _parse_capped(limit)
    limit_text = f"{name} limit of {canonical_quantity(limit)}"
    if not can_overcommit and request_value != limit_value:
        return [invalid_value(f"{path}.requests", canonical_quantity(request), f"must be equal to {limit_text}")]
    if request_value > limit_value:
        message = f"must be less than or equal to {limit_text}"
        return [invalid_value(f"{path}.requests", canonical_quantity(request), message)]
    return []


def round_up_resources(resources: JsonObject) -> None:
    """Round requests and limits up to milli-units in place, as kube-apiserver does before validation."""
    for kind in ("limits", "requests"):
        quantities: dict[str, str] = resources.get(kind) or {}
        for name, text in quantities.items():
            value = parse_quantity(text)
            if (value * 1000).denominator != 1:
                quantities[name] = canonical_quantity(f"{math.ceil(value * 1000)}m")


def _parse_capped(text: str) -> Fraction:
    """Parse a quantity. Like kube-apiserver, cap values with a binary suffix, such as Gi, at the int64 maximum."""
    value = parse_quantity(text)
    return min(value, Fraction(_MAX_INT64)) if text.endswith("i") else value


def _is_native(name: str) -> bool:
    """Return whether a resource name has no domain or is in the kubernetes.io domain."""
    return "/" not in name or "kubernetes.io/" in name


def _is_extended(name: str) -> bool:
    """Return whether a name is a valid extended resource, such as `nvidia.com/gpu`.

    The name must remain valid with the `requests.` prefix that a ResourceQuota uses.
    """
    return (
        not _is_native(name)
        and not name.startswith(_REQUESTS_PREFIX)
        and not qualified_name_errors(f"{_REQUESTS_PREFIX}{name}")
    )


def _is_page_multiple(name: str, value: Fraction) -> bool:
    try:
        page_size = parse_quantity(name.removeprefix(_HUGEPAGES_PREFIX))
    except ValueError:
        return False
    return page_size > 0 and page_size.denominator == 1 and value % page_size == 0
