"""The pool of one scenario: a Group, slots whose Jobs call the power endpoint, and claims."""

from installed.claims import API_VERSION, claim_body

from environments.cluster import KubectlCluster
from environments.config import Environment
from environments.http_client import HttpStatusError
from environments.machines import GROUP, Machine
from environments.power import PowerEndpoint
from homelab_api import names
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.saved.entry import NAME_PREFIX
from homelab_simulation.demo import pool as demo
from homelab_simulation.demo.summary import PowerCommand
from homelab_simulation.machines.machine import MANUAL_SENDER

_SCHEDULE_API = "5spot.finos.org/v1beta1"
GROUPS, SLOTS, CLAIMS, RECLAIMS = (
    f"/apis/{API_VERSION}/namespaces/{POOLS_NAMESPACE}/{kind}"
    for kind in ("groups", "nodes", "nodeclaims", "nodereclaims")
)
JOBS = f"/apis/batch/v1/namespaces/{POOLS_NAMESPACE}/jobs"
JOB_PODS = f"/api/v1/namespaces/{POOLS_NAMESPACE}/pods?labelSelector={names.LABEL_JOB_TYPE}"
SCHEDULES = f"/apis/{_SCHEDULE_API}/namespaces/{POOLS_NAMESPACE}/scheduledmachines"
SECRETS = f"/api/v1/namespaces/{POOLS_NAMESPACE}/secrets"
_OPERATOR_CONFIG_MAPS = f"/api/v1/namespaces/{names.DEFAULT_NAMESPACE}/configmaps"
# This runs in the operator's image, which has Python but no curl.
_SCRIPT = """\
import json, os, sys, time, urllib.request as web
url, command, code = sys.argv[1:]
body = json.dumps({"command": command, "sender": os.environ["HOSTNAME"]}).encode()
print(web.urlopen(web.Request(url + "/power", body, {"Content-Type": "application/json"}), timeout=90).read())
while json.load(web.urlopen(url, timeout=90))["on"] != (command == "on"):
    time.sleep(0.5)
sys.exit(int(code))
"""


class E2EPool:
    def __init__(
        self, env: Environment, cluster: KubectlCluster, power: PowerEndpoint, capacity: dict[str, str]
    ) -> None:
        self._image = env.image
        self._url = env.power_url_in_cluster or env.power_url
        self._cluster = cluster
        self._power = power
        self._capacity = capacity
        self._ledger_start = len(power.ledger())
        self._secrets = [demo.CREDENTIALS_SECRET]
        self._known_slots: dict[str, dict] = {}

    def script(self, machine: Machine, command: str, code: int = 0) -> dict:
        """Return a pod spec that sends a power command, waits for it to take effect and exits with `code`."""
        arguments = [f"{self._url}/machines/{machine.name}", command, str(code)]
        return {"image": self._image, "command": ["python", "-Sc", _SCRIPT, *arguments]}

    def slot_body(self, machine: Machine, *, driver: bool = False, **spec) -> dict:
        """Return a slot that uses power scripts, or the Redfish driver if `driver` is set and supported."""
        power_fields = {"startupPodSpec": self.script(machine, "on"), "shutdownPodSpec": self.script(machine, "off")}
        if "power" in spec:
            power_fields = {}
        elif driver and self._power.supports_redfish():
            power_fields = {"power": demo.power(machine.name, self._url)}
        return {
            "apiVersion": API_VERSION,
            "kind": "Node",
            "metadata": {"name": machine.name, "labels": {names.LABEL_GROUP: GROUP}},
            "spec": {"kubernetesNodeName": machine.node_name, **power_fields, **spec},
        }

    def create_group(self, **overrides) -> None:
        spec = {
            "maxSize": 2,
            "adoptRunningMachines": False,
            "template": {"capacity": self._capacity, "labels": {"kubernetes.io/os": "linux"}},
            "drain": {"timeout": "1h"},  # Long enough that no scenario reaches it.
            **overrides,
        }
        self._cluster.create(SECRETS, demo.credentials() | {"metadata": {"name": demo.CREDENTIALS_SECRET}})
        self._cluster.create(
            GROUPS, {"apiVersion": API_VERSION, "kind": "Group", "metadata": {"name": GROUP}, "spec": spec}
        )

    def define(self, machine: Machine, **options) -> None:
        """Create a slot and wait until the operator has set its phase. See `slot_body` for the options."""
        self._cluster.create(SLOTS, self.slot_body(machine, **options))
        self._cluster.until(f"{machine.name} has a phase", lambda: self.phase(machine))

    def create_secret(self, name: str, data: dict[str, str]) -> None:
        self._secrets.append(name)
        self._cluster.create(SECRETS, {"metadata": {"name": name}, "stringData": data})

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

    def create_claim(self, machine: Machine, suffix: str = "by-hand", **spec: str) -> None:
        self._cluster.create(CLAIMS, claim_body(f"{machine.name}-{suffix}", machine.name, group=GROUP, **spec))

    def delete_claim(self, machine: Machine) -> None:
        for claim in self.claims(machine):
            self._cluster.delete(f"{CLAIMS}/{claim['metadata']['name']}")

    def dry_run_error(self, path: str, body: dict) -> str:
        """Create an object as a dry run. Return the error message, or "" if it is accepted."""
        try:
            self._cluster.create(f"{path}?dryRun=All", body)
        except HttpStatusError as error:
            return str(error)
        return ""

    def slot(self, machine: Machine) -> dict:
        return self._cluster.get(f"{SLOTS}/{machine.name}")

    def phase(self, machine: Machine) -> str | None:
        return self.slot(machine).get("status", {}).get("phase")

    def claims(self, machine: Machine, phase: str | None = None) -> list[dict]:
        machine_claims = [
            claim for claim in self._cluster.items(CLAIMS) if claim["spec"]["slotRef"]["name"] == machine.name
        ]
        return [claim for claim in machine_claims if phase in (None, claim.get("status", {}).get("phase"))]

    def until_ready(self, machine: Machine) -> dict:
        """Wait until the slot, claim and Node are ready and the machine is on. Return the claim."""

        def ready_claims():
            is_up = self.phase(machine) == "ready" and machine.is_on() and machine.is_ready()
            return is_up and self.claims(machine, "ready")

        return self._cluster.until(f"{machine.name} is ready", ready_claims)[0]

    def until_off(self, machine: Machine) -> None:
        """Wait until the machine is off, its slot reports off, and its claim and Node are gone."""
        self._cluster.until(f"{machine.name} has no claim", lambda: not self.claims(machine))
        assert not machine.is_on(), f"the claim of {machine.name} was released while the machine is on"
        self._cluster.until(
            f"{machine.name} reports off and has no Node", lambda: self.phase(machine) == "off" and not machine.node()
        )

    def ledger(self) -> list[PowerCommand]:
        """Return the power commands sent since the scenario began."""
        return self._power.ledger()[self._ledger_start :]

    def commands(self, machine: Machine) -> list[str]:
        """Return the commands that the operator sent to the machine since the scenario began."""
        return [
            entry.command for entry in self.ledger() if entry.machine == machine.name and entry.sender != MANUAL_SENDER
        ]

    def last_known_slots(self) -> list[dict]:
        """Return all slots. A deleted slot is returned in its last known state."""
        self._known_slots |= {slot["metadata"]["name"]: slot for slot in self._cluster.items(SLOTS)}
        return list(self._known_slots.values())

    def remove(self) -> None:
        """Delete everything that the scenario created. The machines stay as they are."""
        self.last_known_slots()
        for path in (GROUPS, SLOTS, SCHEDULES, CLAIMS, RECLAIMS):
            self._cluster.delete(path)
            self._cluster.until(f"{path} is empty", lambda path=path: not self._cluster.items(path))
        for name in (obj["metadata"]["name"] for obj in self._cluster.items(_OPERATOR_CONFIG_MAPS)):
            if name.startswith(NAME_PREFIX):  # The next scenario uses the same names.
                self._cluster.delete(f"{_OPERATOR_CONFIG_MAPS}/{name}")
        for name in self._secrets:
            self._cluster.delete(f"{SECRETS}/{name}")
