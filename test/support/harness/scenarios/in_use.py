"""Scenarios in which an activity check delays the machine's only power-off."""

from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK

from harness.scenarios.lifecycle import Scenario, boot

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def use_delays_idle_release(pool: VirtualPool, machine: str) -> None:
    """A transfer outlasts the idle timeout, and the machine is released after two idle answers."""
    pool.use.program = "root is running rsync"
    pool.until("the use is reported", lambda: "in use: root" in str(pool.slot(machine).status.conditions))
    pool.use.program = ""
    pool.pass_time(450)
    assert pool.is_node_ready(f"node-{machine}")


def use_begins_before_the_command(pool: VirtualPool, machine: str) -> None:
    """Only the check inside the shutdown Job finds the machine in use."""
    pool.until("a shutdown Job exists", lambda: any("shutdown" in job.name for job in pool.jobs()))
    use_delays_idle_release(pool, machine)


def use_delays_shutdown_script(pool: VirtualPool, machine: str) -> None:
    """A user deletes the claim of a machine, and only the check in the script's pod finds it in use."""
    pool.delete_claim(pool.claims()[0], "DeletedByHand")
    use_begins_before_the_command(pool, machine)


_scenario = partial(Scenario, before=boot, group={"wakeOnDemand": {"idleTimeout": "1m"}}, virtual_only=True)
IN_USE_SCENARIOS: Final = (
    _scenario(use_delays_idle_release, slot={"driver": "redfish", "activityCheck": ACTIVITY_CHECK}),
    _scenario(use_begins_before_the_command, slot={"driver": "redfish", "activityCheck": ACTIVITY_CHECK}),
    _scenario(use_delays_shutdown_script, slot={"activityCheck": ACTIVITY_CHECK}),
)
