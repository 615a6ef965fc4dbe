"""Powering a machine on and off through a relay with a meter."""

from contextlib import nullcontext

import pytest

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.evidence import Evidence, ForceOffPolicy
from homelab_autoscaler.power.relay import POWER_CYCLE_PAUSE, RelaySwitcher

IDLE_PERIOD = 30

DEADLINE = 290.0
IDLE_WATTS = 8.0


def switcher(device, deadline=DEADLINE):
    """Return a switcher whose meter an earlier Job has verified."""
    return RelaySwitcher(device, deadline, Evidence(device.context, [ForceOffPolicy().meter_id]))


def power_on(device, **policy):
    return switcher(device).power_on(ForceOffPolicy(**policy))


def power_off(device, **policy):
    return switcher(device).power_off(ForceOffPolicy(**policy))


def standby_watts(plug):
    return 2.0 if plug.read() is DeviceState.ON else 0.0


@pytest.fixture
def plug(device):
    device.power = DeviceState.ON
    device.draws = 60.0
    return device


def test_relay_stays_on_while_the_machine_draws_power(plug):
    with pytest.raises(CommandRejectedError, match=r"still draws 60 W and idleBelowWatts is 8"):
        power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log == []


def test_relay_turns_off_after_30_seconds_of_low_readings(plug):
    plug.draws = lambda now: 60.0 if now < 40 else standby_watts(plug)
    assert "powered off" in power_off(plug, idle_below_watts=IDLE_WATTS)
    ((command, sent_at),) = plug.command_log
    assert command == "off"
    assert sent_at >= 40 + IDLE_PERIOD


def test_high_reading_restarts_the_idle_period(plug):
    plug.draws = lambda now: 20.0 if 15 < now < 20 else standby_watts(plug)
    power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log[0][1] >= 20 + IDLE_PERIOD


def test_gap_in_readings_restarts_the_idle_period(plug):
    plug.is_running = False
    plug.errors["watts"] = [None, None, None, ConnectError("gone"), ConnectError("gone")]
    power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log[0][1] >= 12 + IDLE_PERIOD


def test_running_machine_loses_power_only_if_explicitly_allowed(plug):
    with pytest.raises(SettingError, match="idleBelowWatts"):
        power_off(plug)
    assert plug.command_log == []
    assert "powered off" in power_off(plug, while_running=True)


def test_idle_threshold_without_a_meter_is_a_setting_error(plug):
    plug.draws = None
    with pytest.raises(SettingError, match="no power draw"):
        power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log == []


def test_welded_contacts_are_detected_by_the_meter(plug):
    plug.draws = lambda _now: 60.0
    with pytest.raises(UnconfirmedError, match="still reads 60 W"):
        power_off(plug, while_running=True)


def test_power_is_cycled_if_the_relay_is_on_and_the_machine_is_off(plug):
    plug.is_running = False
    plug.power_on = lambda: (setattr(plug, "is_running", True), type(plug).power_on(plug))
    assert "the machine draws 60 W" in power_on(plug, idle_below_watts=IDLE_WATTS)
    (first, off_at), (second, on_at) = plug.command_log
    assert (first, second) == ("off", "on")
    assert off_at >= IDLE_PERIOD
    assert on_at - off_at >= POWER_CYCLE_PAUSE


def test_no_command_is_sent_if_the_machine_already_draws_power(plug):
    assert "already on and draws 60 W" in power_on(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log == []


def test_machine_state_is_unknown_without_an_idle_threshold(plug):
    assert "Set idleBelowWatts" in power_on(plug)
    assert plug.command_log == []


def test_power_on_is_unconfirmed_if_the_machine_does_not_boot(plug):
    plug.power = DeviceState.OFF
    plug.is_running = False
    with pytest.raises(UnconfirmedError, match=r"draws only 2 W\. Set the machine's firmware"):
        power_on(plug, idle_below_watts=IDLE_WATTS)


@pytest.mark.parametrize(
    ("relay", "draws", "idle_below_watts", "expected"),
    [
        (DeviceState.OFF, 0.0, IDLE_WATTS, DeviceState.OFF),
        (DeviceState.ON, 60.0, IDLE_WATTS, DeviceState.ON),
        (DeviceState.ON, 2.0, IDLE_WATTS, DeviceState.OFF),
        (DeviceState.ON, 60.0, None, DeviceState.UNKNOWN),
    ],
)
def test_query_derives_the_machine_state_from_the_meter(plug, relay, draws, idle_below_watts, expected):
    plug.power = relay
    plug.draws = draws
    assert RelaySwitcher(plug, DEADLINE).read_state(ForceOffPolicy(idle_below_watts=idle_below_watts)) is expected
    assert plug.command_log == []


def test_draw_equal_to_the_idle_threshold_counts_as_running(plug):
    plug.draws = 8.0
    assert RelaySwitcher(plug, DEADLINE).read_state(ForceOffPolicy(idle_below_watts=8)) is DeviceState.ON
    assert power_on(plug, idle_below_watts=8) == "the machine is already on and draws 8 W"
    plug.power = DeviceState.OFF
    assert power_on(plug, idle_below_watts=8) == "the relay is on, and the machine draws 8 W"


def test_power_cycle_waits_30_seconds_for_idle_10_without_power_and_60_for_the_boot(plug):
    plug.time.now = 100
    plug.is_running = False
    plug.delays = {"on": 0, "off": 0}
    with pytest.raises(UnconfirmedError, match="draws only 2 W"):
        power_on(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log == [("off", 131.5), ("on", 143)]
    assert plug.time.now == 206.5


def test_power_cycle_is_not_begun_without_time_to_restore_the_power(plug):
    plug.is_running = False
    with pytest.raises(CommandRejectedError, match="too few low reports"):
        switcher(plug, IDLE_PERIOD + POWER_CYCLE_PAUSE).power_on(ForceOffPolicy(idle_below_watts=IDLE_WATTS))
    assert plug.command_log == []


@pytest.mark.parametrize(
    ("draws", "failure", "deadline", "message", "gives_up_at"),
    [
        (60.0, None, 51, "still draws 60 W", 52.5),
        (2.0, None, 21, "too few low reports", 22.5),
        (2.0, None, 20, "too few low reports", 22.5),
        (2.0, BusyError("busy"), 21, "busy", 22.5),
        (2.0, BusyError("busy"), 20, "busy", 22.5),
    ],
)
def test_relay_stays_on_if_idle_cannot_be_confirmed_before_the_deadline(
    plug, draws, failure, deadline, message, gives_up_at
):
    plug.draws = draws
    plug.errors["watts"] = failure
    with pytest.raises(CommandRejectedError, match=message):
        switcher(plug, deadline).power_off(ForceOffPolicy(idle_below_watts=IDLE_WATTS))
    assert plug.command_log == []
    assert plug.time.now == gives_up_at


def test_open_relay_must_show_less_than_five_watts_before_the_deadline(plug):
    plug.delays["off"] = 0
    plug.draws = lambda _: 5.0
    with pytest.raises(UnconfirmedError, match="still reads 5 W"):
        RelaySwitcher(plug, 9.5).power_off(ForceOffPolicy(while_running=True))
    assert plug.time.now == 11
    plug.power = DeviceState.ON
    plug.draws = lambda _: 4.9
    plug.errors["watts"] = [BusyError("busy"), ConnectError("lost")]
    assert "powered off" in power_off(plug, while_running=True)
    assert plug.time.now == 19
    plug.power = DeviceState.ON
    plug.draws = None
    assert "powered off" in power_off(plug, while_running=True)


@pytest.mark.parametrize("relay", [DeviceState.ON, DeviceState.OFF])
def test_power_on_is_unconfirmed_without_an_idle_threshold(plug, relay):
    plug.power = relay
    relay_switcher = switcher(plug)
    relay_switcher.power_on(ForceOffPolicy())
    assert not relay_switcher.confirmed


def test_plug_without_a_meter_cannot_confirm_that_the_machine_runs(plug):
    plug.draws = None
    with pytest.raises(SettingError, match="no power draw"):
        switcher(plug).read_state(ForceOffPolicy(idle_below_watts=IDLE_WATTS))
    plug.power = DeviceState.OFF
    with pytest.raises(SettingError, match="no power draw"):
        power_on(plug, idle_below_watts=IDLE_WATTS)


@pytest.mark.parametrize("action", [power_on, power_off])
def test_retry_does_not_remove_power_from_a_machine_that_has_started(plug, action):
    plug.errors["off"] = [ConnectError("no response")] * 8
    plug.draws = lambda now: 2.0 if now < IDLE_PERIOD + 5 else 60.0
    with pytest.raises(CommandRejectedError, match="draws 60 W") if action is power_off else nullcontext():
        action(plug, idle_below_watts=IDLE_WATTS)
    assert plug.command_log == []
