"""Real processes, and whether this machine lets a test hear the kernel's events."""

import subprocess
import threading
import time

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher

PATIENCE = 30.0


def eventually(check):
    """The first true answer; what is waited for happens in other processes and threads."""
    end = time.monotonic() + PATIENCE
    pause = threading.Event()
    while not (found := check()):
        assert time.monotonic() < end, "it did not come true"
        pause.wait(0.005)
    return found


@pytest.fixture(name="eventually")
def _eventually():
    return eventually


@pytest.fixture(scope="session")
def why_no_events():
    """None where the kernel tells this process of others, else why not: tests then show what happens without."""
    try:
        KernelEvents().close()
    except EventsUnavailableError as error:
        return str(error)
    return None


@pytest.fixture
def started():
    """Starts programs, and ends them with the test."""
    running = []

    def start(*command, **options):
        process = subprocess.Popen(command, **options)
        running.append(process)
        return process

    yield start
    for process in running:
        process.kill()
        process.wait()


class Watched:
    """A lookout on a thread of its own, and what it told."""

    def __init__(self, config, **options):
        self.found, self.passed_over, self.left_out, self.pulses = [], [], [], []
        self.lookout = ProcessWatcher(
            options.pop("belonging", None) or ProcessFilter(),
            lambda process, pattern: self.found.append((process.pid, pattern)),
            on_ignored=lambda process, pattern, why: self.passed_over.append((process.pid, pattern, why)),
            on_pattern_dropped=lambda part, daemon: self.left_out.append((part, daemon)),
            on_healthy=lambda: self.pulses.append(self.lookout.source),
            **{"rests": False, **options},
        )
        self.lookout.configure(config)
        self._thread = threading.Thread(target=self.lookout.run, daemon=True)

    def __enter__(self):
        self._thread.start()
        eventually(lambda: not self.lookout._needs_full_scan)  # the first look is over
        return self

    def __exit__(self, *_):
        self.lookout.stop()
        self._thread.join(PATIENCE)
        assert not self._thread.is_alive()


@pytest.fixture
def watched():
    return Watched


@pytest.fixture(params=["events", "polling"])
def watching(request, why_no_events):
    """Makes lookouts that hear, and such that look. Where nothing may be heard, both look."""

    def make(*commands, arguments=(), **options):
        config = AgentConfig(tuple(name.encode() for name in commands), tuple(arguments), 0.02)
        return Watched(config, events=request.param == "events", **options)

    make.source = "polling" if request.param == "polling" or why_no_events else "events"
    return make
