"""Derives the state of each Home Assistant device from the cluster's objects. A device is a machine or a pool."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from math import ceil
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import DisplayStatus, Group, Node, NodeClaim, NodeReclaim, SlotCondition
from homelab_autoscaler.actions.modes import MAX_DURATION
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.slot.requests import Off, StoredRequests, find_keep_off
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.pool import PoolReporter
from homelab_autoscaler.views.requests import delay_lines, request_reports

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.machine import MachineObjects
    from homelab_autoscaler.views.models import GroupReport, Line, MachineReport, RequestReport
    from homelab_autoscaler.views.snapshot import PoolSnapshot

WATCHED_KINDS: Final = (Node, Group, NodeClaim, NodeReclaim, ScheduledMachine)
"""The bridge watches these kinds and the Kubernetes nodes. It does not need, and cannot read, pods and Jobs."""
MAX_STATE_LENGTH: Final = 255
"""Home Assistant ignores a longer state."""
MAX_KEEP_OFF_HOURS: Final = MAX_DURATION // timedelta(hours=1)


class Switch(StrEnum):
    """A switch that an installation can offer."""

    KEEP_ON = "keep-on"
    KEEP_OFF = "keep-off"
    RECLAIM = "reclaim"
    FREEZE = "freeze"


@dataclass(frozen=True, slots=True)
class HomeAssistantDevice:
    """A machine or a pool.

    Attributes:
        target: The machine's slot, or the pool's Group.
        sensors: The value of each sensor, or None if it is unknown.
        switches: The position of each switch that the device has.
        keep_off_hours: For how many more hours the machine is kept off, rounded up. None if there is no end.
        requests: All requests for a machine, including those that are overruled.
        delays: What delays the machine's power-off.
    """

    target: Node | Group
    sensors: Mapping[str, str | float | None]
    switches: Mapping[Switch, bool]
    keep_off_hours: int | None = 0
    requests: Sequence[RequestReport] = ()
    delays: Sequence[Line] = ()

    @property
    def id(self) -> str:
        """A name for topics, which may not contain dots. Kubernetes names have no underscores, so it is unique."""
        kind = "machine" if isinstance(self.target, Node) else "pool"
        return f"{kind}_{self.target.namespace}_{self.target.name.replace('.', '_')}"


class DeviceReader:
    """Builds the devices from snapshots. Not thread-safe.

    Args:
        settings: The operator's settings.
        switches: The switches that the installation offers.
    """

    def __init__(self, settings: Settings, switches: Collection[Switch]) -> None:
        self._reporter = PoolReporter(settings, ScheduleStateCache())
        self._switches = switches
        self._kwh_by_slot_uid: dict[str, float] = {}

    def read(self, snapshot: PoolSnapshot) -> dict[str, HomeAssistantDevice]:
        """Return the device of each slot and Group, by ID."""
        report = self._reporter.report(snapshot)
        pools = {(pool.namespace, pool.name): pool for pool in report.groups}
        machines = {f"{machine.namespace}/{machine.name}": machine for machine in report.machines}
        devices = [self._pool(group, pools[group.namespace, group.name], snapshot.at) for group in snapshot.groups]
        devices += [self._machine(machine, machines.get(machine.key)) for machine in group_by_slot(snapshot)]
        for uid in self._kwh_by_slot_uid.keys() - {slot.uid for slot in snapshot.slots}:
            del self._kwh_by_slot_uid[uid]
        return {device.id: device for device in devices}

    def _machine(self, machine: MachineObjects, report: MachineReport | None) -> HomeAssistantDevice:
        """Return a machine's device. `report` is None after an unexpected error, which must not remove the device."""
        slot = machine.slot
        keep_off = find_keep_off(slot, machine.at)
        switches = {Switch.KEEP_ON: is_kept_on(slot, machine.at), Switch.KEEP_OFF: keep_off is not None}
        if is_reclaimable(slot, machine.schedules):
            switches[Switch.RECLAIM] = machine.reclaim is not None and not machine.reclaim.deleting
        sensors = {
            "running": _is_running(report) if report else None,
            "status": report.status if report else None,
            "reason": sanitize_message(report.message, MAX_STATE_LENGTH) if report else None,
            "requests": sum(not request.overruled_by for request in slot.status.requests),
            "power": report.energy.watts if report else None,
            "energy": self._highest_total(slot, report.energy.kwh_total if report else None),
        }
        hours = _hours_left(keep_off, machine.at)
        return HomeAssistantDevice(
            slot, sensors, self._offered(switches), hours, request_reports(slot), delay_lines(slot)
        )

    def _pool(self, group: Group, report: GroupReport, now: datetime) -> HomeAssistantDevice:
        freeze = find_user_freeze(group, now)
        sensors = {
            "machines_on": report.counts.on,
            "power": report.energy.watts,
            "frozen_until": format_time(freeze.until) if freeze and freeze.until else None,
        }
        return HomeAssistantDevice(group, sensors, self._offered({Switch.FREEZE: freeze is not None}))

    def _offered(self, switches: Mapping[Switch, bool]) -> dict[Switch, bool]:
        return {switch: is_on for switch, is_on in switches.items() if switch in self._switches}

    def _highest_total(self, slot: Node, kwh: float | None) -> float | None:
        """Keep the total from decreasing, which Home Assistant may count as a new meter.

        The total includes the time since the last status update, so a delayed watch makes it too high for a while.
        """
        if kwh is not None:
            self._kwh_by_slot_uid[slot.uid] = max(round(kwh, 3), self._kwh_by_slot_uid.get(slot.uid, 0.0))
        return self._kwh_by_slot_uid.get(slot.uid)


def _is_running(report: MachineReport) -> bool | None:
    """Count a boot and a shutdown as running, so that automations see no unknown state in a normal power cycle."""
    if report.on is not None or any(problem.condition == SlotCondition.POWER_UNKNOWN for problem in report.problems):
        return report.on
    if report.status in {DisplayStatus.STARTING, DisplayStatus.ON, DisplayStatus.STOPPING}:
        return True
    return False if report.status == DisplayStatus.OFF else None


def _hours_left(keep_off: Off | None, now: datetime) -> int | None:
    if keep_off is None:
        return 0
    hours = ceil((keep_off.until - now) / timedelta(hours=1)) if keep_off.until else None
    return hours if hours is not None and hours <= MAX_KEEP_OFF_HOURS else None


def is_kept_on(slot: Node, now: datetime) -> bool:
    """Return whether the user's setting is *on*, even if something overrules it."""
    on = StoredRequests.read(slot).on
    return on is not None and not on.is_over(now)


def find_user_freeze(group: Group, now: datetime) -> Freeze | None:
    """Return the active freeze that a user has set, or None."""
    freeze = Freeze.read(group)
    return freeze if freeze is not None and freeze.is_active(now) else None
