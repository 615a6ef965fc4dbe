"""Counters and histograms of finished boots, drains, Jobs and claims, per pool.

They are updated from informer events, so they count only what the API server stored. A repeated reconcile or a lost
response does not count twice. Operations that finished before this process started are not counted.
"""

from dataclasses import dataclass
from enum import StrEnum
from itertools import product
from typing import TYPE_CHECKING, Final, override

from prometheus_client import Counter, Histogram
from prometheus_client.registry import Collector

from homelab_api import names
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS
from homelab_autoscaler.claim.transitions import LEGAL_TRANSITIONS
from homelab_autoscaler.lifecycle.jobs.client import is_awaiting_unsuspend
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import Failure
from homelab_autoscaler.slot.job_identity import LIFECYCLE_JOB_TYPES, identify_job, slot_of_probe
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from prometheus_client import Metric

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.monitoring.fleet import PoolLabel
    from homelab_autoscaler.runtime import Lister
    from homelab_autoscaler.runtime.cache.event import Event

_BOOT_BUCKETS: Final = (5, 10, 20, 30, 45, 60, 90, 120, 180, 240, 300, 450, 600, 900, 1800)
"""Seconds. The range covers a resume from sleep as well as a server with a long memory test."""
_DRAIN_BUCKETS: Final = (1, 5, 15, 30, 60, 120, 300, 600, 1800, 3600, 14400)
_OPERATIONS: Final = sorted({*LIFECYCLE_JOB_TYPES, names.JOB_TYPE_PROBE})
_CLAIM_OUTCOMES: Final = sorted(
    {
        (to, reason)
        for targets in LEGAL_TRANSITIONS.values()
        for to, reasons in targets.items()
        if to.terminal
        for reason in reasons
    }
)
"""Every (phase, reason) pair with which a claim can end."""


class BootResult(StrEnum):
    """The outcome of a boot."""

    READY = "ready"
    FAILED = "failed"
    INTERRUPTED = "interrupted"
    """The claim ended for a reason other than a boot failure, for example because it was deleted."""


class DrainResult(StrEnum):
    """The outcome of a drain."""

    CLEARED = "cleared"
    """The drain ended before its timeout."""
    TIMEOUT = "timeout"
    ABORTED = "aborted"


class JobResult(StrEnum):
    """The outcome of a Job."""

    SUCCEEDED = "succeeded"
    FAILED = "failed"
    TIMEOUT = "timeout"
    CANCELLED = "cancelled"
    """Deleted before it was ever unsuspended."""
    DELETED = "deleted"
    """Deleted after it was unsuspended, but before it finished."""


class ActivityMetrics(Collector):
    """The counters and histograms. The first label of each is the pool."""

    def __init__(self) -> None:
        self.boots = Counter(
            "homelab_autoscaler_boot_attempts_total",
            "Finished boots, by result: ready, failed, or interrupted (for example, the claim was deleted)",
            ("group", "result"),
            registry=None,
        )
        self.boot_seconds = Histogram(
            "homelab_autoscaler_boot_duration_seconds",
            "Time from unsuspending the startup Job until the machine is ready",
            ("group",),
            registry=None,
            buckets=_BOOT_BUCKETS,
        )
        self.drains = Counter(
            "homelab_autoscaler_drains_total",
            "Finished drains before a shutdown, by result: cleared, timeout, or aborted (the machine stays on)",
            ("group", "result"),
            registry=None,
        )
        self.drain_seconds = Histogram(
            "homelab_autoscaler_drain_duration_seconds",
            "Time from cordoning a node until its pods are gone or the drain times out",
            ("group",),
            registry=None,
            buckets=_DRAIN_BUCKETS,
        )
        self.jobs = Counter(
            "homelab_autoscaler_jobs_ended_total",
            f"Finished Jobs ({', '.join(_OPERATIONS)}), by result: succeeded, failed, timeout, cancelled (never "
            "started) or deleted (while running)",
            ("group", "operation", "result"),
            registry=None,
        )
        self.claims = Counter(
            "homelab_autoscaler_claims_ended_total",
            "Finished claims, by phase (completed or failed) and reason",
            ("group", "phase", "reason"),
            registry=None,
        )
        self.series: dict[Counter | Histogram, Sequence[tuple[str, ...]]] = {
            self.boots: list(product(BootResult)),
            self.boot_seconds: [()],
            self.drains: list(product(DrainResult)),
            self.drain_seconds: [()],
            self.jobs: list(product(_OPERATIONS, JobResult)),
            self.claims: _CLAIM_OUTCOMES,
        }
        """For each metric, every combination of its label values other than the pool. `[()]` means no other labels."""

    def add_pool(self, pool: str) -> None:
        """Initialize all series of a pool to 0. Otherwise `increase()` would miss the first increment."""
        for metric, combinations in self.series.items():
            for label_values in combinations:
                metric.labels(pool, *label_values)

    def remove_pool(self, pool: str) -> None:
        """Remove all series of a pool."""
        for metric, combinations in self.series.items():
            for label_values in combinations:
                metric.remove(pool, *label_values)

    @override
    def collect(self) -> Iterator[Metric]:
        """Yield the metrics without their `_created` samples, which would double the number of series."""
        for metric in self.series:
            for family in metric.collect():
                family.samples = [sample for sample in family.samples if not sample.name.endswith("_created")]
                yield family


@dataclass(frozen=True, slots=True, kw_only=True)
class ActivityRecorder:
    """Informer event handlers that update `ActivityMetrics` for existing pools.

    The handlers are fast enough to run on the informers' threads.

    Attributes:
        activity: The metrics to update.
        label: Computes a pool's value of the `group` label.
        is_leader: Returns whether this process is the leader. A standby receives the same events but counts nothing.
    """

    activity: ActivityMetrics
    label: PoolLabel
    is_leader: Callable[[], bool]
    groups: Lister[Group]
    slots: Lister[Node]
    claims: Lister[NodeClaim]
    jobs: Lister[Job]

    def on_group_event(self, event: Event[Group]) -> None:
        """Add or remove a pool's series when the pool is created or deleted."""
        if isinstance(event, CreateEvent):
            self.activity.add_pool(self.label.for_group(event.object))
        elif isinstance(event, DeleteEvent):
            self.activity.remove_pool(self.label.for_group(event.object))

    def on_claim_event(self, event: Event[NodeClaim]) -> None:
        """Count a claim that has ended, and a boot that has ended."""
        old, claim = _old_and_new(event)
        if claim is None:
            return
        if old is not None and (old.phase is claim.phase or not old.active):
            return  # The phase did not change, or the claim had already ended.
        group = self._pool_to_count(claim.namespace, claim.slot_name, fallback_group=claim.spec.request.group)
        if group is None:
            return
        pool = self.label.for_group(group)
        status = claim.status
        if not claim.active and status.reason is not None:
            self.activity.claims.labels(pool, claim.phase, status.reason).inc()
        # There was no boot (the machine was already on, or power-on was never requested), or it is already counted.
        if status.power_requested_at is None or (old is not None and old.status.ready_at is not None):
            return
        if status.ready_at is not None:
            self.activity.boots.labels(pool, BootResult.READY).inc()
            duration = (status.ready_at - status.power_requested_at).total_seconds()
            self.activity.boot_seconds.labels(pool).observe(max(0.0, duration))
        elif not claim.active:
            result = BootResult.FAILED if status.reason in STARTUP_FAILURE_REASONS else BootResult.INTERRUPTED
            self.activity.boots.labels(pool, result).inc()

    def on_job_event(self, event: Event[Job]) -> None:
        """Count one of the operator's Jobs when it finishes or is deleted unfinished."""
        if isinstance(event, DeleteEvent):
            if not event.object.finished:
                self._count_job(event.object)
            return
        old, job = _old_and_new(event)
        was_finished = old is not None and old.finished
        if job is not None and job.finished and not was_finished:
            self._count_job(job)

    def on_slot_event(self, event: Event[Node]) -> None:
        """Count a drain when the first shutdown attempt ends.

        It is not counted earlier, because a drain that was interrupted may still continue.
        """
        old, slot = _old_and_new(event)
        if old is None or slot is None or old.metadata.annotations == slot.metadata.annotations:
            return
        record = ShutdownProgress.read(slot)  # The progress of the shutdown, as stored in the slot's annotations.
        attempt_has_ended = not record.in_progress and ShutdownProgress.read(old).in_progress
        if not attempt_has_ended or record.drain_started_at is None:
            return
        group = self._pool_to_count(slot.namespace, slot.name)
        was_inhibited = Boot.read(old).command.failure is Failure.INHIBITED
        if group is None or self._is_shutdown_retry(slot, record) or was_inhibited:
            return
        pool = self.label.for_group(group)
        if record.ended_at is None:  # The shutdown is no longer in progress but never finished, so it was aborted.
            self.activity.drains.labels(pool, DrainResult.ABORTED).inc()
            return
        job = self.jobs.get(record.job_name, slot.namespace)
        job_created_at = job.metadata.creation_timestamp if job is not None else None
        # The end of the drain is not recorded. Use the first later step that has a time: the wait for volumes to
        # detach, the creation of the Job, or the end of the shutdown.
        drain_ended_at = record.volume_wait_started_at or job_created_at or record.ended_at
        duration = drain_ended_at - record.drain_started_at
        drain_timeout = group.spec.drain.timeout if record.drain_timeout is None else record.drain_timeout
        result = DrainResult.TIMEOUT if duration >= drain_timeout else DrainResult.CLEARED
        self.activity.drains.labels(pool, result).inc()
        self.activity.drain_seconds.labels(pool).observe(max(0.0, duration.total_seconds()))

    def _is_shutdown_retry(self, slot: Node, record: ShutdownProgress) -> bool:
        """Return whether an earlier shutdown attempt exists, in which case the drain is already counted."""
        claims = self.claims.by_index(INDEX_SLOT, f"{slot.namespace}/{slot.name}")
        claim = next((claim for claim in claims if claim.uid == record.claim_uid), None)
        # Attempts are counted on the claim, or in the slot's record if the shutdown has no claim.
        attempts = record.attempts if claim is None else claim.status.shutdown_attempts
        if record.ended_at is not None:
            attempts -= 1  # The count includes the attempt that has just ended.
        return attempts > 0

    def _count_job(self, job: Job) -> None:
        if job_identity := identify_job(job):
            operation, slot_name = job_identity.job_type, job_identity.slot
        elif slot_key := next(iter(slot_of_probe(job)), ""):  # The key is "<namespace>/<name>".
            operation, slot_name = names.JOB_TYPE_PROBE, slot_key.partition("/")[2]
        else:
            return
        if (group := self._pool_to_count(job.namespace, slot_name)) is not None:
            self.activity.jobs.labels(self.label.for_group(group), operation, _job_result(job)).inc()

    def _pool_to_count(self, namespace: str, slot_name: str, fallback_group: str = "") -> Group | None:
        """Return the pool to count a slot's event for, or None on a standby or if the pool does not exist.

        `fallback_group` names the pool if the slot no longer exists.
        """
        if not self.is_leader():
            return None
        slot = self.slots.get(slot_name, namespace)
        group_name = fallback_group if slot is None else slot.group
        return self.groups.get(group_name, namespace)


def _old_and_new[T: KubeObject](event: Event[T]) -> tuple[T | None, T | None]:
    """Return the old and new object. The old is None for a create, and both are None for a delete or initial list."""
    if isinstance(event, UpdateEvent):
        if event.old.uid != event.new.uid:  # The object was deleted and re-created.
            return None, event.new
        return event.old, event.new
    if isinstance(event, CreateEvent) and not event.initial:
        return None, event.object
    return None, None


def _job_result(job: Job) -> JobResult:
    if job.succeeded:
        return JobResult.SUCCEEDED
    if failure := job.condition("Failed") or job.condition("FailureTarget"):
        return JobResult.TIMEOUT if failure.reason == "DeadlineExceeded" else JobResult.FAILED
    return JobResult.CANCELLED if is_awaiting_unsuspend(job) else JobResult.DELETED
