"""What the law makes of how power drivers end; the stories are in test/faults/test_power_drivers.py."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_autoscaler.lifecycle.jobs.pods import DriverExit
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.request import Action, DriverStep

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)


@pytest.mark.parametrize(
    ("code", "idle", "nobody"),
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
def test_which_ends_say_that_nothing_was_sent(code, idle, nobody):
    end = DriverExit(int(code), "")
    assert (end.sent_nothing, end.unreachable) == (idle, nobody)


def test_only_an_end_that_was_shown_tells_of_power():
    assert DriverExit(0, "on: redfish: went on, as its device says").reported_power is Action.ON
    assert DriverExit(0, "done: wakeOnLan: was told to go on").reported_power is None
    assert DriverExit(14, "on: something").reported_power is None


def test_a_shutdown_that_found_nobody_is_no_release_and_its_words_are_kept_until_the_next_asker():
    opened = ShutdownRecord().started(NOW, timedelta(hours=1), "m-shutdown-1", "claim")
    ended = opened.ended(NOW, never_ran=True, unreachable=True, last_error="nobody there: ssh")
    assert ended.start_times == ()
    kept = ShutdownRecord.parse(ended.serialize())
    assert kept == ended
    assert "found nobody (nobody there: ssh)" in wording.describe_unconfirmed_shutdown(kept)
    again = kept.started(NOW, timedelta(hours=1), "m-shutdown-2", "claim")
    assert (again.unreachable, again.last_error) == (True, "nobody there: ssh")
    other = kept.started(NOW, timedelta(hours=1), "m-shutdown-2", "another")
    assert (other.unreachable, other.last_error, len(other.start_times)) == (False, "", 1)


@pytest.mark.parametrize(
    ("settings", "address"),
    [
        ({"address": "https://10.0.0.21", "secretName": "bmc"}, "https://10.0.0.21"),
        ({"host": "rack-1"}, "rack-1"),
        ({"broker": "mqtts://10.0.0.5", "commandTopic": "x"}, ""),
    ],
)
def test_a_device_is_known_by_its_address(settings, address):
    assert DriverStep("any", settings).address == address
