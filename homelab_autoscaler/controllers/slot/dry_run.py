"""Describe what the operator would do with a machine if it were not in dry run mode.

Locks, attempt limits and mass failure delays are ignored. They only delay an operation and never change it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.phase import Operation, matching_rule, next_event
from homelab_autoscaler.slot.freeze import FreezeCause

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def dry_run_condition(snapshot: SlotSnapshot) -> Condition | None:
    """Return a Waiting condition that describes the planned action, or None if there is none."""
    action = _describe_action(snapshot)
    active_freeze = snapshot.freeze
    if not action or active_freeze is None:
        return None
    return new_condition(SlotCondition.WAITING, True, FreezeCause.DRY_RUN, f"would {action}; {active_freeze.message}")


def _describe_action(snapshot: SlotSnapshot) -> str:
    """Return the planned action as a phrase that follows "would", or "" if there is none."""
    claim, name = snapshot.owning_claim, snapshot.slot.name
    if snapshot.is_reclaimed:
        needs_ejection = snapshot.reclaim is None or not snapshot.is_reclaim_complete(snapshot.reclaim)
        return f"clear machine {name} for its owner, who asks for it" if needs_ejection else ""
    inputs = snapshot.decision_input()
    operation = next_event(inputs)
    if operation is Operation.SHUTDOWN_NODE:
        return _describe_shutdown(snapshot)
    if claim is None:
        return ""
    if operation is Operation.START_NODE:
        return f"switch machine {name} on for claim {claim.name}"
    is_starting = matching_rule(inputs).number in _STARTING_RULES
    return f"see whether machine {name} can take work for claim {claim.name}" if is_starting else ""


def _describe_shutdown(snapshot: SlotSnapshot) -> str:
    """Return the planned action for a running machine that no claim requests."""
    name = snapshot.slot.name
    if snapshot.powered_on_by_owner:
        return f"leave machine {name} to its owner, who has switched it on"
    if _would_adopt(snapshot):
        return f"take machine {name}, which is on, into pool {snapshot.slot.group} (adoptRunningMachines)"
    drain_prefix = f"drain node {snapshot.node_name} and " if snapshot.needs_drain else ""
    return f"{drain_prefix}switch machine {name} off: {_shutdown_reason(snapshot)}"


_STARTING_RULES = frozenset({4, 5})
"""The numbers of the rules in which the Job monitor and the readiness gate are active."""


def _shutdown_reason(snapshot: SlotSnapshot) -> str:
    if snapshot.owning_claim is None:
        return "no claim names its slot"
    return f"claim {snapshot.owning_claim.name} {'is withdrawn' if snapshot.owning_claim.active else 'has ended'}"


def _would_adopt(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot was never used and its pool adopts running machines."""
    adopts = snapshot.group is not None and snapshot.group.spec.adopt_running_machines
    return adopts and snapshot.never_used and not snapshot.slot.deleting
