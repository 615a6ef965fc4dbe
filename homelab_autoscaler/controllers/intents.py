"""Lists the intent function of each claim source. See `lifecycle/intent.py`.

Users and Cluster Autoscaler have no row, because they create and delete their claims through an API.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group, Reason
from homelab_autoscaler.claim.sources import DEPENDENCY, MANUAL, ROLLOUT, SCHEDULE, source_of
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.demand.idle import demand_intent_from_status, has_time_to_recover
from homelab_autoscaler.demand.rollout.intent import rollout_intent
from homelab_autoscaler.lifecycle.hosts import dependency_intent, unavailable_host_intent
from homelab_autoscaler.lifecycle.intent import Intent, IntentRow
from homelab_autoscaler.lifecycle.slot_objects import is_on_demand_outside_windows
from homelab_autoscaler.maintenance.plan import autoscaler_request, maintenance_intent
from homelab_autoscaler.schedule.backend.slot import orphaned_claim_intent, schedule_intent

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.lifecycle.intent import IntentInput
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache


def intent_table(
    schedule_states: ScheduleStateCache,
    demand_intent: Callable[[IntentInput], Intent] = demand_intent_from_status,
    is_autoscaler_connected: Callable[[Group], bool] = lambda group: group.reports_connected_autoscaler,
) -> tuple[IntentRow, ...]:
    """Return the rows in order of precedence. The defaults are for `explain`, which runs outside the operator."""
    return (
        IntentRow(partial(schedule_intent, schedule_states), has_controller=True),
        IntentRow(orphaned_claim_intent),
        IntentRow(unavailable_host_intent),
        IntentRow(dependency_intent),
        IntentRow(partial(_autoscaler_successor, is_autoscaler_connected), has_controller=True),
        IntentRow(demand_intent, has_controller=True),
        IntentRow(rollout_intent),
        IntentRow(partial(maintenance_intent, is_autoscaler_connected), has_controller=True),
    )


def _autoscaler_successor(is_autoscaler_connected: Callable[[Group], bool], inputs: IntentInput) -> Intent:
    """Leave a busy machine to Cluster Autoscaler, which would otherwise boot it again for the evicted pods."""
    snapshot = inputs.snapshot
    if not _is_offered_to_autoscaler(snapshot):
        return Intent()
    must_keep_pods = _has_user_request_ended(snapshot) and has_time_to_recover(snapshot, inputs.settings)
    return Intent(successor=autoscaler_request(is_autoscaler_connected, inputs, must_keep_pods=must_keep_pods))


def _has_user_request_ended(snapshot: SlotSnapshot) -> bool:
    claim = snapshot.owning_claim
    return (
        claim is not None and claim.deleting and (source_of(claim) is MANUAL or end_reason(claim) is Reason.UNCLAIMED)
    )


def _is_offered_to_autoscaler(snapshot: SlotSnapshot) -> bool:
    """Return whether Cluster Autoscaler may take the machine over.

    It may after a power cut, a rollout, a dependency, a keep-off or a user's request, and while the machine is in use.
    After a window, the schedule must allow it.
    """
    claim = snapshot.owning_claim
    if snapshot.unclaimed_since_resume or (snapshot.activity.reports_use_or_failure and snapshot.takeover.allows()):
        return True
    if claim is None or not claim.active:
        return False
    source = source_of(claim)
    is_after_window = source is SCHEDULE and is_on_demand_outside_windows(snapshot.schedules)
    is_after_user = _has_user_request_ended(snapshot) or end_reason(claim) is Reason.KEPT_OFF
    return source in {ROLLOUT, DEPENDENCY} or (claim.deleting and (is_after_window or is_after_user))
