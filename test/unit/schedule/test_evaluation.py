"""Tests for schedule evaluation and its cache, which must always agree with a fresh evaluation."""

import random
from datetime import UTC, datetime, timedelta

import pytest
import random_schedules

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import format_time
from homelab_autoscaler.schedule import evaluation
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache, evaluate_schedule

NOON = datetime(2026, 3, 4, 12, tzinfo=UTC)
CHRISTMAS = {"from": "2026-12-24", "to": "2026-12-26", "reason": "Christmas"}
OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "exceptions": [CHRISTMAS]}


def machine(schedule, override=None, generation=1, **spec):
    annotations = {} if override is None else {ANNOTATION_OVERRIDE: override}
    metadata = {"name": "m", "uid": "u", "generation": generation, "annotations": annotations}
    spec = {"schedule": schedule, "slotRef": {"name": "m"}, **spec}
    return ScheduledMachine.model_validate({"metadata": metadata, "spec": spec})


@pytest.mark.parametrize("number", range(60))
@pytest.mark.matrix
def test_cached_evaluation_equals_fresh_one(number):
    rng = random.Random(f"{random_schedules.SEED}/{number}")
    zone = rng.choice(random_schedules.distinct_zones())
    clock_change = rng.choice(
        [shift.at for kind in random_schedules.transitions_by_kind().values() for shift in kind if shift.zone == zone]
        or [NOON]
    )
    schedule = random_schedules.random_schedule(rng, zone, clock_change + timedelta(hours=1)).to_schedule(rng).to_json()
    until = format_time(clock_change + timedelta(minutes=rng.randint(-600, 600)))
    annotation = rng.choice([None, f"{until}/on", f"{until}/off"])
    found = machine(schedule, annotation)
    cache, time = ScheduleStateCache(), clock_change - timedelta(days=4)
    while time < clock_change + timedelta(days=5):
        assert cache.get(found, time) == evaluate_schedule(found, time), f"{schedule} {annotation} at {time}"
        time += timedelta(seconds=rng.choice([1, 60, 1800, 3600, 7200]) * rng.randint(1, 5))


def test_schedule_is_reevaluated_only_when_result_can_change(monkeypatch):
    evaluated_at = []
    monkeypatch.setattr(
        evaluation,
        "evaluate_schedule",
        lambda machine, now: evaluated_at.append(f"{now:%d %H:%M}") or evaluate_schedule(machine, now),
    )
    cache, office = ScheduleStateCache(), machine(OFFICE)
    time = datetime(2026, 12, 23, 12, tzinfo=UTC)
    while time < datetime(2026, 12, 25, 0, 30, tzinfo=UTC):
        cache.get(office, time)
        time += timedelta(minutes=10)
    assert evaluated_at == ["23 12:00", "23 18:00", "24 09:00", "24 18:00"]


def test_exception_is_reported_from_when_window_would_have_opened():
    evening, morning = datetime(2026, 12, 23, 20, tzinfo=UTC), datetime(2026, 12, 24, 10, tzinfo=UTC)
    assert evaluate_schedule(machine(OFFICE), evening).exception is None
    assert evaluate_schedule(machine(OFFICE), morning).exception.reason == "Christmas"


def test_spec_or_override_change_invalidates_cache():
    cache = ScheduleStateCache()
    assert cache.get(machine(OFFICE), NOON).is_open
    assert not cache.get(machine({**OFFICE, "enabled": False}, generation=2), NOON).is_open
    assert not cache.get(machine(OFFICE, f"{format_time(NOON + timedelta(hours=1))}/off"), NOON).is_open


def test_clock_moving_backwards_invalidates_cache():
    cache, office = ScheduleStateCache(), machine(OFFICE)
    assert not cache.get(office, NOON + timedelta(hours=7)).in_window
    assert cache.get(office, NOON).in_window


def test_invalid_schedule_gives_blocking_error_and_no_window():
    found = evaluate_schedule(machine({**OFFICE, "timezone": "Berlin"}), NOON)
    assert found.is_open is False
    assert found.calendar is None
    assert found.opens_at is None
    assert found.valid_until is None
    assert found.blocking_error == 'spec.schedule.timezone: "Berlin" is not a known time zone: use "Europe/Berlin"'


def test_invalid_duration_does_not_block_schedule():
    found = evaluate_schedule(machine(OFFICE, nodeDrainTimeout="soon"), NOON)
    assert found.is_open
    assert len(found.errors) == 1
    assert not found.blocking_error


def test_invalid_override_is_ignored_and_reported():
    found = evaluate_schedule(machine(OFFICE, "tomorrow/off"), NOON)
    assert found.is_open
    assert [fault.field for fault in found.errors] == ["metadata.annotations[5spot.finos.org/override]"]
    assert not found.blocking_error


def test_full_cache_evicts_oldest_entry(monkeypatch):
    monkeypatch.setattr(evaluation, "_MAX_CACHE_SIZE", 2)
    cache = ScheduleStateCache()
    for name in ("a", "b", "c"):
        cache.get(
            machine(OFFICE).model_copy(update={"metadata": machine(OFFICE).metadata.model_copy(update={"uid": name})}),
            NOON,
        )
    assert list(cache._entries) == ["b", "c"]


def test_evaluation_changes_at_local_midnight_between_two_exceptions():
    days_off = [{"from": "2026-03-04", "reason": "first"}, {"from": "2026-03-05", "reason": "second"}]
    always = machine({"windows": [{"from": "00:00", "to": "24:00"}], "timezone": "Asia/Tokyo", "exceptions": days_off})
    cache, midnight = ScheduleStateCache(), datetime(2026, 3, 4, 15, tzinfo=UTC)
    assert cache.get(always, NOON).valid_until == midnight
    assert cache.get(always, midnight).exception.reason == "second"
