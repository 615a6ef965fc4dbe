"""Decides which of two active claims on one slot stays. See `create.py` for the protocol."""

from typing import TYPE_CHECKING, Literal

from homelab_autoscaler.claim.sources import FROM_USERS, source_of
from homelab_autoscaler.claim.transitions import is_deleted_by_user

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim


def is_replaced_by(other: NodeClaim, ours: NodeClaim) -> bool:
    """Return whether `ours` takes back the shutdown of `other`. After a user's deletion, only a user may do that."""
    return ours.replaced_uid == other.uid and (source_of(ours) in FROM_USERS or not is_deleted_by_user(other))


def which_is_newer(ours: NodeClaim, other: NodeClaim) -> Literal["ours", "other"]:
    """Return which of two active claims was created later. Competing creators get consistent answers.

    Creation timestamps have a resolution of one second, so ties are broken by resourceVersion. `ours` still has the
    version of its creation. A lower version on `other` proves that it is older. A higher version proves nothing if
    `other` was modified after its creation, so a modified `other` counts as the older claim.
    """
    ours_created, other_created = ours.metadata.creation_timestamp, other.metadata.creation_timestamp
    if ours_created is not None and other_created is not None and ours_created != other_created:
        return "ours" if ours_created > other_created else "other"
    other_has_status = other.status.phase is not None or bool(other.status.attempt)
    other_is_unmodified = not (other_has_status or other.committed or other.deleting)
    try:
        other_is_later = int(other.metadata.resource_version) > int(ours.metadata.resource_version)
    except ValueError:  # Kubernetes does not guarantee that a resourceVersion is a number.
        other_is_later = other.uid > ours.uid
    return "other" if other_is_unmodified and other_is_later else "ours"
