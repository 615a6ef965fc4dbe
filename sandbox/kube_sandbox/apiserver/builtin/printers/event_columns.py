"""Table columns of Events in the core and events.k8s.io groups.

The two groups name their fields differently, so most cells try several names. Columns with priority 1 appear only with
`kubectl get -o wide`.
"""

from typing import TYPE_CHECKING

from kube_sandbox.apiserver.builtin.printers.cells import Cell, field_cell, string_column
from kube_sandbox.apiserver.presentation.durations import format_age
from kube_sandbox.apiserver.registry.resources import Column

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject


def _event_seen(*, first: bool) -> Cell:
    def cell(body: JsonObject, now: datetime) -> str:
        if first:
            return format_age(
                body.get("firstTimestamp") or body.get("eventTime") or body.get("deprecatedFirstTimestamp"), now
            )
        last_observed = (body.get("series") or {}).get("lastObservedTime")
        return format_age(
            last_observed or body.get("lastTimestamp") or body.get("deprecatedLastTimestamp") or body.get("eventTime"),
            now,
        )

    return cell


def _event_object(body: JsonObject, _now: datetime) -> str:
    reference = body.get("involvedObject") or body.get("regarding") or {}
    kind = reference.get("kind", "").lower()
    return f"{kind}/{reference.get('name', '')}" if reference.get("name") else kind


def _event_source(body: JsonObject, _now: datetime) -> str:
    source = body.get("source") or body.get("deprecatedSource") or {}
    component = source.get("component") or body.get("reportingComponent") or body.get("reportingController", "")
    host = source.get("host", "")
    return f"{component}, {host}" if host else str(component)


def _event_count(body: JsonObject, _now: datetime) -> int:
    series = body.get("series") or {}
    count: int = series.get("count") or body.get("count") or body.get("deprecatedCount") or 1
    return count


def _event_message(body: JsonObject, _now: datetime) -> str:
    return str(body.get("message") or body.get("note") or "").strip()


def _event_name(body: JsonObject, _now: datetime) -> str:
    name: str = body["metadata"]["name"]
    return name


COLUMNS: dict[str, tuple[Column, ...]] = {
    "events": (
        string_column("Last Seen", _event_seen(first=False), "When it happened last."),
        string_column("Type", field_cell("type"), "Normal or Warning."),
        string_column("Reason", field_cell("reason"), "Why, in one word."),
        string_column("Object", _event_object, "What it is about."),
        string_column("Subobject", field_cell("involvedObject.fieldPath"), "Which part of it.", priority=1),
        string_column("Source", _event_source, "Who reports it.", priority=1),
        string_column("Message", _event_message, "What happened."),
        string_column("First Seen", _event_seen(first=True), "When it happened first.", priority=1),
        string_column("Count", _event_count, "How often.", priority=1),
        Column("Name", "string", _event_name, "The event's own name.", priority=1, format="name"),
    ),
}
