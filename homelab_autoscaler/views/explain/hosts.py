"""Follows `spec.dependsOn` in both directions. Each machine is named once, even in a cycle."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import DisplayStatus, SlotCondition
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def active_dependents(host: SlotSnapshot) -> list[SlotSnapshot]:
    """Return the machines that are on or claimed and depend on the host, directly or through each other."""
    chain = [host]
    for current in chain:
        seen = {entry.key for entry in chain}
        unseen = [other for other in current.dependents if other.key not in seen]
        chain.extend(other for other in unseen if other.is_running or other.owning_claim)
    return chain[1:]


def describe_machine(slot: Node) -> str:
    """Return a sentence with the machine's reported status, and what it waits for."""
    waiting = find_condition(slot.status.conditions, SlotCondition.WAITING)
    detail = f": {waiting.message}" if waiting else ""
    return sentence(f"Machine {slot.name} is {slot.status.display_status or 'not reconciled yet'}{detail}")


def describe_awaited_hosts(slot: Node, get_slot: Callable[[str], Node | None]) -> Iterator[str]:
    """Yield a sentence for each direct or indirect host that is not ready."""
    for name in paths_to_hosts(slot, get_slot):
        if name != slot.name and (host := get_slot(name)) and host.status.display_status is not DisplayStatus.READY:
            yield describe_machine(host)
