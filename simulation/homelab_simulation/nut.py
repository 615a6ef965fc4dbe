"""A stand-in for `upsd`, the server of Network UPS Tools (NUT), so that the demo needs no system package.

It answers only the requests that the operator sends. A test compares its replies with those of a real `upsd`.
`python -m homelab_simulation.nut PORT` serves a UPS that stays on mains.
"""

import sys
import threading
from contextlib import suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Self, override


class SimulatedNutServer:
    """A context manager that serves one UPS on a loopback port. The UPS starts on mains and fully charged.

    Attributes:
        address: The host and port.
    """

    name = "rack"

    def __init__(self, port: int = 0) -> None:
        self._variables = {"ups.status": "OL", "battery.charge": "100"}
        answer = self._answer

        class Handler(StreamRequestHandler):
            @override
            def handle(self) -> None:
                with suppress(ConnectionError):
                    for line in self.rfile:
                        self.wfile.write(f"{answer(line.decode(errors='replace').split())}\n".encode())

        class Server(ThreadingTCPServer):
            allow_reuse_address = daemon_threads = True

        self._server = Server(("127.0.0.1", port), Handler)
        self.address = f"127.0.0.1:{self._server.server_address[1]}"

    def __enter__(self) -> Self:
        threading.Thread(target=self._server.serve_forever, args=(0.05,), name="nut", daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def set(self, status: str, charge: float | None = None) -> None:
        """Set `ups.status`, for example to `OB LB`, and optionally `battery.charge` in percent."""
        self._variables |= {"ups.status": status} | ({} if charge is None else {"battery.charge": str(charge)})

    def _answer(self, words: list[str]) -> str:
        match words:
            case ["USERNAME" | "PASSWORD", _, *_]:
                return "OK"
            case ["GET", "VAR", name, _] if name.lower() != self.name:
                return "ERR UNKNOWN-UPS"
            case ["GET", "VAR", name, variable]:
                value = self._variables.get(variable)
                return "ERR VAR-NOT-SUPPORTED" if value is None else f'VAR {name} {variable} "{value}"'
            case _:
                return "ERR UNKNOWN-COMMAND"


if __name__ == "__main__":
    with SimulatedNutServer(int(sys.argv[1])):
        threading.Event().wait()
