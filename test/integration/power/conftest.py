"""Runs power requests in the test process against simulated devices."""

import io
import socket
import time

import pytest

from homelab_api.driver_catalog import is_relay
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import DriverContext, StoppedError
from homelab_autoscaler.power.drivers import ssh, talos
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest

TIMEOUT = 120


class SkippingClock:
    """A real-time clock that skips ahead instead of sleeping."""

    def __init__(self):
        self._waited = 0.0
        self.end_at = float("inf")
        self.settle = lambda: None

    def monotonic(self):
        return time.monotonic() + self._waited

    def wait(self, seconds):
        if seconds:
            self.settle()
        self._waited += seconds
        if self._waited >= self.end_at:
            raise StoppedError


class JobRunner:
    """Runs power requests and checks that no Secret value appears in their messages."""

    def __init__(self, folder):
        self._folder = folder
        self.clock = SkippingClock()
        self.messages = []
        self.result = None
        self.secrets = set()
        self._transcript = None

    def record_transcript(self):
        """Return a stream that receives the transcripts of all later Jobs."""
        self._transcript = io.StringIO()
        return self._transcript

    def context(self, secrets):
        """Return a driver context with the given values in the Secret `device`."""
        context = DriverContext([self._mount("device", secrets)], self.clock, "on-rack-1")
        if self._transcript is not None:
            context.transcript.start(self._transcript)
        return context

    def _mount(self, name, secrets):
        folder = self._folder / name
        folder.mkdir(exist_ok=True)
        for key, value in secrets.items():
            (folder / key).write_text(f"{value}\n", errors="surrogateescape")
        names = {"username", "ca.crt", "tls.crt", "tokenId"}
        self.secrets |= {line for key, value in secrets.items() if key not in names for line in value.splitlines()}
        return folder

    def run(self, request, devices, secrets):
        """Run a request with any number of steps and return the exit code. `secrets` has each Secret by its name."""
        self.clock.settle = lambda: [device.settle() for device in devices]
        folders = [self._mount(name, values) for name, values in secrets.items()]
        context = DriverContext(folders, self.clock, "on-rack-1")
        code, text = run.execute_request(request, context)
        self.result = run.build_result(code, text, context)
        self.messages.append(text)
        return code

    def switch(self, device, action, secrets=None, **changes):
        """Run one action on a device and return the exit code. `changes` override the device's settings."""
        settings = {key: value for key, value in {**device.settings(), **changes}.items() if value is not None}
        if action is PowerAction.OFF and is_relay(device.driver, settings) and "idleBelowWatts" not in changes:
            settings["cutRunning"] = True
        self.clock.settle = device.settle
        request = PowerRequest(action, (DriverStep(device.driver, settings),), TIMEOUT)
        code, text = run.execute_request(request, self.context(secrets or device.secrets))
        self.messages.append(text)
        return code

    def assert_no_secret_leaked(self):
        """Assert that no Secret value is in any message. A Job discards all other output."""
        everything = "\n".join([*self.messages, self._transcript.getvalue() if self._transcript else ""])
        assert [
            secret for secret in self.secrets if secret.strip() and "-----" not in secret and secret in everything
        ] == []


@pytest.fixture
def limit_requests(monkeypatch):
    """Return a function that limits the real seconds of each request, because the clock cannot skip those."""
    return lambda seconds: monkeypatch.setattr(DriverContext, "request_timeout", lambda _: seconds)


@pytest.fixture
def dhcp_name(monkeypatch):
    """Return a function that gives a machine a name, which resolves only until the machine receives a command."""

    def register(machine):
        resolve = socket.getaddrinfo

        def resolve_until_the_command(host, *args, **kwargs):
            if host == "desk.lan" and machine.commands():
                raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
            return resolve("127.0.0.1" if host == "desk.lan" else host, *args, **kwargs)

        monkeypatch.setattr(socket, "getaddrinfo", resolve_until_the_command)
        return "desk.lan"

    return register


@pytest.fixture
def runner(tmp_path, monkeypatch):
    job_runner = JobRunner(tmp_path)
    # A short timeout is safe, because the kernel accepts connections even when the host is under load.
    monkeypatch.setattr(ssh, "_CONNECT_TIMEOUT", 0.2)
    monkeypatch.setattr(talos, "_CONNECT_TIMEOUT", 0.2)
    yield job_runner
    job_runner.assert_no_secret_leaked()
