"""Stalled watches and stale reads must not cause a wrong power command."""

import pytest
from harness.faults import matchers

from homelab_api.core import CoreNode

pytestmark = [pytest.mark.faults, pytest.mark.timeout(180)]


@pytest.mark.exhaustive
def test_claim_recreated_during_stalled_watch_causes_one_power_on(machine_harness):
    proxy = machine_harness.start_proxied_manager()
    claim_read = proxy.hold(matchers.reads("nodeclaims"))
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    claim_read.wait()
    with proxy.frozen("nodeclaims"):
        machine_harness.pool.delete_claim(claim)
        replacement = machine_harness.pool.create_claim(machine_harness.machine)
        claim_read.release()
        machine_harness.pool.until(
            "the claim was read again", lambda: sum(map(matchers.reads("nodeclaims"), proxy.requests)) >= 2
        )
        assert machine_harness.pool.jobs() == []
    assert replacement.name == claim.name
    assert replacement.uid != claim.uid
    machine_harness.until_phase(replacement, "ready")
    assert machine_harness.commands == ["on"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("stalled_watch", ["nodereclaims", "nodeclaims"])
def test_uncached_check_detects_missed_change_before_shutdown(make_machine_harness, settings_with, stalled_watch):
    harness = make_machine_harness(settings=settings_with(lock_timeout=2))
    proxy = harness.start_proxied_manager()
    claim = harness.claim_and_wait_until_ready()
    job_create = proxy.hold(matchers.creates_job("shutdown"), after_response=True)
    harness.pool.until("a later second", lambda: harness.pool.is_older_than_a_second(claim))
    harness.pool.delete_claim(claim)
    job_create.wait()
    with proxy.frozen(stalled_watch):
        if stalled_watch == "nodereclaims":
            harness.reclaim()
        else:
            newer = harness.pool.create_manual_claim(harness.machine, f"{harness.machine}-newer")
        job_create.release()
        harness.pool.until("Job deleted", lambda: all(job.finished for job in harness.pool.jobs()))
        assert harness.commands == ["on"]
    if stalled_watch == "nodereclaims":
        harness.until_phase(claim, "failed")
    else:
        harness.until_phase(newer, "ready")
        assert not harness.pool.node(harness.node).spec.unschedulable
    assert harness.commands == ["on"]
    assert harness.world.power(harness.machine) == "up"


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
@pytest.mark.parametrize("stalled_watch", ["nodeclaims", "nodes"])
def test_readiness_gate_uses_uncached_reads(make_machine_harness, stalled_watch):
    """The cache shows a usable Node and an active claim, but one of them is out of date."""
    # Boot slowly so that the proxy hold is in place before the Node registers.
    harness = make_machine_harness(boot_seconds=5.0)
    proxy = harness.start_proxied_manager()
    claim = harness.pool.create_claim(harness.machine)
    harness.pool.until("the power-on was sent", lambda: any(job.succeeded for job in harness.pool.jobs()))
    # Match by name, because the Job monitor may still read the node that ran the Job's pod.
    node_read = proxy.hold(
        lambda request: matchers.reads("nodes")(request) and request.name == harness.node, count=None
    )
    node_read.wait()
    with proxy.frozen(stalled_watch):
        if stalled_watch == "nodeclaims":
            harness.pool.delete_claim(claim)
        else:
            harness.patch_node({"spec": {"unschedulable": True}})
        before = len(proxy.requests)
        node_read.release()
        # The gate reads the claim after the Node.
        harness.pool.until(
            "the gate has read the claim", lambda: any(map(matchers.reads("nodeclaims"), proxy.requests[before:]))
        )
    if stalled_watch == "nodeclaims":
        harness.until_off_and_idle()
        assert harness.commands == ["on", "off"]
    else:
        harness.pool.until("unusable", lambda: harness.slot_condition("Usable").reason == "NodeUnusable")
        assert harness.pool.phase(claim) == "booting"
        assert harness.pool.node(harness.node).spec.unschedulable
    assert harness.pool.slot(harness.machine).status.phase != "ready"


@pytest.mark.exhaustive
def test_shutdown_does_not_delete_node_of_machine_that_restarted(make_machine_harness, settings_with):
    """A running kubelet does not register again, so deleting its Node would leave the machine on unnoticed."""
    harness = make_machine_harness(settings=settings_with(power_off_wait=5))
    proxy = harness.start_proxied_manager()
    deleting = proxy.hold(matchers.deletes("nodes"))
    claim = harness.claim_and_wait_until_ready()
    harness.pool.delete_claim(claim)
    deleting.wait()
    with proxy.frozen("nodes"):
        harness.press_button()
        harness.pool.until("on", harness.is_ready)
        uid = harness.pool.node(harness.node).uid
        deleting.release()
        harness.pool.until("the delete was answered", lambda: _node_delete_finished(proxy))
        assert harness.pool.node(harness.node).uid == uid
    harness.until_off_and_idle()
    assert harness.commands == ["on", "off", "off"]


@pytest.mark.slow
def test_startup_does_not_delete_stale_node_that_became_ready(make_machine_harness, settings_with):
    harness = make_machine_harness(settings=settings_with(lock_timeout=2))
    unknown = {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}
    old = {"metadata": {"name": harness.node}, "status": {"conditions": [unknown]}}
    uid = harness.pool.client.create_json(CoreNode, old, None).uid
    proxy = harness.proxy()
    deleting = proxy.hold(matchers.deletes("nodes"))
    claim = harness.pool.create_claim(harness.machine)
    harness.manager(proxy)
    deleting.wait()
    with proxy.frozen("nodes"):
        harness.press_button()
        harness.pool.until("on", harness.is_ready)
        deleting.release()
        harness.pool.until("the delete was answered", lambda: _node_delete_finished(proxy))
    harness.until_phase(claim, "ready")
    assert harness.pool.node(harness.node).uid == uid
    assert harness.commands == []


def _node_delete_finished(proxy):
    """Return True once the operator has sent a few more requests after its last Node deletion."""
    last = max(index for index, request in enumerate(proxy.requests) if matchers.deletes("nodes")(request))
    return len(proxy.requests) > last + 3


@pytest.mark.exhaustive
def test_renewed_lock_is_not_acquired_based_on_stale_cache(machine_harness):
    """The cached lock has expired, but the resourceVersion precondition detects the renewal."""
    proxy = machine_harness.start_proxied_manager()
    machine_harness.pool.until("off is observed", lambda: machine_harness.slot.status.phase == "off")
    machine_harness.add_foreign_lock(0.6)
    lock_write = proxy.hold(matchers.takes_lock)
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    lock_write.wait()
    with proxy.frozen("slots"):
        machine_harness.add_foreign_lock(1.5)
        lock_write.release()
        machine_harness.pool.until("it was tried again", lambda: sum(map(matchers.takes_lock, proxy.requests)) >= 2)
        assert machine_harness.slot.metadata.annotations["homelab-autoscaler.dev/lock-owner"] == "somebody/7"
        assert machine_harness.pool.jobs() == []
    machine_harness.until_phase(claim, "ready")
    assert machine_harness.commands == ["on"]
