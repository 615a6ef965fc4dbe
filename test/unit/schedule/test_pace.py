from datetime import UTC, datetime, timedelta

from homelab_autoscaler.schedule.pace import Pace

NINE = datetime(2026, 3, 4, 9, tzinfo=UTC)


def after(seconds):
    return NINE + timedelta(seconds=seconds)


def test_without_a_spread_everybody_goes_at_once():
    pace = Pace(0)
    assert [pace.turn(name, NINE) for name in "abc"] == [NINE] * 3


def test_turns_are_given_in_the_order_of_asking_and_kept_until_they_come():
    pace = Pace(30)
    assert [pace.turn(name, NINE) for name in "abc"] == [NINE, after(30), after(60)]
    assert pace.turn("c", after(1)) == after(60)
    assert pace.turn("b", after(30)) == after(30)
    assert pace.turn("c", after(61)) == after(61)


def test_who_has_had_a_turn_waits_for_the_next_one_as_everybody():
    pace = Pace(30)
    pace.turn("a", NINE)
    assert pace.turn("a", after(5)) == after(30)
    assert pace.turn("b", after(100)) == after(100)


def test_after_a_pause_nobody_waits():
    pace = Pace(30)
    pace.turn("a", NINE)
    assert pace.turn("b", after(3600)) == after(3600)


def test_a_turn_for_which_nobody_comes_is_given_up():
    pace = Pace(30)
    for name in "abc":
        pace.turn(name, NINE)
    assert pace.turn("b", after(91)) == after(91), "its own turn was a minute ago: it asks anew"
    assert pace._turns.keys() == {"c"}


def test_unused_turn_is_kept_for_one_minute():
    for seconds, turn in ((90, 90), (91, 120)):
        pace = Pace(30)
        for name in "abcd":
            pace.turn(name, NINE)
        assert pace.turn("b", after(seconds)) == after(turn)
