"""A stand-in for the watcher's process, which needs neither root nor a network. Its decisions are the real ones."""

import math
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_autoscaler.connections.messages import HEARTBEAT_INTERVAL, REPORTS, TARGETS, Target, WatcherReport
from homelab_autoscaler.connections.targets import split_target_key
from homelab_autoscaler.connections.watcher.series import MAX_GAP
from homelab_autoscaler.runtime import MergePatch, NotFoundError
from homelab_simulation.lan import Presence, Segment

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_autoscaler.connections.messages import MachineReport
    from homelab_autoscaler.runtime import Client

NODE: Final = "always-on"
_WRITE_INTERVAL: Final = 1.0


class SimulatedWatcher:
    """Reads the operator's targets, and reports what happens in each machine's `Segment`.

    Args:
        client: The API client.
        presence: Given a machine's name, returns what the network sees of it now.

    Attributes:
        is_running: While this is false, only the clients and the machines are simulated.
    """

    def __init__(self, client: Client, presence: Callable[[str], Presence]) -> None:
        self.presence = presence
        self.is_running = True
        self._client = client
        self._segments: dict[str, Segment] = {}
        self._written: dict[str, MachineReport] = {}
        self._written_at = -math.inf

    def segment(self, machine: str) -> Segment:
        """Return the machine's segment, as of the last step."""
        return self._segments.setdefault(machine, Segment(machine))

    def step(self, now: float) -> float:
        """Catch up with the time, read the machines and the targets, and write the report if that is due.

        Return the time of the next step. Also step after a change of a machine, a client or the targets.
        """
        targets = self._read_targets() if self.is_running else {}
        keys = {split_target_key(key)[1]: key for key in targets}
        machines = {}
        for name in sorted({*keys, *self._segments}):
            segment = self.segment(name)
            segment.advance(now)
            segment.presence = self.presence(name)
            segment.set_target(targets[keys[name]] if name in keys else None)
            if segment.proxy:
                machines[keys[name]] = _with_names(segment.proxy.report(now), segment)
        if not self.is_running:
            self._written = {}
            return math.inf
        if now >= self._write_at(machines):
            self._write(machines, now)
        changes = (at for name, key in keys.items() for at in _change_times(self.segment(name), machines[key], now))
        return max(now + _WRITE_INTERVAL, min([self._write_at(machines), *changes]))

    def _read_targets(self) -> dict[str, Target]:
        try:
            data = self._client.get(ConfigMap, TARGETS, names.WATCHER_NAMESPACE).data
        except NotFoundError:
            return {}
        return {key: target for key, text in data.items() if (target := Target.parse(text))}

    def _write_at(self, machines: dict[str, MachineReport]) -> float:
        if machines != self._written:
            return self._written_at + _WRITE_INTERVAL
        return self._written_at + HEARTBEAT_INTERVAL if machines else math.inf

    def _write(self, machines: dict[str, MachineReport], now: float) -> None:
        text = WatcherReport(heartbeat=str(now), machines=machines).serialize()
        with suppress(NotFoundError):  # The operator has not created it yet.
            self._client.patch(ConfigMap, REPORTS, names.WATCHER_NAMESPACE, MergePatch({"data": {NODE: text}}))
            self._written, self._written_at = machines, now


def _with_names(report: MachineReport, segment: Segment) -> MachineReport:
    dns = {client.address: client.name for client in segment.clients}
    series = (entry.model_copy(update={"name": dns.get(str(entry.client), "")}) for entry in report.series)
    return report.model_copy(update={"series": tuple(series)})


def _change_times(segment: Segment, report: MachineReport, now: float) -> Iterator[float]:
    """Yield the times at which the report may change by itself. A step in each second would slow down long runs."""
    is_absent, is_down = segment.presence is Presence.ABSENT, segment.proxy and segment.proxy.target.is_down
    if is_absent and is_down and not segment.is_held:
        yield now
    if not is_absent and (is_down or report.mac is None):
        yield now
    reported = {(str(entry.client), entry.port) for entry in report.series}
    for key in reported:
        yield MAX_GAP + max(client.intercepted_at for client in segment.clients if client.key == key)
    if segment.is_held:
        yield from (client.due_at for client in segment.clients if client.key not in reported)
