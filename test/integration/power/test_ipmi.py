"""The IPMI driver against OpenIPMI's simulator, and against a scripted BMC for errors that it cannot produce."""

import shlex
import socket
import socketserver
import time

import pytest
from devices.http import PASSWORD
from devices.ipmi import IpmiBmc
from devices.scripted import ipmi_bmc, serving
from driver_pages import PageCommand, PageSlot, run_shell

from homelab_autoscaler.power import run
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode


@pytest.fixture
def bmc(tmp_path):
    with IpmiBmc(tmp_path) as device:
        yield device


@pytest.mark.partners
def test_documented_ipmitool_command_reads_the_power_state(bmc):
    replacements = {
        "10.0.0.22": f"127.0.0.1 -p {bmc.port} -C 3",
        "autoscaler -a": f"operator -P {bmc.secrets['password']}",
    }
    assert "Power is off" in PageCommand("ipmi.md", "ipmitool").run(replacements)


@pytest.mark.partners
def test_documented_slot_powers_the_machine_on_and_off(runner, bmc):
    for action in (PowerAction.ON, PowerAction.QUERY, PowerAction.OFF):
        assert PageSlot("ipmi.md", "rack-2").run(runner, action, bmc) is ExitCode.DONE, runner.messages
    assert bmc.commands() == ["on", "off"]


@pytest.mark.partners
def test_documented_ipmitool_pods_power_the_machine_on_and_off(bmc, tmp_path):
    spec = PageSlot("ipmi.md", "rack-3").manifest["spec"]
    (tmp_path / "password").write_text(bmc.secrets["password"])
    replacements = {"10.0.0.23": f"127.0.0.1 -p {bmc.port}", "autoscaler": "operator", "/bmc": str(tmp_path)}
    for pod in ("startupPodSpec", "shutdownPodSpec"):
        run_shell(shlex.join(spec[pod]["command"]), replacements)
    assert bmc.commands() == ["on", "off"]


@pytest.mark.partners
def test_slow_command_is_sent_once(runner, bmc, tmp_path):
    script = tmp_path / "power.sh"
    script.write_text(script.read_text() + '[ "$1" = get ] || sleep 1.2\n')
    assert runner.switch(bmc, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert bmc.commands() == ["on"]


@pytest.mark.exhaustive
@pytest.mark.timeout(300)
@pytest.mark.parametrize(("seconds", "logins_lost_for"), [(4, 0), (0.01, 70)], ids=["slow replies", "lost packets"])
def test_login_succeeds_while_the_bmc_responds_at_all(runner, tmp_path, seconds, logins_lost_for):
    lost_until = time.monotonic() + logins_lost_for

    def delay(request, client):
        if request[0][4] != 0 and time.monotonic() < lost_until:  # Only the first step of a login has this format.
            return
        with socket.socket(type=socket.SOCK_DGRAM) as upstream:
            upstream.settimeout(10)
            upstream.sendto(request[0], ("127.0.0.1", port))
            reply = upstream.recv(1024)
        time.sleep(seconds)
        request[1].sendto(reply, client)

    runner.clock = run.JobClock()
    with ipmi_bmc([]) as port, serving(socketserver.ThreadingUDPServer, delay) as slow_port:
        code = runner.switch(
            IpmiBmc(tmp_path), PowerAction.QUERY, {"username": "a", "password": PASSWORD}, port=slow_port
        )
    assert code is ExitCode.DONE, runner.messages
