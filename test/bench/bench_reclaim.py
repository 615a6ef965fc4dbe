"""Benchmark reclaim latency and the agent's resource use.

Run: python test/bench/bench_reclaim.py [runs]. All processes share this computer's CPUs. The agent is measured from the
start of a program to the Node annotation, with kernel process events (if permitted) and with polling. The operator is
measured from the annotation until 30 pods are gone. Times come from the API server's write log. Targets are printed,
not asserted.
"""

from __future__ import annotations

import contextlib
import io
import json
import os
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from observed.agent import ObservedAgent, spawn_idle_processes
from observed.cluster import ObservedCluster, until
from observed.table import Target, percentile, print_table

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Pod, Secret
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, ReclaimPhase, SlotPhase
from homelab_autoscaler.cli.commands.reclaim import return_machine
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.processes import ChildProcesses
from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times
from homelab_simulation.demo.summary import fetch

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

RUNS = 50
"""Each run starts and stops 30 processes, which takes seconds. Use 200 runs for a p99 that is not just the maximum."""
PODS = 30
PROCESSES = 400
AGENT_NODE = "desk"
"""A running machine without a slot, used to measure the agent."""
MACHINE_ID = "3f2a9c1e77aa4f0b9a510d2c6f1be001"
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2}
IDLE_SECONDS = 20.0
EVENTS = 150
STORM = 5000
REQUEST_ANNOTATIONS = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)

TIMES = {
    "events_sent": Target("process events: program starts -> request sent", 10, "ms"),
    "events_written": Target("process events: program starts -> node annotated", 20, "ms"),
    "polling_sent": Target("polling: program starts -> request sent", 260, "ms"),
    "polling_written": Target("polling: program starts -> node annotated", 270, "ms"),
    ReclaimStep.RECLAIMED: Target("node annotated -> held by a NodeReclaim", None, "ms"),
    ReclaimStep.CORDONED: Target("node annotated -> cordoned", None, "ms"),
    ReclaimStep.PODS_DELETED: Target(f"node annotated -> {PODS} pod deletes accepted", 300, "ms"),
    ReclaimStep.SCHEDULE_DISABLED: Target("node annotated -> schedule off", None, "ms"),
    ReclaimStep.PODS_GONE: Target(f"node annotated -> {PODS} pods ended", None, "ms"),
}
COSTS = {
    "memory": Target("agent: resident memory, highest", 40, "MiB"),
    "idle": Target("agent: CPU while idle, with process events", 0.2, "%"),
    "event": Target("agent: CPU for each program that starts", 300, "us"),
    "storm": Target(f"agent: CPU while {STORM:,} programs start, one by one", None, "%"),
    "polling": Target(f"agent: CPU when it polls {PROCESSES} processes", 2, "%"),
    "commands": Target("power commands after a request was written", 0, ""),
}


def main() -> int:
    """Measure and print."""
    runs = next((int(text) for text in sys.argv[1:] if text.isdigit()), RUNS)
    print(
        f"{runs} runs each, {os.cpu_count()} processors, load {os.getloadavg()[0]:.1f} at the beginning",
        end="",
        flush=True,
    )
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        times, costs = ReclaimBenchmark(Path(name), children).measure(runs)
    print(f" and {os.getloadavg()[0]:.1f} at the end")
    p50, p99 = ({key: percentile(taken, part) * 1000 for key, taken in times.items()} for part in (0.5, 0.99))
    print_table(TIMES, ["p50", "p99"], [p50, p99])
    print()
    print_table(COSTS, ["measured"], [costs])
    return 0


class ReclaimBenchmark(ObservedCluster):
    """Uses two workstations: one to measure the agent and one to measure the operator."""

    def measure(self, runs: int) -> tuple[dict[str, list[float]], dict[str, float]]:
        """Return the seconds of each run keyed like `TIMES`, and the values for `COSTS`."""
        machine = {"capacity": pool.MACHINE_CAPACITY, "behaviour": BEHAVIOUR}
        desk = {**machine, "name": AGENT_NODE, "machineID": MACHINE_ID, "initiallyOn": True}
        self.start_control_plane([desk, {**machine, "name": workstation.NAME}])
        until(lambda: any(node.name == AGENT_NODE for node in self.client.list(CoreNode).items))
        times: dict[str, list[float]] = {}
        costs: dict[str, float] = {}
        for mode, flags in (("events", ()), ("polling", ("--polling",))):
            if mode == "events" and not has_process_events():
                print("; this user gets no process events", end="", flush=True)
                continue
            with self._agent(*flags) as agent:
                taken = [self._program(agent) for _ in range(runs)]
                times[f"{mode}_sent"], times[f"{mode}_written"] = map(list, zip(*taken, strict=True))
                costs["memory"] = max(agent.memory(), costs.get("memory", 0))
                costs |= measure_event_cost(agent) if mode == "events" else measure_polling_cost(agent)
        self._set_up_workstation()
        until(self._is_running_workload)
        powered = self._power_commands()
        handovers = [self._measure_reclaim() for _ in range(runs)]
        costs["commands"] = self._power_commands() - powered
        return times | {step: [found[step] for found in handovers] for step in handovers[0]}, costs

    def _agent(self, *flags: str) -> ObservedAgent:
        """Start an agent that watches for the game. No operator runs yet, so write its ConfigMap here."""
        self._game = self.directory / "space-battle"
        self._game.write_text("sleep 60\n")
        (self.directory / "machine-id").write_text(MACHINE_ID)
        name = config_map_name(AGENT_NODE)
        if not any(found.name == name for found in self.client.list(ConfigMap, pool.NAMESPACE).items):
            body = {"metadata": {"name": name}, "data": {CONFIG_KEY: render_config([f"argv:{self._game}"])}}
            self.client.create_json(ConfigMap, body, pool.NAMESPACE)
        agent = ObservedAgent(
            f"--kubeconfig={self.directory / 'kubeconfig'}",
            f"--node-name={AGENT_NODE}",
            f"--namespace={pool.NAMESPACE}",
            f"--machine-id-path={self.directory / 'machine-id'}",
            "--match-pods",  # The benchmark itself may run in a pod.
            *flags,
        )
        agent.wait_until_ready()
        return agent

    def _program(self, agent: ObservedAgent) -> tuple[float, float]:
        """Start the game and return the seconds until the request was sent and until it was stored."""
        revision = self.revision()
        begun = time.time()
        game = subprocess.Popen(["sh", str(self._game)], start_new_session=True)
        sent = agent.wait_for_request()
        until(lambda: ReclaimStep.REQUESTED in self._steps(revision))
        written = self._steps(revision)[ReclaimStep.REQUESTED]
        os.killpg(game.pid, 9)
        game.wait()
        self._annotate(AGENT_NODE, dict.fromkeys(REQUEST_ANNOTATIONS))
        agent.wait_until_ready()
        return sent - begun, written - begun

    def _set_up_workstation(self) -> None:
        """Create a permanently scheduled workstation with a workload, and start the operator."""
        self.client.create_json(Group, workstation.group(), pool.NAMESPACE)
        bmc = json.loads((self.directory / "sandbox.json").read_text())["bmc"]
        self.client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        self.client.create_json(Node, workstation.slot(bmc), pool.NAMESPACE)
        self.client.create_json(ScheduledMachine, workstation.always_on_schedule("space-battle"), pool.NAMESPACE)
        self.client.create_json(workstation.Deployment, workstation.workload(PODS), pool.NAMESPACE)
        self.start_manager("--grpc-address=")

    def _measure_reclaim(self) -> dict[str, float]:
        """Reclaim and return the machine. Return the seconds from the request to each step."""
        until(self._is_running_workload, every=0.2)
        revision = self.revision()
        self._annotate(
            workstation.NAME,
            dict(zip(REQUEST_ANNOTATIONS, ("true", "bench", datetime.now(UTC).isoformat()), strict=True)),
        )
        until(self._is_reclaimed, every=0.2)  # Read the write log only afterwards, because reading it loads the server.
        asked = next(write for write in self.writes(revision, "nodes") if write["agent"] == "bench")
        begun = datetime.fromisoformat(asked["time"]).timestamp()
        with contextlib.redirect_stdout(io.StringIO()):
            return_machine(workstation.NAME, kubeconfig=str(self.directory / "kubeconfig"), namespace=pool.NAMESPACE)
        return {step: at - begun for step, at in self._steps(revision).items()}

    def _is_running_workload(self) -> bool:
        slot = self.client.get(Node, workstation.NAME, pool.NAMESPACE)
        pods = self.client.list(Pod, pool.NAMESPACE).items
        running = [pod for pod in pods if pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME]
        return slot.status.phase is SlotPhase.READY and len(running) == PODS

    def _is_reclaimed(self) -> bool:
        reclaims = self.client.list(NodeReclaim, pool.NAMESPACE).items
        return any(reclaim.status.phase is ReclaimPhase.HELD for reclaim in reclaims)

    def _steps(self, revision: int) -> dict[ReclaimStep, float]:
        return reclaim_step_times(self.writes(revision))

    def _annotate(self, node: str, annotations: JsonObject) -> None:
        self.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": annotations}}))

    def _power_commands(self) -> int:
        bmc = json.loads((self.directory / "sandbox.json").read_text())["bmc"]
        return len(fetch(f"{bmc}/ledger").splitlines())


def has_process_events() -> bool:
    """Return whether this user can receive kernel process events."""
    try:
        KernelEvents().close()
    except EventsUnavailableError:
        return False
    return True


def measure_event_cost(agent: ObservedAgent) -> dict[str, float]:
    """Measure the agent's CPU use with kernel process events."""
    idle = agent.share(IDLE_SECONDS)
    before = agent.cpu_seconds()
    for _ in range(EVENTS):
        subprocess.run(["/bin/true"], check=True)
        time.sleep(0.01)
    each = (agent.cpu_seconds() - before) / EVENTS
    before, begun = agent.cpu_seconds(), time.monotonic()
    subprocess.run(["sh", "-c", f"i=0; while [ $i -lt {STORM} ]; do /bin/true; i=$((i+1)); done"], check=True)
    storm = (agent.cpu_seconds() - before) / (time.monotonic() - begun)
    return {"idle": idle, "event": each * 1e6, "storm": storm * 100}


def measure_polling_cost(agent: ObservedAgent) -> dict[str, float]:
    """Measure the agent's CPU use while it polls many processes."""
    others = spawn_idle_processes(PROCESSES)
    agent.share(1)  # Let the agent inspect each new process once.
    share = agent.share(IDLE_SECONDS)
    for other in others:
        other.kill()
        other.wait()
    return {"polling": share}


if __name__ == "__main__":
    sys.exit(main())
