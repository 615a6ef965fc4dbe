import pytest

from homelab_autoscaler.power.driver import BusyError, ConnectError, RefusedError, Says, SettingError, UnprovenError
from homelab_autoscaler.power.relay import PAUSE, RelaySwitching
from homelab_autoscaler.power.switching import IDLE, Cutting

LIMIT = 290.0
BELOW = 8.0


def on(device, **cutting):
    return RelaySwitching(device, LIMIT).on(Cutting(**cutting))


def off(device, **cutting):
    return RelaySwitching(device, LIMIT).off(Cutting(**cutting))


@pytest.fixture
def plug(device):
    device.power, device.draws = Says.ON, 60.0
    return device


def test_a_machine_that_runs_is_not_cut(plug):
    with pytest.raises(RefusedError, match=r"still draws 60 W, and idleBelowWatts is 8"):
        off(plug, below=BELOW)
    assert plug.ledger == []


def test_a_machine_that_has_gone_is_cut_after_half_a_minute_of_low_readings(plug):
    plug.draws = lambda now: 60.0 if now < 40 else 2.0 if plug.read() is Says.ON else 0.0
    assert "went off" in off(plug, below=BELOW)
    ((command, when),) = plug.ledger
    assert command == "off"
    assert when >= 40 + IDLE


def test_one_high_reading_begins_the_half_minute_anew(plug):
    plug.draws = lambda now: 20.0 if 15 < now < 20 else 2.0 if plug.read() is Says.ON else 0.0
    off(plug, below=BELOW)
    assert plug.ledger[0][1] >= 20 + IDLE


def test_a_gap_in_the_readings_begins_the_half_minute_anew(plug):
    plug.runs = False
    plug.errors["watts"] = [None, None, None, ConnectError("gone"), ConnectError("gone")]
    off(plug, below=BELOW)
    assert plug.ledger[0][1] >= 12 + IDLE


def test_what_runs_is_cut_only_where_the_slot_says_so(plug):
    with pytest.raises(SettingError, match="idleBelowWatts"):
        off(plug)
    assert plug.ledger == []
    assert "went off" in off(plug, running=True)


def test_a_plug_without_a_meter_cannot_judge(plug):
    plug.draws = None
    with pytest.raises(SettingError, match="no meter"):
        off(plug, below=BELOW)
    assert plug.ledger == []


def test_contacts_that_welded_are_seen(plug):
    plug.draws = lambda _now: 60.0
    with pytest.raises(UnprovenError, match="still shows 60 W"):
        off(plug, running=True)


def test_a_relay_that_is_on_before_a_machine_that_is_off_goes_off_first(plug):
    plug.runs = False
    plug.switch_on = lambda: (setattr(plug, "runs", True), type(plug).switch_on(plug))
    assert "the machine draws 60 W" in on(plug, below=BELOW)
    (first, then), (second, later) = plug.ledger
    assert (first, second) == ("off", "on")
    assert then >= IDLE
    assert later - then >= PAUSE


def test_a_machine_that_draws_power_is_on_already(plug):
    assert "on already: it draws 60 W" in on(plug, below=BELOW)
    assert plug.ledger == []


def test_without_a_limit_nothing_is_said_of_the_machine(plug):
    assert "only its node shows" in on(plug)
    assert plug.ledger == []


def test_a_machine_that_does_not_start_with_its_power_is_no_success(plug):
    plug.power, plug.runs = Says.OFF, False
    with pytest.raises(UnprovenError, match="draws only 2 W: let its firmware start it"):
        on(plug, below=BELOW)


@pytest.mark.parametrize(
    ("relay", "draws", "below", "says"),
    [
        (Says.OFF, 0.0, BELOW, Says.OFF),
        (Says.ON, 60.0, BELOW, Says.ON),
        (Says.ON, 2.0, BELOW, Says.OFF),
        (Says.ON, 60.0, None, Says.UNKNOWN),
    ],
)
def test_a_question_about_the_machine_is_answered_by_its_meter(plug, relay, draws, below, says):
    plug.power, plug.draws = relay, draws
    assert RelaySwitching(plug, LIMIT).look(Cutting(below=below)) is says
    assert plug.ledger == []


def test_draw_equal_to_the_idle_threshold_counts_as_running(plug):
    plug.draws = 8.0
    assert RelaySwitching(plug, LIMIT).look(Cutting(below=8)) is Says.ON
    assert on(plug, below=8) == "was on already: it draws 8 W"
    plug.power = Says.OFF
    assert on(plug, below=8) == "the relay is on, and the machine draws 8 W"


def test_power_cycle_waits_30_seconds_for_idle_10_without_power_and_60_for_the_boot(plug):
    plug.time.now, plug.runs, plug.follows = 100, False, {"on": 0, "off": 0}
    with pytest.raises(UnprovenError, match="draws only 2 W"):
        on(plug, below=BELOW)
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
    with pytest.raises(RefusedError, match=message):
        RelaySwitching(plug, deadline).off(Cutting(below=BELOW))
    assert (plug.ledger, plug.time.now) == ([], end)


def test_open_relay_must_show_less_than_five_watts_before_the_deadline(plug):
    plug.follows["off"], plug.draws = 0, lambda _: 5.0
    with pytest.raises(UnprovenError, match="still shows 5 W"):
        RelaySwitching(plug, 9.5).off(Cutting(running=True))
    assert plug.time.now == 9.5
    plug.power, plug.draws, plug.errors["watts"] = Says.ON, lambda _: 4.9, [BusyError(), ConnectError()]
    assert "went off" in off(plug, running=True)
    assert plug.time.now == 11
    plug.power, plug.draws = Says.ON, None
    assert "went off" in off(plug, running=True)


@pytest.mark.parametrize("relay", [Says.ON, Says.OFF])
def test_power_on_is_not_proven_without_an_idle_threshold(plug, relay):
    plug.power, switching = relay, RelaySwitching(plug, LIMIT)
    switching.on(Cutting())
    assert not switching.proven


def test_plug_without_a_meter_cannot_confirm_that_the_machine_runs(plug):
    plug.draws = None
    assert RelaySwitching(plug, LIMIT).look(Cutting(below=BELOW)) is Says.UNKNOWN
    plug.power = Says.OFF
    with pytest.raises(UnprovenError, match="draws nothing that its meter would show"):
        on(plug, below=BELOW)
