"""How the operator interprets the exit code and message of a power driver.

Complete scenarios are in test/faults/power/test_driver_jobs.py.
"""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_autoscaler.lifecycle.jobs.pods import DriverExit
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.power.request import DriverStep, PowerAction
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)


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
    result = PowerResult(power_state="on", already_on=True)
    assert (DriverExit(0, result).reported_power, DriverExit(0, result).was_already_on) == (PowerAction.ON, True)
    assert (DriverExit(14, result).reported_power, DriverExit(14, result).was_already_on) == (None, False)
    assert DriverExit(0, PowerResult(message="on: a text")).reported_power is None


def test_unreachable_shutdown_is_not_counted_and_message_is_kept_per_claim():
    opened = ShutdownRecord().started(NOW, timedelta(hours=1), "m-shutdown-1", "claim")
    ended = opened.ended(NOW, sent_no_command=True, unreachable=True, last_error="no response: ssh")
    assert ended.recent_shutdown_times == ()
    parsed = ShutdownRecord.parse(ended.serialize())
    assert parsed == ended
    assert "could not reach the machine (no response: ssh)" in wording.describe_unconfirmed_shutdown(parsed)
    same_claim = parsed.started(NOW, timedelta(hours=1), "m-shutdown-2", "claim")
    assert same_claim.unreachable is True
    assert same_claim.last_error == "no response: ssh"
    other_claim = parsed.started(NOW, timedelta(hours=1), "m-shutdown-2", "another")
    assert other_claim.unreachable is False
    assert other_claim.last_error == ""
    assert len(other_claim.recent_shutdown_times) == 1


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
