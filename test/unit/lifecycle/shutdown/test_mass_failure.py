import pytest

from homelab_autoscaler.lifecycle.rules.mass_failure import (
    delayed_until,
    detect_mass_failure,
    detect_partial_recovery,
    last_machine_gone_at,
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
    assert found.since == make.at(120)
    assert found.until == make.at(120 + BOOT_BUDGET)


def test_two_machines_are_not_mass_failure(make):
    assert detect_mass_failure(pool_claims(make, [0, 0]), SETTINGS) is None


def test_deleting_claims_do_not_count(make):
    assert detect_mass_failure(pool_claims(make, [0, 0], on=0, deleting=5), SETTINGS) is None


def test_delayed_operations_resume_one_at_a_time(make):
    """The first machine resumes when the delay ends, and each further one ten seconds later."""
    found = detect_mass_failure(pool_claims(make, [0, 0, 0]), SETTINGS)
    assert delayed_until(found, 0, make.at(BOOT_BUDGET - 1), SETTINGS) == make.at(BOOT_BUDGET)
    assert delayed_until(found, 0, make.at(BOOT_BUDGET), SETTINGS) is None
    assert delayed_until(found, 2, make.at(BOOT_BUDGET + 15), SETTINGS) == make.at(BOOT_BUDGET + 20)


def recovered_claims(make, *times):
    """Return Ready claims whose kubelet heartbeats resumed at the given times."""
    return [
        make.claim(
            f"back-{index}",
            phase="ready",
            conditions=[
                {"type": "MachineObservedOff", "status": "False", "lastTransitionTime": make.at(at).isoformat()}
            ],
        )
        for index, at in enumerate(times)
    ]


def test_grace_period_starts_when_most_machines_have_recovered(make):
    claims = pool_claims(make, [0, 0]) + recovered_claims(make, 400, 300, 500)
    assert detect_mass_failure(claims, SETTINGS) is None
    found = detect_partial_recovery(claims, SETTINGS)
    assert found is not None
    assert found.lost_count == 2
    assert found.since == make.at(0)
    assert found.until == make.at(500)


def test_late_recoveries_do_not_extend_grace_beyond_boot_budget(make):
    found = detect_partial_recovery(pool_claims(make, [0]) + recovered_claims(make, 5000, 6000), SETTINGS)
    assert found is not None
    assert found.until == make.at(BOOT_BUDGET)


def test_unrelated_recoveries_start_no_grace_period(make):
    assert detect_partial_recovery(pool_claims(make, [500]) + recovered_claims(make, 400, 450), SETTINGS) is None
    assert detect_partial_recovery(pool_claims(make, [0], on=3) + recovered_claims(make, 100), SETTINGS) is None
    assert detect_partial_recovery(recovered_claims(make, 100, 100, 100), SETTINGS) is None


def test_claims_fail_at_least_one_interval_apart(make):
    gone = [make.claim("gone", phase="failed", reason="MachineGone", finished_at=make.at(100).isoformat())]
    assert last_machine_gone_at(gone) == make.at(100)
    assert delayed_until(None, 0, make.at(105), SETTINGS, previous_at=make.at(100)) == make.at(110)
    assert delayed_until(None, 1, make.at(105), SETTINGS, previous_at=make.at(100)) == make.at(120)
    assert delayed_until(None, 0, make.at(110), SETTINGS, previous_at=make.at(100)) is None
    assert delayed_until(None, 0, make.at(105), SETTINGS, previous_at=make.at(5000)) is None, (
        "a future timestamp is ignored"
    )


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
    assert (found and (found.since, found.until)) == (
        None if since is None else (make.at(since), make.at(since + BOOT_BUDGET))
    )


@pytest.mark.parametrize(
    ("off_at", "recovered_at", "expected"),
    [
        ([0, 100], [50], (100, 50)),
        ([0, 100], [0], None),
        ([0, 100], [5000], (100, 100 + BOOT_BUDGET)),
        ([0, 0, 0], [50], None),
        ([0, 0, 0, 0], [50], None),
        ([0], [], None),
    ],
)
def test_grace_period_starts_when_unreachable_machines_become_minority(make, off_at, recovered_at, expected):
    """`expected` is `since` and `until` of the detected recovery in seconds, or None if there is none."""
    found = detect_partial_recovery(pool_claims(make, off_at) + recovered_claims(make, *recovered_at), SETTINGS)
    assert (found and (found.since, found.until)) == (expected and tuple(map(make.at, expected)))


@pytest.mark.parametrize(("now", "until"), [(100, 110), (111, None)])
def test_pace_applies_from_the_second_in_which_the_previous_claim_ended(make, now, until):
    assert delayed_until(None, 0, make.at(now), SETTINGS, previous_at=make.at(100)) == (until and make.at(until))
