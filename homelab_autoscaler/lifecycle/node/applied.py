"""Keeps the configured labels and annotations on a Node, and removes those that the spec no longer lists.

Two annotations of the Node record the applied keys. They change in the same patch as the keys, so a crash loses
nothing. See docs/guides/node-metadata.md.
"""

from typing import TYPE_CHECKING, Final, Literal

from homelab_api import names, reserved_keys
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import describe_keys

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.runtime import EventRecorder

_Section = Literal["labels", "annotations"]
_RECORD_ANNOTATIONS: Final[dict[_Section, str]] = {
    "labels": names.ANNOTATION_APPLIED_NODE_LABELS,
    "annotations": names.ANNOTATION_APPLIED_NODE_ANNOTATIONS,
}


def applied_keys(node: CoreNode, section: _Section) -> set[str]:
    """Return the Node's keys that are recorded as applied. Reserved keys are excluded, as the record may be forged."""
    rule = reserved_keys.LABELS if section == "labels" else reserved_keys.ANNOTATIONS
    entries = _entries(node, section)
    recorded = node.metadata.annotations.get(_RECORD_ANNOTATIONS[section], "").split(",")
    return {key for key in entries.keys() & recorded if not rule.is_reserved(key, entries[key])}


def metadata_changes(node: CoreNode, slot: Node, group: Group | None) -> dict[str, dict[str, str | None]]:
    """Return the `labels` and `annotations` of a merge patch that makes the Node match the specs, or {} if it does."""
    configured = configured_metadata(slot, group)
    # Remove keys only if both specs are fully readable. Otherwise, a key that seems dropped may still be configured.
    may_remove = group is not None and not group.spec.unreadable_field and not slot.spec.unreadable_field
    desired: dict[_Section, dict[str, str | None]] = {"labels": {}, "annotations": {}}
    for section, record in _RECORD_ANNOTATIONS.items():
        entries = configured.labels if section == "labels" else configured.annotations
        dropped = applied_keys(node, section) - entries.keys()
        desired[section] |= entries
        if may_remove:
            desired[section] |= dict.fromkeys(dropped)
        desired["annotations"][record] = ",".join(sorted(entries if may_remove else {*entries, *dropped})) or None
    return {
        section: changed
        for section, values in desired.items()
        if (changed := {key: value for key, value in values.items() if _entries(node, section).get(key) != value})
    }


def report_applied(recorder: EventRecorder, slot: Node, before: CoreNode, after: CoreNode) -> None:
    """Record an event if a patch has changed configured labels or annotations. It names keys, but no values."""
    parts = []
    for section in _RECORD_ANNOTATIONS:
        old, new = _entries(before, section), _entries(after, section)
        keys = sorted(applied_keys(before, section) | applied_keys(after, section))
        changes = {
            "added": [key for key in keys if key not in old],
            "changed": [key for key in keys if key in old and key in new and old[key] != new[key]],
            "removed": [key for key in keys if key not in new],
        }
        parts += [f"{verb} {section} {describe_keys(found, len(found))}" for verb, found in changes.items() if found]
    if parts:
        message = f"the operator {' and '.join(parts)} on node {after.name}"
        recorder.event(slot, "Normal", events.NODE_LABELS_APPLIED, message)


def _entries(node: CoreNode, section: _Section) -> Mapping[str, str]:
    return node.metadata.labels if section == "labels" else node.metadata.annotations
