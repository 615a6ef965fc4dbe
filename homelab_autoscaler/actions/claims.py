"""Changes the user's setting for a machine, which is *on*, *off* or none. The operator creates and releases claims."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import ClaimPhase, Node, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError, NotClaimedError
from homelab_autoscaler.actions.freezes import frozen_pool_warning
from homelab_autoscaler.actions.lookup import find_closed_schedule, find_pool, unreconciled_slots_warning
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import ADOPTION, FROM_USERS, POWER_TEST, SCRIPT, SOURCES
from homelab_autoscaler.claim.stored_requests import current_requests
from homelab_autoscaler.lifecycle.observation.snapshot_readers import claims_of
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.runtime import ConflictError, patch_metadata
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.requests import ENDED_SCRIPTS, MAX_SCRIPTS, Off, On, StoredRequests, why_unreadable
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on
from homelab_autoscaler.views.requests import describe_request
from homelab_autoscaler.views.times import format_time_span

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

MAX_CLAIM_DURATION: Final = timedelta(days=366)
"""A later expiry is probably a typo. To keep a machine on indefinitely, claim it without an expiry."""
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
        ActionError: The slot was replaced, or kept changing.
        ApiError: A request failed.
    """
    for _ in range(_MAX_TRIES):
        current = actor.client.get(Node, slot.name, slot.namespace)
        if current.uid != slot.uid or current.deleting:
            raise ActionError(f'slot "{slot.name}" was deleted. Try again if it has been created again.')
        claims = claims_of(current, list_claims_for_slots(actor.client, slot.namespace, {slot.name}))
        before = current_requests(current, claims, actor.clock.now())
        after = change(current, before)
        if after == before and not why_unreadable(current):
            return Change(current, before, after)
        # With the new requests, the record may have to name the active claim.
        after = current_requests(current, claims, actor.clock.now(), after)
        with suppress(ConflictError):
            return Change(
                patch_metadata(actor.client, current, {"annotations": after.changes_to(current)}), before, after
            )
    raise ActionError(f"the requests of {slot.name} keep changing. Try again.")


def claim(actor: Actor, slot: Node, until: datetime | None, *, replaces_off: bool = True) -> Outcome:
    """Keep the machine on until a time, or for None until it is released. This replaces the earlier setting.

    Raises:
        ActionError: A reclaim, a kill switch or a power cut forbids a claim. Without `replaces_off`, so does *off*.
    """

    def turn_on(current: Node, record: StoredRequests) -> StoredRequests:
        obstacle = f"it is {record.off.describe()}. Claim it by name instead" if record.off else why_unreadable(current)
        if obstacle and not replaces_off:
            raise ActionError(f"cannot claim {slot.name}: {obstacle}.")
        return with_retry(current, replace(record, on=On(until, actor.recorded_name), off=None))

    check_claimable(actor, slot)
    change = change_requests(actor, slot, turn_on)
    end = f"{actor.format_time(until)}, in {format_time_span(until - actor.clock.now())}" if until else "it is released"
    outcome = _report(actor, change, f"{slot.name} is claimed until {end}")
    outcome.warn(_operator_warning(actor, slot, until))
    if slot.spec.unsupported_reason:
        problem = f"{slot.spec.unsupported_reason}. {UNREADABLE_FIX}"
        outcome.warn(f"the operator does not power {slot.name} on or off: {problem}.")
    return outcome


def with_retry(slot: Node, record: StoredRequests) -> StoredRequests:
    """Return the record for a user's new request, which resets the backoff and the count of failed boots."""
    last = slot.status.last_claim
    if last is None or last.phase is not ClaimPhase.FAILED:
        return replace(record, retry_after_claim="")
    # The next attempt may already have begun. Its claim is then the latest.
    return replace(record, retry_after_claim=record.claim_uid or last.uid)


def check_claimable(actor: Actor, slot: Node) -> None:
    """Raise ActionError if a reclaim, a kill switch or a power cut would overrule a user's request."""
    # The slot's phase alone lags behind a return.
    reclaim = find_reclaim(actor.client, slot) if slot.status.phase is SlotPhase.RECLAIMED else None
    if reclaim is not None and not reclaim.deleting:
        raise ActionError(f"cannot claim {slot.name}: it is reclaimed. Return it first.")
    closed = find_closed_schedule(actor.client, slot, actor.clock.now())
    if closed is not None and closed.kill_switch:
        raise ActionError(f"cannot claim {slot.name}: {closed.explanation.rstrip('.')}.")
    if rejection := why_claim_rejected(slot, find_pool(actor.client, slot)):
        raise ActionError(rejection)


def release(actor: Actor, slot: Node, *, only_on: bool = False) -> Outcome:
    """Clear the user's setting, an adoption and the wait for a power test, and list the requests that remain.

    With `only_on`, clear nothing but *on*.

    Raises:
        NotClaimedError: There was nothing to clear, and nothing else requests the machine.
    """

    def clear(_: Node, record: StoredRequests) -> StoredRequests:
        return (
            replace(record, on=None) if only_on else replace(record, on=None, off=None, adopted=False, untested=False)
        )

    change = change_requests(actor, slot, clear)
    remaining = _remaining_requests(actor, change)
    if change.after == change.before and not why_unreadable(slot):
        if not remaining:
            raise NotClaimedError(f"{slot.name} is not claimed.")
        state = "is not claimed by a user"
    else:
        state = "is no longer kept off" if change.before.off and not only_on else "is released"
    outcome = Outcome([f"{slot.name} {state}"], written=change.slot)
    if remaining:
        outcome.summary = f"{slot.name} {state}, and is still requested by {'; '.join(remaining)}"
        outcome.messages = [
            f"{slot.name} {state}, and is still requested by:",
            *(f"  {entry}" for entry in remaining),
            f"to power it off anyway, run `homelab-autoscaler keep-off {slot.name}`",
        ]
    elif change.slot.status.phase not in {SlotPhase.OFF, SlotPhase.RECLAIMED}:
        outcome.messages[0] += f", and will be {describe_power_off(slot, by_user=False)}"
        if slot.spec.probe is None and (pool := find_pool(actor.client, slot)) and pool.reports_connected_autoscaler:
            outcome.messages[0] += ", unless it runs pods"
    outcome.warn(frozen_pool_warning(actor, slot))
    return outcome


def _remaining_requests(actor: Actor, change: Change) -> list[str]:
    """Describe the requests after a change. The slot's status may not show the stored ones yet."""
    record, reported = change.after, change.slot.status.requests
    stored = (
        *(MachineRequest(SCRIPT, script.by) for key, script in record.scripts.items() if key != ENDED_SCRIPTS),
        *([MachineRequest(ADOPTION)] if record.adopted else ()),
        *([MachineRequest(POWER_TEST, "not run yet")] if record.untested else ()),
    )
    entries = (
        *(request.to_status() for request in stored),
        *(entry for entry in reported if SOURCES.get(entry.source) not in {*FROM_USERS, ADOPTION}),
    )
    # The setting that has just been cleared may be what overrules a source.
    overruled = {entry.source for entry in reported if entry.overruled_by and change.before.off == record.off}
    counted = (entry.model_copy(update={"overruled_by": ""}) for entry in entries if entry.source not in overruled)
    return [describe_request(entry, actor.format_time) for entry in counted]


def keep_off(actor: Actor, slot: Node, until: datetime | None, *, force: bool = False) -> Outcome:
    """Keep the machine off until a time, or for None until that is undone. This replaces the earlier setting.

    With `force`, the shutdown of the current boot ignores use and mounts, and deletes pods that cannot be evicted.
    """
    now = actor.clock.now().replace(microsecond=0)
    off = Off(until, actor.recorded_name, set_at=now, forced_at=now if force else None)
    change = change_requests(actor, slot, lambda _, record: replace(record, on=None, off=off))
    undo = f"you run `homelab-autoscaler keep-off {slot.name} --undo`" if force else "you undo that"
    outcome = _report(actor, change, f"{slot.name} is kept off until {actor.format_time(until) if until else undo}")
    if reason := why_stays_on(slot):
        outcome.warn(f"this only prevents a power-on. The operator does not power {slot.name} off, because {reason}.")
    elif force:
        pods = "" if slot.spec.probe else "; pods that cannot be evicted are deleted"
        outcome.messages.append(f"{slot.name} will be powered off{power_off_caveat(slot, force=True)}{pods}")
    elif slot.spec.activity_check is not None:
        outcome.messages.append(f"if {slot.name} is in use, its power-off waits until that use ends")
    if change.after.scripts.keys() - {ENDED_SCRIPTS}:
        outcome.warn(f"a command that has claimed {slot.name} is still running, and does not keep it on.")
    if find_reclaim(actor.client, slot) is not None:
        outcome.warn(f"{slot.name} is reclaimed, so the operator does not power it off until it is returned.")
    outcome.warn(_operator_warning(actor, slot))
    return outcome


def undo_keep_off(actor: Actor, slot: Node) -> Outcome:
    """Clear *off*, so that requests count again."""
    change = change_requests(actor, slot, lambda _, record: replace(record, off=None))
    if not (change.before.off or why_unreadable(slot)):
        return Outcome([f"{slot.name} is not kept off"])
    outcome = Outcome([f"{slot.name} is no longer kept off"], written=change.slot)
    if slot.status.phase is SlotPhase.DRAINING and not why_stays_on(slot):
        outcome.warn(f"the shutdown continues unless a pod or schedule requests {slot.name}, or you claim it.")
    return outcome


def _report(actor: Actor, change: Change, result: str) -> Outcome:
    """Return the outcome of a new setting, which names the setting that it has replaced."""
    old, new = change.before.on or change.before.off, change.after.on or change.after.off
    replaced = f". Before, it was {old.describe(actor.format_time)}" if old and old != new else ""
    return Outcome([result + replaced], written=change.slot)


def _operator_warning(actor: Actor, slot: Node, until: datetime | None = None) -> str:
    return unreconciled_slots_warning(actor.client, [slot], slot.namespace) or frozen_pool_warning(actor, slot, until)
