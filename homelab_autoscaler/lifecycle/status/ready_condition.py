"""Computes a slot's Ready condition, which Helm, Flux and Argo CD use as a health check.

The condition is True while the machine is in its intended state, on or off. The Usable condition tells whether the node
can accept pods. See docs/guides/gitops.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import Severity, new_condition
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.lifecycle.rules.holds import grace_until
from homelab_autoscaler.lifecycle.rules.left_on import is_left_on
from homelab_autoscaler.lifecycle.rules.pause import unusable_node_wait
from homelab_autoscaler.lifecycle.rules.silence import PROBE_FAILED
from homelab_autoscaler.phase import ClaimKind, RuleName, matching_rule

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_SETTLED_RULES: Final = frozenset(
    {RuleName.READY, RuleName.READY_UNUSABLE, RuleName.UNCLAIMED_OFF, RuleName.RELEASED_OFF, RuleName.ENDED_OFF}
)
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
_UNRELATED_TO_STATE: Final = frozenset({SlotCondition.AGENT_NOT_READY, SlotCondition.WAKE_ON_CONNECTION_READY})
"""These problems never explain why a machine is not in its intended state."""


def is_in_intended_state(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is on or off as requested, or must be left as it is. Only status reports use this.

    A machine that is on as requested may still be unable to accept pods, for example because of a cordon.
    """
    if snapshot.is_reclaimed or snapshot.freeze is not None:
        return True
    if snapshot.power is PowerState.ON and snapshot.activity.due_since and snapshot.activity.recently_used:
        return True
    if snapshot.power is PowerState.ON and (unusable_node_wait(snapshot) or snapshot.return_grace_until):
        return True
    if snapshot.power is PowerState.ON and snapshot.live_claim is None and grace_until(snapshot):
        return True
    record = snapshot.stored_requests
    if snapshot.power is PowerState.OFF and record.is_requested_by_user and not snapshot.is_kept_from_pods:
        return False
    is_settled = matching_rule(snapshot.decision_input()).name in _SETTLED_RULES
    return is_settled or (snapshot.owning_claim is None and is_left_on(snapshot))


def ready_condition(snapshot: SlotSnapshot, conditions: Sequence[Condition], message: str) -> Condition:
    """Return the slot's Ready condition, given its other conditions. `message` is the reason for its display status."""
    is_as_intended = is_in_intended_state(snapshot)
    problems = [entry for entry in conditions if SlotCondition.severity(entry) is Severity.PROBLEM]
    problems = [entry for entry in problems if entry.type not in _UNRELATED_TO_STATE]
    if cause := next((entry for entry in problems if not is_as_intended or entry.type in _STATE_UNCERTAIN), None):
        return new_condition(SlotCondition.READY, False, cause.type, message)
    if is_as_intended:
        return new_condition(SlotCondition.READY, True, "InIntendedState", message)
    reason = "Progressing"
    if snapshot.decision_input().claim_kind is ClaimKind.READY:
        reason = PROBE_FAILED if snapshot.slot.spec.probe else "NodeNotReady"
    return new_condition(SlotCondition.READY, False, reason, message)
