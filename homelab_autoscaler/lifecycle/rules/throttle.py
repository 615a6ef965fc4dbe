"""Limits how many machines on one electrical circuit boot at once, so that they do not trip its breaker.

Everything is derived from slots, claims and Jobs, so the limit and the order of waiting claims survive a restart. Like
every guard, the limit is checked again on the API server while the startup Job is still suspended. Suspended Jobs count
as boots, so of two simultaneous startups at least one sees the other, even in another operator process.
"""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.deadlines import stuck_timeout
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.job_identity import job_slot_name, job_type, slot_of_probe
from homelab_autoscaler.slot.serial_boots import SerialBoots, boots_serially

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def has_boot_limit(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine's startup may have to wait for other boots."""
    return snapshot.slot.spec.circuit is not None or boots_serially(snapshot.slot, snapshot.group)


def find_circuit_wait(
    snapshot: SlotSnapshot, settings: Settings, jobs: Sequence[Job], claims: Iterable[NodeClaim], slots: Iterable[Node]
) -> Condition | None:
    """Return why the owning claim's startup has to wait for its circuit, or None if it may begin.

    It waits if the other machines that are booting, or are waiting with an older claim, use up the limit.
    A wake Job counts as a boot for as long as it exists. `jobs`, `claims` and `slots` are those of all pools.
    """
    slot, circuit = snapshot.slot, snapshot.slot.spec.circuit
    others = [other for other in slots if other.uid != slot.uid]
    ahead = _slots_ahead(snapshot, settings, jobs, claims, others)
    is_pool_booting = any((other.namespace, other.group) == (slot.namespace, slot.group) for other in ahead)
    if is_pool_booting and boots_serially(slot, snapshot.group):
        message = (
            f"waiting for another machine of pool {slot.group}, which boots one machine at a time. To change that, set "
            f"a new spec.circuit on its slots, or remove the annotation {SerialBoots.annotation} from its Group"
        )
        return conditions.waiting(conditions.CIRCUIT_BUSY, message)
    if circuit is None:
        return None
    limits = {
        other.uid: other.spec.circuit.max_booting
        for other in others
        if other.spec.circuit and other.spec.circuit.name == circuit.name
    }
    limit = min([circuit.max_booting, *limits.values()])
    message = (
        f'waiting for another machine on circuit "{circuit.name}" to finish booting (spec.circuit.maxBooting is '
        f"{limit}). The machine that has waited longest boots next"
    )
    is_busy = sum(other.uid in limits for other in ahead) >= limit
    return conditions.waiting(conditions.CIRCUIT_BUSY, message) if is_busy else None


def _slots_ahead(
    snapshot: SlotSnapshot, settings: Settings, jobs: Sequence[Job], claims: Iterable[NodeClaim], slots: Iterable[Node]
) -> list[Node]:
    """Return the slots whose machines are booting, or are waiting with an older claim."""
    own_claim, now = snapshot.owning_claim, snapshot.now
    others = {(slot.namespace, slot.name): slot for slot in slots}
    ahead = {(job.namespace, job_slot_name(job)) for job in jobs if _is_active_startup(job, now, settings)}
    waking = {key for job in jobs for key in slot_of_probe(job, names.JOB_TYPE_WAKE)}
    ahead |= {key for key in others if "/".join(key) in waking}
    ahead |= {key for key, other in others.items() if Boot.read(other).awaited_startup(now)}
    for claim in claims:
        other = others.get(key := (claim.namespace, claim.slot_name))
        is_older = own_claim is not None and _age_order(claim, now) < _age_order(own_claim, now)
        if other and (_is_booting(claim, other, now, settings) or (is_older and _is_waiting(claim, other))):
            ahead.add(key)
    return [slot for key, slot in others.items() if key in ahead]


def _is_active_startup(job: Job, now: datetime, settings: Settings) -> bool:
    """Return whether the Job counts as a boot. A Job that stays suspended for too long does not."""
    age = now - (job.metadata.creation_timestamp or now)
    is_stuck = job.suspended and age >= timedelta(seconds=settings.stuck_threshold())
    return job_type(job) == names.JOB_TYPE_STARTUP and not job.finished and not is_stuck


def _is_booting(claim: NodeClaim, slot: Node, now: datetime, settings: Settings) -> bool:
    has_startup = claim.wants_machine and claim.phase is ClaimPhase.BOOTING and bool(claim.status.job_name)
    return has_startup and now < (claim.status.started_at or now) + stuck_timeout(claim, slot, settings)


def _is_waiting(claim: NodeClaim, slot: Node) -> bool:
    """Return whether the claim waits for the circuit. A claim that waits for a host must not delay that host."""
    return claim.is_starting_up and any(entry.reason == conditions.CIRCUIT_BUSY for entry in slot.status.conditions)


def _age_order(claim: NodeClaim, now: datetime) -> tuple[datetime, str]:
    return claim.metadata.creation_timestamp or now, claim.uid
