"""Tests for the process watcher with real processes, using both kernel events and polling."""

import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from homelab_autoscaler.reclaim.agent import kernel_events, process_watcher
from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.process_watcher import WatcherTuning
from homelab_autoscaler.reclaim.agent.procfs import ProcessTable

SLEEP = "/bin/sleep"
RENAME_PROCESS_SCRIPT = """
import ctypes, sys, time
libc = ctypes.CDLL(None)
input()
libc.prctl(15, sys.argv[1].encode(), 0, 0, 0)
time.sleep(600)
"""
RENAME_THREAD_SCRIPT = """
import ctypes, sys, threading
def work():
    ctypes.CDLL(None).prctl(15, sys.argv[1].encode(), 0, 0, 0)
    print(flush=True)
    threading.Event().wait(600)
threading.Thread(target=work).start()
"""


@pytest.fixture
def make_program(tmp_path):
    """Return a function that creates a symlink to `sleep` with the given name and returns its path."""

    def make(name):
        path = tmp_path / name
        path.symlink_to(SLEEP)
        return str(path)

    return make


def test_new_process_is_matched_by_name(watch_for, start_process, make_program, eventually):
    with watch_for("hl-game") as running:
        assert running.watcher.source == watch_for.source
        game = start_process(make_program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in running.matches)


def test_scan_reports_process_started_since_previous_scan(start_process, make_program, eventually):
    """A process that lives for two poll intervals is therefore never missed."""
    table = ProcessTable()
    before = {process.pid for process in table.scan()}
    brief = start_process(make_program("hl-brief"), "600")
    # The kernel sets the process name shortly after the parent resumes.
    eventually(lambda: Path(f"/proc/{brief.pid}/comm").read_text() == "hl-brief\n")
    found = {process.pid: process.comm for process in table.scan()}
    table.close()
    assert brief.pid not in before
    assert found[brief.pid] == b"hl-brief"


def test_already_running_process_is_matched(watch_for, start_process, make_program, eventually):
    game = start_process(make_program("hl-game"), "600")
    with watch_for("hl-game") as running:
        eventually(lambda: (game.pid, "hl-game") in running.matches)


def test_arguments_with_invalid_utf8_are_matched(watch_for, start_process, eventually):
    with watch_for(arguments=["hl-spiel-ö".encode()]) as running:
        game = start_process(SLEEP.encode(), b"600")
        other = start_process(b"\xff\xfe /hl-spiel-\xc3\xb6/\xff", b"600", executable=SLEEP)
        eventually(lambda: (other.pid, "hl-spiel-ö") in running.matches)
        assert game.pid not in dict(running.matches)


def test_process_that_renames_itself_is_matched(watch_for, start_process, eventually):
    with watch_for("hl-renamed") as running:
        game = start_process(sys.executable, "-S", "-c", RENAME_PROCESS_SCRIPT, "hl-renamed", stdin=subprocess.PIPE)
        game.stdin.write(b"\n")
        game.stdin.close()
        eventually(lambda: (game.pid, "hl-renamed") in running.matches)


def test_thread_name_is_not_matched(watch_for, start_process, make_program, eventually):
    with watch_for("hl-thread", "hl-after") as running:
        host = start_process(sys.executable, "-S", "-c", RENAME_THREAD_SCRIPT, "hl-thread", stdout=subprocess.PIPE)
        assert host.stdout.readline() == b"\n"  # Wait until the thread has renamed itself.
        after = start_process(make_program("hl-after"), "600")
        eventually(lambda: (after.pid, "hl-after") in running.matches)
        assert host.pid not in dict(running.matches)
        host.stdout.close()


def test_script_started_through_env_is_matched_by_path(watch_for, start_process, tmp_path, eventually):
    script = tmp_path / "hl-script"
    script.write_text("#!/usr/bin/env sh\nread line\n")
    script.chmod(0o755)
    with watch_for(arguments=[b"/hl-script"]) as running:
        game = start_process(str(script), stdin=subprocess.PIPE)
        eventually(lambda: (game.pid, "/hl-script") in running.matches)
        game.stdin.close()


def test_zombie_process_is_ignored(watch_for, start_process, make_program, eventually):
    name = f"over-{os.getpid()}"
    zombie = start_process(make_program(name), "0")
    eventually(lambda: b") Z " in Path(f"/proc/{zombie.pid}/stat").read_bytes())
    with watch_for(name) as running:
        eventually(lambda: (zombie.pid, name, "it has exited") in running.ignored)
        assert running.matches == []


def test_watcher_pauses_after_match_until_resumed(watch_for, start_process, make_program, eventually):
    name = f"hl-{os.getpid()}"  # Use a unique name, so that a process of a parallel test cannot match.
    with watch_for(name, pause_on_match=True) as running:
        first = start_process(make_program(name), "600")
        eventually(lambda: running.matches)
        eventually(lambda: running.watcher.source == "nothing")
        running.watcher.resume()
        eventually(lambda: len(running.matches) == 2)
        assert set(running.matches) == {(first.pid, name)}


def test_patterns_can_be_changed_while_watching(watch_for, start_process, make_program, eventually):
    game = start_process(make_program("hl-game"), "600")
    with watch_for("hl-other") as running:
        running.watcher.configure(AgentConfig((b"hl-game",), (), 0.02))
        eventually(lambda: (game.pid, "hl-game") in running.matches)
        running.watcher.configure(AgentConfig())
        eventually(lambda: running.watcher.source == "nothing")


@pytest.mark.slow
def test_watcher_polls_during_process_storm_and_still_matches(
    watch_with_config, start_process, make_program, no_events_reason, eventually
):
    storm = "i=0; while [ $i -lt 5000 ]; do /bin/true; i=$((i+1)); done"
    pace = WatcherTuning(max_event_rate=20, overload_tolerance=0.5, fallback_duration=0.2)
    with watch_with_config(AgentConfig((b"hl-game",), (), 0.02), tuning=pace) as running:
        sources = set()
        noise = start_process("/bin/sh", "-c", storm)
        eventually(lambda: sources.add(running.watcher.source) or "polling" in sources)
        game = start_process(make_program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in running.matches)
        noise.kill()
        eventually(lambda: running.watcher.source == ("polling" if no_events_reason else "events"))


def test_event_buffer_overflow_triggers_full_scan(
    watch_with_config, start_process, make_program, no_events_reason, eventually, monkeypatch
):
    may_read = threading.Event()

    class Slow(kernel_events.KernelEvents):
        def __init__(self):
            super().__init__(buffer=4096)

        def read(self):
            may_read.wait()
            return super().read()

        def probe_exec(self):
            return kernel_events.EventBatch(frozenset(), 0, lost=False)

    monkeypatch.setattr(process_watcher, "KernelEvents", Slow)
    with watch_with_config(AgentConfig((b"hl-game",), (), 0.02), tuning=WatcherTuning(max_event_rate=10**9)) as running:
        subprocess.run(["/bin/sh", "-c", "for i in $(seq 100); do /bin/true; done"], check=True)
        game = start_process(make_program("hl-game"), "600")  # The socket buffer is full, so this event is lost.
        may_read.set()
        eventually(lambda: (game.pid, "hl-game") in running.matches)
        assert running.watcher.source == ("polling" if no_events_reason else "events")


def test_watcher_still_matches_when_event_source_stops_delivering(
    watch_with_config, start_process, make_program, no_events_reason, eventually, monkeypatch
):
    class Silent:
        """An event source that subscribes successfully but never delivers an event."""

        def __init__(self):
            self._never, self._end = os.pipe()

        def fileno(self):
            return self._never

        def probe_exec(self):
            return kernel_events.EventBatch(frozenset(), 0, lost=False)

        def probe_rename(self):
            return None

        def close(self):
            os.close(self._never)
            os.close(self._end)

    monkeypatch.setattr(process_watcher, "KernelEvents", Silent)
    with watch_with_config(AgentConfig((b"hl-game",), (), 0.02), tuning=WatcherTuning(check_interval=0.05)) as running:
        game = start_process(make_program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in running.matches)


def test_watcher_reports_liveness_periodically(watch_for, eventually):
    with watch_for("hl-game", tuning=WatcherTuning(check_interval=0.01)) as running:
        eventually(lambda: running.heartbeats.count(watch_for.source) > 2)
