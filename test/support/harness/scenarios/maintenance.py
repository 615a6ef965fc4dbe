"""Scenarios in which the operator boots a machine for maintenance."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario
from harness.scenarios.schedules import wait_until_active_and_ready
from harness.schedule import ALWAYS_OPEN, ScheduleClient
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def maintenance_wake(pool: VirtualPool, machine: str) -> None:
    """The machine is booted, and is shut down when its claim expires."""
    _make_overdue(pool, machine)
    _wait_for_end_of_wake(pool, machine)


def maintenance_boot_fails(pool: VirtualPool, machine: str) -> None:
    """The machine does not come up, and the failure is counted once."""
    _make_overdue(pool, machine)
    _wait_for_end_of_wake(pool, machine)


def maintenance_extended_by_cordon(pool: VirtualPool, machine: str) -> None:
    """An upgrade tool's cordon keeps the machine on past the claim's expiry."""

    def set_cordon(*, cordoned: bool) -> None:
        pool.client.patch(CoreNode, f"node-{machine}", None, MergePatch({"spec": {"unschedulable": cordoned or None}}))

    _make_overdue(pool, machine)
    pool.until("the claim has an expiry", lambda: any(claim.spec.expires_at for claim in pool.claims()))
    set_cordon(cordoned=True)
    pool.pass_time(150)
    assert [claim.wants_machine for claim in pool.claims()] == [True]
    set_cordon(cordoned=False)
    _wait_for_end_of_wake(pool, machine)


def maintenance_hands_over(pool: VirtualPool, machine: str) -> None:
    """A schedule claims the machine during its wake, and is then deleted."""
    _make_overdue(pool, machine)
    pool.until("the claim has an expiry", lambda: any(claim.spec.expires_at for claim in pool.claims()))
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN)
    pool.until("handed over", lambda: [c.spec.request.call for c in pool.claims() if c.active] == [Call.SCHEDULE])
    wait_until_active_and_ready(pool, machine)
    pool.settle()
    schedule.delete()
    pool.until("the ScheduledMachine is gone", lambda: schedule.current is None)


def _make_overdue(pool: VirtualPool, machine: str) -> None:
    pool.client.patch(Group, "pool", pool.namespace, MergePatch({"spec": {"maintenance": {"duration": "2m"}}}))
    # The operator removes the record until it has seen that the pool has maintenance.
    pool.until("the slot has a record", lambda: MaintenanceRecord.read(pool.slot(machine)) is not None)
    record = MaintenanceRecord(off_since=pool.now().replace(microsecond=0) - timedelta(days=15))
    annotations = {MaintenanceRecord.annotation: record.serialize()}
    pool.client.patch(Node, machine, pool.namespace, MergePatch({"metadata": {"annotations": annotations}}))


def _wait_for_end_of_wake(pool: VirtualPool, machine: str) -> None:
    def has_ended() -> bool:
        record = MaintenanceRecord.read(pool.slot(machine))
        return record is not None and record.last_wake_at is not None and not record.wake_in_progress

    pool.until("the wake has ended", has_ended)


MAINTENANCE_SCENARIOS: Final = (
    Scenario(maintenance_wake, virtual_only=True),
    # The slot copies the failed claim before or after its shutdown begins. No decision reads the copied attempts.
    Scenario(
        maintenance_boot_fails,
        machine={"dead": True},
        benign=(r"slot .*lastClaim\.\w*hutdownAttempt.*",),
        virtual_only=True,
    ),
    Scenario(maintenance_extended_by_cordon, virtual_only=True),
    Scenario(maintenance_hands_over, virtual_only=True),
)
