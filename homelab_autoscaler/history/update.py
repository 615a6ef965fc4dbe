"""Brings a history up to date. The operator stores the result, and readers use it to add the time since that write."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.energy import Tariff
from homelab_api.v2alpha1.history import MAX_BOOTS, MAX_GAPS, RETENTION, Gap, GapCause
from homelab_autoscaler.energy.accounting import manager_outages, pool_tariff
from homelab_autoscaler.energy.months import MonthlyEnergy, advance_months
from homelab_autoscaler.history.boots import record_boots
from homelab_autoscaler.history.earlier_boots import first_history
from homelab_autoscaler.history.sighting import sight
from homelab_autoscaler.util.time_zones import zone_or_utc

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node
    from homelab_api.v2alpha1.energy import ManagerOutage
    from homelab_api.v2alpha1.history import BootRow, History
    from homelab_autoscaler.history.sighting import Sighting

MAX_BOOTS_SIZE: Final = 384 * 1024
"""The bytes of JSON that the boots may take. Each write stores the whole object in etcd, whose limit is 1.5 MB."""
_MIN_GAP: Final = timedelta(seconds=30)
"""A shorter gap is dropped when it ends. A GitOps tool that replaces a slot causes one."""


def current_history(history: History, slot: Node | None, group: Group | None, now: datetime) -> History:
    """Return a stored history as of `now`. `slot` and `group` are None if they do not exist."""
    # The operator may have missed the slot's deletion. Nothing is known after its last write.
    seen_at = history.checkpoint.at if slot is None and history.checkpoint else now
    updated = advance(history, [sight(slot, seen_at)], slot, group, manager_outages(group))
    return without_expired(updated, now)


def advance(
    history: History,
    sightings: Sequence[Sighting],
    slot: Node | None,
    group: Group | None,
    outages: Sequence[ManagerOutage],
) -> History:
    """Return the history after the sightings. The last one is that of `slot`, and its time is the present."""
    if history.since is None:
        if slot is None:
            return history
        history = first_history(slot, sightings[0])
    now, boots = sightings[-1].at, history.boots
    gaps = _with_outages(history, outages, now)
    for sighting in sightings:
        boots, gaps = record_boots(boots, sighting, gaps), _record_gap(gaps, sighting)
    tariff = _find_tariff(history, group)
    stored = MonthlyEnergy(history.months, history.checkpoint)
    energy = advance_months(stored, slot, tariff, zone_or_utc(tariff.time_zone), outages=outages, now=now)
    pool = slot.group if slot else history.pool
    return history.model_copy(update={"boots": boots, "gaps": gaps, "pool": pool, **energy._asdict()})


def _find_tariff(history: History, group: Group | None) -> Tariff:
    """The last price still applies while a pool is deleted."""
    if group is not None or history.checkpoint is None:
        return pool_tariff(group)
    last = history.checkpoint
    return Tariff(price_per_kwh=last.price_per_kwh, currency=last.currency, time_zone=last.time_zone)


def _with_outages(history: History, outages: Sequence[ManagerOutage], now: datetime) -> list[Gap]:
    """A pool lists only its last outages, so each history keeps a copy."""
    earliest = max(history.since or now, now - RETENTION)
    known = {gap.start for gap in history.gaps if gap.cause is GapCause.OPERATOR_DOWN}
    added = [
        Gap(start=outage.start, until=outage.until, cause=GapCause.OPERATOR_DOWN)
        for outage in outages
        if outage.until > earliest and outage.start not in known
    ]
    return sorted([*history.gaps, *added], key=lambda gap: gap.start)


def _record_gap(gaps: Sequence[Gap], sighting: Sighting) -> list[Gap]:
    at, cause = sighting.at, sighting.gap
    if [gap.cause for gap in gaps if gap.until is None] == ([cause] if cause else []):
        return list(gaps)
    kept = (gap for gap in gaps if gap.until or at - gap.start >= _MIN_GAP)
    ended = [gap if gap.until else gap.model_copy(update={"until": at}) for gap in kept]
    return [*ended, Gap(start=at, cause=cause)] if cause else ended


def without_expired(history: History, now: datetime) -> History:
    """Return the history without the boots, stretches and gaps that ended more than 35 days ago."""
    earliest = now - RETENTION
    boots = [row for row in history.boots if (row.until or now) > earliest]
    if boots and (expired := sum(stretch.start <= earliest for stretch in boots[0].stretches[1:])):
        boots[0] = boots[0].model_copy(update={"stretches": boots[0].stretches[expired:]})
    gaps = [gap for gap in history.gaps if (gap.until or now) > earliest]
    return history.model_copy(update={"boots": boots, "gaps": gaps})


def within_limits(history: History) -> History:
    """Return the history without the oldest boots and gaps that do not fit. `since` moves to the last dropped end."""
    boots, size = list(history.boots[-MAX_BOOTS:]), 0
    for index in reversed(range(len(boots))):
        size += _size(boots[index])
        if size > MAX_BOOTS_SIZE and index < len(boots) - 1:
            del boots[: index + 1]
            break
    while boots and _size(boots[-1]) > MAX_BOOTS_SIZE:
        boots[-1] = boots[-1].model_copy(update={"stretches": boots[-1].stretches[1:]})
    gaps = history.gaps[-MAX_GAPS:]
    dropped_ends = [row.until for row in history.boots[: len(history.boots) - len(boots)]]
    dropped_ends += [gap.until for gap in history.gaps[: len(history.gaps) - len(gaps)]]
    since = max(filter(None, [history.since, *dropped_ends]), default=None)
    return history.model_copy(update={"boots": boots, "gaps": gaps, "since": since})


def _size(row: BootRow) -> int:
    return len(row.model_dump_json(by_alias=True, exclude_none=True).encode())
