"""The pool of one story: a group, slots whose Jobs call the power endpoint, and claims."""

from installed.claims import API, claim_body

from grounds.cluster import Cluster
from grounds.ground import Ground
from grounds.machines import GROUP, Machine
from grounds.power import PowerEndpoint
from grounds.web import RefusedError
from homelab_api import names
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_simulation.demo import pool as demo
from homelab_simulation.demo.summary import Command
from homelab_simulation.machines.machine import HAND

_SCHEDULE_API = "5spot.finos.org/v1alpha1"
GROUPS, SLOTS, CLAIMS, RECLAIMS = (
    f"/apis/{API}/namespaces/{POOLS_NAMESPACE}/{kind}" for kind in ("groups", "nodes", "nodeclaims", "nodereclaims")
)
JOBS = f"/apis/batch/v1/namespaces/{POOLS_NAMESPACE}/jobs"
SCHEDULES = f"/apis/{_SCHEDULE_API}/namespaces/{POOLS_NAMESPACE}/scheduledmachines"
_SECRETS = f"/api/v1/namespaces/{POOLS_NAMESPACE}/secrets"
# It runs in the product's image, which has Python and no curl.
_SCRIPT = """\
import json, os, sys, time, urllib.request as web
url, command, code = sys.argv[1:]
body = json.dumps({"command": command, "sender": os.environ["HOSTNAME"]}).encode()
print(web.urlopen(web.Request(url + "/power", body, {"Content-Type": "application/json"}), timeout=90).read())
while json.load(web.urlopen(url, timeout=90))["on"] != (command == "on"):
    time.sleep(0.5)
sys.exit(int(code))
"""


class Pool:
    def __init__(self, ground: Ground, cluster: Cluster, power: PowerEndpoint, capacity: dict[str, str]) -> None:
        self._image = ground.image
        self._url = ground.power_url_in_cluster or ground.power_url
        self._cluster = cluster
        self._power = power
        self._capacity = capacity
        self._before = len(power.ledger())
        self._secrets = [demo.CREDENTIALS]
        self._seen: dict[str, dict] = {}

    def script(self, machine: Machine, command: str, code: int = 0) -> dict:
        """A pod that switches the machine, waits until it is so, and ends with that code."""
        arguments = [f"{self._url}/machines/{machine.name}", command, str(code)]
        return {"image": self._image, "command": ["python", "-Sc", _SCRIPT, *arguments]}

    def slot_body(self, machine: Machine, *, driver: bool = False, **spec) -> dict:
        """Switched by scripts; with `driver` by the product's own for Redfish, where the endpoint speaks that."""
        switching = {"startupPodSpec": self.script(machine, "on"), "shutdownPodSpec": self.script(machine, "off")}
        if "power" in spec:
            switching = {}
        elif driver and self._power.speaks_redfish():
            switching = {"power": demo.power(machine.name, self._url)}
        return {
            "apiVersion": API,
            "kind": "Node",
            "metadata": {"name": machine.name, "labels": {names.LABEL_GROUP: GROUP}},
            "spec": {"kubernetesNodeName": machine.node_name, **switching, **spec},
        }

    def declare_group(self, **more) -> None:
        spec = {
            "maxSize": 2,
            "template": {"capacity": self._capacity, "labels": {"kubernetes.io/os": "linux"}},
            "drain": {"timeout": "1h"},  # No story ends by this limit.
            **more,
        }
        self._cluster.create(_SECRETS, demo.credentials() | {"metadata": {"name": demo.CREDENTIALS}})
        self._cluster.create(GROUPS, {"apiVersion": API, "kind": "Group", "metadata": {"name": GROUP}, "spec": spec})

    def declare(self, machine: Machine, **options) -> None:
        """See `slot_body`. Returns when the manager has looked at the slot."""
        self._cluster.create(SLOTS, self.slot_body(machine, **options))
        self._cluster.until(f"{machine.name} has a phase", lambda: self.phase(machine))

    def create_secret(self, name: str, data: dict[str, str]) -> None:
        self._secrets.append(name)
        self._cluster.create(_SECRETS, {"metadata": {"name": name}, "stringData": data})

    def create_schedule(self, machine: Machine, **spec) -> str:
        """Create a ScheduledMachine for the machine and return its path."""
        spec = {"slotRef": {"name": machine.name}, "gracefulShutdownTimeout": "1s", **spec}
        body = {"apiVersion": _SCHEDULE_API, "kind": "ScheduledMachine", "metadata": {"name": machine.name}}
        self._cluster.create(SCHEDULES, body | {"spec": spec})
        return f"{SCHEDULES}/{machine.name}"

    def change(self, machine: Machine, **spec) -> None:
        """Patch the slot's spec and wait until the operator has reconciled the change."""
        self._cluster.patch(f"{SLOTS}/{machine.name}", {"spec": spec})
        generation = self.slot(machine)["metadata"]["generation"]
        self._cluster.until(
            f"generation {generation} of {machine.name} is reconciled",
            lambda: self.slot(machine)["status"].get("observedGeneration") == generation,
        )

    def claim(self, machine: Machine, suffix: str = "by-hand") -> None:
        self._cluster.create(CLAIMS, claim_body(f"{machine.name}-{suffix}", machine.name, group=GROUP))

    def unclaim(self, machine: Machine) -> None:
        for claim in self.claims(machine):
            self._cluster.delete(f"{CLAIMS}/{claim['metadata']['name']}")

    def refusal(self, path: str, body: dict) -> str:
        """What would be said against a new object; nothing is stored."""
        try:
            self._cluster.create(f"{path}?dryRun=All", body)
        except RefusedError as error:
            return str(error)
        return ""

    def slot(self, machine: Machine) -> dict:
        return self._cluster.get(f"{SLOTS}/{machine.name}")

    def phase(self, machine: Machine) -> str | None:
        return self.slot(machine).get("status", {}).get("phase")

    def claims(self, machine: Machine, phase: str | None = None) -> list[dict]:
        its = [claim for claim in self._cluster.items(CLAIMS) if claim["spec"]["slotRef"]["name"] == machine.name]
        return [claim for claim in its if phase in (None, claim.get("status", {}).get("phase"))]

    def until_ready(self, machine: Machine) -> dict:
        """Slot, claim, node and power agree that it serves; returns the claim."""

        def serves():
            agreed = self.phase(machine) == "ready" and machine.is_on() and machine.is_ready()
            return agreed and self.claims(machine, "ready")

        return self._cluster.until(f"{machine.name} serves", serves)[0]

    def until_off(self, machine: Machine) -> None:
        """Its power is off, its slot says so, and neither a claim nor its node is left."""
        self._cluster.until(f"{machine.name} has no claim", lambda: not self.claims(machine))
        assert not machine.is_on(), f"the claim of {machine.name} was released while the machine is on"
        self._cluster.until(
            f"{machine.name} says off, and has no node", lambda: self.phase(machine) == "off" and not machine.node()
        )

    def ledger(self) -> list[Command]:
        """Since the story began."""
        return self._power.ledger()[self._before :]

    def commands(self, machine: Machine) -> list[str]:
        """What the product sent to it since then."""
        return [entry.command for entry in self.ledger() if entry.machine == machine.name and entry.sender != HAND]

    def last_seen(self) -> list[dict]:
        """The slots; those that were removed as they were just before."""
        self._seen |= {slot["metadata"]["name"]: slot for slot in self._cluster.items(SLOTS)}
        return list(self._seen.values())

    def remove(self) -> None:
        """Delete what was declared, which has the manager switch off what is on."""
        self.last_seen()
        for path in (SCHEDULES, SLOTS, CLAIMS, RECLAIMS, GROUPS):
            self._cluster.delete(path)
            self._cluster.until(f"nothing is left of {path}", lambda path=path: not self._cluster.items(path))
        for name in self._secrets:
            self._cluster.delete(f"{_SECRETS}/{name}")
