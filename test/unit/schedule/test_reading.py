"""What is kept of a schedule's time is what a fresh look would find, whatever happens in between."""

import random
from datetime import UTC, datetime, timedelta

import pytest
import random_schedules

from homelab_api.fivespot.v1alpha1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import format_time
from homelab_autoscaler.schedule import evaluation as readings
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache, evaluate_schedule

NOON = datetime(2026, 3, 4, 12, tzinfo=UTC)
CHRISTMAS = {"from": "2026-12-24", "to": "2026-12-26", "reason": "Christmas"}
OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "exceptions": [CHRISTMAS]}


def machine(schedule, override=None, generation=1, **spec):
    notes = {} if override is None else {ANNOTATION_OVERRIDE: override}
    metadata = {"name": "m", "uid": "u", "generation": generation, "annotations": notes}
    spec = {"schedule": schedule, "slotRef": {"name": "m"}, **spec}
    return ScheduledMachine.model_validate({"metadata": metadata, "spec": spec})


@pytest.mark.requirement("SCHEDULE-4")
@pytest.mark.parametrize("number", range(60))
def test_a_kept_reading_is_what_a_fresh_one_says(number):
    chance = random.Random(f"{random_schedules.SEED}/{number}")
    zone = chance.choice(random_schedules.distinct_zones())
    near = chance.choice(
        [shift.at for kind in random_schedules.transitions_by_kind().values() for shift in kind if shift.zone == zone]
        or [NOON]
    )
    schedule = random_schedules.random_schedule(chance, zone, near + timedelta(hours=1)).to_schedule(chance).to_json()
    until = format_time(near + timedelta(minutes=chance.randint(-600, 600)))
    said = chance.choice([None, f"{until}/on", f"{until}/off"])
    found = machine(schedule, said)
    kept, instant = ScheduleStateCache(), near - timedelta(days=4)
    while instant < near + timedelta(days=5):
        assert kept.get(found, instant) == evaluate_schedule(found, instant), f"{schedule} {said} at {instant}"
        instant += timedelta(seconds=chance.choice([1, 60, 1800, 3600, 7200]) * chance.randint(1, 5))


def test_it_is_read_again_only_when_it_may_be_another_one(monkeypatch):
    asked = []
    monkeypatch.setattr(
        readings,
        "evaluate_schedule",
        lambda machine, now: asked.append(f"{now:%d %H:%M}") or evaluate_schedule(machine, now),
    )
    kept, office = ScheduleStateCache(), machine(OFFICE)
    instant = datetime(2026, 12, 23, 12, tzinfo=UTC)
    while instant < datetime(2026, 12, 25, 0, 30, tzinfo=UTC):
        kept.get(office, instant)
        instant += timedelta(minutes=10)
    assert asked == ["23 12:00", "23 18:00", "24 09:00", "24 18:00"]


def test_a_day_off_is_told_from_when_the_window_would_have_opened():
    evening, morning = datetime(2026, 12, 23, 20, tzinfo=UTC), datetime(2026, 12, 24, 10, tzinfo=UTC)
    assert evaluate_schedule(machine(OFFICE), evening).exception is None
    assert evaluate_schedule(machine(OFFICE), morning).exception.reason == "Christmas"


def test_a_change_of_the_spec_or_of_what_was_said_counts_at_once():
    kept = ScheduleStateCache()
    assert kept.get(machine(OFFICE), NOON).is_open
    assert not kept.get(machine({**OFFICE, "enabled": False}, generation=2), NOON).is_open
    assert not kept.get(machine(OFFICE, f"{format_time(NOON + timedelta(hours=1))}/off"), NOON).is_open


def test_a_clock_that_is_put_back_is_believed():
    kept, office = ScheduleStateCache(), machine(OFFICE)
    assert not kept.get(office, NOON + timedelta(hours=7)).in_window
    assert kept.get(office, NOON).in_window


def test_what_cannot_be_read_is_a_fault_and_no_window():
    found = evaluate_schedule(machine({**OFFICE, "timezone": "Berlin"}), NOON)
    assert (found.is_open, found.calendar, found.opens_at, found.valid_until) == (False, None, None, None)
    assert found.blocking_error == 'spec.schedule.timezone: "Berlin" is no time zone: write "Europe/Berlin"'


@pytest.mark.requirement("SCHEDULE-39")
def test_a_duration_that_cannot_be_read_blocks_nothing():
    found = evaluate_schedule(machine(OFFICE, nodeDrainTimeout="soon"), NOON)
    assert found.is_open
    assert len(found.errors) == 1
    assert not found.blocking_error


def test_an_override_that_cannot_be_read_is_passed_over_and_told():
    found = evaluate_schedule(machine(OFFICE, "tomorrow/off"), NOON)
    assert found.is_open
    assert [fault.field for fault in found.errors] == ["metadata.annotations[5spot.finos.org/override]"]
    assert not found.blocking_error


def test_no_more_is_kept_than_there_is_room_for(monkeypatch):
    monkeypatch.setattr(readings, "_MAX_CACHE_SIZE", 2)
    kept = ScheduleStateCache()
    for name in ("a", "b", "c"):
        kept.get(
            machine(OFFICE).model_copy(update={"metadata": machine(OFFICE).metadata.model_copy(update={"uid": name})}),
            NOON,
        )
    assert list(kept._entries) == ["b", "c"]


def test_reading_changes_at_local_midnight_between_two_exceptions():
    days_off = [{"from": "2026-03-04", "reason": "first"}, {"from": "2026-03-05", "reason": "second"}]
    always = machine({"windows": [{"from": "00:00", "to": "24:00"}], "timezone": "Asia/Tokyo", "exceptions": days_off})
    kept, midnight = ScheduleStateCache(), datetime(2026, 3, 4, 15, tzinfo=UTC)
    assert kept.get(always, NOON).valid_until == midnight
    assert kept.get(always, midnight).exception.reason == "second"
