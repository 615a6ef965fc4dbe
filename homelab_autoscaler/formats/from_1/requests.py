"""Collects what users have requested, from a slot's spec, annotations and claims, in the record `requests`."""

from typing import TYPE_CHECKING, Final

from homelab_api.meta import parse_duration
from homelab_autoscaler.formats.from_1 import claims
from homelab_autoscaler.formats.from_1.records import (
    DEFAULT_BOOT_WINDOW,
    PREFIX,
    KeepOff,
    ManualRequest,
    PowerOnRecord,
    ShedClaim,
    StandingRequest,
    time_of,
    time_text,
    was_last_run_by_format_1,
    was_run_by_format_2,
)
from homelab_autoscaler.formats.from_1.schedules import is_closed, window_end
from homelab_autoscaler.formats.stored import annotations_of, read_record, record_text, without_empty

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.formats.stored import StoredMachine

_REQUESTS: Final = f"{PREFIX}requests"
_POWER_TEST: Final = f"{PREFIX}power-test"
_TEMPORARY_ENDS: Final = frozenset({"KeptOff", "UpsShed"})
"""A claim that is released for one of these reasons does not end an adoption or the wait for a power test."""


def request_changes(machine: StoredMachine, now: datetime) -> dict[str, str | None]:
    """Return the new values of the annotations `requests` and `power-test`."""
    slot, converted = machine.slot, {"paused": machine.slot["spec"].get("paused")}
    if not was_run_by_format_2(slot):
        converted |= _from_power_test(slot, now) | _from_shed_claim(machine) | _from_standing_request(machine)
        converted |= _from_claims(machine)
        converted = _with_keep_off(converted, machine, now)
    existing = read_record(slot, _REQUESTS)
    dropped_modes = {"on", "off"} if existing.keys() & {"on", "off"} else set()  # A user has set the mode since.
    record = {key: value for key, value in without_empty(converted).items() if key not in dropped_modes} | existing
    changes: dict[str, str | None] = {_POWER_TEST: None} if _has_old_power_test(slot) else {}
    return changes if record == existing else changes | {_REQUESTS: record_text(record)}


def _with_keep_off(record: JsonObject, machine: StoredMachine, now: datetime) -> JsonObject:
    """Add *off*, which overrules *on*. An ended one is kept too, because the clock may be ahead."""
    keep_off = KeepOff.read(machine.slot)
    if keep_off is None or ("on" in record and keep_off.until and keep_off.until <= now):
        return record
    # Format 2 stores a forced shutdown only as part of *off*. Any other continues as an ordinary one.
    is_forced = any(claims.FORCE_DRAIN in annotations_of(claim) and _is_stopping(claim) for claim in machine.claims)
    off = keep_off.stored() | {"forcedAt": time_text(now) if is_forced else None}
    return record | {"on": None, "off": without_empty(off)}


def _is_stopping(claim: JsonObject) -> bool:
    return claims.is_deleted(claim) and claim.get("status", {}).get("phase") != "completed"


def _from_claims(machine: StoredMachine) -> JsonObject:
    """Return the requests of the active claims, and of a failed claim that was to be renewed."""
    renewed = ManualRequest.read(machine.slot)
    record: JsonObject = {}
    for claim in sorted(machine.claims, key=lambda entry: entry["metadata"]["creationTimestamp"]):
        is_renewed = renewed is not None and renewed.claim_uid == claim["metadata"]["uid"] and _has_failed(claim)
        if is_renewed or (claims.is_live(claim) and claims.is_in_format_1(claim)):
            record |= _from_claim(machine, claim)
    return record


def _has_failed(claim: JsonObject) -> bool:
    status = claim.get("status", {})
    is_replaced = claims.awaits_power_test(claim) and status.get("reason") == "Superseded"
    has_ended = is_replaced or claims.is_deleted(claim) or status.get("reason") == "EmergencyReclaim"
    return status.get("phase") == "failed" and not has_ended


def _from_claim(machine: StoredMachine, claim: JsonObject) -> JsonObject:
    spec, key = claim["spec"], _claim_key(machine, claim)
    if claims.is_from_user(claim):
        until = claims.end_of(claim, window_end(machine))
        on = without_empty({"until": until, "by": spec.get("requestedBy"), "applied": key})
        return {"on": on, "claim": key, "claimExpiresAt": until if claims.is_live(claim) else spec.get("expiresAt")}
    if claims.awaits_power_test(claim):
        return {"untested": True, "claim": key}
    if claims.call_of(claim) == "Adopt":
        return {"adopted": True, "claim": key}
    if claims.call_of(claim) == "ManualPowerOn" and _was_extended(machine, claim):
        return {"on": without_empty({"until": spec.get("expiresAt")}), "claim": key}
    return {}


def _was_extended(machine: StoredMachine, claim: JsonObject) -> bool:
    """Return whether the claim of a manual power-on lasts longer than the pool's `keepFor` would keep the machine."""
    record, expires_at = PowerOnRecord.read(machine.slot), time_of(claim["spec"].get("expiresAt"))
    keep_for = parse_duration(machine.group.get("spec", {}).get("manualPowerOn", {}).get("keepFor", "0s"))
    return expires_at is None or record is None or record.since is None or expires_at > record.since + keep_for


def _from_standing_request(machine: StoredMachine) -> JsonObject:
    record = StandingRequest.read(machine.slot)
    claim = next((entry for entry in machine.claims if record and entry["metadata"]["uid"] == record.claim_uid), None)
    if record is None or claim is None:
        return {}
    request = {"untested" if record.untested else "adopted": True}
    if not claims.is_deleted(claim):
        return {**request, "claim": _claim_key(machine, claim)}
    return request if claims.end_reason(claim) in _TEMPORARY_ENDS else {}


def _from_shed_claim(machine: StoredMachine) -> JsonObject:
    shed = ShedClaim.read(machine.slot)
    if shed is None:
        return {}
    if shed.call == "Adopt":
        return {"adopted": True}
    if shed.requested_by == claims.INIT_REQUESTER and shed.expires_at is None:
        return {"untested": True}
    if is_closed(machine) and not shed.outside_window:
        return {}
    until = claims.earliest(time_text(shed.expires_at), None if shed.outside_window else window_end(machine))
    return {"on": without_empty({"until": until, "by": shed.requested_by})}


def _from_power_test(slot: JsonObject, now: datetime) -> JsonObject:
    """Return the request that was to be restored after a running test, which ends with the conversion."""
    test = read_record(slot, _POWER_TEST)
    # The first two requests do not wake a machine, and the test's command can still overwrite `power-test`.
    boot = {"on": {"until": time_text(now + DEFAULT_BOOT_WINDOW), "by": "power test"}}
    if test.get("untested"):
        return boot | {"untested": True}
    if test.get("previousClaimSource") == "Adopt":
        return boot | {"adopted": True}
    return {"on": {}} if test.get("previousClaimSource") == "Manual" else {}


def _has_old_power_test(slot: JsonObject) -> bool:
    has_old_keys = bool(read_record(slot, _POWER_TEST).keys() & {"untested", "previousClaimSource"})
    return has_old_keys or was_last_run_by_format_1(slot)


def _claim_key(machine: StoredMachine, claim: JsonObject) -> str:
    return f"{machine.slot['metadata']['uid']}/{claim['metadata']['uid']}"
