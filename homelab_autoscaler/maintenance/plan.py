"""Decides when each machine of a pool gets its next maintenance wake, or what blocks it.

The functions are pure. The controller and `explain` both call them. See docs/guides/maintenance.md#maintenance-wake.
"""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import Windows
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Maintenance
from homelab_autoscaler.claim.attempts import needs_summary
from homelab_autoscaler.claim.availability import AvailabilityInput, find_obstacles
from homelab_autoscaler.claim.deadlines import MAX_CORDON_WAIT
from homelab_autoscaler.claim.ranking import locked_until
from homelab_autoscaler.claim.sources import BACKGROUND, MAINTENANCE, is_background, is_in_target, source_of
from homelab_autoscaler.lifecycle.rules.hosts import claim_created_for
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput
from homelab_autoscaler.phase import has_foreign_cordon
from homelab_autoscaler.phase.history import last_running_at
from homelab_autoscaler.runtime import wait_start
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.notes import schedule_notes
from homelab_autoscaler.schedule.parser import parse_schedule, validate_windows
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.schedule.window import is_window_open, next_change
from homelab_autoscaler.slot.freeze import find_active_freeze

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.validation import FieldError
    from homelab_autoscaler.settings import Settings

_RETRY_DELAY: Final = timedelta(hours=24)
_MIN_RETRY_DELAY: Final = timedelta(hours=1)


@dataclass(frozen=True, slots=True)
class NextWake:
    """The next maintenance wake of a machine that is off.

    Attributes:
        off_since: When the machine was last in the cluster.
        due_at: When the machine has been off for `afterOff`, and the delay after a boot that did not succeed is over.
        at: The earliest time from now on at which the wake is due and a window is open. None if the windows are
            invalid.
        blocked_by: What would prevent the wake now, worded to follow "because". "" if nothing does.
    """

    off_since: datetime
    due_at: datetime
    at: datetime | None
    blocked_by: str = ""

    def should_start(self, now: datetime) -> bool:
        """Return whether the machine is to be claimed now."""
        return self.at is not None and self.at <= now and not self.blocked_by


def maintenance_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the machine of a wake that has started. Its duration counts from readiness."""
    snapshot, claim = inputs.snapshot, claim_created_for(inputs, MAINTENANCE)
    if claim is None:
        return
    spec, now = snapshot.group.spec.maintenance if snapshot.group else None, snapshot.now
    if claim.status.ready_at is not None:
        duration = (spec or Maintenance()).duration
        until = wait_start(claim.status.ready_at, snapshot.clock_jump, within=duration) + duration
        yield from [MachineRequest(MAINTENANCE, until=until)] if now < until else []
    elif claim.committed or (spec is not None and next_open_time(spec, now) == now):
        yield MachineRequest(MAINTENANCE, is_polled=True)


def upgrade_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Keep the machine of a maintenance wake or a rollout on while a tool such as kured has cordoned its node."""
    claim, until = inputs.snapshot.live_claim, upgrade_wait_end(inputs.snapshot)
    if claim is not None and until is not None:
        yield MachineRequest(source_of(claim), "its node is cordoned", until, wakes=False)


def upgrade_wait_end(snapshot: SlotSnapshot) -> datetime | None:
    """Return until when another controller's cordon keeps such a claim from ending, or None if it does not."""
    claim, node = snapshot.live_claim, snapshot.node
    if claim is None or claim.status.ready_at is None or source_of(claim) not in BACKGROUND:
        return None
    until = claim.status.ready_at + MAX_CORDON_WAIT
    return until if node and has_foreign_cordon(node) and snapshot.now < until else None


def should_wake(inputs: RequestInput) -> bool:
    """Return whether the machine's wake starts now."""
    snapshot, group, wake = inputs.snapshot, inputs.snapshot.group, next_wake(inputs.snapshot, inputs.settings)
    if wake is None or group is None or not wake.should_start(snapshot.now):
        return False
    if any(needs_summary(claim, snapshot.slot.status.last_claim) for claim in snapshot.claims):
        return False  # A claim has only just ended. That is recorded first, and postpones the wake.
    others = [other for other in inputs.operator.pool_snapshots(group) if other.key != snapshot.key]
    return plan_wakes([snapshot, *others], inputs.settings)[snapshot.slot.name].should_start(snapshot.now)


def plan_wakes(snapshots: Sequence[SlotSnapshot], settings: Settings) -> dict[str, NextWake]:
    """Return the next wake of each machine that is off, by slot name. At most one of them starts now.

    Args:
        snapshots: All slots of one pool. The result is empty if the pool has no `spec.maintenance`.
        settings: The operator's settings.
    """
    wakes = {snapshot.slot.name: wake for snapshot in snapshots if (wake := next_wake(snapshot, settings))}
    if not wakes:
        return {}
    now = max(snapshot.now for snapshot in snapshots)
    blocker = _pool_blocker(snapshots)
    # A machine whose boot failed is due again later than the others, so it cannot starve them.
    for name, wake in sorted(wakes.items(), key=lambda entry: (entry[1].due_at, entry[0])):
        if not wake.should_start(now):
            continue
        wakes[name] = replace(wake, blocked_by=blocker)
        blocker = blocker or f"machine {name} is woken first, and a pool wakes one machine at a time"
    return wakes


def next_wake(snapshot: SlotSnapshot, settings: Settings) -> NextWake | None:
    """Return the machine's next wake regardless of the other machines. None if it is on or has no maintenance."""
    group, claim = snapshot.group, snapshot.owning_claim
    if group is None or group.spec.maintenance is None or snapshot.is_running or (claim and claim.active):
        return None
    if not snapshot.node_name:
        return None
    spec, now = group.spec.maintenance, snapshot.now
    # A time in the future comes from a wrong clock.
    off_since = min(last_running_at(snapshot.slot, snapshot.shutdown_ended_at()) or now, now)
    due_at = max(filter(None, (off_since + spec.after_off, _retry_at(snapshot, spec))))
    if errors := validate_maintenance(spec):
        return NextWake(off_since, due_at, None, str(errors[0]))
    at = next_open_time(spec, max(due_at, snapshot.now))
    return NextWake(off_since, due_at, at, _slot_blocker(snapshot, group, settings))


def machine_to_wake(wakes: Mapping[str, NextWake], now: datetime) -> str | None:
    """Return the name of the slot that is to be claimed now, given the result of `plan_wakes`."""
    return next((name for name, wake in wakes.items() if wake.should_start(now)), None)


def is_at_max_size(snapshots: Sequence[SlotSnapshot]) -> bool:
    """Return whether the pool, given as all its slots, may not get another machine."""
    max_size = snapshots[0].group.spec.max_size if snapshots and snapshots[0].group else None
    size = sum(any(map(is_in_target, entry.claims)) for entry in snapshots if entry.node_name)
    return max_size is not None and size >= max_size


def validate_maintenance(spec: Maintenance) -> list[FieldError]:
    """Return the errors in the windows and the time zone."""
    return validate_windows(_windows(spec), "spec.maintenance")


def maintenance_notes(group: Group) -> list[str]:
    """Return how the pool's maintenance windows are understood, if the user may have meant something else."""
    return schedule_notes(_windows(group.spec.maintenance), "spec.maintenance") if group.spec.maintenance else []


def next_open_time(spec: Maintenance, when: datetime) -> datetime | None:
    """Return the first time from `when` on at which a window is open, or None if the windows are invalid."""
    try:
        calendar = parse_schedule(_windows(spec))
    except ValueError:
        return None
    if not spec.windows or is_window_open(calendar, when):
        return when
    opening = next_change(calendar, when)
    return opening.at if opening else None


def _windows(spec: Maintenance) -> Windows:
    return Windows.model_validate(spec.model_dump(include={"windows", "timezone"}, exclude_unset=True))


def _retry_at(snapshot: SlotSnapshot, spec: Maintenance) -> datetime | None:
    """Return the end of the delay after a boot that failed or was cancelled, or None if there was none.

    The claim of another source counts too, so that a wake neither undoes an `auto` nor competes with a retry.
    """
    last = snapshot.slot.status.last_claim
    if last is None or last.reached_ready or last.finished_at is None or last.finished_at > snapshot.now:
        return None
    return last.finished_at + max(min(_RETRY_DELAY, spec.after_off), _MIN_RETRY_DELAY)


def _slot_blocker(snapshot: SlotSnapshot, group: Group, settings: Settings) -> str:
    """Return why the slot may not be claimed for maintenance now, or ""."""
    slot, now = snapshot.slot, snapshot.now
    if not snapshot.is_reclaimed and (freeze := find_active_freeze(group, now)):
        return freeze.message
    inputs = AvailabilityInput(slot, snapshot.claims, snapshot.jobs, snapshot.node, snapshot.is_reclaimed, group=group)
    if obstacle := next(find_obstacles(inputs, now, settings), None):
        return obstacle.message
    schedules = SlotSchedules(ScheduleStateCache())
    closed, grace_end = schedules.find_closed(slot, snapshot.schedules, now), snapshot.return_grace_until
    blockers = (
        closed and closed.message,
        schedules.requires_machine(snapshot.schedules, now) and "its schedule decides whether it is on in this window",
        grace_end and f"its owner has just returned it, and may use it until {format_time(grace_end)}",
        snapshot.owning_claim is not None and "its last claim is still being cleaned up",
        locked_until(slot, now, settings) and "its slot is locked",
    )
    return next((blocker for blocker in blockers if isinstance(blocker, str)), "")


def _pool_blocker(snapshots: Sequence[SlotSnapshot]) -> str:
    """Return why no machine of the pool may be woken now, or ""."""
    for snapshot in snapshots:
        if snapshot.activity.reports_use_or_failure:
            continue  # Its wake is over, and its use has no time limit.
        claim = snapshot.owning_claim
        has_wake = claim is not None and source_of(claim) is MAINTENANCE and is_background(claim)
        if has_wake or (claim is None and snapshot.awaits_boot):
            return f"machine {snapshot.slot.name} is not off yet, and a pool wakes one machine at a time"
    return "the pool has reached its spec.maxSize" if is_at_max_size(snapshots) else ""
