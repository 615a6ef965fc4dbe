"""The labels, annotations and taints that a slot and its Group configure for the machine's Node.

The CRDs and an admission policy reject invalid and reserved entries, but a stored object may predate both. Such entries
are skipped, because a patch that the API server rejects would fail the machine's startup.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from homelab_api import reserved_keys
from homelab_api.meta import abbreviate
from homelab_api.schema import MAX_NODE_ANNOTATIONS_SIZE
from homelab_autoscaler.slot.remembered_node import KEY_SYNTAX, VALUE_SYNTAX

if TYPE_CHECKING:
    from homelab_api.core import Taint
    from homelab_api.v2alpha1 import Group, GroupSpec, Node, SlotSpec


@dataclass(slots=True)
class ConfiguredMetadata:
    """What a machine's Node should have. The slot's entries override the Group's.

    Attributes:
        skipped: A message for each entry that is left out, with its field and the fix.
    """

    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    taints: list[Taint] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)


def configured_metadata(slot: Node, group: Group | None) -> ConfiguredMetadata:
    """Return the valid entries of `nodeLabels`, `nodeAnnotations` and `nodeTaints`."""
    result = ConfiguredMetadata()

    def accepts(path: str, rule: reserved_keys.KeyRule, key: str, value: str) -> bool:
        problem = _problem(rule, key, value)
        if problem:
            result.skipped.append(f'{path}: "{abbreviate(key)}" {problem}')
        return not problem

    specs: dict[str, GroupSpec | SlotSpec] = {f'Group "{group.name}" spec': group.spec} if group else {}
    specs["spec"] = slot.spec
    for prefix, spec in specs.items():
        for key, value in spec.node_labels.items():
            if accepts(f"{prefix}.nodeLabels", reserved_keys.LABELS, key, value):
                result.labels[key] = value
        for taint in spec.node_taints:
            if accepts(f"{prefix}.nodeTaints", reserved_keys.TAINTS, taint.key, taint.value or ""):
                result.taints = [old for old in result.taints if (old.key, old.effect) != (taint.key, taint.effect)]
                result.taints.append(taint.model_copy(update={"time_added": None}))
    size = sum(len((key + value).encode()) for key, value in slot.spec.node_annotations.items())
    if size > MAX_NODE_ANNOTATIONS_SIZE:
        limit = MAX_NODE_ANNOTATIONS_SIZE // 1024
        result.skipped.append(f"spec.nodeAnnotations: the annotations exceed {limit} KiB: shorten or remove some")
    else:
        result.annotations = {
            key: value
            for key, value in slot.spec.node_annotations.items()
            if accepts("spec.nodeAnnotations", reserved_keys.ANNOTATIONS, key, value)
        }
    return result


def _problem(rule: reserved_keys.KeyRule, key: str, value: str) -> str:
    """Return why the entry is skipped, or "" if it is valid."""
    is_annotation = rule is reserved_keys.ANNOTATIONS
    if not KEY_SYNTAX.fullmatch(key.lower() if is_annotation else key):
        return "is not a valid key: use NAME or DOMAIN/NAME, such as example.com/rack"
    if not is_annotation and not VALUE_SYNTAX.fullmatch(value):
        return f'has the invalid value "{abbreviate(value)}": use up to 63 letters, digits, dashes, dots or underscores'
    return f"is reserved: {rule.hint}" if rule.is_reserved(key, value) else ""
