"""`spec.nodeTaints`: taints that a machine's node carries while it serves, and whose they are.

What was put there is written on the node itself, in the write that puts it there. So a crash loses no taint, and a new
node object starts anew. A taint is known by key and effect; its value may change while it is ours.

| wanted | on the node | done |
|---|---|---|
| yes | no | added |
| yes | with that value | left; it is ours only if we put it there |
| yes | with another value, as we wrote it | changed |
| yes | with another value, of somebody else | conflict |
| no | as we wrote it | removed |
| no | ours once, and changed since | conflict |
| no | of somebody else | left |

A conflict keeps nothing of the rest from being done.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.core import Taint
from homelab_api.fivespot.v1alpha1 import ANNOTATION_APPLIED_TAINTS, NodeTaint
from homelab_autoscaler.claim import annotated

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject


@dataclass(frozen=True, slots=True)
class TaintPlan:
    """What has to become of a node's taints.

    Attributes:
        taints: all of them, as they are to be.
        ours: those among them that are ours, and those that were and are in conflict.
        conflicts: in words, what cannot be done without taking something from somebody else.
    """

    taints: tuple[Taint, ...]
    ours: tuple[NodeTaint, ...]
    conflicts: tuple[str, ...] = ()

    def patch(self, node: CoreNode) -> JsonObject:
        """The merge patch that does it; {} if the node is so already."""
        patch: JsonObject = {}
        if self.ours != recorded(node):
            text = json.dumps([_entry(taint) for taint in self.ours], separators=(",", ":")) if self.ours else None
            patch["metadata"] = {"annotations": {ANNOTATION_APPLIED_TAINTS: text}}
        if list(self.taints) != node.spec.taints:
            patch["spec"] = {"taints": [taint.to_json() for taint in self.taints]}
        return patch


@dataclass(frozen=True, slots=True)
class _Verdict:
    """What becomes of one taint, and what is written of it; None for nothing."""

    after: Taint | None
    ours: NodeTaint | None
    conflict: str = ""


def _judge(taint: Taint, written: NodeTaint | None, asked: NodeTaint | None) -> _Verdict:
    """The rows of the table for a taint that is on the node."""
    untouched = written is not None and _value(written) == _value(taint)
    if asked is None:
        if written is None:
            return _Verdict(taint, None)
        if untouched:
            return _Verdict(None, None)
        return _Verdict(taint, written, f"{_words(taint)} was changed by somebody else and stays")
    if _value(asked) == _value(taint):
        return _Verdict(taint, asked if untouched else None)
    if untouched:
        return _Verdict(_put(asked), asked)
    return _Verdict(taint, written, f"{_words(taint)} is somebody else's: wanted is {_words(asked)}")


def recorded(node: CoreNode) -> tuple[NodeTaint, ...]:
    """The taints that are ours by the node's own record; none if that cannot be read."""
    try:
        entries = annotated.parse_json(node.metadata.annotations.get(ANNOTATION_APPLIED_TAINTS, "[]"))
        return tuple(NodeTaint.model_validate(entry) for entry in entries)
    except (TypeError, ValueError):
        return ()


def plan(node: CoreNode, wanted: Sequence[NodeTaint]) -> TaintPlan:
    """What has to be done for the wanted taints; of two with one key and effect the first counts."""
    written = {_identity(taint): taint for taint in recorded(node)}
    asked: dict[tuple[str, str], NodeTaint] = {}
    for taint in wanted:
        asked.setdefault(_identity(taint), taint)
    present = {_identity(taint) for taint in node.spec.taints}
    verdicts = [_judge(found, written.get(_identity(found)), asked.get(_identity(found))) for found in node.spec.taints]
    verdicts += [_Verdict(_put(missing), missing) for key, missing in asked.items() if key not in present]
    ours = sorted((verdict.ours for verdict in verdicts if verdict.ours is not None), key=_identity)
    return TaintPlan(
        tuple(verdict.after for verdict in verdicts if verdict.after is not None),
        tuple(taint.model_copy(update={"value": taint.value or None}) for taint in ours),
        tuple(verdict.conflict for verdict in verdicts if verdict.conflict),
    )


def without_ours(node: CoreNode) -> list[Taint]:
    """The node's taints but for those that are ours and as we wrote them."""
    return list(plan(node, ()).taints)


def _identity(taint: Taint | NodeTaint) -> tuple[str, str]:
    return taint.key, taint.effect


def _value(taint: Taint | NodeTaint) -> str:
    """An empty value is none: the API server keeps no difference."""
    return taint.value or ""


def _put(taint: NodeTaint) -> Taint:
    return Taint(key=taint.key, effect=taint.effect, value=taint.value or None)


def _entry(taint: NodeTaint) -> JsonObject:
    return {"key": taint.key, **({"value": taint.value} if taint.value else {}), "effect": taint.effect}


def _words(taint: Taint | NodeTaint) -> str:
    return f"taint {taint.key}{f'={taint.value}' if taint.value else ''}:{taint.effect}"
