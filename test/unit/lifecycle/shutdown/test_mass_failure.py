import pytest

from homelab_autoscaler.lifecycle.rules.mass_failure import (
    detect_mass_failure,
)
from homelab_autoscaler.settings import Settings

SETTINGS = Settings()
BOOT_BUDGET = 730
"""The default time for one boot in seconds. A suspected mass failure delays shutdowns for this long."""


def pool_claims(make, off_at, on=0, deleting=0):
    """Return ready claims: one per heartbeat loss time in `off_at`, `on` healthy ones and `deleting` deleted ones."""

    def ready(name, since=None, **kwargs):
        conditions = (
            [{"type": "MachineObservedOff", "status": "True", "lastTransitionTime": make.at(since).isoformat()}]
            if since is not None
            else []
        )
        return make.claim(name, phase="ready", conditions=conditions, **kwargs)

    return (
        [ready(f"off-{i}", since) for i, since in enumerate(off_at)]
        + [ready(f"on-{i}") for i in range(on)]
        + [ready(f"deleting-{i}", 0, deleting=True) for i in range(deleting)]
    )


def test_pool_is_suspect_when_three_of_five_fail_within_two_minutes(make):
    found = detect_mass_failure(pool_claims(make, [0, 60, 120], on=2), SETTINGS)
    assert found is not None
    assert found.lost_count == 3
    assert found.ready_count == 5
    assert found.until == make.at(120 + BOOT_BUDGET)


def test_two_machines_are_not_mass_failure(make):
    assert detect_mass_failure(pool_claims(make, [0, 0]), SETTINGS) is None


def test_deleting_claims_do_not_count(make):
    assert detect_mass_failure(pool_claims(make, [0, 0], on=0, deleting=5), SETTINGS) is None


def test_delay_lasts_one_boot_window(make):
    found = detect_mass_failure(pool_claims(make, [0, 0, 0]), SETTINGS)
    assert found.until == make.at(BOOT_BUDGET)


@pytest.mark.parametrize(
    ("off_at", "on", "since"),
    [
        ([0, 60, 121], 0, None),
        ([0, 500, 510, 520], 0, 520),
        ([0, 10, 20, 500], 0, 500),
        ([0, 0, 0, 0], 3, 0),
        ([0, 0, 0, 0], 4, None),
    ],
)
def test_pool_is_suspect_when_a_majority_fails_within_any_two_minutes(make, off_at, on, since):
    found = detect_mass_failure(pool_claims(make, off_at, on), SETTINGS)
    assert (found and found.until) == (None if since is None else make.at(since + BOOT_BUDGET))
