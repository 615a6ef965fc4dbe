"""Scenarios for the requests that users store on a slot, and for requests that share one claim."""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import ACTIVATION_PATHS, Scenario, wait_until_off, wait_until_ready
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_test import MAX_POWER_CYCLE_TEST_DURATION, PowerTest, is_under_test
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from virtual.runner import VirtualPool

    from harness.pool import PoolClient


def user_claims(pool: PoolClient, machine: str) -> None:
    """A user runs `on`, and the operator creates the claim."""
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    wait_for_ready_claim(pool)


def user_unclaims(pool: PoolClient, machine: str) -> None:
    """A user runs `auto`, and the operator releases the claim."""
    modes.set_auto(acting_user(pool), pool.slot(machine))


def user_claim_expires(pool: VirtualPool, machine: str) -> None:
    """The machine stays on until the end of `on --for`."""
    until = pool.now().replace(microsecond=0) + timedelta(minutes=8)
    modes.set_on(acting_user(pool), pool.slot(machine), until)
    wait_for_ready_claim(pool)
    wait_until_off(pool, machine)
    assert pool.now() >= until


def script_outlasts_unclaim(pool: VirtualPool, machine: str) -> None:
    """A script boots the machine. A user claims and unclaims it, and a second script outlasts the first."""
    first, second = (ScriptRequest(acting_user(pool), pool.slot(machine)) for _ in range(2))
    first.renew()
    pool.until("the claim", lambda: bool(pool.claims()))
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    while not any(claim.phase == "ready" for claim in pool.claims()):
        first.renew()
        pool.pass_time(10)
    second.renew()
    modes.set_auto(acting_user(pool), pool.slot(machine))
    pool.pass_time(10)
    first.finish()
    pool.pass_time(90)
    assert [claim.wants_machine for claim in pool.claims()] == [True]
    second.finish()


def script_is_killed(pool: VirtualPool, machine: str) -> None:
    """A script stops renewing its request, so the machine powers off."""
    ScriptRequest(acting_user(pool), pool.slot(machine)).renew()
    wait_for_ready_claim(pool)


def user_deletes_pending_claim(pool: VirtualPool, machine: str) -> None:
    """A user deletes the claim while a lock blocks its startup. That ends the user's *on*, so nothing boots."""
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    pool.add_foreign_lock(machine)
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    pool.until("the claim waits for the lock", lambda: any(claim.condition("Locked") for claim in pool.claims()))
    pool.delete_claim(*pool.claims())
    pool.remove_foreign_lock(machine)
    pool.until("no request is stored", lambda: not StoredRequests.read(pool.slot(machine)).has_requests)


def user_deletes_ready_claim(pool: VirtualPool, machine: str) -> None:
    """A user deletes the claim, which ends the user's *on* and a script."""
    ScriptRequest(acting_user(pool), pool.slot(machine)).renew()
    pool.delete_claim(*pool.claims())
    wait_until_off(pool, machine)
    assert not StoredRequests.read(pool.slot(machine)).has_requests


def claimed_startups_fail(pool: VirtualPool, machine: str) -> None:
    """A claimed machine fails to boot. It gets new claims until the attempts are used up and the user gives up."""
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    pool.until("the third failure", lambda: any(c.status.attempt == 3 and not c.active for c in pool.claims()))
    pool.settle()
    user_unclaims(pool, machine)


def keep_off_and_undo(pool: VirtualPool, machine: str) -> None:
    """`off` overrules a script, which counts again after the undo."""
    script = ScriptRequest(acting_user(pool), pool.slot(machine))
    script.renew()
    modes.set_off(acting_user(pool), pool.slot(machine), None)
    wait_until_off(pool, machine)
    modes.set_auto(acting_user(pool), pool.slot(machine), end_initial_requests=False)
    pool.until("a new claim", lambda: any(claim.wants_machine for claim in pool.claims()))
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    script.finish()
    wait_for_ready_claim(pool)


def forced_unclaim(pool: VirtualPool, machine: str) -> None:
    """`off --force` deletes a pod that cannot be evicted. Afterwards, the machine is only kept off."""
    pool.run_protected_pod(f"node-{machine}")
    modes.set_off(acting_user(pool), pool.slot(machine), None, force=True)
    wait_until_off(pool, machine)
    pool.until("the force has ended", lambda: StoredRequests.read(pool.slot(machine)).off.forced_at is None)


def forced_off_while_silent(pool: VirtualPool, machine: str) -> None:
    """A machine never finishes its boot. Its claim fails without a power-off, and `off --force` then sends one."""
    claim = pool.create_claim(machine)
    pool.until("failed", lambda: pool.phase(claim) == "failed")
    pool.until("no claim has the finalizer", lambda: not any(claim.committed for claim in pool.claims()))
    pool.settle()
    assert pool.power(machine) == "booting"
    modes.set_off(acting_user(pool), pool.slot(machine), None, force=True)
    pool.until("the force has ended", lambda: StoredRequests.read(pool.slot(machine)).off.forced_at is None)
    pool.until("the machine is off", lambda: pool.power(machine) == "off")


def user_wakes(pool: VirtualPool, machine: str) -> None:
    """`wake` boots the machine, which stays on for `keepFor`."""
    modes.wake(acting_user(pool), pool.slot(machine))
    pool.until("the Node is Ready", lambda: pool.is_node_ready(f"node-{machine}"))
    pool.pass_time(150)
    assert pool.power(machine) == "up"


def power_test_of_claimed_machine(pool: VirtualPool, machine: str) -> None:
    """A power test cycles a claimed machine, which then stays on for its user."""
    test = _power_off_for_test(pool, machine)
    _set_test(pool, machine, replace(test, boots=True))
    wait_for_ready_claim(pool)
    pool.settle()
    _set_test(pool, machine, None)


def power_test_interrupted(pool: VirtualPool, machine: str) -> None:
    """A power test is interrupted while the machine is off, so the operator boots it and removes the test."""
    test = _power_off_for_test(pool, machine)
    _set_test(pool, machine, replace(test, until=pool.now()))
    pool.until("the test is removed", lambda: not is_under_test(pool.slot(machine)))


def claimed_machine_goes_down(pool: VirtualPool, machine: str) -> None:
    """A claimed machine powers itself off. A wake Job boots it under the same claim."""
    (claim,) = pool.claims()
    pool.send_manual_command("off")
    pool.until("the heartbeat expires", lambda: not pool.is_node_ready(f"node-{machine}"))
    pool.until("the Node is Ready", lambda: pool.is_node_ready(f"node-{machine}"))
    pool.settle()
    assert [(entry.uid, entry.phase) for entry in pool.claims()] == [(claim.uid, "ready")]


def wait_for_ready_claim(pool: PoolClient) -> None:
    pool.until("ready", lambda: any(claim.wants_machine and claim.phase == "ready" for claim in pool.claims()))


def _power_off_for_test(pool: VirtualPool, machine: str) -> PowerTest:
    test = PowerTest(pool.now() + MAX_POWER_CYCLE_TEST_DURATION, was_running=True)
    _set_test(pool, machine, test)
    wait_until_off(pool, machine)
    return test


def _set_test(pool: VirtualPool, machine: str, test: PowerTest | None) -> None:
    annotations = PowerTest.changes(pool.slot(machine), test)
    pool.client.patch(Node, machine, pool.namespace, MergePatch({"metadata": {"annotations": annotations}}))


def acting_user(pool: PoolClient) -> Actor:
    return Actor(pool.client, pool.clock, "alice")


_scenario = partial(Scenario, virtual_only=True)
_claimed = partial(_scenario, before=user_claims)
REQUEST_SCENARIOS: Final = (
    Scenario(user_claims, wait_for_end=wait_until_ready),
    Scenario(user_unclaims, before=user_claims),
    _scenario(user_claim_expires),
    _scenario(script_outlasts_unclaim),
    _scenario(script_is_killed, machine={"boot_seconds": 20}),
    _scenario(user_deletes_pending_claim),
    _claimed(user_deletes_ready_claim),
    _scenario(claimed_startups_fail, slot={"startup": "fails"}, benign=ACTIVATION_PATHS),
    _claimed(keep_off_and_undo, wait_for_end=wait_until_ready),
    _claimed(forced_unclaim),
    _scenario(forced_off_while_silent, machine={"dead": True}),
    _scenario(user_wakes, group={"manualPowerOn": {"keepFor": "3m"}}),
    _claimed(power_test_of_claimed_machine, wait_for_end=wait_until_ready),
    _claimed(power_test_interrupted, wait_for_end=wait_until_ready),
    _claimed(
        claimed_machine_goes_down,
        slot={"driver": "wakeOnLan"},
        machine={"boot_seconds": 20},
        wait_for_end=wait_until_ready,
    ),
)
