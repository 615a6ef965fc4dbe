"""A Job finishes even if its device accepts connections or packets and never responds."""

import socket

import pytest
from devices.ipmi import IpmiBmc
from devices.mqtt import MqttPlug
from devices.snmp import Pdu
from devices.ssh import SshMachine
from devices.talos import TalosMachine

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

SHORT_TIMEOUT = 0.05


@pytest.fixture(autouse=True)
def short_retries(monkeypatch):
    """Shorten the time for which the initial read is retried."""
    monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0.5)


@pytest.fixture
def tcp_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


@pytest.fixture
def udp_port():
    with socket.socket(type=socket.SOCK_DGRAM) as listener:
        listener.bind(("127.0.0.1", 0))
        yield listener.getsockname()[1]
        assert listener.recv(1, socket.MSG_DONTWAIT), "the driver sent no packet"


@pytest.mark.slow  # pyghmi has no option for its timeouts.
def test_unresponsive_ipmi_bmc_times_out(runner, tmp_path, udp_port):
    code = runner.switch(IpmiBmc(tmp_path), PowerAction.ON, port=udp_port)
    assert code is ExitCode.CONNECTION, runner.messages


@pytest.mark.parametrize("login", ["secrets", "user"], ids=["v2c", "v3"])
def test_unresponsive_pdu_times_out(runner, tmp_path, limit_requests, udp_port, login):
    limit_requests(10 * SHORT_TIMEOUT)
    pdu = Pdu(tmp_path)
    assert runner.switch(pdu, PowerAction.ON, getattr(pdu, login), port=udp_port) is ExitCode.CONNECTION, (
        runner.messages
    )


def test_unresponsive_mqtt_broker_times_out(runner, tmp_path, limit_requests, tcp_port):
    limit_requests(SHORT_TIMEOUT)
    assert (
        runner.switch(MqttPlug(tmp_path), PowerAction.ON, broker=f"mqtt://127.0.0.1:{tcp_port}") is ExitCode.CONNECTION
    ), runner.messages


def test_unresponsive_ssh_server_times_out_and_is_not_reported_as_off(runner, tmp_path, limit_requests, tcp_port):
    limit_requests(SHORT_TIMEOUT)
    with SshMachine(tmp_path) as machine:
        assert runner.switch(machine, PowerAction.OFF, port=tcp_port) is ExitCode.CONNECTION, runner.messages


@pytest.mark.slow
@pytest.mark.parametrize("more", [{}, {"otherHost": True, "command": "off"}], ids=["itself", "other-host"])
def test_ssh_server_that_hangs_after_login_times_out(runner, tmp_path, limit_requests, more):
    limit_requests(1)
    with SshMachine(tmp_path, hangs_after_login=True) as machine:
        assert runner.switch(machine, PowerAction.OFF, **more) is ExitCode.UNCONFIRMED, runner.messages
    assert "did not acknowledge the command" in runner.messages[-1]


@pytest.mark.parametrize("endpoints", [None, ["localhost"]], ids=["itself", "endpoint"])
def test_unresponsive_talos_api_times_out_and_is_not_reported_as_off(
    runner, tmp_path, monkeypatch, limit_requests, tcp_port, endpoints
):
    monkeypatch.setattr(talos, "_PORT", tcp_port)
    limit_requests(SHORT_TIMEOUT)
    assert runner.switch(TalosMachine(tmp_path), PowerAction.OFF, endpoints=endpoints) is ExitCode.CONNECTION, (
        runner.messages
    )
