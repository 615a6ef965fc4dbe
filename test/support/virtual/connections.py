"""Runs the simulated watcher, and the clients of machines with `wakeOnConnection`, on virtual time."""

import asyncio
import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.core import Namespace
from homelab_autoscaler.connections.messages import REPORTS, TARGETS, WatcherReport
from homelab_autoscaler.connections.targets import split_target_key
from homelab_autoscaler.connections.watcher.series import ECHO_WINDOW
from homelab_simulation.lan import LanClient, Presence
from homelab_simulation.watcher import NODE, SimulatedWatcher

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.lan import Segment
    from kube_sandbox.apiserver.store.objects import Change
    from virtual.cluster import VirtualCluster

ADDRESS: Final = "192.0.2.51"
TV: Final = "192.0.2.20"
SMB: Final = 445


def connection_slot_spec(*ports: int, address: str = ADDRESS, **wake_on_connection: Any) -> JsonObject:
    """Return the spec fields of a standalone machine that connections wake."""
    return {
        "probe": {"tcpSocket": {"host": address, "port": 22}},
        "wakeOnConnection": {"ports": list(ports or [SMB]), **wake_on_connection},
    }


class VirtualWatcher:
    """Installs and starts the watcher. Create it before the operator starts.

    Attributes:
        unplugged: The machines that have no network. Call `refresh` after a change.
    """

    def __init__(self, cluster: VirtualCluster) -> None:
        self.unplugged: set[str] = set()
        self._cluster = cluster
        self._watcher = SimulatedWatcher(cluster.client, self._presence)
        self._changed = asyncio.Event()
        self._followed: set[str] = set()
        cluster.assembly = replace(cluster.assembly, has_watcher=True)
        cluster.client.create_json(Namespace, {"metadata": {"name": names.WATCHER_NAMESPACE}}, None)
        cluster.plane.server.store.listeners.append(self._on_write)
        cluster.spawn(self._run())

    def add_machine(
        self, name: str = "m", address: str = ADDRESS, slot: JsonObject | None = None, **machine: Any
    ) -> str:
        """Like `add_standalone_machine`. A connection to `SMB` wakes it, unless `slot` has other ports."""
        self._cluster.prober.addresses[name] = address
        return self._cluster.add_standalone_machine(
            name, connection_slot_spec(address=address) | (slot or {}), **machine
        )

    def add_sleeping_machine(self, **options: Any) -> None:
        """Add a machine that has been off for so long that a new client is no echo."""
        self.add_machine(**{"boot_seconds": 20, **options})
        self.wait_until_holding()
        self._cluster.run(ECHO_WINDOW + 10)

    def wait_until_holding(self) -> None:
        self._cluster.until("the watcher holds the address", self.is_holding, 1200, step=5)

    def connect(self, machine: str = "m", client: str = TV, port: int = SMB, **options: Any) -> LanClient:
        """Let a new client connect now. With `every=3`, it repeats that like a mount. See `LanClient` for `options`."""
        added = LanClient(client, port, due_at=math.inf, **options)
        self.segment(machine).clients.append(added)
        self.retry(added)
        return added

    def retry(self, client: LanClient) -> None:
        """Let the client connect now."""
        self.refresh()
        client.due_at = self._cluster.seconds
        self.refresh()

    def disconnect(self, client: LanClient) -> None:
        """End the client's attempts."""
        self.refresh()
        client.due_at = math.inf

    def kill(self) -> None:
        """Stop the watcher abruptly. Its last report stays."""
        self._watcher.is_running = False
        self.refresh()

    def start(self) -> None:
        """Start a new watcher after `kill`."""
        self._watcher.is_running = True
        self.refresh()

    def is_holding(self, machine: str = "m") -> bool:
        """Return whether the watcher answers for the machine's address."""
        return self.segment(machine).is_held

    def segment(self, machine: str = "m") -> Segment:
        """Return the machine's segment, with its clients brought up to date."""
        segment = self._watcher.segment(machine)
        segment.advance(self._cluster.seconds)
        return segment

    def refresh(self) -> None:
        """Bring the clients up to date, and let the watcher react to a change."""
        self._watcher.step(self._cluster.seconds)
        self._changed.set()

    def _presence(self, name: str) -> Presence:
        machine = next((each for each in self._cluster.room.fleet if each.name == name), None)
        if machine is not None and name not in self._followed:
            self._followed.add(name)
            machine.on_change(lambda _: self._changed.set())
        return Presence.ABSENT if machine is None or name in self.unplugged else Presence.of(machine.power)

    def _on_write(self, change: Change) -> None:
        if change.collection == "/configmaps" and change.stored.key.name == TARGETS:
            self._changed.set()
        elif change.collection == "/configmaps" and change.stored.key.name == REPORTS:
            self._record(WatcherReport.parse(change.stored.load().get("data", {}).get(NODE, "")) or WatcherReport())

    def _record(self, report: WatcherReport) -> None:
        series = {split_target_key(key)[1]: machine.series for key, machine in report.machines.items()}
        for name in {*series, *self._cluster.connections}:
            connections = {(str(entry.client), entry.port) for entry in series.get(name, ())}
            history = self._cluster.connections.setdefault(name, [])
            if not history or history[-1][1] != connections:
                history.append((self._cluster.time.now(), connections))

    async def _run(self) -> None:
        cluster = self._cluster
        while True:
            self._changed.clear()
            wait = self._watcher.step(cluster.seconds) - cluster.seconds
            await cluster.wait_for_event(self._changed, None if wait == math.inf else wait)
