"""Converts claims. In format 1, a claim was the request itself. In format 2, it serves the slot's requests."""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.from_1.records import PREFIX
from homelab_autoscaler.formats.stored import annotations_of, with_annotations

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

INIT_REQUESTER: Final = "homelab-autoscaler init"
"""The `spec.requestedBy` of the Manual claim that kept a machine on until its power test passed."""
_REQUEST_ID: Final = f"{PREFIX}request-id"
_HANDOVER_FROM: Final = f"{PREFIX}handover-from"
FORCE_DRAIN: Final = f"{PREFIX}force-drain"
_REMOVED_KEYS: Final = (
    _REQUEST_ID,
    _HANDOVER_FROM,
    FORCE_DRAIN,
    f"{PREFIX}pool-claim",
    f"{PREFIX}restored-after-test",
    "5spot.finos.org/outside-window",
)


def call_of(claim: JsonObject) -> str:
    """Return the source of the claim."""
    return str(claim["spec"].get("request", {}).get("call"))


def is_deleted(claim: JsonObject) -> bool:
    """Return whether the claim is being deleted."""
    return "deletionTimestamp" in claim["metadata"]


def is_live(claim: JsonObject) -> bool:
    """Return whether the claim requests its machine."""
    return not is_deleted(claim) and claim.get("status", {}).get("phase") not in {"completed", "failed"}


def is_in_format_1(claim: JsonObject) -> bool:
    """Return whether the operator or the CLI of version 0.4.0 has created the claim."""
    return _REQUEST_ID in annotations_of(claim)


def awaits_power_test(claim: JsonObject) -> bool:
    """Return whether the claim only keeps its machine on until a power test passes."""
    spec = claim["spec"]
    return call_of(claim) == "Manual" and spec.get("requestedBy") == INIT_REQUESTER and "expiresAt" not in spec


def is_from_user(claim: JsonObject) -> bool:
    """Return whether the claim is a user's request to keep the machine on."""
    return call_of(claim) == "Manual" and not awaits_power_test(claim)


def convert_claim(claim: JsonObject) -> JsonObject:
    """Return the claim in format 2.

    A user's claim gets no `create-id`, so it counts as applied with kubectl, and its expiry can still be changed.
    A command that runs during the upgrade keeps its machine on in that way.
    """
    old, changes = annotations_of(claim), dict.fromkeys(_REMOVED_KEYS, None)
    renamed = {
        f"{PREFIX}create-id": None if is_from_user(claim) else old.get(_REQUEST_ID),
        f"{PREFIX}replaces": old.get(_HANDOVER_FROM),
    }
    claim = with_annotations(claim, changes | {key: text for key, text in renamed.items() if text})
    if call_of(claim) == "Manual":
        return claim
    # The CRD now rejects this field. Such a request ends at a time that follows from the boot.
    return claim | {"spec": {key: value for key, value in claim["spec"].items() if key != "expiresAt"}}
