"""The simulated BMC (baseboard management controller). One server controls all simulated machines.

Its HTTP API accepts power commands, injects faults and serves the power ledger, which is the log of those commands.

* `GET /machines` and `GET /machines/<name>` return power state, behaviour and history.
* `GET /machines/<name>/up` is a probe. It returns 200 while the operating system runs, and 503 otherwise.
* `POST /machines` adds a machine. `machine_from_json` describes the body.
* `POST /machines/<name>/power` takes `{"command": "on" or "off", "sender": "<name>"}`. It returns `{"result": ...}`, or
  502 if the firmware rejects the command or its response is lost.
* `POST /machines/<name>/events` takes `{"event": "press", "cut", "crash" or "reboot"}` and returns the machine.
  The events simulate a press of the power button, a power loss, a kernel panic and a reboot.
* `PATCH /machines/<name>/behaviour` takes fields of `Behaviour` and returns the machine.
* `/redfish/v1/Systems` serves the same machines over Redfish.
* `GET /ledger` returns JSON lines, optionally filtered with `?machine=` and `?command=`.

The server listens on loopback by default and has no authentication.
"""

import json
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from homelab_simulation.machines.config import machine_from_json
from homelab_simulation.machines.redfish import RedfishService
from homelab_simulation.machines.spec import Power
from kube_sandbox.net import host_port, listen, stop_accepting

if TYPE_CHECKING:
    import socket
    from collections.abc import Awaitable, Callable

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.fleet import Fleet
    from homelab_simulation.machines.machine import Machine

_MAX_BODY_BYTES: Final = 64 * 1024


class BmcServer:
    """Serves the BMC API for a fleet of machines."""

    def __init__(self, fleet: Fleet) -> None:
        """Create the server. Call `start` to open its port."""
        self._fleet = fleet
        self._runner: web.AppRunner | None = None
        self._listeners: list[socket.socket] = []
        self.app = web.Application(client_max_size=_MAX_BODY_BYTES, middlewares=[_json_errors])
        """The aiohttp application, for callers that serve requests without a socket. `start` adds its routes."""
        self.url = ""

    async def start(self, host: str = "127.0.0.1", port: int = 0) -> str:
        """Start listening and return the base URL. Port 0 picks a free port.

        Raises:
            OSError: The port is in use.
        """
        app = self.app
        app.router.add_get("/machines", self._list_machines)
        app.router.add_post("/machines", self._add_machine)
        app.router.add_get("/machines/{name}", self._get_machine)
        app.router.add_get("/machines/{name}/up", self._get_up)
        app.router.add_post("/machines/{name}/power", self._post_power)
        app.router.add_post("/machines/{name}/events", self._post_event)
        app.router.add_patch("/machines/{name}/behaviour", self._patch_behaviour)
        app.router.add_get("/ledger", self._get_ledger)
        RedfishService(machines=lambda: list(self._fleet), find=self._find_machine, body=_json_body).add_to(app)
        self._runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await self._runner.setup()
        self._listeners = listen(host, port)
        for listener in self._listeners:
            await web.SockSite(self._runner, listener).start()
        self.url = f"http://{host_port(self._listeners[0])}"
        return self.url

    async def close(self) -> None:
        """Stop the server."""
        await stop_accepting(self._listeners)
        if self._runner is not None:
            await self._runner.cleanup()

    def _find_machine(self, request: web.Request) -> Machine:
        try:
            return self._fleet[request.match_info["name"]]
        except KeyError as error:
            raise _HttpError(404, str(error.args[0])) from None

    async def _list_machines(self, _request: web.Request) -> web.Response:
        return web.json_response({"machines": [machine.to_json() for machine in self._fleet]})

    async def _add_machine(self, request: web.Request) -> web.Response:
        try:
            machine = self._fleet.add(machine_from_json(await _json_body(request), "machine"))
        except ValueError as error:
            raise _HttpError(400, str(error)) from None
        return web.json_response(machine.to_json(), status=201)

    async def _get_machine(self, request: web.Request) -> web.Response:
        return web.json_response(self._find_machine(request).to_json())

    async def _get_up(self, request: web.Request) -> web.Response:
        return web.Response(status=200 if self._find_machine(request).power is Power.UP else 503)

    async def _post_power(self, request: web.Request) -> web.Response:
        machine = self._find_machine(request)
        body = await _json_body(request)
        sender = body.get("sender")
        if not isinstance(sender, str) or not sender:
            raise _HttpError(400, 'sender is required, for example {"command": "on", "sender": "my-job"}')
        try:
            result = machine.command(str(body.get("command")), sender)
        except ValueError as error:
            raise _HttpError(400, f"command: {error}") from None
        await machine.wait_reply_delay()
        if not result.acknowledged:
            raise _HttpError(502, f'machine "{machine.name}" did not confirm "{body["command"]}"')
        return web.json_response({"machine": machine.name, "result": result.result})

    async def _post_event(self, request: web.Request) -> web.Response:
        machine = self._find_machine(request)
        event = (await _json_body(request)).get("event")
        actions: dict[str, Callable[[], object]] = {
            "press": machine.press_button,
            "cut": machine.cut_power,
            "crash": machine.crash,
            "reboot": machine.reboot,
        }
        if event not in actions:
            raise _HttpError(400, f'event: "{event}" is not one of {", ".join(actions)}')
        actions[event]()
        return web.json_response(machine.to_json())

    async def _patch_behaviour(self, request: web.Request) -> web.Response:
        machine = self._find_machine(request)
        try:
            machine.set_behaviour(machine.behaviour.with_changes(await _json_body(request)))
        except ValueError as error:
            raise _HttpError(400, str(error)) from None
        return web.json_response(machine.to_json())

    async def _get_ledger(self, request: web.Request) -> web.Response:
        entries = self._fleet.ledger.entries(request.query.get("machine"), request.query.get("command"))
        text = "".join(json.dumps(entry.to_json()) + "\n" for entry in entries)
        return web.Response(text=text, content_type="application/x-ndjson")


class _HttpError(Exception):
    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


async def _json_body(request: web.Request) -> JsonObject:
    try:
        body: Any = json.loads(await request.read())
    except ValueError, UnicodeDecodeError:
        raise _HttpError(400, "the body is not JSON") from None
    if not isinstance(body, dict):
        raise _HttpError(400, "the body must be a JSON object")
    return body


@web.middleware
async def _json_errors(
    request: web.Request, handler: Callable[[web.Request], Awaitable[web.StreamResponse]]
) -> web.StreamResponse:
    """Return every error as `{"error": ...}`."""
    try:
        return await handler(request)
    except _HttpError as error:
        return web.json_response({"error": str(error)}, status=error.status)
    except web.HTTPException as error:
        return web.json_response({"error": error.reason}, status=error.status)
