"""What is refused or held up, as conditions tell it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import MachineCondition
from homelab_api.v2alpha1 import GroupCondition, SlotCondition
from homelab_autoscaler.facts.report import Refusal

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition, KubeObject

_TELLING: Final[dict[str, str]] = {
    GroupCondition.FROZEN: "True",
    GroupCondition.NO_CAPACITY: "True",
    GroupCondition.POOL_SUSPECT: "True",
    MachineCondition.SPEC_VALID: "False",
    SlotCondition.DRAIN_BLOCKED: "True",
    SlotCondition.EXHAUSTED: "True",
    SlotCondition.INVALID_SLOT: "True",
    SlotCondition.NEEDS_HUMAN: "True",
    SlotCondition.POWER_FLAPPING: "True",
    SlotCondition.POWER_MISMATCH: "True",
    SlotCondition.POWER_UNKNOWN: "True",
    SlotCondition.PROTECTED: "True",
    SlotCondition.REFUSED: "True",
    SlotCondition.UNKNOWN_GROUP: "True",
    SlotCondition.WRONG_MACHINE: "True",
}
"""Types, on whichever kind, and the status in which they tell of it. Waits that every boot has are not among them."""


def refusals(of: KubeObject, conditions: Iterable[Condition]) -> tuple[Refusal, ...]:
    """One for each type: a slot and its claim often say the same."""
    told = {entry.type: entry for entry in conditions if _TELLING.get(entry.type) == entry.status}
    return tuple(
        Refusal(
            of.resource.kind, of.namespace, of.name, name, entry.message or entry.reason, entry.last_transition_time
        )
        for name, entry in told.items()
    )
