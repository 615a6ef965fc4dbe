"""Slots' orders, carried out in this process against a device of a test."""

import logging
import time
import traceback

import pytest

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import StoppedError, Tools
from homelab_autoscaler.power.drivers import snmp, ssh, talos
from homelab_autoscaler.power.order import PowerOrder, Step, Way

TIMEOUT = 120


class QuickClock:
    """Time that passes when a driver waits, and by itself."""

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


class Desk:
    """Carries out orders, and finds every secret that comes out of them."""

    def __init__(self, folder, capfd, caplog):
        self._folder = folder
        self._capfd = capfd
        self._caplog = caplog
        self.clock = QuickClock()
        self.said = []
        self.secrets = set()

    def tools(self, secrets):
        """What a Job gives to its drivers: the Secret `device` with these values."""
        folder = self._folder / "device"
        folder.mkdir(exist_ok=True)
        for key, value in secrets.items():
            (folder / key).write_text(f"{value}\n")
        names = {"username", "ca.crt", "tls.crt", "tokenId"}
        self.secrets |= {line for key, value in secrets.items() if key not in names for line in value.splitlines()}
        return Tools([folder], self.clock, "on-rack-1")

    def switch(self, partner, way, secrets=None, **changes):
        """How it ended."""
        settings = {key: value for key, value in {**partner.settings(), **changes}.items() if value is not None}
        if way is Way.OFF and partner.driver in {"plug", "mqtt", "snmp"} and "idleBelowWatts" not in changes:
            settings["cutRunning"] = True
        self.clock.settle = partner.settle
        order = PowerOrder(way, (Step(partner.driver, settings),), TIMEOUT)
        code, text = run.carry_out(order, self.tools(secrets or partner.secrets))
        self.said.append(text)
        return code

    def judge(self):
        """No secret was said, not even in what a library says of its own errors."""
        out, err = self._capfd.readouterr()
        everything = "\n".join([*self.said, out, err, self._caplog.text])
        assert [secret for secret in self.secrets if "-----" not in secret and secret in everything] == []


@pytest.fixture
def desk(tmp_path, capfd, caplog, monkeypatch):
    caplog.set_level(logging.INFO)
    desk = Desk(tmp_path, capfd, caplog)
    step = run._step

    def recorded(*arguments):
        try:
            return step(*arguments)
        except Exception as error:
            desk.said += traceback.format_exception(error)
            raise

    monkeypatch.setattr(run, "_step", recorded)
    # Whoever is silent is silent at once: it is the kernel that answers a knock, however busy the machine is.
    monkeypatch.setattr(ssh, "_CONNECT", 0.2)
    monkeypatch.setattr(talos, "_CONNECT", 0.2)
    monkeypatch.setattr(snmp, "_WAIT", 30)  # A command that is answered late is sent again, and would count twice.
    yield desk
    desk.judge()
