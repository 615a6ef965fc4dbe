"""Scenarios in which a power cut sheds the machine, and its claim is restored afterwards."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UPS_SPEC

from harness.scenarios.lifecycle import Scenario, wait_until_off
from homelab_api.v2alpha1 import Call, Group, UpsState

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def power_cut_and_return(pool: VirtualPool, machine: str) -> None:
    """A manual claim is shed after the time on battery, and is restored when power is back."""
    pool.ups.report(BATTERY)
    wait_until_off(pool, machine)
    pool.ups.report(MAINS)


def power_cut_with_pending_claim(pool: VirtualPool, machine: str) -> None:
    """A claim waits on battery, is shed before its startup, and is restored when power is back."""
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


def _claim_manually(pool: VirtualPool, machine: str) -> None:
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


def _wait_until_restored(pool: VirtualPool, machine: str) -> None:
    _wait_for_state(pool, UpsState.MAINS)
    pool.until("ready again", lambda: any(pool.phase(claim) == "ready" for claim in pool.claims()))
    pool.until("no record", lambda: ShedClaim.annotation not in pool.slot(machine).metadata.annotations)


_COMMON: Final = {"group": {"ups": UPS_SPEC}, "wait_for_end": _wait_until_restored, "virtual_only": True}
UPS_SCENARIOS: Final = (
    Scenario(power_cut_and_return, before=_claim_manually, **_COMMON),
    # The finished claim keeps the time that it had left and its last wait, which depend on when the operator ran.
    Scenario(power_cut_with_pending_claim, benign=(r"claim \S+claim1 .*(paused-timers|Waiting).*",), **_COMMON),
)
