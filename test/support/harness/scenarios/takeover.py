"""Scenarios in which the controller of homecluster-dev/homelab-autoscaler stops while its machine is on."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from upstream.homelab_state import CLAIM_FINALIZER, LEASE, PreviousController, hold_lease

from harness.scenarios.lifecycle import Scenario
from homelab_api.core import Lease

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def takeover(pool: VirtualPool, machine: str) -> None:
    """The machine keeps running with a ready claim, and is powered off only when that claim is deleted."""
    pool.client.delete(Lease, LEASE, "default")
    pool.until("the slot is taken over", lambda: pool.slot(machine).status.display_status is not None)
    pool.until("one claim is ready", lambda: [(c.phase, c.committed) for c in pool.claims()] == [("ready", True)])
    pool.settle()
    (claim,) = pool.claims()
    assert CLAIM_FINALIZER not in claim.metadata.finalizers
    assert not pool.jobs()
    pool.delete_claim(claim)


def _run_previous_controller(pool: VirtualPool, machine: str, phase: str, *, deleting: bool = False) -> None:
    hold_lease(pool.client, pool.now(), seconds=3600)
    previous = PreviousController(pool.client, pool.namespace, machine)
    previous.observe("draining" if deleting else phase)
    pool.send_manual_command("on")
    pool.until("the node is Ready", lambda: pool.is_node_ready(f"node-{machine}"))
    previous.mark_node(cordon=deleting or phase == "booting")
    previous.claim(phase, deleting=deleting)


TAKEOVER_SCENARIOS: Final = tuple(
    Scenario(takeover, before=before, variant=variant, virtual_only=True)
    for variant, before in {
        "ready": partial(_run_previous_controller, phase="ready"),
        "booting": partial(_run_previous_controller, phase="booting"),
        "draining": partial(_run_previous_controller, phase="ready", deleting=True),
    }.items()
)
