"""The order in which free slots are claimed, and how long a slot is avoided.

The order depends on the slots' prices, which are also parsed here. See docs/design/provider.md.
"""

from datetime import UTC, datetime, timedelta
from decimal import Decimal, InvalidOperation
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.claim.attempts import exhausted_until, is_exhausted
from homelab_autoscaler.slot.lock import read_lock

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.settings import Settings

_NEVER: Final = datetime.min.replace(tzinfo=UTC)


class SlotRank(NamedTuple):
    """The sort key of a free slot. The slot with the lowest key is claimed first. See `slot_rank`."""

    must_wait: bool
    must_boot: bool
    avoided_until: datetime
    hourly_rate: Decimal
    last_used: datetime
    name: str


def slot_rank(slot: Node, node: CoreNode | None, now: datetime, settings: Settings, *, is_running: bool) -> SlotRank:
    """Return the sort key of a free slot: a draining machine first, then the cheapest, then the least recently used.

    A slot comes last if it is locked, or if its Kubernetes Node (`node`) is being deleted. It can be claimed, but
    its startup has to wait and may miss its deadline. Before those come the slots whose boot has just failed.
    """
    last_claim = slot.status.last_claim
    last_used = (last_claim.finished_at or last_claim.requested_at) if last_claim else None
    is_locked = not is_running and locked_until(slot, now, settings) is not None  # A new claim ends the drain's lock.
    must_wait = is_locked or (node is not None and node.deleting)
    avoided_until = failure_period_end(slot, now, settings.wake_backoff) or _NEVER
    return SlotRank(must_wait, not is_running, avoided_until, hourly_rate(slot), last_used or _NEVER, slot.name)


def failure_period_end(slot: Node, now: datetime, seconds: float) -> datetime | None:
    """Return the end of a period that began when the slot's last boot failed, or None outside that period."""
    failed_at = slot.status.last_claim.last_failure_at if slot.status.last_claim else None
    period = timedelta(seconds=seconds)
    return failed_at + period if failed_at and now - period < failed_at <= now else None


def locked_until(slot: Node, now: datetime, settings: Settings) -> datetime | None:
    """Return when the slot's lock expires, regardless of its holder, or None if the slot is not locked."""
    lock = read_lock(slot)
    until = lock.expires_at(now, settings.lock_timeout, settings.lock_hold_limit) if lock else None
    return until if until is not None and now < until else None


def hourly_rate(slot: Node) -> Decimal:
    """Return the slot's `pricing.hourlyRate`, or 0 if it is missing or invalid."""
    return _parse_rate(slot.spec.pricing.hourly_rate if slot.spec.pricing else "0")


def pod_rate(slot: Node) -> Decimal:
    """Return the slot's `pricing.podRate`, or 0 if it is missing or invalid."""
    return _parse_rate(slot.spec.pricing.pod_rate if slot.spec.pricing else "0")


def _parse_rate(text: str) -> Decimal:
    try:
        value = Decimal(text)
    except InvalidOperation:
        return Decimal(0)
    return value if value.is_finite() and value >= 0 else Decimal(0)


def exhaustion_ends_at(slot: Node, now: datetime, settings: Settings) -> datetime | None:
    """Return when a slot that is exhausted (too many failed boots in a row) is offered again.

    Return None if the slot is not exhausted, or if it stays exhausted until a user resets it.
    """
    last_claim = slot.status.last_claim
    return exhausted_until(last_claim, settings) if is_exhausted(last_claim, now, settings) else None
