"""Wakes a machine, or changes its mode to on, off or auto. The operator creates and releases the claims."""

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.conditions import sanitize_message
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import ClaimPhase, DisplayStatus, Node, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.freezes import frozen_pool_warning
from homelab_autoscaler.actions.lookup import (
    find_closed_schedule,
    find_pool,
    list_slot_schedules,
    unreconciled_slots_warning,
)
from homelab_autoscaler.actions.pool_modes import check_pool_may_set, pool_setting
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    DEPENDENCY,
    FROM_USERS,
    POWER_TEST,
    SCHEDULE,
    SCRIPT,
    SOURCES,
    WAKE,
    WAKE_ON_DEMAND,
)
from homelab_autoscaler.claim.stored_requests import current_requests
from homelab_autoscaler.formats.version import is_in_other_format
from homelab_autoscaler.lifecycle.observation.snapshot_readers import claims_of
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.lifecycle.status.display_status import describe_request
from homelab_autoscaler.lifecycle.status.silence import POWER_BUTTON_HINT
from homelab_autoscaler.power.result import USE_ANSWERS
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.power_cut import find_power_cut, why_claim_rejected
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.slot.requests import (
    ENDED_SCRIPTS,
    MAX_SCRIPTS,
    Auto,
    Mode,
    Off,
    On,
    StoredRequests,
    Wake,
    current_mode,
    why_kept_off,
)
from homelab_autoscaler.slot.unreadable import why_unreadable
from homelab_autoscaler.views.power_off import describe_power_off, is_silent, is_wake_only, why_stays_on
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

MAX_DURATION: Final = timedelta(days=366)
"""A later end is probably a typo. A mode can also have no end."""
_MAX_TRIES: Final = 2 * MAX_SCRIPTS
"""Each conflict means that another writer has succeeded."""


class Change(NamedTuple):
    """The slot after `change_requests`, and its record before and after."""

    slot: Node
    before: StoredRequests
    after: StoredRequests


def change_requests(actor: Actor, slot: Node, change: Callable[[Node, StoredRequests], StoredRequests]) -> Change:
    """Apply a function to the slot's stored requests. After a conflict, it is applied to the other writer's result.

    Raises:
        ActionError: The slot was replaced, kept changing, or is not in the format that this version writes.
        ApiError: A request failed.
    """
    for _ in range(_MAX_TRIES):
        current = actor.client.get(Node, slot.name, slot.namespace)
        if current.uid != slot.uid or current.deleting:
            raise ActionError(f'machine "{slot.name}" was deleted. Try again if it has been created again.')
        is_damaged = StoredRequests.is_damaged(current)
        if is_in_other_format(current):
            raise ActionError(f"{why_unreadable(current)}.")
        claims = claims_of(current, list_claims_for_slots(actor.client, slot.namespace, {slot.name}))
        before = current_requests(current, claims, actor.clock.now())
        after = change(current, before)
        if after == before and not is_damaged:
            return Change(current, before, after)
        # Store the active claim's UID, so that deleting the claim ends the new request.
        after = current_requests(current, claims, actor.clock.now(), after)
        stored = after.with_ended(StoredRequests.read(current), actor.clock.now())
        # A user's new mode is the fix for a damaged record.
        changes = stored.to_annotation() if is_damaged else stored.changes_to(current)
        with suppress(ConflictError):
            return Change(patch_metadata(actor.client, current, {"annotations": changes}), before, after)
    raise ActionError(f"the requests of {slot.name} keep changing. Try again.")


def set_on(actor: Actor, slot: Node, until: datetime | None, *, for_pool: bool = False) -> Outcome:
    """Keep the machine on until a time, or for None until its mode is changed. This replaces the earlier mode.

    Raises:
        ActionError: A reclaim, a kill switch or a power cut forbids a power-on.
        MachineSkippedError: The user has named only the pool (`for_pool`), and the mode is *off*.
    """

    def choose(current: Node, record: StoredRequests) -> On:
        on = On(until, actor.recorded_name)
        if not for_pool:
            return on
        check_pool_may_set(actor, current, record, Mode.ON)
        return pool_setting(record.on, on)

    return _set_on(actor, slot, choose)


def wake_until(actor: Actor, slot: Node, until: datetime) -> Outcome:
    """Keep the machine on at least until a time. Unlike `set_on`, this never replaces *off* or shortens *on*.

    Raises:
        ActionError: As for `set_on`, or the mode is *off*.
    """

    def longest(current: Node, record: StoredRequests) -> On:
        if obstacle := why_wake_refused(current, actor.clock.now()):
            raise ActionError(obstacle)
        return record.on if record.on and not record.on.is_over(until) else On(until, actor.recorded_name)

    return _set_on(actor, slot, longest)


def wake(actor: Actor, slot: Node) -> Outcome:
    """Request the machine until it responds, which has the effect of its power button. The mode does not change.

    Raises:
        ActionError: As for `wake_until`.
    """
    check_may_power_on(actor, slot)
    has_owner = is_reclaimable(slot, list_slot_schedules(actor.client, slot))
    now = actor.clock.now().replace(microsecond=0)

    def store(current: Node, record: StoredRequests) -> StoredRequests:
        if obstacle := why_wake_refused(current, actor.clock.now()):
            raise ActionError(obstacle)
        return with_retry(current, replace(record, wake=Wake(now, actor.recorded_name)))

    written = change_requests(actor, slot, store).slot
    outcome = Outcome(written=written)
    _warn_about_power_on(actor, outcome, written)
    if outcome.warnings:
        outcome.messages.append(f"the request to wake {slot.name} is stored, and expires after one boot window")
        return outcome
    mode, _ = current_mode(written, now)
    outcome.messages.append(f"{_describe_power_on(slot)}. Its mode stays {mode}")
    if has_owner or mode is Mode.AUTO:
        outcome.messages.append(_describe_after_wake(slot, has_owner=has_owner))
    return outcome


def why_wake_refused(slot: Node, now: datetime) -> str:
    """Return the error and its fix if the slot's stored requests forbid a wake, or ""."""
    return why_kept_off(slot, now) or why_unreadable(slot, StoredRequests)


def _describe_after_wake(slot: Node, *, has_owner: bool) -> str:
    is_on = slot.status.display_status is DisplayStatus.ON
    if has_owner and is_on:
        return f"{slot.name} is already on, so it is not reclaimed for its owner"
    if has_owner:
        return f"if {slot.name} boots and nothing else requests it, it is reclaimed for its owner"
    if reason := why_stays_on(slot, by_user=False):
        return f"{slot.name} is then left on, because {reason}"
    kept = f"{slot.name} is kept on as after a press of its power button (manualPowerOn.keepFor)"
    return kept if is_on else f"if nothing else requests it, {kept}"


def _set_on(actor: Actor, slot: Node, choose: Callable[[Node, StoredRequests], On]) -> Outcome:
    check_may_power_on(actor, slot)
    change = change_requests(
        actor,
        slot,
        lambda current, record: with_retry(
            current, replace(record, on=choose(current, record), off=None, paused=False)
        ),
    )
    until = change.after.on.until if change.after.on else None
    outcome = _report(actor, change, f"on {_describe_end(actor, until)}")
    _warn_about_power_on(actor, outcome, change.slot, until)
    if not outcome.warnings:
        outcome.messages.append(_describe_power_on(slot))
    return outcome


def _warn_about_power_on(actor: Actor, outcome: Outcome, slot: Node, until: datetime | None = None) -> None:
    """Add the reasons why a stored request does not power the machine on now."""
    outcome.warn(_operator_warning(actor, slot, until) or _power_cut_warning(actor, slot))
    if slot.spec.unsupported_reason:
        problem = f"{slot.spec.unsupported_reason}. {UNREADABLE_FIX}"
        outcome.warn(f"the operator does not power {slot.name} on or off: {problem}.")


def _describe_power_on(slot: Node) -> str:
    if slot.status.display_status in {DisplayStatus.ON, DisplayStatus.STARTING}:
        return f"{slot.name} stays on"
    hosts = f" after {', '.join(slot.spec.depends_on)}" if slot.spec.depends_on else ""
    caveat = ", unless it is running" if slot.status.display_status is DisplayStatus.PROBLEM else ""
    return f"{slot.name} will be powered on{hosts}{caveat}"


def with_retry(slot: Node, record: StoredRequests) -> StoredRequests:
    """Return the record for a user's new request, which resets the backoff and the count of failed boots."""
    last = slot.status.last_claim
    if last is None or last.phase is not ClaimPhase.FAILED:
        return replace(record, retry_after_claim="")
    # The next attempt may already have begun. Its claim is then the latest.
    return replace(record, retry_after_claim=record.claim_uid or last.uid)


def check_may_power_on(actor: Actor, slot: Node) -> None:
    """Raise ActionError if a reclaim, a kill switch or a power cut would overrule a user's request."""
    # The phase stays reclaimed briefly after the machine is returned, so also check the NodeReclaim.
    reclaim = find_reclaim(actor.client, slot) if slot.status.phase is SlotPhase.RECLAIMED else None
    if reclaim is not None and not reclaim.deleting:
        raise ActionError(f"{slot.name} cannot be powered on: it is reclaimed. Return it first.")
    closed = find_closed_schedule(actor.client, slot, actor.clock.now())
    if closed is not None and closed.kill_switch:
        raise ActionError(f"{slot.name} cannot be powered on: {closed.explanation.rstrip('.')}.")
    if rejection := why_claim_rejected(slot, find_pool(actor.client, slot)):
        raise ActionError(rejection)


def set_auto(actor: Actor, slot: Node, *, end_initial_requests: bool = True, for_pool: bool = False) -> Outcome:
    """Let the machine follow its other requests, and list them.

    `end_initial_requests` also ends an adoption, the wait for a power test and a pause. Use it only if the user has
    named this machine and not its pool, because an untested machine may never power on again.

    Raises:
        MachineSkippedError: The user has named only the pool (`for_pool`), and the machine has its own mode.
    """

    def clear(current: Node, record: StoredRequests) -> StoredRequests:
        if for_pool:
            check_pool_may_set(actor, current, record, Mode.AUTO)
        auto = None if is_restored(current) else Auto(for_pool, end_initial_requests)
        record = replace(record, on=None, off=None, auto=auto)
        return replace(record, adopted=False, untested=False, paused=False) if end_initial_requests else record

    change = change_requests(actor, slot, clear)
    outcome = _report(actor, change, "auto")
    if remaining := _remaining_requests(actor, change):
        outcome.messages.append(f"{slot.name} is requested by {'; '.join(remaining)}")
    elif change.slot.status.phase is SlotPhase.OFF:
        outcome.messages.append(f"{slot.name} stays off until a pod, a schedule or a user requests it")
    elif change.slot.status.phase is not SlotPhase.RECLAIMED:
        pool = find_pool(actor.client, slot)
        caveat = ", unless it runs pods" if not slot.spec.probe and pool and pool.reports_connected_autoscaler else ""
        outcome.messages.append(f"{slot.name} will be {describe_power_off(slot, by_user=False)}{caveat}")
        outcome.messages += _known_use(change.slot)
    outcome.warn(_operator_warning(actor, change.slot) or _power_cut_warning(actor, slot))
    return outcome


def _remaining_requests(actor: Actor, change: Change) -> list[str]:
    """Describe the requests after a change. The slot's status may not show the stored ones yet."""
    record, reported = change.after, change.slot.status.requests
    stored = (
        *(MachineRequest(SCRIPT, script.by) for key, script in record.scripts.items() if key != ENDED_SCRIPTS),
        *([MachineRequest(WAKE, record.wake.by)] if record.wake else ()),
        *([MachineRequest(ADOPTION)] if record.adopted else ()),
        *([MachineRequest(POWER_TEST, "not run yet")] if record.untested else ()),
    )
    entries = (
        *(request.to_status() for request in stored),
        *(entry for entry in reported if SOURCES.get(entry.source) not in {*FROM_USERS, ADOPTION}),
    )
    # If *off* has just been removed, `overruled_by` in the status is outdated.
    overruled = {entry.source for entry in reported if entry.overruled_by and change.before.off == record.off}
    return [describe_request(entry, actor.format_time) for entry in entries if entry.source not in overruled]


def set_off(
    actor: Actor, slot: Node, until: datetime | None, *, force: bool = False, for_pool: bool = False
) -> Outcome:
    """Keep the machine off until a time, or for None until its mode is changed. This replaces the earlier mode.

    With `force`, the shutdown of the current boot ignores use and mounts, and deletes pods that cannot be evicted.

    Raises:
        MachineSkippedError: The user has named only the pool (`for_pool`), and the machine has its own *on*.
    """
    now = actor.clock.now().replace(microsecond=0)
    off = Off(until, actor.recorded_name, set_at=now, forced_at=now if force else None)

    def store(current: Node, record: StoredRequests) -> StoredRequests:
        if for_pool:
            check_pool_may_set(actor, current, record, Mode.OFF)
        return replace(record, on=None, off=pool_setting(record.off, off) if for_pool else off, paused=False)

    change = change_requests(actor, slot, store)
    until = change.after.off.until if change.after.off else until
    outcome = _report(actor, change, f"off {_describe_end(actor, until)}")
    outcome.messages.append(f"nothing will wake {slot.name} until then, not even a pod or a schedule")
    needs = (entry for entry in change.slot.status.requests if SOURCES.get(entry.source) in {SCHEDULE, WAKE_ON_DEMAND})
    outcome.messages += [f"this overrules the request of {entry.requester}" for entry in needs if entry.wakes]
    if is_wake_only(slot):
        outcome.warn(f'for {slot.name}, off only means "do not wake", because it has no shutdown method.')
    elif reason := why_stays_on(slot):
        outcome.warn(f"the operator does not power {slot.name} off, because {reason}.")
    elif (reclaim := find_reclaim(actor.client, slot)) and not reclaim.deleting:
        outcome.warn(f"{slot.name} is reclaimed, so the operator does not power it off until it is returned.")
    elif is_silent(change.slot):
        outcome.messages += _describe_silent_off(change.slot, force=force)
    elif change.slot.status.phase is not SlotPhase.OFF:
        pods = "; pods that cannot be evicted are deleted" if force and not slot.spec.probe else ""
        outcome.messages.append(f"{slot.name} will be {describe_power_off(slot, force=force)}{pods}")
        dependents = [entry for entry in change.slot.status.requests if entry.source == DEPENDENCY.call]
        outcome.messages += [f"it waits for {describe_request(entry)}" for entry in dependents]
        outcome.messages += [] if force else _known_use(change.slot)
    if change.after.scripts.keys() - {ENDED_SCRIPTS}:
        outcome.warn(f"`run` is still using {slot.name}. The mode off overrules it, so its command may fail.")
    outcome.warn(_operator_warning(actor, change.slot))
    return outcome


def _describe_silent_off(slot: Node, *, force: bool) -> list[str]:
    if force:
        return [f"{slot.name} does not respond, so its shutdown is tried once. {POWER_BUTTON_HINT} afterwards"]
    if slot.status.display_status is DisplayStatus.OFF:
        return []
    return [f"{slot.name} is powered off only if it responds. If it is hung, add --force"]


def _known_use(slot: Node) -> list[str]:
    record = ActivityRecord.read(slot)
    is_known = record.recently_used and record.answer in USE_ANSWERS
    return [f"it waits for this use to end: {sanitize_message(record.message)}"] if is_known else []


def _describe_end(actor: Actor, until: datetime | None) -> str:
    if until is None:
        return "until you change its mode"
    return f"until {actor.format_time(until)} (in {format_time_span(until - actor.clock.now())})"


def _report(actor: Actor, change: Change, mode: str) -> Outcome:
    """Return the outcome of a new mode, which names the mode that it has replaced."""
    old, new = change.before.on or change.before.off, change.after.on or change.after.off
    replaced = f". Before, it was {old.describe(actor.format_time)}" if old and old != new else ""
    return Outcome([f"{change.slot.name} is set to {mode}{replaced}"], written=change.slot)


def _operator_warning(actor: Actor, slot: Node, until: datetime | None = None) -> str:
    if problem := why_unreadable(slot):
        return f"the operator does not power {slot.name} on or off, because {problem}."
    return unreconciled_slots_warning(actor.client, [slot], slot.namespace) or frozen_pool_warning(actor, slot, until)


def _power_cut_warning(actor: Actor, slot: Node) -> str:
    cut = find_power_cut(find_pool(actor.client, slot))
    return cut.message if cut else ""
