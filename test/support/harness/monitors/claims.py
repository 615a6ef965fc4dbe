"""Monitors for the phase transitions, deadlines and deletion of claims."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    ACTIVE_PHASES,
    Monitor,
    conditions,
    ended_by_reclaim,
    has_check,
    is_committed,
    is_deleting,
    parse_timestamp,
    phase,
    reclaims,
    requests_machine,
)
from harness.monitors.ground_truth import GroundTruthMonitor, boot_window, node_ready
from harness.monitors.power import is_abandoned, is_deleted
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_simulation.machines.machine import MANUAL_SENDER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_VALID_TRANSITIONS: Final = {
    "": {"booting", "ready", "completed", "failed", "pending"},
    "pending": {"booting", "ready", "completed", "failed"},
    "booting": {"ready", "completed", "failed"},
    "ready": {"completed", "failed"},
    "failed": set(),
    "completed": set(),
}
_SLACK: Final = 5.0
"""Seconds of tolerance for a busy test machine."""


class CompletedWhenOff(GroundTruthMonitor):
    """A claim completes or loses its finalizer only when its machine is off or does not respond.

    A released claim first waits for the boot that a Job has begun, for one boot window. An ended claim may instead hand
    its machine over to an active claim. A claim may also end while the machine stays on: for a person who has powered
    it on again, or because it has no activity check and is standalone or has an owner. The claims of a deleted slot
    end at once.
    """

    guarantee = "S3"

    def __init__(self) -> None:
        super().__init__()
        self._started_at: dict[str, datetime] = {}
        self._acknowledged_at: dict[str, datetime] = {}
        self._restarted_manually: set[str] = set()

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerCommand):
            self._on_command(entry)
        elif isinstance(entry, PowerChange):
            if entry.power == "off":
                self._started_at.pop(entry.machine, None)
            elif entry.power == "booting" and entry.machine not in self._started_at:
                self._restarted_manually.add(entry.machine)  # A reboot has no command.
        elif entry.kind == "claim" and is_committed(entry.before):
            yield from self._check_release(entry, state)
            if entry.after and phase(entry.before) == "booting" and phase(entry.after) == "failed":
                self._started_at.pop(entry.after["spec"]["slotRef"]["name"], None)  # No claim awaits a failed boot.
        for slot in list(self._started_at):
            if state.power.get(slot) == "up" and node_ready(slot, state) == "True":
                del self._started_at[slot]

    def _on_command(self, entry: PowerCommand) -> None:
        if entry.command == "off":
            self._started_at.pop(entry.machine, None)
            if entry.result in {"accepted", "unchanged"}:
                self._acknowledged_at[entry.machine] = entry.at
        elif entry.result == "accepted":
            self._acknowledged_at.pop(entry.machine, None)
            if entry.sender == MANUAL_SENDER:
                self._restarted_manually.add(entry.machine)
            else:
                self._restarted_manually.discard(entry.machine)
                self._started_at[entry.machine] = entry.at

    def _check_release(self, entry: ObjectChange, state: ReplayState) -> Iterator[str]:
        before, after = entry.before, entry.after
        assert before is not None
        completes = after is not None and phase(after) == "completed" and phase(before) != "completed"
        if not completes and is_committed(after):
            return
        claim = after or before
        slot = claim["spec"]["slotRef"]["name"]
        successors = [other for other in state.claims(slot) if is_committed(other) and phase(other) in ACTIVE_PHASES]
        handed_over = bool(successors) and phase(claim) in {"failed", "completed"} and not completes
        is_given_up = is_deleted(slot, state) or is_abandoned(state.objects.get(("slot", slot)), claim)
        if handed_over or ended_by_reclaim(claim) or is_given_up or self._may_stay_on(slot, state):
            return
        change = "completed" if completes else "lost its finalizer"
        if phase(claim) != "failed" and self._awaits_boot(claim, entry.at, state):
            yield f"claim {entry.name} {change} during the boot of machine {slot}"
        elif state.is_on(slot) and self._responds(slot, entry.at, state):
            yield f"claim {entry.name} {change} while machine {slot} is {state.power[slot]}"

    def _may_stay_on(self, slot: str, state: ReplayState) -> bool:
        is_left_on = (state.is_standalone(slot) or self.has_owner(slot, state)) and not has_check(slot, state)
        return is_left_on or slot in self._restarted_manually

    def _awaits_boot(self, claim: JsonObject, at: datetime, state: ReplayState) -> bool:
        """The boot window begins with the Job, which can be long before its command."""
        slot = claim["spec"]["slotRef"]["name"]
        if slot not in self._started_at:
            return False
        began_at = parse_timestamp(claim["status"].get("powerRequestedAt")) or self._started_at[slot]
        return at < min(began_at, self._started_at[slot]) + boot_window(slot, state) - timedelta(seconds=_SLACK)

    def _responds(self, slot: str, at: datetime, state: ReplayState) -> bool:
        """A Node stays Ready for a while after its machine has acknowledged a power-off."""
        acknowledged_at = self._acknowledged_at.get(slot)
        is_going_off = acknowledged_at is not None and at <= acknowledged_at + timedelta(seconds=_SLACK)
        return node_ready(slot, state) != "Unknown" and not (is_going_off and state.power[slot] != "up")


class ValidPhaseTransitions(Monitor):
    """Claims make only valid phase transitions, terminal phases are final, and only the operator changes phases."""

    guarantee = "S5"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "claim" or entry.before is None or entry.after is None:
            return
        old_phase, new_phase = phase(entry.before), phase(entry.after)
        if old_phase == new_phase:
            return
        if new_phase not in _VALID_TRANSITIONS.get(old_phase, set()):
            yield f"claim {entry.name} moved from {old_phase or 'pending'} to {new_phase or 'nothing'}"
        if not state.author(entry):
            yield f"another client moved claim {entry.name} to {new_phase}"


class ReadyOnlyAfterBoot(Monitor):
    """After a power-on command, a claim does not become ready before the machine has booted."""

    guarantee = "S19"

    def __init__(self) -> None:
        self._booting: set[str] = set()
        self._early: dict[str, ObjectChange] = {}

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerCommand):
            if (entry.command, entry.result) == ("on", "accepted") and not state.is_on(entry.machine):
                self._booting.add(entry.machine)
        elif isinstance(entry, PowerChange):
            if entry.power == "up":
                self._booting.discard(entry.machine)
                # Of the entries with the same time, power changes come last.
                if (early := self._early.pop(entry.machine, None)) and early.at < entry.at:
                    yield f"claim {early.name} became ready before its machine had booted"
        elif entry.kind == "claim" and entry.before and entry.after:
            is_passing_gate = (phase(entry.before), phase(entry.after)) == ("booting", "ready")
            if is_passing_gate and (slot := entry.after["spec"]["slotRef"]["name"]) in self._booting:
                self._early.setdefault(slot, entry)

    def end(self, state: ReplayState) -> Iterator[str]:
        del state
        yield from (f"claim {early.name} became ready, and its machine never booted" for early in self._early.values())


class ReadyOrEndedInTime(Monitor):
    """Every claim is ready or terminal by its deadline plus one resync."""

    guarantee = "L2"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "claim" or entry.before is None:
            return
        if (
            self._is_overdue(entry.before, entry.at, state)
            and entry.after is not None
            and not _is_starting(entry.after)
        ):
            yield f"claim {entry.name} was {phase(entry.before) or 'pending'} past its deadline"

    def end(self, state: ReplayState) -> Iterator[str]:
        assert state.history.ended_at is not None
        for claim in state.all("claim"):
            if self._is_overdue(claim, state.history.ended_at, state):
                yield f"claim {claim['metadata']['name']} is {phase(claim) or 'pending'} past its deadline"

    def _is_overdue(self, claim: JsonObject, at: datetime, state: ReplayState) -> bool:
        deadline = parse_timestamp(claim["spec"].get("deadlineAt"))
        grace = timedelta(seconds=state.history.settings.idle_resync + _SLACK)
        return deadline is not None and _is_starting(claim) and at > deadline + grace


def _is_starting(claim: JsonObject) -> bool:
    """Return whether the claim still requests its machine and is not ready yet."""
    return requests_machine(claim) and phase(claim) != "ready"


class DeletionsComplete(Monitor):
    """A deleted object disappears or reports the NeedsHuman condition.

    A claim that ended because of a reclaim may stay until the machine is returned. Any claim may stay while its
    slot reports that the machine powers on by itself, which pauses its shutdown.
    """

    guarantee = "L3"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        del entry, state
        return iter(())

    def end(self, state: ReplayState) -> Iterator[str]:
        for (kind, name), body in state.objects.items():
            if kind not in {"claim", "slot", "group", "schedule", "reclaim", "job", "node"} or not is_deleting(body):
                continue
            slot = body["spec"]["slotRef"]["name"] if kind == "claim" else ""
            reclaimed = slot and ended_by_reclaim(body) and reclaims(slot, state)
            is_paused = conditions(state.objects.get(("slot", slot)) or {}).get("PowersOnByItself") == "True"
            if conditions(body).get("NeedsHuman") != "True" and not (reclaimed or is_paused):
                yield f"{kind} {name} is stuck in deletion without a NeedsHuman condition"
