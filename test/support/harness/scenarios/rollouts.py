"""Scenarios in which a DaemonSet wakes a machine whose Node is kept."""

from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario, boot_and_shut_down, wait_until_asleep
from homelab_api.v2alpha1 import Call

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def _keep_node(pool: VirtualPool, machine: str) -> None:
    boot_and_shut_down(pool, machine)
    wait_until_asleep(pool, machine)


def wake_for_rollout(pool: VirtualPool, machine: str) -> None:
    """A new DaemonSet wakes the machine once, and becomes available."""
    agent = pool.create_daemon_set()
    pool.until("rolled out", agent.is_rolled_out)
    assert [claim.spec.request.call for claim in pool.claims() if claim.wants_machine] == [Call.ROLLOUT]


ROLLOUT_SCENARIOS: Final = (
    Scenario(
        wake_for_rollout,
        before=_keep_node,
        wait_for_end=wait_until_asleep,
        machine={"announce_shutdown": True},
        group={"nodeObjects": "Keep"},
        virtual_only=True,
    ),
)
