"""Mutation tests: disable one safeguard and check that the fault scenarios detect it.

This shows that the scenarios and their invariant monitors are able to fail. Codes such as "S3" and "S18" identify the
invariants, which the monitors in test/support/harness/monitors/ check.
"""

import pytest
from harness.faults.campaign import run_clean

from homelab_autoscaler.controllers.claim import cleanup as claim_cleanup
from homelab_autoscaler.lifecycle.operation import unsuspend

pytestmark = pytest.mark.faults


def violated_invariants(name):
    return {line.partition(":")[0] for line in run_clean(name).violations}


@pytest.mark.exhaustive
def test_detects_claim_completed_before_power_off(monkeypatch):
    monkeypatch.setattr(claim_cleanup, "can_finalize_claim", lambda _: True)
    assert "S3" in violated_invariants("shutdown")


@pytest.mark.exhaustive
@pytest.mark.slow
def test_detects_job_unsuspended_without_uncached_check(monkeypatch):
    monkeypatch.setattr(unsuspend, "_check_preconditions", lambda *_: None)
    assert "S18" in violated_invariants("reclaimed_before_power_off")
