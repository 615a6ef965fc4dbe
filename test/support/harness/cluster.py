"""The cluster for real-time fault tests: a control plane with our CRDs and simulated machines.

Each scenario gets its own namespace.
"""

import itertools
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NoReturn, Self

import structlog
import yaml
from pydantic import Field

from harness.pool import PoolClient
from harness.real_apiserver import AttachedCluster, real_assets
from harness.record import RunRecorder, WatchRecorder
from harness.scenarios import runner
from harness.scenarios.result import CANARY_PASSWORD
from homelab_api import names
from homelab_api.core import Secret
from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_autoscaler.runtime import Client, SystemClock, load_config
from homelab_autoscaler.settings import Settings
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.testing.hosted import HostedControlPlane

if TYPE_CHECKING:
    from datetime import datetime

    from harness.faults.injector import Fault, WritePoint
    from harness.scenarios.lifecycle import Scenario
    from harness.scenarios.result import ScenarioRun
    from homelab_simulation.machines.ledger import LedgerEntry
    from kube_sandbox.apiserver import Fault as ApiFault

_QUICK_MACHINE = {"boot_seconds": 0.7, "stop_seconds": 0.2, "firmware_delay": 0.05}
TIME_FACTOR = 30.0
CRDS = Path(__file__).parents[3] / "config" / "crd" / "bases"


class Namespace(KubeObject):
    """A core/v1 Namespace."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Namespace", "namespaces", namespaced=False)


class CustomResourceDefinition(KubeObject):
    """An apiextensions.k8s.io/v1 CustomResourceDefinition."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )
    spec: JsonObject = Field(default_factory=dict)


def quick_settings() -> Settings:
    """Return settings with short waits and long timeouts, so that a busy machine cannot change an outcome."""
    return (
        Settings()
        .scaled(TIME_FACTOR)
        .model_copy(
            update={
                "job_timeout": 60.0,
                "registration_wait": 60.0,
                "gate_timeout": 60.0,
                "deadline_slack": 60.0,
                "power_off_wait": 30.0,
                "heartbeat_timeout": 4.0,
                "job_failure_target_grace": 20.0,
                # Longer than any scenario, so that a slow run does not lose its ended claims.
                "claim_ttl": 900.0,
            }
        )
    )


class HarnessCluster:
    """A control plane that several tests can share. Use it as a context manager."""

    # On a busy machine a simulated kubelet can be seconds late. That must not count as a missing heartbeat.
    timings = replace(Timings().scaled(TIME_FACTOR), node_grace=4.0)
    simulates_controllers = True
    """False if a subclass starts the real kube-controller-manager."""

    def __init__(
        self,
        folder: Path,
        server: ApiServerOptions | None = None,
        *,
        embedded: bool = False,
        companions: tuple[Any, ...] = (),
    ) -> None:
        """Configure the cluster without starting it.

        Args:
            folder: Directory for generated files.
            server: Options for the embedded API server.
            embedded: Use the embedded control plane even if a real one is available.
            companions: Additional simulators, such as Cluster API.
        """
        self._folder = folder
        self._room = MachineRoom()
        simulators = SimulatorOptions(
            timings=self.timings, controllers=self.simulates_controllers, companions=(self._room, *companions)
        )
        self._assets = None if embedded else real_assets()
        self._cluster = (
            AttachedCluster(self._assets, simulators)
            if self._assets
            else HostedControlPlane(ControlPlaneOptions(server=server or ApiServerOptions(), simulators=simulators))
        )
        self._numbers = itertools.count(1)
        self.recorder = RunRecorder()
        self.settings = quick_settings()
        self.leaked_log_lines: list[str] = []
        self._logging = structlog.get_config()
        self._watch_recorder: WatchRecorder | None = None
        self.kubeconfig = ""

    def __enter__(self) -> Self:
        # Drop log lines after checking them for the password. Rendering thousands of them would be slow.
        structlog.configure(processors=[structlog.contextvars.merge_contextvars, self._check_log_line])
        self._cluster.start()
        self.kubeconfig = str(self._cluster.write_kubeconfig(self._folder / "kubeconfig"))
        # On a busy machine, kube-apiserver takes longer than the default timeout to create the largest CRD.
        self.client = Client(load_config(self.kubeconfig), SystemClock(), timeout=60.0)
        with ExitStack() as on_failure:
            on_failure.push(self)  # Otherwise a real API server would keep running.
            for path in sorted(CRDS.glob("*.yaml")):
                for body in yaml.load_all(path.read_text(encoding="utf-8"), yaml.CSafeLoader):
                    self.client.create_json(CustomResourceDefinition, body, None)
            self._start_recording()
            on_failure.pop_all()
        return self

    def _check_log_line(self, _logger: object, _method: str, event: structlog.types.EventDict) -> NoReturn:
        if event.get("exc_info"):
            event = structlog.processors.format_exc_info(_logger, _method, event)
        line = repr(event)
        if CANARY_PASSWORD in line:
            self.leaked_log_lines.append(line)
        raise structlog.DropEvent

    def _start_recording(self) -> None:
        if isinstance(self._cluster, HostedControlPlane):
            self._cluster.call(lambda plane: plane.server.writes.subscribe(self.recorder.on_write))
            return
        self._watch_recorder = WatchRecorder(self.client, self.recorder)

    def __exit__(self, *_: object) -> None:
        if self._watch_recorder is not None:
            self._watch_recorder.close()
        self.client.close()
        self._cluster.stop()
        structlog.configure(**self._logging)

    def run(self, scenario: Scenario, fault: Fault | None = None, at: int | WritePoint = 0) -> ScenarioRun:
        """Run a scenario with a new manager. See `run_scenario`."""
        return runner.run_scenario(self, scenario, fault, at)

    def create_bmc_secret(self, namespace: str) -> None:
        """Create the BMC Secret that the pool's Jobs mount. It holds the canary password."""
        data = Secret.encode({"password": CANARY_PASSWORD.encode()})
        secret = {"metadata": {"name": "bmc", "namespace": namespace}, "data": data}
        self.client.create_json(Secret, secret, namespace)

    def pool(
        self, *, settings: Settings | None = None, group: JsonObject | None = None, recorded: bool = False
    ) -> PoolClient:
        """Create a namespace with a Group, and return a client for it.

        Args:
            settings: The settings for the pool's managers.
            group: The Group's spec.
            recorded: Start recording before the first object is created. Watches lag, so a record that is opened later
                may or may not contain the Group.
        """
        namespace = f"lab-{next(self._numbers)}"
        if recorded:
            self.recorder.open(namespace)
        self.client.create(Namespace.from_json({"metadata": {"name": namespace}}))
        self.create_bmc_secret(namespace)
        pool = PoolClient(self.kubeconfig, namespace, settings or self.settings)
        pool.create_group(**(group or {}))
        return pool

    def add_machine(
        self, pool: PoolClient, name: str = "m", *, on: bool = False, slot: JsonObject | None = None, **behaviour
    ) -> str:
        """Create a machine and its slot, and return their shared name. Durations are divided by `TIME_FACTOR`."""
        machine = f"{pool.namespace}-{name}"
        self.add_hardware(machine, on=on, **behaviour)
        pool.create_slot(machine, f"node-{machine}", **(slot or {}))
        return machine

    def add_hardware(self, machine: str, *, on: bool = False, **behaviour) -> None:
        """Create a machine whose Node is called `node-MACHINE`, without a slot."""
        timing = {**_QUICK_MACHINE, **behaviour}
        # The kubelet registers with the pool label, as the docs advise. This keeps other pools' Jobs off a new Node.
        node = NodeSpec(f"node-{machine}", labels={names.LABEL_GROUP: "pool"})
        spec = MachineSpec(machine, node, Behaviour(**timing), initially_on=on)
        self._cluster.call(lambda _: self._room.fleet.add(spec))

    @property
    def bmc_url(self) -> str:
        """The URL of the BMC that controls all machines."""
        return self._room.url

    def machine_without_slot(self, name: str) -> str:
        """Create a running machine that has a Node of the same name but no slot. Return the URL of its BMC."""
        spec = MachineSpec(name, NodeSpec(name), Behaviour(**_QUICK_MACHINE), initially_on=True)
        self._cluster.call(lambda _: self._room.fleet.add(spec))
        return self._room.url

    def add_fault(self, fault: ApiFault) -> None:
        """Inject a fault into the embedded API server."""
        self._cluster.call(lambda plane: plane.server.faults.add(fault))

    def clear_faults(self) -> None:
        """Remove all injected faults."""
        self._cluster.call(lambda plane: plane.server.faults.clear())

    def set_behaviour(self, machine: str, **values: object) -> None:
        """Change fields of a simulated machine's behaviour."""
        self.on_machine(machine, lambda simulated: simulated.set_behaviour(replace(simulated.behaviour, **values)))

    def on_machine(self, machine: str, action) -> object:
        """Call `action` with the simulated machine on its event loop."""
        return self._cluster.call(lambda _: action(self._room.fleet[machine]))

    def power(self, machine: str) -> str:
        """Return the machine's actual power state."""
        return self._cluster.call(lambda _: self._room.fleet[machine].power.value)

    def power_history(self, machine: str) -> list[tuple[datetime, str]]:
        """Return (time, power state) for each change of the machine's actual power."""
        changes = self._cluster.call(lambda _: self._room.fleet[machine].history)
        return [(at, power.value) for at, power in changes]

    def ledger(self, machine: str) -> list[LedgerEntry]:
        """Return the ledger entries of the power commands that reached the machine, in order."""
        return self._cluster.call(lambda _: self._room.ledger.entries(machine))

    def commands(self, machine: str) -> list[str]:
        """Return the names of the power commands that reached the machine, in order."""
        return [entry.command for entry in self.ledger(machine)]
