"""How the operator interprets the exit code and message of a power driver.

Complete scenarios are in test/faults/power/test_driver_jobs.py.
"""

import pytest

from homelab_autoscaler.lifecycle.jobs.pods import DriverExit
from homelab_autoscaler.power.request import DriverStep, PowerAction
from homelab_autoscaler.power.result import ExitCode, PowerResult


@pytest.mark.parametrize(
    ("code", "sent_nothing", "unreachable"),
    [
        (ExitCode.DONE, False, False),
        (ExitCode.SETTING, True, False),
        (ExitCode.CREDENTIALS, True, False),
        (ExitCode.CONNECTION, True, False),
        (ExitCode.REJECTED, True, False),
        (ExitCode.UNCONFIRMED, False, False),
        (ExitCode.UNREACHABLE, True, True),
        (137, False, False),
    ],
)
def test_exit_code_shows_whether_command_was_sent(code, sent_nothing, unreachable):
    driver_exit = DriverExit(int(code), PowerResult())
    assert (driver_exit.sent_nothing, driver_exit.unreachable) == (sent_nothing, unreachable)


def test_only_confirmed_result_reports_power_state():
    result = PowerResult(power_state="on", unchanged=True)
    assert (DriverExit(0, result).reported_power, DriverExit(0, result).changed_nothing) == (PowerAction.ON, True)
    assert (DriverExit(14, result).reported_power, DriverExit(14, result).changed_nothing) == (None, False)
    assert DriverExit(0, PowerResult(message="on: a text")).reported_power is None


@pytest.mark.parametrize(
    ("settings", "address"),
    [
        ({"address": "https://10.0.0.21", "secretName": "bmc"}, "https://10.0.0.21"),
        ({"host": "rack-1"}, "rack-1"),
        ({"broker": "mqtts://10.0.0.5", "commandTopic": "x"}, ""),
    ],
)
def test_device_address_comes_from_address_or_host_setting(settings, address):
    assert DriverStep("any", settings).address == address
