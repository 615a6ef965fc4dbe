"""Machines that a packet wakes, and the nodes from which such a packet reaches them.

A wake packet is a broadcast: no router passes it on, and it does not leave the network of pods. So its Job runs in the
network of a node, and not of any node. Which ones are on the machines' network only a person can tell, by a label.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.power.order import Step

WAKE: Final = "wakeOnLan"
"""Field of the driver."""
INDEX_LAN: Final = "lan"
"""Index of corev1 nodes: the network that their wake packets reach."""
_ONLY: Final = "true"


def is_woken(slot: Node) -> bool:
    """Whether the slot's machine is switched on by a packet."""
    return declared_card(slot) is not None


def declared_card(slot: Node) -> str | None:
    """The MAC address that such a packet is for, in lower case with colons."""
    startup = slot.spec.power.startup if slot.spec.power else None
    wake = startup.wake_on_lan if startup else None
    return None if wake is None else str(wake.get("mac")).lower().replace("-", ":")


def lan_of_node(node: CoreNode) -> Iterable[str]:
    """Index key of a node; a machine of a pool has none, since no Job runs there."""
    labels = node.metadata.labels
    return (labels[names.LABEL_LAN],) if names.LABEL_LAN in labels and names.LABEL_GROUP not in labels else ()


def lan_of(steps: Iterable[Step]) -> str:
    """The network that the steps' packets have to reach; "" if there is none among them."""
    return next((step.settings.get("lan") or _ONLY for step in steps if step.driver == WAKE), "")


def requirement(lan: str, known: Iterable[str]) -> list[JsonObject]:
    """What a Job that sends packets asks of its node, beside what every Job asks.

    Args:
        lan: the machine's network.
        known: networks that nodes are labelled with. One that none is labelled with is looked for from any node.
    """
    return [{"key": names.LABEL_LAN, "operator": "In", "values": [lan]}] if lan in known else []
