from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_autoscaler.runtime.testing import eventually
from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times
from homelab_simulation.demo.scenarios.reclaim import describe_detection

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.slow]


STORY = [
    "put forward to Tue",
    "The window opens",
    "the work runs on it",
    "put forward to Wed",
    "Ten minutes' notice, as an event: its window closes Wed",
    "The window closes",
    "The grace is over: cordon, drain, shutdown Job",
    "The workstation is off",
    "The week of the workstation",
]


EVENING = [
    "The workstation serves: 6 pods run on it",
    "The owner is back, and starts space-battle",
    "the agent asks",
    "The machine is its owner's",
    "$ homelab-autoscaler return workstation",
    "It serves again",
    "From the start of the game",
]


def run(*arguments):
    return subprocess.run(
        [sys.executable, "-m", "homelab_autoscaler.cli", "demo", *arguments],
        capture_output=True,
        text=True,
        timeout=380,
        check=False,
    )


def ledger(text):
    """(machine, command) of the summary's power commands, in order."""
    return re.findall(r"^ *\d\d:\d\d:\d\d +(rack-\d|workstation) +(on|off) +\S+ +accepted", text, re.MULTILINE)


def test_the_day_ends_as_it_should_and_each_machine_gets_one_command_per_intent(tmp_path):
    done = run("--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"in a browser: http://127.0.0.1:\d+/dashboard", done.stdout)
    assert "All machines are off, their nodes are gone, the claims ended completed" in done.stdout
    assert re.search(r"minutes on, [1-9]\d* Wh, [\d.]+ EUR", done.stdout)
    assert sorted(ledger(done.stdout)) == [("rack-1", "off"), ("rack-1", "on"), ("rack-2", "off"), ("rack-2", "on")]


def test_a_workstation_serves_by_night_and_is_off_in_the_morning_by_one_command_each(tmp_path):
    done = run("--schedule", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    told = [done.stdout.index(text) for text in STORY]
    assert told == sorted(told)
    assert ledger(done.stdout) == [("workstation", "on"), ("workstation", "off")]
    assert "closed, opens today at 19:00" in done.stdout


def runs(pid):
    """Whether the process is there and not merely waiting to be collected."""
    with contextlib.suppress(OSError):
        return bool(Path(f"/proc/{pid}/cmdline").read_bytes())
    return False


@contextlib.contextmanager
def kept(*arguments):
    """A demo that has ended, whose cluster still runs; yields what it said."""
    done = run(*arguments, "--keep")
    pids = [int(pid) for line in re.findall(r"^  kill ([\d ]+)$", done.stdout, re.MULTILINE) for pid in line.split()]
    try:
        assert done.returncode == 0, done.stdout + done.stderr
        yield done.stdout
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGTERM)
        eventually(lambda: not any(map(runs, pids)), 60, what="the end of the demo")


def test_whoever_starts_a_game_has_their_workstation_and_it_serves_again_without_having_been_off(tmp_path):
    directory = tmp_path / "demo"
    with kept("--reclaim", "--data-dir", str(directory)) as text:
        place = json.loads((directory / "sandbox.json").read_text())
        with urllib.request.urlopen(f"{place['bmc']}/ledger") as answer:
            commands = [json.loads(line) for line in answer.read().splitlines() if line]
        with connected(place["kubeconfig"]) as (client, namespace, _):
            node = client.get(CoreNode, "workstation")
            schedule = client.get(ScheduledMachine, "workstation", namespace)
            reclaims = client.list(NodeReclaim, namespace).items
            pods = [pod for pod in client.list(Pod, namespace).items if pod.metadata.labels.get("app")]
    handover = reclaim_step_times(map(json.loads, Path(place["writes"]).read_text().splitlines()))

    assert [(entry["machine"], entry["command"]) for entry in commands] == [("workstation", "on")]
    assert list(handover) == list(ReclaimStep)
    assert (
        handover[ReclaimStep.REQUESTED]
        < handover[ReclaimStep.RECLAIMED]
        < handover[ReclaimStep.CORDONED]
        < handover[ReclaimStep.PODS_DELETED]
    )
    assert not node.spec.unschedulable
    assert not [taint for taint in node.spec.taints if taint.key.startswith(names.GROUP)]
    assert names.ANNOTATION_RECLAIM_REQUESTED not in node.metadata.annotations
    assert schedule.spec.schedule.enabled
    assert not reclaims
    assert [(pod.status.phase, pod.spec.node_name) for pod in pods] == [("Running", "workstation")] * 6
    told = [text.index(words) for words in EVENING]
    assert told == sorted(told)
    assert describe_detection("events" if kernel_tells() else "polling") in text


def kernel_tells():
    """Whether a process of this user hears of programs that start."""
    try:
        KernelEvents().close()
    except EventsUnavailableError:
        return False
    return True


def test_ten_kills_of_the_manager_change_neither_the_end_nor_the_power_commands(tmp_path):
    done = run("--kills", "10", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    assert "kill 10 of 10" in done.stdout
    assert sorted(ledger(done.stdout)) == [("rack-1", "off"), ("rack-1", "on"), ("rack-2", "off"), ("rack-2", "on")]


def test_an_interrupted_demo_leaves_no_process_behind(tmp_path):
    directory = tmp_path / "demo"
    demo = subprocess.Popen(
        [sys.executable, "-m", "homelab_autoscaler.cli", "demo", "--data-dir", str(directory)],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    for line in demo.stdout:
        if "Declare a pool" in line:
            break
    demo.send_signal(signal.SIGINT)
    demo.communicate(timeout=60)

    assert demo.returncode == 130
    left = subprocess.run(["pgrep", "-f", str(directory)], capture_output=True, text=True, check=False)
    assert left.stdout == ""


def test_a_data_directory_with_something_in_it_is_left_alone(tmp_path):
    (tmp_path / "mine").write_text("precious")

    done = run("--data-dir", str(tmp_path))

    assert done.returncode == 1
    assert f"--data-dir: {tmp_path} is not empty" in done.stderr
    assert (tmp_path / "mine").read_text() == "precious"


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("--schedule", "--machines=5"),
        ("--reclaim", "--machines=5"),
        ("--schedule", "--reclaim"),
        ("--reclaim", "--kills=1"),
    ],
)
def test_what_a_story_has_no_use_for_is_refused_at_once(first, second):
    done = run(first, second)

    assert done.returncode == 2
    assert f"{first} and {second.partition('=')[0]} do not go together" in done.stderr
