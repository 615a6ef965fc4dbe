"""The drain timeout: the claim's value overrides the pool's, and a running drain can only be shortened."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.drain.policy import (
    claim_drain_timeout,
    current_drain_start,
    effective_drain_spec,
)
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

NOT_STARTED = "not begun"
POOL_TIMEOUT = "5m"
"""The pool's drain timeout in all tests of this file."""


def drain_snapshot(make, claim_timeout, recorded_minutes):
    """Return the snapshot of a deleting claim, before or during its drain."""
    claim = make.claim(
        phase="ready", committed=True, deleting=True, spec={"drainTimeout": claim_timeout} if claim_timeout else {}
    )
    record = ShutdownProgress()
    if recorded_minutes != NOT_STARTED:
        limit = None if recorded_minutes is None else timedelta(minutes=recorded_minutes)
        record = record.started(make.at(-10), timedelta(hours=1), "j", claim.uid).with_drain(make.at(-10), limit)
    slot = make.slot(metadata={"annotations": {ShutdownProgress.annotation: record.serialize()}})
    return make.snapshot(
        claim, slot=slot, node=make.node(), group=make.group(drain={"timeout": POOL_TIMEOUT, "onTimeout": "Force"})
    )


@pytest.mark.parametrize(
    ("claim_timeout", "recorded_minutes", "claim_minutes", "effective_minutes"),
    [
        (None, NOT_STARTED, None, 5),
        ("2m", NOT_STARTED, 2, 2),
        ("1h", NOT_STARTED, 60, 60),
        ("0s", NOT_STARTED, 0, 0),
        (None, None, None, 5),
        ("2m", None, 2, 2),
        ("0s", None, 0, 0),
        ("1h", None, None, 5),
        ("5m", 60, 5, 5),
        ("10m", 60, 10, 10),
        ("2h", 60, 60, 60),
        ("1h", 0, 0, 0),
        (None, 2, 2, 2),
        (None, 60, 60, 60),
    ],
)
def test_claim_timeout_overrides_pool_but_cannot_extend_running_drain(
    make, claim_timeout, recorded_minutes, claim_minutes, effective_minutes
):
    """A running drain can only be shortened. `recorded_minutes` is None if it began with the pool's timeout."""
    snapshot = drain_snapshot(make, claim_timeout, recorded_minutes)
    assert claim_drain_timeout(snapshot) == (None if claim_minutes is None else timedelta(minutes=claim_minutes))
    assert effective_drain_spec(snapshot).timeout == timedelta(minutes=effective_minutes)
    assert effective_drain_spec(snapshot).on_timeout == "Force", "the claim sets only the duration"


def test_timeout_recorded_for_another_claim_is_ignored(make):
    old = drain_snapshot(make, "0s", 0)
    newer = make.claim("newer", phase="ready", committed=True, deleting=True)
    assert claim_drain_timeout(make.snapshot(newer, slot=old.slot, node=make.node())) is None


@pytest.mark.parametrize(
    ("job", "recorded", "since"), [("j", -10, -10), ("j", 0, 0), ("j", 1, None), ("j", None, -30), ("", None, None)]
)
def test_drain_start_comes_from_slot_then_taint_and_is_never_in_future(make, job, recorded, since):
    """The recorded start wins. The time of the taint (-30) is used only if the record names a Job."""
    record = ShutdownProgress(job_name=job, drain_started_at=None if recorded is None else make.at(recorded))
    slot = make.slot(metadata={"annotations": {ShutdownProgress.annotation: record.serialize()}})
    taint = {"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": make.at(-30).isoformat()}
    found = current_drain_start(make.snapshot(slot=slot, node=make.node(taints=[taint])))
    assert found == (None if since is None else make.at(since))


def test_claim_timeout_equal_to_the_pool_timeout_is_recorded_as_its_own(make):
    assert claim_drain_timeout(drain_snapshot(make, "5m", None)) == timedelta(minutes=5)
