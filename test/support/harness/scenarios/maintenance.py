"""Scenarios in which the operator boots a machine for maintenance."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario
from harness.scenarios.requests import wait_for_ready_claim
from harness.scenarios.schedules import wait_until_active_and_ready
from harness.schedule import ALWAYS_OPEN, ScheduleClient
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def maintenance_wake(pool: VirtualPool, machine: str) -> None:
    """The machine is booted, and is shut down when the wake ends."""
    _make_overdue(pool, machine)
    _wait_for_end_of_wake(pool, machine)


def maintenance_boot_fails(pool: VirtualPool, machine: str) -> None:
    """The machine does not come up, and the failure is reported."""
    _make_overdue(pool, machine)
    _wait_for_end_of_wake(pool, machine)


def maintenance_extended_by_cordon(pool: VirtualPool, machine: str) -> None:
    """An upgrade tool's cordon keeps the machine on past the end of the wake."""

    def set_cordon(*, cordoned: bool) -> None:
        pool.client.patch(CoreNode, f"node-{machine}", None, MergePatch({"spec": {"unschedulable": cordoned or None}}))

    _make_overdue(pool, machine)
    wait_for_ready_claim(pool)
    set_cordon(cordoned=True)
    pool.pass_time(150)
    assert [claim.wants_machine for claim in pool.claims()] == [True]
    set_cordon(cordoned=False)
    _wait_for_end_of_wake(pool, machine)


def window_opens_during_maintenance(pool: VirtualPool, machine: str) -> None:
    """A schedule shares the claim of the wake, and is then deleted."""
    _make_overdue(pool, machine)
    wait_for_ready_claim(pool)
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN)
    wait_until_active_and_ready(pool, machine)
    pool.pass_time(150)
    assert [claim.wants_machine for claim in pool.claims()] == [True]
    schedule.delete()
    pool.until("the ScheduledMachine is gone", lambda: schedule.current is None)


def autoscaler_shares_maintenance_claim(pool: VirtualPool, machine: str) -> None:
    """Cluster Autoscaler requests the machine during its wake, and keeps it on until it scales down."""
    _make_overdue(pool, machine)
    wait_for_ready_claim(pool)
    pool.scale_up_to(1)
    pool.pass_time(150)
    (claim,) = pool.claims()
    assert claim.wants_machine
    pool.delete_claim(claim)


def _make_overdue(pool: VirtualPool, machine: str) -> None:
    pool.client.patch(Group, "pool", pool.namespace, MergePatch({"spec": {"maintenance": {"duration": "2m"}}}))
    pool.client.patch_status(pool.slot(machine), {"lastShutdownTime": format_time(pool.now() - timedelta(days=15))})


def _wait_for_end_of_wake(pool: VirtualPool, machine: str) -> None:
    pool.until("the wake has ended", lambda: pool.slot(machine).status.last_claim is not None)


MAINTENANCE_SCENARIOS: Final = (
    Scenario(maintenance_wake, virtual_only=True),
    Scenario(maintenance_boot_fails, machine={"dead": True}, virtual_only=True),
    Scenario(maintenance_extended_by_cordon, virtual_only=True),
    Scenario(autoscaler_shares_maintenance_claim, virtual_only=True),
    Scenario(window_opens_during_maintenance, virtual_only=True),
)
