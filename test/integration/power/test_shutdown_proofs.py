"""A shutdown that may have taken effect never ends with one of NOTHING_SENT_CODES."""

import ssl

import pytest
from devices.amt import Amt
from devices.home_assistant import HomeAssistantButton
from devices.http import PASSWORD, Shelly
from devices.http_apis import EspHomeButton
from devices.ipmi import IpmiBmc
from devices.proxmox import Proxmox
from devices.scripted import ipmi_bmc
from devices.sushy import SushyBmc

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode


@pytest.fixture(autouse=True)
def few_polls(monkeypatch):
    monkeypatch.setattr(switching, "POLL_INTERVAL", 60)


@pytest.mark.matrix
@pytest.mark.parametrize("kind", [EspHomeButton, HomeAssistantButton])
@pytest.mark.parametrize(
    ("status", "code"),
    [
        *((status, ExitCode.UNCONFIRMED) for status in (400, 409, 422, 500, 503)),
        (403, ExitCode.CREDENTIALS),
        (404, ExitCode.REJECTED),
    ],
)
def test_error_from_a_users_handler_proves_nothing_and_removes_no_power(runner, tmp_path, kind, status, code):
    with kind(tmp_path) as device, Shelly(tmp_path) as plug:
        device.machine.on = device.machine.rejects_commands = plug.machine.on = True
        device.rejection_response = lambda: (status, None)
        cut = DriverStep("plug", plug.settings() | {"cutRunning": True, "secretName": "plug"})
        request = PowerRequest(PowerAction.OFF, (DriverStep(device.driver, device.settings()), cut), 180)
        assert runner.run(request, [], {"device": device.secrets, "plug": plug.secrets}) is code, runner.messages
        assert plug.commands() == []


@pytest.mark.exhaustive
def test_shutdown_script_that_is_still_running_is_unconfirmed(runner, tmp_path):
    with HomeAssistantButton(tmp_path) as home:
        home.machine.on = True
        home.set_state("script.rack_1_off", "on")
        assert runner.switch(home, PowerAction.OFF, entity="script.rack_1_off") is ExitCode.UNCONFIRMED
    assert "still running" in runner.messages[-1]


def test_proxmox_task_that_ran_and_failed_is_unconfirmed(runner, tmp_path):
    with Proxmox(tmp_path) as cluster:
        cluster.machine.on, cluster.task_errors = True, ["can't lock file 'lock-101.conf' - got timeout"]
        cluster.settle = lambda: setattr(cluster, "ha_state", "" if cluster.task_errors else "error")  # Ends retries.
        assert runner.switch(cluster, PowerAction.OFF) is ExitCode.UNCONFIRMED, runner.messages


@pytest.mark.parametrize(("value", "code"), [(4, ExitCode.UNCONFIRMED), (5, ExitCode.REJECTED)])
def test_amt_failure_without_a_cause_is_unconfirmed(runner, tmp_path, value, code):
    with Amt(tmp_path) as pc:
        pc.machine.on, pc.return_values = True, [value]
        assert runner.switch(pc, PowerAction.OFF) is code, runner.messages


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("answers", "code"),
    [([0xCC], ExitCode.REJECTED), ([0xFF], ExitCode.UNCONFIRMED), ([None, 0xCC], ExitCode.UNCONFIRMED)],
    ids=["refused", "unspecified error", "only the resent copy is refused"],
)
def test_ipmi_refusal_is_a_proof_only_if_it_has_a_cause_and_answers_the_first_copy(runner, tmp_path, answers, code):
    with ipmi_bmc([], power=1, control_codes=answers) as port:
        secrets = {"username": "a", "password": PASSWORD}
        assert runner.switch(IpmiBmc(tmp_path), PowerAction.OFF, secrets, port=port) is code, runner.messages


@pytest.mark.exhaustive
def test_tls_error_after_the_headers_of_a_command_is_unconfirmed(runner, tmp_path, monkeypatch):
    send = ssl.SSLSocket.sendall

    def fail_in_body(connection, data):
        if data.startswith(b'{"ResetType"'):
            raise ssl.SSLEOFError
        send(connection, data)

    with SushyBmc(tmp_path) as bmc:
        secrets = {**bmc.secrets, "ca.crt": bmc.authority}
        monkeypatch.setattr(ssl.SSLSocket, "sendall", fail_in_body)
        assert runner.switch(bmc, PowerAction.ON, secrets) is ExitCode.UNCONFIRMED, runner.messages
    assert "did not respond to the command" in runner.messages[-1]
