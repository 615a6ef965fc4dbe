"""Tests the stop signal."""

import threading

from runtime_helpers import FakeClock

from homelab_autoscaler.runtime import StopSignal, SystemClock


def test_setting_a_signal_sets_its_children_but_not_its_parent():
    parent = StopSignal()
    child, sibling = parent.child(), parent.child()
    child.set()
    assert not parent.is_set()
    assert not sibling.is_set()
    parent.set()
    assert sibling.is_set()
    assert parent.child().is_set()


def test_system_clock_can_wait_for_thousands_of_years():
    condition = threading.Condition()

    def notify():
        with condition:
            condition.notify()

    with condition:
        threading.Thread(target=notify).start()
        assert SystemClock().wait(condition, 7000 * 365 * 86400.0)


def test_wait_ends_on_timeout_or_signal():
    clock, stop = FakeClock(), StopSignal()
    results = []
    thread = threading.Thread(target=lambda: results.append(stop.wait(5, clock)))
    thread.start()
    clock.wait_for_waiters()
    clock.step(5)
    thread.join(5)
    thread = threading.Thread(target=lambda: results.append(clock.sleep(60, stop)))
    thread.start()
    clock.wait_for_waiters()
    stop.set()
    thread.join(5)
    assert results == [False, True]


def test_callbacks_run_once_and_can_be_unregistered():
    stop, called = StopSignal(), []
    stop.on_set(lambda: called.append("kept"))
    stop.on_set(lambda: called.append("removed"))()
    stop.set()
    stop.set()
    stop.on_set(lambda: called.append("late"))
    assert called == ["kept", "late"]
