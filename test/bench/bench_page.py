"""Benchmark the web UI at 1,000 slots: latency, page size and the effect of 20 viewers on a startup.

Run: PYTHONPATH=test/support python test/bench/bench_page.py [slots]. Each slot is off and has a day of phase history
and a month of energy data. Each viewer behaves like the page's script. Startups with and without viewers alternate.
Targets are printed, not asserted.
"""

from __future__ import annotations

import contextlib
import http.client
import socket
import statistics
import sys
import tempfile
import threading
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from observed.cluster import ObservedCluster, build_slot, is_operator_write, until, write_time
from observed.table import Target, print_table
from sample_homelab import slot_status

from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

READERS = 20
ROUNDS = 4
BOOTS = 4
TARGETS = {
    "cold_first": Target("the very first page: first byte", None, "ms"),
    "cold_last": Target("the very first page: last byte", None, "ms"),
    "first": Target("later pages: first byte, median", 150, "ms"),
    "last": Target("later pages: last byte, median", None, "ms"),
    "size": Target("compressed", 300, "KB"),
    "summary": Target("/api/v1/summary", None, "ms"),
    "release_0": Target("claim -> startup Job unsuspended, median, no reader", None, "ms"),
    f"release_{READERS}": Target(f"the same with {READERS} readers", None, "ms"),
    "ready_0": Target("claim -> ready, median, no reader", None, "ms"),
    f"ready_{READERS}": Target(f"the same with {READERS} readers", None, "ms"),
    "unseen": Target("resident memory before the first page", 110, "MiB"),
    "seen": Target("resident memory after it", None, "MiB"),
    "highest": Target("resident memory, highest", None, "MiB"),
}


class WebBenchmark(ObservedCluster):
    """Measures the web UI of one operator."""

    def measure(self, size: int) -> dict[str, float]:
        """Return the measurements, keyed like `TARGETS`."""
        slots, self.port = [f"w{number:04}" for number in range(size)], free_port()
        self._declare(slots)
        self.start_manager(f"--page-address=127.0.0.1:{self.port}")
        self.until_quiet()
        found = {"unseen": self.status("VmRSS") / 1024}
        found["cold_first"], found["cold_last"], found["size"] = self._load()
        found["seen"] = self.status("VmRSS") / 1024
        times: dict[str, list[float]] = {}
        for _ in range(9):
            time.sleep(1.1)
            for key, value in zip(("first", "last"), self._load(), strict=False):
                times.setdefault(key, []).append(value)
        for readers in (0, READERS) * ROUNDS:
            with contextlib.ExitStack() as stack:
                for _ in range(readers):
                    stack.enter_context(self._reader())
                for _ in range(BOOTS):
                    for key, value in self._boot(slots.pop(0)).items():
                        times.setdefault(f"{key}_{readers}", []).append(value)
        found |= {"summary": self._load("/api/v1/summary")[1], "highest": self.status("VmHWM") / 1024}
        return found | {key: statistics.median(values) for key, values in times.items()}

    def _declare(self, slots: list[str]) -> None:
        hardware = {"capacity": pool.MACHINE_CAPACITY, "behaviour": {"boot_seconds": 1.0, "firmware_delay": 0.05}}
        self.start_control_plane([{"name": name, **hardware} for name in slots[: 2 * ROUNDS * BOOTS]])
        self.client.create_json(Group, pool.group(len(slots), 1.0), pool.NAMESPACE)
        for number, name in enumerate(slots):
            slot = self.client.create_json(Node, build_slot(name), pool.NAMESPACE)
            shift = number % 97 / 20
            status = slot_status(datetime.now(UTC), [(22 - shift, 15), (12, 2 + shift)], "off", 50 + number % 90)
            del status["recentTransitions"][0]  # This entry would expire during the run and cause a write.
            self.client.patch_status(slot, status, resource_version=slot.metadata.resource_version)

    def _load(self, path: str = "/dashboard") -> tuple[float, float, float]:
        """Return the milliseconds to the first and last byte of the body, and its size in KB."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as connection:
            begun = time.perf_counter()
            connection.request("GET", path, headers={"Accept-Encoding": "gzip"})
            answer = connection.getresponse()
            answer.read(1)
            first, size = time.perf_counter(), len(answer.read()) + 1
            return (first - begun) * 1000, (time.perf_counter() - begun) * 1000, size / 1000

    @contextlib.contextmanager
    def _reader(self) -> Iterator[None]:
        def follow() -> None:
            with contextlib.suppress(ConnectionError), stream.makefile("rb") as lines:
                for number, line in enumerate(line for line in lines if line.startswith(b"data:")):
                    if number and b'"parts": null' in line:
                        self._load()

        self._load()
        with socket.create_connection(("127.0.0.1", self.port)) as stream:
            stream.sendall(b"GET /dashboard/stream HTTP/1.1\r\nHost: localhost\r\n\r\n")
            thread = threading.Thread(target=follow, daemon=True)
            thread.start()
            yield
            stream.shutdown(socket.SHUT_RDWR)
            thread.join()

    def _boot(self, name: str) -> dict[str, float]:
        time.sleep(1.1)
        revision, spec = self.revision(), {"slotRef": {"name": name}, "call": "Manual", "group": pool.GROUP}
        self.client.create_json(NodeClaim, {"metadata": {"name": f"{name}-asked"}, "spec": spec}, pool.NAMESPACE)
        until(lambda: self.client.get(Node, name, pool.NAMESPACE).status.phase == "ready", every=0.2)
        made, *writes = (write for write in self.writes(revision) if write["name"].startswith(name))
        return {
            key: (
                next(write_time(entry) for entry in writes if is_operator_write(entry) and field in entry["fields"])
                - write_time(made)
            )
            * 1000
            for key, field in (("release", "spec.suspend"), ("ready", "status.readyAt"))
        }


def main() -> int:
    """Measure, and print the table."""
    size = int(sys.argv[1]) if sys.argv[1:] else 1000
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        print_table(TARGETS, [f"{size:,} slots"], [WebBenchmark(Path(name), children).measure(size)])
    return 0


if __name__ == "__main__":
    sys.exit(main())
