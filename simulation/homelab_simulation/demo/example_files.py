"""Reads a use case's files from `examples/`, and adapts them to the demo.

The operator itself contacts only probes and UPS servers. Their addresses are replaced here, and the operator's flags
allow no others. Power settings stay as they are, because `IsolatedRuntime` does not run their Jobs.
"""

import math
from copy import deepcopy
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

from homelab_api import names
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.yaml_files import parse_object, read_documents
from homelab_autoscaler.lifecycle.jobs.command import check_request, driver_steps
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import timedelta

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.power.request import DriverStep

PROBE_HOST: Final = "localhost"
"""The only host that the operator may probe. With a network instead of a name, it would look up other names in DNS."""
_APPLIED_GROUPS: Final = ("", "apps", "batch", "policy", names.GROUP)
"""Other API groups need a controller that the demo lacks, or could make the API server contact an address."""
_ALWAYS_ON: Final = {"name": "always-on", "address": "198.51.100.1", "initiallyOn": True}


class ExampleFiles:
    """The YAML files of one example, relative to the current directory.

    Attributes:
        directory: The example's directory.
        pools: Its Groups.
        slots: Its slots.

    Raises:
        UsageError: The directory is missing, or a file is invalid.
    """

    def __init__(self, name: str) -> None:
        self.directory = Path("examples", name)
        files = sorted(self.directory.glob("*.yaml"))
        if not files:
            raise UsageError(
                f"--example: {self.directory} has no YAML files. Run the demo in a clone of the repository"
            )
        self._documents = {file.name: [body for _, body in read_documents([str(file)])] for file in files}
        self.pools = self._parse(Group)
        self.slots = self._parse(Node)

    def _parse[T: KubeObject](self, kind: type[T]) -> list[T]:
        self.find(kind.resource.kind)
        return [parse_object(kind, str(self.directory), body) for body in self.find_all(kind.resource.kind)]

    def find_all(self, kind: str) -> list[JsonObject]:
        """Return the manifests of a kind."""
        return [body for bodies in self._documents.values() for body in bodies if body.get("kind") == kind]

    def find(self, kind: str) -> JsonObject:
        """Return the first manifest of a kind. Raise UsageError if there is none."""
        if found := self.find_all(kind):
            return found[0]
        raise UsageError(f"{self.directory} has no {kind}, which this example needs. Restore it with git")

    def value(self, path: str, default: Any = None, file: str = "values.yaml") -> Any:
        """Return a Helm value, such as `agent.enabled`."""
        value: Any = next(iter(self._documents.get(file, ())), None)
        for key in path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return default if value is None else value

    def manifests(self) -> Iterator[tuple[str, JsonObject]]:
        """Yield the file name and a copy of each manifest that the demo can apply, starting with the namespaces."""
        found = [(file, body) for file, bodies in self._documents.items() for body in bodies if "kind" in body]
        for file, body in sorted(found, key=lambda entry: entry[1]["kind"] != "Namespace"):
            if str(body.get("apiVersion")).rpartition("/")[0] in _APPLIED_GROUPS:
                yield file, deepcopy(body)

    def skipped_kinds(self) -> list[str]:
        """Return the kinds that `manifests` leaves out."""
        kinds = {str(body["kind"]) for bodies in self._documents.values() for body in bodies if "kind" in body}
        return sorted(kinds - {body["kind"] for _, body in self.manifests()})

    def machines(self) -> list[JsonObject]:
        """Return a simulated machine for each slot, and a node that stays on.

        The machines of a pool without `wakeOnDemand` are already running, because nothing would power them on.
        """
        waking = {group.name for group in self.pools if group.spec.wake_on_demand}
        machines: list[JsonObject] = [_ALWAYS_ON | {"behaviour": {"boot_seconds": 0}}]
        for number, slot in enumerate(self.slots, 2):
            (machine,) = pool.machines([slot.name])
            hosts = (step.address for step in steps_of(slot) if step.machine_port)
            machine["address"] = next(hosts, f"198.51.100.{number}")
            machine["nodeName"] = slot.spec.kubernetes_node_name
            machine["capacity"] = pool.MACHINE_CAPACITY | slot.spec.to_json().get("nodeCapacity", {})
            machine["initiallyOn"] = slot.group not in waking
            machine["behaviour"]["join_refused"] = slot.spec.probe is not None
            machines.append(machine)
        return machines

    def redirect_probe(self, body: JsonObject, bmc: str) -> None:
        """Make a slot's probe ask the simulated BMC whether the machine is up.

        A host that `probes.allowed` lacks is kept, so that the operator rejects it as it would in a real cluster.
        """
        probe = Node.from_json(body).spec.probe
        if probe is None:
            return
        hosts = {handler.target.host for handler in probe.handlers if handler.target}
        try:
            allowed = AllowedProbes.parse(map(str, self.value("probes.allowed", ())))
        except ValueError as error:
            raise UsageError(f"{self.directory}/values.yaml: probes.allowed: {error}") from error
        if all(map(allowed.allows, hosts)):
            get = {"host": PROBE_HOST, "port": urlsplit(bmc).port, "path": f"/machines/{body['metadata']['name']}/up"}
            body["spec"]["probe"] = {"httpGet": get, "timeoutSeconds": 10, "aliases": sorted({*hosts, *probe.aliases})}

    def redirect_ups(self, body: JsonObject, address: str, name: str) -> None:
        """Make a Group read the simulated UPS, unless `ups.servers` lacks its server."""
        ups = body.get("spec", {}).get("ups")
        if ups and ups["nut"]["address"] in [server["address"] for server in self.value("ups.servers", ())]:
            ups["nut"] = {"address": address, "name": name}


def shorten_timeouts(body: JsonObject, speed_up: float) -> None:
    """Divide a Group's idle timeout and UPS times by `speed_up`. The operator's `--time-factor` leaves them alone."""

    def shorten(duration: timedelta) -> str:
        return f"{math.ceil(duration.total_seconds() / speed_up)}s"  # The status stores whole seconds.

    spec = Group.from_json(body).spec
    if spec.wake_on_demand:
        body["spec"]["wakeOnDemand"]["idleTimeout"] = shorten(spec.wake_on_demand.idle_timeout)
    if spec.ups:
        body["spec"]["ups"] |= {
            "shedAfter": shorten(spec.ups.shed_after),
            "resumeAfter": shorten(spec.ups.resume_after),
        }


def steps_of(slot: Node) -> list[DriverStep]:
    """Return the power drivers and the activity check of a slot."""
    power, check = slot.spec.power, check_request(slot)
    steps = [*driver_steps(power, PowerAction.ON), *driver_steps(power, PowerAction.OFF)] if power else []
    return [*steps, check.step] if check else steps
