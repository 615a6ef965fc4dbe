"""Builds the overview of all machines, with totals per pool."""

import time
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.conditions import sanitize_message
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import MachineCondition, ScheduledMachine
from homelab_api.v2alpha1 import Group, GroupCondition, NodeClaim, NodeReclaim, ReclaimPhase, ReclaimSource, SlotPhase
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.runtime.isolation import SkipOnError
from homelab_autoscaler.runtime.recorder.unreadable import UNREADABLE_OBJECT
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.demand import wake_on_demand_report
from homelab_autoscaler.views.energy import EnergyUsage, sum_energy
from homelab_autoscaler.views.machine import MachineObjects, group_by_slot
from homelab_autoscaler.views.models import Counts, GroupReport, MachineReport, PoolReport, Problem, ReclaimReport
from homelab_autoscaler.views.reports import (
    DECISION_KINDS,
    blocking_conditions,
    energy_report,
    machine_energy,
    machine_report,
    schedule_report,
)
from homelab_autoscaler.views.ups import ups_report

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator, Sequence

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.snapshot import PoolSnapshot


class _CachedReport(NamedTuple):
    version: Hashable
    report: MachineReport
    energy: EnergyUsage


class PoolReporter:
    """Builds pool reports and caches the report of each machine. Not thread-safe.

    The same report object is returned for a machine until `MachineObjects.version` changes.
    """

    def __init__(self, settings: Settings, schedule_cache: ScheduleStateCache) -> None:
        self._settings = settings
        self._schedule_cache = schedule_cache
        self._cache: dict[str, _CachedReport] = {}

    def report(self, snapshot: PoolSnapshot) -> PoolReport:
        """Return the report for everything in the snapshot.

        Machines are sorted by namespace, pool and name. Pools, reclaims and schedules are sorted by namespace and name.
        A value is None if it depends on a kind that the snapshot did not read.
        """
        problems: list[Problem] = []  # The conditions that report a problem or a blocked operation.
        machines = group_by_slot(snapshot)
        built = (
            (machine.key, _build_or_report(machine.slot, partial(self._get_or_build, machine), problems))
            for machine in machines
        )
        # Replacing the dict drops the machines that no longer exist.
        self._cache = {key: entry for key, entry in built if entry is not None}
        entries = list(self._cache.values())
        unread_kinds = snapshot.unread
        schedules = sorted(snapshot.schedules, key=lambda schedule: natural_key(schedule.namespace, schedule.name))
        for group in snapshot.groups:
            problems += blocking_conditions(group, GroupCondition, group.status.conditions)
        for entry in entries:
            problems += entry.report.problems
        schedule_reports, slots = [], {(slot.namespace, slot.name): slot for slot in snapshot.slots}
        for schedule in schedules:
            slot = slots.get((schedule.namespace, schedule.spec.slot_ref.name)) if schedule.spec.slot_ref else None
            build = partial(schedule_report, schedule, self._schedule_cache, snapshot.at, slot)
            if (report := _build_or_report(schedule, build, problems)) is not None:
                schedule_reports.append(report)
            problems += blocking_conditions(schedule, MachineCondition, schedule.status.conditions)
        reclaim_reports = tuple(
            sorted(_reclaim_reports(snapshot), key=lambda report: natural_key(report.namespace, report.name))
        )
        problems_are_complete = unread_kinds.isdisjoint({Group, NodeClaim, ScheduledMachine})
        return PoolReport(
            counts=_count_machines(entries, snapshot),
            energy=energy_report(sum_energy([entry.energy for entry in entries])),
            groups=tuple(_group_reports(entries, snapshot)),
            machines=tuple(entry.report for entry in entries),
            problems=tuple(problems),
            problem_count=len(problems) if problems_are_complete else None,
            reclaims=None if NodeReclaim in unread_kinds else reclaim_reports,
            schedules=None if ScheduledMachine in unread_kinds else tuple(schedule_reports),
        )

    def _get_or_build(self, machine: MachineObjects) -> _CachedReport:
        previous = self._cache.pop(machine.key, None)
        version = machine.version
        if previous is not None and previous.version == version:
            return previous
        # Building reports is CPU-bound, so release the GIL between machines. Otherwise a controller thread would wait
        # for Python's thread switch interval (5 ms) after each of its API requests.
        time.sleep(0)
        energy = machine_energy(machine)
        return _CachedReport(version, machine_report(machine, energy, self._schedule_cache, self._settings), energy)


def _build_or_report[R](obj: KubeObject, build: Callable[[], R], problems: list[Problem]) -> R | None:
    """Return the report of one object. If building it fails, add a problem and return None."""
    report = None
    with SkipOnError(obj, "the overview"):
        report = build()
    if report is None:
        message = "The object cannot be shown because of an unexpected error. See the log"
        problems.append(Problem(obj.resource.kind, obj.namespace, obj.name, UNREADABLE_OBJECT, message, None))
    return report


def _group_reports(entries: Sequence[_CachedReport], snapshot: PoolSnapshot) -> Iterator[GroupReport]:
    """Yield a report for each Group, including empty ones, and for each missing Group that a slot names."""
    groups = {(group.namespace, group.name): group for group in snapshot.groups}
    members: dict[tuple[str, str], list[_CachedReport]] = {key: [] for key in groups}
    for entry in entries:
        members.setdefault((entry.report.namespace, entry.report.group), []).append(entry)
    for key in sorted(members, key=lambda key: natural_key(*key)):
        energy = energy_report(sum_energy([entry.energy for entry in members[key]]))
        group = groups.get(key)
        yield GroupReport(
            *key,
            health=group.status.health if group else None,
            wake_on_demand=wake_on_demand_report(group),
            ups=ups_report(group),
            counts=_count_machines(members[key], snapshot),
            energy=energy,
        )


def _count_machines(entries: Sequence[_CachedReport], snapshot: PoolSnapshot) -> Counts:
    """Count the machines by state. A count is None if it depends on a kind that the snapshot did not read."""
    reports = [entry.report for entry in entries]
    unread_kinds = snapshot.unread
    return Counts(
        machines=len(reports),
        on=None if CoreNode in unread_kinds else sum(report.on is True for report in reports),
        off=None if CoreNode in unread_kinds else sum(report.on is False for report in reports),
        claimed=None if NodeClaim in unread_kinds else sum(report.claimed is True for report in reports),
        free=sum(report.free is True for report in reports) if unread_kinds.isdisjoint(DECISION_KINDS) else None,
        exhausted=sum(report.exhausted for report in reports),
        reclaimed=[report.phase for report in reports].count(SlotPhase.RECLAIMED),
    )


def _reclaim_reports(snapshot: PoolSnapshot) -> Iterator[ReclaimReport]:
    """Yield the NodeReclaims, then the reclaims of Cluster API machines, which only their schedule's status records."""
    for reclaim in snapshot.reclaims:
        spec = reclaim.spec
        since = spec.requested_at or reclaim.metadata.creation_timestamp
        reason = sanitize_message(spec.reason)
        yield ReclaimReport(
            reclaim.namespace, reclaim.name, reclaim.slot_name, reclaim.status.phase, spec.source, reason, since
        )
    for schedule in snapshot.schedules:
        reclaim_status = schedule.status.reclaim
        if schedule.spec.slot_ref is None and reclaim_status is not None and is_capi_reclaimed(schedule):
            is_complete = reclaim_status.handled_at is not None
            phase = ReclaimPhase.HELD if is_complete else ReclaimPhase.EJECTING
            source = ReclaimSource.MANUAL if reclaim_status.by_hand else ReclaimSource.AGENT
            yield ReclaimReport(
                namespace=schedule.namespace,
                name=schedule.name,
                slot=None,
                phase=phase,
                source=source,
                reason=reclaim_status.reason,
                since=reclaim_status.handled_at,
            )
