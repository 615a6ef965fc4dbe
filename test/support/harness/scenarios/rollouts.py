"""Scenarios in which a DaemonSet wakes a machine whose Node is kept."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario, boot_and_shut_down, wait_until_asleep
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.rollout_record import RolloutRecord

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def _keep_node(pool: VirtualPool, machine: str) -> None:
    boot_and_shut_down(pool, machine)
    wait_until_asleep(pool, machine)


def wake_for_rollout(pool: VirtualPool, machine: str) -> None:
    """A new DaemonSet wakes the machine once, and becomes available."""
    agent = pool.create_daemon_set()
    pool.until("woken", lambda: any(claim.spec.request.call is Call.ROLLOUT for claim in pool.claims()))
    pool.until("finished", lambda: bool((RolloutRecord.read(pool.slot(machine)) or RolloutRecord()).finished))
    assert agent.is_rolled_out()


ROLLOUT_SCENARIOS: Final = (
    Scenario(
        wake_for_rollout,
        before=_keep_node,
        wait_for_end=wait_until_asleep,
        machine={"announce_shutdown": True},
        group={"wakeForRollouts": True, "nodeObjects": "Keep"},
        virtual_only=True,
    ),
)
