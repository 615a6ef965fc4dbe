"""Plays a use case from its files in `examples/`. Its steps are in `scenarios/example.py`."""

import json
from abc import abstractmethod
from typing import TYPE_CHECKING, Final, override
from urllib.request import Request

from rich.console import Group as Lines
from rich.table import Table
from rich.text import Text

from homelab_api import names
from homelab_api.core import Namespace, PersistentVolumeClaim, Secret
from homelab_api.meta import ResourceInfo
from homelab_api.v2alpha1 import SlotPhase
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS
from homelab_autoscaler.runtime.client.request import collection_path
from homelab_simulation.demo import pool
from homelab_simulation.demo.example_files import PROBE_HOST, ExampleFiles, shorten_timeouts, steps_of
from homelab_simulation.demo.scenarios.base import TIMEOUT_MARGIN, Scenario
from homelab_simulation.demo.summary import fetch, parse_ledger, power_commands_section, timeline
from homelab_simulation.demo.watcher import DemoWatcher
from homelab_simulation.machines.spec import Power
from homelab_simulation.nut import SimulatedNutServer

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioOptions, ScenarioResult
    from homelab_simulation.demo.screen import Screen

_EXTRA_SPEED_UP: Final = 3
"""The long waits in the files are shortened this much more than the operator's own, so that a minute takes a second."""
_STEP_SECONDS: Final = 600.0
"""The time for a boot or a shutdown, before applying the time factor."""
_CREATED_LATER: Final = ("Job", "Deployment")
"""The use case creates these, because their pods wake machines."""


class ExamplePlayer(Scenario):
    """Applies an example's files, and provides the actions from which its steps are written.

    Attributes:
        files: The example's files.
        ups: The UPS that the pools read.
        speed_up: The times in the files are divided by this.
        client: The API client. Available while the steps run.
        watcher: The simulated watcher, if the example enables it. Available while the steps run.
    """

    client: Client
    _bmc: str
    _kubeconfig: str

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        self.files = ExampleFiles(options.example)
        self.ups = SimulatedNutServer()
        self.speed_up = options.time_factor * (1 if options.time_factor == 1 else _EXTRA_SPEED_UP)
        self._replaced: dict[str, str] = {}
        self.watcher: DemoWatcher | None = None
        self._has_watcher = bool(self.files.value("wakeOnConnection.enabled"))
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=self.files.machines(),
            manager_flags=(
                "--grpc-address=",
                f"--allowed-probe={PROBE_HOST}",
                f"--ups-server={self.ups.address}",
                *(["--wake-on-connection"] if self._has_watcher else []),
            ),
            # The sandbox's own node has the address of PROBE_HOST, and a probe must not reach a node.
            sandbox_flags=("--no-host-node",),
            wake_on_lan=bool(self.files.value("wakeOnLan.enabled", default=True)),
        )

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Apply the files and play the use case."""
        self.client, self._bmc, self._kubeconfig = client, endpoints.bmc, endpoints.kubeconfig
        with self.ups:
            running = sum(m["initiallyOn"] and not m["behaviour"].get("join_refused") for m in self._machines)
            self.wait("the nodes did not register", lambda now: len(now.nodes) >= running)
            self.step(f"Applying {self.files.directory}")
            self._apply_files()
            self.wait(
                "the machines were not reported as Off or On",
                lambda now: all(slot.status.phase in {SlotPhase.OFF, SlotPhase.READY} for slot in now.slots),
            )
            self.play()

    @abstractmethod
    def play(self) -> None:
        """Run the steps of the use case."""

    @override
    def add_examples(self, client: Client) -> None:
        """Keep the UPS and the watcher running after this process has exited."""
        del client
        if self.watcher:
            self.watcher, arguments = None, [self._kubeconfig, self._bmc, str(self._options.time_factor)]
            self._children.start("watcher", arguments, module="homelab_simulation.demo.watcher")
        if any(group.spec.ups for group in self.files.pools):
            self._children.start("UPS", [self.ups.address.partition(":")[2]], module="homelab_simulation.nut")

    @override
    def _refresh_snapshot(self, client: Client) -> PoolSnapshot:
        if self.watcher:
            self.watcher.catch_up()
        return super()._refresh_snapshot(client)

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the timeline, the power commands, and what was not real."""
        drivers = dict.fromkeys(step.driver for slot in self.files.slots for step in steps_of(slot))
        replaced = {
            "Cluster": "Kubernetes and the machines are simulated. No container runs",
            "Power": f"the operator's Jobs use a simulator instead of {', '.join(drivers) or 'your scripts'}",
        }
        if any(slot.spec.probe for slot in self.files.slots):
            replaced["Probe"] = "it asks the simulator whether the machine is up"
        if any(slot.spec.activity_check for slot in self.files.slots):
            replaced["Activity check"] = "its Job asks the simulator whether the machine is in use"
        if self._has_watcher:
            replaced["Watcher"] = "its real decisions run on a simulated network. No frame is sent"
        if self.speed_up != 1:
            replaced["Time"] = (
                f"the pools' idle and UPS times are divided by {self.speed_up:g}, "
                f"and boots, Jobs and the operator's own waits by {self._options.time_factor:g}"
            )
        if skipped := self.files.skipped_kinds():
            replaced["Not applied"] = ", ".join(skipped)
        table = Table.grid(padding=(0, 2))
        table.add_column(no_wrap=True)
        for subject, text in (replaced | self._replaced).items():
            table.add_row(f"  {subject}", Text(text))
        return Lines(
            Text("Timeline per machine", "bold"),
            timeline(outcome.snapshot.slots),
            power_commands_section(outcome.endpoints),
            Text.assemble(("What the demo replaced", "bold"), ("  (the operator is real)", "dim")),
            table,
            Text(f"\nNothing was sent to the addresses in {self.files.directory}."),
            Text(f"To set this up, follow docs/use-cases/{self._options.example}.md"),
        )

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for trying the example's last machine."""
        del outcome
        machine = self.files.slots[-1].name
        return (
            "homelab-autoscaler status",
            f"homelab-autoscaler on {machine} --wait   # Keep the machine on",
            f"homelab-autoscaler explain {machine}",
            f"homelab-autoscaler auto {machine}   # Let the operator decide again",
        )

    def step(self, text: str) -> None:
        """Display what happens next."""
        self._screen.step(text)

    def replaces(self, subject: str, text: str) -> None:
        """Add a line to the list of what was not real."""
        self._replaced[subject] = text

    def create(self, body: JsonObject, file: str = "", *, dry_run: bool = False) -> None:
        """Create an object of any kind. `file` is named in the error if the cluster rejects it."""
        kind, metadata = body["kind"], body.get("metadata") or {}
        group, _, version = body["apiVersion"].rpartition("/")
        is_namespaced = kind not in {"Namespace", "PersistentVolume"}
        resource = ResourceInfo(group, version, kind, f"{kind.lower()}s", namespaced=is_namespaced)
        path = collection_path(resource, metadata.get("namespace", "default") if is_namespaced else None)
        target = f"{path}?fieldValidation=Strict{'&dryRun=All' if dry_run else ''}"
        reply = self.client.transport.request("POST", target, body=json.dumps(body).encode())
        if reply.status != 201:
            reason = json.loads(reply.body)["message"]
            raise UsageError(f"{self.files.directory / file}: {kind} {metadata.get('name')} was rejected: {reason}")

    def wait(self, failure: str, condition: Callable[[PoolSnapshot], bool], seconds: float = 0) -> None:
        """Wait for a condition that takes about `seconds` of real time, or raise CommandError with `failure`."""
        timeout = seconds + _STEP_SECONDS / self._options.time_factor + TIMEOUT_MARGIN
        self._wait_for_snapshot(self.client, condition, failure, timeout)

    def pause(self, seconds: float) -> None:
        """Let time pass. `seconds` is a time from the files, which is shortened like them."""
        self._display_for(self.client, seconds / self.speed_up)

    def power(self) -> dict[str, Power]:
        """Return the actual power state of each simulated machine."""
        return {
            entry["name"]: Power(entry["power"]) for entry in json.loads(fetch(f"{self._bmc}/machines"))["machines"]
        }

    def set_use(self, machine: str, use: str) -> None:
        """Set what the machine's activity check reports. With "", the machine is idle."""
        url, body = f"{self._bmc}/machines/{machine}/behaviour", json.dumps({"use": use}).encode()
        fetch(Request(url, body, method="PATCH"))  # noqa: S310 - the simulator's URL

    def received(self, command: str) -> list[str]:
        """Return the machines that have received the power command `on` or `off`, in order."""
        return [entry.machine for entry in parse_ledger(fetch(f"{self._bmc}/ledger?command={command}"))]

    def wait_until_on(self, *machines: str, after: float = 0) -> None:
        """Wait until the machines have booted and are On. `after` is a time from the files that passes first."""
        self._wait_for_machines(machines, Power.UP, SlotPhase.READY, after, "did not boot")

    def wait_until_off(self, *machines: str, after: float = 0) -> None:
        """Wait until the machines have no power and are Off. `after` is a time from the files that passes first."""
        self._wait_for_machines(machines, Power.OFF, SlotPhase.OFF, after, "did not power off")

    def _wait_for_machines(
        self, machines: Sequence[str], power: Power, phase: SlotPhase, after: float, failure: str
    ) -> None:
        def is_reached(now: PoolSnapshot) -> bool:
            actual = self.power()
            return all(actual[s.name] is power and s.status.phase is phase for s in now.slots if s.name in machines)

        self.wait(f"{' and '.join(machines)} {failure}", is_reached, after / self.speed_up)

    def add_claim(self, name: str, namespace: str) -> None:
        """Create a PersistentVolumeClaim that the example expects the user to have."""
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Ti"}}}
        claim = {"metadata": {"name": name}, "spec": spec}
        self._bind(claim)
        self.client.create_json(PersistentVolumeClaim, claim, namespace)

    def _apply_files(self) -> None:
        for name in {name for slot in self.files.slots for step in steps_of(slot) for _, name in step.secrets()}:
            self.client.create_json(Secret, pool.credentials() | {"metadata": {"name": name}}, pool.NAMESPACE)
        if self.files.value("agent.enabled"):
            self.client.create_json(Namespace, {"metadata": {"name": names.AGENT_NAMESPACE}}, None)
            self.create(_agent_daemon_set())
        if self._has_watcher:
            self.client.create_json(Namespace, {"metadata": {"name": names.WATCHER_NAMESPACE}}, None)
            self.watcher = DemoWatcher(self.client, self._bmc, self._options.time_factor)
        for file, body in self.files.manifests():
            match body["kind"]:
                case "Group":
                    shorten_timeouts(body, self.speed_up)
                    self.files.redirect_ups(body, self.ups.address, self.ups.name)
                case "Node":
                    self.files.redirect_probe(body, self._bmc)
                case "PersistentVolumeClaim":
                    self._bind(body)
            self.create(body, file, dry_run=body["kind"] in _CREATED_LATER)

    def _bind(self, claim: JsonObject) -> None:
        """Bind a PersistentVolumeClaim, as Kubernetes and a provisioner would."""
        claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
        if not claim["spec"].get("volumeName"):
            name = claim["spec"]["volumeName"] = claim["metadata"]["name"]
            share = {"server": "storage.invalid", "path": "/"}
            spec = {"capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "nfs": share}
            self.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec})
            self.replaces("Storage", f'the volume "{name}" is simulated')


def _agent_daemon_set() -> JsonObject:
    pod = {
        "nodeSelector": {names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED},
        "tolerations": [{"operator": "Exists"}],
        "containers": [{"name": "agent", "image": "agent"}],
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": names.AGENT_NAMESPACE},
        "spec": {
            "selector": {"matchLabels": AGENT_LABELS},
            "template": {"metadata": {"labels": AGENT_LABELS}, "spec": pod},
        },
    }
