"""Scenarios in which a machine stays on although it has lost its claim or its startup Job."""

from typing import TYPE_CHECKING, Final

from harness.owner import MachineOwner
from harness.scenarios.lifecycle import Scenario, boot, wait_until_ready
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def adoption_resumes(pool: VirtualPool, machine: str) -> None:
    """An adopted machine is down until its claim has failed."""
    del machine
    pool.send_manual_command("off")
    pool.pass_time(720)
    pool.until("the claim has ended", lambda: not any(claim.active for claim in pool.claims()))
    pool.send_manual_command("on")


def untested_machine_returned(pool: VirtualPool, machine: str) -> None:
    """A machine that waits for its power test is reclaimed and returned."""
    pool.reclaim(machine)
    pool.until("the reclaim is held", lambda: MachineOwner(pool, machine).phase == "Held")
    pool.return_machine(machine)


def startup_job_killed(pool: VirtualPool, machine: str) -> None:
    """The startup Job receives SIGKILL after its power command."""
    pool.set_power_script("on", machine, code=137)
    boot(pool, machine)


def _adopt(pool: VirtualPool, machine: str) -> None:
    pool.send_manual_command("on")
    wait_until_ready(pool, machine)


def _await_power_test(pool: VirtualPool, machine: str) -> None:
    annotations = StoredRequests(untested=True).to_annotation()
    pool.client.patch(Node, machine, pool.namespace, MergePatch({"metadata": {"annotations": annotations}}))
    _adopt(pool, machine)


STAYING_ON_SCENARIOS: Final = (
    Scenario(
        adoption_resumes, _adopt, group={"adoptRunningMachines": True}, wait_for_end=wait_until_ready, virtual_only=True
    ),
    Scenario(untested_machine_returned, _await_power_test, wait_for_end=wait_until_ready, virtual_only=True),
    Scenario(startup_job_killed, wait_for_end=wait_until_ready, virtual_only=True),
)
