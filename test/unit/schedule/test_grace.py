"""Tests for the shutdown grace period, and for skipping a window after a user ends the machine's claim."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.grace import GracePeriod, drain_timeout, grace_period

HOURS = {"windows": [{"from": "09:00", "to": "17:00"}]}


def at(time, day=4):
    return datetime.fromisoformat(f"2026-03-{day:02}T{time}+00:00").astimezone(UTC)


def machine(schedule=None, generation=2, override=None, observed_generation=2, spec=None, **status):
    return ScheduledMachine.model_validate(
        {
            "metadata": {"name": "m", "generation": generation, "annotations": override or {}},
            "spec": {"slotRef": {"name": "m"}, "schedule": schedule or HOURS, **(spec or {})},
            "status": {"observedGeneration": observed_generation, **status},
        }
    )


def grace_at(scheduled, now, *, may_run_pods=True):
    return grace_period(scheduled, evaluate_schedule(scheduled, now), now, may_run_pods=may_run_pods)


def test_grace_period_starts_when_window_end_is_observed_and_uses_spec_timeout():
    scheduled = machine(spec={"gracefulShutdownTimeout": "10m"})
    assert grace_at(scheduled, at("17:00:03.5")) == GracePeriod(at("17:00:03"), at("17:10:03"))


def test_machine_that_is_not_running_gets_no_grace_period():
    assert grace_at(machine(), at("17:00"), may_run_pods=False) == GracePeriod(at("17:00"), at("17:00"))


def test_invalid_timeouts_default_to_five_minutes():
    scheduled = machine(spec={"gracefulShutdownTimeout": "soon", "nodeDrainTimeout": "1:00"})
    assert grace_at(scheduled, at("17:00")).ends_at == at("17:05")
    assert drain_timeout(scheduled) == timedelta(minutes=5)


@pytest.mark.parametrize("now", ["17:00", "17:03", "17:30", "08:59"])
def test_later_reconcile_uses_recorded_start(now):
    scheduled = machine(shutdownStartedAt=at("17:00"))
    now = at(now, day=5 if now < "09" else 4)
    assert grace_at(scheduled, now) == GracePeriod(at("17:00"), at("17:05"))


def test_start_recorded_before_last_window_is_ignored():
    scheduled = machine(shutdownStartedAt=at("17:00", day=3))
    assert grace_at(scheduled, at("17:00")).started_at == at("17:00")


def test_recorded_start_in_the_future_is_ignored():
    assert grace_at(machine(shutdownStartedAt=at("19:00")), at("17:00")).started_at == at("17:00")


@pytest.mark.parametrize(
    ("now", "observed_generation", "expected_start"),
    [("17:02", 2, "17:00"), ("17:05", 2, "17:05"), ("17:02", 1, "17:02")],
    ids=["within grace period", "grace period over", "spec changed"],
)
def test_missed_window_end_starts_grace_period_at_expected_time(now, observed_generation, expected_start):
    scheduled = machine(observed_generation=observed_generation, nextCleanup=at("17:00"))
    assert grace_at(scheduled, at(now)).started_at == at(expected_start)


def test_kill_switch_sets_drain_timeout_to_zero():
    assert drain_timeout(machine(spec={"killSwitch": True, "nodeDrainTimeout": "1h"})) == timedelta()
    assert drain_timeout(machine(spec={"nodeDrainTimeout": "1h"})) == timedelta(hours=1)


@pytest.mark.parametrize(
    ("zone", "recorded", "now", "expected_start"),
    [
        ("Nowhere", at("17:00"), at("17:02"), at("17:00")),
        ("Nowhere", at("17:00:00.5"), at("17:00:00.5"), at("17:00:00.5")),
        ("UTC", at("17:00:00.5"), at("17:00:00.5"), at("17:00:00.5")),
        ("UTC", at("08:58"), at("09:00"), at("09:00")),
        ("UTC", at("16:58"), at("17:01"), at("16:58")),
    ],
)
def test_recorded_start_counts_until_a_window_opens(zone, recorded, now, expected_start):
    assert grace_at(machine({**HOURS, "timezone": zone}, shutdownStartedAt=recorded), now).started_at == expected_start


@pytest.mark.parametrize("now", ["16:58", "17:06"])
def test_expected_window_end_is_ignored_outside_its_grace_period(now):
    assert grace_at(machine(nextCleanup=at("17:00")), at(now)).started_at == at(now)
