import json
import re
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from demo_helpers import ROOT, demo_with_keep, power_commands, run_demo, run_in_demo
from installed.cluster import kubectl_path
from runtime_helpers import eventually

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times
from homelab_simulation.demo.scenarios.reclaim import describe_detection

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.exhaustive]


SCHEDULE_OUTPUT = [
    "Skipping ahead to Tue",
    "The window opens",
    "the pod is running on it",
    "Skipping ahead to Wed",
    "An event gives ten minutes of notice",
    "The window closes",
    "The grace period is over",
    "The workstation is off. The pod",
    "Weekly schedule of the workstation",
]


RECLAIM_OUTPUT = [
    "the workstation is running 6 pods",
    "The owner starts space-battle",
    "The agent requested a reclaim",
    "The owner has the workstation",
    "$ homelab-autoscaler return workstation",
    "It was never powered off",
    "Time from the start of the game",
]


def test_cluster_autoscaler_demo_powers_each_used_machine_on_and_off_once(tmp_path):
    done = run_demo("--cluster-autoscaler", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"Read-only web UI .*: http://127.0.0.1:\d+/dashboard", done.stdout)
    assert "All machines are off again" in done.stdout
    scale_down = done.stdout.partition("Deleting the pods")[2].partition("All machines are off again")[0]
    assert "Stopping" in scale_down
    assert "Starting" not in scale_down
    assert sorted(power_commands(done.stdout)) == [
        ("rack-1", "off"),
        ("rack-1", "on"),
        ("rack-2", "off"),
        ("rack-2", "on"),
    ]


def test_schedule_demo_powers_workstation_on_and_off_once(tmp_path):
    done = run_demo("--schedule", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    positions = [done.stdout.index(text) for text in SCHEDULE_OUTPUT]
    assert positions == sorted(positions)
    assert power_commands(done.stdout) == [("workstation", "on"), ("workstation", "off")]
    assert "closed, opens today at 19:00" in done.stdout


def test_ups_demo_sheds_two_pools_in_order_and_powers_them_on_again(tmp_path):
    done = run_demo("--ups", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    commands = power_commands(done.stdout)
    assert sorted(commands[:2]) == [("compute-1", "on"), ("storage-1", "on")]
    assert commands[2:] == [("compute-1", "off"), ("storage-1", "off"), ("storage-1", "on"), ("compute-1", "on")]


def test_reclaim_demo_reclaims_and_returns_workstation_without_power_off(tmp_path):
    directory = tmp_path / "demo"
    with demo_with_keep("--reclaim", "--data-dir", str(directory)) as text:
        endpoints = json.loads((directory / "sandbox.json").read_text())
        with urllib.request.urlopen(f"{endpoints['bmc']}/ledger") as answer:
            commands = [json.loads(line) for line in answer.read().splitlines() if line]
        with connected(endpoints["kubeconfig"]) as (client, namespace, _):
            node = client.get(CoreNode, "workstation")
            schedule = client.get(ScheduledMachine, "workstation", namespace)
            reclaims = client.list(NodeReclaim, namespace).items
            pods = [pod for pod in client.list(Pod, namespace).items if pod.metadata.labels.get("app")]
            origin, secret = re.search(r"Web UI with buttons: (\S+)/dashboard\?secret=(\S+)", text).groups()
            headers = {"Authorization": f"Bearer {secret}", "Content-Type": "application/json"}
            url = f"{origin}/api/v1/machines/{namespace}/workstation/reclaim"
            urllib.request.urlopen(urllib.request.Request(url, b'{"reason": "my turn"}', headers)).close()
            assert client.get(NodeReclaim, "workstation", namespace).spec.reason.startswith("my turn")
    step_times = reclaim_step_times(map(json.loads, Path(endpoints["writes"]).read_text().splitlines()))

    assert [(entry["machine"], entry["command"]) for entry in commands] == [("workstation", "on")]
    assert list(step_times) == list(ReclaimStep)
    assert (
        step_times[ReclaimStep.REQUESTED]
        < step_times[ReclaimStep.RECLAIMED]
        < step_times[ReclaimStep.CORDONED]
        < step_times[ReclaimStep.PODS_DELETED]
    )
    assert not node.spec.unschedulable
    assert not [taint for taint in node.spec.taints if taint.key.startswith(names.GROUP)]
    assert names.ANNOTATION_RECLAIM_REQUESTED not in node.metadata.annotations
    assert schedule.spec.schedule.enabled
    assert not reclaims
    assert [(pod.status.phase, pod.spec.node_name) for pod in pods] == [("Running", "workstation")] * 6
    positions = [text.index(expected) for expected in RECLAIM_OUTPUT]
    assert positions == sorted(positions)
    assert describe_detection("events" if has_process_events() else "polling") in text


def test_default_demo_wakes_only_the_gpu_machine_and_leaves_a_usable_cluster(tmp_path):
    def run_in_cluster(*command):
        done = run_in_demo(tmp_path / "demo", *command)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    with demo_with_keep("--data-dir", str(tmp_path / "demo")) as text:
        assert power_commands(text) == [("gpu", "on"), ("gpu", "off")]
        used, always_on = map(int, re.search(r"used (\d+) Wh. Always on, they would have used (\d+) Wh", text).groups())
        assert 0 < used < always_on
        assert "\nWARN" not in run_in_cluster(sys.executable, "-m", "homelab_autoscaler.cli", "doctor")
        # The label activates further policies, which must still allow the demo's startup Jobs.
        run_in_cluster(kubectl_path(), "label", "namespace", "homelab-pools", f"{names.LABEL_WAKE_ON_LAN}=true")
        run_in_cluster(kubectl_path(), "apply", f"--filename={ROOT}/examples/power-cut/pool.yaml")
        status = run_in_demo(
            tmp_path / "demo", sys.executable, "-m", "homelab_autoscaler.cli", "power", "status", "compute-1"
        )
        assert "does not contact real ones" in status.stdout + status.stderr
        header, body, url = re.search(r"curl -H 'Authorization: (.+)' --json '(.+)' (\S+)", text).groups()
        headers = {"Authorization": header, "Content-Type": "application/json"}
        for target in (url, url.replace("machines", "schedules").replace("gpu/on", "office/extend")):
            urllib.request.urlopen(urllib.request.Request(target, body.encode(), headers)).close()
        ledger = tmp_path / "demo" / "power-ledger.jsonl"
        eventually(lambda: ledger.read_text().count("\n") == 4, 60, what="two more power commands")
        added = [json.loads(line) for line in ledger.read_text().splitlines()[2:]]
    assert {(entry["machine"], entry["command"]) for entry in added} == {("gpu", "on"), ("tower", "on")}


def has_process_events():
    """Return whether this user can receive kernel process events."""
    try:
        KernelEvents().close()
    except EventsUnavailableError:
        return False
    return True


def test_ten_operator_crashes_do_not_change_power_commands(tmp_path):
    """With this seed, the first kills follow each other closely during the boot."""
    done = run_demo("--kills=10", "--seed=951377", "--data-dir", str(tmp_path / "demo"))

    assert done.returncode == 0, done.stdout + done.stderr
    assert "Killed the operator (10 of 10" in done.stdout
    assert power_commands(done.stdout) == [("gpu", "on"), ("gpu", "off")]


def test_interrupted_demo_leaves_no_process(tmp_path):
    directory = tmp_path / "demo"
    demo = subprocess.Popen(
        [sys.executable, "-m", "homelab_autoscaler.cli", "demo", "--data-dir", str(directory)],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    for line in demo.stdout:
        if "Creating a pool" in line:
            break
    demo.send_signal(signal.SIGINT)
    demo.communicate(timeout=60)

    assert demo.returncode == 128 + signal.SIGINT
    leftover_processes = subprocess.run(["pgrep", "-f", str(directory)], capture_output=True, text=True, check=False)
    assert leftover_processes.stdout == ""


def test_non_empty_data_directory_is_rejected_and_unchanged(tmp_path):
    (tmp_path / "mine").write_text("precious")

    done = run_demo("--data-dir", str(tmp_path))

    assert done.returncode == 1
    assert f"--data-dir: {tmp_path} is not empty" in done.stderr
    assert (tmp_path / "mine").read_text() == "precious"


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("--schedule", "--machines=5"),
        ("--reclaim", "--ups"),
        ("--example=nas", "--schedule"),
        ("--example=nas", "--machines=5"),
        ("--example=nas", "--kills=1"),
    ],
)
def test_incompatible_flags_are_rejected(first, second):
    done = run_demo(first, second)

    assert done.returncode == 2
    assert f"{first.partition('=')[0]} and {second.partition('=')[0]} cannot be used together" in done.stderr
