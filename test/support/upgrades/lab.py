"""What a user does and sees in the cluster, in the words of whichever release is installed."""

import json
import re
import time
import uuid
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from harness.pool import PollInterval
from http_helpers import fetch_response

from homelab_api import names
from homelab_api.core import Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.demo.pool import TARIFF, WATTS, credentials
from upgrades.cluster import PROBE_HOST

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject, KubeObject
    from upgrades.cluster import UpgradeCluster

POOL: Final = "homelab"
_FORMAT_1_COMMANDS: Final = {"on": "claim", "off": "keep-off", "auto": "unclaim", "run": "claim"}
_WAIT_LIMIT: Final = 600


def power_pod(command: str, machine: str) -> JsonObject:
    """Return a custom pod that sends the command, whatever the state of the machine is."""
    script = ["python", "-m", "homelab_simulation.power", command, machine]
    return {"image": "local", "command": script, "timeoutSeconds": 1800}  # This also extends the deadline of a boot.


class Lab:
    """The pools and machines of one cluster. Its methods may be called from several threads.

    Attributes:
        end: A time, some hours ahead, at which modes, freezes and open schedule windows end.
        before: The old CLI's report on each machine just before the upgrade.
        after: The new CLI's report on each machine, some time after the upgrade.
        expected: The power commands that each machine should have received since the upgrade.
    """

    def __init__(self, cluster: UpgradeCluster) -> None:
        self.cluster = cluster
        self._end = datetime.now(UTC).replace(second=0, microsecond=0) + timedelta(hours=5)
        self.end = format_time(self._end)
        self.before: dict[str, JsonObject] = {}
        self.after: dict[str, JsonObject] = {}
        self.expected: dict[str, list[str]] = defaultdict(list)
        self._earlier_commands: dict[str, list[str]] = {}
        self.create(Secret, credentials())
        self.add_pool(POOL)

    @property
    def format(self) -> int:
        """The format that the installed release writes."""
        return self.cluster.release.format

    def create(self, kind: type[KubeObject], body: JsonObject, namespace: str | None = POOLS_NAMESPACE) -> None:
        self.cluster.client.create_json(kind, body, namespace)

    def patch(self, kind: type[KubeObject], name: str, body: JsonObject) -> None:
        self.cluster.client.patch(kind, name, POOLS_NAMESPACE, MergePatch(body))

    def add_pool(self, name: str, **spec: object) -> str:
        self.create(Group, {"metadata": {"name": name}, "spec": {"energy": TARIFF, **spec}})
        return name

    def add_computer(self, name: str, pool: str = POOL, *, on: bool = False, ids_of: str = "", **behaviour) -> str:
        """Create a machine without a slot. It has hardware IDs of its own, or those of the machine `ids_of`."""
        system_uuid = str(uuid.uuid5(uuid.NAMESPACE_DNS, ids_of or name))
        self.cluster.add_computer(name, pool, system_uuid, on=on, **{"announce_shutdown": True, **behaviour})
        if on:
            self.until(f"the Node {name} is ready", lambda: self.cluster.pool().is_node_ready(name))
        return name

    def add_slot(self, name: str, pool: str = POOL, **spec: object) -> str:
        """Create a slot. By default, it describes a node whose power Jobs run a script."""
        if "probe" not in spec:
            spec["kubernetesNodeName"] = name
        if "power" not in spec:
            spec = {"startupPodSpec": power_pod("on", name), "shutdownPodSpec": power_pod("off", name), **spec}
        metadata = {"name": name, "labels": {names.LABEL_GROUP: pool}}
        self.create(Node, {"metadata": metadata, "spec": {"watts": WATTS, **spec}})
        return name

    def add(self, name: str, pool: str = POOL, **spec: object) -> str:
        """Create a machine that is off, and its slot."""
        self.add_computer(name, pool)
        return self.add_slot(name, pool, **spec)

    def add_running(self, name: str, pool: str = POOL, *flags: str, **spec: object) -> str:
        """Create a machine and its slot, set the mode `on` with these flags, and wait for the boot."""
        self.add(name, pool, **spec)
        self.set_mode("on", name, *flags)
        self.until_on(name)
        return name

    def add_standalone(self, name: str, pool: str = POOL, use: str = "idle") -> str:
        """Create a machine that is off and never becomes a node, and its slot with an activity check."""
        self.add_computer(name, pool, join_refused=True, announce_shutdown=False, use=use)
        bmc = self.cluster.bmc_url
        probe = {"host": PROBE_HOST, "port": self.cluster.probe_server.port, "path": f"/machines/{name}/up"}
        request = {"path": f"/machines/{name}", "field": "behaviour.use"}
        check = {"address": bmc, "request": request, "inUseValues": ["film"], "idleValues": ["idle"]}
        return self.add_slot(name, pool, probe={"httpGet": probe, "timeoutSeconds": 10}, activityCheck={"http": check})

    def add_schedule(self, machine: str, *, is_open: bool = True) -> None:
        """Create a schedule with the machine's name. At `end`, its window closes, or opens unless `is_open`."""
        start = self._end - timedelta(hours=6) if is_open else self._end
        window = {"from": f"{start:%H:%M}", "to": f"{start + timedelta(hours=6):%H:%M}"}
        spec = {"slotRef": {"name": machine}, "schedule": {"windows": [window]}}
        self.create(ScheduledMachine, {"metadata": {"name": machine}, "spec": spec})

    def command_name(self, command: str) -> str:
        """Return what the installed release calls `on`, `off`, `auto` or `run`."""
        return _FORMAT_1_COMMANDS[command] if self.format == 1 else command

    def set_mode(self, mode: str, *arguments: str) -> None:
        self.cluster.cli(self.command_name(mode), *arguments)

    def status(self) -> dict[str, JsonObject]:
        """Return each machine's entry in `status`, with the further fields that `dashboard` serves."""
        details = {entry["name"]: entry for entry in self._read_dashboard()["machines"]}
        rows = json.loads(self.cluster.cli("status", "-o", "json"))["machines"]
        return {row["name"]: details[row["name"]] | row for row in rows}

    def _read_dashboard(self) -> JsonObject:
        process = self.cluster.start_cli("dashboard", "--address=127.0.0.1:0")
        try:
            port, secret = re.search(r":(\d+)/dashboard\?secret=(\S+)", process.stdout.readline()).groups()
            response = fetch_response(int(port), "/api/v1/pool", {"Authorization": f"Bearer {secret}"})
        finally:
            process.terminate()
        return json.loads(response.body)

    def mode(self, machine: str) -> tuple[str, str | None]:
        """Return the machine's mode after the upgrade, and its end."""
        return self.after[machine]["mode"], self.after[machine]["modeUntil"]

    def requests(self, machine: str) -> dict[str, str | None]:
        """Return the source and the end of each request for the machine after the upgrade."""
        return {request["source"]: request["until"] for request in self.after[machine]["requests"]}

    def slot(self, name: str) -> Node:
        return self.cluster.pool().slot(name)

    def until(self, what: str, predicate: Callable[[], object]) -> None:
        deadline = time.monotonic() + _WAIT_LIMIT
        pause = PollInterval(2.0)
        while not predicate():
            assert time.monotonic() < deadline, f"not within {_WAIT_LIMIT} s: {what}"
            self.cluster.check_operator_is_running()
            pause.step()

    def until_on(self, machine: str) -> None:
        self.until(f"{machine} is ready", lambda: self.slot(machine).status.phase == "ready")

    def until_off(self, machine: str) -> None:
        def is_off() -> bool:
            status = self.slot(machine).status
            return self.cluster.power(machine) == "off" and status.power_state == "off" and not status.claim

        self.until(f"{machine} is off", is_off)

    def until_commands(self, machine: str, *commands: str) -> None:
        """Wait until the machine has received these commands since it was created."""
        self.until(f"{machine} gets {commands}", lambda: self.cluster.commands(machine) == [*commands])

    def start_counting_commands(self) -> None:
        self._earlier_commands = self.cluster.all_commands()

    def new_commands(self) -> dict[str, list[str]]:
        """Return the commands since `start_counting_commands`, for each machine that has received any."""
        commands = self.cluster.all_commands()
        new = {machine: commands[machine][len(earlier) :] for machine, earlier in self._earlier_commands.items()}
        return {machine: commands for machine, commands in new.items() if commands}

    def expect(self, machine: str, command: str) -> None:
        """Wait for a power command that the machine must get after the upgrade."""
        self.expected[machine].append(command)
        count = len(self._earlier_commands[machine]) + len(self.expected[machine])
        self.until(f"{machine} gets the command {command}", lambda: len(self.cluster.commands(machine)) >= count)
