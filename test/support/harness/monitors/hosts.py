"""The monitor for machines that depend on others."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import DETECTION_TIME, Monitor, comes_up_at
from harness.monitors.ground_truth import is_forced_off
from harness.record import PowerChange, PowerCommand
from homelab_simulation.machines.machine import MANUAL_SENDER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry

_SILENT_DEPENDENT_TIME: Final = timedelta(minutes=7)


class HostOutlastsDependents(Monitor):
    """A Job powers a machine on only while its hosts are up. No Job powers a host off until that machine is off.

    The operator needs some time to notice that a host has gone down. A guest needs its host whenever it runs. A
    physical machine needs it only over the network, so once unplugged, it counts only for the time of a reboot.
    """

    guarantee = "S21"

    def __init__(self) -> None:
        self._started_by_job: dict[str, bool] = {}
        self._up: set[str] = set()
        self._noticed_at: dict[str, datetime] = {}

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerChange) and entry.power == "up":
            self._up.add(entry.machine)
        elif isinstance(entry, PowerChange) and entry.machine in self._up:
            self._up.remove(entry.machine)
            self._noticed_at[entry.machine] = entry.at + DETECTION_TIME
        if not isinstance(entry, PowerCommand):
            return
        if (entry.command, entry.result) == ("on", "accepted"):
            self._started_by_job[entry.machine] = entry.sender != MANUAL_SENDER
        if entry.sender == MANUAL_SENDER:
            return
        if entry.command == "on":
            for host in state.slot_spec(entry.machine).get("dependsOn", ()):
                is_known_down = host not in self._up and entry.at >= self._noticed_at.get(host, entry.at)
                if is_known_down and not comes_up_at(host, entry.at, state):
                    yield f"{entry.sender} powered {entry.machine} on although its host {host} is not up"
            return
        for dependent, by_job in self._started_by_job.items():
            hidden_since = (
                entry.at if is_forced_off(entry.machine, entry.at, state) else entry.at - _SILENT_DEPENDENT_TIME
            )
            is_guest = "proxmox" in state.slot_spec(dependent).get("power", {})
            is_unplugged = all(state.is_hidden(dependent, at, at) for at in (hidden_since, entry.at))
            is_running = by_job and state.is_on(dependent) and (is_guest or not is_unplugged)
            if is_running and entry.machine in state.slot_spec(dependent).get("dependsOn", ()):
                yield f"{entry.sender} powered {entry.machine} off although {dependent} is on and depends on it"
