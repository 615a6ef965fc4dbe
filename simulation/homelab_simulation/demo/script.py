"""What every story of the demo has: a control plane, a manager, a screen, and steps that are waited for.

Every part is the real one and a process of its own. This process plays the person: it declares objects and watches.
"""

from __future__ import annotations

import json
import time
from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.core import Lease
from homelab_api.v2alpha1 import ClaimPhase, PowerState, SlotPhase
from homelab_autoscaler.cli.cluster import cluster_config
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.kinds import CustomResourceDefinition, Namespace
from homelab_autoscaler.facts.snapshot import Snapshot, take
from homelab_autoscaler.page.access import DASHBOARD
from homelab_autoscaler.runtime import ApiError, Client, NotFoundError, ServerClock
from homelab_autoscaler.runtime.client.transport import Transport
from homelab_autoscaler.settings import Settings
from homelab_simulation.demo import pool
from homelab_simulation.demo.kills import LEASE_FLAGS, Killer
from kube_sandbox.ports import free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_simulation.demo.processes import Children
    from homelab_simulation.demo.screen import Screen

START_WITHIN: Final = 30.0
"""Seconds for a process to start, whatever the time factor: starting Python is not scaled."""
GRACE: Final = 30.0
"""Seconds added to every scaled deadline, for what a busy computer takes and no factor shortens."""
_LOOK_EVERY: Final = 0.2
"""Seconds between two looks at the pool; fast enough for the eye, slow enough to leave the processors to the others."""
_PER_KILL: Final = 8.0
"""Seconds added to every deadline for each death of the manager: its lease is waited out, Python starts."""
_OPERATIONS: Final = 80.0
"""Seconds of the model's time that machines are on the way on or off in an undisturbed day."""
_MOVING: Final = (SlotPhase.PENDING, SlotPhase.BOOTING, SlotPhase.DRAINING)
OWN_NAMESPACE: Final = names.DEFAULT_NAMESPACE
LEASE: Final = "homelab-autoscaler"


@dataclass(frozen=True, slots=True, kw_only=True)
class ScriptOptions:
    """How a story is played.

    Attributes:
        time_factor: every wait of the model and of the simulation is divided by this.
        kills: how often the manager is killed outright meanwhile.
        seed: of the moments of the kills; chosen if None.
        metrics_address: where the manager answers `/metrics`; "" for nowhere.
    """

    time_factor: float = 20.0
    kills: int = 0
    seed: int | None = None
    metrics_address: str = ""


@dataclass(frozen=True, slots=True)
class Place:
    """Where the embedded control plane is reached, as it wrote itself when it was ready."""

    kubeconfig: str
    server: str
    bmc: str
    writes: str


@dataclass(frozen=True, slots=True)
class Outcome:
    """The story at its end, for the summary.

    Attributes:
        leading_after: seconds from starting the manager's process until it led.
        manager_peak: greatest resident memory of the manager, in MiB.
        page: the address of the manager's page.
    """

    place: Place
    snapshot: Snapshot
    leading_after: float
    manager_peak: float
    page: str


class Script(ABC):
    """Plays a story. Each step waits for its effect, and says what is missing when that does not come in time."""

    def __init__(
        self,
        options: ScriptOptions,
        directory: Path,
        children: Children,
        screen: Screen,
        *,
        machines: Sequence[JsonObject],
        manager_flags: Sequence[str],
    ) -> None:
        """Nothing happens yet.

        Args:
            options: how it is played.
            directory: for logs, kubeconfig and certificates; exists.
            children: starts the processes.
            screen: shows it.
            machines: the simulated metal, as `homelab-autoscaler sandbox --machines` reads it.
            manager_flags: of the manager, beside those that say where everything is.
        """
        self._options = options
        self._directory = directory
        self._children = children
        self._screen = screen
        self._machines = machines
        self._manager_flags = manager_flags
        self._settings = Settings().scaled(options.time_factor)
        self._clock = ServerClock()
        self._snapshot = Snapshot()
        self._over = False

    @abstractmethod
    def play(self, client: Client, place: Place) -> None:
        """The story, from a cluster in which nothing is declared to machines that were on and are off."""

    @abstractmethod
    def report(self, outcome: Outcome) -> RenderableType:
        """What is said at the end."""

    @abstractmethod
    def commands(self, outcome: Outcome) -> Sequence[str]:
        """Lines for a shell that finds everything still running."""

    def run(self) -> Outcome:
        """Start everything, and play.

        Raises:
            CommandError: something did not start, or did not happen within its deadline; the text says what.
        """
        place = self._start_control_plane()
        config = cluster_config(place.kubeconfig)
        transport = Transport(config, self._clock, user_agent="demo", on_date=self._clock.heard)
        client = Client(config, self._clock, transport=transport)
        try:
            self._apply_definitions(client)
            address = f"127.0.0.1:{free_port()}"
            leading_after = self._start_manager(client, place, address)
            page = f"http://{address}{DASHBOARD}"
            self._screen.say(f"in a browser: {page}")
            self.play(client, place)
            manager = self._children.named("manager")
            return Outcome(place, self._look(client), leading_after, peak_memory(manager.pid), page)
        finally:
            client.close()

    def _killer(self, client: Client) -> Killer:
        return Killer(
            self._children,
            self._screen,
            lambda: client.get(Lease, LEASE, OWN_NAMESPACE).spec.holder_identity or "",
            lambda: self._over or any(slot.status.phase in _MOVING for slot in self._snapshot.slots),
            kills=self._options.kills,
            length=_OPERATIONS / self._options.time_factor,
            seed=self._options.seed,
        )

    # --- chapters -----------------------------------------------------------------------------------------------

    def _start_control_plane(self) -> Place:
        self._screen.step("Start the embedded control plane")
        ready = self._directory / "sandbox.json"
        machines = self._directory / "machines.yaml"
        machines.write_text(json.dumps(self._machines), encoding="utf-8")
        self._children.start(
            "control plane",
            [
                "sandbox",
                f"--data-dir={self._directory}",
                f"--machines={machines}",
                f"--time-factor={self._options.time_factor:g}",
            ],
        )
        self._wait(ready.exists, "the control plane did not start", START_WITHIN)
        found = json.loads(ready.read_text(encoding="utf-8"))
        place = Place(found["kubeconfig"], found["server"], found["bmc"], found["writes"])
        self._screen.say(f"in another terminal: export KUBECONFIG={place.kubeconfig}")
        return place

    def _apply_definitions(self, client: Client) -> None:
        from homelab_api.crd import definitions  # noqa: PLC0415 - heavy: once the control plane is starting

        self._screen.step("Apply the CustomResourceDefinitions")
        for body in definitions():
            client.create_json(CustomResourceDefinition, body, None)
        self._wait(
            lambda: all(crd.established for crd in client.list(CustomResourceDefinition).items),
            "the CustomResourceDefinitions were not established",
            START_WITHIN,
        )

    def _start_manager(self, client: Client, place: Place, page: str) -> float:
        self._screen.step("Start the manager, a process of its own that speaks HTTP to the control plane")
        body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": OWN_NAMESPACE}}
        client.create_json(Namespace, body, None)
        child = self._children.start(
            "manager",
            [
                "manager",
                f"--kubeconfig={place.kubeconfig}",
                f"--namespace={pool.NAMESPACE}",
                f"--own-namespace={OWN_NAMESPACE}",
                f"--lease-name={LEASE}",
                "--health-address=",
                f"--page-address={page}",
                f"--metrics-address={self._options.metrics_address}",
                f"--time-factor={self._options.time_factor:g}",
                *self._manager_flags,
                *(LEASE_FLAGS if self._options.kills else ()),
            ],
            revive=self._options.kills > 0,
        )
        lease = self._until_exists(client, Lease, LEASE, OWN_NAMESPACE, "no manager took the lead")
        leading_after = lease.spec.acquire_time.timestamp() - child.started_at if lease.spec.acquire_time else 0.0
        self._screen.say(f"it leads {leading_after:.1f} s after its start")
        return leading_after

    def _outlive(self, client: Client, killer: Killer, claims: int) -> None:
        """Let the rest of the kills come, and see that nothing moved and nobody was switched on again."""
        self._screen.step("Nothing is left to do; the rest of the kills must not change that")
        self._over = True
        self._wait(lambda: killer.done, "not all kills were made", START_WITHIN)
        self._watch_for(client, 2 * self._settings.off_settle)
        self._until(client, lambda now: all_over(now, claims), "a machine or a claim came back", START_WITHIN)

    # --- waiting ------------------------------------------------------------------------------------------------

    def _look(self, client: Client) -> Snapshot:
        self._snapshot = take(client, pool.NAMESPACE, self._clock)
        self._screen.show(self._snapshot)
        return self._snapshot

    def _until(self, client: Client, reached: Callable[[Snapshot], bool], problem: str, seconds: float) -> None:
        self._wait(lambda: reached(self._look(client)), problem, seconds)

    def _until_exists(self, client: Client, kind: type[Any], name: str, namespace: str, problem: str) -> Any:
        found: list[KubeObject] = []

        def look() -> bool:
            try:
                found.append(client.get(kind, name, namespace))
            except NotFoundError:
                return False
            return True

        self._wait(look, problem, START_WITHIN)
        return found[0]

    def _watch_for(self, client: Client, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self._children.check()
            self._look(client)
            time.sleep(_LOOK_EVERY)

    def _wait(self, reached: Callable[[], bool], problem: str, seconds: float) -> None:
        seconds += self._options.kills * _PER_KILL
        end = time.monotonic() + seconds
        while True:
            self._children.check()
            try:
                if reached():
                    return
            except ApiError as error:
                raise CommandError(f"{problem}: {error}") from error
            if time.monotonic() > end:
                raise CommandError(f"{problem} within {seconds:.0f} s. Logs are in {self._directory}")
            time.sleep(_LOOK_EVERY)


def all_over(now: Snapshot, claims: int) -> bool:
    """Everybody is off and nothing is left but the digests of the claims: a withdrawn claim goes when it is over."""
    machines = {slot.spec.kubernetes_node_name for slot in now.slots}
    digests = [slot.status.last_claim for slot in now.slots if slot.status.last_claim]
    return (
        not now.claims
        and len(digests) >= claims  # a loaded computer may make the autoscaler impatient: it asks for one more then
        and all(digest.phase is ClaimPhase.COMPLETED for digest in digests)
        and all(slot.status.phase is SlotPhase.OFF and slot.status.power_state is PowerState.OFF for slot in now.slots)
        and not any(node.name in machines for node in now.nodes)
    )


def peak_memory(pid: int) -> float:
    """Greatest resident memory that a process had, in MiB; 0 where /proc does not tell."""
    try:
        status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
        peak = next(line for line in status.splitlines() if line.startswith("VmHWM:"))
    except (OSError, StopIteration):
        return 0.0
    return int(peak.split()[1]) / 1024
