"""Builds the overview of all machines, with totals per pool."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import MachineCondition, ScheduledMachine
from homelab_api.v2alpha1 import Group, GroupCondition, NodeClaim, NodeReclaim, ReclaimPhase, ReclaimSource, SlotPhase
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.views.energy import EnergyUsage, sum_energy
from homelab_autoscaler.views.machine import MachineObjects, group_by_slot
from homelab_autoscaler.views.models import Counts, GroupReport, MachineReport, PoolReport, ReclaimReport, Refusal
from homelab_autoscaler.views.reports import (
    DECISION_KINDS,
    blocking_conditions,
    energy_report,
    machine_energy,
    machine_report,
    schedule_report,
)

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.snapshot import PoolSnapshot


class _CachedReport(NamedTuple):
    version: Hashable
    report: MachineReport
    energy: EnergyUsage


class PoolReporter:
    """Builds pool reports and caches the report of each machine. Not thread-safe.

    The same report object is returned for a machine until its `version` changes.
    """

    def __init__(self, settings: Settings, schedule_cache: ScheduleStateCache) -> None:
        self._settings = settings
        self._schedule_cache = schedule_cache
        self._cache: dict[str, _CachedReport] = {}

    def report(self, snapshot: PoolSnapshot) -> PoolReport:
        """Return the report for everything in the snapshot, sorted by namespace and name."""
        self._cache = {machine.key: self._get_or_build(machine) for machine in group_by_slot(snapshot)}
        entries = list(self._cache.values())
        unread = snapshot.unread
        schedules = sorted(snapshot.schedules, key=lambda entry: (entry.namespace, entry.name))
        blockers: list[Refusal] = []
        for group in snapshot.groups:
            blockers += blocking_conditions(group, GroupCondition, group.status.conditions)
        for entry in entries:
            blockers += entry.report.refusals
        for schedule in schedules:
            blockers += blocking_conditions(schedule, MachineCondition, schedule.status.conditions)
        schedule_reports = tuple(schedule_report(entry, self._schedule_cache, snapshot.at) for entry in schedules)
        reclaim_reports = tuple(sorted(_reclaim_reports(snapshot), key=lambda entry: (entry.namespace, entry.name)))
        return PoolReport(
            counts=_count_machines(entries, snapshot),
            energy=energy_report(sum_energy([entry.energy for entry in entries])),
            groups=tuple(_group_reports(entries, snapshot)),
            machines=tuple(entry.report for entry in entries),
            refusals=tuple(blockers),
            refusing=len(blockers) if unread.isdisjoint({Group, NodeClaim, ScheduledMachine}) else None,
            reclaims=None if NodeReclaim in unread else reclaim_reports,
            schedules=None if ScheduledMachine in unread else schedule_reports,
        )

    def _get_or_build(self, machine: MachineObjects) -> _CachedReport:
        previous = self._cache.pop(machine.key, None)
        version = machine.version
        if previous is not None and previous.version == version:
            return previous
        time.sleep(0)  # Release the GIL. Otherwise a controller thread would wait 5 ms for it after each API request.
        energy = machine_energy(machine)
        return _CachedReport(version, machine_report(machine, energy, self._schedule_cache, self._settings), energy)


def _group_reports(entries: Sequence[_CachedReport], snapshot: PoolSnapshot) -> Iterator[GroupReport]:
    health = {(group.namespace, group.name): group.status.health for group in snapshot.groups}
    members: dict[tuple[str, str], list[_CachedReport]] = {key: [] for key in health}
    for entry in entries:
        members.setdefault((entry.report.namespace, entry.report.group), []).append(entry)
    for key in sorted(members):
        energy = energy_report(sum_energy([entry.energy for entry in members[key]]))
        yield GroupReport(*key, health.get(key), _count_machines(members[key], snapshot), energy)


def _count_machines(entries: Sequence[_CachedReport], snapshot: PoolSnapshot) -> Counts:
    reports = [entry.report for entry in entries]
    unread = snapshot.unread
    return Counts(
        machines=len(reports),
        on=None if CoreNode in unread else sum(report.on is True for report in reports),
        off=None if CoreNode in unread else sum(report.on is False for report in reports),
        wanted=None if NodeClaim in unread else sum(report.wanted is True for report in reports),
        free=sum(report.free is True for report in reports) if unread.isdisjoint(DECISION_KINDS) else None,
        exhausted=sum(report.exhausted for report in reports),
        reclaimed=[report.phase for report in reports].count(SlotPhase.RECLAIMED),
    )


def _reclaim_reports(snapshot: PoolSnapshot) -> Iterator[ReclaimReport]:
    for reclaim in snapshot.reclaims:
        spec = reclaim.spec
        since = spec.requested_at or reclaim.metadata.creation_timestamp
        yield ReclaimReport(
            reclaim.namespace, reclaim.name, reclaim.slot_name, reclaim.status.phase, spec.source, spec.reason, since
        )
    for machine in snapshot.schedules:
        reclaim_status = machine.status.reclaim
        if machine.spec.slot_ref is None and reclaim_status is not None and is_capi_reclaimed(machine):
            phase = ReclaimPhase.HELD if reclaim_status.handled_at else ReclaimPhase.EJECTING
            source = ReclaimSource.MANUAL if reclaim_status.by_hand else ReclaimSource.AGENT
            yield ReclaimReport(
                namespace=machine.namespace,
                name=machine.name,
                slot=None,
                phase=phase,
                source=source,
                reason=reclaim_status.reason,
                since=reclaim_status.handled_at,
            )
