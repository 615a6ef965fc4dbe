"""Operator settings: defaults, derived timeouts, time scaling and validation."""

import re
from datetime import timedelta
from pathlib import Path

import pytest

import homelab_autoscaler
from homelab_autoscaler.settings import Settings


@pytest.mark.parametrize(
    ("max_node_provision_time", "timeout_seconds", "window"),
    [
        (None, None, 730.0),
        (timedelta(minutes=5), 300, 730.0),
        (timedelta(minutes=15), 300, 900.0),
        (900.0, 300, 900.0),
        (None, 420, 850.0),
        (timedelta(minutes=15), 420, 1020.0),
        (None, 60, 730.0),
    ],
)
def test_boot_window_is_max_of_budget_and_provision_time_plus_job_excess(
    max_node_provision_time, timeout_seconds, window
):
    assert Settings().boot_window(max_node_provision_time, timeout_seconds) == window


def test_stuck_threshold_is_boot_window_plus_lock_timeout():
    settings = Settings()
    assert settings.stuck_threshold() == 1030.0
    assert settings.stuck_threshold(timedelta(hours=1), 600) == 3600.0 + 300.0 + 300.0
    assert Settings(min_stuck_time=5000).stuck_threshold() == 5000.0


def test_slot_timeout_can_only_lengthen_job_timeout():
    assert Settings().effective_job_timeout(None) == 300.0
    assert Settings().effective_job_timeout(100) == 300.0
    assert Settings().effective_job_timeout(450) == 450.0


def test_scaling_divides_durations_and_keeps_counts():
    plain, fast = Settings(), Settings().scaled(10)
    kept = {
        "max_attempts",
        "flapping_limit",
        "max_transitions",
        "max_activations",
    }
    for name in Settings.model_fields:
        expected = getattr(plain, name) if name in kept else getattr(plain, name) / 10
        assert getattr(fast, name) == expected, name
    assert fast.boot_budget == pytest.approx(73.0)


def test_surplus_is_provision_time_beyond_boot_budget():
    settings = Settings()
    assert settings.extra_provision_time(None) == 0
    assert settings.extra_provision_time(timedelta(minutes=12)) == 0
    assert settings.extra_provision_time(timedelta(minutes=25)) == 25 * 60 - settings.boot_budget


def test_every_setting_is_used():
    """A setting that no code reads would be a flag without effect."""
    texts = [path.read_text() for path in Path(homelab_autoscaler.__file__).parent.rglob("*.py")]
    read = {name for text in texts for name in re.findall(r"(?<=\.)\w+", text)}
    assert set(Settings.model_fields) - read == set()
