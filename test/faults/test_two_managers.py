"""Two managers at work at once: a lead that was handed over while its holder slept, and two releases by mistake."""

import pytest
from harness.faults import matchers
from harness.manager import LEASE_NAME

from homelab_api.core import Lease

pytestmark = [pytest.mark.faults, pytest.mark.timeout(180), pytest.mark.requirement("OPS-3")]


def hand_over(scene, first):
    """A second manager leads while the first, cut off from the Lease, still believes that it does."""
    leases = first.hold(matchers.is_lease_request, count=None)
    scene.pool.until("its renewal is held", lambda: leases.reached)
    scene.pool.release_lease(LEASE_NAME)
    before = scene.pool.client.get(Lease, LEASE_NAME, scene.pool.namespace).spec
    second = scene.start_proxied_manager()
    scene.pool.until(
        "the second leads",
        lambda: (
            scene.pool.client.get(Lease, LEASE_NAME, scene.pool.namespace).spec.lease_transitions
            > before.lease_transitions
        ),
    )
    return second, leases


STEPS = {
    "the lock": matchers.takes_lock,
    "the finalizer": matchers.adds_finalizer,
    "the Job": matchers.creates_job("startup"),
    "the move to booting": matchers.sets_phase("booting"),
    "the release": matchers.unsuspends_job("startup"),
    "the record of the release": matchers.records_power_request,
    "the move to ready": matchers.sets_phase("ready"),
}


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-64", "FAULT-5", "FAULT-33")
@pytest.mark.parametrize("answered", [False, True], ids=["before", "after"])
@pytest.mark.parametrize("step", STEPS)
@pytest.mark.matrix
def test_a_lead_handed_over_in_the_middle_of_a_boot_ends_in_one_power_on(scene, step, answered):
    """The old leader's request arrives late (before), or its reply does (after); both act for a while."""
    first = scene.start_proxied_manager()
    held = first.hold(STEPS[step], answered=answered)
    claim = scene.pool.claim(scene.machine)
    held.wait()
    _, leases = hand_over(scene, first)
    scene.pool.until("it has taken over", lambda: scene.pool.phase(claim) in {"booting", "ready"})
    held.release()
    scene.until_phase(claim, "ready")
    leases.release()
    assert scene.commands == ["on"]
    scene.pool.delete_claim(claim)
    scene.until_off_and_idle()
    assert scene.commands == ["on", "off"]


SHUTDOWN_STEPS = {
    "the lock": matchers.takes_lock,
    "the cordon": matchers.cordons,
    "the count": matchers.counts_shutdown,
    "the Job": matchers.creates_job("shutdown"),
    "the release": matchers.unsuspends_job("shutdown"),
    "the end": matchers.sets_phase("completed"),
    "the finalizer": matchers.removes_finalizer,
}


@pytest.mark.requirement("CLAIM-64", "FAULT-33", "FIELD-86")
@pytest.mark.parametrize("answered", [False, True], ids=["before", "after"])
@pytest.mark.parametrize("step", SHUTDOWN_STEPS)
@pytest.mark.matrix
def test_a_lead_handed_over_in_the_middle_of_a_shutdown_ends_in_one_power_off(scene, step, answered):
    first = scene.start_proxied_manager()
    claim = scene.ready()
    scene.pool.until("unlocked", lambda: "lock" not in str(scene.slot.metadata.annotations))
    held = first.hold(SHUTDOWN_STEPS[step], answered=answered)
    scene.pool.delete_claim(claim)
    held.wait()
    _, leases = hand_over(scene, first)
    scene.pool.until("it has taken over", lambda: "off" in scene.commands)
    held.release()
    scene.until_off_and_idle()
    leases.release()
    assert scene.commands == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-108", "FAULT-34", "FIELD-85")
def test_two_managers_with_leases_of_their_own_never_act_at_once(scene_of, quick):
    """Two releases by mistake: neither knows of the other, and only locks, names and second reads keep them apart."""
    scene = scene_of(settings=quick(lock_timeout=3, off_settle=5))
    for lease in ("one", "two"):
        scene.manager(scene.proxy(), lease=lease)
    for _ in range(2):
        claim = scene.ready()
        scene.pool.delete_claim(claim, "DeletedByHand")
        scene.until_off_and_idle()
    assert scene.commands == ["on", "off"] * 2
