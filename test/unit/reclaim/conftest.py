"""Fixtures for testing the reclaim agent against real processes."""

import subprocess
import threading
import time

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher, WatcherCallbacks

TIMEOUT_SECONDS = 30.0


def eventually(check):
    """Poll `check` until it returns a true value, and return that value."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    pause = threading.Event()
    while not (result := check()):
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        pause.wait(0.005)
    return result


@pytest.fixture(name="eventually")
def _eventually():
    return eventually


@pytest.fixture(scope="session")
def no_events_reason():
    """Return why kernel process events are unavailable, or None if they work.

    Without events, the tests exercise the polling fallback instead.
    """
    try:
        KernelEvents().close()
    except EventsUnavailableError as error:
        return str(error)
    return None


@pytest.fixture
def start_process():
    """Return a function that starts a subprocess. The processes are killed after the test."""
    running = []

    def start(*command, **options):
        process = subprocess.Popen(command, **options)
        running.append(process)
        return process

    yield start
    for process in running:
        process.kill()
        process.wait()


class RunningWatcher:
    """Runs a process watcher in a thread and records its callbacks."""

    def __init__(self, config, **options):
        self.matches, self.ignored, self.dropped_patterns, self.heartbeats = [], [], [], []
        callbacks = WatcherCallbacks(
            lambda process, pattern: self.matches.append((process.pid, pattern)),
            on_ignored=lambda process, pattern, reason: self.ignored.append((process.pid, pattern, reason)),
            on_pattern_dropped=lambda part, daemon: self.dropped_patterns.append((part, daemon)),
            on_healthy=lambda: self.heartbeats.append(self.watcher.source),
        )
        process_filter = options.pop("process_filter", None) or ProcessFilter()
        self.watcher = ProcessWatcher(process_filter, callbacks, **{"pause_on_match": False, **options})
        self.watcher.configure(config)
        self._thread = threading.Thread(target=self.watcher.run, daemon=True)

    def __enter__(self):
        self._thread.start()
        eventually(lambda: not self.watcher._needs_full_scan)  # Wait for the initial scan.
        return self

    def __exit__(self, *_):
        self.watcher.stop()
        self._thread.join(TIMEOUT_SECONDS)
        assert not self._thread.is_alive()


@pytest.fixture
def watch_with_config():
    return RunningWatcher


@pytest.fixture(params=["events", "polling"])
def watch_for(request, no_events_reason):
    """Return a watcher factory, once for kernel events and once for polling.

    Both variants poll if kernel events are unavailable.
    """

    def make(*commands, arguments=(), **options):
        config = AgentConfig(tuple(name.encode() for name in commands), tuple(arguments), 0.02)
        return RunningWatcher(config, events=request.param == "events", **options)

    make.source = "polling" if request.param == "polling" or no_events_reason else "events"
    return make
