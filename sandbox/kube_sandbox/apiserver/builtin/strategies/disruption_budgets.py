"""Strategy for PodDisruptionBudgets."""

import re
from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apimachinery.status import Cause, invalid_value
from kube_sandbox.apiserver.builtin.validation.common import validate_label_selector
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_PERCENT = re.compile(r"[0-9]+%")
_PERCENT_MESSAGE = (
    "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for "
    "validation is '[0-9]+%')"
)


def _validate(body: JsonObject) -> list[Cause]:
    spec: JsonObject = body.get("spec") or {}
    problems = []
    if spec.get("minAvailable") is not None and spec.get("maxUnavailable") is not None:
        # kube-apiserver's message shows the whole spec with its Go field names.
        value = orjson.dumps(
            {
                "MinAvailable": spec["minAvailable"],
                "Selector": spec.get("selector"),
                "MaxUnavailable": spec["maxUnavailable"],
                "UnhealthyPodEvictionPolicy": spec.get("unhealthyPodEvictionPolicy"),
            }
        ).decode()
        message = f"Invalid value: {value}: minAvailable and maxUnavailable cannot be both set"
        problems.append(Cause("FieldValueInvalid", message, "spec"))
    for field in ("minAvailable", "maxUnavailable"):
        problems += _validate_int_or_percent(f"spec.{field}", spec.get(field))
    return problems + validate_label_selector("spec.selector", spec.get("selector"))


def _validate_int_or_percent(field: str, value: Any) -> list[Cause]:
    if isinstance(value, str):
        if not _PERCENT.fullmatch(value):
            return [invalid_value(field, value, _PERCENT_MESSAGE)]
        if int(value[:-1]) > 100:
            return [invalid_value(field, value, "must not be greater than 100%")]
    elif isinstance(value, int) and value < 0:
        return [invalid_value(field, value, "must be greater than or equal to 0")]
    return []


def _validate_status(body: JsonObject, _old: JsonObject) -> list[Cause]:
    status = body.get("status") or {}
    return [
        invalid_value(f"status.{field}", status[field], "must be greater than or equal to 0")
        for field in ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
        if status.get(field, 0) < 0
    ]


POD_DISRUPTION_BUDGET = Strategy(
    name_rule="path",  # Any name that is valid as a URL path segment.
    kind_errors_hide_metadata_errors=True,
    tracks_generation=True,
    unconditional_update=False,
    validate=_validate,
    validate_status=_validate_status,
)
