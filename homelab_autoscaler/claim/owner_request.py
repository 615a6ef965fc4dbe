"""What a machine's owner asks by annotations of its node: to have the machine back at once.

A request is known by the node's uid and the instant that it states, compared as text: the machine's clock may be wrong
by years. What was handled last stands on the slot, so that a repeat is recognised, whoever leads.
Source: finos/5-spot, emergency reclaim, "Node annotations".
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import readable
from homelab_autoscaler.claim import annotated

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node, NodeClaim

_ASKED: Final = "true"
_LONGEST_INSTANT: Final = 64
REASON_LIMIT: Final = 1024
"""Characters of a reason that are kept."""


@dataclass(frozen=True, slots=True)
class OwnerRequest:
    """One request.

    Attributes:
        node: name of the node.
        node_uid: its identity.
        requested_at: the instant that was stated, as text.
        reason: why, printable.
        by_hand: a person asks, and no agent.
    """

    node: str
    node_uid: str
    requested_at: str
    reason: str
    by_hand: bool = False

    @property
    def dated(self) -> bool:
        """Whether the request can be told from the next one: it states an instant."""
        return _is_instant(self.requested_at)

    @property
    def identity(self) -> str:
        """What tells this request from others, in one word."""
        return f"{self.node_uid}/{self.requested_at}"


@dataclass(frozen=True, slots=True)
class HandledRequest:
    """The last request of a slot's machine that was carried out.

    Attributes:
        node_uid: of the node that asked.
        requested_at: as it said.
        reclaim_uid: of the NodeReclaim by which it was done.
        lent: a window took the machine over; nobody had given it back.
    """

    node_uid: str
    requested_at: str
    reclaim_uid: str
    lent: bool = False

    def text(self) -> str:
        """As it stands on the slot."""
        told = {"nodeUid": self.node_uid, "requestedAt": self.requested_at, "reclaimUid": self.reclaim_uid}
        return json.dumps({**told, **({"lent": True} if self.lent else {})}, separators=(",", ":"))


def request_of(node: CoreNode | None) -> OwnerRequest | None:
    """The request on a node; None without one. Anything but the literal `true` is none."""
    if node is None or node.metadata.annotations.get(names.ANNOTATION_RECLAIM_REQUESTED) != _ASKED:
        return None
    marks = node.metadata.annotations
    reason = readable(marks.get(names.ANNOTATION_RECLAIM_REASON, "").strip(), REASON_LIMIT)
    return OwnerRequest(
        node.name,
        node.uid,
        marks.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, ""),
        reason or "no reason given",
        by_hand=marks.get(names.ANNOTATION_RECLAIM_BY_HAND) == _ASKED,
    )


def last_handled(slot: Node) -> HandledRequest | None:
    """What stands on the slot; None without anything that can be read."""
    text = slot.metadata.annotations.get(names.ANNOTATION_LAST_RECLAIM)
    try:
        found = annotated.parse_json(text or "null")
    except ValueError:
        return None
    if not isinstance(found, dict):
        return None
    node_uid, requested_at, reclaim_uid = (str(found.get(key, "")) for key in ("nodeUid", "requestedAt", "reclaimUid"))
    return HandledRequest(node_uid, requested_at, reclaim_uid, lent=found.get("lent") is True)


def repeated(request: OwnerRequest, slot: Node) -> bool:
    """Whether this very request was carried out before."""
    last = last_handled(slot)
    return last is not None and (last.node_uid, last.requested_at) == (request.node_uid, request.requested_at)


def has_owner(slot: Node, machines: Iterable[ScheduledMachine]) -> bool:
    """Whether somebody works at the machine, who may take it back: slot or schedule name commands of theirs."""
    return bool(slot.spec.kill_if_commands) or any(entry.spec.kill_if_commands for entry in machines)


def waiting(node: CoreNode | None, slot: Node, machines: Iterable[ScheduledMachine]) -> OwnerRequest | None:
    """What the machine's owner asks for on its node and has not got yet; None without such a request."""
    found = request_of(node)
    return found if found is not None and has_owner(slot, machines) and not repeated(found, slot) else None


def return_until(slot: Node) -> datetime | None:
    """Until when the last return of the slot's machine counts as recent; None if it was never returned."""
    return annotated.instant(slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL))


def asked_in_return(claim: NodeClaim, slot: Node) -> bool:
    """Whether the claim asks for a machine that its owner gave back a moment before."""
    until = return_until(slot)
    created = claim.metadata.creation_timestamp
    return until is not None and created is not None and created <= until


def _is_instant(text: str) -> bool:
    """RFC 3339, in whatever year."""
    if not text or len(text) > _LONGEST_INSTANT:
        return False
    try:
        return datetime.fromisoformat(text).tzinfo is not None
    except ValueError:
        return False
