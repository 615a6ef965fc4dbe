"""Derives the state of each Home Assistant device from the cluster's objects. A device is a machine or a pool."""

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import DisplayStatus, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.slot.requests import Mode, current_mode
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.operator import OperatorStatus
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
ON: Final = "ON"
OFF: Final = "OFF"
PRESS: Final = "PRESS"
"""What a button sends by default."""
_IS_RUNNING: Final[dict[str | None, bool]] = {
    DisplayStatus.OFF: False,
    DisplayStatus.STARTING: True,
    DisplayStatus.ON: True,
    DisplayStatus.STOPPING: True,
}
"""Used while the power state is not observed, so that automations see no unknown state in a normal power cycle."""


class Control(StrEnum):
    """An entity that sends commands. The installation decides which ones exist."""

    MODE = "mode"
    WAKE = "wake"
    WAKE_FOR = "wake-for"
    RECLAIM = "reclaim"
    FREEZE = "freeze"


@dataclass(frozen=True, slots=True)
class HomeAssistantDevice:
    """A machine or a pool.

    Attributes:
        target: The machine's slot, or the pool's Group.
        sensors: The value of each sensor, or None if it is unknown.
        controls: The state of each control that the device has. That of a button is empty.
        offers_off: Whether the bridge may set and replace the mode off.
        requests: All requests for a machine, including those that are overruled.
        delays: What delays the machine's power-off.
    """

    target: Node | Group
    sensors: Mapping[str, str | float | None]
    controls: Mapping[Control, str]
    offers_off: bool = False
    requests: Sequence[RequestReport] = ()
    delays: Sequence[Line] = ()

    @property
    def id(self) -> str:
        """A name for topics, which may not contain dots. Kubernetes names have no underscores, so it is unique."""
        kind = "machine" if isinstance(self.target, Node) else "pool"
        return f"{kind}_{self.target.namespace}_{self.target.name.replace('.', '_')}"

    def mode_options(self, current: str) -> tuple[Mode, ...]:
        """Return the modes that a user can select. Home Assistant requires the current mode to be one of them."""
        if self.offers_off:
            return tuple(Mode)
        return (Mode.OFF,) if current == Mode.OFF else (Mode.ON, Mode.AUTO)


class DeviceReader:
    """Builds the devices from snapshots. Not thread-safe.

    Args:
        settings: The operator's settings.
        controls: The controls that the installation offers.
        offers_off: Whether the bridge may set and replace the mode off.
    """

    def __init__(self, settings: Settings, controls: Collection[Control], *, offers_off: bool = False) -> None:
        self._reporter = PoolReporter(settings, ScheduleStateCache())
        self._controls = controls
        self._offers_off = offers_off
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
        slot, operator = machine.slot, machine.source.operator
        mode, until = current_mode(slot, machine.at)
        is_current = not operator.are_statuses_outdated
        # "Wake for" always shows 0, because a scene skips an entity that already has the requested value.
        controls = {Control.MODE: mode.value, Control.WAKE: "", Control.WAKE_FOR: "0"}
        if is_reclaimable(slot, machine.schedules):
            controls[Control.RECLAIM] = ON if machine.reclaim and not machine.reclaim.deleting else OFF
        sensors = {
            "running": _is_running(machine, report) if report else None,
            "status": report.status if report and is_current else None,
            "reason": sanitize_message(operator.warning or report.message, MAX_STATE_LENGTH) if report else None,
            "mode_until": format_time(until) if until else None,
            "operator": False if operator.is_down else operator is OperatorStatus.RUNNING or None,
            "requests": sum(not request.overruled_by for request in slot.status.requests),
            "power": report.energy.watts if report else None,
            "energy": self._highest_total(slot, report.energy.kwh_total if report else None),
        }
        delays = delay_lines(slot) if is_current else ()
        return HomeAssistantDevice(
            slot, sensors, self._offered(controls), self._offers_off, request_reports(slot), delays
        )

    def _pool(self, group: Group, report: GroupReport, now: datetime) -> HomeAssistantDevice:
        freeze = find_user_freeze(group, now)
        sensors = {
            "machines_on": report.counts.on,
            "power": report.energy.watts,
            "frozen_until": format_time(freeze.until) if freeze and freeze.until else None,
        }
        return HomeAssistantDevice(group, sensors, self._offered({Control.FREEZE: ON if freeze else OFF}))

    def _offered(self, controls: Mapping[Control, str]) -> dict[Control, str]:
        return {control: state for control, state in controls.items() if control in self._controls}

    def _highest_total(self, slot: Node, kwh: float | None) -> float | None:
        """Keep the total from decreasing, which Home Assistant may count as a new meter.

        The total includes the time since the last status update, so a delayed watch makes it too high for a while.
        """
        if kwh is not None:
            self._kwh_by_slot_uid[slot.uid] = max(round(kwh, 3), self._kwh_by_slot_uid.get(slot.uid, 0.0))
        return self._kwh_by_slot_uid.get(slot.uid)


def _is_running(machine: MachineObjects, report: MachineReport) -> bool | None:
    if machine.source.operator.are_statuses_outdated:
        return None if machine.slot.spec.probe else report.on  # Only the operator probes a standalone machine.
    return _IS_RUNNING.get(report.status) if report.on is None else report.on


def find_user_freeze(group: Group, now: datetime) -> Freeze | None:
    """Return the active freeze that a user has set, or None."""
    freeze = Freeze.read(group)
    return freeze if freeze is not None and freeze.is_active(now) else None
