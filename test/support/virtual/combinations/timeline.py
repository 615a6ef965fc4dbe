"""Formats the history of a run as a timeline for failure messages."""

from typing import TYPE_CHECKING

from harness.monitors.base import annotations, conditions, is_deleting, phase, unsuspended_job
from harness.record import ObjectChange, PowerChange

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from harness.monitors.base import RunHistory
    from harness.record import RecordEntry

    from homelab_api.meta import JsonObject


def format_timeline(
    history: RunHistory, actions: Sequence[tuple[datetime, str]], violations: Sequence[tuple[datetime, str]]
) -> str:
    """Return the actions, each followed by its indented effects and any violations."""
    effects = ((entry.at, f"    {text}") for entry in history.entries if (text := _describe(entry)))
    lines = [*actions, *effects, *((at, f"VIOLATION {text}") for at, text in violations)]
    return "\n".join(f"{at:%H:%M:%S} {text}" for at, text in sorted(lines, key=lambda line: line[0]))


def _describe(entry: RecordEntry) -> str:
    if isinstance(entry, PowerChange):
        return f"machine {entry.machine} is {entry.power}"
    if not isinstance(entry, ObjectChange):
        return f'machine {entry.machine} gets "{entry.command}" from {entry.sender}: {entry.result}'
    if unsuspended_job(entry) is not None:
        return f"job {entry.name} is unsuspended"
    before, after = _summary(entry.kind, entry.before), _summary(entry.kind, entry.after)
    return f"{entry.kind} {entry.name}: {after or 'gone'}" if before != after else ""


def _summary(kind: str, body: JsonObject | None) -> str:
    """Return the state of an object that matters for the timeline, or "" if nothing does."""
    if body is None:
        return ""
    spec, status = body.get("spec") or {}, body.get("status") or {}
    if kind == "claim":
        ending = annotations(body).get(names.ANNOTATION_END_REASON) if is_deleting(body) else status.get("reason")
        parts = [spec["request"]["call"], phase(body) or "pending", ending]
    elif kind == "reclaim":
        parts = [spec.get("source")]
    elif kind == "node":
        parts = [f"Ready={conditions(body).get('Ready')}", spec.get("unschedulable") and "cordoned"]
    elif kind == "group":
        parts = [(status.get("ups") or {}).get("state", "no UPS")]
    elif kind == "pod" and names.LABEL_JOB_TYPE not in (body["metadata"].get("labels") or {}):
        parts = [f"on {spec.get('nodeName')}", phase(body) == "Succeeded" and "finished"]
    else:
        return ""
    return ", ".join(part for part in (*parts, is_deleting(body) and "being deleted") if part)
