"""Scenarios in which the built-in Redfish driver controls the machine. They run only on virtual time."""

from functools import partial
from typing import TYPE_CHECKING, Final

from harness.scenarios.lifecycle import Scenario, boot, boot_and_shut_down, shutdown, suspend, wait_until_asleep
from harness.scenarios.requests import claimed_machine_goes_down

if TYPE_CHECKING:
    from virtual.runner import VirtualPool

    from harness.pool import PoolClient


def redfish_power_cycle(pool: PoolClient, machine: str) -> None:
    """A claim powers the machine on and its deletion powers it off, both through Redfish."""
    boot_and_shut_down(pool, machine)


def wake_and_sleep(pool: PoolClient, machine: str) -> None:
    """A sleeping machine wakes up, becomes ready and goes back to sleep."""
    suspend(pool, machine)


def unexpected_sleep(pool: VirtualPool, machine: str) -> None:
    """A claimed machine goes to sleep unexpectedly. It is woken, and sleeps again after its claim."""
    claimed_machine_goes_down(pool, machine)
    shutdown(pool, machine)


def manual_wake(pool: VirtualPool, machine: str) -> None:
    """A user wakes a machine that has no claim, and the operator puts it back to sleep."""
    before = {job.uid for job in pool.jobs()}
    pool.send_manual_command("on")
    pool.until(f"{machine} has a new shutdown Job", lambda: any(job.uid not in before for job in pool.jobs()))


def _sleep_scenarios(sleep_mode: str) -> tuple[Scenario, ...]:
    def boot_and_sleep(pool: PoolClient, machine: str) -> None:
        boot_and_shut_down(pool, machine)
        wait_until_asleep(pool, machine)

    scenario = partial(
        Scenario,
        variant=sleep_mode,
        wait_for_end=wait_until_asleep,
        slot={"driver": "redfish", "power": {"sleep": sleep_mode}},
        machine={"suspends": True, "restarts_kubelet": sleep_mode == "restart"},
        virtual_only=True,
    )
    # Without `keepFor`, the suspend would race the restarted kubelet, and the end state would depend on the timing.
    group = {"manualPowerOn": {"keepFor": "1m"}} if sleep_mode == "restart" else {}
    return (
        scenario(wake_and_sleep, before=boot_and_sleep),
        scenario(unexpected_sleep, before=boot),
        scenario(manual_wake, before=boot_and_sleep, group=group),
    )


DRIVER_SCENARIOS: Final = (Scenario(redfish_power_cycle, slot={"driver": "redfish"}, virtual_only=True),)
SLEEP_SCENARIOS: Final = (*_sleep_scenarios("restart"), *_sleep_scenarios("keepNode"))
