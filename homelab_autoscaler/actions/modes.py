"""Wakes a machine, or changes its mode to on, off or auto. The operator creates and releases the claims."""

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.v2alpha1 import ClaimPhase, DisplayStatus, Node, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.forecasts import add_forecast
from homelab_autoscaler.actions.lookup import (
    find_closed_schedule,
    find_pool,
)
from homelab_autoscaler.actions.pool_modes import check_pool_may_set, pool_setting
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import (
    SCHEDULE,
    SOURCES,
    WAKE_ON_DEMAND,
)
from homelab_autoscaler.claim.stored_requests import current_requests
from homelab_autoscaler.formats.version import is_in_other_format
from homelab_autoscaler.lifecycle.observation.snapshot_readers import claims_of
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.saved.marker import is_restored
from homelab_autoscaler.slot.power_cut import why_claim_rejected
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
from homelab_autoscaler.views.outlook import Outlook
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
    outlook = Outlook.read(actor.client, actor.clock, slot)
    now = actor.clock.now().replace(microsecond=0)

    def store(current: Node, record: StoredRequests) -> StoredRequests:
        if obstacle := why_wake_refused(current, actor.clock.now()):
            raise ActionError(obstacle)
        return with_retry(current, replace(record, wake=Wake(now, actor.recorded_name)))

    written = change_requests(actor, slot, store).slot
    mode, forecast = current_mode(written, now)[0], outlook.after_wake()
    if forecast.is_blocked:
        stored = f"the request to wake {slot.name} is stored, and expires after one boot window"
        return add_forecast(Outcome([stored], written=written), actor, outlook, forecast)
    outcome = Outcome([f"{forecast.text}. Its mode stays {mode}"], written=written)
    if outlook.snapshot.is_reclaimable or mode is Mode.AUTO:
        outcome.messages.append(_describe_after_wake(outlook))
    return outcome


def why_wake_refused(slot: Node, now: datetime) -> str:
    """Return the error and its fix if the slot's stored requests forbid a wake, or ""."""
    return why_kept_off(slot, now) or why_unreadable(slot, StoredRequests)


def _describe_after_wake(outlook: Outlook) -> str:
    slot, has_owner = outlook.snapshot.slot, outlook.snapshot.is_reclaimable
    is_on = slot.status.display_status is DisplayStatus.ON
    if has_owner and is_on:
        return f"{slot.name} is already on, so it is not reclaimed for its owner"
    if has_owner:
        return f"if {slot.name} boots and nothing else requests it, it is reclaimed for its owner"
    if obstacle := outlook.find_obstacle():
        return f"{slot.name} is then left on, because {obstacle.message}"
    kept = f"{slot.name} is kept on as after a press of its power button (manualPowerOn.keepFor)"
    return kept if is_on else f"if nothing else requests it, {kept}"


def _set_on(actor: Actor, slot: Node, choose: Callable[[Node, StoredRequests], On]) -> Outcome:
    check_may_power_on(actor, slot)
    outlook = Outlook.read(actor.client, actor.clock, slot)
    change = change_requests(
        actor,
        slot,
        lambda current, record: with_retry(
            current, replace(record, on=choose(current, record), off=None, paused=False)
        ),
    )
    until = change.after.on.until if change.after.on else None
    outcome = _report(actor, change, f"on {_describe_end(actor, until)}")
    return add_forecast(outcome, actor, outlook, outlook.after_on(until))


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

    outlook = Outlook.read(actor.client, actor.clock, slot)
    outcome = _report(actor, change_requests(actor, slot, clear), "auto")
    return add_forecast(outcome, actor, outlook, outlook.after_auto(ends_initial_requests=end_initial_requests))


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

    outlook = Outlook.read(actor.client, actor.clock, slot)
    change = change_requests(actor, slot, store)
    until = change.after.off.until if change.after.off else until
    outcome = _report(actor, change, f"off {_describe_end(actor, until)}")
    outcome.messages.append(f"nothing will wake {slot.name} until then, not even a pod or a schedule")
    needs = (entry for entry in change.slot.status.requests if SOURCES.get(entry.source) in {SCHEDULE, WAKE_ON_DEMAND})
    outcome.messages += [f"this overrules the request of {entry.requester}" for entry in needs if entry.wakes]
    forecast = outlook.after_off(force=force)
    add_forecast(outcome, actor, outlook, forecast)
    if force and forecast.removes_pods and not forecast.is_blocked:
        outcome.messages.append("pods that cannot be evicted are deleted")
    if change.after.scripts.keys() - {ENDED_SCRIPTS}:
        outcome.warn(f"`run` is still using {slot.name}. The mode off overrules it, so its command may fail.")
    return outcome


def _describe_end(actor: Actor, until: datetime | None) -> str:
    if until is None:
        return "until you change its mode"
    return f"until {actor.format_time(until)} (in {format_time_span(until - actor.clock.now())})"


def _report(actor: Actor, change: Change, mode: str) -> Outcome:
    """Return the outcome of a new mode, which names the mode that it has replaced."""
    old, new = change.before.on or change.before.off, change.after.on or change.after.off
    replaced = f". Before, it was {old.describe(actor.format_time)}" if old and old != new else ""
    return Outcome([f"{change.slot.name} is set to {mode}{replaced}"], written=change.slot)
