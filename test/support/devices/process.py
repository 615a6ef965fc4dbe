"""Runs a third-party server as a subprocess and waits until it is ready."""

import socket
import subprocess
import threading
import time

_TIMEOUT = 30.0


class ServerProcess:
    """Runs a command until `stop` is called.

    Args:
        command: The program and its arguments.
        log: The file that receives stdout and stderr.
        ready: Polled until it returns True.
        timeout: Seconds to wait for that.
    """

    def __init__(self, command, log, ready, timeout=_TIMEOUT):
        self._log = log
        with log.open("w") as output:
            self._process = subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)
        self.pid = self._process.pid
        deadline = time.monotonic() + timeout
        pause = threading.Event()
        while not ready():
            if self._process.poll() is not None or time.monotonic() > deadline:
                self.stop()
                raise RuntimeError(f"{command[0]} does not answer: {log.read_text()}")
            pause.wait(0.02)

    def wait(self):
        """Wait until the process exits."""
        self._process.wait()

    def send_signal(self, number):
        self._process.send_signal(number)

    def stop(self):
        self._process.terminate()
        self._process.wait(_TIMEOUT)


def tcp_ready(port, host="127.0.0.1"):
    """Return a readiness check for a TCP port."""

    def ready():
        with socket.socket() as probe:
            return probe.connect_ex((host, port)) == 0

    return ready


def udp_ready(port, address="127.0.0.1"):
    """Return a readiness check for a UDP port. A datagram to an unbound port causes a connection refusal."""

    def ready():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.connect((address, port))
            probe.settimeout(0.05)
            try:
                probe.send(b"?")
                probe.recv(1)
            except TimeoutError:
                return True
            except ConnectionRefusedError:
                return False
            return True

    return ready
