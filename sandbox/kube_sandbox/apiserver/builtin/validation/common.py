"""Validation of the labels, annotations, selectors and names that occur in the specs of many kinds."""

import re
from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value, required, unsupported_value
from kube_sandbox.apiserver.registry import names

if TYPE_CHECKING:
    from collections.abc import Mapping

    from kube_sandbox.apimachinery.types import JsonObject

_DNS_1035 = re.compile(r"[a-z]([-a-z0-9]*[a-z0-9])?")
_DNS_1035_MESSAGE = (
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, "
    "and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is "
    "'[a-z]([-a-z0-9]*[a-z0-9])?')"
)
_ANNOTATIONS_LIMIT = 256 * 1024
_ENV_VAR_NAME = re.compile(r"[ -<>-~]+")
_ENV_VAR_NAME_MESSAGE = (
    "a valid environment variable name must consist only of printable ASCII characters other than '='"
)


def validate_qualified_name(field: str, key: str) -> list[Cause]:
    """Validate a label key, taint key or resource name."""
    return [invalid_value(field, key, message) for message in names.qualified_name_errors(key)]


def validate_label_value(field: str, value: str) -> list[Cause]:
    """Validate a label value or taint value."""
    return [invalid_value(field, value, message) for message in names.label_value_errors(value)]


def validate_labels(field: str, labels: Mapping[str, str] | None) -> list[Cause]:
    """Validate a label map. All errors are reported under `field`."""
    problems = []
    for key, value in (labels or {}).items():
        problems += validate_qualified_name(field, key) + validate_label_value(field, value)
    return problems


def validate_annotations(field: str, annotations: Mapping[str, str] | None) -> list[Cause]:
    """Validate the keys and the total size of annotations."""
    entries = annotations or {}
    problems = [
        invalid_value(field, key, message) for key in entries for message in names.qualified_name_errors(key.lower())
    ]
    if sum(len(key.encode()) + len(value.encode()) for key, value in entries.items()) > _ANNOTATIONS_LIMIT:
        problems.append(Cause("FieldValueTooLong", f"Too long: may not be more than {_ANNOTATIONS_LIMIT} bytes", field))
    return problems


def validate_label_selector(field: str, selector: JsonObject | None) -> list[Cause]:
    """Validate a LabelSelector."""
    label_selector = selector or {}
    problems = validate_labels(f"{field}.matchLabels", label_selector.get("matchLabels"))
    for index, requirement in enumerate(label_selector.get("matchExpressions") or []):
        path = f"{field}.matchExpressions[{index}]"
        operator, values = requirement.get("operator", ""), requirement.get("values") or []
        if operator in {"In", "NotIn"}:
            if not values:
                problems.append(required(f"{path}.values", "must be specified when `operator` is 'In' or 'NotIn'"))
        elif operator in {"Exists", "DoesNotExist"}:
            if values:
                problems.append(
                    forbidden_field(
                        f"{path}.values", "may not be specified when `operator` is 'Exists' or 'DoesNotExist'"
                    )
                )
        else:
            problems.append(invalid_value(f"{path}.operator", operator, "not a valid selector operator"))
        problems += validate_qualified_name(f"{path}.key", requirement.get("key", ""))
        for value_index, value in enumerate(values):
            problems += validate_label_value(f"{path}.values[{value_index}]", value)
    return problems


def validate_dns_label(field: str, name: str) -> list[Cause]:
    """Validate a required DNS-1123 label, such as the name of a container, volume or port."""
    if not name:
        return [required(field)]
    return [invalid_value(field, name, message) for message in names.dns_label_errors(name)]


def validate_env_var_name(field: str, name: str) -> list[Cause]:
    """Validate a required environment variable name: printable ASCII characters other than `=`."""
    if not name:
        return [required(field)]
    if _ENV_VAR_NAME.fullmatch(name):
        return []
    return [invalid_value(field, name, _ENV_VAR_NAME_MESSAGE)]


def validate_dns_subdomain(field: str, name: str) -> list[Cause]:
    """Validate a DNS-1123 subdomain, such as the name of a referenced object."""
    return [invalid_value(field, name, message) for message in names.dns_subdomain_errors(name)]


def validate_dns_1035_label(field: str, name: str) -> list[Cause]:
    """Validate a DNS-1035 label, such as the name of a kind, resource or API version."""
    problems = []
    if len(name) > 63:
        problems.append(invalid_value(field, name, "must be no more than 63 characters"))
    if not _DNS_1035.fullmatch(name):
        problems.append(invalid_value(field, name, _DNS_1035_MESSAGE))
    return problems


def validate_enum(field: str, value: Any, allowed: tuple[str, ...]) -> list[Cause]:
    """Validate a required field whose value must be one of `allowed`."""
    if not value:
        return [required(field)]
    return [] if value in allowed else [unsupported_value(field, value, allowed)]
