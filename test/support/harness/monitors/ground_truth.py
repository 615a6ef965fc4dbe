"""Works out who powered each machine on, what requests it, and how its last claim ended.

The inputs are the machines' power ledger and what users, sources and the operator did to the API objects. The records
that the operator keeps on a slot are never read, so a wrong record cannot hide a violation.
"""

import json
from collections import defaultdict
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    Monitor,
    annotations,
    conditions,
    is_by_operator,
    is_committed,
    is_deleted_by_user,
    is_deleting,
    is_required_off,
    job_type,
    listed_sources,
    may_be_requested_by_user,
    parse_timestamp,
    phase,
    reclaims,
    requests_machine,
    starts_deletion,
)
from harness.monitors.schedules import WindowTracker, is_on_demand_outside
from harness.monitors.user_requests import read_record
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_autoscaler.slot.freeze import Freeze
from homelab_simulation.machines.machine import MANUAL_SENDER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_AUTOSCALER_REASONS: Final = frozenset({"NodeDeleted", "CancelledByDecreaseTargetSize"})
"""Tests act as Cluster Autoscaler by giving one of its reasons when they delete a claim."""


@dataclass
class MachineFacts:
    """What has happened to one machine.

    Attributes:
        powered_on_by_operator: A Job powered the machine on, or the cluster shows nothing to the contrary.
        operators_boot_id: A boot that the operator began or got back, and has not shut down. A resume keeps it.
        button_pressed: The machine's current run did not begin with a command from a Job.
        woken: A wake Job started it last. That begins a new run only if the boot ID changes.
        reclaimed_boot_id: The boot of a PowerButton reclaim, until a return or a Job's power-off.
        rebooted_while_idle: A machine with an owner got a new boot ID while its ready claim was idle.
        claimed_while_ready: The last claim found a Ready Node or an idle claim, and the last command was a person's.
        shutdown_sent: A Job sent `off` after the last `on` from a Job.
        had_owner: A ScheduledMachine that has since been deleted gave the machine an owner during this run.
        returned_at: When the owner returned the machine to its pool, if that applies to this run.
        power_off_ordered: A user deleted the last claim, or ended it with *off*, a power test or the kill switch.
        startup_at: When a Job last sent `on`, unless a boot has been seen or a Job has sent `off` since.
        was_used: The slot has had a claim or a reclaim.
        failed_startup: The last claim failed before it was ready.
    """

    powered_on_by_operator: bool = False
    operators_boot_id: str = ""
    button_pressed: bool = True
    woken: bool = False
    reclaimed_boot_id: str = ""
    rebooted_while_idle: bool = False
    claimed_while_ready: bool = False
    shutdown_sent: bool = False
    had_owner: bool = False
    returned_at: datetime | None = None
    power_off_ordered: bool = False
    startup_at: datetime | None = None
    was_used: bool = False
    failed_startup: bool = False


class GroundTruthMonitor(Monitor):
    """A monitor that keeps the `MachineFacts` of every machine up to date. Subclasses implement `check`."""

    def __init__(self) -> None:
        self.facts: dict[str, MachineFacts] = defaultdict(MachineFacts)
        self._windows = WindowTracker()

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        """Yield the violations caused by an entry. The facts do not include the entry yet."""
        raise NotImplementedError

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        self._windows.all(entry.at, state)
        yield from self.check(entry, state)
        if isinstance(entry, PowerCommand):
            self._on_command(entry, state)
        elif isinstance(entry, PowerChange):
            if entry.power == "off":
                facts = self.facts[entry.machine]
                facts.had_owner = False
        elif entry.kind == "node":
            self._on_node(entry, state)
        elif entry.kind == "slot":
            # *Off* ends an owner's boot only while the machine has a claim.
            is_claimed = any(map(requests_machine, state.claims(entry.name)))
            is_ended = is_claimed and is_required_off(entry.name, entry.at, state)
            self.facts[entry.name].powered_on_by_operator |= is_ended and state.is_on(entry.name)
        elif entry.kind == "claim":
            self._on_claim(entry, state)
        elif entry.kind == "schedule":
            self._on_schedule(entry, state)
        elif entry.kind == "reclaim":
            self._on_reclaim(entry, state)

    def _on_command(self, entry: PowerCommand, state: ReplayState) -> None:
        facts = self.facts[entry.machine]
        starts_machine = entry.command == "on" and entry.result == "accepted"
        if entry.sender != MANUAL_SENDER:
            facts.shutdown_sent = entry.command == "off"
            facts.startup_at = None if facts.shutdown_sent else entry.at
            if facts.shutdown_sent:
                facts.reclaimed_boot_id, facts.operators_boot_id, facts.rebooted_while_idle = "", "", False
            # A Node stays Ready for a while after a power-off, so it shows nothing about a machine that is booting.
            is_up = state.power.get(entry.machine) != "booting" and node_ready(entry.machine, state) == "True"
            is_visibly_on = entry.result == "unchanged" and is_up
            facts.powered_on_by_operator |= entry.command == "on" and not is_visibly_on
            # To the operator, a machine that goes down under a pending claim and comes back looks like a reboot.
            facts.woken = is_wake(entry, state) if starts_machine else facts.woken
            facts.button_pressed &= not starts_machine or facts.claimed_while_ready or facts.woken
        elif starts_machine:
            facts.button_pressed, facts.woken = True, False
            if (facts.powered_on_by_operator or facts.returned_at) and not facts.shutdown_sent:
                facts.operators_boot_id = _boot_id(node_of(entry.machine, state))
            # In the grace period of a return, this looks like a reboot.
            grace = timedelta(seconds=state.history.settings.return_grace)
            # To the operator, powering a claimed machine off and on looks like a reboot.
            is_claimed = any(is_committed(claim) for claim in state.claims(entry.machine))
            if facts.returned_at and (facts.shutdown_sent or (entry.at > facts.returned_at + grace and not is_claimed)):
                facts.returned_at = None
            if facts.shutdown_sent or not is_claimed:
                facts.power_off_ordered = facts.failed_startup = False
                # The first boot within one boot window of a startup is the operator's.
                window = timedelta(seconds=state.history.settings.boot_window(None, None))
                facts.powered_on_by_operator = facts.startup_at is not None and entry.at < facts.startup_at + window

    def _on_node(self, entry: ObjectChange, state: ReplayState) -> None:
        is_back = conditions(entry.after or {}).get("Ready") == "True" != conditions(entry.before or {}).get("Ready")
        for slot, facts in self.facts.items():
            if (node_of(slot, state) or {}).get("metadata", {}).get("name") != entry.name:
                continue
            facts.powered_on_by_operator |= is_back and "" != facts.operators_boot_id == _boot_id(entry.after)
            if is_new_boot_id(entry):
                facts.button_pressed, facts.woken = facts.button_pressed and not facts.woken, False
                facts.startup_at = None
                facts.rebooted_while_idle = self.has_owner(slot, state) and any(map(_is_idle, state.claims(slot)))
                self._remember_reclaimed_boot(slot, state)

    def _remember_reclaimed_boot(self, slot: str, state: ReplayState) -> None:
        if any(
            entry["spec"].get("source") == "PowerButton" and not is_deleting(entry) for entry in reclaims(slot, state)
        ):
            self.facts[slot].reclaimed_boot_id = _boot_id(node_of(slot, state))

    def runs_reclaimed_boot(self, slot: str, state: ReplayState) -> bool:
        """Return whether the owner's session may still be open, even if a Job has resumed the machine since."""
        return "" != self.facts[slot].reclaimed_boot_id == _boot_id(node_of(slot, state))

    def _on_claim(self, entry: ObjectChange, state: ReplayState) -> None:
        claim = entry.after or entry.before or {}
        slot = claim["spec"]["slotRef"]["name"]
        facts = self.facts[slot]
        # A person ends this absence. With no claim left, the cluster cannot tell that from a press of the button.
        facts.button_pressed |= state.is_hidden(slot, entry.at) and not any(map(requests_machine, state.claims(slot)))
        if entry.before is None:
            facts.was_used = True
            was_ready = node_ready(slot, state) == "True" or any(map(_is_idle, state.claims(slot)))
            facts.claimed_while_ready = was_ready and _is_last_command_manual(slot, state)
            facts.power_off_ordered = facts.failed_startup = False
        elif not requests_machine(entry.before):
            return
        elif starts_deletion(entry) and is_by_operator(entry, state) and is_required_off(slot, entry.at, state):
            facts.power_off_ordered = True
        elif starts_deletion(entry) and not is_by_operator(entry, state):
            facts.power_off_ordered |= annotations(claim).get(names.ANNOTATION_END_REASON) not in _AUTOSCALER_REASONS
        elif phase(claim) == "failed" and claim["status"].get("reason") not in {"Superseded", "EmergencyReclaim"}:
            facts.failed_startup = phase(entry.before) != "ready"

    def _on_schedule(self, entry: ObjectChange, state: ReplayState) -> None:
        spec = (entry.after or entry.before or {})["spec"]
        slot = (spec.get("slotRef") or {}).get("name", "")
        facts = self.facts[slot]
        if spec.get("killSwitch"):
            facts.power_off_ordered = True
        if entry.deleted and spec.get("killIfCommands") and state.is_on(slot):
            facts.had_owner = True

    def _on_reclaim(self, entry: ObjectChange, state: ReplayState) -> None:
        facts = self.facts[entry.name]
        facts.was_used = True
        self._remember_reclaimed_boot(entry.name, state)
        if starts_deletion(entry) and not is_by_operator(entry, state):
            facts.reclaimed_boot_id = ""
        if starts_deletion(entry) and entry.before is not None:
            ends_by_itself = entry.before["spec"].get("source") == "PowerButton" and is_by_operator(entry, state)
            if not ends_by_itself and state.is_on(entry.name):
                facts.returned_at, facts.shutdown_sent = entry.at, False

    def has_owner(self, slot: str, state: ReplayState) -> bool:
        """Return whether the slot or its schedule sets `killIfCommands`."""
        bodies = [state.objects.get(("slot", slot)), *schedules_of(slot, state)]
        return self.facts[slot].had_owner or any(body and body["spec"].get("killIfCommands") for body in bodies)

    def is_power_off_ordered(self, slot: str, state: ReplayState) -> bool:
        """Return whether a user wants the machine off, regardless of who powered it on and what requests it."""
        return self.facts[slot].power_off_ordered or has_kill_switch(slot, state)

    def is_outside_window(self, slot: str, at: datetime, state: ReplayState) -> bool:
        """Return whether the slot has a schedule that allows no claims now."""
        window = self._windows.for_slot(slot, at, state)
        if window is None or is_on_demand_outside(window, state):
            return False
        return window.open is False and not window.machine.deleting

    def why_claim_ended(self, claim: JsonObject, at: datetime, state: ReplayState) -> str:
        """Return why the claim should no longer power its machine on, or "" if it should."""
        slot = claim["spec"]["slotRef"]["name"]
        window, sources = self._windows.for_slot(slot, at, state), listed_sources(claim)
        if not requests_machine(claim):
            return "its claim has ended"
        if has_kill_switch(slot, state) or is_required_off(slot, at, state):
            return "the kill switch is on, or it is kept off"
        if may_be_requested_by_user(slot, at, state):
            return ""
        ended = {"Manual", "Script", *(("Schedule",) if window is None or window.open is False else ())}
        if sources <= ended and not self.window_requester(slot, at, state):
            return "its requests have ended"
        return "the slot's window has closed" if self.is_outside_window(slot, at, state) else ""

    def window_requester(self, slot: str, at: datetime, state: ReplayState) -> str:
        """Return the schedule whose open window requests the machine, or ""."""
        window = self._windows.for_slot(slot, at, state)
        keeps_on = window is not None and window.open and window.body["spec"].get("mode") != "OnDemand"
        return f"schedule {window.machine.name}" if keeps_on else ""

    def requester(self, slot: str, at: datetime, state: ReplayState) -> str:
        """Return what requires the machine to stay on, or "" if it may be powered off."""
        facts = self.facts[slot]
        if has_kill_switch(slot, state) or facts.failed_startup or reclaims(slot, state):
            return ""
        if is_shed(slot, state) or is_required_off(slot, at, state):
            return ""
        if state.user_requests[slot].waking(at):
            return "a user"
        if facts.power_off_ordered:
            return ""
        for claim in state.claims(slot):
            if not self.why_claim_ended(claim, at, state):
                return f"claim {claim['metadata']['name']}"
        # A user's deletion still applies if a second claim has ended before the machine went off.
        return "" if any(map(is_deleted_by_user, state.claims(slot))) else self.window_requester(slot, at, state)


def node_of(slot: str, state: ReplayState) -> JsonObject | None:
    """Return the Kubernetes Node of a slot, or None."""
    body = state.objects.get(("slot", slot))
    return state.objects.get(("node", body["spec"].get("kubernetesNodeName"))) if body else None


def node_ready(slot: str, state: ReplayState) -> str:
    """Return the status of the Ready condition of a slot's Node. A missing Node counts as Unknown.

    A standalone machine counts as Ready while it responds to its probe.
    """
    if state.is_standalone(slot):
        return "True" if state.last_probe(slot).is_up else "Unknown"
    return conditions(node_of(slot, state) or {}).get("Ready", "Unknown")


def group_of(slot: str, state: ReplayState) -> JsonObject | None:
    """Return the Group of a slot, or None."""
    labels = state.objects.get(("slot", slot), {}).get("metadata", {}).get("labels") or {}
    return state.objects.get(("group", labels.get(names.LABEL_GROUP, "")))


def is_frozen(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether the slot's pool has a freeze annotation that has not ended."""
    if (text := annotations(group_of(slot, state)).get(Freeze.annotation)) is None:
        return False
    until = parse_timestamp(json.loads(text).get("until") if text.startswith("{") else text)
    return until is None or at < until


def ups_state(slot: str, state: ReplayState) -> str:
    """Return the UPS state that the slot's pool reports, or "" if the pool has no UPS."""
    group = group_of(slot, state) or {}
    has_ups = "ups" in group.get("spec", {})
    return str(((group.get("status") or {}).get("ups") or {}).get("state", "")) if has_ups else ""


def is_shed(slot: str, state: ReplayState) -> bool:
    """Return whether the slot's pool was shed and has not resumed."""
    return ups_state(slot, state) in {"Shedding", "Recovering"}


def is_forced_off(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether `--force`, a kill switch or a power cut forces the slot's shutdown."""
    off = read_record(state.objects.get(("slot", slot))).off
    return (
        bool(off and off.forced_at and not off.is_over(at))
        or has_kill_switch(slot, state)
        or ups_state(slot, state) == "Shedding"
    )


def is_start_blocked_by_ups(slot: str, state: ReplayState) -> bool:
    """Return whether the slot's pool reports a UPS state in which no machine may start."""
    return ups_state(slot, state) == "OnBattery" or is_shed(slot, state)


def is_on_battery(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether the UPS itself reports that the slot's pool is on battery."""
    reports = [on_battery and since < at for since, on_battery in state.history.on_battery if since <= at]
    return "ups" in (group_of(slot, state) or {}).get("spec", {}) and reports[-1:] == [True]


def schedules_of(slot: str, state: ReplayState) -> list[JsonObject]:
    """Return the ScheduledMachines that name a slot."""
    return [body for body in state.all("schedule") if (body["spec"].get("slotRef") or {}).get("name") == slot]


def _is_last_command_manual(slot: str, state: ReplayState) -> bool:
    return [command.sender for command in state.commands if command.machine == slot][-1:] == [MANUAL_SENDER]


def is_wake(command: PowerCommand, state: ReplayState) -> bool:
    """Return whether a wake Job has sent the command."""
    return command.sender in state.known_jobs and job_type(state.known_jobs[command.sender]) == names.JOB_TYPE_WAKE


def has_kill_switch(slot: str, state: ReplayState) -> bool:
    return any(body["spec"].get("killSwitch") for body in schedules_of(slot, state))


def is_new_boot_id(change: ObjectChange) -> bool:
    """Return whether a Node reports a boot ID that it did not have before."""
    return _boot_id(change.after) not in {"", _boot_id(change.before)}


def _boot_id(node: JsonObject | None) -> str:
    return (node or {}).get("status", {}).get("nodeInfo", {}).get("bootID", "")


def _is_idle(claim: JsonObject) -> bool:
    conditions = claim["status"].get("conditions", ()) if phase(claim) == "ready" else ()
    return any((entry["type"], entry["status"]) == ("Idle", "True") for entry in conditions)
