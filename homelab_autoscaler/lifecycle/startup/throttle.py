"""Throttles startups to respect an electrical circuit's boot limit and a pool's boot spacing.

A startup is checked twice. The first check happens before any write, uses the caches, and admits waiting claims oldest
first. The second uses the API server and happens while the startup Job exists but is still suspended. Suspended Jobs
count as boots, so of two simultaneous startups at least one sees the other and deletes its own Job. This holds even
across two operator processes.

The queue of waiting claims is kept in memory. A claim stays in the queue only while its slot keeps being reconciled,
because each reconcile calls `enqueue` again. After a restart the queue is refilled from the cache, and each claim keeps
its position for a short time until its first reconcile.
"""

from __future__ import annotations

import threading
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim, SlotCondition
from homelab_autoscaler.claim.deadlines import awaits_startup_retry
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP, INDEX_SLOT
from homelab_autoscaler.lifecycle.startup import reuse
from homelab_autoscaler.lifecycle.startup.in_progress import (
    NamespacedName,
    StartupRequest,
    StartupsInProgress,
    ThrottleWait,
    circuit_limits,
)
from homelab_autoscaler.runtime import Request
from homelab_autoscaler.slot.job_identity import job_slot_name

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Cache, Client, Lister
    from homelab_autoscaler.settings import Settings

_EARLIEST_TIME: Final = datetime.min.replace(tzinfo=UTC)
INDEX_CIRCUIT: Final = "circuit"
"""Index of slots by electrical circuit name, across pools and namespaces."""


def circuit_of_slot(slot: Node) -> Iterable[str]:
    """Return a slot's keys in `INDEX_CIRCUIT`: the name of its circuit, or nothing if it has none."""
    return (slot.spec.circuit.name,) if slot.spec.circuit else ()


@dataclass(frozen=True, slots=True)
class _QueueEntry:
    """A startup in the queue.

    Attributes:
        request: The startup.
        expires_at: When the entry is dropped, unless `enqueue` is called for it again.
    """

    request: StartupRequest
    expires_at: datetime


_Queue = dict[NamespacedName, _QueueEntry]


class StartupThrottle:
    """Decides which waiting startups may begin. Thread-safe.

    Args:
        cache: The informer cache. Slots must have `INDEX_CIRCUIT`.
        client: The API client, for the uncached check.
        namespace: The namespace that the operator manages, or None for all.
        settings: The operator's settings.
    """

    def __init__(self, cache: Cache, client: Client, namespace: str | None, settings: Settings) -> None:
        self._cached = _CachedSource(cache.lister(Node), cache.lister(NodeClaim), cache.lister(Job))
        self._groups = cache.lister(Group)
        self._client = client
        self._namespace = namespace
        self._settings = settings
        self._retry_interval = timedelta(seconds=settings.retry_interval)
        self._lock = threading.Lock()
        self._queue: _Queue = {}
        self._queue_restored = False

    def check(self, snapshot: SlotSnapshot) -> ThrottleWait | None:
        """Return why the owning claim's startup has to wait, or None if it may begin now. This changes nothing."""
        request = self._request_to_queue(snapshot)
        if request is None:
            return None
        with self._lock:
            return self._find_wait(self._queue_with(request, snapshot.now), request, snapshot.now)

    def enqueue(self, snapshot: SlotSnapshot) -> ThrottleWait | None:
        """Queue the owning claim's startup and `check` it, as one atomic step."""
        request, now = self._request_to_queue(snapshot), snapshot.now
        if request is None:
            return None
        with self._lock:
            self._queue, self._queue_restored = self._queue_with(request, now), True
            wait = self._find_wait(self._queue, request, now)
            if wait is not None:
                # Keep the entry beyond the wait, so that a late reconcile does not cost the claim its position.
                self._queue[request.slot] = _QueueEntry(request, (wait.until or now) + self._retry_interval)
            return wait

    def dequeue(self, snapshot: SlotSnapshot) -> None:
        """Remove a startup that is blocked for a reason other than the throttle, so that it does not hold up others."""
        with self._lock:
            self._queue.pop(NamespacedName(*snapshot.key), None)

    def check_uncached(self, snapshot: SlotSnapshot) -> ThrottleWait | None:
        """Check the limits against the API server. Return why the Job must not be unsuspended, or None."""
        request = _throttled_request(snapshot)
        if request is None:
            return None
        source = _UncachedSource(self._client, self._namespace)
        return StartupsInProgress(source, snapshot.now, self._settings).check(request)

    def slots_to_requeue(self, claim: NodeClaim) -> list[Request]:
        """Return the longest-waiting slots on the claim's circuit and in its pool, which its change may unblock."""
        is_still_starting = claim.is_starting_up and not awaits_startup_retry(claim)
        slot = self._cached.slots.get(claim.slot_name, claim.namespace)
        if not self._queue or is_still_starting or slot is None:
            return []  # No startup is waiting, or this claim has not made room for one.
        with self._lock:
            requests = sorted((entry.request for entry in self._queue.values()), key=_queue_order)
        # The claim's own entry may still be in the queue, and must not take the place of a startup that waits.
        waiting = [request for request in requests if request.claim_uid != claim.uid]
        first = [request for request in waiting if request.spacing and request.pool == (slot.namespace, slot.group)][:1]
        if (circuit := slot.spec.circuit) is not None:
            first += [request for request in waiting if request.circuit == circuit.name][: circuit.max_booting]
        return [Request(*request.slot) for request in first]

    def limit_mismatch_conditions(self, slot: Node) -> list[Condition]:
        """Return a condition if the slots on this slot's circuit have different `maxBooting` values."""
        if slot.spec.circuit is None:
            return []
        distinct_limits = circuit_limits(self._cached.slots_on_circuit(slot.spec.circuit.name))
        if len(distinct_limits) <= 1:
            return []
        message = (
            f'spec.circuit.maxBooting: the slots on circuit "{slot.spec.circuit.name}" have different values '
            f"({' and '.join(map(str, sorted(distinct_limits)))}), so the smallest is used. Set the same value on all "
            "of them"
        )
        return [new_condition(SlotCondition.CIRCUIT_LIMITS_DIFFER, True, "LowestLimitApplies", message)]

    def _request_to_queue(self, snapshot: SlotSnapshot) -> StartupRequest | None:
        """Return None if no limit applies, or if the claim reuses an earlier startup and sends no power command."""
        request = _throttled_request(snapshot)
        return request if request and reuse.find_reusable_startup(snapshot, self._settings) is None else None

    def _queue_with(self, request: StartupRequest, now: datetime) -> _Queue:
        """Return a copy of the queue with this startup, and without those that no longer wait."""
        queue = dict(self._queue.items() if self._queue_restored else self._entries_from_cache(now))
        queue[request.slot] = _QueueEntry(request, now + self._retry_interval)
        return {key: entry for key, entry in queue.items() if self._is_still_waiting(entry, now)}

    def _find_wait(self, queue: _Queue, request: StartupRequest, now: datetime) -> ThrottleWait | None:
        """Return why the startup must wait, after reserving room for each older claim that could start now."""
        in_progress = StartupsInProgress(self._cached, now, self._settings)
        for older in sorted((entry.request for entry in queue.values()), key=_queue_order):
            if older == request:
                break
            if in_progress.check(older) is None:
                in_progress.add(older)
        wait = in_progress.check(request)
        return wait and ThrottleWait(wait.condition, wait.until or now + self._retry_interval)

    def _entries_from_cache(self, now: datetime) -> Iterable[tuple[NamespacedName, _QueueEntry]]:
        """Yield the queue after a restart, so that older claims keep their position for a short time."""
        expires_at = now + timedelta(seconds=self._settings.requeue_delay)
        for slot in self._cached.slots.list():
            group = self._groups.get(slot.group, slot.namespace) if slot.group else None
            for claim in self._cached.claims_of(slot):
                request = _startup_request(slot, group, claim)
                if request.has_limits and claim.is_starting_up:
                    yield request.slot, _QueueEntry(request, expires_at)

    def _is_still_waiting(self, queued: _QueueEntry, now: datetime) -> bool:
        """Return whether the entry has not expired and its claim, according to the cache, still needs a Job."""
        request = queued.request
        claims = self._cached.claims.by_index(INDEX_SLOT, f"{request.slot.namespace}/{request.slot.name}")
        claim = next((entry for entry in claims if entry.uid == request.claim_uid), None)
        if claim is None or now >= queued.expires_at:
            return False
        return claim.is_starting_up and not claim.status.job_name


def _throttled_request(snapshot: SlotSnapshot) -> StartupRequest | None:
    """Return the owning claim's startup, or None if there is no such claim or no limit applies to it."""
    if snapshot.owning_claim is None:
        return None
    request = _startup_request(snapshot.slot, snapshot.group, snapshot.owning_claim)
    return request if request.has_limits else None


def _queue_order(request: StartupRequest) -> tuple[datetime, str]:
    return request.created_at, request.claim_uid


def _startup_request(slot: Node, group: Group | None, claim: NodeClaim) -> StartupRequest:
    return StartupRequest(
        slot=NamespacedName(slot.namespace, slot.name),
        claim_uid=claim.uid,
        created_at=claim.metadata.creation_timestamp or _EARLIEST_TIME,
        circuit=slot.spec.circuit.name if slot.spec.circuit else "",
        pool=NamespacedName(slot.namespace, slot.group),
        spacing=group.spec.boot_spacing if group is not None else None,
    )


class _CachedSource:
    """A `StartupSource` backed by the informer caches."""

    def __init__(self, slots: Lister[Node], claims: Lister[NodeClaim], jobs: Lister[Job]) -> None:
        self.slots = slots
        self.claims = claims
        self._jobs = jobs

    def slots_on_circuit(self, name: str) -> Sequence[Node]:
        return self.slots.by_index(INDEX_CIRCUIT, name)

    def slots_in_pool(self, pool: NamespacedName) -> Sequence[Node]:
        return self.slots.by_index(INDEX_GROUP, f"{pool.namespace}/{pool.name}")

    def claims_of(self, slot: Node) -> Iterable[NodeClaim]:
        return self.claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")

    def jobs_of(self, slot: Node) -> Iterable[Job]:
        return self._jobs.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")


class _UncachedSource:
    """A `StartupSource` backed by three list requests, made on construction."""

    def __init__(self, client: Client, namespace: str | None) -> None:
        # List Jobs first. If a Job finishes between the two lists, its claim shows the startup.
        selector = f"{names.LABEL_JOB_TYPE}={names.JOB_TYPE_STARTUP}"
        self._jobs: dict[NamespacedName, list[Job]] = {}
        for job in client.list(Job, namespace, label_selector=selector).items:
            self._jobs.setdefault(NamespacedName(job.namespace, job_slot_name(job)), []).append(job)
        self._claims: dict[NamespacedName, list[NodeClaim]] = {}
        for claim in client.list(NodeClaim, namespace).items:
            self._claims.setdefault(NamespacedName(claim.namespace, claim.slot_name), []).append(claim)
        self._slots = client.list(Node, namespace).items

    def slots_on_circuit(self, name: str) -> Sequence[Node]:
        return [slot for slot in self._slots if name in circuit_of_slot(slot)]

    def slots_in_pool(self, pool: NamespacedName) -> Sequence[Node]:
        return [slot for slot in self._slots if NamespacedName(slot.namespace, slot.group) == pool]

    def claims_of(self, slot: Node) -> Iterable[NodeClaim]:
        return self._claims.get(NamespacedName(slot.namespace, slot.name), [])

    def jobs_of(self, slot: Node) -> Iterable[Job]:
        return self._jobs.get(NamespacedName(slot.namespace, slot.name), [])
