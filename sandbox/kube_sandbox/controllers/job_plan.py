"""Computes the next step for a Job from the Job, its pods and the current time, without side effects.

The steps follow the order of the real controller:

1. Create or delete pods.
2. Record finished pods in `uncountedTerminatedPods`, along with the interim condition (SuccessCriteriaMet or
   FailureTarget) once the result of the Job is known.
3. Remove the tracking finalizers from those pods.
4. Update the counters, and set the final condition (Complete or Failed) once no pod is active or terminating.

The order matters because clients observe it and the API server validates it. Complete requires SuccessCriteriaMet,
Failed requires FailureTarget, and both require that no pod is active.
"""

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

TRACKING_FINALIZER: Final = "batch.kubernetes.io/job-tracking"
CONTROLLER_NAME: Final = "kubernetes.io/job-controller"
_INITIAL_BACKOFF: Final = 10.0
_MAX_BACKOFF: Final = 600.0
_COMPLETIONS_REACHED: Final = ("CompletionsReached", "Reached expected number of succeeded pods")


@dataclass(frozen=True, slots=True)
class JobEvent:
    """An Event to record for a Job."""

    type: str
    reason: str
    message: str


@dataclass(frozen=True, slots=True)
class JobPlan:
    """The actions for one sync of a Job.

    Attributes:
        create: The number of pods to create.
        delete_uncounted: Surplus pods and pods of a suspended Job. Their finalizer is removed before they are deleted,
            so they do not count as failures.
        delete: Pods to delete because the Job has failed. They count as failures.
        untrack: Pods whose tracking finalizer is removed after `interim_status` is written.
        interim_status: The status to write before removing finalizers, or None if it is unchanged.
        counted_status: The status to write after removing finalizers, or None if it is unchanged.
        requeue: Seconds after which to sync again, or None.
        job_events: The Events to record.
    """

    create: int = 0
    delete_uncounted: tuple[JsonObject, ...] = ()
    delete: tuple[JsonObject, ...] = ()
    untrack: tuple[JsonObject, ...] = ()
    interim_status: JsonObject | None = None
    counted_status: JsonObject | None = None
    requeue: float | None = None
    job_events: tuple[JobEvent, ...] = ()


def is_finished(job: JsonObject) -> bool:
    """Return whether the Job is Complete or Failed. Both conditions are final."""
    return objects.condition_is(job, "Complete") or objects.condition_is(job, "Failed")


def is_managed(job: JsonObject) -> bool:
    """Return whether this controller manages the Job, according to `spec.managedBy`."""
    return objects.spec(job).get("managedBy") in (None, "", CONTROLLER_NAME)


def finished_at(job: JsonObject) -> datetime | None:
    """Return when the Job became Complete or Failed, or None if it has not finished."""
    for condition_type in ("Complete", "Failed"):
        condition = objects.condition(job, condition_type)
        if condition and condition.get("status") == "True":
            return objects.parse_time(condition.get("lastTransitionTime"))
    return None


@dataclass
class _PodGroups:
    """A Job's pods by state. `tracked` pods still have the tracking finalizer, and may be in any state."""

    active: list[JsonObject] = field(default_factory=list)
    terminating: list[JsonObject] = field(default_factory=list)
    tracked: list[JsonObject] = field(default_factory=list)


def plan(job: JsonObject, pods: list[JsonObject], now: datetime) -> JobPlan:
    """Return the next actions for a Job. A finished Job only needs its pods' finalizers removed.

    Args:
        job: The Job.
        pods: The pods that the Job controls.
        now: The current time, used for the start time, the deadline and the backoff.
    """
    groups = _group_pods(pods)
    if is_finished(job):
        return JobPlan(untrack=tuple(groups.tracked))
    return _Planner(job, groups, pods, now).plan()


def _group_pods(pods: list[JsonObject]) -> _PodGroups:
    groups = _PodGroups()
    for pod in sorted(pods, key=objects.key):
        if TRACKING_FINALIZER in objects.finalizers(pod):
            groups.tracked.append(pod)
        if objects.is_finished_pod(pod):
            continue
        (groups.terminating if objects.is_deleting(pod) else groups.active).append(pod)
    return groups


class _Planner:
    """The working state of one `plan` call."""

    def __init__(self, job: JsonObject, groups: _PodGroups, pods: list[JsonObject], now: datetime) -> None:
        self.job = job
        self.spec = objects.spec(job)
        self.old_status = objects.status(job)
        self.groups = groups
        self.pods = pods
        self.now = now
        self.timestamp = objects.format_time(now)
        self.conditions: list[JsonObject] = list(self.old_status.get("conditions") or [])
        self.job_events: list[JobEvent] = []
        self.requeue: float | None = None
        self.start_time: str | None = self.old_status.get("startTime")
        self.suspended = bool(self.spec.get("suspend"))
        # These hold the UIDs of finished pods that `status.succeeded` and `status.failed` do not include yet.
        uncounted = self.old_status.get("uncountedTerminatedPods") or {}
        self.uncounted_succeeded: list[str] = list(uncounted.get("succeeded") or [])
        self.uncounted_failed: list[str] = list(uncounted.get("failed") or [])

    def plan(self) -> JobPlan:
        self._sync_suspended_condition()
        if self.start_time is None and not self.suspended:
            self.start_time = self.timestamp
        self._record_finished_pods()
        interim_condition = self._sync_interim_condition()
        create, delete_uncounted, delete = 0, (), ()  # type: int, tuple[JsonObject, ...], tuple[JsonObject, ...]
        if interim_condition is not None and interim_condition["type"] == "FailureTarget":
            delete = tuple(self.groups.active)
            self._record_as_failed(delete)
        elif interim_condition is not None or objects.is_deleting(self.job):
            pass  # The Job has succeeded or is being deleted, so no pods are created or deleted.
        elif self.suspended:
            delete_uncounted = tuple(self.groups.active)
        else:
            create, delete_uncounted = self._plan_pod_changes()
        deleted_uids = {objects.uid(pod) for pod in (*delete_uncounted, *delete)}
        active = [pod for pod in self.groups.active if objects.uid(pod) not in deleted_uids]
        terminating = len(self.groups.terminating) + len(deleted_uids)
        recorded = {*self.uncounted_succeeded, *self.uncounted_failed}
        untrack = tuple(
            pod for pod in self.groups.tracked if objects.uid(pod) in recorded or objects.is_deleting(self.job)
        )
        interim_status = self._interim_status(active, terminating, create)
        counted_status = self._count_pods_and_finish(interim_status, interim_condition)
        return JobPlan(
            create=create,
            delete_uncounted=delete_uncounted,
            delete=delete,
            untrack=untrack,
            interim_status=None if _same_status(interim_status, self.old_status) else interim_status,
            counted_status=None if _same_status(counted_status, interim_status) else counted_status,
            requeue=self.requeue,
            job_events=tuple(self.job_events),
        )

    def _sync_suspended_condition(self) -> None:
        """Sync the Suspended condition with `spec.suspend`. As upstream, a Job that was never suspended has none."""
        was_suspended = objects.condition_is(self.job, "Suspended")
        if self.suspended:
            # The deadline does not run while the Job is suspended, and it restarts on resume.
            self.start_time = None
            if not was_suspended:
                self._set_condition("Suspended", "True", "JobSuspended", "Job suspended")
                self.job_events.append(JobEvent("Normal", "Suspended", "Job suspended"))
        elif was_suspended:
            self._set_condition("Suspended", "False", "JobResumed", "Job resumed")
            self.job_events.append(JobEvent("Normal", "Resumed", "Job resumed"))
            self.start_time = self.timestamp

    def _set_condition(self, condition_type: str, value: str, reason: str, message: str) -> None:
        entry = {
            "type": condition_type,
            "status": value,
            "reason": reason,
            "message": message,
            "lastProbeTime": self.timestamp,
            "lastTransitionTime": self.timestamp,
        }
        self.conditions = objects.with_condition(self.conditions, entry)

    def _record_finished_pods(self) -> None:
        """Record newly finished pods. A terminating pod counts as failed unless podReplacementPolicy is Failed."""
        replace_only_failed = self.spec.get("podReplacementPolicy") == "Failed"
        recorded = {*self.uncounted_succeeded, *self.uncounted_failed}
        for pod in self.groups.tracked:
            uid = objects.uid(pod)
            if uid in recorded:
                continue
            if objects.phase(pod) == "Succeeded":
                self.uncounted_succeeded.append(uid)
            elif objects.phase(pod) == "Failed" or (objects.is_deleting(pod) and not replace_only_failed):
                self.uncounted_failed.append(uid)

    def _record_as_failed(self, pods: tuple[JsonObject, ...]) -> None:
        """Record these pods and all terminating pods as failed, except those already recorded or counted."""
        recorded = {*self.uncounted_succeeded, *self.uncounted_failed}
        tracked = {objects.uid(pod) for pod in self.groups.tracked}
        self.uncounted_failed += [
            objects.uid(pod)
            for pod in (*pods, *self.groups.terminating)
            if objects.uid(pod) in tracked and objects.uid(pod) not in recorded
        ]

    @property
    def _succeeded_total(self) -> int:
        return int(self.old_status.get("succeeded") or 0) + len(self.uncounted_succeeded)

    @property
    def _failed_total(self) -> int:
        return int(self.old_status.get("failed") or 0) + len(self.uncounted_failed)

    def _sync_interim_condition(self) -> JsonObject | None:
        """Set SuccessCriteriaMet or FailureTarget once the Job's result is known. Return that condition, or None."""
        for condition_type in ("FailureTarget", "SuccessCriteriaMet"):
            condition = next(
                (c for c in self.conditions if c["type"] == condition_type and c["status"] == "True"), None
            )
            if condition:
                return condition
        if objects.is_deleting(self.job):
            return None
        if self._is_past_backoff_limit():
            reason, message = "BackoffLimitExceeded", "Job has reached the specified backoff limit"
            self._set_condition("FailureTarget", "True", reason, message)
            self.job_events.append(JobEvent("Warning", reason, message))
        elif self._check_deadline():
            reason, message = "DeadlineExceeded", "Job was active longer than specified deadline"
            self._set_condition("FailureTarget", "True", reason, message)
            self.job_events.append(JobEvent("Warning", reason, message))
        elif self._is_complete():
            self._set_condition("SuccessCriteriaMet", "True", *_COMPLETIONS_REACHED)
        else:
            return None
        return self.conditions[-1]

    def _is_past_backoff_limit(self) -> bool:
        limit = int(self.spec.get("backoffLimit", 6))
        if self._failed_total > limit:
            return True
        if (self.spec.get("template") or {}).get("spec", {}).get("restartPolicy") != "OnFailure":
            return False
        # With OnFailure, the kubelet restarts a failed container in the same pod, so restarts count against the limit.
        restarts = sum(
            int(container.get("restartCount") or 0)
            for pod in self.groups.active
            for container in objects.status(pod).get("containerStatuses") or []
        )
        return restarts > 0 if limit == 0 else restarts >= limit

    def _check_deadline(self) -> bool:
        """Return whether `activeDeadlineSeconds` has expired. If it is still running, requeue for when it expires."""
        seconds = self.spec.get("activeDeadlineSeconds")
        start = objects.parse_time(self.start_time)
        if seconds is None or start is None or self.suspended:
            return False
        remaining = float(seconds) - (self.now - start).total_seconds()
        if remaining > 0:
            self._requeue_within(remaining)
        return remaining <= 0

    def _is_complete(self) -> bool:
        completions = self.spec.get("completions")
        if completions is None:
            return self._succeeded_total > 0 and not self.groups.active
        # A Job with `completions: 0` needs no pod, but it does not complete while it is suspended.
        return self._succeeded_total >= int(completions) and (not self.suspended or int(completions) > 0)

    def _plan_pod_changes(self) -> tuple[int, tuple[JsonObject, ...]]:
        """Return the number of pods to create and the surplus pods to delete. During a backoff, requeue instead."""
        parallelism = int(self.spec.get("parallelism", 1))
        completions = self.spec.get("completions")
        active = len(self.groups.active)
        if completions is None:
            # Without `completions`, no more pods are started after the first success.
            desired = active if self._succeeded_total > 0 else parallelism
        else:
            desired = min(max(int(completions) - self._succeeded_total, 0), parallelism)
        if active > desired:
            return 0, tuple(self.groups.active[desired:])
        present = active
        if self.spec.get("podReplacementPolicy") == "Failed":
            present += len(self.groups.terminating)
        missing = max(desired - present, 0)
        wait = self._remaining_backoff()
        if missing and wait > 0:
            self._requeue_within(wait)
            return 0, ()
        return missing, ()

    def _remaining_backoff(self) -> float:
        """Return the seconds until a failed pod may be replaced.

        The backoff starts at 10 seconds and doubles with each failure since the last success, up to 10 minutes.
        """
        ends: list[tuple[datetime, bool]] = []  # (end time, whether the pod failed)
        for pod in self.pods:
            if objects.is_finished_pod(pod):
                # A pod that a reboot has ended has no finish time. Counting from now would never end the backoff.
                created_at = objects.parse_time(objects.metadata(pod).get("creationTimestamp"))
                ends.append((pod_finished_at(pod) or created_at or self.now, objects.phase(pod) == "Failed"))
            elif objects.is_deleting(pod):
                ends.append((objects.parse_time(objects.metadata(pod)["deletionTimestamp"]) or self.now, True))
        ends.sort(key=lambda end: end[0])
        failures = 0
        while failures < len(ends) and ends[-1 - failures][1]:
            failures += 1
        if failures == 0:
            return 0.0
        delay = min(_INITIAL_BACKOFF * 2 ** (failures - 1), _MAX_BACKOFF)
        last_failure_at = ends[-1][0]
        return (last_failure_at + timedelta(seconds=delay) - self.now).total_seconds()

    def _requeue_within(self, seconds: float) -> None:
        self.requeue = seconds if self.requeue is None else min(self.requeue, seconds)

    def _interim_status(self, active: list[JsonObject], terminating: int, create: int) -> JsonObject:
        """Return the status with finished pods listed as uncounted. The `create` new pods already count as active."""
        uncounted: JsonObject = {}
        if self.uncounted_succeeded:
            uncounted["succeeded"] = list(self.uncounted_succeeded)
        if self.uncounted_failed:
            uncounted["failed"] = list(self.uncounted_failed)
        status: JsonObject = {key: self.old_status[key] for key in ("succeeded", "failed") if self.old_status.get(key)}
        status |= {
            "ready": sum(objects.condition_is(pod, "Ready") for pod in active),
            "terminating": terminating,
            "uncountedTerminatedPods": uncounted,
        }
        if len(active) + create:
            status["active"] = len(active) + create
        if self.start_time is not None:
            status["startTime"] = self.start_time
        if self.conditions:
            status["conditions"] = self.conditions
        return status

    def _count_pods_and_finish(self, interim_status: JsonObject, interim_condition: JsonObject | None) -> JsonObject:
        """Return the status in which the uncounted pods are added to the counters.

        If the result is known and no pod is active or terminating, also set Complete (with its Event) or Failed.
        """
        status: JsonObject = dict(interim_status) | {"uncountedTerminatedPods": {}}
        for name, uids in (("succeeded", self.uncounted_succeeded), ("failed", self.uncounted_failed)):
            total = int(self.old_status.get(name) or 0) + len(uids)
            if total:
                status[name] = total
        if interim_condition is None or status.get("active") or status["terminating"]:
            return status
        if interim_condition["type"] == "FailureTarget":
            self._set_condition("Failed", "True", interim_condition["reason"], interim_condition["message"])
        else:
            self._set_condition("Complete", "True", interim_condition["reason"], interim_condition["message"])
            status["completionTime"] = self.timestamp
            self.job_events.append(JobEvent("Normal", "Completed", "Job completed"))
        status["conditions"] = self.conditions
        return status


def pod_finished_at(pod: JsonObject) -> datetime | None:
    """Return when the pod's last container terminated, or None."""
    ends = [
        objects.parse_time(((entry.get("state") or {}).get("terminated") or {}).get("finishedAt"))
        for entry in objects.status(pod).get("containerStatuses") or []
    ]
    return max((end for end in ends if end is not None), default=None)


def _same_status(first: JsonObject, second: JsonObject) -> bool:
    return _without_zero(first) == _without_zero(second)


def _without_zero(status: JsonObject) -> JsonObject:
    """Drop zero and None values. Only some server versions write `ready: 0`, and it means the same as absent."""
    return {name: value for name, value in status.items() if value != 0 and value is not None}
