"""Converts claims. In format 1, a claim was the request itself. In format 2, it serves the slot's requests."""

from datetime import datetime
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.formats.from_1.records import PREFIX
from homelab_autoscaler.formats.stored import annotations_of, with_annotations

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

INIT_REQUESTER: Final = "homelab-autoscaler init"
"""The `spec.requestedBy` of the Manual claim that kept a machine on until its power test passed."""
_REQUEST_ID: Final = f"{PREFIX}request-id"
_HANDOVER_FROM: Final = f"{PREFIX}handover-from"
_OUTSIDE_WINDOW: Final = "5spot.finos.org/outside-window"
FORCE_DRAIN: Final = f"{PREFIX}force-drain"
_REMOVED_KEYS: Final = (
    _REQUEST_ID,
    _HANDOVER_FROM,
    FORCE_DRAIN,
    f"{PREFIX}pool-claim",
    f"{PREFIX}restored-after-test",
    _OUTSIDE_WINDOW,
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


def end_reason(claim: JsonObject) -> str:
    """Return why a deleted claim was released."""
    return annotations_of(claim).get(f"{PREFIX}end-reason", "DeletedByHand")


def skips_window(claim: JsonObject) -> bool:
    """Return whether a user or Cluster Autoscaler has released the claim, so that its schedule skips the window."""
    was_ready_for_window = call_of(claim) == "Schedule" and "readyAt" in claim.get("status", {})
    is_scaled_down = was_ready_for_window and end_reason(claim) in {"NodeDeleted", "CancelledByDecrease"}
    return is_deleted(claim) and (is_scaled_down or end_reason(claim) in {"DeletedByHand", "Abandoned"})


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


def earliest(*times: str | None) -> str | None:
    """Return the earliest of the times that are set, or None."""
    return min(filter(None, times), key=datetime.fromisoformat, default=None)


def end_of(claim: JsonObject, window_end: str | None) -> str | None:
    """Return when a user's claim ends. In format 1, a closing window ended it too, unless it was exempt."""
    is_exempt = annotations_of(claim).get(_OUTSIDE_WINDOW) == "true" or not is_in_format_1(claim)
    return earliest(claim["spec"].get("expiresAt"), None if is_exempt else window_end)


def convert_claim(claim: JsonObject, window_end: str | None) -> JsonObject:
    """Return the claim in format 2.

    A user's claim gets no `create-id`, so it counts as applied with kubectl, and its expiry can still be changed.
    A command that runs during the upgrade keeps its machine on in that way.
    """
    old, changes = annotations_of(claim), dict.fromkeys(_REMOVED_KEYS, None)
    renamed = {
        f"{PREFIX}create-id": None if is_from_user(claim) else old.get(_REQUEST_ID),
        f"{PREFIX}replaces": old.get(_HANDOVER_FROM),
    }
    # The CRD now allows an expiry only for a user's claim. The end of any other request follows from the boot.
    spec = {key: value for key, value in claim["spec"].items() if key != "expiresAt"}
    if is_from_user(claim) and (end := end_of(claim, window_end if is_live(claim) else None)):
        spec["expiresAt"] = end
    return with_annotations(claim, changes | {key: text for key, text in renamed.items() if text}) | {"spec": spec}
