"""A slot in one line: what it does, for whom, and why. Made from reports; nothing acts on it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, SlotCondition, SlotPhase
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.claim.slot_lock import read_lock
from homelab_autoscaler.facts.machine import Machine, machines
from homelab_autoscaler.lifecycle import words
from homelab_autoscaler.phase import unusable
from homelab_autoscaler.schedule.of_slot import SlotHours
from homelab_autoscaler.schedule.reading import Readings

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.facts.snapshot import Snapshot

_BLOCKING = (
    SlotCondition.UNKNOWN_GROUP,
    SlotCondition.INVALID_SLOT,
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.EXHAUSTED,
    SlotCondition.PROTECTED,
    SlotCondition.WRONG_MACHINE,
    SlotCondition.LOCKED,
    SlotCondition.WAITING,
)
"""Conditions that explain why a slot makes no progress, most important first."""


@dataclass(frozen=True, slots=True)
class SlotView:
    """A row of the table.

    Attributes:
        power: what is known of the machine, in the words of `lifecycle.words`; "" of a slot that was not looked at.
        claim: name of the live claim that owns the slot, "" if there is none.
        withdrawn: that claim is being withdrawn.
        since: when the phase last changed, None if never reported.
        why: the reason for the present phase, or what it waits for, in words.
    """

    slot: str
    group: str
    phase: str
    power: str
    claim: str
    withdrawn: bool
    since: datetime | None
    why: str


def slot_views(snapshot: Snapshot) -> list[SlotView]:
    """One row per slot, by group and name."""
    hours = SlotHours(Readings())
    return [slot_view(machine, hours) for machine in machines(snapshot)]


def slot_view(machine: Machine, hours: SlotHours) -> SlotView:
    """The row of one slot."""
    slot, claim = machine.slot, machine.claim
    return SlotView(
        slot=slot.name,
        group=slot.group,
        phase=slot.status.phase or "",
        power=_power(machine),
        claim=claim.name if claim else "",
        withdrawn=claim is not None and claim.marked,
        since=slot.status.last_transition_time,
        why=_trouble(slot, claim) or _why(machine, hours),
    )


def _power(machine: Machine) -> str:
    if machine.slot.status.phase is None:
        return ""
    if not machine.knows(CoreNode):
        return words.Known.UNKNOWN
    unclaimed = machine.claim is None if machine.knows(NodeClaim) else not machine.slot.status.claim
    return words.of_node(machine.node, switched_off=unclaimed and words.switched_off(machine.slot))


def _why(machine: Machine, hours: SlotHours) -> str:  # noqa: PLR0911 - one per phase
    match machine.slot.status.phase:
        case None:
            return "not looked at yet: does a manager run?"
        case SlotPhase.OFF:
            return _why_off(machine, hours)
        case SlotPhase.PENDING:
            return _asked(machine)
        case SlotPhase.BOOTING:
            return _at_work(machine) or _why_booting(machine)
        case SlotPhase.READY:
            return _asked(machine) if machine.guests is None else f"{_asked(machine)}, {_pods(machine.guests)}"
        case SlotPhase.DRAINING:
            return _at_work(machine) or _why_draining(machine)
        case SlotPhase.RECLAIMED:
            return "in its owner's hands"


def _trouble(slot: Node, claim: NodeClaim | None) -> str:
    conditions = SlotCondition.abnormal([*slot.status.conditions, *(claim.status.conditions if claim else ())])
    for kind in _BLOCKING:
        found = next((entry for entry in conditions if entry.type == kind), None)
        if found is not None:
            return f"{kind}: {found.message or found.reason}"
    return ""


def _why_off(machine: Machine, hours: SlotHours) -> str:
    slot = machine.slot
    if slot.spec.paused:
        return "paused: no claims are offered"
    closed = hours.closed(machine.schedules, machine.at)
    if closed is not None:
        return f"not offered: {closed.text}"
    lock = read_lock(slot)
    if lock is not None:
        return f"offered last: locked for {lock.described()}"
    last = slot.status.last_claim
    if last is None:
        # The slot takes note of a claim's end a moment after it.
        return "never used" if all(claim.wants_machine for claim in machine.claims) else "its claim is over"
    return f"last claim {last.phase}{f' ({last.reason})' if last.reason else ''}"


def _at_work(machine: Machine) -> str:
    job = next((job for job in machine.jobs if not job.finished), None)
    if job is None:
        return ""
    return f"{job_type(job)} Job {'waits for its release' if job.suspended else 'runs'}"


def _why_booting(machine: Machine) -> str:
    if not machine.knows(CoreNode, Group):
        return "whether its node is usable was not read"
    taints = machine.group.spec.node_readiness_taints if machine.group else ()
    return unusable(machine.node, taints) or "the node is usable; the claim is about to be ready"


def _why_draining(machine: Machine) -> str:
    if machine.guests is None:
        return "nobody wants it; it is being emptied and switched off"
    if machine.guests:
        return f"nobody wants it; {_pods(machine.guests)} to leave"
    return "nobody wants it; waits until the machine is surely off"


def _asked(machine: Machine) -> str:
    return f"asked for by {_asker(machine.claim)}" if machine.knows(NodeClaim) else "who asked for it was not read"


def _asker(claim: NodeClaim | None) -> str:
    if claim is None:
        return "nobody any more"
    until = claim.spec.expires_at
    return {
        Call.INCREASE_SIZE: "the autoscaler",
        Call.MANUAL: f"hand until {until:%a %d %b %H:%M} UTC" if until else "hand",
        Call.SCHEDULE: "a schedule",
        Call.ADOPT: "adoption (it was on)",
    }[claim.spec.call]


def _pods(number: int) -> str:
    return f"{number} pod{'' if number == 1 else 's'}"
