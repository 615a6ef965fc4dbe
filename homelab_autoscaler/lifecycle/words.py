"""What is known of a machine's power, in the words that every text uses. For people: nothing decides by them.

`power` of the law is on or off, and off there means no more than "the node is not Ready". Texts say what is known:
a machine whose kubelet lives is on, whatever it says of itself; one whose kubelet is silent is off, hung or cut off,
and nobody can tell which; off is said of a machine that a shutdown Job has switched off. See docs/power-words.md.
"""

from __future__ import annotations

import re
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import readable
from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason, SlotCondition
from homelab_autoscaler.lifecycle.pulse import Pulse

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
    from homelab_autoscaler.lifecycle.scope import SlotScope

_LONGEST: Final = 256
"""Characters of a kubelet's message that are repeated."""
_MEASURES: Final = re.compile(r"(\d[\d.,:]*\s?(ns|us|µs|ms|s|m|h|d|%|[KMGT]i?B?)?)+")


class Known(StrEnum):
    """What is known of a machine, as one word."""

    ON = "on"
    """Its kubelet lives, and the node is Ready."""
    NOT_READY = "on, not ready"
    """On, not usable: its kubelet lives, and the node is not Ready."""
    SILENT = "silent"
    """Its kubelet does not speak: the machine is off, hung or cut off from the cluster."""
    OFF = "off"
    """Switched off by a shutdown Job, and silent since."""
    NO_NODE = "no node"
    """No node is registered, and nothing has proven that the machine is off."""
    UNKNOWN = "unknown"
    """The node is not Ready, and whether its kubelet lives is not known yet."""


REASONS: Final = {
    Known.ON: "On",
    Known.NOT_READY: "OnNotReady",
    Known.SILENT: "Silent",
    Known.OFF: "Off",
    Known.NO_NODE: "NoNode",
    Known.UNKNOWN: "Unknown",
}
"""The same words as reasons of conditions."""


def of_node(node: CoreNode | None, *, switched_off: bool) -> Known:
    """What a node alone says: of a silent one, and of one that is not there, no more than that.

    Args:
        node: as it was read.
        switched_off: a shutdown Job has put its machine to rest.
    """
    ready = node.condition("Ready") if node else None
    if ready is not None and ready.status in {"True", "False"}:
        return Known.ON if ready.status == "True" else Known.NOT_READY
    if switched_off:
        return Known.OFF
    if node is None:
        return Known.NO_NODE
    return Known.SILENT if ready is not None else Known.UNKNOWN


def speaks(node: CoreNode | None) -> bool:
    """Whether a kubelet speaks through its node, Ready or not: its machine is on."""
    return of_node(node, switched_off=False) in {Known.ON, Known.NOT_READY}


def known_of(scope: SlotScope) -> Known:
    """What is known of a slot's machine."""
    if scope.power is PowerState.ON:
        return Known.ON
    if scope.kubelet_speaks:
        return Known.NOT_READY
    found = of_node(scope.node, switched_off=_switched_off(scope))
    if found is Known.NOT_READY or (found is Known.UNKNOWN and scope.pulse is Pulse.SILENT):
        return Known.OFF if _switched_off(scope) else Known.SILENT
    return found


def of_scope(scope: SlotScope) -> str:
    """What is known of a slot's machine, as a sentence."""
    name, ready = scope.node_name, scope.node.condition("Ready") if scope.node else None
    match known_of(scope):
        case Known.ON:
            return f"node {name} is Ready"
        case Known.NOT_READY:
            return f"on, not usable: {not_ready(scope.node, detail=not _boots(scope))}"
        case Known.SILENT:
            said = f" ({readable(ready.reason, 128)})" if ready and ready.reason else ""
            return f"node {name} is silent{said}: its machine is off, hung or cut off"
        case Known.OFF:
            return f"a shutdown Job switched the machine off; node {name} is silent"
        case Known.NO_NODE:
            return f"no node {name} is registered"
        case Known.UNKNOWN:
            return f"node {name} is not Ready; whether its kubelet lives is not known yet"


def not_ready(node: CoreNode | None, *, detail: bool = True) -> str:
    """Why a living node is not Ready, in its kubelet's own words.

    Args:
        node: the node.
        detail: with the kubelet's message; not while a machine boots, when each new message would be a write.
    """
    ready = node.condition("Ready") if node else None
    if ready is None:
        return "its kubelet renews its Lease, and the node has no Ready condition"
    if ready.status == "Unknown":
        return "its kubelet renews its Lease, and no status of it arrives"
    reason = readable(ready.reason, 128) or "Ready is False"
    message = readable(ready.message, _LONGEST) if detail else ""
    return f"{reason}: {message}" if message else reason


def steady(text: str, before: str) -> str:
    """`before` if only measures differ ("last seen active 3m5s ago"): each of them would be a write."""
    return before if _MEASURES.sub("#", text) == _MEASURES.sub("#", before) else text


def unproven(ledger: ShutdownLedger) -> str:
    """Why nobody knows whether a machine is off whose shutdown Jobs failed; with how the last one did."""
    failed = "its shutdown Job found nobody" if ledger.nobody else "every shutdown Job failed"
    said = f" ({ledger.said})" if ledger.said else ""
    return f"{failed}{said}: whether the machine is off is not known"


def switched_off(slot: Node) -> bool:
    """Whether the slot's last claim ended with its machine switched off, as far as that was proven."""
    last = slot.status.last_claim
    doubt = any(
        entry.type == SlotCondition.POWER_UNKNOWN and entry.status == "True" for entry in slot.status.conditions
    )
    ended_so = last is not None and last.phase is ClaimPhase.COMPLETED and last.reason is not Reason.ABANDONED
    return ended_so and not doubt


def _switched_off(scope: SlotScope) -> bool:
    """Proven by a Job that is still there, or else by the claim that ended so."""
    owner = scope.owner
    if owner is not None and owner.wants_machine and not scope.proven_off:
        return False
    return scope.proven_off or (owner is None and switched_off(scope.slot))


def _boots(scope: SlotScope) -> bool:
    owner = scope.owner
    return owner is not None and owner.wants_machine and owner.phase is not ClaimPhase.READY
