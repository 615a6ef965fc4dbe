"""Selection of the owning claim when a slot has several claims."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_api import names
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.phase import (
    ClaimInput,
    find_owning_claim,
    has_duplicate_claims,
    superseded_claims,
)

START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)


def claim(uid, phase="pending", *, age=0, deleting=False, committed=False):
    created = START - timedelta(seconds=age)
    return NodeClaim.from_json(
        {
            "metadata": {
                "name": f"claim-{uid}",
                "uid": uid,
                "creationTimestamp": created.isoformat(),
                "deletionTimestamp": START.isoformat() if deleting else None,
                "finalizers": [names.FINALIZER_MACHINE] if committed else [],
            },
            "spec": {"slotRef": {"name": "s"}, "request": {"call": "Manual", "group": "g"}},
            "status": {"phase": phase or None},
        }
    )


@pytest.mark.parametrize(
    ("claims", "owner"),
    [
        ([], None),
        ([claim("a", phase=None)], "a"),
        ([claim("a", age=60), claim("b", age=10)], "b"),
        ([claim("a", committed=True), claim("b")], "a"),
        ([claim("a"), claim("b")], "b"),
        ([claim("a", committed=True, age=60), claim("b")], "b"),
        ([claim("a", "ready", age=60), claim("b", deleting=True)], "a"),
        ([claim("a", deleting=True, age=60), claim("b", deleting=True)], "b"),
        ([claim("a", "booting", deleting=True, age=60), claim("b", "failed")], "a"),
        ([claim("a", "booting", deleting=True, age=60), claim("b", "failed", deleting=True)], "a"),
        ([claim("a", "failed", age=60), claim("b", "completed", age=10)], "b"),
        ([claim("a", "failed", age=60, committed=True), claim("b", "completed", age=10)], "a"),
    ],
)
def test_owning_claim_is_newest_active_then_deleting_then_ended(claims, owner):
    found = find_owning_claim(claims)
    assert (found.uid if found else None) == owner


def test_other_active_claims_are_extra_but_ended_claims_are_not():
    claims = [
        claim("a", age=60),
        claim("b", "booting", age=30),
        claim("c", "failed"),
        claim("d", age=10, deleting=True),
    ]
    assert find_owning_claim(claims).uid == "b"
    assert [extra.uid for extra in superseded_claims(claims)] == ["a", "d"]
    assert has_duplicate_claims(claims)


def test_single_active_claim_is_not_a_conflict():
    claims = [claim("a", "failed"), claim("b", "ready"), claim("c", "completed", committed=True)]
    assert not has_duplicate_claims(claims)
    assert superseded_claims(claims) == []


def test_deleting_ended_claim_counts_as_ended():
    assert ClaimInput.from_claim(claim("a", "completed", deleting=True)).kind == "terminal"


some_claims = st.lists(
    st.builds(
        claim,
        st.uuids().map(str),
        st.sampled_from(["pending", "booting", "ready", "failed", "completed", None]),
        age=st.integers(0, 2),
        deleting=st.booleans(),
        committed=st.booleans(),
    ),
    max_size=5,
    unique_by=lambda entry: entry.uid,
)


@pytest.mark.exhaustive
@given(some_claims, st.randoms())
def test_owning_claim_does_not_depend_on_list_order(claims, random):
    shuffled = random.sample(claims, len(claims))
    assert find_owning_claim(claims) == find_owning_claim(shuffled)


@pytest.mark.exhaustive
@given(some_claims)
def test_superseding_extra_claims_leaves_at_most_one_active(claims):
    extras = superseded_claims(claims)
    left = [entry for entry in claims if entry.active and entry not in extras]
    assert len(left) <= 1
    assert has_duplicate_claims(claims) == bool(extras)
