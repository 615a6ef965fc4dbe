"""From which instant a machine's grace counts, and until when one stays away that somebody sent off."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1alpha1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.grace import GracePeriod, drain_timeout, grace_period, skip_until

HOURS = {"windows": [{"from": "09:00", "to": "17:00"}]}


def at(time, day=4):
    return datetime.fromisoformat(f"2026-03-{day:02}T{time}+00:00").astimezone(UTC)


def machine(schedule=None, generation=2, override=None, observed=2, spec=None, **status):
    return ScheduledMachine.model_validate(
        {
            "metadata": {"name": "m", "generation": generation, "annotations": override or {}},
            "spec": {"slotRef": {"name": "m"}, "schedule": schedule or HOURS, **(spec or {})},
            "status": {"observedGeneration": observed, **status},
        }
    )


def given(found, now, *, serving=True):
    return grace_period(found, evaluate_schedule(found, now), now, may_run_pods=serving)


def test_it_begins_when_the_end_is_first_seen_and_lasts_as_long_as_the_spec_says():
    found = machine(spec={"gracefulShutdownTimeout": "10m"})
    assert given(found, at("17:00:03.5")) == GracePeriod(at("17:00:03"), at("17:10:03"))


def test_a_machine_that_does_not_serve_has_none():
    assert given(machine(), at("17:00"), serving=False) == GracePeriod(at("17:00"), at("17:00"))


def test_what_cannot_be_read_is_five_minutes():
    found = machine(spec={"gracefulShutdownTimeout": "soon", "nodeDrainTimeout": "1 hour"})
    assert given(found, at("17:00")).ends_at == at("17:05")
    assert drain_timeout(found) == timedelta(minutes=5)


@pytest.mark.parametrize("now", ["17:00", "17:03", "17:30", "08:59"])
def test_whoever_comes_later_goes_on_from_the_recorded_start(now):
    found = machine(shutdownStartedAt=at("17:00"))
    now = at(now, day=5 if now < "09" else 4)
    assert given(found, now) == GracePeriod(at("17:00"), at("17:05"))


def test_a_start_from_before_the_last_window_is_one_of_another_end():
    found = machine(shutdownStartedAt=at("17:00", day=3))
    assert given(found, at("17:00")).started_at == at("17:00")


def test_a_start_that_lies_ahead_was_written_by_a_clock_that_was_wrong():
    assert given(machine(shutdownStartedAt=at("19:00")), at("17:00")).started_at == at("17:00")


@pytest.mark.parametrize(
    ("now", "observed", "begins"),
    [("17:02", 2, "17:00"), ("17:05", 2, "17:05"), ("17:02", 1, "17:02")],
    ids=["its grace is not over", "it is", "the schedule has changed since"],
)
def test_an_end_that_nobody_saw_counts_from_where_it_was_expected(now, observed, begins):
    found = machine(observed=observed, nextCleanup=at("17:00"))
    assert given(found, at(now)).started_at == at(begins)


def test_with_the_kill_switch_no_pod_is_waited_for():
    assert drain_timeout(machine(spec={"killSwitch": True, "nodeDrainTimeout": "1h"})) == timedelta()
    assert drain_timeout(machine(spec={"nodeDrainTimeout": "1h"})) == timedelta(hours=1)


def skipped(found, dismissed, now):
    return skip_until(evaluate_schedule(found, now), dismissed, now)


def test_who_is_sent_off_inside_a_window_stays_away_until_its_end():
    assert skipped(machine(), at("10:00"), at("10:01")) == at("17:00")
    assert skipped(machine(), at("10:00"), at("17:00")) is None
    assert skipped(machine(), at("08:00"), at("08:01")) is None


def test_nobody_stays_away_for_longer_than_a_day():
    always = machine({"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]})
    assert skipped(always, at("10:00"), at("12:00")) == at("10:00", day=5)
    assert skipped(always, at("10:00"), at("10:00", day=5)) is None


def test_what_was_said_for_once_moves_the_end():
    longer = machine(override={ANNOTATION_OVERRIDE: "2026-03-04T19:00:00Z/on"})
    assert skipped(longer, at("10:00"), at("10:01")) == at("19:00")


def test_a_schedule_that_cannot_be_read_keeps_nobody_away():
    assert skipped(machine({**HOURS, "timezone": "Nowhere"}), at("10:00"), at("10:01")) is None


def test_skip_is_over_after_the_window_has_closed():
    assert skipped(machine(), at("10:00"), at("17:01")) is None


@pytest.mark.parametrize(
    ("zone", "recorded", "now", "begins"),
    [
        ("Nowhere", at("17:00"), at("17:02"), at("17:00")),
        ("Nowhere", at("17:00:00.5"), at("17:00:00.5"), at("17:00:00.5")),
        ("UTC", at("17:00:00.5"), at("17:00:00.5"), at("17:00:00.5")),
        ("UTC", at("08:58"), at("09:00"), at("09:00")),
        ("UTC", at("16:58"), at("17:01"), at("16:58")),
    ],
)
def test_recorded_start_counts_until_a_window_opens(zone, recorded, now, begins):
    assert given(machine({**HOURS, "timezone": zone}, shutdownStartedAt=recorded), now).started_at == begins


@pytest.mark.parametrize("now", ["16:58", "17:06"])
def test_expected_window_end_is_ignored_outside_its_grace_period(now):
    assert given(machine(nextCleanup=at("17:00")), at(now)).started_at == at(now)
