"""The reports of the watchers that are running."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_autoscaler.connections.messages import HEARTBEAT_TIMEOUT, WatcherReport

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.connections.messages import MachineReport, Target


@dataclass(frozen=True, slots=True)
class _Entry:
    text: str
    report: WatcherReport | None
    expires_at: float


class WatcherReports:
    """Parses each report once, and remembers when it changed. The watcher's own clock is not trusted."""

    def __init__(self) -> None:
        self._by_node: dict[str, _Entry] = {}

    def update(self, data: Mapping[str, str], now: float) -> list[str]:
        """Take the ConfigMap's data at a monotonic time. Return the nodes whose watchers have stopped reporting."""
        entries = {}
        for node, text in data.items():
            entry = self._by_node.get(node)
            if entry is None or entry.text != text:
                entry = _Entry(text, WatcherReport.parse(text), now + HEARTBEAT_TIMEOUT)
            entries[node] = entry
        self._by_node = entries
        return [node for node, entry in entries.items() if now >= entry.expires_at]

    @property
    def expires_at(self) -> float | None:
        """When the next watcher counts as stopped, or None if there is no watcher."""
        return min((entry.expires_at for entry in self._by_node.values()), default=None)

    @property
    def is_empty(self) -> bool:
        """Whether no watcher has a valid report."""
        return not any(entry.report for entry in self._by_node.values())

    def find(self, key: str, target: Target) -> tuple[str, MachineReport] | None:
        """Return a watcher's node and its report about the target. Prefer the watcher that has seen connections."""
        reports = (
            (node, entry.report.machines.get(key)) for node, entry in sorted(self._by_node.items()) if entry.report
        )
        current = [(node, report) for node, report in reports if report and report.address == target.address]
        return max(current, key=lambda found: _rank(found[1]), default=None)


def _rank(report: MachineReport) -> tuple[bool, ...]:
    return bool(report.series), report.has_taken_address, report.problem is None
