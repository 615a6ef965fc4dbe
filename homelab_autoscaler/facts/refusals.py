"""What is refused or held up, as conditions tell it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.polarity import Severity
from homelab_api.v2alpha1 import GroupCondition, SlotCondition
from homelab_autoscaler.facts.report import Refusal

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition, KubeObject
    from homelab_api.polarity import ConditionType

_NOTICES_SHOWN: Final = frozenset({GroupCondition.FROZEN, SlotCondition.DRAIN_BLOCKED})
"""Shown in addition to all problems. Other notices occur in every boot."""


def refusals(of: KubeObject, types: type[ConditionType], conditions: Iterable[Condition]) -> tuple[Refusal, ...]:
    """Return one entry per condition type, because a slot and its claim often report the same condition."""
    told = {
        entry.type: entry
        for entry in types.abnormal(conditions)
        if types.severity(entry) is Severity.PROBLEM or entry.type in _NOTICES_SHOWN
    }
    return tuple(
        Refusal(
            of.resource.kind, of.namespace, of.name, name, entry.message or entry.reason, entry.last_transition_time
        )
        for name, entry in told.items()
    )
