"""Finds in the changes of cached objects what has ended, and counts it.

What is counted is what the API server stored: a pass that is repeated, or whose reply was lost, adds nothing. What a
manager finds ended at its start was its predecessor's to count.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from homelab_api import names
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import STREAK_REASONS
from homelab_autoscaler.claim.job_identity import identity
from homelab_autoscaler.lifecycle.jobs import unreleased
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.probes import slot_of_probe
from homelab_autoscaler.lifecycle.scopes import INDEX_SLOT
from homelab_autoscaler.monitoring.activity import BootResult, DrainResult, JobResult
from homelab_autoscaler.runtime.event import CreateEvent, DeleteEvent, UpdateEvent

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.monitoring.activity import Activity
    from homelab_autoscaler.monitoring.pool_label import PoolLabel
    from homelab_autoscaler.runtime import Lister
    from homelab_autoscaler.runtime.event import Event

T = TypeVar("T", bound=KubeObject)


@dataclass(frozen=True, slots=True, kw_only=True)
class Ends:
    """Handlers of four informers, quick enough for their own threads. Only pools that exist are counted for.

    Attributes:
        leads: whether this process leads; a standby sees the same changes and counts none.
    """

    activity: Activity
    label: PoolLabel
    leads: Callable[[], bool]
    groups: Lister[Group]
    slots: Lister[Node]
    claims: Lister[NodeClaim]
    jobs: Lister[Job]

    def of_group(self, event: Event[Group]) -> None:
        """Series come and go with their pool."""
        if isinstance(event, CreateEvent):
            self.activity.open(self.label.of_group(event.object))
        elif isinstance(event, DeleteEvent):
            self.activity.close(self.label.of_group(event.object))

    def of_claim(self, event: Event[NodeClaim]) -> None:
        """Count the end of a claim, and that of its boot."""
        old, claim = _change(event)
        if claim is None or (old is not None and (old.phase is claim.phase or not old.live)):
            return
        group = self._counted(claim.namespace, claim.slot_name, claim.spec.group)
        if group is None:
            return
        pool, status = self.label.of_group(group), claim.status
        if not claim.live and status.reason is not None:
            self.activity.claims.labels(pool, claim.phase, status.reason).inc()
        # No boot: the machine was on, or was never asked. Or one that was counted.
        if status.power_requested_at is None or (old is not None and old.status.ready_at is not None):
            return
        if status.ready_at is not None:
            self.activity.boots.labels(pool, BootResult.READY).inc()
            took = (status.ready_at - status.power_requested_at).total_seconds()
            self.activity.boot_seconds.labels(pool).observe(max(0.0, took))
        elif not claim.live:
            result = BootResult.FAILED if status.reason in STREAK_REASONS else BootResult.INTERRUPTED
            self.activity.boots.labels(pool, result).inc()

    def of_job(self, event: Event[Job]) -> None:
        """Count the end of a Job of ours."""
        if isinstance(event, DeleteEvent):
            if not event.object.finished:
                self._job_ended(event.object)
            return
        old, job = _change(event)
        if job is not None and job.finished and not (old is not None and old.finished):
            self._job_ended(job)

    def of_slot(self, event: Event[Node]) -> None:
        """Count a drain when the first shutdown that it was for is over: until then it may be taken up again."""
        old, slot = _change(event)
        if old is None or slot is None or old.metadata.annotations == slot.metadata.annotations:
            return
        ledger = ShutdownLedger.read(slot)
        if ledger.open or ledger.drain_since is None or not ShutdownLedger.read(old).open:
            return
        group = self._counted(slot.namespace, slot.name)
        if group is None or self._jobs_before(slot, ledger):
            return
        pool = self.label.of_group(group)
        if ledger.ended_at is None:
            self.activity.drains.labels(pool, DrainResult.ABORTED).inc()
            return
        job = self.jobs.get(ledger.job_name, slot.namespace)
        made = job.metadata.creation_timestamp if job is not None else None
        took = (ledger.left_since or made or ledger.ended_at) - ledger.drain_since
        limit = group.spec.drain.timeout if ledger.drain_limit is None else ledger.drain_limit
        self.activity.drains.labels(pool, DrainResult.TIMEOUT if took >= limit else DrainResult.CLEARED).inc()
        self.activity.drain_seconds.labels(pool).observe(max(0.0, took.total_seconds()))

    def _jobs_before(self, slot: Node, ledger: ShutdownLedger) -> bool:
        claims = self.claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")
        attempts = next((c.status.shutdown_attempts for c in claims if c.uid == ledger.asker), ledger.attempts)
        return attempts > (0 if ledger.ended_at is None else 1)

    def _job_ended(self, job: Job) -> None:
        if found := identity(job):
            operation, slot = found.kind, found.slot
        elif probed := next(iter(slot_of_probe(job)), ""):
            operation, slot = names.JOB_TYPE_PROBE, probed.partition("/")[2]
        else:
            return
        if (group := self._counted(job.namespace, slot)) is not None:
            self.activity.jobs.labels(self.label.of_group(group), operation, _result(job)).inc()

    def _counted(self, namespace: str, slot_name: str, without_slot: str = "") -> Group | None:
        """The pool for which to count what happened to a slot; None if nothing is counted."""
        if not self.leads():
            return None
        slot = self.slots.get(slot_name, namespace)
        return self.groups.get(without_slot if slot is None else slot.group, namespace)


def _change(event: Event[T]) -> tuple[T | None, T | None]:
    """The object before and after; no first for a new one, and neither where nothing was stored just now."""
    if isinstance(event, UpdateEvent):
        return (event.old if event.old.uid == event.new.uid else None), event.new
    if isinstance(event, CreateEvent) and not event.initial:
        return None, event.object
    return None, None


def _result(job: Job) -> JobResult:
    if job.succeeded:
        return JobResult.SUCCEEDED
    if failure := job.condition("Failed") or job.condition("FailureTarget"):
        return JobResult.TIMEOUT if failure.reason == "DeadlineExceeded" else JobResult.FAILED
    return JobResult.WITHDRAWN if unreleased(job) else JobResult.DELETED
