"""Benchmark the cost of scraping `/metrics` with the fleet from bench_fleet.py.

Run: python test/bench/bench_scrape.py [slots]. The default is 1,000 slots.
"""

from __future__ import annotations

import sys
import tempfile
import urllib.request
from pathlib import Path

from bench_fleet import FLAGS, FleetBenchmark
from observed.cluster import until
from observed.table import Target, print_table

from homelab_simulation.demo.processes import ChildProcesses
from kube_sandbox.net import free_port

SCRAPES = 20
TARGETS = {
    "series": Target("series", None, ""),
    "cpu": Target("CPU time of a scrape, mean", None, "ms"),
    "before": Target("resident memory before the first scrape, highest", 110.0, "MiB"),
    "after": Target(f"resident memory after {SCRAPES} scrapes, highest", 110.0, "MiB"),
}


class ScrapedFleet(FleetBenchmark):
    def measure(self) -> dict[str, float]:
        address = f"127.0.0.1:{free_port()}"
        self._create_fleet()
        self.start_manager(*FLAGS, f"--metrics-address={address}")
        until(self._settled, max(600, self.size), every=5.0)
        self.until_quiet()
        before, cpu = self.status("VmHWM"), self.cpu_seconds()
        for _ in range(SCRAPES):
            with urllib.request.urlopen(f"http://{address}/metrics") as answer:
                series = sum(not line.startswith(b"#") for line in answer)
        return {
            "series": series,
            "cpu": (self.cpu_seconds() - cpu) / SCRAPES * 1000,
            "before": before / 1024,
            "after": self.status("VmHWM") / 1024,
        }


if __name__ == "__main__":
    size = int(sys.argv[1]) if sys.argv[1:] else 1000
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        print_table(TARGETS, [f"{size:,} slots"], [ScrapedFleet(size, Path(name), children).measure()])
