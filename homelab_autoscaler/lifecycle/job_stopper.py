"""Stops unsuspended Jobs, and remembers each one until it is known whether its container ran.

The evidence is kept in memory. After a restart, a stopped Job is like any other missing Job: its power command may have
been sent. See docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.jobs.pods import JobPodInspector
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


class StoppedJob(NamedTuple):
    """A Job that was deleted before it was known whether it ran."""

    job: Job
    stopped_at: datetime


class JobStopper:
    """Deletes Jobs and their pods. Remembers the latest such Job of each slot. Thread-safe."""

    def __init__(self, jobs: JobClient, pods: JobPodInspector) -> None:
        self._jobs = jobs
        self._pods = pods
        self._stopped: dict[tuple[str, str], StoppedJob] = {}

    def stop(self, snapshot: SlotSnapshot, job: Job) -> None:
        """Delete the Job and its pod, and collect the evidence of whether it ran."""
        self._pods.observe(job)
        # Before the delete, so that no other controller treats the Job as lost.
        self._stopped[snapshot.key] = StoppedJob(job, snapshot.now)
        try:
            self._jobs.delete(job)
        except Exception:
            self.forget(snapshot)
            raise
        self._jobs.stop_orphaned_pods(snapshot.slot)
        self._pods.observe(job)  # A container may have started just before the delete.

    def stopped_job(self, snapshot: SlotSnapshot) -> StoppedJob | None:
        """Return the slot's stopped Job whose outcome has not been handled yet, or None."""
        return self._stopped.get(snapshot.key)

    def forget(self, snapshot: SlotSnapshot) -> None:
        """Mark the outcome of the slot's stopped Job as handled."""
        self._stopped.pop(snapshot.key, None)
