"""The two machines of the stories: their true power, and their nodes."""

import shlex
import subprocess
from dataclasses import dataclass

from grounds.cluster import Cluster
from grounds.power import PowerEndpoint
from homelab_api import names
from kube_sandbox.objects import condition_is

GROUP = "e2e"


@dataclass(frozen=True)
class Machine:
    name: str
    """At the power endpoint, and of its slot."""
    node_name: str
    power: PowerEndpoint
    cluster: Cluster
    exec_command: str | None

    def is_on(self) -> bool:
        return self.power.is_on(self.name)

    def node(self) -> dict | None:
        return self.cluster.get(f"/api/v1/nodes/{self.node_name}")

    def is_ready(self) -> bool:
        return condition_is(self.node() or {}, "Ready")

    def address(self) -> str:
        return next(item["address"] for item in self.node()["status"]["addresses"] if item["type"] == "InternalIP")

    def run(self, script: str) -> None:
        """Run a shell script as root on the machine, outside any pod."""
        assert self.exec_command, "this scenario runs commands on a machine: set E2E_EXEC_COMMAND (docs/e2e.md)"
        command = [*shlex.split(self.exec_command), self.name, "sh", "-e"]
        subprocess.run(command, input=script, text=True, check=True, timeout=90)

    def keep_manager_away(self) -> None:
        """Before its slot is declared, only this label says that the machine will be switched off."""
        self.cluster.patch(f"/api/v1/nodes/{self.node_name}", {"metadata": {"labels": {names.LABEL_GROUP: GROUP}}})


def switch_by_hand(*machines: Machine, on: bool) -> None:
    """Returns when both the power and the cluster say so."""
    command = "on" if on else "off"
    for machine in machines:
        if machine.is_on() != on:
            machine.power.switch(machine.name, command)
    for machine in machines:
        what = f"{machine.name} is {command}, and its node {machine.node_name} says so"
        machine.cluster.until(what, lambda machine=machine: machine.is_on() == machine.is_ready() == on)
        if on:
            machine.keep_manager_away()
