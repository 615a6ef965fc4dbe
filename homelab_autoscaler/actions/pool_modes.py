"""Limits what a command for a whole pool does to the mode of each machine. See docs/design/claims.md."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_autoscaler.actions.errors import MachineSkippedError
from homelab_autoscaler.slot.requests import Mode, Off, On, StoredRequests, why_paused
from homelab_autoscaler.slot.unreadable import why_unreadable

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.actions.base import Actor


def check_pool_may_set(actor: Actor, slot: Node, record: StoredRequests, mode: Mode) -> None:
    """Raise MachineSkippedError if only a user who names the machine may change it to this mode."""
    if problem := why_unreadable(slot, StoredRequests) or why_paused(slot):
        raise MachineSkippedError(f"skipped {slot.name}, because {problem}.")
    current = record.on or record.off
    if current is None or mode is (Mode.ON if record.on else Mode.OFF):
        return
    # Even if *off* was set for the pool, a boot can be harmful, for example during work on the rack.
    if not current.for_pool or mode is Mode.ON:
        raise MachineSkippedError(
            f"skipped {slot.name}, because it is {current.describe(actor.format_time)}. "
            f"To change that, run `homelab-autoscaler {mode} {slot.name}`."
        )


def pool_setting[T: (On, Off)](current: T | None, new: T) -> T:
    """Return what to store if a pool gets the mode `new`. A machine's own setting is at most extended."""
    if current is None or current.for_pool:
        return replace(new, for_pool=True)
    lasts_longer = current.until is None or (new.until is not None and current.until >= new.until)
    return current if lasts_longer else new
