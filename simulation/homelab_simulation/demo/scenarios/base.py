"""The base class of the demo's scenarios, which starts the control plane and the manager and waits for each step.

Every component runs as a separate process. This process acts as the user, who creates objects and watches the result.
"""

import json
import re
import sys
import time
from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.core import Lease, Pod, Secret
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, PowerState, SlotPhase
from homelab_autoscaler.cli.connection import cluster_config
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager.preflight import CustomResourceDefinition
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import ApiError, Client, NotFoundError, ServerClock
from homelab_autoscaler.runtime.client.transport import Transport
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.snapshot import PoolSnapshot, read_pool_snapshot
from homelab_autoscaler.web.urls import DASHBOARD
from homelab_simulation.demo import installation, pool
from homelab_simulation.demo.chaos import LEASE_FLAGS, ManagerKiller
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.screen import Screen

START_TIMEOUT: Final = 30.0
"""Seconds allowed for a process to start. The time factor does not apply, because it cannot speed up Python."""
TIMEOUT_MARGIN: Final = 30.0
"""Seconds added to every scaled timeout, to allow for a busy computer."""
_POLL_INTERVAL: Final = 0.2
"""Seconds between snapshots of the pool. This looks smooth and leaves CPU time for the other processes."""
_EXTRA_SECONDS_PER_KILL: Final = 20.0
"""Seconds added to every timeout per manager kill, for the Lease to expire and the manager to restart."""
_POWER_OPERATION_SECONDS: Final = 80.0
"""Unscaled seconds that machines spend booting or shutting down in a run without kills. Kills are spread over them."""
_TRANSITIONAL_PHASES: Final = (SlotPhase.PENDING, SlotPhase.BOOTING, SlotPhase.DRAINING)
_URL: Final = re.compile(r"http://127\.0\.0\.1:\d+/dashboard\S*")
OPERATOR_NAMESPACE: Final = names.DEFAULT_NAMESPACE


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioOptions:
    """Options that all scenarios share.

    Attributes:
        time_factor: All delays of the operator and the simulation are divided by this.
        machines: The size of the pool, in the scenarios with pending pods.
        kills: How many times to kill the manager during the scenario.
        seed: The random seed for the kill times, or None to pick one.
        metrics_address: The address on which the manager serves `/metrics`. Empty disables it.
        example: The name of the use case, in the scenario that plays one.
    """

    time_factor: float = 20.0
    machines: int = 3
    kills: int = 0
    seed: int | None = None
    metrics_address: str = ""
    example: str = ""


@dataclass(frozen=True, slots=True)
class SandboxEndpoints:
    """The URLs and file paths of a running sandbox, as read from its `sandbox.json`.

    Attributes:
        kubeconfig: The path of the kubeconfig.
        server: The URL of the API server.
        bmc: The URL of the simulated BMC, which receives the power commands.
    """

    kubeconfig: str
    server: str
    bmc: str


@dataclass(frozen=True, slots=True)
class ScenarioResult:
    """The result of a scenario, for the summary."""

    endpoints: SandboxEndpoints
    snapshot: PoolSnapshot


class Scenario(ABC):
    """A demo scenario. Each step waits for its effect. On timeout, the step fails and reports what is missing."""

    def __init__(
        self,
        options: ScenarioOptions,
        directory: Path,
        children: ChildProcesses,
        screen: Screen,
        *,
        machines: Sequence[JsonObject],
        manager_flags: Sequence[str],
        sandbox_flags: Sequence[str] = (),
        wake_on_lan: bool = False,
    ) -> None:
        """Create the scenario without starting anything.

        Args:
            options: The scenario's options.
            directory: An existing directory for logs, the kubeconfig and certificates.
            children: Starts the processes.
            screen: Displays the progress.
            machines: The simulated machines, in the format of `machines_from_file`.
            manager_flags: Additional flags for the manager.
            sandbox_flags: Additional flags for `run_sandbox`.
            wake_on_lan: Install the operator as with the Helm value `wakeOnLan.enabled`.
        """
        self._options = options
        self._directory = directory
        self._children = children
        self._screen = screen
        self._machines = machines
        self._manager_flags = manager_flags
        self._sandbox_flags = sandbox_flags
        self._wake_on_lan = wake_on_lan
        self._settings = Settings().scaled(options.time_factor)
        self._clock = ServerClock()
        self._snapshot = PoolSnapshot()
        self._steps_done = False

    @abstractmethod
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Run the scenario's steps, starting from a cluster that has only the CRDs and the manager."""

    @abstractmethod
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the summary to print at the end."""

    @abstractmethod
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return shell commands to suggest when `--keep` leaves everything running."""

    def add_examples(self, client: Client) -> None:  # noqa: B027 - most scenarios have none
        """Create objects that the steps do not need, for the user to try when `--keep` leaves everything running."""

    def run(self, *, keep: bool = False) -> ScenarioResult:
        """Start the control plane and the manager, then run the scenario's steps. With `keep`, also add its examples.

        Raises:
            CommandError: A process failed, or a step timed out.
        """
        endpoints = self._start_control_plane()
        config = cluster_config(endpoints.kubeconfig)
        transport = Transport(config, self._clock, user_agent="demo", on_date=self._clock.observe_date)
        client = Client(config, self._clock, transport=transport)
        try:
            self._apply_crds(client)
            address = f"127.0.0.1:{free_port()}"
            self._start_manager(client, endpoints, address)
            self._screen.info(
                f"Read-only web UI (--keep adds one with buttons at the end): http://{address}{DASHBOARD}"
            )
            self.run_steps(client, endpoints)
            if keep:
                self.add_examples(client)
                installation.add_admission_policies(client, wake_on_lan=self._wake_on_lan)
            return ScenarioResult(endpoints, self._refresh_snapshot(client))
        finally:
            client.close()

    def start_dashboard(self, endpoints: SandboxEndpoints) -> str:
        """Start a web UI with buttons and return its URL. Call this after `run`, because actions disturb the steps."""
        flags = [f"--kubeconfig={endpoints.kubeconfig}", f"--namespace={pool.NAMESPACE}", "--address=127.0.0.1:0"]
        child = self._children.start("dashboard", ["dashboard", *flags])
        self._wait(lambda: _URL.search(child.tail()) is not None, "the web UI did not start", START_TIMEOUT)
        return str(_URL.findall(child.tail())[0])

    def _manager_killer(self, client: Client) -> ManagerKiller:
        return ManagerKiller(
            self._children,
            self._screen,
            get_leader=lambda: client.get(Lease, LEADER_LEASE, OPERATOR_NAMESPACE).spec.holder_identity or "",
            is_busy=self._is_good_time_to_kill,
            kills=self._options.kills,
            spread_seconds=_POWER_OPERATION_SECONDS / self._options.time_factor,
            seed=self._options.seed,
        )

    def _is_good_time_to_kill(self) -> bool:
        """Return True during a power operation, and after the last step so that the remaining kills happen soon."""
        return self._steps_done or any(slot.status.phase in _TRANSITIONAL_PHASES for slot in self._snapshot.slots)

    def _start_control_plane(self) -> SandboxEndpoints:
        self._screen.step("Starting a simulated Kubernetes cluster")
        endpoints_file = self._directory / "sandbox.json"
        machines = self._directory / "machines.yaml"
        machines.write_text(json.dumps(self._machines), encoding="utf-8")
        self._children.start(
            "control plane",
            [
                f"--data-dir={self._directory}",
                f"--machines={machines}",
                f"--time-factor={self._options.time_factor:g}",
                "--isolated",
                *self._sandbox_flags,
            ],
            module="homelab_simulation.run_sandbox",
        )
        self._wait(endpoints_file.exists, "the control plane did not start", START_TIMEOUT)
        published = json.loads(endpoints_file.read_text(encoding="utf-8"))
        endpoints = SandboxEndpoints(published["kubeconfig"], published["server"], published["bmc"])
        self._screen.info(f"To use kubectl in another terminal: export KUBECONFIG={endpoints.kubeconfig}")
        return endpoints

    def _apply_crds(self, client: Client) -> None:
        from homelab_api.crd import definitions  # noqa: PLC0415 - slow, so imported after the control plane starts

        self._screen.step("Installing the CRDs")
        for body in definitions():
            client.create_json(CustomResourceDefinition, body, namespace=None)
        self._wait(
            lambda: all(crd.established for crd in client.list(CustomResourceDefinition).items),
            "the CRDs were not established",
            START_TIMEOUT,
        )

    def _start_manager(self, client: Client, endpoints: SandboxEndpoints, web_address: str) -> None:
        """Start the manager and wait until it is the leader."""
        self._screen.step("Starting the operator")
        webhook_address = f"127.0.0.1:{free_port()}"
        kubeconfig = installation.install(client, Path(endpoints.kubeconfig), webhook_address)
        self._children.start_command(
            "manager",
            [
                *("env", f"POD_NAMESPACE={OPERATOR_NAMESPACE}", "NOTIFY_URL="),  # The operator rejects the user's URL.
                *(sys.executable, "-m", "homelab_autoscaler.cli", "manager"),
                f"--kubeconfig={kubeconfig}",
                f"--namespace={pool.NAMESPACE}",
                "--health-address=",
                f"--webhook-address={webhook_address}",
                *(["--wake-on-lan"] if self._wake_on_lan else []),
                f"--web-address={web_address}",
                f"--metrics-address={self._options.metrics_address}",
                f"--time-factor={self._options.time_factor:g}",
                *self._manager_flags,
                *(LEASE_FLAGS if self._options.kills else ()),
            ],
            restart_on_exit=self._options.kills > 0,
        )
        self._wait_for_object(client, Lease, LEADER_LEASE, OPERATOR_NAMESPACE, "the operator did not start")

    def _create_pool(self, client: Client, group: JsonObject, slots: Sequence[JsonObject]) -> None:
        self._screen.step(f"Creating a pool of {len(slots)} machines, all powered off")
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, group, pool.NAMESPACE)
        for slot in slots:
            client.create_json(Node, slot, pool.NAMESPACE)
        self._wait_for_snapshot(
            client,
            lambda snapshot: all(slot.status.phase is SlotPhase.OFF for slot in snapshot.slots),
            "the machines were not reported as Off",
            START_TIMEOUT,
        )

    def _finish_kills(self, client: Client, killer: ManagerKiller, min_completed_claims: int) -> None:
        """Wait for the remaining kills, and check that no machine powers on and no claim reappears."""
        self._screen.step("Checking that the remaining kills do not power on any machine")
        self._steps_done = True
        self._wait(lambda: killer.done, "the remaining kills did not finish", START_TIMEOUT)
        # Give a restarted manager time to make a mistake before checking.
        self._display_for(client, 2 * self._settings.power_off_wait)
        self._wait_for_snapshot(
            client,
            lambda snapshot: is_scaled_to_zero(snapshot, min_completed_claims),
            "the pool did not return to zero machines",
            START_TIMEOUT,
        )

    def _refresh_snapshot(self, client: Client) -> PoolSnapshot:
        snapshot = read_pool_snapshot(client, pool.NAMESPACE, self._clock)
        self._snapshot = replace(snapshot, pods=tuple(client.list(Pod).items))
        self._screen.show(self._snapshot)
        return self._snapshot

    def _wait_for_snapshot(
        self, client: Client, condition: Callable[[PoolSnapshot], bool], failure_message: str, seconds: float
    ) -> None:
        self._wait(lambda: condition(self._refresh_snapshot(client)), failure_message, seconds)

    def _wait_for_object(self, client: Client, kind: type[Any], name: str, namespace: str, failure_message: str) -> Any:
        fetched: list[KubeObject] = []

        def exists() -> bool:
            try:
                fetched.append(client.get(kind, name, namespace))
            except NotFoundError:
                return False
            return True

        self._wait(exists, failure_message, START_TIMEOUT)
        return fetched[0]

    def _display_for(self, client: Client, seconds: float) -> None:
        """Keep the screen up to date for `seconds`. Raise CommandError if a child process fails."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self._children.check()
            self._refresh_snapshot(client)
            time.sleep(_POLL_INTERVAL)

    def _wait(self, condition: Callable[[], bool], failure_message: str, seconds: float) -> None:
        """Poll until `condition` is true. Raise CommandError on a timeout, an API error or a failed child process."""
        seconds += self._options.kills * _EXTRA_SECONDS_PER_KILL
        deadline = time.monotonic() + seconds
        while True:
            self._children.check()
            try:
                if condition():
                    return
            except ApiError as error:
                raise CommandError(f"{failure_message}: {error}") from error
            if time.monotonic() > deadline:
                raise CommandError(f"{failure_message} within {seconds:.0f} s. Logs are in {self._directory}")
            time.sleep(_POLL_INTERVAL)


def is_scaled_to_zero(snapshot: PoolSnapshot, min_completed_claims: int) -> bool:
    """Return whether all machines are off, their nodes are gone, and enough claims have completed.

    A released claim is deleted when it ends, so completed claims are counted from each slot's `lastClaim`.
    """
    if snapshot.claims:
        return False
    last_claims = [slot.status.last_claim for slot in snapshot.slots if slot.status.last_claim]
    enough_claims = len(last_claims) >= min_completed_claims
    all_completed = all(last_claim.phase is ClaimPhase.COMPLETED for last_claim in last_claims)
    all_off = all(
        slot.status.phase is SlotPhase.OFF and slot.status.power_state is PowerState.OFF for slot in snapshot.slots
    )
    node_names = {slot.spec.kubernetes_node_name for slot in snapshot.slots}
    nodes_gone = not any(node.name in node_names for node in snapshot.nodes)
    return enough_claims and all_completed and all_off and nodes_gone
