"""Measure the time from the start of a program until the node is cordoned and 30 pod deletes are accepted.

Run: make bench BENCH=reclaim [ARGS="runs"]. Each run includes the real agent and the operator.
"""

import contextlib
import io
import json
import sys
import time

from observed.cluster import POOL_NAMESPACE, ObservedCluster, child_processes, until
from observed.table import BRIEF, percentile, report

from homelab_api import names
from homelab_api.core import ConfigMap, Namespace, Pod, Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, ReclaimPhase, SlotPhase
from homelab_autoscaler.cli.commands.reclaim import return_machine
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times

RUNS = 1 if BRIEF else 100
"""With fewer than 100 runs, the p99 is the maximum."""
PODS = 30
MACHINE_ID = "3f2a9c1e77aa4f0b9a510d2c6f1be001"
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2}
AGENT = """
import sys
from homelab_autoscaler.cli.commands.agent import main
from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher
original_scan = ProcessWatcher._full_scan
def scan(self):
    original_scan(self)
    print("scan complete", flush=True)
ProcessWatcher._full_scan = scan
sys.exit(main(sys.argv[1:]))
"""
"""The agent's `main`, extended to print a line when it is ready to detect a new process."""


def main() -> None:
    """Measure and report the bar."""
    runs = int(sys.argv[1]) if sys.argv[1:] else RUNS
    with child_processes() as (directory, children):
        seconds = ReclaimBenchmark(directory, children).measure(runs)
    detection = "process events" if has_process_events() else "polling"
    title = f"reclaim until cordoned and {PODS} pod deletes, {detection}, p99 of {runs}"
    report(title, percentile(seconds, 99) * 1000, 500, "ms")


class ReclaimBenchmark(ObservedCluster):
    """Reclaims and returns one workstation repeatedly."""

    def measure(self, runs: int) -> list[float]:
        """Return the duration of each run in seconds."""
        self._game = self.directory / "space-battle"
        self._game.write_text("sleep 600\n")
        (self.directory / "machine-id").write_text(MACHINE_ID)
        machine = {"capacity": pool.MACHINE_CAPACITY, "behaviour": BEHAVIOUR, "machineID": MACHINE_ID}
        self.start_control_plane([{**machine, "name": workstation.NAME}])
        self._set_up_workstation()
        return [self._measure_reclaim() for _ in range(runs)]

    def _start_agent(self) -> None:
        """Start a new agent, because a running agent limits how often it requests a reclaim."""
        flags = (
            f"--kubeconfig={self.directory / 'kubeconfig'}",
            f"--node-name={workstation.NAME}",
            f"--namespace={names.AGENT_NAMESPACE}",
            f"--machine-id-path={self.directory / 'machine-id'}",
            "--match-pods",  # The benchmark itself may run in a pod.
        )
        agent = self.children.start_command("agent", (sys.executable, "-c", AGENT, *flags))

        def is_ready() -> bool:
            self.children.check()
            return "scan complete" in agent.log.read_text()

        until(is_ready)
        agent.log.unlink()

    def _set_up_workstation(self) -> None:
        """Create a permanently scheduled workstation with a workload, and start the operator."""
        self.client.create_json(Namespace, {"metadata": {"name": names.AGENT_NAMESPACE}}, None)
        self.client.create_json(Group, workstation.group(), POOL_NAMESPACE)
        bmc = json.loads((self.directory / "sandbox.json").read_text())["bmc"]
        self.client.create_json(Secret, pool.credentials(), POOL_NAMESPACE)
        self.client.create_json(Node, workstation.slot(bmc), POOL_NAMESPACE)
        self.client.create_json(ScheduledMachine, workstation.always_on_schedule(str(self._game)), POOL_NAMESPACE)
        self.client.create_json(workstation.Deployment, workstation.workload(PODS), POOL_NAMESPACE)
        self.start_manager("--grpc-address=")

    def _measure_reclaim(self) -> float:
        """Reclaim and return the machine. Return the seconds from the program's start to the last measured step."""
        until(self._is_running_workload, every=0.2)
        until(lambda: bool(self.client.list(ConfigMap, names.AGENT_NAMESPACE).items))
        self._start_agent()
        revision = self.revision()
        game = self.children.start_command("game", ("sh", str(self._game)))
        time.sleep(0.5)  # Polling would load the API server during the measurement.
        until(self._is_reclaimed, every=0.2)
        steps = reclaim_step_times(self.writes(revision))
        self.children.stop_named("game")
        self.children.stop_named("agent")
        with contextlib.redirect_stdout(io.StringIO()):
            return_machine([workstation.NAME], kubeconfig=str(self.directory / "kubeconfig"), namespace=POOL_NAMESPACE)
        return max(steps[ReclaimStep.CORDONED], steps[ReclaimStep.PODS_DELETED]) - game.started_at

    def _is_running_workload(self) -> bool:
        slot = self.client.get(Node, workstation.NAME, POOL_NAMESPACE)
        pods = self.client.list(Pod, POOL_NAMESPACE).items
        running = [pod for pod in pods if pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME]
        return slot.status.phase is SlotPhase.READY and len(running) == PODS

    def _is_reclaimed(self) -> bool:
        reclaims = self.client.list(NodeReclaim, POOL_NAMESPACE).items
        return any(reclaim.status.phase is ReclaimPhase.HELD for reclaim in reclaims)


def has_process_events() -> bool:
    """Return whether this user can receive kernel process events."""
    try:
        KernelEvents().close()
    except EventsUnavailableError:
        return False
    return True
