"""The client of a power endpoint: the only way by which the stories know machines."""

from grounds.web import ask, find
from homelab_simulation.demo.summary import Command, commands
from homelab_simulation.machines.machine import HAND


class PowerEndpoint:
    def __init__(self, url: str) -> None:
        self._url = url

    def nodes(self) -> dict[str, str]:
        """The name of each machine's node, by the machine's name."""
        return {item["name"]: item["node"] for item in ask("GET", f"{self._url}/machines").json()["machines"]}

    def is_on(self, machine: str) -> bool:
        return ask("GET", f"{self._url}/machines/{machine}").json()["on"]

    def switch(self, machine: str, command: str) -> None:
        """Send `on` or `off`, as a person at the machine."""
        ask("POST", f"{self._url}/machines/{machine}/power", {"command": command, "sender": HAND})

    def cut(self, machine: str) -> None:
        ask("POST", f"{self._url}/machines/{machine}/events", {"event": "cut"})

    def ledger(self) -> list[Command]:
        return commands(ask("GET", f"{self._url}/ledger").data.decode())

    def wake_on_lan(self, machine: str) -> dict:
        """Return the `wakeOnLan` settings of the machine's slot."""
        return ask("GET", f"{self._url}/machines/{machine}/wake-on-lan").json()

    def speaks_redfish(self) -> bool:
        return find(f"{self._url}/redfish/v1/Systems") is not None
