"""The fields of built-in kinds that field selectors support, by (group, plural)."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.selectors import FieldGetter


def _field_getter(path: str, default: str = "") -> FieldGetter:
    """Return a function that reads the field at a dotted path as a string, or `default` if the field is unset."""
    keys = path.split(".")

    def get(body: JsonObject) -> str:
        value: Any = body
        for key in keys:
            value = value.get(key) if isinstance(value, dict) else None
        if value is None:
            return default
        return str(value).lower() if isinstance(value, bool) else str(value)

    return get


def _core_event_source(body: JsonObject) -> str:
    """Return `source.component` of a core/v1 Event, falling back to `reportingComponent`."""
    source: str = (body.get("source") or {}).get("component") or body.get("reportingComponent", "")
    return source


def _events_v1_source(body: JsonObject) -> str:
    """Return `deprecatedSource.component` of an events.k8s.io Event, falling back to `reportingController`."""
    reporter: str = (body.get("deprecatedSource") or {}).get("component") or body.get("reportingController", "")
    return reporter


_OBJECT_REFERENCE_FIELDS = ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")

SELECTABLE: dict[tuple[str, str], dict[str, FieldGetter]] = {
    ("", "pods"): {
        "spec.nodeName": _field_getter("spec.nodeName"),
        "spec.restartPolicy": _field_getter("spec.restartPolicy"),
        "spec.schedulerName": _field_getter("spec.schedulerName"),
        "spec.serviceAccountName": _field_getter("spec.serviceAccountName"),
        "spec.hostNetwork": _field_getter("spec.hostNetwork", default="false"),
        "status.phase": _field_getter("status.phase"),
        "status.podIP": _field_getter("status.podIP"),
        "status.nominatedNodeName": _field_getter("status.nominatedNodeName"),
    },
    ("", "nodes"): {"spec.unschedulable": _field_getter("spec.unschedulable", default="false")},
    ("", "namespaces"): {"status.phase": _field_getter("status.phase"), "name": _field_getter("metadata.name")},
    ("", "secrets"): {"type": _field_getter("type")},
    ("", "services"): {"spec.clusterIP": _field_getter("spec.clusterIP"), "spec.type": _field_getter("spec.type")},
    ("", "events"): {
        **{f"involvedObject.{key}": _field_getter(f"involvedObject.{key}") for key in _OBJECT_REFERENCE_FIELDS},
        "reason": _field_getter("reason"),
        "reportingComponent": _field_getter("reportingComponent"),
        "source": _core_event_source,
        "type": _field_getter("type"),
    },
    ("events.k8s.io", "events"): {
        **{f"regarding.{key}": _field_getter(f"regarding.{key}") for key in _OBJECT_REFERENCE_FIELDS},
        "reason": _field_getter("reason"),
        "reportingController": _events_v1_source,
        "type": _field_getter("type"),
    },
    # As in kube-apiserver, the selector's name differs from the field's name.
    ("batch", "jobs"): {"status.successful": _field_getter("status.succeeded", default="0")},
    ("apps", "replicasets"): {"status.replicas": _field_getter("status.replicas", default="0")},
}
