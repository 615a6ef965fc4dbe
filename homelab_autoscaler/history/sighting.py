"""What one version of a slot shows about its machine. A history is the result of all sightings, in order."""

from dataclasses import dataclass, field
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import DisplayStatus
from homelab_api.v2alpha1.energy import EnergyState
from homelab_api.v2alpha1.history import MAX_TEXT_LENGTH, BootRow, Ending, GapCause
from homelab_autoscaler.energy.accounting import possibly_on_since
from homelab_autoscaler.history.causes import Causes, describe_waker, find_causes
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import Origin, State
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node

OUTSIDE: Final = "its power button, another device or itself"
"""Who has woken a machine without a request. The operator cannot tell these apart."""
_MAX_SHUTDOWN_TIME: Final = timedelta(minutes=10)
_RESPONDING: Final = frozenset({State.UP, State.STOPPING, State.NO_KUBELET})


@dataclass(frozen=True, slots=True)
class Sighting:
    """The parts of a slot that its list of boots and its gaps depend on. Comparisons ignore `at`.

    Attributes:
        at: When the operator saw the slot.
        boot: The latest boot without its stretches, or None if the slot has no record of one.
        seen_since: When the operator first saw that boot.
        was_found_running: The machine was already on at that time, so the boot may have an earlier row.
        failed_boot: The latest startup, if the machine has not responded to it.
        causes: What keeps the machine on.
        gap: Why the power state is unknown, or None.
    """

    at: datetime = field(compare=False)
    boot: BootRow | None = None
    seen_since: datetime | None = None
    was_found_running: bool = False
    failed_boot: BootRow | None = None
    causes: Causes = field(default_factory=Causes)
    gap: GapCause | None = None


def sight(slot: Node | None, now: datetime) -> Sighting:
    """Return what the slot shows. None stands for a deleted slot."""
    now = now.replace(microsecond=0)
    if slot is None:
        return Sighting(now, gap=GapCause.NOT_MANAGED)
    record = Boot.read(slot)
    was_found_running = _is_first_in_record(record) and not _was_shown_off(slot, record)
    is_outside = record.origin in {Origin.OUTSIDE, Origin.UNKNOWN}
    woken_by = "" if was_found_running else OUTSIDE if is_outside else describe_waker(slot)
    boot = _latest_boot(slot, record, sanitize_message(woken_by, MAX_TEXT_LENGTH), now)
    return Sighting(
        at=now,
        boot=boot,
        seen_since=record.since,
        was_found_running=was_found_running,
        failed_boot=_failed_boot(record),
        causes=find_causes(slot, now) if boot and boot.until is None else Causes(),
        gap=_find_gap(slot),
    )


def _is_first_in_record(record: Boot) -> bool:
    """Return whether the slot's record begins with this boot, and the operator has sent no startup for it."""
    is_only_boot, had_no_startup = record.recent_boots == (record.since,), record.began_at == record.since
    return record.origin is Origin.UNKNOWN or (is_only_boot and had_no_startup)


def _was_shown_off(slot: Node, record: Boot) -> bool:
    earlier = [change for change in slot.status.display_status_history if record.since and change.at < record.since]
    return bool(earlier) and earlier[-1].to is DisplayStatus.OFF


def _latest_boot(slot: Node, record: Boot, woken_by: str, now: datetime) -> BootRow | None:
    start, command = record.began_at or record.since, record.command
    if start is None:
        return None
    ending = Ending(command.cause) if command.may_take_effect and command.cause else None
    if record.state in _RESPONDING:
        return BootRow(start=start, woken_by=woken_by, ending=ending)
    # After its kubelet has gone silent, a machine can go on answering its activity check.
    until = max(filter(None, [record.silent_since, record.checked_at, command.at]), default=record.device_at or now)
    if command.succeeded and command.at and until > command.at + _MAX_SHUTDOWN_TIME:
        until = command.at  # The operator has noticed the power-off only later, for example after its own outage.
    # A machine can be off before its shutdown Job reports the command. The ending is undecided until then.
    if ending is None and not ShutdownProgress.read(slot).in_progress:
        ending = Ending.UNKNOWN if command.may_take_effect else Ending.SILENT
    return BootRow(start=start, until=max(start, until), woken_by=woken_by, ending=ending)


def _failed_boot(record: Boot) -> BootRow | None:
    startup, failed_at = record.startup, record.failed_at
    if startup is None or failed_at is None or failed_at < startup.at or record.state in _RESPONDING:
        return None
    woken_by = sanitize_message(startup.requester, MAX_TEXT_LENGTH)
    return BootRow(start=startup.at, until=failed_at, woken_by=woken_by, ending=Ending.BOOT_FAILED)


def _find_gap(slot: Node) -> GapCause | None:
    """A gap is a time that the energy record counts as unknown, so that the timeline agrees with the figures."""
    state = slot.status.energy.without_days().open_interval.state if slot.status.energy else None
    if state is EnergyState.UNKNOWN and slot.status.display_status is DisplayStatus.RECLAIMED:
        return GapCause.RECLAIMED
    is_unknown = state is EnergyState.UNKNOWN or (state is EnergyState.OFF and possibly_on_since(slot))
    return GapCause.NO_ANSWER if is_unknown else None
