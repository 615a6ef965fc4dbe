"""Scenarios in which a power cut sheds the machine, and its stored request boots it afterwards."""

from typing import TYPE_CHECKING, Final

from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UPS_SPEC

from harness.scenarios.lifecycle import Scenario, wait_until_off, wait_until_ready
from harness.scenarios.requests import user_claims, wait_for_ready_claim
from homelab_api.v2alpha1 import Call, Group, UpsState

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def power_cut_and_return(pool: VirtualPool, machine: str) -> None:
    """The machine is shed after the time on battery, and boots when power is back."""
    pool.ups.report(BATTERY)
    wait_until_off(pool, machine)
    pool.ups.report(MAINS)


def power_cut_with_pending_claim(pool: VirtualPool, machine: str) -> None:
    """A claim waits on battery, is shed before its startup, and gets a successor when power is back."""
    pool.ups.report(BATTERY)
    _wait_for_state(pool, UpsState.ON_BATTERY)
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.pass_time(20)
    pool.ups.report(LOW_BATTERY)
    pool.until("the claim is shed", lambda: pool.phase(claim) == "completed")
    pool.ups.report(MAINS)


def _wait_for_state(pool: VirtualPool, state: UpsState) -> None:
    def has_state() -> bool:
        status = pool.client.get(Group, "pool", pool.namespace).status.ups
        return status is not None and status.state is state

    pool.until(f"the pool is {state}", has_state)


def _adopt(pool: VirtualPool, machine: str) -> None:
    pool.send_manual_command("on")
    wait_until_ready(pool, machine)


def _wait_until_restored(pool: VirtualPool, machine: str) -> None:
    _wait_for_state(pool, UpsState.MAINS)
    wait_for_ready_claim(pool)
    wait_until_ready(pool, machine)


_COMMON: Final = {"group": {"ups": UPS_SPEC}, "wait_for_end": _wait_until_restored, "virtual_only": True}
UPS_SCENARIOS: Final = (
    Scenario(power_cut_and_return, before=user_claims, **_COMMON),
    Scenario(
        power_cut_and_return,
        before=_adopt,
        variant="adopted",
        **_COMMON | {"group": {"ups": UPS_SPEC, "adoptRunningMachines": True}},
    ),
    # The finished claim keeps the time that it had left and its last wait, which depend on when the operator ran.
    Scenario(power_cut_with_pending_claim, benign=(r"claim \S+claim1 .*(paused-timers|Waiting).*",), **_COMMON),
)
