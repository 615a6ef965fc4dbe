"""Follows `spec.dependsOn` in both directions. Each machine is named once, even in a cycle."""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import DisplayStatus
from homelab_autoscaler.slot.depends_on import paths_to_hosts
from homelab_autoscaler.views.slot_summary import describe_machine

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


def describe_awaited_hosts(slot: Node, get_slot: Callable[[str], Node | None]) -> Iterator[str]:
    """Yield a sentence for each direct or indirect host that is not ready."""
    for name in paths_to_hosts(slot, get_slot):
        if name != slot.name and (host := get_slot(name)) and host.status.display_status is not DisplayStatus.ON:
            yield f"{describe_machine(host)}."
