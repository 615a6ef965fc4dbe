"""What is known of a machine for its energy: whether it counts as on, and what its Jobs read from its meter.

Nothing is polled, and nothing here keeps a report or a claim's end from being written: without a reading, the declared
watts count.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, Reason, SlotPhase
from homelab_api.v2alpha1.energy import ABSENCES_KEPT, Absence, Draw
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.lifecycle.jobs import counts_from
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.lifecycle.scopes import INDEX_SLOT
from homelab_autoscaler.phase import derive
from homelab_autoscaler.phase.booking import Sight
from homelab_autoscaler.phase.stretch import absences_of, in_doubt, tariff_of, used_by
from homelab_autoscaler.power.meter import Reading
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.zones import zone_or_utc

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_api.v2alpha1.energy import ClaimEnergy
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Cache, Leadership

_AWAY: Final = timedelta(minutes=2)
"""A shorter time without a leader is a restart or a handover, and is worth no write."""


class Metering:
    """Gathers what `phase` needs to count energy. Safe between threads."""

    def __init__(self, cache: Cache, pods: JobPods, leadership: Leadership) -> None:
        self._slots = cache.lister(Node)
        self._groups = cache.lister(Group)
        self._jobs = cache.lister(Job)
        self._pods = pods
        self._leadership = leadership

    def sight(self, scope: SlotScope) -> Sight:
        """What the pass knows for the slot's record."""
        slot, tariff = scope.slot, tariff_of(scope.group)
        return Sight(
            at=scope.now,
            state=_draw(scope),
            tariff=tariff,
            zone=zone_or_utc(tariff.time_zone),
            led_since=self._leadership.since,
            away=self.absences(scope.group),
            running=scope.kubelet_speaks,
            released=_released(scope),
            reading_due=slot.spec.may_meter and bool(scope.unfinished(names.JOB_TYPE_STARTUP)),
            first_joules=self._total(slot, scope.jobs, names.JOB_TYPE_STARTUP),
            last_joules=self._total(slot, scope.jobs, names.JOB_TYPE_SHUTDOWN),
        )

    def used_by(self, claim: NodeClaim, now: datetime) -> ClaimEnergy | None:
        """What the machine used for a claim that ends now; None if it never had it."""
        slot = self._slots.get(claim.slot_name, claim.namespace)
        if slot is None:
            return None
        jobs = self._jobs.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")
        away = self.absences(self._groups.get(slot.group, slot.namespace))
        return used_by(claim, slot, away, now, self._total(slot, jobs, names.JOB_TYPE_SHUTDOWN))

    def absences(self, group: Group | None) -> list[Absence]:
        """When the pool had no manager: what it says, and the time before this one if it does not say that yet."""
        known, start, until = absences_of(group), self._leadership.vacant_since, self._leadership.since
        born = group.metadata.creation_timestamp if group else None
        if start is None or until - max(start, born or start) < _AWAY:
            return known
        own = Absence(start=start.replace(microsecond=0), until=until.replace(microsecond=0))
        return known if own in known else [*known, own][-ABSENCES_KEPT:]

    def _total(self, slot: Node, jobs: Iterable[Job], kind: str) -> int | None:
        """Joules that the meter showed to the latest Job of this type in the open stretch."""
        if not slot.spec.may_meter or slot.status.energy is None:
            return None
        since = slot.status.energy.head().open.start
        ends = {end: job for job in jobs if job.succeeded and job_type(job) == kind and (end := ended_at(job))}
        if not ends or max(ends) < since:
            return None
        job = ends[max(ends)]
        if not self._pods.words(job):
            try:
                self._pods.look(job)
            except ApiError:
                return None
        total = Reading.of(self._pods.words(job)).watt_hours
        return None if total is None else round(total * 3600)


def _draw(scope: SlotScope) -> Draw:
    phase = derive(scope.law_input())
    if phase is SlotPhase.RECLAIMED:
        return Draw.UNKNOWN
    if phase not in {SlotPhase.OFF, SlotPhase.PENDING}:
        return Draw.ON
    asked = (claim for claim in scope.claims if claim.committed and claim.status.power_requested_at)
    if phase is SlotPhase.PENDING and (scope.kubelet_speaks or any(map(scope.owes, asked))):
        return Draw.ON  # A new claim does not end the boot of the one before it.
    last = scope.slot.status.last_claim
    ended = scope.owner.status.reason if scope.owner is not None and not scope.owner.live else last and last.reason
    return Draw.UNKNOWN if in_doubt(scope.slot) or (ended is Reason.ABANDONED and not scope.proven_off) else Draw.OFF


def _released(scope: SlotScope) -> datetime | None:
    """When the startup Job was released: as its claim says, or itself while the claim does not yet."""
    owner = scope.owner
    if owner is None:
        return None
    job = next((job for job in scope.jobs if job.name == owner.status.job_name and not job.suspended), None)
    return owner.status.power_requested_at or (counts_from(job, scope.now) if job else None)
