"""Behaviour that every power driver must have."""

import pytest
from devices.catalog import DEVICES, as_case
from devices.hostile import ECHOING_DEVICES, leaked

from homelab_api.driver_catalog import DRIVERS, is_relay
from homelab_autoscaler.power import activity, switching
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import CheckRequest, DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode


def test_every_driver_is_covered():
    tried = {kind.driver for kind in DEVICES}
    assert tried >= DRIVERS.keys() - {"wakeOnLan"}, "wakeOnLan cannot confirm a result and is tested separately"
    assert {kind.driver for kind in ECHOING_DEVICES} == tried


@pytest.fixture(params=[as_case(kind) for kind in DEVICES])
def device(request, tmp_path, monkeypatch):
    with request.param(tmp_path) as started:
        if started.driver == "talos":
            monkeypatch.setattr(talos, "_PORT", started.port)
        yield started


@pytest.fixture
def action(device):
    return PowerAction.OFF if device.off_only else PowerAction.ON


def test_driver_sends_one_command_and_confirms_the_result(runner, device, action):
    """A repeated action sends no second command. A driver that runs on the machine is unreachable once it is off."""
    assert runner.switch(device, action) is ExitCode.DONE, runner.messages
    assert device.commands() == [action]
    if not device.runs_on_machine:
        assert runner.switch(device, PowerAction.QUERY) is ExitCode.DONE, runner.messages
        assert "the machine is off" not in runner.messages[-1]
    assert runner.switch(device, action) is (ExitCode.UNREACHABLE if device.runs_on_machine else ExitCode.DONE)
    assert device.commands() == [action]
    if not device.off_only:
        assert runner.switch(device, PowerAction.OFF) is ExitCode.DONE, runner.messages
        assert runner.switch(device, PowerAction.OFF) is ExitCode.DONE
        assert runner.switch(device, PowerAction.QUERY) is ExitCode.DONE
        assert "the machine is off" in runner.messages[-1]
        assert device.commands() == ["on", "off"]


@pytest.mark.slow
def test_transcript_of_a_probe_shows_the_settings_the_exchange_and_the_state(runner, device):
    transcript = runner.record_transcript()
    assert runner.switch(device, PowerAction.QUERY) is ExitCode.DONE, runner.messages
    text = transcript.getvalue()
    for entry in (f"* driver {device.driver} {{", "> ", "< ", f"* state: {'on' if device.off_only else 'off'}"):
        assert f"s {entry}" in text, text


@pytest.mark.slow
def test_driver_repeats_an_outdated_activity_check_before_its_command(runner, device, monkeypatch):
    answers = iter([activity.Answer(Activity.IDLE), activity.Answer(Activity.IN_USE)])
    monkeypatch.setattr(activity, "ask", lambda *_: next(answers))
    monkeypatch.setattr(activity, "_MAX_IDLE_AGE", -1)
    if not device.off_only:
        runner.switch(device, PowerAction.ON)
    step = DriverStep(device.driver, device.settings() | {"cutRunning": is_relay(device.driver, device.settings())})
    request = PowerRequest(PowerAction.OFF, (step,), 120, check=CheckRequest(DriverStep("ssh", {})))
    assert runner.run(request, [device], {"device": device.secrets}) is ExitCode.INHIBITED, runner.messages
    assert "off" not in device.commands()


def test_wrong_credentials_are_reported_and_send_no_command(runner, device, action):
    assert runner.switch(device, action, device.wrong_secrets) is ExitCode.CREDENTIALS, runner.messages
    assert device.commands() == []


def test_unreachable_device_is_not_a_success(runner, device, action, limit_requests):
    limit_requests(0.05)
    device.stop()
    expected = ExitCode.UNREACHABLE if device.runs_on_machine else ExitCode.CONNECTION
    assert runner.switch(device, action) is expected, runner.messages


@pytest.mark.slow
def test_ignored_command_is_reported_as_unconfirmed(runner, device, action, monkeypatch):
    monkeypatch.setattr(switching, "POLL_INTERVAL", 10)
    device.machine.ignores_commands = True
    assert runner.switch(device, action) is ExitCode.UNCONFIRMED, runner.messages
    assert device.commands() == [action]


def test_rejected_command_is_reported_as_rejected(runner, device, action):
    device.machine.rejects_commands = True
    assert runner.switch(device, action) is ExitCode.REJECTED, runner.messages


@pytest.mark.parametrize("kind", ECHOING_DEVICES, ids=lambda kind: kind.__name__)
@pytest.mark.matrix
def test_driver_quotes_nothing_from_a_device_that_echoes_its_credentials(runner, tmp_path, monkeypatch, kind):
    monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0)
    monkeypatch.setattr(switching, "POLL_INTERVAL", 60)
    transcript = runner.record_transcript()
    with kind(tmp_path) as device:
        if device.driver == "talos":
            monkeypatch.setattr(talos, "_PORT", device.port)
        for device.place in kind.places:
            device.machine.on = device.off_only
            for action in (PowerAction.QUERY, PowerAction.OFF if device.off_only else PowerAction.ON):
                runner.switch(device, action)
                assert leaked(runner.messages[-1] + transcript.getvalue()) == [], device.place
                assert "of Secret" not in runner.messages[-1], "the credentials were never sent"
