"""The two machines of the stories: their true power, and their nodes."""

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

    def is_on(self) -> bool:
        return self.power.is_on(self.name)

    def node(self) -> dict | None:
        return self.cluster.get(f"/api/v1/nodes/{self.node_name}")

    def is_ready(self) -> bool:
        return condition_is(self.node() or {}, "Ready")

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
