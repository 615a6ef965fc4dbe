"""Reclaim requests: node annotations with which a machine's owner takes it back immediately.

This module also reads the return grace period, which follows a reclaim.

A request is identified by its timestamp and the node's UID. The timestamp is only compared for equality, as a string,
because the machine's clock may be wrong by years. A request is pending until the operator removes it from the node.

The annotations are compatible with https://github.com/finos/5-spot. See docs/design/reclaim.md.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import MAX_SCALAR_LENGTH
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim

_TRUE: Final = "true"
MAX_REASON_LENGTH: Final = 1024
"""Longer reasons are truncated to this many characters."""


@dataclass(frozen=True, slots=True)
class ReclaimRequest:
    """A reclaim request read from a node's annotations.

    Attributes:
        node: The node's name.
        node_uid: The node's UID.
        requested_at: The request's timestamp, unparsed.
        reason: The stated reason, made safe to print.
        manual: A user made the request, not the agent.
    """

    node: str
    node_uid: str
    requested_at: str
    reason: str
    manual: bool = False

    @property
    def has_timestamp(self) -> bool:
        """Whether the request has a valid timestamp, which distinguishes it from later requests."""
        return _is_timestamp(self.requested_at)

    @property
    def identity(self) -> str:
        """A key that identifies this request."""
        return f"{self.node_uid}/{self.requested_at}"


def read_reclaim_request(node: CoreNode | None) -> ReclaimRequest | None:
    """Return the node's reclaim request, or None. Only the exact value `true` counts as a request."""
    if node is None or node.metadata.annotations.get(names.ANNOTATION_RECLAIM_REQUESTED) != _TRUE:
        return None
    node_annotations = node.metadata.annotations
    reason = sanitize_message(node_annotations.get(names.ANNOTATION_RECLAIM_REASON, "").strip(), MAX_REASON_LENGTH)
    return ReclaimRequest(
        node.name,
        node.uid,
        node_annotations.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, ""),
        reason or "no reason given",
        manual=node_annotations.get(names.ANNOTATION_RECLAIM_BY_HAND) == _TRUE,
    )


def is_reclaimable(slot: Node, schedules: Iterable[ScheduledMachine]) -> bool:
    """Return whether the slot or one of its ScheduledMachines enables reclaim by setting `killIfCommands`."""
    if slot.spec.probe is not None:
        return False  # The reclaim agent runs only on nodes.
    return bool(slot.spec.kill_if_commands) or any(schedule.spec.kill_if_commands for schedule in schedules)


def pending_reclaim_request(
    node: CoreNode | None, slot: Node, schedules: Iterable[ScheduledMachine]
) -> ReclaimRequest | None:
    """Return the node's reclaim request if the slot is reclaimable, or None."""
    request = read_reclaim_request(node)
    return request if request is not None and is_reclaimable(slot, schedules) else None


def recorded_request(reclaim: NodeReclaim) -> ReclaimRequest:
    """Return the latest request that a NodeReclaim carries out. Its `requested_at` is "" if it has had none."""
    requested_at = reclaim.metadata.annotations.get(names.ANNOTATION_RECLAIM_REQUESTED_AT, "")
    return ReclaimRequest(reclaim.status.node_name, reclaim.spec.node_uid, requested_at, reclaim.spec.reason)


def return_grace_end(slot: Node) -> datetime | None:
    """Return the end of the machine's last return grace period, which may be in the past, or None."""
    return annotation_values.read_time(slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL))


def is_created_before_return_grace_end(claim: NodeClaim, slot: Node) -> bool:
    """Return whether the claim was created before the grace period of the machine's last return ended.

    This includes a claim that was created before the grace period began. The slot stores only the end time.
    """
    until = return_grace_end(slot)
    created = claim.metadata.creation_timestamp
    return until is not None and created is not None and created <= until


def _is_timestamp(text: str) -> bool:
    """Return whether the text is a timestamp with a time zone. Any year is accepted."""
    if not text or len(text) > MAX_SCALAR_LENGTH:
        return False
    try:
        return datetime.fromisoformat(text).tzinfo is not None
    except ValueError:
        return False
