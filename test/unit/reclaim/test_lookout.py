"""The agent's lookout among real processes, by the kernel's events and by looking at all of them."""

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
RENAME = """
import ctypes, sys, time
libc = ctypes.CDLL(None)
input()
libc.prctl(15, sys.argv[1].encode(), 0, 0, 0)
time.sleep(600)
"""
THREAD = """
import ctypes, sys, threading
def work():
    ctypes.CDLL(None).prctl(15, sys.argv[1].encode(), 0, 0, 0)
    print(flush=True)
    threading.Event().wait(600)
threading.Thread(target=work).start()
"""


@pytest.fixture
def program(tmp_path):
    """Makes a program of that name."""

    def make(name):
        path = tmp_path / name
        path.symlink_to(SLEEP)
        return str(path)

    return make


@pytest.mark.requirement("FIELD-179")
def test_a_program_that_starts_is_found_by_its_name(watching, started, program, eventually):
    with watching("hl-game") as seen:
        assert seen.lookout.source == watching.source
        game = started(program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in seen.found)


@pytest.mark.requirement("FIELD-179")
def test_a_program_that_lives_at_a_look_is_seen_at_that_look(started, program, eventually):
    """So one that lives for two intervals is never missed, whenever it starts."""
    table = ProcessTable()
    before = {process.pid for process in table.scan()}
    brief = started(program("hl-brief"), "600")
    # The kernel names a program a moment after it has let its parent go on.
    eventually(lambda: Path(f"/proc/{brief.pid}/comm").read_text() == "hl-brief\n")
    found = {process.pid: process.comm for process in table.scan()}
    table.close()
    assert brief.pid not in before
    assert found[brief.pid] == b"hl-brief"


@pytest.mark.requirement("RECLAIM-1")
def test_one_that_runs_already_is_found_as_well(watching, started, program, eventually):
    game = started(program("hl-game"), "600")
    with watching("hl-game") as seen:
        eventually(lambda: (game.pid, "hl-game") in seen.found)


def test_arguments_are_found_in_any_encoding(watching, started, eventually):
    with watching(arguments=["hl-spiel-ö".encode()]) as seen:
        game = started(SLEEP.encode(), b"600")
        other = started(b"\xff\xfe /hl-spiel-\xc3\xb6/\xff", b"600", executable=SLEEP)
        eventually(lambda: (other.pid, "hl-spiel-ö") in seen.found)
        assert game.pid not in dict(seen.found)


def test_a_process_that_renames_itself_is_found(watching, started, eventually):
    with watching("hl-renamed") as seen:
        game = started(sys.executable, "-S", "-c", RENAME, "hl-renamed", stdin=subprocess.PIPE)
        game.stdin.write(b"\n")
        game.stdin.close()
        eventually(lambda: (game.pid, "hl-renamed") in seen.found)


def test_a_thread_is_no_process(watching, started, program, eventually):
    with watching("hl-thread", "hl-after") as seen:
        host = started(sys.executable, "-S", "-c", THREAD, "hl-thread", stdout=subprocess.PIPE)
        assert host.stdout.readline() == b"\n"  # the thread has its name
        after = started(program("hl-after"), "600")
        eventually(lambda: (after.pid, "hl-after") in seen.found)
        assert host.pid not in dict(seen.found)
        host.stdout.close()


def test_a_script_through_env_is_found_by_its_path(watching, started, tmp_path, eventually):
    script = tmp_path / "hl-script"
    script.write_text("#!/usr/bin/env sh\nread line\n")
    script.chmod(0o755)
    with watching(arguments=[b"/hl-script"]) as seen:
        game = started(str(script), stdin=subprocess.PIPE)
        eventually(lambda: (game.pid, "/hl-script") in seen.found)
        game.stdin.close()


def test_a_zombie_is_over(watching, started, program, eventually):
    name = f"over-{os.getpid()}"
    done = started(program(name), "0")
    eventually(lambda: b") Z " in Path(f"/proc/{done.pid}/stat").read_bytes())
    with watching(name) as seen:
        eventually(lambda: (done.pid, name, "it is over") in seen.passed_over)
        assert seen.found == []


@pytest.mark.requirement("RECLAIM-5")
def test_after_a_match_nothing_is_looked_at_until_it_is_resumed(watching, started, program, eventually):
    name = f"hl-{os.getpid()}"  # of its own: the program of a test beside this one would be the match
    with watching(name, rests=True) as seen:
        first = started(program(name), "600")
        eventually(lambda: seen.found)
        eventually(lambda: seen.lookout.source == "nothing")
        seen.lookout.resume()
        eventually(lambda: len(seen.found) == 2)
        assert set(seen.found) == {(first.pid, name)}


def test_what_is_looked_for_changes_while_it_looks(watching, started, program, eventually):
    game = started(program("hl-game"), "600")
    with watching("hl-other") as seen:
        seen.lookout.configure(AgentConfig((b"hl-game",), (), 0.02))
        eventually(lambda: (game.pid, "hl-game") in seen.found)
        seen.lookout.configure(AgentConfig())
        eventually(lambda: seen.lookout.source == "nothing")


@pytest.mark.slow
def test_five_thousand_processes_hide_none_and_are_not_heard_one_by_one(
    watched, started, program, why_no_events, eventually
):
    storm = "i=0; while [ $i -lt 5000 ]; do /bin/true; i=$((i+1)); done"
    pace = WatcherTuning(max_event_rate=20, overload_tolerance=0.5, fallback_duration=0.2)
    with watched(AgentConfig((b"hl-game",), (), 0.02), pace=pace) as seen:
        sources = set()
        noise = started("/bin/sh", "-c", storm)
        eventually(lambda: sources.add(seen.lookout.source) or "polling" in sources)
        game = started(program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in seen.found)
        assert noise.wait() == 0
        eventually(lambda: seen.lookout.source == ("polling" if why_no_events else "events"))


def test_what_ran_over_is_made_up_by_a_look_at_everything(
    watched, started, program, why_no_events, eventually, monkeypatch
):
    may_read = threading.Event()

    class Slow(kernel_events.KernelEvents):
        def __init__(self):
            super().__init__(buffer=4096)

        def hear(self):
            may_read.wait()
            return super().hear()

        def proves_programs(self):
            return kernel_events.EventBatch(frozenset(), 0, lost=False)

    monkeypatch.setattr(process_watcher, "KernelEvents", Slow)
    with watched(AgentConfig((b"hl-game",), (), 0.02), pace=WatcherTuning(max_event_rate=10**9)) as seen:
        subprocess.run(["/bin/sh", "-c", "for i in $(seq 100); do /bin/true; done"], check=True)
        game = started(program("hl-game"), "600")  # its event has no room left
        may_read.set()
        eventually(lambda: (game.pid, "hl-game") in seen.found)
        assert seen.lookout.source == ("polling" if why_no_events else "events")


def test_a_source_that_has_gone_silent_is_given_up(watched, started, program, why_no_events, eventually, monkeypatch):
    class Silent:
        """Subscribed, and never told anything."""

        def __init__(self):
            self._never, self._end = os.pipe()

        def fileno(self):
            return self._never

        def proves_programs(self):
            return kernel_events.EventBatch(frozenset(), 0, lost=False)

        def proves_itself(self):
            return None

        def close(self):
            os.close(self._never)
            os.close(self._end)

    monkeypatch.setattr(process_watcher, "KernelEvents", Silent)
    with watched(AgentConfig((b"hl-game",), (), 0.02), pace=WatcherTuning(check_interval=0.05)) as seen:
        game = started(program("hl-game"), "600")
        eventually(lambda: (game.pid, "hl-game") in seen.found)


def test_it_proves_at_each_pulse_that_it_lives(watching, eventually):
    with watching("hl-game", pace=WatcherTuning(check_interval=0.01)) as seen:
        eventually(lambda: seen.pulses.count(watching.source) > 2)
