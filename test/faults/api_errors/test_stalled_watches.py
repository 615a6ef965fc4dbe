"""Stalled watches and stale reads must not cause a wrong power command."""

import pytest
from harness.faults import matchers

pytestmark = [pytest.mark.faults, pytest.mark.timeout(180)]


def test_unclaimed_machine_stays_on_for_claim_missing_from_cache(make_machine_harness, settings_with):
    harness = make_machine_harness(settings=settings_with(never_used_wait=0.1, lock_timeout=2), on=True)
    harness.pool.until("on", harness.is_ready)
    proxy = harness.proxy()
    job_create = proxy.hold(matchers.creates_job("shutdown"), after_response=True)
    harness.manager(proxy)
    job_create.wait()
    with proxy.frozen("nodeclaims"):
        claim = harness.pool.create_claim(harness.machine)
        job_create.release()
        harness.pool.until("Job deleted", lambda: harness.pool.jobs() == [])
    harness.until_phase(claim, "ready")
    assert harness.commands == []


@pytest.mark.exhaustive
def test_renewed_lock_is_not_acquired_based_on_stale_cache(machine_harness):
    """The cached lock has expired, but the resourceVersion precondition detects the renewal."""
    proxy = machine_harness.start_proxied_manager()
    machine_harness.pool.until("off is observed", lambda: machine_harness.slot.status.phase == "off")
    machine_harness.add_foreign_lock(0.6)
    lock_write = proxy.hold(matchers.takes_lock)
    lock_response = proxy.hold(matchers.takes_lock, after_response=True)
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    lock_write.wait()
    with proxy.frozen("slots"):
        machine_harness.add_foreign_lock(1.5)
        lock_write.release()
        lock_response.wait().release()
        assert machine_harness.slot.metadata.annotations["homelab-autoscaler.dev/lock-owner"] == "somebody/7"
        assert machine_harness.pool.jobs() == []
    machine_harness.until_phase(claim, "ready")
    assert machine_harness.commands == ["on"]
