"""Devices that hang: their kernel takes connections and packets, and nothing answers. A Job ends all the same."""

import asyncio
import socket

import asyncssh
import pytest
from partners.ipmi import IpmiBmc
from partners.mqtt import MqttPlug
from partners.snmp import Pdu
from partners.ssh import SshMachine
from partners.talos import TalosMachine
from pyghmi.ipmi.private import session

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.drivers import mqtt, snmp, ssh, talos
from homelab_autoscaler.power.order import Way

MOMENT = 0.05


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    """Devices are asked again for a moment only."""
    monkeypatch.setattr(switching, "PATIENCE", 0.5)


@pytest.fixture
def tcp():
    with socket.create_server(("127.0.0.1", 0)) as mute:
        yield mute.getsockname()[1]


@pytest.fixture
def udp():
    with socket.socket(type=socket.SOCK_DGRAM) as mute:
        mute.bind(("127.0.0.1", 0))
        yield mute.getsockname()[1]
        assert mute.recv(1, socket.MSG_DONTWAIT), "it was asked"


def test_a_mute_bmc_is_given_up(desk, tmp_path, monkeypatch, udp):
    monkeypatch.setattr(session, "initialtimeout", MOMENT)
    monkeypatch.setattr(session.Session, "maxtimeout", property(lambda _: 1, lambda *_: None), raising=False)
    assert desk.switch(IpmiBmc(tmp_path), Way.ON, port=udp) is Exit.CONNECTION, desk.said


@pytest.mark.parametrize("login", ["secrets", "user"], ids=["v2c", "v3"])
def test_a_mute_distribution_unit_is_given_up(desk, tmp_path, monkeypatch, udp, login):
    monkeypatch.setattr(snmp, "_WAIT", MOMENT)
    unit = Pdu(tmp_path)
    assert desk.switch(unit, Way.ON, getattr(unit, login), port=udp) is Exit.CONNECTION, desk.said


def test_a_mute_broker_is_given_up(desk, tmp_path, monkeypatch, tcp):
    monkeypatch.setattr(mqtt, "_ANSWER", MOMENT)
    assert desk.switch(MqttPlug(tmp_path), Way.ON, broker=f"mqtt://127.0.0.1:{tcp}") is Exit.CONNECTION, desk.said


def test_a_mute_ssh_server_is_given_up_and_not_taken_for_off(desk, tmp_path, monkeypatch, tcp):
    monkeypatch.setattr(ssh, "_LOGIN", MOMENT)
    with SshMachine(tmp_path) as machine:
        assert desk.switch(machine, Way.OFF, port=tcp) is Exit.CONNECTION, desk.said


@pytest.mark.parametrize("more", [{}, {"otherHost": True, "command": "off"}], ids=["itself", "other-host"])
def test_an_ssh_server_that_hangs_after_the_login_is_given_up(desk, tmp_path, monkeypatch, more):
    def never(connection, _packet):
        return connection.create_server_channel(), asyncio.Event().wait()

    monkeypatch.setattr(asyncssh.SSHServerConnection, "_process_session_open", never)
    monkeypatch.setattr(ssh, "_COMMAND", MOMENT)
    with SshMachine(tmp_path) as machine:
        assert desk.switch(machine, Way.OFF, **more) is Exit.UNPROVEN, desk.said
    assert "whether it took the command" in desk.said[-1]


@pytest.mark.parametrize("endpoints", [None, ["127.0.0.1"]], ids=["itself", "endpoint"])
def test_a_mute_talos_is_given_up_and_not_taken_for_off(desk, tmp_path, monkeypatch, tcp, endpoints):
    monkeypatch.setattr(talos, "_PORT", tcp)
    monkeypatch.setattr(talos, "_TIME", MOMENT)
    assert desk.switch(TalosMachine(tmp_path), Way.OFF, endpoints=endpoints) is Exit.CONNECTION, desk.said
