"""Deterministic names, label values and provider IDs for claims and Jobs.

Because names are deterministic, a retried create finds the object from the first try instead of duplicating it.
"""

import hashlib
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node, NodeClaim

LABEL_VALUE_LIMIT: Final = 63
JOB_NAME_LIMIT: Final = 63
"""Kubernetes copies a Job's name into a label on its pods, so the limit for label values applies."""
_SUFFIX_LENGTH: Final = 8


def claim_name(slot_name: str, slot_uid: str, last_claim_uid: str) -> str:
    """Return the name of a slot's next claim: `<slot>-<8 hex digits>`.

    Two creators that saw the same last claim choose the same name, so the API server accepts only one of them. The hash
    includes the slot's UID, so a recreated slot does not reuse names.
    """
    digest = hashlib.sha256(f"{slot_uid}/{last_claim_uid}".encode()).hexdigest()
    return f"{slot_name}-{digest[:_SUFFIX_LENGTH]}"


def next_claim_name(slot: Node) -> str:
    """Return `claim_name` for the slot's current status."""
    last_claim = slot.status.last_claim
    return claim_name(slot.name, slot.uid, last_claim.uid if last_claim else "")


def is_next_name_free(slot: Node, claims: Iterable[NodeClaim]) -> bool:
    """Return whether the slot's finished claims are summarized, so that `ClaimFactory.create` need not wait."""
    name = next_claim_name(slot)
    return all(claim.name != name for claim in claims)


def truncate_name(text: str, uid: str, limit: int) -> str:
    """Return `text` if it fits in `limit` characters, or else a prefix, a dash and 8 hex digits of `uid`.

    The suffix keeps long names with a common prefix distinct. A truncated name ends in a letter or digit, as Kubernetes
    requires of names and label values.
    """
    if len(text) <= limit:
        return text
    digits = re.sub(r"[^0-9a-f]", "", uid.lower())[:_SUFFIX_LENGTH]
    if len(digits) < _SUFFIX_LENGTH:  # The UID is not a UUID.
        digits = hashlib.sha256(uid.encode()).hexdigest()[:_SUFFIX_LENGTH]
    return f"{text[: limit - _SUFFIX_LENGTH - 1].rstrip('-._')}-{digits}"


def label_value(name: str, uid: str) -> str:
    """Return an object's name, truncated to fit in a label value."""
    return truncate_name(name, uid, LABEL_VALUE_LIMIT)


def job_name(base: str, suffix: str, uid: str) -> str:
    """Return `<base>-<suffix>`, truncating `base` to fit. `uid` is the UID of the object named `base`."""
    return f"{truncate_name(base, uid, JOB_NAME_LIMIT - len(suffix) - 1)}-{suffix}"


def slot_labels(slot: Node) -> dict[str, str]:
    """Return the labels that identify an object's slot and pool. They are informational only."""
    group_label = {names.LABEL_GROUP: slot.group} if slot.group else {}
    return {**group_label, names.LABEL_NODE: label_value(slot.name, slot.uid)}


def claim_labels(slot: Node) -> dict[str, str]:
    """Return the labels of a new claim. Both group labels are set, so that a selector can use either one."""
    return slot_labels(slot) | ({names.LABEL_SHORT_GROUP: slot.group} if slot.group else {})


def claim_provider_id(claim: NodeClaim) -> str:
    """Return the claim's provider ID: `homelab://<namespace>/<slot>/<claim uid>`.

    Cluster Autoscaler identifies the machine by this ID until its Node has a `spec.providerID`. If the Node registers
    without one, the operator writes this value to it, so the ID does not change. The ID is unique across pools and
    never reused.
    """
    return f"{names.PROVIDER_ID_SCHEME}{claim.namespace}/{claim.slot_name}/{claim.uid}"


@dataclass(frozen=True, slots=True)
class ClaimProviderId:
    """The parts of a provider ID created by `claim_provider_id`."""

    namespace: str
    slot: str
    claim_uid: str


def parse_claim_provider_id(text: str) -> ClaimProviderId | None:
    """Parse an ID created by `claim_provider_id`. Return None for any other string."""
    if not text.startswith(names.PROVIDER_ID_SCHEME):
        return None
    parts = text.removeprefix(names.PROVIDER_ID_SCHEME).split("/")
    return ClaimProviderId(*parts) if len(parts) == 3 and all(parts) else None
