"""Reports what the operator would do with a machine if it were not in dry run mode.

The prediction uses the same decision table and the same guards as a real run.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.controllers.slot.status import check_config, copy_waits_to_claim, publish_if_changed
from homelab_autoscaler.lifecycle import conditions, events
from homelab_autoscaler.lifecycle.guard_types import Blocked, Effect
from homelab_autoscaler.lifecycle.guards import ADOPTING, POWERED_ON_BY_OWNER
from homelab_autoscaler.lifecycle.pause import unusable_node_wait
from homelab_autoscaler.lifecycle.transition import TransitionContext
from homelab_autoscaler.phase import Operation, RuleName, matching_rule, next_event
from homelab_autoscaler.slot.freeze import FreezeCause

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def report_dry_run(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report a configuration error or the planned action, on the slot and on its claim."""
    result = check_config(deps, snapshot)
    if not result.stop:
        result = _report_planned_action(deps, snapshot)
    return result | copy_waits_to_claim(deps, snapshot, result)


def _report_planned_action(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Return a Waiting condition that describes the planned action, if there is one."""
    assert snapshot.freeze is not None  # A dry run counts as a freeze.
    # Predict without the dry run, or its freeze would block every operation.
    action, recheck_at = _describe_action(deps, replace(snapshot, dry_run=False))
    if not action:
        return CONTINUE
    planned = new_condition(
        SlotCondition.WAITING, True, FreezeCause.DRY_RUN, f"would {action}; {snapshot.freeze.message}"
    )
    publish_if_changed(deps, snapshot, planned, events.DRY_RUN, "Normal")
    return StepResult(requeue_at=recheck_at, conditions=(planned,))


def _describe_action(deps: ControllerDependencies, snapshot: SlotSnapshot) -> tuple[str, datetime | None]:
    """Return the planned action as a phrase that follows "would" ("" if there is none), and when that may change."""
    claim, name, inputs = snapshot.owning_claim, snapshot.slot.name, snapshot.decision_input()
    if snapshot.is_reclaimed:
        # `reclaim` is None if the owner's request is on the node and has no NodeReclaim yet.
        needs_ejection = snapshot.reclaim is None or snapshot.needs_ejection(snapshot.reclaim)
        return (f"remove the pods from machine {name}, which its owner has reclaimed" if needs_ejection else ""), None
    operation = next_event(inputs)
    if operation is not None:
        blocked = TransitionContext(deps, snapshot).blocked  # Runs the guards. None if they all pass.
        return _describe_operation(snapshot, operation, blocked), blocked.until if blocked else None
    if problem := unusable_node_wait(snapshot):
        return f"keep machine {name} on and wait until it can accept pods: {problem}", None
    if claim is not None and matching_rule(inputs).name in {RuleName.PENDING_ON, RuleName.BOOTING}:
        return f"check that machine {name} can accept pods for claim {claim.name}", None
    return "", None


def _describe_operation(snapshot: SlotSnapshot, operation: Operation, blocked: Blocked | None) -> str:
    """Describe the operation that is due, or what happens instead if a guard prevents it."""
    claim, name = snapshot.owning_claim, snapshot.slot.name
    if blocked is not None and blocked.reason == ADOPTING:
        return f"adopt the running machine {name} into pool {snapshot.slot.group} (adoptRunningMachines)"
    if blocked is not None and blocked.reason == POWERED_ON_BY_OWNER:
        return f"leave machine {name} on, because its owner powered it on"
    if blocked is not None and blocked.reason == conditions.STILL_REQUESTED:
        return f"keep machine {name} on: {blocked.message}"
    if blocked is not None and blocked.effect is Effect.CANCEL:
        return f"leave machine {name} unchanged: {blocked.message}"
    if claim is not None and operation is Operation.START_NODE:
        action = f"power on machine {name} for claim {claim.name}"
    else:
        drain = f"drain node {snapshot.node_name} and " if snapshot.needs_drain else ""
        action = f"{drain}power off machine {name} because {_shutdown_reason(snapshot)}"
    # A block without a `condition_type` is brief or reported elsewhere, so it is not mentioned.
    return f"{action} (delayed: {blocked.message})" if blocked and blocked.condition_type else action


def _shutdown_reason(snapshot: SlotSnapshot) -> str:
    if snapshot.owning_claim is None:
        return "it has no claim"
    return (
        f"claim {snapshot.owning_claim.name} {'is being deleted' if snapshot.owning_claim.active else 'has finished'}"
    )
