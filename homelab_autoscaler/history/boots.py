"""Applies a sighting to the list of boots. Applying the same sighting again changes nothing."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.history import MAX_STRETCHES, BootRow, Ending, GapCause, Stretch
from homelab_autoscaler.claim.sources import CONNECTION
from homelab_autoscaler.slot.boot.record import RESTART_WINDOW

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.v2alpha1.history import Gap
    from homelab_autoscaler.history.sighting import Sighting

RESTART: Final = "a restart"
_NOTICE_TIME: Final = timedelta(minutes=2)
"""The operator notices a change within this time, also after its own start."""
_MIN_IDLE_TIME: Final = timedelta(seconds=30)
"""A shorter time without a cause is only the handover from one cause to the next."""
_RETRY_WINDOW: Final = timedelta(hours=1)
"""Startups that fail within this time of each other share a row, so that they do not displace all others."""


def record_boots(rows: Sequence[BootRow], sighting: Sighting, gaps: Sequence[Gap]) -> list[BootRow]:
    """Return the rows after the sighting, oldest first. `gaps` shows when the operator was down."""
    if sighting.boot is None:
        updated = [row if row.until else _ended(row, sighting.at, Ending.UNKNOWN) for row in rows]
    else:
        updated = _record_latest(rows, sighting.boot, sighting, gaps)
    return _record_failure(updated, sighting.failed_boot) if sighting.failed_boot else updated


def _record_latest(rows: Sequence[BootRow], boot: BootRow, sighting: Sighting, gaps: Sequence[Gap]) -> list[BootRow]:
    for index in reversed(range(len(rows))):
        if _is_same_boot(rows[index], boot, sighting):
            return [*rows[:index], _continued(rows[index], boot, sighting, gaps), *rows[index + 1 :]]
    earlier = [row for row in rows if row.start < boot.start]
    if earlier:
        earlier[-1] = _before_next_boot(earlier[-1], boot, gaps, has_startup=boot.start != sighting.seen_since)
    new = BootRow(start=boot.start, woken_by=RESTART if earlier and earlier[-1].ending is Ending.RESTARTED else "")
    # After a wrong clock, the slot's record has moved to the present. An open row in the future is the same boot.
    later = [row for row in rows if row.start > boot.start and row.until]
    return [*earlier, _continued(new, boot, sighting, gaps), *later]


def _is_same_boot(row: BootRow, boot: BootRow, sighting: Sighting) -> bool:
    if row.ending is Ending.BOOT_FAILED or row.start > boot.start:
        return False
    is_match = boot.start in {row.start, row.start_in_slot}
    if is_match or not sighting.was_found_running:
        return is_match
    # The slot was replaced while its machine was on.
    return row.until is None or boot.start < row.until + (
        RESTART_WINDOW if row.ending is Ending.UNKNOWN else timedelta()
    )


def _continued(row: BootRow, boot: BootRow, sighting: Sighting, gaps: Sequence[Gap]) -> BootRow:
    """Return the row with what the sighting shows. An end with a known ending changes only if the machine responds."""
    if row.until and row.ending and (boot.until or row.start_in_slot):
        return row
    # A client's name can arrive after the boot has begun.
    is_replaced = not row.woken_by or row.woken_by.startswith(CONNECTION.description)
    woken_by = boot.woken_by if boot.woken_by and is_replaced else row.woken_by
    row = row.model_copy(update={"woken_by": woken_by, "ending": boot.ending})
    if boot.until:
        return _ended(row, min(row.until or boot.until, boot.until), boot.ending, gaps)
    is_new = not row.stretches and sighting.at - (sighting.seen_since or sighting.at) <= _NOTICE_TIME
    start = row.start if is_new and row.start == boot.start else max(row.start, sighting.at)
    return row.model_copy(update={"until": None, "stretches": _with_stretch(row.stretches, start, sighting)})


def _with_stretch(stretches: Sequence[Stretch], start: datetime, sighting: Sighting) -> list[Stretch]:
    new = Stretch(start=start, causes=list(sighting.causes.names), intent=sighting.causes.intent)
    kept = [stretch for stretch in stretches if stretch.start < start]
    if new.causes and kept and not kept[-1].causes and start - kept[-1].start < _MIN_IDLE_TIME:
        new = new.model_copy(update={"start": kept.pop().start})
    is_unchanged = kept and (kept[-1].causes, kept[-1].intent) == (new.causes, new.intent)
    return kept if is_unchanged else [*kept, new][-MAX_STRETCHES:]


def _before_next_boot(row: BootRow, boot: BootRow, gaps: Sequence[Gap], *, has_startup: bool) -> BootRow:
    """Return the row that precedes a new boot. A short silence without a startup was a restart."""
    until = min(row.until or boot.start, boot.start)
    ending = row.ending or (Ending.UNKNOWN if row.until else Ending.SILENT)
    if ending is Ending.SILENT and not has_startup and boot.start - until <= RESTART_WINDOW:
        ending = Ending.RESTARTED
    return _ended(row, until, ending, () if row.until else gaps)


def _ended(row: BootRow, until: datetime, ending: Ending | None, gaps: Sequence[Gap] = ()) -> BootRow:
    """Return the row with an end. An end that the operator finds just after its own outage is unknown."""
    for gap in gaps:
        if gap.cause is GapCause.OPERATOR_DOWN and gap.until and gap.until <= until <= gap.until + _NOTICE_TIME:
            was_seen_since = any(stretch.start > gap.until for stretch in row.stretches) or row.start >= gap.until
            if ending in {Ending.SILENT, Ending.RESTARTED} and not was_seen_since:
                until, ending = gap.start, Ending.UNKNOWN
    until = max(row.start, until)
    stretches = [stretch for stretch in row.stretches if stretch.start < until]
    return row.model_copy(update={"until": until, "ending": ending, "stretches": stretches})


def _record_failure(rows: list[BootRow], failed: BootRow) -> list[BootRow]:
    last = rows[-1] if rows else None
    if last is None or last.until is None:
        return rows or [failed]
    is_retry = last.ending is Ending.BOOT_FAILED and failed.start <= last.until + _RETRY_WINDOW
    if is_retry and last.start <= failed.start:
        return [*rows[:-1], last.model_copy(update={"until": max(last.until, failed.until or last.until)})]
    return [*rows, failed] if failed.start >= last.until else rows
