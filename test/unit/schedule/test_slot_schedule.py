"""Tests for when a slot with a schedule can be claimed, and for the messages that explain why not."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules

TEN = datetime(2026, 3, 4, 10, tzinfo=UTC)
NIGHT = datetime(2026, 3, 4, 23, tzinfo=UTC)
WINDOWS = {"windows": [{"from": "09:00", "to": "18:00"}]}


def office(schedule=None, name="office", created=TEN, *, deleting=False, **spec):
    metadata = {"name": name, "uid": f"uid-{name}", "generation": 1, "creationTimestamp": created}
    if deleting:
        metadata["deletionTimestamp"] = TEN
    return ScheduledMachine.model_validate(
        {"metadata": metadata, "spec": {"slotRef": {"name": "m"}, "schedule": {**WINDOWS, **(schedule or {})}, **spec}}
    )


@pytest.fixture
def slot_schedule():
    return SlotSchedules(ScheduleStateCache())


def test_slot_without_schedule_is_always_available(slot_schedule):
    assert slot_schedule.find_closed(None, [], NIGHT) is None
    assert slot_schedule.describe(None, [], NIGHT) == ""
    assert slot_schedule.requires_machine([], NIGHT) is False
    assert slot_schedule.next_change_at([], NIGHT) is None


def test_slot_is_available_only_while_window_is_open(slot_schedule):
    assert slot_schedule.find_closed(None, [office()], TEN) is None
    closed = slot_schedule.find_closed(None, [office()], NIGHT)
    assert closed.message == 'schedule "office" is outside its window; the next window opens 2026-03-05T09:00:00Z'
    assert closed.until == datetime(2026, 3, 5, 9, tzinfo=UTC)
    assert slot_schedule.next_change_at([office()], TEN) == TEN.replace(hour=18)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"killSwitch": True}, 'the kill switch of schedule "office" is on'),
        ({"schedule": {"enabled": False}}, 'schedule "office" is disabled'),
        (
            {"schedule": {"timezone": "Berlin"}},
            (
                'schedule "office" is invalid: spec.schedule.timezone: "Berlin" is not a known time zone: use '
                '"Europe/Berlin"'
            ),
        ),
        (
            {"schedule": {"exceptions": [{"from": "2026-03-04", "reason": "stocktaking"}]}},
            'schedule "office" has an exception for today (stocktaking); the next window opens 2026-03-05T09:00:00Z',
        ),
        (
            {"schedule": {"exceptions": [{"from": "2026-03-04", "reason": "a\x1b[2J\nb"}]}},
            'schedule "office" has an exception for today (a [2J b); the next window opens 2026-03-05T09:00:00Z',
        ),
        (
            {"schedule": {"exceptions": [{"from": "2026-03-04", "to": "2999-01-01"}]}},
            'schedule "office" has an exception for today; no upcoming window',
        ),
    ],
)
def test_slot_unavailable_during_window_reports_reason(slot_schedule, changes, text):
    closed = slot_schedule.find_closed(None, [office(**changes)], TEN)
    assert closed.message == text
    assert closed.kill_switch == ("killSwitch" in changes)


def test_open_window_requests_machine_unless_mode_is_on_demand(slot_schedule):
    always, on_demand = office(), office(name="other", mode="OnDemand")
    assert (
        slot_schedule.describe(None, [always], TEN)
        == 'schedule "office" keeps the machine on until 2026-03-04T18:00:00Z'
    )
    assert slot_schedule.describe(None, [on_demand], TEN) == 'schedule "other" allows claims until 2026-03-04T18:00:00Z'
    assert [slot_schedule.requires_machine([machine], TEN) for machine in (always, on_demand)] == [True, False]
    assert not slot_schedule.requires_machine([always], NIGHT)


def test_oldest_schedule_that_is_not_being_deleted_applies():
    old, new = office(name="b", created=TEN - timedelta(days=1)), office(name="a")
    gone = office(name="c", created=TEN - timedelta(days=2), deleting=True)
    for order in ([old, new, gone], [gone, new, old]):
        assert effective_schedule(order) is old
    assert effective_schedule([gone]) is None
    same_age = [office(name="y"), office(name="x")]
    assert effective_schedule(same_age).name == "x"


def test_disabled_schedule_has_no_next_opening(slot_schedule):
    disabled = [office({"enabled": False})]
    assert slot_schedule.find_closed(None, disabled, NIGHT).until is None
    assert slot_schedule.next_change_at(disabled, NIGHT) is None
    assert slot_schedule.describe(None, disabled, TEN) == 'schedule "office" is disabled'
