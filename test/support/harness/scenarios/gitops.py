"""Scenarios in which a GitOps tool prunes or replaces a slot and its pool."""

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from harness import gitops
from harness.scenarios.lifecycle import Scenario, wait_until_ready
from harness.scenarios.requests import wait_for_ready_claim
from homelab_api.core import ConfigMap
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions import freezes, modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def frozen_pool_is_pruned(pool: VirtualPool, machine: str) -> None:
    """A frozen pool and its slot are pruned and created again. The mode *on* boots the machine after the freeze."""
    user, until = Actor(pool.client, pool.clock, "alice"), pool.now().replace(microsecond=0) + timedelta(minutes=10)
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    pool.settle()
    objects = (pool.slot(machine), pool.client.get(Group, "pool", pool.namespace))
    freezes.freeze(user, objects[1], until)
    pool.pass_time(30)
    modes.set_on(user, objects[0], None)
    for obj in objects:
        gitops.prune(pool.client, obj)
    pool.until("both are gone", lambda: all(gitops.is_gone(pool.client, obj) for obj in objects))
    for obj in objects:
        gitops.create(pool.client, obj)
    pool.until("the machine has power", lambda: pool.power(machine) != "off")
    assert pool.now() >= until
    wait_for_ready_claim(pool)


def kept_off_slot_is_replaced(pool: VirtualPool, machine: str) -> None:
    """The mode *off* is restored after `kubectl replace`, and its ConfigMap is deleted after `auto`."""
    user = Actor(pool.client, pool.clock, "alice")
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")
    modes.set_off(user, pool.slot(machine), None)
    pool.pass_time(30)
    gitops.replace(pool.client, pool.slot(machine))
    pool.until("the slot is restored", lambda: is_restored(pool.slot(machine)))
    assert StoredRequests.read(pool.slot(machine)).off
    modes.set_auto(user, pool.slot(machine))
    pool.until("nothing is saved", lambda: not pool.client.list(ConfigMap, pool.namespace).items)


_scenario = partial(Scenario, virtual_only=True)
GITOPS_SCENARIOS: Final = (
    _scenario(frozen_pool_is_pruned, wait_for_end=wait_until_ready),
    _scenario(kept_off_slot_is_replaced),
)
