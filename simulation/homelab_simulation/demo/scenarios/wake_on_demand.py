"""The default demo scenario. A pending pod wakes the only machine with a GPU, which powers off when it is idle."""

from typing import TYPE_CHECKING, Final, override

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_simulation.demo import pool
from homelab_simulation.demo.scenarios.base import START_TIMEOUT, TIMEOUT_MARGIN, Scenario, is_scaled_to_zero
from homelab_simulation.demo.summary import autoscaling_report

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioOptions, ScenarioResult
    from homelab_simulation.demo.screen import Screen

_POOL: Final = "homelab"
_POD: Final = "ollama"
_GPU: Final = {"nvidia.com/gpu": "1"}
_WORK_SECONDS: Final = 60.0
_IDLE_SECONDS: Final = 60.0
_CAPACITIES: Final = {
    "gpu": {"cpu": "8", "memory": "32Gi", "pods": "110", **_GPU},
    "mini": pool.MACHINE_CAPACITY,
    "tower": {"cpu": "16", "memory": "64Gi", "pods": "110"},
}
_WATTS: Final = {"gpu": {"idle": 70, "max": 420, "standby": 2}, "mini": {"idle": 10, "max": 45, "standby": 1}}


class WakeOnDemandScenario(Scenario):
    """Runs one pod in a pool of different machines."""

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        machine_names = [*_CAPACITIES, *map(pool.slot_name, range(1, options.machines))][: options.machines]
        machines = [
            machine | {"capacity": _CAPACITIES.get(machine["name"], pool.MACHINE_CAPACITY)}
            for machine in pool.machines(machine_names)
        ]
        super().__init__(options, directory, children, screen, machines=machines, manager_flags=("--grpc-address=",))

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Create the pool, run the pod and wait until its machine is off again."""
        idle_timeout = pool.format_duration(_IDLE_SECONDS / self._options.time_factor)
        spec = {"wakeOnDemand": {"idleTimeout": idle_timeout}, "energy": pool.TARIFF}
        slots = [_slot(machine, endpoints.bmc) for machine in self._machines]
        self._create_pool(client, {"metadata": {"name": _POOL}, "spec": spec}, slots)
        with self._manager_killer(client) as killer:
            self._run_pod(client)
            self._delete_pod(client)
            if self._options.kills:
                self._finish_kills(client, killer, min_completed_claims=1)

    @override
    def add_examples(self, client: Client) -> None:
        """Give the last machine a schedule."""
        schedule = pool.office_schedule(self._machines[-1]["name"], self._clock.now())
        client.create_json(ScheduledMachine, schedule, pool.NAMESPACE)

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the timeline, the power commands and the saving."""
        return autoscaling_report(outcome, self._options.time_factor)

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for exploring the pool."""
        del outcome
        return (
            "homelab-autoscaler status",
            "homelab-autoscaler on gpu --wait   # Power on a machine",
            "homelab-autoscaler explain gpu",
            "homelab-autoscaler doctor",
        )

    def _run_pod(self, client: Client) -> None:
        self._screen.step(f"Creating the pod {_POD}. It is pending, because it needs a GPU")
        container = {"name": _POD, "image": "local/ollama", "resources": {"requests": _GPU, "limits": _GPU}}
        spec = {"terminationGracePeriodSeconds": 1, "containers": [container]}
        client.create_json(Pod, {"metadata": {"name": _POD}, "spec": spec}, "default")
        self._wait_for_snapshot(
            client, lambda snapshot: bool(snapshot.claims), "no machine was requested", START_TIMEOUT
        )
        machine = self._snapshot.claims[0].slot_name
        self._screen.step(f"The pod fits only on the machine {machine}. The operator is powering it on")
        self._wait_for_snapshot(
            client,
            lambda snapshot: any(pod.name == _POD and pod.status.phase == "Running" for pod in snapshot.pods),
            "the pod did not run",
            self._settings.boot_budget + TIMEOUT_MARGIN,
        )
        self._screen.step("The pod is running. The other machines stay off")
        self._display_for(client, _WORK_SECONDS / self._options.time_factor)

    def _delete_pod(self, client: Client) -> None:
        self._screen.step("Deleting the pod. The machine is now idle, because no pod needs it")
        client.delete(Pod, _POD, "default")
        self._wait_for_snapshot(
            client,
            lambda snapshot: all(claim.deleting for claim in snapshot.claims),
            "the idle machine was not released",
            _IDLE_SECONDS / self._options.time_factor + self._settings.wake_settle_time + TIMEOUT_MARGIN,
        )
        self._screen.step("The idle timeout has passed. The operator is draining the machine and powering it off")
        self._wait_for_snapshot(
            client,
            lambda snapshot: is_scaled_to_zero(snapshot, min_completed_claims=1),
            "the machine was not powered off",
            self._settings.job_timeout + self._settings.power_off_wait + TIMEOUT_MARGIN,
        )
        self._screen.step("All machines are off again")


def _slot(machine: JsonObject, bmc: str) -> JsonObject:
    name = machine["name"]
    return {
        "metadata": {"name": name, "labels": {names.LABEL_GROUP: _POOL}},
        "spec": {
            "kubernetesNodeName": name,
            "nodeCapacity": machine["capacity"],
            "power": pool.power(name, bmc),
            "watts": _WATTS.get(name, pool.WATTS),
        },
    }
