"""Scenarios in which a pending pod wakes the machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod

from harness.scenarios.lifecycle import Scenario
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def wake_for_wrong_guess(pool: VirtualPool, machine: str) -> None:
    """A pod wakes the machine and stays unschedulable, so the machine is released and the pod backs off."""
    create_pending_pod(pool.client, "stuck", pool.namespace, affinity=NEVER_SCHEDULED)
    pool.until("a backoff", lambda: bool(WakeBackoff.read(pool.slot(machine)).backoffs))
    assert [entry.failures for entry in WakeBackoff.read(pool.slot(machine)).active(pool.clock.now()).values()] == [1]


WAKE_SCENARIOS: Final = (
    Scenario(
        wake_for_wrong_guess,
        group={"wakeOnDemand": {"idleTimeout": "2m"}, "template": {"capacity": CAPACITY}},
        virtual_only=True,
    ),
)
