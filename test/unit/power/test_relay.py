"""Powering a machine on and off through a relay with a meter."""

import pytest

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    PowerState,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.relay import POWER_CYCLE_PAUSE, RelaySwitcher
from homelab_autoscaler.power.switching import IDLE_PERIOD, ForceOffPolicy

DEADLINE = 290.0
IDLE_WATTS = 8.0


def power_on(device, **policy):
    return RelaySwitcher(device, DEADLINE).power_on(ForceOffPolicy(**policy))


def power_off(device, **policy):
    return RelaySwitcher(device, DEADLINE).power_off(ForceOffPolicy(**policy))


@pytest.fixture
def plug(device):
    device.power, device.draws = PowerState.ON, 60.0
    return device


def test_relay_stays_on_while_the_machine_draws_power(plug):
    with pytest.raises(CommandRejectedError, match=r"still draws 60 W, and idleBelowWatts is 8"):
        power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.ledger == []


def test_relay_turns_off_after_30_seconds_of_low_readings(plug):
    plug.draws = lambda now: 60.0 if now < 40 else 2.0 if plug.read() is PowerState.ON else 0.0
    assert "went off" in power_off(plug, idle_below_watts=IDLE_WATTS)
    ((command, when),) = plug.ledger
    assert command == "off"
    assert when >= 40 + IDLE_PERIOD


def test_high_reading_restarts_the_idle_period(plug):
    plug.draws = lambda now: 20.0 if 15 < now < 20 else 2.0 if plug.read() is PowerState.ON else 0.0
    power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.ledger[0][1] >= 20 + IDLE_PERIOD


def test_gap_in_readings_restarts_the_idle_period(plug):
    plug.runs = False
    plug.errors["watts"] = [None, None, None, ConnectError("gone"), ConnectError("gone")]
    power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.ledger[0][1] >= 12 + IDLE_PERIOD


def test_running_machine_loses_power_only_with_cut_running(plug):
    with pytest.raises(SettingError, match="idleBelowWatts"):
        power_off(plug)
    assert plug.ledger == []
    assert "went off" in power_off(plug, while_running=True)


def test_idle_threshold_without_a_meter_is_a_setting_error(plug):
    plug.draws = None
    with pytest.raises(SettingError, match="no meter"):
        power_off(plug, idle_below_watts=IDLE_WATTS)
    assert plug.ledger == []


def test_welded_contacts_are_detected_by_the_meter(plug):
    plug.draws = lambda _now: 60.0
    with pytest.raises(UnconfirmedError, match="still shows 60 W"):
        power_off(plug, while_running=True)


def test_power_is_cycled_if_the_relay_is_on_and_the_machine_is_off(plug):
    plug.runs = False
    plug.power_on = lambda: (setattr(plug, "runs", True), type(plug).power_on(plug))
    assert "the machine draws 60 W" in power_on(plug, idle_below_watts=IDLE_WATTS)
    (first, then), (second, later) = plug.ledger
    assert (first, second) == ("off", "on")
    assert then >= IDLE_PERIOD
    assert later - then >= POWER_CYCLE_PAUSE


def test_no_command_is_sent_if_the_machine_already_draws_power(plug):
    assert "on already: it draws 60 W" in power_on(plug, idle_below_watts=IDLE_WATTS)
    assert plug.ledger == []


def test_machine_state_is_unknown_without_an_idle_threshold(plug):
    assert "only its node shows" in power_on(plug)
    assert plug.ledger == []


def test_power_on_is_unconfirmed_if_the_machine_does_not_boot(plug):
    plug.power, plug.runs = PowerState.OFF, False
    with pytest.raises(UnconfirmedError, match="draws only 2 W: let its firmware start it"):
        power_on(plug, idle_below_watts=IDLE_WATTS)


@pytest.mark.parametrize(
    ("relay", "draws", "below", "says"),
    [
        (PowerState.OFF, 0.0, IDLE_WATTS, PowerState.OFF),
        (PowerState.ON, 60.0, IDLE_WATTS, PowerState.ON),
        (PowerState.ON, 2.0, IDLE_WATTS, PowerState.OFF),
        (PowerState.ON, 60.0, None, PowerState.UNKNOWN),
    ],
)
def test_query_derives_the_machine_state_from_the_meter(plug, relay, draws, below, says):
    plug.power, plug.draws = relay, draws
    assert RelaySwitcher(plug, DEADLINE).read_state(ForceOffPolicy(idle_below_watts=below)) is says
    assert plug.ledger == []


def test_draw_equal_to_the_idle_threshold_counts_as_running(plug):
    plug.draws = 8.0
    assert RelaySwitcher(plug, DEADLINE).read_state(ForceOffPolicy(idle_below_watts=8)) is PowerState.ON
    assert power_on(plug, idle_below_watts=8) == "was on already: it draws 8 W"
    plug.power = PowerState.OFF
    assert power_on(plug, idle_below_watts=8) == "the relay is on, and the machine draws 8 W"


def test_power_cycle_waits_30_seconds_for_idle_10_without_power_and_60_for_the_boot(plug):
    plug.time.now, plug.runs, plug.follows = 100, False, {"on": 0, "off": 0}
    with pytest.raises(UnconfirmedError, match="draws only 2 W"):
        power_on(plug, idle_below_watts=IDLE_WATTS)
    assert (plug.ledger, plug.time.now) == ([("off", 130), ("on", 140)], 200.5)


@pytest.mark.parametrize(
    ("draws", "failure", "deadline", "message", "end"),
    [
        (60.0, None, 51, "still draws 60 W", 21),
        (60.0, None, 50, "still draws 60 W", 21),
        (2.0, None, 21, "was not low for 30 s", 21),
        (2.0, None, 20, "was not low for 30 s", 21),
        (2.0, BusyError("busy"), 21, "busy", 21),
        (2.0, BusyError("busy"), 20, "busy", 21),
    ],
)
def test_relay_stays_on_if_idle_cannot_be_confirmed_before_the_deadline(plug, draws, failure, deadline, message, end):
    plug.draws, plug.errors["watts"] = draws, failure
    with pytest.raises(CommandRejectedError, match=message):
        RelaySwitcher(plug, deadline).power_off(ForceOffPolicy(idle_below_watts=IDLE_WATTS))
    assert (plug.ledger, plug.time.now) == ([], end)


def test_open_relay_must_show_less_than_five_watts_before_the_deadline(plug):
    plug.follows["off"], plug.draws = 0, lambda _: 5.0
    with pytest.raises(UnconfirmedError, match="still shows 5 W"):
        RelaySwitcher(plug, 9.5).power_off(ForceOffPolicy(while_running=True))
    assert plug.time.now == 9.5
    plug.power, plug.draws, plug.errors["watts"] = PowerState.ON, lambda _: 4.9, [BusyError(), ConnectError()]
    assert "went off" in power_off(plug, while_running=True)
    assert plug.time.now == 11
    plug.power, plug.draws = PowerState.ON, None
    assert "went off" in power_off(plug, while_running=True)


@pytest.mark.parametrize("relay", [PowerState.ON, PowerState.OFF])
def test_power_on_is_unconfirmed_without_an_idle_threshold(plug, relay):
    plug.power, switcher = relay, RelaySwitcher(plug, DEADLINE)
    switcher.power_on(ForceOffPolicy())
    assert not switcher.confirmed


def test_plug_without_a_meter_cannot_confirm_that_the_machine_runs(plug):
    plug.draws = None
    assert RelaySwitcher(plug, DEADLINE).read_state(ForceOffPolicy(idle_below_watts=IDLE_WATTS)) is PowerState.UNKNOWN
    plug.power = PowerState.OFF
    with pytest.raises(UnconfirmedError, match="draws nothing that its meter would show"):
        power_on(plug, idle_below_watts=IDLE_WATTS)
