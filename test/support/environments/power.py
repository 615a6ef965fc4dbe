"""A client for the power endpoint, through which scenarios observe and control machines."""

from environments.http_client import get_json, http_request
from homelab_simulation.demo.summary import PowerCommand, parse_ledger
from homelab_simulation.machines.machine import MANUAL_SENDER


class PowerEndpoint:
    def __init__(self, url: str) -> None:
        self._url = url

    def nodes(self) -> dict[str, str]:
        """Return the Node name of each machine, by machine name."""
        return {item["name"]: item["node"] for item in http_request("GET", f"{self._url}/machines").json()["machines"]}

    def is_on(self, machine: str) -> bool:
        return http_request("GET", f"{self._url}/machines/{machine}").json()["on"]

    def switch(self, machine: str, command: str) -> None:
        """Send `on` or `off` as a manual command."""
        http_request("POST", f"{self._url}/machines/{machine}/power", {"command": command, "sender": MANUAL_SENDER})

    def cut_power(self, machine: str) -> None:
        """Simulate a power failure."""
        http_request("POST", f"{self._url}/machines/{machine}/events", {"event": "cut"})

    def ledger(self) -> list[PowerCommand]:
        """Return all power commands that the endpoint has received."""
        return parse_ledger(http_request("GET", f"{self._url}/ledger").data.decode())

    def wake_on_lan(self, machine: str) -> dict:
        """Return the `wakeOnLan` settings of the machine's slot."""
        return http_request("GET", f"{self._url}/machines/{machine}/wake-on-lan").json()

    def supports_redfish(self) -> bool:
        return get_json(f"{self._url}/redfish/v1/Systems") is not None
