"""Scenarios for a machine that is not a node, and for a node that depends on such a machine."""

from __future__ import annotations

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK

from harness.scenarios.lifecycle import Scenario, shutdown
from homelab_api.v2alpha1 import Call

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def standalone_claim_cycle(pool: VirtualPool, machine: str) -> None:
    """A claim powers a standalone machine on, and its deletion powers the machine off."""
    _claim(pool, machine)
    shutdown(pool, machine)


def probe_fails_during_boot(pool: VirtualPool, machine: str) -> None:
    """The boot times out. The machine is powered off only after its probe has been repaired."""
    pool.prober.silent.add(machine)
    claim = pool.create_claim(machine, Call.MANUAL, pool.now() + timedelta(hours=1))
    pool.until("the timeout", lambda: pool.phase(claim) == "failed")
    _repair_probe(pool, machine)


def probe_fails_at_release(pool: VirtualPool, machine: str) -> None:
    """The claim ends without a shutdown. The machine is powered off only after its probe has been repaired."""
    pool.prober.silent.add(machine)
    pool.until("the probe fails", lambda: not pool.slot(machine).status.probe.state.is_up)
    shutdown(pool, machine)
    _repair_probe(pool, machine)


def _repair_probe(pool: VirtualPool, machine: str) -> None:
    pool.pass_time(30)
    assert pool.power(machine) == "up"
    pool.prober.silent.clear()
    pool.until("the power-off", lambda: pool.power(machine) == "off")


def wake_only(pool: VirtualPool, machine: str) -> None:
    """A machine without a shutdown stays on after its claim, until it powers itself off."""
    standalone_claim_cycle(pool, machine)
    pool.pass_time(30)
    assert pool.power(machine) == "up"
    pool.send_manual_command("off")
    pool.until("the probe fails", lambda: not pool.slot(machine).status.probe.state.is_up)


def _claim(pool: VirtualPool, machine: str) -> None:
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


_STANDALONE: Final = {"standalone": True, "activityCheck": ACTIVITY_CHECK}
_ON_DEMAND: Final = {"wakeOnDemand": {"idleTimeout": "1m"}}
_scenario = partial(Scenario, slot=_STANDALONE, group=_ON_DEMAND, virtual_only=True)
STANDALONE_SCENARIOS: Final = (
    _scenario(standalone_claim_cycle),
    _scenario(probe_fails_during_boot),
    _scenario(probe_fails_at_release, before=_claim),
    _scenario(wake_only, slot={"standalone": True, "shutdownPodSpec": None}),
)
