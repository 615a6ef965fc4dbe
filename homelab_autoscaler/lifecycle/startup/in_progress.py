"""Counts the startups in progress on each circuit and finds the latest power-on in each pool.

A booting machine draws more power than an idle one, and many booting at once can trip a breaker. Two settings prevent
that. A slot's `spec.circuit` limits concurrent boots on a circuit, across pools. A Group's `spec.bootSpacing` sets the
minimum time between power-ons. `StartupsInProgress.check` applies both limits to a new startup.

The counts come from claims and Jobs, so they survive a restart. A machine counts as booting from the creation of its
suspended Job until its claim is ready or terminal. If the claim is deleted, it counts until the Job ends. A stuck
startup stops counting after `Settings.stuck_threshold`, so it cannot block others forever.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, NamedTuple, Protocol

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.deadlines import awaits_startup_retry, stuck_timeout
from homelab_autoscaler.lifecycle.jobs.client import job_timeout_start
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.slot.job_identity import identify_job
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.settings import Settings


class NamespacedName(NamedTuple):
    """Identifies a slot or a pool."""

    namespace: str
    name: str


class _PowerOn(NamedTuple):
    """A power-on command that was sent, or is about to be sent, for a claim."""

    claim_uid: str
    at: datetime


class StartupSource(Protocol):
    """Provides slots, claims and Jobs, from the caches or from the API server."""

    def slots_on_circuit(self, name: str) -> Sequence[Node]:
        """Return the slots on the circuit."""

    def slots_in_pool(self, pool: NamespacedName) -> Sequence[Node]:
        """Return the slots in the pool."""

    def claims_of(self, slot: Node) -> Iterable[NodeClaim]:
        """Return all claims for the slot."""

    def jobs_of(self, slot: Node) -> Iterable[Job]:
        """Return the slot's startup Jobs. Jobs of other types may be included."""


@dataclass(frozen=True, slots=True)
class StartupRequest:
    """A startup that is about to begin.

    Attributes:
        slot: The slot to start.
        claim_uid: The UID of the requesting claim.
        created_at: When the claim was created. The oldest claim goes first.
        circuit: The slot's electrical circuit, or "".
        pool: The slot's pool.
        spacing: The minimum time between two power-ons in the pool, or None.
    """

    slot: NamespacedName
    claim_uid: str
    created_at: datetime
    circuit: str
    pool: NamespacedName
    spacing: timedelta | None

    @property
    def has_limits(self) -> bool:
        """Whether a circuit limit or boot spacing applies."""
        return bool(self.circuit or self.spacing)


@dataclass(frozen=True, slots=True)
class ThrottleWait:
    """The reason that a startup has to wait.

    Attributes:
        condition: The slot condition that explains it.
        until: When the wait ends, or None if it ends when another startup finishes.
    """

    condition: Condition
    until: datetime | None


class StartupsInProgress:
    """The startups in progress at one point in time. Circuits and pools are evaluated on demand."""

    def __init__(self, source: StartupSource, now: datetime, settings: Settings) -> None:
        self._source = source
        self._now = now
        self._settings = settings
        self._booting_by_circuit: dict[str, set[NamespacedName]] = {}
        self._power_ons_by_pool: dict[NamespacedName, list[_PowerOn]] = {}

    def check(self, request: StartupRequest) -> ThrottleWait | None:
        """Return why the startup must wait, or None if it may begin now."""
        if request.circuit:
            limit = min(circuit_limits(self._source.slots_on_circuit(request.circuit)), default=None)
            if limit is not None and len(self._booting_slots(request.circuit) - {request.slot}) >= limit:
                return ThrottleWait(conditions.circuit_busy(request.circuit, limit), until=None)
        if request.spacing:
            # Ignore a power-on that is more than one spacing in the future. It comes from a wrong clock, and counting
            # it would block the pool until then.
            other_power_on_times = [
                power_on.at
                for power_on in self._pool_power_ons(request.pool)
                if power_on.claim_uid != request.claim_uid and power_on.at <= self._now + request.spacing
            ]
            if other_power_on_times:
                until = max(other_power_on_times) + request.spacing
                if self._now < until:
                    return ThrottleWait(conditions.boot_spacing(request.pool.name, request.spacing), until)
        return None

    def add(self, request: StartupRequest) -> None:
        """Count this startup in later checks."""
        if request.circuit:
            self._booting_slots(request.circuit).add(request.slot)
        self._pool_power_ons(request.pool).append(_PowerOn(request.claim_uid, self._now))

    def _booting_slots(self, circuit: str) -> set[NamespacedName]:
        """Return the slots on the circuit whose machines are booting."""
        if circuit not in self._booting_by_circuit:
            slots = self._source.slots_on_circuit(circuit)
            self._booting_by_circuit[circuit] = {
                NamespacedName(slot.namespace, slot.name) for slot in slots if self._is_slot_booting(slot)
            }
        return self._booting_by_circuit[circuit]

    def _is_slot_booting(self, slot: Node) -> bool:
        if any(not job.finished and not self._is_stuck_suspended(job) for job, _ in self._startup_jobs(slot)):
            return True
        return any(self._is_claim_booting(slot, claim) for claim in self._source.claims_of(slot))

    def _is_claim_booting(self, slot: Node, claim: NodeClaim) -> bool:
        if claim.phase is not ClaimPhase.BOOTING or claim.deleting or awaits_startup_retry(claim):
            return False
        since = claim.status.started_at or claim.metadata.creation_timestamp or self._now
        return self._now < since + stuck_timeout(claim, slot, self._settings)

    def _startup_jobs(self, slot: Node) -> Iterable[tuple[Job, str]]:
        """Yield each startup Job of the slot with the UID of the claim that requested it."""
        for job in self._source.jobs_of(slot):
            job_id = identify_job(job)
            if job_id is not None and job_id.job_type == names.JOB_TYPE_STARTUP:
                yield job, job_id.requester_uid

    def _is_stuck_suspended(self, job: Job) -> bool:
        """Return whether the Job has been suspended past the stuck threshold. A running Job has its own deadline."""
        created = job.metadata.creation_timestamp or self._now
        return job.suspended and self._now >= created + timedelta(seconds=self._settings.stuck_threshold())

    def _pool_power_ons(self, pool: NamespacedName) -> list[_PowerOn]:
        """Return each known power-on in the pool."""
        if pool not in self._power_ons_by_pool:
            slots = self._source.slots_in_pool(pool)
            self._power_ons_by_pool[pool] = [entry for slot in slots for entry in self._slot_power_ons(slot)]
        return self._power_ons_by_pool[pool]

    def _slot_power_ons(self, slot: Node) -> Iterable[_PowerOn]:
        """Yield each known power-on of the slot. Duplicates do no harm, because only the latest time matters.

        The times come from three places:

        - Claims that have `powerRequestedAt`.
        - Startup Jobs. A suspended Job may start at any moment, so it counts as a power-on now.
        - The slot's pending shutdown annotation, which remains after the claim and the Job are deleted. It is written
          before the power-on command, so its `committed_at` approximates the time of that command.
        """
        yielded_claim_uids = set()
        for claim in self._source.claims_of(slot):
            if claim.status.power_requested_at is not None:
                yielded_claim_uids.add(claim.uid)
                yield _PowerOn(claim.uid, claim.status.power_requested_at)
        for job, claim_uid in self._startup_jobs(slot):
            if not job.suspended:
                job_started_at = job_timeout_start(job, self._now)
                yield _PowerOn(claim_uid, job_started_at)
            elif not self._is_stuck_suspended(job):
                yield _PowerOn(claim_uid, self._now)
        pending = PendingShutdown.read(slot)
        # Skip the annotation if no command was sent (`cancelled`), or if its claim has already provided a time.
        if pending is None or pending.cancelled or pending.claim_uid in yielded_claim_uids:
            return
        if pending.pending_since is not None:
            yield _PowerOn(pending.claim_uid, pending.pending_since)


def circuit_limits(slots: Iterable[Node]) -> set[int]:
    """Return the distinct `maxBooting` values of the slots. The smallest one applies."""
    return {slot.spec.circuit.max_booting for slot in slots if slot.spec.circuit is not None}
