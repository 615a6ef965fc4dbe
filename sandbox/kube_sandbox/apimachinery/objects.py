"""Accessors for Kubernetes objects as plain JSON.

The simulated components read a few fields of many kinds, and the garbage collector handles kinds it does not know. They
therefore use JSON instead of typed models.
"""

from datetime import UTC, datetime
from typing import Final

from kube_sandbox.apimachinery.types import JsonObject

ObjectKey = tuple[str, str]
"""(namespace, name). The namespace is empty for a cluster-scoped object."""

FINISHED_PHASES: Final = frozenset({"Succeeded", "Failed"})
TEMPLATE_GENERATION: Final = "deprecated.daemonset.template.generation"
"""The annotation in which the API server counts the changes of a DaemonSet's pod template."""


def metadata(obj: JsonObject) -> JsonObject:
    """Return `metadata`, or an empty dict."""
    value: JsonObject = obj.get("metadata") or {}
    return value


def key(obj: JsonObject) -> ObjectKey:
    """Return (namespace, name)."""
    meta = metadata(obj)
    return meta.get("namespace") or "", meta.get("name") or ""


def uid(obj: JsonObject) -> str:
    """Return `metadata.uid`, or an empty string if the object was never stored."""
    return str(metadata(obj).get("uid") or "")


def name(obj: JsonObject) -> str:
    """Return `metadata.name`."""
    return str(metadata(obj).get("name") or "")


def namespace(obj: JsonObject) -> str:
    """Return `metadata.namespace`, or an empty string for a cluster-scoped object."""
    return str(metadata(obj).get("namespace") or "")


def spec(obj: JsonObject) -> JsonObject:
    """Return `spec`, or an empty dict."""
    value: JsonObject = obj.get("spec") or {}
    return value


def status(obj: JsonObject) -> JsonObject:
    """Return `status`, or an empty dict."""
    value: JsonObject = obj.get("status") or {}
    return value


def labels(obj: JsonObject) -> dict[str, str]:
    """Return `metadata.labels`."""
    value: dict[str, str] = metadata(obj).get("labels") or {}
    return value


def annotations(obj: JsonObject) -> dict[str, str]:
    """Return `metadata.annotations`."""
    value: dict[str, str] = metadata(obj).get("annotations") or {}
    return value


def finalizers(obj: JsonObject) -> list[str]:
    """Return `metadata.finalizers`."""
    value: list[str] = metadata(obj).get("finalizers") or []
    return value


def owners(obj: JsonObject) -> list[JsonObject]:
    """Return `metadata.ownerReferences`."""
    value: list[JsonObject] = metadata(obj).get("ownerReferences") or []
    return value


def is_deleting(obj: JsonObject) -> bool:
    """Return whether the object has a deletionTimestamp."""
    return bool(metadata(obj).get("deletionTimestamp"))


def controller_of(obj: JsonObject) -> JsonObject | None:
    """Return the owner reference with `controller: true`, or None."""
    return next((reference for reference in owners(obj) if reference.get("controller")), None)


def revision(obj: JsonObject) -> int:
    """Return the resourceVersion as an integer, or -1 if it is not numeric.

    Use it to tell which of two versions is newer. Clients were long told to treat the value as opaque, but etcd
    revisions are ordered, and Kubernetes guarantees the ordering since 1.35.
    """
    text = str(metadata(obj).get("resourceVersion") or "")
    return int(text) if text.isdecimal() else -1


def condition(obj: JsonObject, condition_type: str) -> JsonObject | None:
    """Return the condition of the given type, or None."""
    return next((item for item in status(obj).get("conditions") or [] if item.get("type") == condition_type), None)


def condition_is(obj: JsonObject, condition_type: str, value: str = "True") -> bool:
    """Return whether the condition exists and has the given status."""
    entry = condition(obj, condition_type)
    return entry is not None and entry.get("status") == value


def with_condition(conditions: list[JsonObject], new: JsonObject) -> list[JsonObject]:
    """Return the conditions with one added or replaced by type.

    `lastTransitionTime` is preserved if the status did not change.
    """
    merged: list[JsonObject] = []
    replaced = False
    for item in conditions:
        if item.get("type") != new["type"]:
            merged.append(item)
            continue
        replaced = True
        entry = dict(new)
        if item.get("status") == new["status"] and "lastTransitionTime" in item:
            entry["lastTransitionTime"] = item["lastTransitionTime"]
        merged.append(entry)
    return merged if replaced else [*merged, new]


def phase(pod: JsonObject) -> str:
    """Return a pod's `status.phase`, which defaults to Pending."""
    return str(status(pod).get("phase") or "Pending")


def is_finished_pod(pod: JsonObject) -> bool:
    """Return whether the pod has succeeded or failed."""
    return phase(pod) in FINISHED_PHASES


def parse_time(text: str | None) -> datetime | None:
    """Parse an RFC 3339 timestamp into an aware datetime. Return None for missing or invalid input."""
    if not text:
        return None
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        return None
    return parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)


def format_time(moment: datetime) -> str:
    """Format a time as a metav1.Time: UTC with whole seconds."""
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def format_micro_time(moment: datetime) -> str:
    """Format a time as a metav1.MicroTime, as used in Leases: UTC with six fractional digits."""
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def selector_matches(selector: JsonObject | None, obj_labels: dict[str, str]) -> bool:
    """Return whether a LabelSelector matches the labels. A selector of None matches nothing."""
    if selector is None:
        return False
    match_labels: dict[str, str] = selector.get("matchLabels") or {}
    if any(obj_labels.get(label) != value for label, value in match_labels.items()):
        return False
    return all(matches_requirement(item, obj_labels) for item in selector.get("matchExpressions") or [])


def matches_requirement(requirement: JsonObject, values: dict[str, str]) -> bool:
    """Return whether the values satisfy one selector requirement.

    Supports In, NotIn, Exists and DoesNotExist, plus Gt and Lt for node affinity. An unknown operator matches nothing.
    """
    value = values.get(requirement.get("key", ""))
    allowed: list[str] = requirement.get("values") or []
    match requirement.get("operator"):
        case "In":
            return value is not None and value in allowed
        case "NotIn":
            return value is None or value not in allowed
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
        case "Gt" | "Lt" as operator:
            try:
                left, right = int(value or ""), int(allowed[0])
            except ValueError, IndexError:
                return False
            return left > right if operator == "Gt" else left < right
        case _:
            return False
