"""How a slot's last Job failed, as a condition: from what claims and the slot keep, since the pod is soon gone."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import condition
from homelab_api.v2alpha1 import Reason, SlotCondition
from homelab_autoscaler.lifecycle import events

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.scope import SlotScope


def last_failure(scope: SlotScope) -> list[Condition]:
    """One condition, or none; none while the machine is wanted anew."""
    if scope.owner is not None and scope.owner.wants_machine:
        return []
    newest = max(
        scope.claims, key=lambda one: (one.metadata.creation_timestamp or scope.now, one.status.attempt), default=None
    )
    ledger = scope.ledger
    if ledger.said and (newest is None or ledger.asker in {newest.uid, scope.slot.uid}):
        text = f"a shutdown Job failed: {ledger.said}"
        return [condition(SlotCondition.JOB_FAILED, True, events.SHUTDOWN_JOB_FAILED, text)]
    if newest is not None and newest.status.reason in (Reason.STARTUP_JOB_FAILED, Reason.STARTUP_JOB_TIMEOUT):
        return [condition(SlotCondition.JOB_FAILED, True, str(newest.status.reason), newest.status.message)]
    return []
