"""Meter readings reach the operator in the termination message, in the same units for every vendor."""

import pytest
from devices.home_assistant import HomeAssistant
from devices.http import Shelly, ShellyGen1, Tasmota
from devices.ssh import SshMachine

from homelab_autoscaler.power import run
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode, PowerResult


def run_and_read_meter(runner, plug, action, timeout=300, **changes):
    context = runner.context(plug.secrets)
    code, text = run.execute_request(
        PowerRequest(action, (DriverStep("plug", {**plug.settings(), **changes}),), timeout), context
    )
    assert code is ExitCode.DONE, text
    result = PowerResult.parse(run.build_result(code, text * 100, context).serialize())
    return result.watts, result.watt_hours


@pytest.mark.parametrize(("kind", "total"), [(ShellyGen1, 2.0), (Shelly, 1.5), (Tasmota, 3100), (HomeAssistant, 1250)])
def test_every_job_reports_total_energy_and_a_query_also_reports_watts(runner, tmp_path, kind, total):
    with kind(tmp_path) as plug:
        assert run_and_read_meter(runner, plug, PowerAction.ON) == (None, total)
        assert run_and_read_meter(runner, plug, PowerAction.QUERY) == (60, total)


def test_meter_failure_does_not_fail_the_job(runner, tmp_path):
    with HomeAssistant(tmp_path) as plug:
        assert run_and_read_meter(runner, plug, PowerAction.ON, energyEntity="sensor.nobody") == (None, None)


def test_meter_is_not_read_when_less_than_45_seconds_remain(runner, tmp_path):
    with Shelly(tmp_path) as plug:
        # Only waits advance the clock. The state takes 1.5 s to settle, and the deadline is 10 s before the timeout.
        waits = []
        runner.clock.monotonic, runner.clock.wait = lambda: sum(waits), waits.append
        assert (
            run_and_read_meter(runner, plug, PowerAction.QUERY, timeout=55)
            == run_and_read_meter(runner, plug, PowerAction.QUERY, timeout=56)
            == (None, None)
        )
        assert run_and_read_meter(runner, plug, PowerAction.QUERY, timeout=57) == (0, 1.5)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("kind", "watts"),
    [(ShellyGen1, "nan"), (Shelly, "nan"), (Tasmota, "nan"), (HomeAssistant, "nan"), (Shelly, "-inf")],
)
def test_running_machine_keeps_its_power_when_the_meter_reports_no_finite_number(
    runner, tmp_path, monkeypatch, kind, watts
):
    with kind(tmp_path) as plug:
        plug.machine.on = True
        monkeypatch.setattr(type(plug.machine), "watts", watts)
        assert runner.switch(plug, PowerAction.OFF, idleBelowWatts=8) is not ExitCode.DONE
        assert plug.machine.on


@pytest.mark.parametrize(
    ("ssh_settings", "plug_settings", "watts"),
    [({"command": "sudo poweroff"}, {"cutRunning": True}, 60.0), ({}, {"idleBelowWatts": 8}, 0.0)],
    ids=["sudo asks for a password", "meter is stuck at zero"],
)
def test_plug_stays_on_if_the_ssh_step_does_not_shut_the_machine_down(
    runner, tmp_path, monkeypatch, ssh_settings, plug_settings, watts
):
    with SshMachine(tmp_path) as host, Shelly(tmp_path) as plug:
        host.machine.rejects_commands = bool(ssh_settings)
        host.machine.ignores_commands = plug.machine.on = True
        monkeypatch.setattr(type(plug.machine), "watts", watts)
        steps = (DriverStep("ssh", host.settings() | ssh_settings), DriverStep("plug", plug.settings() | plug_settings))
        request = PowerRequest(PowerAction.OFF, steps, 150, verified_meters=(steps[1].meter_id,))
        code, text = run.execute_request(request, runner.context(host.secrets | plug.secrets))
    assert (plug.commands(), code is ExitCode.DONE) == ([], False), text
    assert ("password is required" if ssh_settings else "last saw the machine on") in text
