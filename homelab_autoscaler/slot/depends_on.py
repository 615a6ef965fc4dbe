"""The graph of `spec.dependsOn`. A *dependent* lists its *hosts* there. `lifecycle/rules/hosts.py` has the rules."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.slot.record import RecordWithDefaults, Text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.v2alpha1 import Node

INDEX_HOST: Final = "host"
"""Index of slots by the `<namespace>/<slot>` of each of their hosts."""
HOST_UNAVAILABLE: Final = "HostUnavailable"


@dataclass(frozen=True)
class HostRecord(RecordWithDefaults):
    """Keeps the protection of a running host after the slots that depend on it are deleted. Remove it to end that."""

    annotation = f"{names.GROUP}/host-record"
    operator_only = True

    dependents: tuple[Text, ...] = ()
    """The slots that list this slot in `spec.dependsOn`, or did until their deletion."""
    running: tuple[Text, ...] = ()
    """The dependents that are on, starting or stopping. A deleted slot keeps its last known state."""


def hosts_of_slot(slot: Node) -> Iterable[str]:
    """Return a slot's `INDEX_HOST` keys."""
    return (f"{slot.namespace}/{name}" for name in slot.spec.depends_on if name != slot.name)


def find_dependents(host: Node, slots: Iterable[Node]) -> tuple[str, ...]:
    """Return the sorted names of those slots that depend on the host directly."""
    return tuple(sorted(slot.name for slot in slots if f"{host.namespace}/{host.name}" in hosts_of_slot(slot)))


def paths_to_hosts(slot: Node, get_slot: Callable[[str], Node | None]) -> dict[str, str]:
    """Map each direct or indirect host's name to a path such as "a -> b -> c". A slot in a cycle is its own host."""
    paths, queue = dict[str, str](), [(slot, slot.name)]
    while queue:
        dependent, path = queue.pop(0)
        for name in dependent.spec.depends_on:
            if name not in paths:
                paths[name] = f"{path} -> {name}"
                if name != slot.name and (host := get_slot(name)) is not None:
                    queue.append((host, paths[name]))
    return paths


def describe_cycle(slot: Node, get_slot: Callable[[str], Node | None]) -> str:
    """Return the problem and its fix if the slot depends on itself, otherwise ""."""
    path = paths_to_hosts(slot, get_slot).get(slot.name)
    return f"the slot depends on itself ({path}). Remove one of these dependencies" if path else ""


def reported_host_problem(slot: Node) -> str:
    """Return why a host of the slot cannot be used according to the slot's status, or ""."""
    waiting = find_condition(slot.status.conditions, SlotCondition.WAITING) if slot.spec.depends_on else None
    return waiting.message if waiting is not None and waiting.reason == HOST_UNAVAILABLE else ""
