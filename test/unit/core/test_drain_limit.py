"""How long a drain may take: the claim's own limit before the pool's, and once it has begun never longer."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.shutdown.drain import claim_drain_timeout, current_drain_start, effective_drain_spec
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord

NOT_BEGUN = "not begun"
POOLS = "5m"
"""Of the pool in every case below."""


def limits(make, own, kept):
    """The scope of a withdrawn claim, before its drain or while it lasts."""
    claim = make.claim(phase="ready", committed=True, marked=True, spec={"drainTimeout": own} if own else {})
    ledger = ShutdownRecord()
    if kept != NOT_BEGUN:
        limit = None if kept is None else timedelta(minutes=kept)
        ledger = ledger.started(make.at(-10), timedelta(hours=1), "j", claim.uid).with_drain(make.at(-10), limit)
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.serialize()}})
    return make.snapshot(claim, slot=slot, node=make.node(), group=make.group(drain={"timeout": POOLS, "force": False}))


@pytest.mark.parametrize(
    ("own", "kept", "own_minutes", "minutes"),
    [
        (None, NOT_BEGUN, None, 5),
        ("2m", NOT_BEGUN, 2, 2),
        ("1h", NOT_BEGUN, 60, 60),
        ("0s", NOT_BEGUN, 0, 0),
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
def test_of_claim_and_pool_the_claim_counts_and_once_it_has_begun_the_shorter(make, own, kept, own_minutes, minutes):
    scope = limits(make, own, kept)
    assert claim_drain_timeout(scope) == (None if own_minutes is None else timedelta(minutes=own_minutes))
    assert effective_drain_spec(scope).timeout == timedelta(minutes=minutes)
    assert effective_drain_spec(scope).force is False, "what happens at the limit is the pool's to say"


def test_the_limit_of_another_claim_is_none_of_this_one(make):
    old = limits(make, "0s", 0)
    newer = make.claim("newer", phase="ready", committed=True, marked=True)
    assert claim_drain_timeout(make.snapshot(newer, slot=old.slot, node=make.node())) is None


@pytest.mark.parametrize(
    ("job", "recorded", "since"), [("j", -10, -10), ("j", 0, 0), ("j", 1, None), ("j", None, -30), ("", None, None)]
)
def test_drain_start_comes_from_the_slot_then_from_the_taint_and_is_never_ahead(make, job, recorded, since):
    ledger = ShutdownRecord(job_name=job, drain_started_at=None if recorded is None else make.at(recorded))
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_SHUTDOWN_LEDGER: ledger.serialize()}})
    taint = {"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": make.at(-30).isoformat()}
    found = current_drain_start(make.snapshot(slot=slot, node=make.node(taints=[taint])))
    assert found == (None if since is None else make.at(since))


def test_claim_timeout_equal_to_the_pool_timeout_is_recorded_as_its_own(make):
    assert claim_drain_timeout(limits(make, "5m", None)) == timedelta(minutes=5)
