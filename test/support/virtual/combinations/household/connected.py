"""Adds the watcher, and the clients of a machine with `wakeOnConnection`, to the household."""

import math
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.clients import IGNORED_RANGE, Kind, Visit, create_clients
from virtual.combinations.household.standalone import StandaloneHousehold
from virtual.connections import VirtualWatcher

if TYPE_CHECKING:
    import random

    from homelab_api.meta import JsonObject
    from virtual.combinations.household.clients import Client
    from virtual.combinations.household.computer import Computer
    from virtual.runner import FaultyCluster

PAUSES: Final = ((10, 20, 30, 60, 120, 180, 240, 240), (180, 240, 240, 240))
"""A person retries for a quarter of an hour, either at once or after a while."""
_AFTER_POWER_OFF: Final = (0, 15, 60, 200, 450, 900, 1500)
_PLANNED_USES: Final = 3
_USE_SECONDS: Final = (60, 200, 900, 1500)
_WATCHER_DOWN_SECONDS: Final = (2, 30, 200, 900)


class ConnectedHousehold(StandaloneHousehold):
    """The household of an example in which connections wake a machine."""

    def __init__(self, cluster: FaultyCluster, rng: random.Random) -> None:
        super().__init__(cluster, rng)
        self._watcher = VirtualWatcher(cluster)
        self._is_watcher_killed = False

    def _connect(self, computer: Computer) -> None:
        super()._connect(computer)
        if spec := computer.slot.get("wakeOnConnection"):
            computer.clients = self._watcher.segment(computer.name).clients = self._create_clients(spec)
            computer.planned_uses = self._plan_uses()

    def _create_clients(self, spec: JsonObject) -> list[Client]:
        spec["ignoreClients"] = [IGNORED_RANGE]
        return create_clients(spec["ports"])

    def _plan_uses(self) -> list[float]:
        return [self._rng.choice(_AFTER_POWER_OFF) for _ in range(_PLANNED_USES)]

    def _update_visibility(self, computer: Computer) -> None:
        super()._update_visibility(computer)
        if computer.plugged_in == (computer.name in self._watcher.unplugged):
            self._watcher.unplugged ^= {computer.name}
            self._watcher.refresh()

    def _step(self, computer: Computer) -> None:
        super()._step(computer)
        if not computer.clients:
            return
        if self._is_watcher_killed and self.world.is_watcher_running:
            self._is_watcher_killed = False
            self._watcher.start()
            self.note("the watcher starts")
        self._watcher.segment(computer.name)  # This brings the clients up to date.
        if computer.visit:
            self._continue_visit(computer, computer.visit)
        elif self._is_use_due(computer):
            del computer.planned_uses[0]
            self.act(ConnectedHousehold.use, computer)

    def _is_use_due(self, computer: Computer) -> bool:
        delay = next(iter(computer.planned_uses), math.inf)
        return not computer.machine.is_on and self.world.now >= computer.changed_at + delay

    def _continue_visit(self, computer: Computer, visit: Visit) -> None:
        client = visit.client
        if obstacle := self.judges[computer.name].connections.obstacle():
            visit.obstacles.append(obstacle)
        if client.is_connected and computer.is_reachable and not computer.has_power_off:
            computer.copying_until = max(computer.copying_until, self.world.now + visit.seconds)
            self.note(f"{computer.name}: {client.label} causes load for {visit.seconds:.0f} s")
            self._end_visit(computer, "served after its wake" if visit.has_woken else "served without its wake")
        elif self.world.now >= client.tried_at + visit.pauses[0]:
            del visit.pauses[0]
            if visit.pauses:
                self._watcher.retry(client)
            else:
                self._end_visit(computer, f"given up ({self._why_unserved(computer, visit)})")

    def _why_unserved(self, computer: Computer, visit: Visit) -> str:
        if computer.machine.is_on and not computer.is_up:
            return "it has power, but does not work"
        return visit.obstacles[-1] if visit.obstacles else "it has only just gone off or come up"

    def _end_visit(self, computer: Computer, outcome: str) -> None:
        self.note(f"{computer.name}: the use is {outcome}")
        self.counts[f"uses {outcome}"] += 1
        self.counts["uses from a client that was shown as ignored"] += "shown as ignored" in computer.visit.obstacles
        computer.visit = None

    def on_power_on_command(self, computer: Computer, job_began_at: float) -> None:
        super().on_power_on_command(computer, job_began_at)
        if client := self.demands[computer.name].waking_client():
            self.counts[f"wakes by a client of the kind {client.kind.name.lower()}"] += 1
            if computer.visit and computer.visit.client is client:
                computer.visit.has_woken = True

    def use(self, computer: Computer) -> str:
        if computer.visit or not (client := self._choose(computer, Kind.PERSON)):
            return ""
        self._begin_visit(computer, Visit(client, list(self._rng.choice(PAUSES)), self._rng.choice(_USE_SECONDS)))
        return f"the person wants to use it with {client.label}"

    def _begin_visit(self, computer: Computer, visit: Visit) -> None:
        computer.visit = visit
        self._watcher.retry(visit.client)

    def start_mount_or_monitor(self, computer: Computer) -> str:
        return self._start(computer, Kind.ENDLESS)

    def start_timer(self, computer: Computer) -> str:
        return self._start(computer, Kind.TIMER)

    def start_stranger(self, computer: Computer) -> str:
        return self._start(computer, Kind.STRANGER)

    def _start(self, computer: Computer, kind: Kind) -> str:
        if not (client := self._choose(computer, kind)):
            return ""
        self._watcher.retry(client)
        return f"{client.label} connects every {client.every} s"

    def _choose(self, computer: Computer, kind: Kind) -> Client | None:
        clients = [each for each in computer.clients if each.kind is kind and not each.is_started]
        return self._rng.choice(clients) if clients else None

    def stop_client(self, computer: Computer) -> str:
        if not (started := [each for each in computer.clients if each.is_started and each.kind is not Kind.APP]):
            return ""
        client = self._rng.choice(started)
        self._watcher.disconnect(client)
        return f"{client.label} stops"

    def kill_watcher(self, _: Computer) -> str:
        if self._is_watcher_killed:
            return ""
        seconds = self._rng.choice(_WATCHER_DOWN_SECONDS)
        self._is_watcher_killed, self.world.watcher_since = True, self.world.now + seconds
        self._watcher.kill()
        return f"the watcher is killed, and is down for {seconds} s"
