"""Lists the intent function of each claim source. See `lifecycle/intent.py`.

Users and Cluster Autoscaler have no row, because they create and delete their claims through an API.
"""

from __future__ import annotations

from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.sources import ROLLOUT, SCHEDULE, source_of
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.demand.idle import demand_intent_from_status
from homelab_autoscaler.demand.rollout.intent import rollout_intent
from homelab_autoscaler.lifecycle.intent import Intent, IntentRow
from homelab_autoscaler.lifecycle.slot_objects import is_on_demand_outside_windows
from homelab_autoscaler.maintenance.plan import autoscaler_request, maintenance_intent
from homelab_autoscaler.schedule.backend.slot import orphaned_claim_intent, schedule_intent

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_autoscaler.lifecycle.intent import IntentInput
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.slot.rollout_record import RolloutRecord


def intent_table(
    schedule_states: ScheduleStateCache,
    demand_intent: Callable[[IntentInput], Intent] = demand_intent_from_status,
    is_autoscaler_connected: Callable[[], bool] = lambda: False,
    planned_rollouts: Mapping[str, RolloutRecord] = MappingProxyType({}),
) -> tuple[IntentRow, ...]:
    """Return the rows in order of precedence. The defaults are for `explain`, which runs outside the operator."""
    return (
        IntentRow(partial(schedule_intent, schedule_states), has_controller=True),
        IntentRow(orphaned_claim_intent),
        IntentRow(partial(_autoscaler_successor, is_autoscaler_connected), has_controller=True),
        IntentRow(demand_intent, has_controller=True),
        IntentRow(partial(rollout_intent, planned_rollouts)),
        IntentRow(partial(maintenance_intent, is_autoscaler_connected), has_controller=True),
    )


def _autoscaler_successor(is_autoscaler_connected: Callable[[], bool], inputs: IntentInput) -> Intent:
    """Leave a busy machine to Cluster Autoscaler after a power cut, a keep-off, a rollout or, if allowed, a window."""
    claim = inputs.snapshot.owning_claim
    if inputs.snapshot.unclaimed_since_resume and is_autoscaler_connected():
        return Intent(successor=autoscaler_request(inputs))
    if claim is None or not claim.active:
        return Intent()
    source = source_of(claim)
    is_after_window = source is SCHEDULE and claim.deleting and is_on_demand_outside_windows(inputs.snapshot.schedules)
    was_kept_off = claim.deleting and end_reason(claim) is Reason.KEPT_OFF
    may_hand_over = (source is ROLLOUT or is_after_window or was_kept_off) and is_autoscaler_connected()
    return Intent(successor=autoscaler_request(inputs) if may_hand_over else None)
