"""Measure how fast a connection wakes a machine and reaches it, and what the watcher costs.

The operator, the API server, the watcher and all frames are real. The machines and the client are network namespaces,
so this needs root. Run: make bench BENCH=connection
"""

import errno
import math
import os
import re
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from lan.operator import JOBS, SMB, Home, real_home
from lan.services import NGINX
from observed.table import BRIEF, percentile, report

from kube_sandbox.testing.backends import ASSETS_ENV

if TYPE_CHECKING:
    from collections.abc import Sequence

    from lan.hosts import Host

    from homelab_api.meta import JsonObject

BOOTS = [15] if BRIEF else range(100, 0, -5)
"""Seconds from the unsuspended Job until the port opens. Each is measured with and without sending the SYN on."""
SERVICE_DELAY = 2
"""For so many seconds before its port opens, the machine is on the network, and resets connections."""
OFF_SECONDS, TRANSFER_SECONDS = (0, 1) if BRIEF else (600, 30)
INTERVAL = 2.3
"""Seconds between two wakes."""


class Outcome(NamedTuple):
    """How one client's wait ended: its errno or 0, and the seconds since the port opened."""

    error: int
    seconds: float


class Benchmark:
    """Lets the operator power machines off, and connects to each of them once."""

    def __init__(self, home: Home) -> None:
        self._home, self._client = home, home.lan.add_host()
        self._machines: dict[str, Host] = {}
        NGINX.start(self._client)
        # The client sends full-sized frames, as on a cable, and not the much larger ones of a virtual link.
        self._client.run("""
        truncate -s 100G /run/share/film
        ip link set lan gso_max_segs 1
        tc qdisc add dev lan root tbf rate 100mbit burst 128k latency 20ms""")

    def _add_machines(self, count: int) -> None:
        """Add machines until there are so many. Return when all are off."""
        for number in range(len(self._machines), count):
            name = f"machine-{number:02}"
            self._machines[name] = self._home.add_machine(name, startup_powers_on=False)
            time.sleep(1)
        for name in self._machines:
            self._home.until_taken(name, 300)

    def _measure_cpu(self) -> tuple[float, str]:
        """Return the watcher's CPU in percent of a core while its node downloads a file, and a description."""
        node, process = self._home.node, self._home.watcher.process

        def counters() -> tuple[float, ...]:
            received = Path(f"/proc/{node.pid}/net/dev").read_text().partition("lan:")[2].split()
            return time.monotonic(), sum(process.cpu_times()[:2]), int(received[0]), int(received[1])

        before = counters()
        node.start(f"curl -q -s -m {TRANSFER_SECONDS} -o /dev/null {self._client.address}/film").wait()
        seconds, cpu, size, frames = (new - old for old, new in zip(before, counters(), strict=True))
        return 100 * cpu / seconds, f"{size * 8 / seconds / 1e6:.0f} Mbit/s in {frames / seconds:.0f} frames/s"

    def _wake(self, name: str) -> tuple[socket.socket, float]:
        """Return a waiting client, and the seconds from its first SYN until the startup Job is unsuspended."""

        def is_started(event: JsonObject) -> object:
            job = event["object"]
            return re.fullmatch(f"{name}-.*startup.*", job["metadata"]["name"]) and not job["spec"]["suspend"]

        version = self._home.api.list(JOBS, limit=1)["metadata"]["resourceVersion"]
        began_at = time.monotonic()
        client = self._client.connect(self._machines[name].address, SMB)
        self._home.api.watch(JOBS, version, until=is_started)
        return client, time.monotonic() - began_at

    def _boot(self, machine: Host, seconds: float, client: socket.socket) -> Outcome:
        time.sleep(seconds - SERVICE_DELAY)
        machine.power_on()
        time.sleep(SERVICE_DELAY)
        opened_at = time.monotonic()
        machine.listen(SMB)
        select.select([], [client], [])
        return Outcome(client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), time.monotonic() - opened_at)

    def run(self) -> None:
        """Report all bars."""
        home = self._home
        self._add_machines(1)
        cpu, transfer = self._measure_cpu()
        report(f"watcher's CPU beside {transfer}, 1 machine off", cpu, 1, "%")
        self._add_machines(2 * len(BOOTS))
        wake_at = time.monotonic() + OFF_SECONDS
        home.set_idle_timeout("1h")
        cpu, transfer = self._measure_cpu()
        report(f"watcher's CPU beside {transfer}, {len(self._machines)} machines off", cpu, 1, "%")
        for machine in list(self._machines.values())[1::2]:
            machine.drop(f"ether saddr {home.node.mac} ip saddr {self._client.address}")
        time.sleep(max(0, wake_at - time.monotonic()))
        report("startup Jobs before the first connection", self._count_startups(), 0)

        starts, boots = [], []
        with ThreadPoolExecutor(len(self._machines)) as threads:
            for number, (name, machine) in enumerate(self._machines.items()):
                client, seconds = self._wake(name)
                starts.append(seconds)
                boots.append(threads.submit(self._boot, machine, BOOTS[number // 2], client))
                time.sleep(max(0, INTERVAL - seconds))
            print(f"load average during the wakes: {os.getloadavg()[0]:.1f}")
        report(
            f"first SYN until the startup Job is unsuspended, p95 of {len(starts)}", percentile(starts, 95), 1.5, "s"
        )
        print(f"median {percentile(starts, 50):.2f} s, longest {max(starts):.2f} s")
        outcomes = [boot.result() for boot in boots]
        report("port open until a waiting client is connected, p95", percentile(delays(outcomes[::2]), 95), 1, "s")
        print(f"with sending the SYN on: {describe(outcomes[::2])}\nwithout: {describe(outcomes[1::2])}")
        report("watcher's peak memory", int(home.watcher.status("VmHWM")) / 1024, 60, "MiB")

    def _count_startups(self) -> int:
        return sum("-startup" in job["metadata"]["name"] for job in self._home.api.list(JOBS)["items"])


def delays(outcomes: Sequence[Outcome]) -> list[float]:
    """Return the delays of the clients that had no reset. That of a client that gave up is infinite."""
    waiting = [math.inf if error else seconds for error, seconds in outcomes if error != errno.ECONNREFUSED]
    return waiting or [math.inf]


def describe(outcomes: Sequence[Outcome]) -> str:
    """Return how many clients were connected and how fast, and which boots ended in a reset."""
    connected = [seconds for error, seconds in outcomes if not error]
    resets = [boot for boot, (error, _) in zip(BOOTS, outcomes, strict=True) if error == errno.ECONNREFUSED]
    text = f"{len(connected)} of {len(outcomes)} clients connected"
    if connected:
        text += f" (median {percentile(connected, 50):.2f} s, p95 {percentile(connected, 95):.2f} s)"
    return f"{text}, {len(resets)} reset (boots of {resets} s), {len(outcomes) - len(connected) - len(resets)} gave up"


def main() -> None:
    """Run the benchmark and report the bars."""
    with real_home(Path(os.environ[ASSETS_ENV])) as home:
        Benchmark(home).run()
