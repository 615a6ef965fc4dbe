"""Strategies and conversion for Events, which are served in two API groups.

Events are stored as core/v1. events.k8s.io/v1 renames some fields and validates new Events more strictly.
"""

from typing import TYPE_CHECKING, Any

from kube_sandbox.apimachinery.status import Cause, invalid_value, required
from kube_sandbox.apiserver.registry import names
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

# Maps core/v1 field names to events.k8s.io/v1 field names.
_CORE_TO_EVENTS_V1 = {
    "involvedObject": "regarding",
    "message": "note",
    "source": "deprecatedSource",
    "firstTimestamp": "deprecatedFirstTimestamp",
    "lastTimestamp": "deprecatedLastTimestamp",
    "count": "deprecatedCount",
    "reportingComponent": "reportingController",
}
_IMMUTABLE_FIELDS = (
    "regarding",
    "note",
    "reason",
    "type",
    "action",
    "eventTime",
    "reportingController",
    "reportingInstance",
    "related",
)
_IMMUTABLE_MESSAGE = "field is immutable"
_EVENTS_V1_TO_CORE = {v1_name: core_name for core_name, v1_name in _CORE_TO_EVENTS_V1.items()}
# The fields that Go serializes in a core/v1 Event even when they are unset.
_CORE_ZERO_VALUES: JsonObject = {
    "source": {},
    "firstTimestamp": None,
    "lastTimestamp": None,
    "eventTime": None,
    "reportingComponent": "",
    "reportingInstance": "",
    "involvedObject": {},
}


def to_core(body: JsonObject) -> JsonObject:
    """Convert an events.k8s.io/v1 Event to core/v1, the storage version."""
    converted = {_EVENTS_V1_TO_CORE.get(key, key): value for key, value in body.items()}
    converted.pop("kind", None)
    converted.pop("apiVersion", None)
    converted = {"kind": "Event", "apiVersion": "v1", "metadata": converted.pop("metadata"), **converted}
    for key, value in _CORE_ZERO_VALUES.items():
        converted.setdefault(key, {} if value == {} else value)  # A new dict, so that Events do not share one.
    return converted


def from_core(body: JsonObject) -> JsonObject:
    """Convert a core/v1 Event to events.k8s.io/v1."""
    converted = {_CORE_TO_EVENTS_V1.get(key, key): value for key, value in body.items()}
    converted["apiVersion"] = "events.k8s.io/v1"
    for key in ("reportingController", "reportingInstance"):
        if not converted.get(key):
            converted.pop(key, None)
    if body.get("firstTimestamp") and body.get("count"):
        converted["deprecatedFirstTimestamp"] = body["firstTimestamp"]
    return converted


def _validate_namespace(reference: JsonObject, namespace: str) -> list[Cause]:
    """Validate that an Event is in its object's namespace. Cluster-scoped objects use `default` or `kube-system`."""
    object_namespace = reference.get("namespace", "")
    if object_namespace:
        if object_namespace != namespace:
            return [invalid_value("involvedObject.namespace", object_namespace, "does not match event.namespace")]
    elif namespace not in {"default", "kube-system"}:
        return [invalid_value("involvedObject.namespace", "", "does not match event.namespace")]
    return []


def _validate_core(body: JsonObject) -> list[Cause]:
    return _validate_namespace(body.get("involvedObject") or {}, body["metadata"].get("namespace", ""))


CORE_V1 = Strategy(
    kind_errors_hide_metadata_errors=True,
    garbage_collected=False,
    name_rule="path",
    create_on_update=True,
    validate=_validate_core,
)


def _is_legacy(body: JsonObject) -> bool:
    """Return whether an Event has old-style fields and no eventTime, as when it was created through core/v1.

    Such an Event is exempt from strict validation.
    """
    return not body.get("eventTime") and bool(body.get("deprecatedFirstTimestamp") or body.get("deprecatedCount"))


def _validate_events_v1(body: JsonObject) -> list[Cause]:
    if _is_legacy(body):
        return _validate_namespace(body.get("regarding") or {}, body["metadata"].get("namespace", ""))
    problems = []
    if not body.get("eventTime"):
        problems.append(required("eventTime"))
    controller: Any = body.get("reportingController", "")
    if not controller:
        problems.append(required("reportingController"))
    problems += [
        invalid_value("reportingController", controller, message) for message in names.qualified_name_errors(controller)
    ]
    problems += [required(field) for field in ("reportingInstance", "action", "reason") if not body.get(field)]
    event_type = body.get("type", "")
    if event_type not in {"Normal", "Warning"}:
        problems.append(invalid_value("type", event_type, f"has invalid value: {event_type}"))
    return problems


def _validate_events_v1_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    """Validate that an update changes none of the immutable fields. Legacy Events are exempt."""
    if _is_legacy(old):
        return []
    return [
        # kube-apiserver reports the core/v1 field names, except for reportingController.
        invalid_value(
            _EVENTS_V1_TO_CORE.get(field, field) if field != "reportingController" else field,
            body.get(field),
            _IMMUTABLE_MESSAGE,
        )
        for field in _IMMUTABLE_FIELDS
        if body.get(field) != old.get(field)
    ]


def _default_events_v1(body: JsonObject) -> None:
    """Add the fields that Go serializes even when they are unset."""
    body.setdefault("deprecatedSource", {})
    for key in ("eventTime", "deprecatedFirstTimestamp", "deprecatedLastTimestamp"):
        body.setdefault(key, None)


EVENTS_V1 = Strategy(
    garbage_collected=False,
    create_on_update=True,
    default=_default_events_v1,
    validate=_validate_events_v1,
    validate_update=_validate_events_v1_update,
)
