"""How soon an owner has their workstation back, and what the agent on it costs them.

Run: python test/bench/bench_reclaim.py [runs]. Starts the embedded control plane, the agent and the manager as
processes; all of them and the programs that are started share the computer's processors. First the agent alone: a real
program starts, and the request is written onto the node; once with the kernel's process events, where this user gets
them, and once with polling. Then the manager alone: a request is written, and a machine with 30 pods is cleared and
given back. Times are those of the server's log of writes. Prints tables with bars; asserts nothing.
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

from observed.agent import ObservedAgent, crowd
from observed.cluster import ObservedCluster, until
from observed.table import Bar, percentile, show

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
"""Each handover starts and ends 30 processes, which takes seconds. With 200 runs a p99 is more than the highest."""
PODS = 30
PROCESSES = 400
DESK = "desk"
"""A machine that is on and that no manager knows, for the agent."""
MACHINE_ID = "3f2a9c1e77aa4f0b9a510d2c6f1be001"
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2}
IDLE_SECONDS = 20.0
EVENTS = 150
STORM = 5000
MARKS = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)

TIMES = {
    "events_sent": Bar("process events: program starts -> request sent", 10, "ms"),
    "events_written": Bar("process events: program starts -> node annotated", 20, "ms"),
    "polling_sent": Bar("polling: program starts -> request sent", 260, "ms"),
    "polling_written": Bar("polling: program starts -> node annotated", 270, "ms"),
    ReclaimStep.RECLAIMED: Bar("node annotated -> held by a NodeReclaim", None, "ms"),
    ReclaimStep.CORDONED: Bar("node annotated -> cordoned", None, "ms"),
    ReclaimStep.PODS_DELETED: Bar(f"node annotated -> {PODS} pod deletes accepted", 300, "ms"),
    ReclaimStep.SCHEDULE_DISABLED: Bar("node annotated -> schedule off", None, "ms"),
    ReclaimStep.PODS_GONE: Bar(f"node annotated -> {PODS} pods ended", None, "ms"),
}
COSTS = {
    "memory": Bar("agent: resident memory, highest", 40, "MiB"),
    "idle": Bar("agent: processor while idle, with process events", 0.2, "%"),
    "event": Bar("agent: processor for each program that starts", 300, "us"),
    "storm": Bar(f"agent: processor while {STORM:,} programs start, one by one", None, "%"),
    "polling": Bar(f"agent: processor when it polls {PROCESSES} processes", 2, "%"),
    "commands": Bar("power commands after a request was written", 0, ""),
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
        times, costs = Office(Path(name), children).measure(runs)
    print(f" and {os.getloadavg()[0]:.1f} at the end")
    halves, mosts = ({key: percentile(taken, part) * 1000 for key, taken in times.items()} for part in (0.5, 0.99))
    show(TIMES, ["p50", "p99"], [halves, mosts])
    print()
    show(COSTS, ["measured"], [costs])
    return 0


class Office(ObservedCluster):
    """Two workstations: one for the agent, one for the manager."""

    def measure(self, runs: int) -> tuple[dict[str, list[float]], dict[str, float]]:
        """Seconds of every run for each of `TIMES`, and `COSTS`."""
        machine = {"capacity": pool.MACHINE_CAPACITY, "behaviour": BEHAVIOUR}
        desk = {**machine, "name": DESK, "machineID": MACHINE_ID, "initiallyOn": True}
        self.start_control_plane([desk, {**machine, "name": workstation.NAME}])
        until(lambda: any(node.name == DESK for node in self.client.list(CoreNode).items))
        times: dict[str, list[float]] = {}
        costs: dict[str, float] = {}
        for way, flags in (("events", ()), ("polling", ("--polling",))):
            if way == "events" and not kernel_tells():
                print("; this user gets no process events", end="", flush=True)
                continue
            with self._agent(*flags) as agent:
                taken = [self._program(agent) for _ in range(runs)]
                times[f"{way}_sent"], times[f"{way}_written"] = map(list, zip(*taken, strict=True))
                costs["memory"] = max(agent.memory(), costs.get("memory", 0))
                costs |= heard(agent) if way == "events" else polled(agent)
        self._hire()
        until(self._serves)
        powered = self._power_commands()
        handovers = [self._handover() for _ in range(runs)]
        costs["commands"] = self._power_commands() - powered
        return times | {step: [found[step] for found in handovers] for step in handovers[0]}, costs

    # --- the agent ----------------------------------------------------------------------------------------------

    def _agent(self, *flags: str) -> ObservedAgent:
        """Have one look for the game; there is no manager that would."""
        self._game = self.directory / "space-battle"
        self._game.write_text("sleep 60\n")
        (self.directory / "machine-id").write_text(MACHINE_ID)
        name = config_map_name(DESK)
        if not any(found.name == name for found in self.client.list(ConfigMap, pool.NAMESPACE).items):
            body = {"metadata": {"name": name}, "data": {CONFIG_KEY: render_config([f"argv:{self._game}"])}}
            self.client.create_json(ConfigMap, body, pool.NAMESPACE)
        agent = ObservedAgent(
            f"--kubeconfig={self.directory / 'kubeconfig'}",
            f"--node-name={DESK}",
            f"--namespace={pool.NAMESPACE}",
            f"--machine-id-path={self.directory / 'machine-id'}",
            "--match-pods",  # the bench may run in one
            *flags,
        )
        agent.armed()
        return agent

    def _program(self, agent: ObservedAgent) -> tuple[float, float]:
        """Start the game; seconds until the request was sent, and until it was on the node."""
        revision = self.revision()
        begun = time.time()
        game = subprocess.Popen(["sh", str(self._game)], start_new_session=True)
        sent = agent.asked()
        until(lambda: ReclaimStep.REQUESTED in self._steps(revision))
        written = self._steps(revision)[ReclaimStep.REQUESTED]
        os.killpg(game.pid, 9)
        game.wait()
        self._mark(DESK, dict.fromkeys(MARKS))
        agent.armed()
        return sent - begun, written - begun

    # --- the manager --------------------------------------------------------------------------------------------

    def _hire(self) -> None:
        """Let the machine serve, with pods that are wanted all the time."""
        self.client.create_json(Group, workstation.group(), pool.NAMESPACE)
        bmc = json.loads((self.directory / "sandbox.json").read_text())["bmc"]
        self.client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        self.client.create_json(Node, workstation.slot(bmc), pool.NAMESPACE)
        self.client.create_json(ScheduledMachine, workstation.always_on_schedule("space-battle"), pool.NAMESPACE)
        self.client.create_json(workstation.Deployment, workstation.workload(PODS), pool.NAMESPACE)
        self.start_manager("--grpc-address=")

    def _handover(self) -> dict[str, float]:
        """Ask for the machine once it serves, and give it back; seconds from the request to each step."""
        until(self._serves, every=0.2)
        revision = self.revision()
        self._mark(workstation.NAME, dict(zip(MARKS, ("true", "bench", datetime.now(UTC).isoformat()), strict=True)))
        until(self._held, every=0.2)  # the log of writes is read afterwards: that costs the server something
        asked = next(write for write in self.writes(revision, "nodes") if write["agent"] == "bench")
        begun = datetime.fromisoformat(asked["time"]).timestamp()
        with contextlib.redirect_stdout(io.StringIO()):
            return_machine(workstation.NAME, kubeconfig=str(self.directory / "kubeconfig"), namespace=pool.NAMESPACE)
        return {step: at - begun for step, at in self._steps(revision).items()}

    def _serves(self) -> bool:
        slot = self.client.get(Node, workstation.NAME, pool.NAMESPACE)
        pods = self.client.list(Pod, pool.NAMESPACE).items
        at_work = [pod for pod in pods if pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME]
        return slot.status.phase is SlotPhase.READY and len(at_work) == PODS

    def _held(self) -> bool:
        reclaims = self.client.list(NodeReclaim, pool.NAMESPACE).items
        return any(reclaim.status.phase is ReclaimPhase.HELD for reclaim in reclaims)

    def _steps(self, revision: int) -> dict[ReclaimStep, float]:
        return reclaim_step_times(self.writes(revision))

    def _mark(self, node: str, annotations: JsonObject) -> None:
        self.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": annotations}}))

    def _power_commands(self) -> int:
        bmc = json.loads((self.directory / "sandbox.json").read_text())["bmc"]
        return len(fetch(f"{bmc}/ledger").splitlines())


def kernel_tells() -> bool:
    """Whether a process of this user hears of programs that start."""
    try:
        KernelEvents().close()
    except EventsUnavailableError:
        return False
    return True


def heard(agent: ObservedAgent) -> dict[str, float]:
    """What it costs to hear of programs."""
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


def polled(agent: ObservedAgent) -> dict[str, float]:
    """What it costs to look at many processes."""
    others = crowd(PROCESSES)
    agent.share(1)  # it looks at each of them once
    share = agent.share(IDLE_SECONDS)
    for other in others:
        other.kill()
        other.wait()
    return {"polling": share}


if __name__ == "__main__":
    sys.exit(main())
