"""Two operators running at once, after a leader change or because of a duplicate installation."""

import pytest
from harness.faults import matchers
from harness.manager import LEASE_NAME

from homelab_api.core import Lease

pytestmark = [pytest.mark.faults, pytest.mark.timeout(180)]


def force_leader_change(harness, first):
    """Make a second operator the leader while the first cannot renew its Lease and still acts as leader."""
    leases = first.hold(matchers.is_lease_request, count=None)
    harness.pool.until("its renewal is held", lambda: leases.reached)
    harness.pool.release_lease(LEASE_NAME)
    before = harness.pool.client.get(Lease, LEASE_NAME, harness.pool.namespace).spec
    second = harness.start_proxied_manager()
    harness.pool.until(
        "the second operator is the leader",
        lambda: (
            harness.pool.client.get(Lease, LEASE_NAME, harness.pool.namespace).spec.lease_transitions
            > before.lease_transitions
        ),
    )
    return second, leases


@pytest.mark.exhaustive
def test_leader_change_during_startup_causes_one_power_on(machine_harness):
    """The old leader's request is delayed, so both operators act."""
    first = machine_harness.start_proxied_manager()
    held = first.hold(matchers.unsuspends_job("startup"))
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    held.wait()
    _, leases = force_leader_change(machine_harness, first)
    machine_harness.pool.until("it is the leader", lambda: machine_harness.pool.phase(claim) in {"booting", "ready"})
    held.release()
    machine_harness.until_phase(claim, "ready")
    leases.release()
    assert machine_harness.commands == ["on"]
    machine_harness.pool.delete_claim(claim)
    machine_harness.until_off_and_idle()
    assert machine_harness.commands == ["on", "off"]


SHUTDOWN_STEPS = {
    "the count": matchers.counts_shutdown,
    "the unsuspend": matchers.unsuspends_job("shutdown"),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("step", "answered"),
    [
        ("the count", True),
        ("the unsuspend", False),
    ],
)
@pytest.mark.matrix
def test_leader_change_during_shutdown_causes_one_power_off(machine_harness, step, answered):
    first = machine_harness.start_proxied_manager()
    claim = machine_harness.claim_and_wait_until_ready()
    machine_harness.pool.until("unlocked", lambda: "lock" not in str(machine_harness.slot.metadata.annotations))
    held = first.hold(SHUTDOWN_STEPS[step], after_response=answered)
    machine_harness.pool.delete_claim(claim)
    held.wait()
    _, leases = force_leader_change(machine_harness, first)
    machine_harness.pool.until("it is the leader", lambda: "off" in machine_harness.commands)
    held.release()
    machine_harness.until_off_and_idle()
    leases.release()
    assert machine_harness.commands == ["on", "off"]


@pytest.mark.exhaustive
def test_operators_with_separate_leases_send_no_duplicate_commands(make_machine_harness, settings_with):
    """With two installations, only locks, deterministic names and uncached checks prevent duplicates."""
    harness = make_machine_harness(settings=settings_with(lock_timeout=3, power_off_wait=5))
    for lease in ("one", "two"):
        harness.manager(harness.proxy(), lease=lease)
    for _ in range(2):
        claim = harness.claim_and_wait_until_ready()
        harness.pool.delete_claim(claim, "DeletedByHand")
        harness.until_off_and_idle()
    assert harness.commands == ["on", "off"] * 2
