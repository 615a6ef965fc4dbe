"""Begins a history with the boots that the slot's status still lists, for example after an upgrade."""

from itertools import pairwise
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import DisplayStatus, Reason
from homelab_api.v2alpha1.history import BootRow, Ending, Gap, GapCause, History
from homelab_autoscaler.claim.sources import SOURCES

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.history.sighting import Sighting

_ON: Final = frozenset({DisplayStatus.STARTING, DisplayStatus.ON, DisplayStatus.STOPPING})
_ENDINGS: Final[dict[str | None, Ending]] = {
    **dict.fromkeys(
        (Reason.IDLE, Reason.EXPIRED, Reason.UNCLAIMED, Reason.SCHEDULE_ENDED, Reason.NODE_DELETED),
        Ending.NOT_REQUESTED,
    ),
    Reason.DELETED_BY_HAND: Ending.NOT_REQUESTED,
    Reason.KEPT_OFF: Ending.OFF,
    Reason.KILL_SWITCH: Ending.KILL_SWITCH,
    Reason.UPS_SHED: Ending.POWER_CUT,
}
"""How a boot has ended, by the reason of its last claim."""


def first_history(slot: Node, sighting: Sighting) -> History:
    """Return the boots and reclaims up to the sighting's boot. The status does not say what kept the machine on."""
    # The slot can be newer than the sighting. The later sightings have those changes.
    known = (change for change in slot.status.display_status_history if change.at.replace(microsecond=0) <= sighting.at)
    changes = sorted(known, key=lambda change: change.at)
    rows, start = [], None
    for change in changes:
        if change.to in _ON:
            start = start or change.at
        elif start and change.to is DisplayStatus.OFF:
            rows.append(_describe(slot, start, change.at))
            start = None
    if start and any(change.at >= start and change.to is DisplayStatus.ON for change in changes):
        rows.append(BootRow(start=start))
    gaps = [
        Gap(start=change.at, until=following and following.at, cause=GapCause.RECLAIMED)
        for change, following in pairwise([*changes, None])
        if change and change.to is DisplayStatus.RECLAIMED
    ]
    boots = _linked(rows, sighting.boot.start) if sighting.boot else rows
    return History(since=min([sighting.at, *(change.at for change in changes)]), boots=boots, gaps=gaps)


def _linked(rows: list[BootRow], latest: datetime) -> list[BootRow]:
    """Return the rows up to the boot that the slot's record has begun at `latest`, and mark that boot's row."""
    earlier = [row for row in rows if row.start <= latest]
    if earlier and (earlier[-1].until is None or latest < earlier[-1].until):
        earlier[-1] = earlier[-1].model_copy(update={"start_in_slot": latest})
    return earlier


def _describe(slot: Node, start: datetime, until: datetime) -> BootRow:
    status, last = slot.status, slot.status.last_claim
    reasons = [entry.reason for entry in status.recent_transitions if start < entry.at <= until]
    ending = next((_ENDINGS[reason] for reason in reversed(reasons) if reason in _ENDINGS), Ending.UNKNOWN)
    is_last_claim = last and last.requested_at and last.finished_at and last.requested_at <= start < last.finished_at
    source = SOURCES.get(last.call or "") if last and is_last_claim else None
    return BootRow(start=start, until=until, woken_by=source.description if source else "", ending=ending)
