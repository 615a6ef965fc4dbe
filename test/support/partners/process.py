"""A server of others, as a process with a port of its own."""

import socket
import subprocess
import threading
import time

_LONG = 30.0


class ServerProcess:
    """Runs a command until `stop`.

    Args:
        command: its words.
        log: file for all that it says.
        ready: asked until it is true.
    """

    def __init__(self, command, log, ready):
        self._log = log
        with log.open("w") as said:
            self._process = subprocess.Popen(command, stdout=said, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)
        end = time.monotonic() + _LONG
        pause = threading.Event()
        while not ready():
            if self._process.poll() is not None or time.monotonic() > end:
                self.stop()
                raise RuntimeError(f"{command[0]} does not answer: {log.read_text()}")
            pause.wait(0.02)

    def wait(self):
        """Until it ends by itself, or is stopped."""
        self._process.wait()

    def stop(self):
        self._process.terminate()
        self._process.wait(_LONG)


def answers(port):
    """Whether somebody listens there."""

    def ready():
        with socket.socket() as knock:
            return knock.connect_ex(("127.0.0.1", port)) == 0

    return ready


def hears(port):
    """Whether somebody has this UDP port: a datagram to one that nobody has comes back as a refusal."""

    def ready():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as knock:
            knock.connect(("127.0.0.1", port))
            knock.settimeout(0.05)
            try:
                knock.send(b"?")
                knock.recv(1)
            except TimeoutError:
                return True
            except ConnectionRefusedError:
                return False
            return True

    return ready
