"""Computes a slot's Ready condition, which Helm, Flux and Argo CD use as a health check.

The condition is True while the machine is in its intended state, on or off. The Usable condition tells whether the node
can accept pods. See docs/guides/gitops.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import Severity, new_condition
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.phase import ClaimKind

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

_STATE_UNCERTAIN: Final = frozenset(
    {
        SlotCondition.UNKNOWN_GROUP,
        SlotCondition.INVALID_SLOT,
        SlotCondition.WRONG_MACHINE,
        SlotCondition.POWER_UNKNOWN,
        SlotCondition.POWER_MISMATCH,
    }
)
"""With these problems, the operator cannot control the machine or does not know its state.

Other problems do not count once the machine is in its intended state. For example, an earlier failed boot must not fail
the Helm upgrade that fixes its cause.
"""


def ready_condition(snapshot: SlotSnapshot, conditions: Iterable[Condition]) -> Condition:
    """Return the slot's Ready condition, given its other conditions."""
    problems = [entry for entry in conditions if SlotCondition.severity(entry) is Severity.PROBLEM]
    # A missing reclaim agent never explains why a machine is not in its intended state.
    problems = [entry for entry in problems if entry.type != SlotCondition.AGENT_NOT_READY]
    if snapshot.in_intended_state:
        problems = [entry for entry in problems if entry.type in _STATE_UNCERTAIN]
    if problems:
        return new_condition(SlotCondition.READY, False, problems[0].type, problems[0].message)
    if snapshot.in_intended_state:
        return new_condition(SlotCondition.READY, True, "InIntendedState", _describe_intended_state(snapshot))
    claim_kind = snapshot.decision_input().claim_kind
    if claim_kind is ClaimKind.READY:
        message = f"The machine is requested, but node {snapshot.node_name} is not Ready. Check the machine."
        return new_condition(SlotCondition.READY, False, "NodeNotReady", message)
    if claim_kind in {ClaimKind.PENDING, ClaimKind.BOOTING}:
        return new_condition(SlotCondition.READY, False, "Progressing", "The machine is requested and not ready yet.")
    return new_condition(SlotCondition.READY, False, "Progressing", "The machine is not requested and not off yet.")


def _describe_intended_state(snapshot: SlotSnapshot) -> str:
    if snapshot.is_reclaimed:
        return "The machine's owner has reclaimed it."
    if snapshot.freeze is not None:
        return "A freeze or dry run keeps the machine as it is."
    if snapshot.power is PowerState.ON:
        return "The machine is on, as requested."
    return "The machine is off, because nothing requests it."
