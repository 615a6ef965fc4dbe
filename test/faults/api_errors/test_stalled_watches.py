"""Stalled watches and stale reads must not cause a wrong power command."""

import pytest
from harness.faults import matchers

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.timeout(180)]


@pytest.mark.requirement("FAULT-10")
def test_claim_deleted_during_stalled_watch_causes_no_power_on(machine_harness):
    proxy = machine_harness.start_proxied_manager()
    claim_read = proxy.hold(matchers.reads("nodeclaims"))
    claim = machine_harness.pool.claim(machine_harness.machine)
    claim_read.wait()
    with proxy.frozen("nodeclaims"):
        machine_harness.pool.delete_claim(claim)
        claim_read.release()
        machine_harness.pool.until(
            "the claim was read again", lambda: sum(map(matchers.reads("nodeclaims"), proxy.requests)) >= 2
        )
    machine_harness.until_off_and_idle()
    assert machine_harness.commands == []
    assert machine_harness.pool.jobs() == []


@pytest.mark.requirement("FAULT-11", "FIELD-76")
def test_claim_recreated_during_stalled_watch_causes_one_power_on(machine_harness):
    proxy = machine_harness.start_proxied_manager()
    claim_read = proxy.hold(matchers.reads("nodeclaims"))
    claim = machine_harness.pool.claim(machine_harness.machine)
    claim_read.wait()
    with proxy.frozen("nodeclaims"):
        machine_harness.pool.delete_claim(claim)
        replacement = machine_harness.pool.claim(machine_harness.machine)
        claim_read.release()
        machine_harness.pool.until(
            "the claim was read again", lambda: sum(map(matchers.reads("nodeclaims"), proxy.requests)) >= 2
        )
        assert machine_harness.pool.jobs() == []
    assert (replacement.name, replacement.uid != claim.uid) == (claim.name, True)
    machine_harness.until_phase(replacement, "ready")
    assert machine_harness.commands == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-143", "CLAIM-144", "STATE-62", "FAULT-12")
@pytest.mark.parametrize("unseen", ["nodereclaims", "nodeclaims", "nodes", "slots"])
def test_uncached_check_detects_missed_change_before_startup(machine_harness, unseen):
    """A reclaim, newer claim, manual power-on or slot deletion happens while its watch is stalled."""
    proxy = machine_harness.start_proxied_manager()
    job_create = proxy.hold(matchers.creates_job("startup"), answered=True)
    claim = machine_harness.pool.claim(machine_harness.machine)
    job_create.wait()
    machine_harness.pool.until("a later second", lambda: machine_harness.pool.is_older_than_a_second(claim))
    with proxy.frozen(unseen):
        match unseen:
            case "nodereclaims":
                machine_harness.reclaim()
            case "nodeclaims":
                newer = machine_harness.pool.create_manual_claim(
                    machine_harness.machine, f"{machine_harness.machine}-newer"
                )
            case "nodes":
                machine_harness.press_button()
                machine_harness.pool.until("on", machine_harness.is_ready)
            case "slots":
                machine_harness.pool.delete_slot(machine_harness.machine)
        job_create.release()
        if unseen != "slots":
            machine_harness.pool.until("Job deleted", lambda: machine_harness.pool.jobs() == [])
            assert machine_harness.commands == []
    match unseen:
        case "nodereclaims":
            machine_harness.until_phase(claim, "failed")
            assert machine_harness.commands == []
            machine_harness.return_machine()
            machine_harness.until_off_and_idle()
        case "nodeclaims":
            machine_harness.until_phase(newer, "ready")
            assert machine_harness.commands == ["on"]
        case "nodes":
            machine_harness.until_phase(claim, "ready")
            assert machine_harness.commands == []
        case "slots":
            machine_harness.pool.until(
                "the slot is gone", lambda: machine_harness.pool.slot_or_none(machine_harness.machine) is None
            )
            assert machine_harness.world.power(machine_harness.machine) == "off"
            assert machine_harness.commands in ([], ["off"], ["on", "off"])


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-143", "FAULT-12")
@pytest.mark.parametrize("unseen", ["nodereclaims", "nodeclaims"])
def test_uncached_check_detects_missed_change_before_shutdown(make_machine_harness, settings_with, unseen):
    scene = make_machine_harness(settings=settings_with(lock_timeout=2))
    proxy = scene.start_proxied_manager()
    claim = scene.ready()
    job_create = proxy.hold(matchers.creates_job("shutdown"), answered=True)
    scene.pool.until("a later second", lambda: scene.pool.is_older_than_a_second(claim))
    scene.pool.delete_claim(claim)
    job_create.wait()
    with proxy.frozen(unseen):
        if unseen == "nodereclaims":
            scene.reclaim()
        else:
            newer = scene.pool.create_manual_claim(scene.machine, f"{scene.machine}-newer")
        job_create.release()
        scene.pool.until("Job deleted", lambda: all(job.finished for job in scene.pool.jobs()))
        assert scene.commands == ["on"]
    if unseen == "nodereclaims":
        scene.until_phase(claim, "failed")
    else:
        scene.until_phase(newer, "ready")
        assert not scene.pool.node(scene.node).spec.unschedulable
    assert scene.commands == ["on"]
    assert scene.world.power(scene.machine) == "up"


@pytest.mark.slow
def test_unclaimed_machine_stays_on_for_claim_missing_from_cache(make_machine_harness, settings_with):
    scene = make_machine_harness(settings=settings_with(never_used_wait=0.1, lock_timeout=2), on=True)
    scene.pool.until("on", scene.is_ready)
    proxy = scene.proxy()
    job_create = proxy.hold(matchers.creates_job("shutdown"), answered=True)
    scene.manager(proxy)
    job_create.wait()
    with proxy.frozen("nodeclaims"):
        claim = scene.pool.claim(scene.machine)
        job_create.release()
        scene.pool.until("Job deleted", lambda: scene.pool.jobs() == [])
    scene.until_phase(claim, "ready")
    assert scene.commands == []


@pytest.mark.slow
@pytest.mark.requirement("STATE-63", "FAULT-14")
@pytest.mark.parametrize("unseen", ["nodeclaims", "nodes"])
def test_readiness_gate_uses_uncached_reads(make_machine_harness, unseen):
    """The cache shows a usable Node and an active claim, but one of them is out of date."""
    scene = make_machine_harness(
        boot_seconds=5.0
    )  # Boot slowly so that the proxy hold is in place before the Node registers.
    proxy = scene.start_proxied_manager()
    claim = scene.pool.claim(scene.machine)
    scene.pool.until("the power-on was sent", lambda: any(job.succeeded for job in scene.pool.jobs()))
    # Match by name, because the Job monitor may still read the node that ran the Job's pod.
    node_read = proxy.hold(lambda request: matchers.reads("nodes")(request) and request.name == scene.node, count=None)
    node_read.wait()
    with proxy.frozen(unseen):
        if unseen == "nodeclaims":
            scene.pool.delete_claim(claim)
        else:
            scene.patch_node({"spec": {"unschedulable": True}})
        before = len(proxy.requests)
        node_read.release()
        # The gate reads the claim after the Node.
        scene.pool.until(
            "the gate has read the claim", lambda: any(map(matchers.reads("nodeclaims"), proxy.requests[before:]))
        )
    if unseen == "nodeclaims":
        scene.until_off_and_idle()
        assert scene.commands == ["on", "off"]
    else:
        scene.pool.until("unusable", lambda: scene.says("Usable").reason == "NodeUnusable")
        assert scene.pool.phase(claim) == "booting"
        assert scene.pool.node(scene.node).spec.unschedulable
    assert scene.pool.slot(scene.machine).status.phase != "ready"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-183", "FAULT-15")
def test_shutdown_does_not_delete_node_of_machine_that_restarted(make_machine_harness, settings_with):
    """A running kubelet does not register again, so deleting its Node would leave the machine on unnoticed."""
    scene = make_machine_harness(settings=settings_with(off_settle=5))
    proxy = scene.start_proxied_manager()
    deleting = proxy.hold(matchers.deletes("nodes"))
    claim = scene.ready()
    scene.pool.delete_claim(claim)
    deleting.wait()
    with proxy.frozen("nodes"):
        scene.press_button()
        scene.pool.until("on", scene.is_ready)
        uid = scene.pool.node(scene.node).uid
        deleting.release()
        scene.pool.until("the delete was answered", lambda: _node_delete_finished(proxy))
        assert scene.pool.node(scene.node).uid == uid
    scene.until_off_and_idle()
    assert scene.commands == ["on", "off", "off"]


@pytest.mark.requirement("CLAIM-185")
def test_startup_does_not_delete_stale_node_that_became_ready(make_machine_harness, settings_with):
    scene = make_machine_harness(settings=settings_with(lock_timeout=2))
    unknown = {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}
    old = {"metadata": {"name": scene.node}, "status": {"conditions": [unknown]}}
    uid = scene.pool.client.create_json(CoreNode, old, None).uid
    proxy = scene.proxy()
    deleting = proxy.hold(matchers.deletes("nodes"))
    claim = scene.pool.claim(scene.machine)
    scene.manager(proxy)
    deleting.wait()
    with proxy.frozen("nodes"):
        scene.press_button()
        scene.pool.until("on", scene.is_ready)
        deleting.release()
        scene.pool.until("the delete was answered", lambda: _node_delete_finished(proxy))
    scene.until_phase(claim, "ready")
    assert scene.pool.node(scene.node).uid == uid
    assert scene.commands == []


def _node_delete_finished(proxy):
    last = max(index for index, request in enumerate(proxy.requests) if matchers.deletes("nodes")(request))
    return len(proxy.requests) > last + 3


@pytest.mark.requirement("FAULT-13")
def test_stale_response_to_uncached_check_still_ends_with_machine_off(machine_harness):
    """A real API server answers this read with current data. Even if not, the machine must end up off."""
    proxy = machine_harness.start_proxied_manager()
    booting = proxy.hold(matchers.sets_phase("booting"), answered=True)
    claim = machine_harness.pool.claim(machine_harness.machine)
    booting.wait()
    stale = proxy.snapshot({NodeClaim: machine_harness.pool.namespace})
    machine_harness.pool.delete_claim(claim)
    with stale.observe():
        booting.release()
        machine_harness.pool.until("it was read", lambda: stale.served)
    machine_harness.until_off_and_idle()
    assert machine_harness.commands in ([], ["on", "off"], ["off"])


@pytest.mark.slow
@pytest.mark.requirement("STATE-108", "FAULT-16")
def test_renewed_lock_is_not_taken_over_based_on_stale_cache(machine_harness):
    """The cached lock has expired, but the resourceVersion precondition detects the renewal."""
    proxy = machine_harness.start_proxied_manager()
    machine_harness.pool.until("off is observed", lambda: machine_harness.slot.status.phase == "off")
    machine_harness.lock(0.6)
    lock_write = proxy.hold(matchers.takes_lock)
    claim = machine_harness.pool.claim(machine_harness.machine)
    lock_write.wait()
    with proxy.frozen("slots"):
        machine_harness.lock(1.5)
        lock_write.release()
        machine_harness.pool.until("it was tried again", lambda: sum(map(matchers.takes_lock, proxy.requests)) >= 2)
        assert machine_harness.slot.metadata.annotations["homelab-autoscaler.dev/lock-owner"] == "somebody/7"
        assert machine_harness.pool.jobs() == []
    machine_harness.until_phase(claim, "ready")
    assert machine_harness.commands == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-79", "STATE-74", "FAULT-16")
@pytest.mark.parametrize("phase", ["booting", "ready", "completed"])
def test_claim_transition_is_retried_after_concurrent_change(machine_harness, phase):
    """Each transition has a resourceVersion precondition, so it conflicts and is decided again."""
    proxy = machine_harness.start_proxied_manager()
    phase_write = proxy.hold(matchers.sets_phase(phase))
    claim = machine_harness.pool.claim(machine_harness.machine)
    if phase == "completed":
        machine_harness.until_phase(claim, "ready")
        machine_harness.pool.delete_claim(claim)
    phase_write.wait()
    patch = {"metadata": {"annotations": {"example.org/note": "changed"}}}
    changed = machine_harness.pool.client.patch(
        NodeClaim, claim.name, machine_harness.pool.namespace, MergePatch(patch)
    )
    phase_write.release()
    if phase == "completed":
        machine_harness.until_off_and_idle()
        assert machine_harness.commands == ["on", "off"]
    else:
        machine_harness.until_phase(claim, "ready")
        assert machine_harness.commands == ["on"]
    assert sum(map(matchers.sets_phase(phase), proxy.requests)) >= 2
    assert changed.phase != phase
