"""A power endpoint that treats containers as machines (see docs/contributing/e2e.md).

It prints its URL once it is listening, and exits on SIGTERM. There is no authentication: any client can start and stop
the containers named on the command line, but no others.
"""

import argparse
import asyncio
import json
import secrets
import socket
import subprocess
import sys
from collections.abc import AsyncIterator
from datetime import UTC, datetime

from aiohttp import web

from homelab_simulation.machines.ledger import PowerLedger
from homelab_simulation.machines.machine import CommandResult
from homelab_simulation.machines.redfish import RedfishService
from homelab_simulation.machines.spec import Power
from kube_sandbox.net import host_port

# Engines kill a container after ten seconds by default, which is too short for systemd to shut down a node.
STOP_SECONDS = 60


class Container:
    """A kind node that acts as a machine. Its state is never cached, but read from the container engine."""

    def __init__(self, engine: str, name: str, mac: str, ledger: PowerLedger) -> None:
        self.name = name
        # 02 marks a locally administered address.
        self.mac = bytes.fromhex(mac.replace(":", "")) or b"\x02" + secrets.token_bytes(5)
        self._engine = engine
        self._ledger = ledger
        self._stop_process: subprocess.Popen[bytes] | None = None

    def _run_engine(self, *arguments: str) -> str:
        command = [self._engine, *arguments, self.name]
        result = subprocess.run(command, capture_output=True, text=True, timeout=STOP_SECONDS, check=False)
        if result.returncode:
            raise web.HTTPBadGateway(text=f"{' '.join(command)}: {result.stderr.strip()}")
        return result.stdout.strip()

    @property
    def power(self) -> Power:
        """The current power state. Raises HTTPBadGateway if the engine command fails."""
        if self._stop_process is not None and self._stop_process.poll() is None:
            return Power.STOPPING
        return Power.UP if self._run_engine("inspect", "--format={{.State.Running}}") == "true" else Power.OFF

    def command(self, command: str, sender: str) -> CommandResult:
        """Execute `on` or `off`, and record it in the power ledger regardless of the result."""
        result = "refused"
        try:
            result = self._set_power(on=command == "on")
        finally:
            self._ledger.write(self.name, command, sender, result)
        return CommandResult(result, acknowledged=result != "refused")

    def _set_power(self, *, on: bool) -> str:
        match on, self.power:
            case True, Power.OFF:
                self._run_engine("start")
            case True, Power.STOPPING:
                # The engine would accept `start` for a container that is still stopping, and then stop it anyway.
                return "refused"
            case False, Power.UP:
                # Do not wait for the stop, because drivers expect a BMC to respond within seconds.
                stop = [self._engine, "stop", "-t", str(STOP_SECONDS), self.name]
                self._stop_process = subprocess.Popen(stop, stdout=subprocess.DEVNULL)
            case _:
                return "unchanged"
        return "accepted"

    async def wait_reply_delay(self) -> None:
        """Return immediately. Containers have no simulated response delay."""

    def cut_power(self) -> None:
        """Kill the container, which simulates a power loss."""
        if self.power is not Power.OFF:
            self._run_engine("kill")

    def to_json(self) -> dict[str, object]:
        """Return the machine's API representation. kind gives a node the name of its container."""
        return {"name": self.name, "node": self.name, "on": self.power is not Power.OFF}


class NetworkCards(asyncio.DatagramProtocol):
    """Starts a stopped container when a Wake-on-LAN magic packet for its MAC address arrives."""

    def __init__(self, machines: list[Container]) -> None:
        self._machines = machines

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        """Like a real card, ignore the packet while the machine is on."""
        for machine in self._machines:
            magic_packet = b"\xff" * 6 + machine.mac * 16
            if magic_packet in data and machine.power is Power.OFF:
                machine.command("on", f"magic packet from {addr[0]}")


class Endpoint:
    """The HTTP API, including Redfish, for a set of containers."""

    def __init__(self, engine: str, macs: dict[str, str], wake_on_lan: socket.socket | None) -> None:
        self._wake_on_lan = wake_on_lan
        self._ledger = PowerLedger(lambda: datetime.now(UTC))
        self._machines = {name: Container(engine, name, mac, self._ledger) for name, mac in macs.items()}
        self.app = web.Application()
        self.app.router.add_get("/machines", self._list)
        self.app.router.add_get("/machines/{name}", self._show)
        self.app.router.add_post("/machines/{name}/power", self._power)
        self.app.router.add_post("/machines/{name}/events", self._event)
        self.app.router.add_get("/ledger", self._show_ledger)
        RedfishService(lambda: list(self._machines.values()), self._machine, _body).add_to(self.app)
        if wake_on_lan:
            self.app.router.add_get("/machines/{name}/wake-on-lan", self._show_wake_on_lan)
            self.app.cleanup_ctx.append(self._receive_magic_packets)

    async def _receive_magic_packets(self, _app: web.Application) -> AsyncIterator[None]:
        cards = NetworkCards(list(self._machines.values()))
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: cards, sock=self._wake_on_lan)
        yield
        transport.close()

    async def _show_wake_on_lan(self, request: web.Request) -> web.Response:
        mac = self._machine(request).mac.hex(":")
        # The interface of a kind node is a veth, which the driver uses only if it is named.
        return web.json_response({"mac": mac, "port": self._wake_on_lan.getsockname()[1], "interface": "eth0"})

    def _machine(self, request: web.Request) -> Container:
        name = request.match_info["name"]
        if name not in self._machines:
            raise web.HTTPNotFound(text=f'no machine "{name}": there is {", ".join(self._machines)}')
        return self._machines[name]

    async def _list(self, _request: web.Request) -> web.Response:
        return web.json_response({"machines": [machine.to_json() for machine in self._machines.values()]})

    async def _show(self, request: web.Request) -> web.Response:
        return web.json_response(self._machine(request).to_json())

    async def _power(self, request: web.Request) -> web.Response:
        machine, body = self._machine(request), await _body(request)
        if body.get("command") not in ("on", "off") or not body.get("sender"):
            raise web.HTTPBadRequest(text=f'{json.dumps(body)}: send {{"command": "on" or "off", "sender": "<who>"}}')
        outcome = machine.command(body["command"], str(body["sender"]))
        return web.json_response({"result": outcome.result}, status=200 if outcome.acknowledged else 502)

    async def _event(self, request: web.Request) -> web.Response:
        machine, body = self._machine(request), await _body(request)
        if body.get("event") != "cut":
            raise web.HTTPBadRequest(text=f'{json.dumps(body)}: send {{"event": "cut"}}')
        machine.cut_power()
        return web.json_response(machine.to_json())

    async def _show_ledger(self, _request: web.Request) -> web.Response:
        return web.Response(text="".join(json.dumps(entry.to_json()) + "\n" for entry in self._ledger.entries()))


async def _body(request: web.Request) -> dict:
    try:
        return dict(await request.json())
    except ValueError, TypeError:
        raise web.HTTPBadRequest(text="the body must be a JSON object") from None


def main() -> None:
    """Parse the arguments and serve until SIGTERM."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--engine", default="docker", help="program that knows start, stop, kill and inspect")
    parser.add_argument("--address", default="127.0.0.1", help="IPv4 address to listen on")
    parser.add_argument("--port", type=int, default=0, help="by default a free one")
    parser.add_argument(
        "--wake-on-lan", action="store_true", help="also receive magic packets on UDP port 9 or a free one"
    )
    parser.add_argument("machines", nargs="+", metavar="NAME[=MAC]", help="containers, named like their nodes")
    options = parser.parse_args()
    try:
        listener = socket.create_server((options.address, options.port))
    except (OSError, OverflowError) as error:
        sys.exit(
            f"Cannot listen on {options.address}:{options.port}: {error}. Set --address to an address of this computer."
        )
    wake_on_lan = None
    if options.wake_on_lan:
        wake_on_lan = socket.socket(type=socket.SOCK_DGRAM)
        try:
            wake_on_lan.bind(("", 9))  # A socket that is bound to a unicast address receives no broadcasts.
        except OSError:  # The standard port needs root.
            wake_on_lan.bind(("", 0))
    macs = dict(machine.partition("=")[::2] for machine in options.machines)
    print(f"http://{host_port(listener)}", flush=True)
    web.run_app(Endpoint(options.engine, macs, wake_on_lan).app, sock=listener, print=None)


if __name__ == "__main__":
    main()
