"""Works out what requests each machine, and whether a user wants it off.

The inputs are the machines' power ledger and what users, sources and the operator did to the API objects. The records
that the operator keeps on a slot are never read, so a wrong record cannot hide a violation.
"""

import json
from abc import abstractmethod
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    Monitor,
    annotations,
    conditions,
    has_owner_now,
    is_by_operator,
    is_deleted_by_user,
    is_required_off,
    job_type,
    listed_sources,
    may_be_requested_by_user,
    parse_timestamp,
    reclaims,
    requests_machine,
    starts_deletion,
)
from harness.monitors.schedules import WindowTracker, is_on_demand_outside
from harness.monitors.user_requests import read_record
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_api.meta import parse_duration
from homelab_autoscaler.slot.freeze import Freeze

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_AUTOSCALER_REASONS: Final = frozenset({"NodeDeleted", "CancelledByDecreaseTargetSize"})
"""Tests act as Cluster Autoscaler by giving one of its reasons when they delete a claim."""


class GroundTruthMonitor(Monitor):
    """A monitor that follows the windows, the owners and the users' orders. Subclasses implement `check`."""

    def __init__(self) -> None:
        self._windows = WindowTracker()
        self._ordered_off: set[str] = set()
        self._had_owner: set[str] = set()

    @abstractmethod
    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        """Yield the violations caused by an entry. What this class follows does not include the entry yet."""

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        self._windows.all(entry.at, state)
        yield from self.check(entry, state)
        if isinstance(entry, PowerChange) and entry.power != "up":
            self._had_owner.discard(entry.machine)
        if not isinstance(entry, ObjectChange):
            return
        if entry.kind == "claim":
            self._on_claim(entry, state)
        elif entry.kind == "schedule":
            self._on_schedule(entry)
        elif entry.kind == "reclaim" and entry.created and entry.after["spec"].get("source") == "PowerButton":
            self._had_owner.add(entry.name)

    def _on_claim(self, entry: ObjectChange, state: ReplayState) -> None:
        claim = entry.after or entry.before or {}
        slot = claim["spec"]["slotRef"]["name"]
        if entry.before is None:
            self._ordered_off.discard(slot)
        elif requests_machine(entry.before) and starts_deletion(entry):
            is_by_user = annotations(claim).get(names.ANNOTATION_END_REASON) not in _AUTOSCALER_REASONS
            if is_required_off(slot, entry.at, state) if is_by_operator(entry, state) else is_by_user:
                self._ordered_off.add(slot)

    def _on_schedule(self, entry: ObjectChange) -> None:
        spec = (entry.after or entry.before or {})["spec"]
        if spec.get("killSwitch"):
            self._ordered_off.add((spec.get("slotRef") or {}).get("name", ""))

    def has_owner(self, slot: str, state: ReplayState) -> bool:
        """Return whether the machine has an owner, or was reclaimed for one in this boot. A schedule can be deleted."""
        return slot in self._had_owner or has_owner_now(slot, state)

    def is_power_off_ordered(self, slot: str, state: ReplayState) -> bool:
        """Return whether a user has ended the last claim: by deleting it, or with *off*, a test or the kill switch."""
        return slot in self._ordered_off or has_kill_switch(slot, state)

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
        ended = {"Manual", "Script", "Wake", *(("Schedule",) if window is None or window.open is False else ())}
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
        if has_kill_switch(slot, state) or reclaims(slot, state):
            return ""
        if is_shed(slot, state) or is_required_off(slot, at, state):
            return ""
        if state.user_requests[slot].waking(at):
            return "a user"
        if slot in self._ordered_off:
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


def is_forced_by_user(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether the slot has the setting of `off --force`."""
    off = read_record(state.objects.get(("slot", slot))).off
    return bool(off and off.forced_at and not off.is_over(at))


def is_forced_off(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether `--force`, a kill switch or a power cut forces the slot's shutdown."""
    return is_forced_by_user(slot, at, state) or has_kill_switch(slot, state) or ups_state(slot, state) == "Shedding"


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


def dependents_of(slot: str, state: ReplayState) -> list[str]:
    """Return the names of the slots that depend on a slot."""
    return [body["metadata"]["name"] for body in state.all("slot") if slot in body["spec"].get("dependsOn", ())]


def boot_window(slot: str, state: ReplayState) -> timedelta:
    """Return the time that the machine has for a boot, without the extension for a long startup Job."""
    limit = (group_of(slot, state) or {}).get("spec", {}).get("maxNodeProvisionTime")
    return timedelta(seconds=state.history.settings.boot_window(limit and parse_duration(limit)))


def idle_timeout(slot: str, state: ReplayState) -> timedelta:
    """Return the idle timeout of the slot's pool, which also has one without `wakeOnDemand`."""
    pool = (group_of(slot, state) or {}).get("spec", {})
    return parse_duration(pool.get("wakeOnDemand", {}).get("idleTimeout", "10m"))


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
