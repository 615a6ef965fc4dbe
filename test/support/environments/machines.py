"""The two machines that the scenarios use: their actual power state and their Kubernetes Nodes."""

import shlex
import subprocess
from dataclasses import dataclass

from environments.cluster import KubectlCluster
from environments.power import PowerEndpoint
from homelab_api import names
from kube_sandbox.apimachinery.objects import condition_is

GROUP = "e2e"


@dataclass(frozen=True)
class Machine:
    name: str
    """The machine's name at the power endpoint, and the name of its slot."""
    node_name: str
    power: PowerEndpoint
    cluster: KubectlCluster
    exec_command: str | None

    def is_on(self) -> bool:
        return self.power.is_on(self.name)

    def node(self) -> dict | None:
        return self.cluster.get(f"/api/v1/nodes/{self.node_name}")

    def is_ready(self) -> bool:
        return condition_is(self.node() or {}, "Ready")

    def address(self) -> str:
        return next(item["address"] for item in self.node()["status"]["addresses"] if item["type"] == "InternalIP")

    def run(self, script: str) -> str:
        """Run a shell script as root on the machine, outside any pod, and return its output."""
        assert self.exec_command, (
            "this scenario runs commands on a machine: set E2E_EXEC_COMMAND (docs/contributing/e2e.md)"
        )
        command = [*shlex.split(self.exec_command), self.name, "sh", "-e"]
        return subprocess.check_output(command, input=script, text=True, timeout=300)

    def add_pool_label(self) -> None:
        """Add the pool label to the Node, so that the operator pod is not scheduled there before the slot exists."""
        self.cluster.patch(f"/api/v1/nodes/{self.node_name}", {"metadata": {"labels": {names.LABEL_GROUP: GROUP}}})


def set_power_manually(*machines: Machine, on: bool) -> None:
    """Power machines on or off directly, and wait until the power state and Node readiness both match."""
    command = "on" if on else "off"
    for machine in machines:
        if machine.is_on() != on:
            machine.power.switch(machine.name, command)
    for machine in machines:
        description = f"{machine.name} is {command}, and the readiness of Node {machine.node_name} matches"
        machine.cluster.until(description, lambda machine=machine: machine.is_on() == machine.is_ready() == on)
        if on:
            machine.add_pool_label()
