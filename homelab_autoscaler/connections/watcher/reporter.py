"""Writes the watcher's report to the API server, from its own thread."""

import math
import threading
import time
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.connections.messages import HEARTBEAT_INTERVAL, HEARTBEAT_TIMEOUT, WatcherReport
from homelab_autoscaler.connections.watcher.client_names import ClientNames
from homelab_autoscaler.minimal_client import RequestError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.connections.messages import MachineReport
    from homelab_autoscaler.minimal_client import MinimalClient

log = structlog.get_logger(__name__)

MIN_WRITE_INTERVAL: Final = 1.0


class Reporter:
    """Writes the latest reports when they change, at most once a second, and otherwise as a heartbeat.

    Args:
        api: A client that no other thread uses.
        path: The API path of the ConfigMap.
        node: The name of the watcher's node.
    """

    def __init__(self, api: MinimalClient, path: str, node: str) -> None:
        self._api, self._path, self._node = api, path, node
        self._names = ClientNames()
        self._changed = threading.Event()
        self._machines: Mapping[str, MachineReport] = {}
        self._written: dict[str, MachineReport] = {}
        self._written_at = -math.inf
        self._failing_since: float | None = None

    def submit(self, machines: Mapping[str, MachineReport]) -> None:
        """Replace the reports. This never blocks."""
        if machines != self._machines:
            self._machines = machines
            self._changed.set()

    def is_cut_off(self, now: float) -> bool:
        """Return whether writes have failed for so long that the operator no longer counts on this watcher."""
        since = self._failing_since
        return since is not None and now - since >= HEARTBEAT_TIMEOUT

    def run(self, stop: threading.Event) -> None:
        """Write until `stop` is set. Then report no machines, so that a successor's report is used at once."""
        while not stop.is_set():
            self._changed.clear()
            machines = self._with_names(self._machines)
            is_heartbeat_due = bool(machines) and time.monotonic() - self._written_at >= HEARTBEAT_INTERVAL
            if machines != self._written or is_heartbeat_due or (machines and self._failing_since):
                self._write(machines)
                stop.wait(MIN_WRITE_INTERVAL)
            else:
                self._changed.wait(MIN_WRITE_INTERVAL)  # A slow lookup of a name may end meanwhile.
        if self._written:
            self._write({})

    def _with_names(self, machines: Mapping[str, MachineReport]) -> dict[str, MachineReport]:
        names = self._names.find({series.client for report in machines.values() for series in report.series})

        def named(report: MachineReport) -> MachineReport:
            series = (entry.model_copy(update={"name": names.get(entry.client, "")}) for entry in report.series)
            return report.model_copy(update={"series": tuple(series)})

        return {key: named(report) for key, report in machines.items()}

    def _write(self, machines: dict[str, MachineReport]) -> None:
        report = WatcherReport(heartbeat=datetime.now(UTC).isoformat(), machines=machines)
        try:
            self._api.patch(self._path, {"data": {self._node: report.serialize()}})
        except RequestError as error:
            if self._failing_since is None:
                log.warning("cannot report to the operator", error=str(error))
                self._failing_since = time.monotonic()
            return
        if self._failing_since is not None:
            log.info("reporting to the operator again")
        self._written, self._written_at, self._failing_since = machines, time.monotonic(), None
