"""All machines at a glance, with their sums."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import MachineCondition, ScheduledMachine
from homelab_api.v2alpha1 import Group, GroupCondition, NodeClaim, NodeReclaim, ReclaimPhase, ReclaimSource, SlotPhase
from homelab_autoscaler.facts.energy import Energy, together
from homelab_autoscaler.facts.machine import Machine, machines
from homelab_autoscaler.facts.refusals import refusals
from homelab_autoscaler.facts.report import Counts, GroupReport, MachineReport, PoolReport, ReclaimReport
from homelab_autoscaler.facts.reporting import DECIDING, energy_of, energy_report, machine_report, schedule_report
from homelab_autoscaler.reclaim.comeback import with_owner

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterator, Sequence

    from homelab_autoscaler.facts.snapshot import Snapshot
    from homelab_autoscaler.schedule.reading import Readings
    from homelab_autoscaler.settings import Settings


class _Kept(NamedTuple):
    version: Hashable
    report: MachineReport
    energy: Energy


class PoolReporter:
    """Makes reports. That of a machine is the very same object until its version changes. For one thread at a time."""

    def __init__(self, settings: Settings, readings: Readings) -> None:
        self._settings = settings
        self._readings = readings
        self._kept: dict[str, _Kept] = {}

    def report(self, snapshot: Snapshot) -> PoolReport:
        """Everything in the snapshot, by namespace and name."""
        self._kept = {machine.key: self._of(machine) for machine in machines(snapshot)}
        kept, unread = list(self._kept.values()), snapshot.unread
        schedules = sorted(snapshot.schedules, key=lambda entry: (entry.namespace, entry.name))
        refused = (
            *(found for group in snapshot.groups for found in refusals(group, GroupCondition, group.status.conditions)),
            *(found for entry in kept for found in entry.report.refusals),
            *(found for entry in schedules for found in refusals(entry, MachineCondition, entry.status.conditions)),
        )
        timed = tuple(schedule_report(entry, self._readings, snapshot.at) for entry in schedules)
        held = tuple(sorted(_reclaims(snapshot), key=lambda entry: (entry.namespace, entry.name)))
        return PoolReport(
            counts=_counts(kept, snapshot),
            energy=energy_report(together([entry.energy for entry in kept])),
            groups=tuple(_groups(kept, snapshot)),
            machines=tuple(entry.report for entry in kept),
            refusals=refused,
            refusing=len(refused) if unread.isdisjoint({Group, NodeClaim, ScheduledMachine}) else None,
            reclaims=None if NodeReclaim in unread else held,
            schedules=None if ScheduledMachine in unread else timed,
        )

    def _of(self, machine: Machine) -> _Kept:
        known, version = self._kept.pop(machine.key, None), machine.version
        if known is not None and known.version == version:
            return known
        time.sleep(0)  # Hands over the interpreter: a controller would wait 5 ms for it after each of its requests.
        energy = energy_of(machine)
        return _Kept(version, machine_report(machine, energy, self._readings, self._settings), energy)


def _groups(kept: Sequence[_Kept], snapshot: Snapshot) -> Iterator[GroupReport]:
    health = {(group.namespace, group.name): group.status.health for group in snapshot.groups}
    members: dict[tuple[str, str], list[_Kept]] = {key: [] for key in health}
    for entry in kept:
        members.setdefault((entry.report.namespace, entry.report.group), []).append(entry)
    for key in sorted(members):
        energy = energy_report(together([entry.energy for entry in members[key]]))
        yield GroupReport(*key, health.get(key), _counts(members[key], snapshot), energy)


def _counts(kept: Sequence[_Kept], snapshot: Snapshot) -> Counts:
    reports, unread = [entry.report for entry in kept], snapshot.unread
    return Counts(
        machines=len(reports),
        on=None if CoreNode in unread else sum(report.on is True for report in reports),
        off=None if CoreNode in unread else sum(report.on is False for report in reports),
        wanted=None if NodeClaim in unread else sum(report.wanted is True for report in reports),
        free=sum(report.free is True for report in reports) if unread.isdisjoint(DECIDING) else None,
        exhausted=sum(report.exhausted for report in reports),
        reclaimed=[report.phase for report in reports].count(SlotPhase.RECLAIMED),
    )


def _reclaims(snapshot: Snapshot) -> Iterator[ReclaimReport]:
    for held in snapshot.reclaims:
        spec, since = held.spec, held.spec.requested_at or held.metadata.creation_timestamp
        yield ReclaimReport(
            held.namespace, held.name, held.slot_name, held.status.phase, spec.source, spec.reason, since
        )
    for machine in snapshot.schedules:
        taken = machine.status.reclaim
        if machine.spec.slot_ref is None and taken is not None and with_owner(machine):
            phase = ReclaimPhase.HELD if taken.handled_at else ReclaimPhase.EJECTING
            source = ReclaimSource.MANUAL if taken.by_hand else ReclaimSource.AGENT
            yield ReclaimReport(machine.namespace, machine.name, None, phase, source, taken.reason, taken.handled_at)
