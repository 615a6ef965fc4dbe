"""A real NUT server with a `dummy-ups` driver, from Debian's `nut-server`."""

import getpass
import signal
import socket
import tempfile
import threading
import time
from contextlib import contextmanager
from pathlib import Path

from devices.process import ServerProcess, tcp_ready
from kube_sandbox.net import free_port

USERNAME = "operator"
PASSWORD = 'a "long" #pass=\\word'
"""The characters that the protocol escapes."""
_PROGRAMS = Path("/lib/nut")
_TIMEOUT = 30.0


def ask(address, *requests):
    """Send the requests on one connection, and return the first line of each reply."""
    with socket.create_connection(tuple(address.split(":")), _TIMEOUT) as connection, connection.makefile("rw") as file:
        replies = []
        for request in requests:
            print(request, file=file, flush=True)
            replies.append(file.readline().strip())
        return replies


class Upsd:
    """A context manager that serves one UPS, on mains and fully charged. Each change returns when clients can see it.

    Args:
        host: The address to listen on.
    """

    name = "rack"

    def __init__(self, host="127.0.0.1"):
        self.host, self.port = host, free_port()
        self.address = f"{host}:{self.port}"
        self._server = self._driver = None
        self._values = {"ups.status": "OL", "battery.charge": 100}

    def __enter__(self):
        # The path of the driver's socket is limited to about 100 bytes, which pytest's directories can exceed.
        self._temporary = tempfile.TemporaryDirectory(prefix="nut-")
        self._directory = Path(self._temporary.name)
        password = "".join(f"\\{letter}" for letter in PASSWORD)
        files = {
            "ups.conf": f"[{self.name}]\ndriver = dummy-ups\nport = {self._directory}/ups.dev\nmode = dummy-once\n",
            "upsd.conf": f"LISTEN {self.host} {self.port}\n",
            "upsd.users": f'[{USERNAME}]\npassword = "{password}"\nupsmon secondary\n'
            "[admin]\npassword = admin\nactions = SET FSD\n",
        }
        for name, text in files.items():
            (self._directory / name).write_text(text)
        try:
            self.start_server()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop_server()
        self._temporary.cleanup()

    def set(self, status, charge=None):
        """Set `ups.status`, for example to `OB LB`, and optionally `battery.charge`."""
        for variable, value in (("battery.charge", charge), ("ups.status", status)):
            if value is not None:
                self._values[variable] = value
                self._administer(f'SET VAR {self.name} {variable} "{value}"')
                self._wait_for(variable, f'{value}"')

    def force_shutdown(self):
        """Set the FSD flag, as a primary `upsmon` does. Only a restart of the server clears it."""
        self._administer(f"FSD {self.name}")

    def start_server(self):
        """Start the driver and the server, with the values that were set last."""
        (self._directory / "ups.dev").write_text("".join(f"{key}: {value}\n" for key, value in self._values.items()))
        driver_socket = self._directory / f"dummy-ups-{self.name}"
        self._driver = self._start("dummy-ups", ["-F", "-a", self.name], driver_socket.exists)
        self._server = self._start("upsd", ["-F"], tcp_ready(self.port, self.host))
        self._wait_for("ups.status", f'{self._values["ups.status"]}"')

    def stop_server(self):
        """Stop the server and the driver. In NUT 2.8.0, a driver can crash after it has lost its server."""
        for process in (self._server, self._driver):
            if process is not None:
                process.stop()
        self._server = self._driver = None

    def stop_driver(self):
        self._driver.stop()
        self._driver = None
        self._wait_for("ups.status", "ERR ")

    @contextmanager
    def frozen_driver(self):
        """Suspend the driver. The server reports stale data after 15 seconds."""
        self._driver.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._driver.send_signal(signal.SIGCONT)

    def _start(self, program, arguments, ready):
        variables = [f"NUT_{name}PATH={self._directory}" for name in ("CONF", "STATE", "ALTPID")]
        command = ["env", *variables, _PROGRAMS / program, "-u", getpass.getuser(), *arguments]
        return ServerProcess(command, self._directory / f"{program}.log", ready)

    def _administer(self, request):
        replies = ask(self.address, "USERNAME admin", "PASSWORD admin", request)
        assert replies[-1].startswith("OK"), replies

    def _wait_for(self, variable, text):
        deadline = time.monotonic() + _TIMEOUT
        while text not in (reply := ask(self.address, f"GET VAR {self.name} {variable}")[0]):
            assert time.monotonic() < deadline, f"upsd still returns {reply}"
            threading.Event().wait(0.02)
