"""Serves the simulated machines over Redfish, so that the operator's real Redfish driver can control them.

* `GET /redfish/v1/Systems` and `GET /redfish/v1/Systems/<name>`
* `POST /redfish/v1/Systems/<name>/Actions/ComputerSystem.Reset`, with a `ResetType` of `On`, `GracefulShutdown` or
  `ForceOff`

A machine records the sender of each power command for tests to assert on. Redfish has no field for the sender, so it is
read from the User-Agent comment: `program (sender)`. Any username and password are accepted.
"""

import re
from typing import TYPE_CHECKING, Any, Final, Protocol

from aiohttp import web

from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import CommandResult

_SYSTEMS_PATH: Final = "/redfish/v1/Systems"
_RESET_ACTION: Final = "Actions/ComputerSystem.Reset"
_COMMANDS: Final = {"On": "on", "GracefulShutdown": "off", "ForceOff": "off"}
_POWER_STATES: Final = {Power.OFF: "Off", Power.STOPPING: "PoweringOff"}
_SENDER_PATTERN: Final = re.compile(r"\(([^()]+)\)")


class RedfishSystem(Protocol):
    """The part of `Machine` that the Redfish service needs."""

    @property
    def name(self) -> str:
        """The system's Redfish Id."""

    @property
    def power(self) -> Power:
        """The actual power state."""

    def command(self, command: str, sender: str) -> CommandResult:
        """Handle the power command `on` or `off`."""

    async def wait_reply_delay(self) -> None:
        """Wait for the configured response delay."""

    def cut_power(self) -> None:
        """Power off immediately."""


class RedfishService:
    """The Redfish routes of the BMC server.

    Args:
        machines: Returns all machines.
        find: Returns the machine that a request refers to.
        body: Returns a request's JSON body.
    """

    def __init__(
        self,
        machines: Callable[[], Sequence[RedfishSystem]],
        find: Callable[[web.Request], RedfishSystem],
        body: Callable[[web.Request], Awaitable[JsonObject]],
    ) -> None:
        self._list_machines = machines
        self._find_machine = find
        self._read_body = body

    def add_to(self, app: web.Application) -> None:
        """Register the Redfish routes on an application."""
        app.router.add_get(_SYSTEMS_PATH, self._list_systems)
        app.router.add_get(f"{_SYSTEMS_PATH}/{{name}}", self._get_system)
        app.router.add_post(f"{_SYSTEMS_PATH}/{{name}}/{_RESET_ACTION}", self._reset)

    async def _list_systems(self, _request: web.Request) -> web.Response:
        members = [{"@odata.id": f"{_SYSTEMS_PATH}/{machine.name}"} for machine in self._list_machines()]
        return web.json_response({"Members": members, "Members@odata.count": len(members)})

    async def _get_system(self, request: web.Request) -> web.Response:
        machine = self._find_machine(request)
        reset: dict[str, Any] = {
            "target": f"{_SYSTEMS_PATH}/{machine.name}/{_RESET_ACTION}",
            "ResetType@Redfish.AllowableValues": list(_COMMANDS),
        }
        state = _POWER_STATES.get(machine.power, "On")
        actions = {"#ComputerSystem.Reset": reset}
        return web.json_response({"Id": machine.name, "PowerState": state, "Actions": actions})

    async def _reset(self, request: web.Request) -> web.Response:
        machine = self._find_machine(request)
        reset_type = str((await self._read_body(request)).get("ResetType"))
        if reset_type not in _COMMANDS:
            return web.json_response({"error": {"message": f"ResetType {reset_type} is not supported"}}, status=400)
        sender_match = _SENDER_PATTERN.search(request.headers.get("User-Agent", ""))
        result = machine.command(_COMMANDS[reset_type], sender_match.group(1) if sender_match else "redfish")
        await machine.wait_reply_delay()
        if not result.acknowledged:
            return web.json_response({"error": {"message": "the firmware did not confirm the command"}}, status=502)
        if reset_type == "ForceOff":
            machine.cut_power()
        return web.Response(status=204)
