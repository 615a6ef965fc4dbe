"""The reclaim demo scenario. The owner of a workstation starts a game and gets the machine back immediately.

The machine is simulated. The game and the agent that detects it are real local processes, which stand in for the ones
on the workstation.
"""

import json
import subprocess
import sys
from typing import TYPE_CHECKING, Final, override

from rich.box import SIMPLE_HEAD
from rich.console import Group as Lines
from rich.table import Table
from rich.text import Text

from homelab_api import names
from homelab_api.core import ConfigMap, Namespace, Pod, Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, ReclaimPhase, SlotPhase
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS, POLL_INTERVAL_MS, config_map_name
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times
from homelab_simulation.demo.scenarios.base import START_TIMEOUT, TIMEOUT_MARGIN, Scenario, ScenarioOptions
from homelab_simulation.demo.summary import fetch, power_commands_section
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioResult
    from homelab_simulation.demo.screen import Screen

GAME: Final = "space-battle"
PODS: Final = 6
_MACHINE_ID: Final = "5ba7e5ba7e5ba7e5ba7e5ba7e5ba7e00"
"""Given to both the simulated machine and the agent, which checks that the Node has its machine ID."""
_WORK_SECONDS: Final = 40.0
"""How long the demo shows the workload, in seconds before dividing by the time factor."""
_GAME_SECONDS: Final = 80.0
"""How long the demo shows the game, in seconds before dividing by the time factor."""
_BAR_WIDTH: Final = 20
"""The width of the longest bar, in characters."""
_STEP_DESCRIPTIONS: Final = {
    ReclaimStep.REQUESTED: "The agent requested a reclaim",
    ReclaimStep.RECLAIMED: "The operator created a NodeReclaim",
    ReclaimStep.CORDONED: "The node was cordoned",
    ReclaimStep.PODS_DELETED: f"All {PODS} pods were told to stop",
    ReclaimStep.SCHEDULE_DISABLED: "The schedule was disabled",
    ReclaimStep.PODS_GONE: "The last pod stopped",
}


class ReclaimScenario(Scenario):
    """Reclaims a workstation when a game starts, and returns it to the cluster afterwards."""

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=[{**machine, "machineID": _MACHINE_ID} for machine in pool.machines([workstation.NAME])],
            manager_flags=("--grpc-address=",),  # Disables the provider, as there is no Cluster Autoscaler.
        )
        self._game_script = directory / GAME
        self._step_delays: dict[ReclaimStep, float] = {}
        """Seconds from the start of the game to each step of the reclaim."""

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Run a workload, reclaim and return the machine, and check that no power command was sent."""
        self._start_workload(client, endpoints)
        self._start_agent(client, endpoints)
        # The ledger is the simulated BMC's log of power commands.
        ledger_before = fetch(f"{endpoints.bmc}/ledger")
        self._reclaim(client)
        self._return_machine(client, endpoints)
        if fetch(f"{endpoints.bmc}/ledger") != ledger_before:
            raise CommandError("a power command was sent to the reclaimed machine")
        self._screen.step(f"The workstation is running {PODS} pods again. It was never powered off")

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return a chart of the reclaim's steps and the power ledger."""
        return Lines(
            Text.assemble(
                ("Time from the start of the game", "bold"), ("  (real time, from the API server's log)", "dim")
            ),
            _steps_table(self._step_delays),
            power_commands_section(outcome.endpoints),
        )

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for repeating and inspecting a reclaim."""
        del outcome
        return (
            f"sh {self._game_script}   # Start the game again. Stop it with Ctrl-C",
            "kubectl get nodereclaims -o wide",
            f"homelab-autoscaler explain {workstation.NAME}",
            f"homelab-autoscaler return {workstation.NAME}",
        )

    def _start_workload(self, client: Client, endpoints: SandboxEndpoints) -> None:
        self._screen.step(f"Adding a workstation that stays in the cluster until its owner starts the game {GAME}")
        body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": names.AGENT_NAMESPACE}}
        client.create_json(Namespace, body, namespace=None)
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, workstation.group(), pool.NAMESPACE)
        client.create_json(Node, workstation.slot(endpoints.bmc), pool.NAMESPACE)
        client.create_json(ScheduledMachine, workstation.always_on_schedule(str(self._game_script)), pool.NAMESPACE)
        client.create_json(workstation.Deployment, workstation.workload(PODS), pool.NAMESPACE)
        self._wait_for_snapshot(
            client,
            _is_workload_running,
            "the pods did not start on the workstation",
            self._settings.boot_budget + TIMEOUT_MARGIN,
        )
        self._screen.step(f"The owner is away, and the workstation is running {PODS} pods")

    def _start_agent(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Start the agent, as its DaemonSet would on a node that the manager has labeled."""
        self._wait_for_object(
            client,
            ConfigMap,
            config_map_name(workstation.NAME),
            names.AGENT_NAMESPACE,
            "the operator did not create the agent's ConfigMap",
        )
        client.create_json(Pod, _agent_pod(), names.AGENT_NAMESPACE)
        machine_id_file = self._directory / "machine-id"
        machine_id_file.write_text(_MACHINE_ID, encoding="ascii")
        metrics_port = free_port()
        self._children.start(
            "agent",
            [
                "agent",
                f"--kubeconfig={endpoints.kubeconfig}",
                f"--node-name={workstation.NAME}",
                f"--namespace={names.AGENT_NAMESPACE}",
                f"--machine-id-path={machine_id_file}",
                f"--metrics-address=127.0.0.1:{metrics_port}",
                "--match-pods",  # Otherwise the agent would ignore the game if the demo runs in a pod.
            ],
        )
        self._screen.step("Starting the reclaim agent, which watches for the game")
        self._wait(
            lambda: _detection_source(metrics_port) is not None,
            "the agent did not start watching processes",
            START_TIMEOUT,
        )
        self._screen.info(describe_detection(_detection_source(metrics_port) or ""))
        self._display_for(client, _WORK_SECONDS / self._options.time_factor)

    def _reclaim(self, client: Client) -> None:
        """Start the game, which makes the agent request a reclaim, and wait until the reclaim is complete."""
        self._game_script.write_text("#!/bin/sh\n# A stand-in for a game. Only its name matters.\nsleep 86400\n")
        # A list returns the server's current revision, whatever its kind. Only later writes belong to the reclaim.
        revision = client.list(Group, pool.NAMESPACE).resource_version
        game = self._children.start_command("game", ["sh", str(self._game_script)])
        self._screen.step(f"The owner starts {GAME} (a real process on this computer, PID {game.pid})")

        def show_steps_and_check_pods_gone() -> bool:
            """Show each new step of the reclaim, and return whether all pods are gone."""
            reply = client.transport.request("GET", f"/sandbox/writes?since={revision}")
            for step, happened_at in reclaim_step_times(json.loads(reply.body)["writes"]).items():
                if step not in self._step_delays:
                    self._step_delays[step] = happened_at - game.started_at
                    self._screen.info(f"{self._step_delays[step] * 1000:6.0f} ms  {_STEP_DESCRIPTIONS[step]}")
            return ReclaimStep.PODS_GONE in self._step_delays

        self._wait(show_steps_and_check_pods_gone, "the pods were not removed from the workstation", TIMEOUT_MARGIN)
        self._wait_for_snapshot(
            client,
            lambda snapshot: _slot_phase(snapshot) is SlotPhase.RECLAIMED,
            "the workstation was not reported as Reclaimed",
            TIMEOUT_MARGIN,
        )
        self._wait(lambda: _is_reclaim_complete(client), "the reclaim did not complete", TIMEOUT_MARGIN)
        self._screen.step(
            "The owner has the workstation to themselves. It stays on, and the replacement pods are pending"
        )
        self._display_for(client, _GAME_SECONDS / self._options.time_factor)

    def _return_machine(self, client: Client, endpoints: SandboxEndpoints) -> None:
        self._children.stop_named("game")
        self._screen.step("The owner quits the game and returns the workstation to the cluster")
        command = ["return", workstation.NAME]
        self._screen.info(f"$ homelab-autoscaler {' '.join(command)}")
        result = subprocess.run(  # noqa: S603 - runs this project's CLI
            [sys.executable, "-m", "homelab_autoscaler.cli", *command, f"--kubeconfig={endpoints.kubeconfig}"],
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode:
            raise CommandError(f"`homelab-autoscaler return` failed: {result.stderr}")
        self._screen.info(result.stdout.strip())
        self._wait_for_snapshot(
            client,
            _is_workload_running,
            "the pods did not start on the returned workstation",
            self._settings.boot_budget + TIMEOUT_MARGIN,
        )


def describe_detection(source: str) -> str:
    """Return a sentence that explains how the agent detects processes on this host.

    Args:
        source: `events` or `polling`, as reported by the agent's metrics.
    """
    if source == "events":
        return "The kernel notifies the agent of each new process."
    return f"Kernel process events are not available, so the agent scans all processes every {POLL_INTERVAL_MS} ms."


def _detection_source(port: int) -> str | None:
    """Return the agent's detection method from its metrics, or None if it is not detecting yet."""
    try:
        lines = fetch(f"http://127.0.0.1:{port}/metrics").splitlines()
    except OSError:  # The agent is still starting.
        return None
    for source in ("events", "polling"):
        if f'homelab_agent_source{{source="{source}"}} 1' in lines:
            return source
    return None


def _agent_pod() -> JsonObject:
    """Return a pod that represents the agent's process. It is a mirror pod, because the sandbox runs no DaemonSets."""
    return {
        "metadata": {"name": "agent", "labels": AGENT_LABELS, "annotations": {names.ANNOTATION_MIRROR_POD: "demo"}},
        "spec": {
            "nodeName": workstation.NAME,
            "tolerations": [{"operator": "Exists"}],
            "containers": [{"name": "agent", "image": "agent"}],
        },
    }


def _steps_table(delays: Mapping[ReclaimStep, float]) -> Table:
    table = Table(box=SIMPLE_HEAD, pad_edge=False, header_style="bold")
    table.add_column("AFTER", justify="right", no_wrap=True)
    table.add_column("", no_wrap=True)
    table.add_column("STEP")
    longest = max(delays.values())
    for step, delay in delays.items():
        bar = "█" * max(1, round(delay / longest * _BAR_WIDTH))
        table.add_row(f"{delay * 1000:.0f} ms", Text(bar, style="magenta"), _STEP_DESCRIPTIONS[step])
    return table


def _is_reclaim_complete(client: Client) -> bool:
    """Return whether the NodeReclaim reports that the machine is out of the cluster and available to its owner."""
    return client.get(NodeReclaim, workstation.NAME, pool.NAMESPACE).status.phase is ReclaimPhase.HELD


def _slot_phase(snapshot: PoolSnapshot) -> SlotPhase | None:
    return snapshot.slots[0].status.phase


def _is_workload_running(snapshot: PoolSnapshot) -> bool:
    workload = [pod for pod in snapshot.pods if pod.namespace == pool.NAMESPACE]
    running = [pod for pod in workload if pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME]
    return _slot_phase(snapshot) is SlotPhase.READY and len(running) == PODS
