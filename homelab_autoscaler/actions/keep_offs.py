"""Keeps a machine off, and undoes that. Each is one write to the slot, and the operator releases the claim."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.freezes import frozen_pool_warning
from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.keep_off import KeepOff, find_keep_off, unreadable_keep_off
from homelab_autoscaler.views.power_off import why_stays_on

if TYPE_CHECKING:
    from datetime import datetime


def keep_off(actor: Actor, slot: Node, until: datetime | None) -> Outcome:
    """Keep the machine off until a time, or for None until that is undone. This replaces an earlier keep-off."""
    _store(actor, slot, KeepOff(until, actor.recorded_name).serialize())
    outcome = Outcome([f"{slot.name} is kept off until {actor.format_time(until) if until else 'you undo that'}"])
    if reason := why_stays_on(slot):
        outcome.warn(f"this only prevents a power-on. The operator does not power {slot.name} off, because {reason}.")
    elif slot.spec.activity_check is not None:
        outcome.messages.append(f"if {slot.name} is in use, its power-off waits until that use ends")
    if find_reclaim(actor.client, slot) is not None:
        outcome.warn(f"{slot.name} is reclaimed, so the operator does not power it off until it is returned.")
    outcome.warn(unreconciled_slots_warning(actor.client, [slot], slot.namespace) or frozen_pool_warning(actor, slot))
    return outcome


def undo_keep_off(actor: Actor, slot: Node) -> Outcome:
    """Allow claims for the machine again, if it is kept off."""
    if not (find_keep_off(slot, actor.clock.now()) or unreadable_keep_off(slot)):
        return Outcome([f"{slot.name} is not kept off"])
    _store(actor, slot, value=None)
    outcome = Outcome([f"{slot.name} is no longer kept off"])
    if slot.status.phase is SlotPhase.DRAINING and not why_stays_on(slot):
        outcome.warn(f"the shutdown continues unless a pod or schedule requests {slot.name}, or you claim it.")
    return outcome


def _store(actor: Actor, slot: Node, value: str | None) -> None:
    metadata = {"uid": slot.uid, "annotations": {KeepOff.annotation: value}}
    actor.client.patch(Node, slot.name, slot.namespace, MergePatch({"metadata": metadata}))
