"""Runs the reclaim agent as a process that reports when it is ready and when it sends a request."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Self

if TYPE_CHECKING:
    from types import TracebackType

PROGRAM = """
import sys, time
from homelab_autoscaler.cli.commands.agent import main
from homelab_autoscaler.reclaim.agent import node_annotator
from homelab_autoscaler.reclaim.agent.client import AgentClient
from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher
node_annotator.REQUEST_INTERVAL = 0.02
original_scan, original_patch = ProcessWatcher._full_scan, AgentClient.patch
def scan(self):
    original_scan(self)
    print("armed", flush=True)
def patch(self, path, body):
    print(time.time(), flush=True)
    return original_patch(self, path, body)
ProcessWatcher._full_scan, AgentClient.patch = scan, patch
sys.exit(main(sys.argv[1:]))
"""
"""The agent's `main`, with a shorter pause between requests and a printed line at the two measured moments."""


class ObservedAgent:
    """Context manager that runs an instrumented agent."""

    def __init__(self, *flags: str) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-c", PROGRAM, *flags], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._process.terminate()
        self._process.wait()

    def wait_until_ready(self) -> None:
        """Wait until the agent has scanned all processes and would detect a new one."""
        while self._read_line() != "armed":
            pass

    def wait_for_request(self) -> float:
        """Wait until the agent sends a request, and return the Unix time of sending."""
        while (line := self._read_line()) == "armed":
            pass
        return float(line)

    def memory(self) -> float:
        """Return the peak resident memory in MiB."""
        status = Path(f"/proc/{self._process.pid}/status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0]) / 1024

    def cpu_seconds(self) -> float:
        """Return the CPU seconds used so far, with microsecond precision."""
        used = 0.0
        for thread in Path(f"/proc/{self._process.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError):
                used += int((thread / "schedstat").read_text().split()[0]) / 1e9
        return used

    def share(self, seconds: float) -> float:
        """Return the percentage of a core used during the next `seconds`."""
        before, begun = self.cpu_seconds(), time.monotonic()
        time.sleep(seconds)
        return (self.cpu_seconds() - before) / (time.monotonic() - begun) * 100

    def _read_line(self) -> str:
        assert self._process.stdout
        line = self._process.stdout.readline().strip()
        if not line:
            sys.exit(f"the agent ended with exit code {self._process.wait()}")
        return line


def spawn_idle_processes(count: int) -> list[subprocess.Popen[bytes]]:
    """Start idle processes until this computer has `count` processes."""
    present = sum(name.isdigit() for name in os.listdir("/proc"))  # noqa: PTH208 - names are all that is needed
    return [subprocess.Popen(["sleep", "600"]) for _ in range(count - present)]
