"""What a ScheduledMachine says of itself: phase, conditions, and what comes next. Pure; nothing reads it to decide.

The few instants among it that must outlast a manager are made elsewhere (`situation`) and only written down here.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import condition, merge_conditions
from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_RECLAIM_DISABLED,
    MachineCondition,
    MachinePhase,
    MachineReason,
    ScheduledMachineStatus,
)
from homelab_autoscaler.reclaim.comeback import held_by_hand
from homelab_autoscaler.reclaim.flip import how_back
from homelab_autoscaler.schedule.law import Step
from homelab_autoscaler.schedule.telling import local

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition, JsonObject
    from homelab_autoscaler.schedule.backend.base import Outcome
    from homelab_autoscaler.schedule.reading import Reading
    from homelab_autoscaler.schedule.situation import Situation

_REASONS: Final = {
    MachinePhase.PENDING: MachineReason.SCHEDULE_ACTIVE,
    MachinePhase.ACTIVE: MachineReason.MACHINE_CREATED,
    MachinePhase.SHUTTING_DOWN: MachineReason.GRACE_PERIOD_ACTIVE,
    MachinePhase.INACTIVE: MachineReason.SCHEDULE_INACTIVE,
    MachinePhase.DISABLED: MachineReason.SCHEDULE_DISABLED,
    MachinePhase.TERMINATED: MachineReason.KILL_SWITCH_ACTIVATED,
    MachinePhase.EMERGENCY_REMOVE: MachineReason.EMERGENCY_RECLAIM,
}
"""The word for a phase where nothing else says more: of the event that tells of it, and of `Ready`."""
_REMOVING: Final = frozenset({Step.REMOVE, Step.KILL, Step.END, Step.LEAVE})
_WHOLE: Final = {
    MachinePhase.TERMINATED: "the kill switch keeps the machine away: set spec.killSwitch to false to bring it back",
    MachinePhase.DISABLED: "the schedule is switched off: set spec.schedule.enabled to true to follow it",
}
"""Messages of phases in which there is no more to say."""


@dataclass(frozen=True, slots=True)
class Report:
    """A pass, told.

    Attributes:
        phase: the new phase.
        reason: of the event that tells of it.
        message: why, in a sentence.
        status: the whole status, as the API server is to have it.
    """

    phase: MachinePhase
    reason: MachineReason
    message: str
    status: JsonObject


def report(now_known: Situation, outcome: Outcome) -> Report:
    """The report of one pass, of what it knew and what came of it."""
    machine, time, seen, kept = now_known.machine, now_known.time, now_known.seen, now_known.kept
    phase = _phase(now_known, outcome)
    said = {entry.type: entry for entry in (*seen.conditions, *outcome.conditions)}
    # Why an open window brings no machine its backend may know better; a closed one is reason enough.
    of_backend = said.pop(MachineCondition.SCHEDULED, None)
    scheduled = of_backend if of_backend is not None and time.open else _scheduled(now_known)
    ready = said.get(MachineCondition.MACHINE_READY)
    message = _message(phase, now_known, outcome, scheduled.message, ready.message if ready is not None else "")
    reason = _reason(phase, now_known, outcome)
    changes = [_ready(phase, reason, ready, message), scheduled, _spec_valid(time), *said.values()]
    told = {entry.type for entry in changes}
    refs = outcome.refs or seen.refs
    status = ScheduledMachineStatus(
        phase=phase,
        message=message,
        in_schedule=time.in_window,
        next_activation=time.opens_at if time.followed else None,
        next_cleanup=kept.grace_ends_at or _closes_at(time),
        last_scheduled_time=seen.asked_at or machine.status.last_scheduled_time,
        shutdown_started_at=kept.shutdown_started_at,
        skip_until=kept.skip_until,
        node_ref=refs.node,
        provider_id=refs.provider_id,
        machine_ref=refs.machine,
        bootstrap_ref=refs.bootstrap,
        infrastructure_ref=refs.infrastructure,
        claim_ref=refs.claim,
        applied_node_taints=list(refs.taints),
        reclaim=outcome.reclaim or machine.status.reclaim,
        conditions=merge_conditions(
            [entry for entry in machine.status.conditions if entry.type in told], changes, now_known.now
        ),
        observed_generation=machine.metadata.generation,
    )
    return Report(phase, reason, message, status.to_replacement())


def _closes_at(time: Reading) -> datetime | None:
    return time.change.at if time.open and time.change is not None and not time.change.opens else None


def _phase(now_known: Situation, outcome: Outcome) -> MachinePhase:
    if outcome.failed:
        return MachinePhase.ERROR
    if now_known.row.step is Step.REST or (now_known.row.step is Step.HOLD and not now_known.time.open):
        return MachinePhase.INACTIVE if now_known.time.enabled else MachinePhase.DISABLED
    return now_known.row.phases[0]


def _reason(phase: MachinePhase, now_known: Situation, outcome: Outcome) -> MachineReason:
    if phase is not MachinePhase.ERROR:
        return MachineReason.DELETED if now_known.row.step is Step.REMOVE else _REASONS[phase]
    if outcome.reason is not None:
        return outcome.reason
    if now_known.row.step in _REMOVING:
        return MachineReason.MACHINE_DELETION_FAILED
    return MachineReason.INVALID_SPEC if now_known.time.blocking else MachineReason.MACHINE_CREATION_FAILED


def _scheduled(now_known: Situation) -> Condition:
    """Whether the schedule lets the machine serve now; its message is the column `Next`."""
    time = now_known.time
    said: tuple[bool | None, MachineReason, str]
    if time.kill_switch:
        said = (False, MachineReason.KILL_SWITCH, "never, while spec.killSwitch is on")
    elif not time.enabled and ANNOTATION_RECLAIM_DISABLED in now_known.machine.metadata.annotations:
        taken = now_known.machine.status.reclaim
        why = f" ({taken.reason})" if taken is not None and taken.reason else ""
        text = f"never: switched off by emergency reclaim{why}. To follow it again: {how_back(now_known.machine)}"
        said = (False, MachineReason.RECLAIM_DISABLED_SCHEDULE, text)
    elif not time.enabled:
        said = (False, MachineReason.SCHEDULE_DISABLED, "never, while spec.schedule.enabled is false")
    elif time.calendar is None:
        said = (None, MachineReason.INVALID_SPEC, "not known: the schedule cannot be read")
    elif time.in_window:
        said = _in_window(now_known)
    else:
        said = _outside(time)
    return condition(MachineCondition.SCHEDULED, *said)


def _outside(time: Reading) -> tuple[bool, MachineReason, str]:
    assert time.calendar is not None
    text = f"opens {local(time.opens_at, time.calendar.zone)}" if time.opens_at else "no window is ahead"
    if time.exception is None:
        return False, MachineReason.OUTSIDE_WINDOW, text
    why = f" ({time.exception.reason})" if time.exception.reason else ""
    return False, MachineReason.EXCEPTION_DAY, f"{text}, after a day off{why}"


def _in_window(now_known: Situation) -> tuple[bool, MachineReason, str]:
    time, step, skipped = now_known.time, now_known.row.step, now_known.kept.skip_until
    assert time.calendar is not None
    text = f"closes {local(time.change.at, time.calendar.zone)}" if time.change is not None else "open without an end"
    if skipped is not None and step is Step.WAIT:
        return False, MachineReason.ENDED_BY_HAND, f"again {local(skipped, time.calendar.zone)}: its claim was ended"
    if step is Step.HOLD:
        return False, MachineReason.HELD_BY_HAND, f"{text}; its owner has the machine"
    if step is Step.WAIT:
        return True, MachineReason.WAITING_FOR_CLAIMS, text
    return True, MachineReason.WINDOW_OPEN if time.override is None else MachineReason.OVERRIDDEN, text


def _spec_valid(time: Reading) -> Condition:
    if not time.faults:
        return condition(MachineCondition.SPEC_VALID, True, MachineReason.VALID)
    text = "; ".join(f"{fault.field}: {fault.text}" for fault in time.faults)
    return condition(MachineCondition.SPEC_VALID, False, MachineReason.INVALID_SPEC, text)


def _ready(phase: MachinePhase, reason: MachineReason, ready: Condition | None, message: str) -> Condition:
    """Ready: the machine serves, and should."""
    serves = phase is MachinePhase.ACTIVE and ready is not None and ready.status == "True"
    of_machine = ready is not None and phase in {MachinePhase.ACTIVE, MachinePhase.PENDING}
    return condition(MachineCondition.READY, serves, ready.reason if ready and of_machine else reason, message)


def _message(phase: MachinePhase, now_known: Situation, outcome: Outcome, scheduled: str, machine: str) -> str:
    """Why it is in its phase, in one sentence."""
    if phase is MachinePhase.DISABLED and held_by_hand(now_known.machine):
        phase = MachinePhase.INACTIVE  # Told alike: the advice to enable the schedule would not bring it back.
    if outcome.failed or phase in _WHOLE:
        return outcome.failed or _WHOLE[phase]
    time, ends = now_known.time, now_known.kept.grace_ends_at
    if phase is MachinePhase.ERROR:
        return time.blocking or machine
    if phase is MachinePhase.INACTIVE:
        return f"no machine is asked for: {scheduled}"
    if phase is MachinePhase.SHUTTING_DOWN:
        if now_known.in_grace and ends is not None and time.calendar is not None:
            return f"the machine leaves: work may end until {local(ends, time.calendar.zone)}; {machine}"
        return f"the machine leaves: {machine}"
    return f"{machine}; {scheduled}" if machine else scheduled
