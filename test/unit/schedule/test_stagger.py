from datetime import UTC, datetime, timedelta

from homelab_autoscaler.schedule.stagger import StartupStagger

NINE = datetime(2026, 3, 4, 9, tzinfo=UTC)


def after(seconds):
    return NINE + timedelta(seconds=seconds)


def test_zero_interval_starts_all_machines_at_once():
    stagger = StartupStagger(0)
    assert [stagger.reserve(name, NINE) for name in "abc"] == [NINE] * 3


def test_turns_are_assigned_in_request_order_and_kept():
    stagger = StartupStagger(30)
    assert [stagger.reserve(name, NINE) for name in "abc"] == [NINE, after(30), after(60)]
    assert stagger.reserve("c", after(1)) == after(60)
    assert stagger.reserve("b", after(30)) == after(30)
    assert stagger.reserve("c", after(61)) == after(61)


def test_second_turn_for_same_machine_waits_for_interval():
    stagger = StartupStagger(30)
    stagger.reserve("a", NINE)
    assert stagger.reserve("a", after(5)) == after(30)
    assert stagger.reserve("b", after(100)) == after(100)


def test_turn_is_immediate_after_idle_period():
    stagger = StartupStagger(30)
    stagger.reserve("a", NINE)
    assert stagger.reserve("b", after(3600)) == after(3600)


def test_unused_turn_expires():
    stagger = StartupStagger(30)
    for name in "abc":
        stagger.reserve(name, NINE)
    assert stagger.reserve("b", after(91)) == after(91), "the old turn expired, so a new one is assigned"
    assert stagger._reservations.keys() == {"c"}


def test_unused_turn_is_kept_for_one_minute():
    for seconds, turn in ((90, 90), (91, 120)):
        stagger = StartupStagger(30)
        for name in "abcd":
            stagger.reserve(name, NINE)
        assert stagger.reserve("b", after(seconds)) == after(turn)
