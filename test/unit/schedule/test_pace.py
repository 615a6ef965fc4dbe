from datetime import UTC, datetime, timedelta

from homelab_autoscaler.schedule.stagger import StartupStagger

NINE = datetime(2026, 3, 4, 9, tzinfo=UTC)


def after(seconds):
    return NINE + timedelta(seconds=seconds)


def test_without_a_spread_everybody_goes_at_once():
    pace = StartupStagger(0)
    assert [pace.reserve(name, NINE) for name in "abc"] == [NINE] * 3


def test_turns_are_given_in_the_order_of_asking_and_kept_until_they_come():
    pace = StartupStagger(30)
    assert [pace.reserve(name, NINE) for name in "abc"] == [NINE, after(30), after(60)]
    assert pace.reserve("c", after(1)) == after(60)
    assert pace.reserve("b", after(30)) == after(30)
    assert pace.reserve("c", after(61)) == after(61)


def test_who_has_had_a_turn_waits_for_the_next_one_as_everybody():
    pace = StartupStagger(30)
    pace.reserve("a", NINE)
    assert pace.reserve("a", after(5)) == after(30)
    assert pace.reserve("b", after(100)) == after(100)


def test_after_a_pause_nobody_waits():
    pace = StartupStagger(30)
    pace.reserve("a", NINE)
    assert pace.reserve("b", after(3600)) == after(3600)


def test_a_turn_for_which_nobody_comes_is_given_up():
    pace = StartupStagger(30)
    for name in "abc":
        pace.reserve(name, NINE)
    assert pace.reserve("b", after(91)) == after(91), "its own turn was a minute ago: it asks anew"
    assert pace._reservations.keys() == {"c"}


def test_unused_turn_is_kept_for_one_minute():
    for seconds, turn in ((90, 90), (91, 120)):
        pace = StartupStagger(30)
        for name in "abcd":
            pace.reserve(name, NINE)
        assert pace.reserve("b", after(seconds)) == after(turn)
