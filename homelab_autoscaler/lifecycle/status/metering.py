"""Collects the inputs for energy accounting: machine state, meter readings and periods without an operator.

Meters are never polled. Readings come from startup and shutdown Jobs. Without a reading, the slot's estimated watts are
used, so metering never blocks a status write. See docs/guides/energy.md.
"""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, Reason, SlotPhase
from homelab_api.v2alpha1.energy import MAX_MANAGER_OUTAGES, EnergyState, ManagerOutage
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.energy.accounting import claim_energy, manager_outages, pool_tariff
from homelab_autoscaler.energy.record import EnergyObservation
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT
from homelab_autoscaler.phase import derive
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.util.time_zones import zone_or_utc

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_api.v2alpha1.energy import ClaimEnergy
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Cache, Leadership

_JOULES_PER_WATT_HOUR: Final = 3600
_MIN_OPERATOR_OUTAGE: Final = timedelta(minutes=2)
"""A shorter period without a leader is a restart or a handover and is not recorded."""


class Metering:
    """Collects energy inputs for slots and claims. Thread-safe."""

    def __init__(self, cache: Cache, pods: JobPodInspector, leadership: Leadership) -> None:
        self._slots = cache.lister(Node)
        self._groups = cache.lister(Group)
        self._jobs = cache.lister(Job)
        self._pods = pods
        self._leadership = leadership

    def sample(self, snapshot: SlotSnapshot) -> EnergyObservation:
        """Return the current inputs for the slot's energy record."""
        slot, tariff = snapshot.slot, pool_tariff(snapshot.group)
        return EnergyObservation(
            at=snapshot.now,
            state=_energy_state(snapshot),
            tariff=tariff,
            zone=zone_or_utc(tariff.time_zone),
            leader_since=self._leadership.since,
            outages=self.operator_outages(snapshot.group),
            running=snapshot.is_running,
            unsuspended_at=_power_requested_at(snapshot),
            reading_due=slot.spec.may_have_meter and bool(snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP)),
            startup_joules=self._meter_total(slot, snapshot.jobs, names.JOB_TYPE_STARTUP),
            shutdown_joules=self._meter_total(slot, snapshot.jobs, names.JOB_TYPE_SHUTDOWN),
        )

    def claim_energy(self, claim: NodeClaim, now: datetime) -> ClaimEnergy | None:
        """Return the energy used during a claim that ends now, or None if it never had the machine."""
        slot = self._slots.get(claim.slot_name, claim.namespace)
        if slot is None:
            return None
        jobs = self._jobs.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")
        outages = self.operator_outages(self._groups.get(slot.group, slot.namespace))
        return claim_energy(claim, slot, outages, now, self._meter_total(slot, jobs, names.JOB_TYPE_SHUTDOWN))

    def operator_outages(self, group: Group | None) -> list[ManagerOutage]:
        """Return the periods in which no operator managed the pool.

        These are the periods in the Group's status, plus the gap before this leader started if it is not recorded yet.
        """
        recorded = manager_outages(group)
        # The gap lasts from the previous leader's last Lease renewal until this process became the leader.
        start, until = self._leadership.vacant_since, self._leadership.since
        if start is None:
            return recorded  # There was no previous leader.
        group_created_at = group.metadata.creation_timestamp if group else None
        unmanaged_time = until - max(start, group_created_at or start)
        if unmanaged_time < _MIN_OPERATOR_OUTAGE:
            return recorded
        latest = ManagerOutage(start=start.replace(microsecond=0), until=until.replace(microsecond=0))
        return recorded if latest in recorded else [*recorded, latest][-MAX_MANAGER_OUTAGES:]

    def _meter_total(self, slot: Node, jobs: Iterable[Job], expected_type: str) -> int | None:
        """Return the meter total in joules from the latest successful Job of this type, or None.

        The total is the meter's cumulative energy counter. A Job counts only if it ended in the open interval of the
        slot's energy record, which began when the machine's `EnergyState` last changed.
        """
        if not slot.spec.may_have_meter or slot.status.energy is None:
            return None
        open_interval = slot.status.energy.without_days().open_interval
        succeeded = (job for job in jobs if job.succeeded and job_type(job) == expected_type)
        jobs_by_end = {ended_at: job for job in succeeded if (ended_at := job_ended_at(job))}
        if not jobs_by_end or max(jobs_by_end) < open_interval.start:
            return None
        job = jobs_by_end[max(jobs_by_end)]
        # The reading is in the power driver's termination message, which is known only after the pods were observed.
        if self._pods.observed_exit(job) is None:
            with suppress(ApiError):
                self._pods.observe(job)
        driver_exit = self._pods.observed_exit(job)
        watt_hours = driver_exit.result.watt_hours if driver_exit else None
        return None if watt_hours is None else round(watt_hours * _JOULES_PER_WATT_HOUR)


def _energy_state(snapshot: SlotSnapshot) -> EnergyState:
    """Return whether the machine counts as on, off or unknown for energy accounting."""
    phase = derive(snapshot.decision_input())
    if phase is SlotPhase.RECLAIMED:
        return EnergyState.UNKNOWN  # The owner controls the power.
    if phase not in {SlotPhase.OFF, SlotPhase.PENDING}:
        return EnergyState.ON
    if phase is SlotPhase.PENDING and (snapshot.is_running or snapshot.awaits_boot):
        return EnergyState.ON  # The new claim is still pending, but the machine is or may be on from earlier.
    probe = snapshot.slot.status.probe
    if snapshot.boot.is_reported_on or (probe and probe.state is ProbeState.NOT_ALLOWED):
        return EnergyState.UNKNOWN
    if _last_end_reason(snapshot) is Reason.ABANDONED and not snapshot.boot.is_shut_down:
        return EnergyState.UNKNOWN  # A user gave up on the shutdown, so the machine may still be on.
    return EnergyState.OFF


def _last_end_reason(snapshot: SlotSnapshot) -> Reason | None:
    """Return the reason with which the slot's latest finished claim ended, or None."""
    if snapshot.owning_claim is not None and not snapshot.owning_claim.active:
        return snapshot.owning_claim.status.reason
    last_claim = snapshot.slot.status.last_claim
    return last_claim.reason if last_claim else None


def _power_requested_at(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the startup Job was unsuspended, from the claim or else from the Job itself."""
    claim = snapshot.owning_claim
    if claim is None:
        return None
    if claim.status.power_requested_at is not None:
        return claim.status.power_requested_at
    job = next((job for job in snapshot.jobs if job.name == claim.status.job_name and not job.suspended), None)
    return job_timeout_start(job, snapshot.now) if job else None
