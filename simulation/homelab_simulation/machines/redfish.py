"""The machines as a Redfish service, so that the operator's own driver can switch them.

* `GET /redfish/v1/Systems`, `GET /redfish/v1/Systems/<name>`
* `POST /redfish/v1/Systems/<name>/Actions/ComputerSystem.Reset` with `{"ResetType": "On", "GracefulShutdown" or
  "ForceOff"}`

Who sends is read from the comment of the User-Agent, `program (sender)`: Redfish has no field for it. Any user and
password is taken.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, Protocol

from aiohttp import web

from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import CommandResult

_ROOT: Final = "/redfish/v1/Systems"
_ACTION: Final = "Actions/ComputerSystem.Reset"
_COMMANDS: Final = {"On": "on", "GracefulShutdown": "off", "ForceOff": "off"}
_STATES: Final = {Power.OFF: "Off", Power.STOPPING: "PoweringOff"}
_SENDER: Final = re.compile(r"\(([^()]+)\)")


class System(Protocol):
    """What the service needs of a machine; see Machine."""

    @property
    def name(self) -> str:
        """Its Id."""

    @property
    def power(self) -> Power:
        """Where it is."""

    def command(self, command: str, sender: str) -> CommandResult:
        """Take `on` or `off`."""

    async def answer_pause(self) -> None:
        """Wait as long as an answer takes."""

    def cut_power(self) -> None:
        """Go off at once."""


class RedfishFace:
    """Adds the service to the management endpoint.

    Args:
        machines: all machines.
        find: the machine that a request names.
        body: a request's JSON.
    """

    def __init__(
        self,
        machines: Callable[[], Sequence[System]],
        find: Callable[[web.Request], System],
        body: Callable[[web.Request], Awaitable[JsonObject]],
    ) -> None:
        self._machines = machines
        self._find = find
        self._body = body

    def add_to(self, app: web.Application) -> None:
        """Serve it there."""
        app.router.add_get(_ROOT, self._list)
        app.router.add_get(f"{_ROOT}/{{name}}", self._show)
        app.router.add_post(f"{_ROOT}/{{name}}/{_ACTION}", self._reset)

    async def _list(self, _request: web.Request) -> web.Response:
        members = [{"@odata.id": f"{_ROOT}/{machine.name}"} for machine in self._machines()]
        return web.json_response({"Members": members, "Members@odata.count": len(members)})

    async def _show(self, request: web.Request) -> web.Response:
        machine = self._find(request)
        reset: dict[str, Any] = {
            "target": f"{_ROOT}/{machine.name}/{_ACTION}",
            "ResetType@Redfish.AllowableValues": list(_COMMANDS),
        }
        state = _STATES.get(machine.power, "On")
        actions = {"#ComputerSystem.Reset": reset}
        return web.json_response({"Id": machine.name, "PowerState": state, "Actions": actions})

    async def _reset(self, request: web.Request) -> web.Response:
        machine = self._find(request)
        kind = str((await self._body(request)).get("ResetType"))
        if kind not in _COMMANDS:
            return web.json_response({"error": {"message": f"ResetType {kind} is not supported"}}, status=400)
        found = _SENDER.search(request.headers.get("User-Agent", ""))
        result = machine.command(_COMMANDS[kind], found.group(1) if found else "redfish")
        await machine.answer_pause()
        if not result.acknowledged:
            return web.json_response({"error": {"message": "the firmware did not confirm"}}, status=502)
        if kind == "ForceOff":
            machine.cut_power()
        return web.Response(status=204)
