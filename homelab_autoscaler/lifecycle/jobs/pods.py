"""Inspects the pods of lifecycle Jobs to learn whether they ran, and why they failed or cannot start.

A Job *never ran* if it certainly sent no power command: the API server denied its pod, no container ever started (for
example because of an image pull error), or its power driver reports that it sent nothing.

"Never ran" is concluded only for a Job that has ended, and only from pods that were observed on a Ready Node or were
never scheduled. In every other case the Job may have run. Observations are kept in memory and lost on restart. One case
goes undetected: a container that was stuck for a long time and starts in the last second before its pod is deleted.

`DriverExit` interprets the exit code and termination message of a power driver. See docs/design/crash-safety.md.
"""

import re
import threading
from dataclasses import dataclass, field, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job, Pod
from homelab_autoscaler.lifecycle.jobs.client import is_controlled_by, job_timeout_start, runs_power_driver
from homelab_autoscaler.lifecycle.jobs.pod_problems import (
    CONTAINER_STATUS_UNKNOWN,
    STARTING_REASONS,
    problem_from_events,
    problem_from_status,
)
from homelab_autoscaler.lifecycle.jobs.spec import BEFORE_CONTAINER
from homelab_autoscaler.power.request import CHECK_CONTAINER, CONTAINER
from homelab_autoscaler.power.result import NOTHING_SENT_CODES, ExitCode, OnOrOff, PowerResult
from homelab_autoscaler.runtime import get_or_none
from homelab_autoscaler.runtime.recorder.model import CoreEvent

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core.pod import ContainerStatus
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.settings import Settings

_MAX_TRACKED_JOBS: Final = 256
_USUAL_CONTAINER_START: Final = timedelta(seconds=3)
_FAILED_CREATE_PREFIX: Final = "Error creating: "
_KILLED_CODES: Final = frozenset({137, 143})  # SIGKILL and SIGTERM

# A pod that is not running yet is polled after `JobPodInspector.pod_timeout` divided by one of these.
_FIRST_POLL_DIVISOR: Final = 10
_STARTING_POLL_DIVISOR: Final = 4  # While the pod shows no problem.
_PROBLEM_POLL_DIVISOR: Final = 2  # Once it shows one.


class RunStatus(StrEnum):
    """Whether a Job that has ended could have sent a power command."""

    NEVER_RAN = "never_ran"
    MAY_HAVE_RUN = "may_have_run"
    UNDETERMINED = "undetermined"
    """The pod is still terminating, so ask again later."""


@dataclass(frozen=True, slots=True)
class _PodObservation:
    """What has been observed about one pod so far.

    Attributes:
        may_have_started: A container started, or the pod's Node was not Ready and its status cannot be trusted.
        status_is_final: When last seen, the pod had finished or could no longer start a container unnoticed.
        driver_exit: How its power driver exited, if it has one.
        has_hook: It has a `before` container. The driver's result proves nothing about that container.
        failed_by_itself: A container exited with an error without being killed.
        lost_node: Its Node has restarted or is not Ready.
    """

    may_have_started: bool = False
    status_is_final: bool = False
    driver_exit: DriverExit | None = None
    has_hook: bool = False
    failed_by_itself: bool = False
    lost_node: bool = False

    @property
    def may_have_sent_command(self) -> bool:
        if self.driver_exit is not None and self.driver_exit.sent_nothing:
            return self.has_hook and self.may_have_started
        return self.may_have_started


@dataclass(slots=True)
class _JobObservation:
    pods: dict[str, _PodObservation] = field(default_factory=dict)
    """Every pod seen so far, including deleted ones, by UID."""
    unfinished_pods: frozenset[str] = frozenset()
    """UIDs of the pods that existed and had not finished at the last inspection."""
    problem: str = ""
    """The last problem seen on a pod before it was deleted."""


class JobPodInspector:
    """Inspects the pods of Jobs and remembers the observations. Shared by all controllers and thread-safe.

    Attributes:
        pod_timeout: How long a pod may take to appear or to terminate.
    """

    def __init__(self, client: Client, settings: Settings) -> None:
        self._client = client
        self.pod_timeout = timedelta(seconds=settings.job_pod_wait)
        self._observations: dict[str, _JobObservation] = {}
        self._lock = threading.Lock()

    def _pod_denial_message(self, job: Job) -> str:
        """Return the Job's last `FailedCreate` message, or "" if there is none or a pod was created."""
        job_events = self._list_events(job)
        failures = [event for event in job_events if event.reason == "FailedCreate"]
        if not failures or _pod_was_created(job_events):
            return ""
        last = max(failures, key=lambda event: str(event.last_timestamp or event.event_time or ""))
        # Without the generated pod name, the message stays the same between retries.
        return re.sub(rf"{re.escape(job.name)}-[a-z0-9]*", "*", last.message.removeprefix(_FAILED_CREATE_PREFIX))

    def is_waiting_after_check(self, job: Job, now: datetime) -> bool:
        """Return whether the Job's activity check has succeeded, and the next container is slow to start."""
        checks = (_container_status(pod, CHECK_CONTAINER) for pod in self._list_pods(job) if not _has_started(pod))
        ends = (check.succeeded_at for check in checks if check)
        return any(at and abs(now - at) >= _USUAL_CONTAINER_START for at in ends)

    def has_command_begun(self, job: Job) -> bool:
        """Return whether the container that sends the power command has started, ignoring `before`."""
        pods = self._list_pods(job)
        if not runs_power_driver(job):
            return any(_has_started(pod) for pod in pods)
        return any(entry.ever_started for pod in pods if (entry := _container_status(pod, CONTAINER)))

    def check_start_problem(self, job: Job, now: datetime) -> tuple[str, datetime | None]:
        """Return why an unfinished Job's pod is not running (or ""), and when to check again (or None).

        Pods are not watched, so the caller has to poll. A problem is also remembered for `last_problem`.
        """
        if job.status.ready or not (job.status.active or _has_no_pod_yet(job)):
            return "", None
        # Delay the first check. Most pods are running by then, so they never have to be listed.
        first_check_at = job_timeout_start(job, now) + self.pod_timeout / _FIRST_POLL_DIVISOR
        if now < first_check_at:
            return "", first_check_at
        if job.status.active:
            pod = next((pod for pod in self._list_pods(job) if not pod.deleting), None)
            if pod is None or pod.ended or pod.status.phase == "Running":
                return "", None
            problem = problem_from_status(pod)
            if not problem and not _has_started(pod):
                problem = problem_from_events(self._list_events(pod))
        else:
            problem = self._pod_denial_message(job)
        if not problem:
            return "", now + self.pod_timeout / _STARTING_POLL_DIVISOR
        with self._lock:
            self._observations.setdefault(job.uid, _JobObservation()).problem = problem
        return problem, now + self.pod_timeout / _PROBLEM_POLL_DIVISOR

    def last_problem(self, job: Job) -> str:
        """Return the last observed reason that the Job's pod failed or did not start, or ""."""
        with self._lock:
            return self._observations.get(job.uid, _JobObservation()).problem

    def observe(self, job: Job) -> _JobObservation:
        """Record the state of the Job's pods, so that it outlives them. Return a copy that no other thread changes."""
        pods = self._list_pods(job)
        node_ready = {name: self._is_node_ready(name) for name in {pod.spec.node_name for pod in pods} if name}
        with self._lock:
            if len(self._observations) > _MAX_TRACKED_JOBS:
                self._observations.clear()  # Nothing else removes old Jobs. The effect is that of a restart.
            observation = self._observations.setdefault(job.uid, _JobObservation())
            for pod in pods:
                previous = observation.pods.get(pod.uid, _PodObservation())
                is_status_trusted = node_ready.get(pod.spec.node_name, True)  # An unscheduled pod has no Node.
                observation.pods[pod.uid] = _PodObservation(
                    may_have_started=previous.may_have_started or _has_started(pod) or not is_status_trusted,
                    status_is_final=_is_status_final(pod, self.pod_timeout),
                    driver_exit=read_driver_exit(job, pod) or previous.driver_exit,
                    has_hook=any(entry.name == BEFORE_CONTAINER for entry in pod.spec.init_containers),
                    failed_by_itself=previous.failed_by_itself or _has_failed_by_itself(job, pod),
                    lost_node=not is_status_trusted or _has_node_restarted(pod),
                )
                # Keep the earlier problem for a terminating pod, whose status soon shows only that it was killed.
                # Clear it if the pod has started and no longer shows a problem.
                problem = "" if pod.deleting else problem_from_status(pod)
                if problem or (_has_started(pod) and not pod.deleting):
                    observation.problem = problem
            observation.unfinished_pods = frozenset(pod.uid for pod in pods if not pod.ended)
            return replace(observation, pods=dict(observation.pods))

    def run_status(self, job: Job, ended_at: datetime, now: datetime) -> RunStatus:
        """Observe the pods of a Job that has ended, and return whether it ever ran.

        Call again while the result is UNDETERMINED, which lasts at most until `pod_timeout` after `ended_at`.
        """
        status = self._classify(job, self.observe(job))
        is_overdue = status is RunStatus.UNDETERMINED and now >= ended_at + self.pod_timeout
        return RunStatus.MAY_HAVE_RUN if is_overdue else status

    def observed_exit(self, job: Job) -> DriverExit | None:
        """Like `driver_exit`, but from the recorded observations only."""
        with self._lock:
            exits = [pod.driver_exit for pod in self._observations.get(job.uid, _JobObservation()).pods.values()]
        return next((result for result in exits if result and result.message), None)

    def driver_error(self, job: Job) -> str:
        """Return the power driver's message only if it failed, otherwise "". Call `observe` or `run_status` first.

        A successful driver's message would not explain why a later step failed.
        """
        result = self.observed_exit(job)
        return result.message if result and result.code else ""

    def failure_message(self, job: Job, job_message: str, run_status: RunStatus) -> str:
        """Return a failure message from the power driver, or else from the pod and `job_message`.

        This reads only recorded observations, so call `run_status` first.
        """
        parts = (
            self.last_problem(job),
            job_message,
            "none of its containers started" if run_status is RunStatus.NEVER_RAN else "",
        )
        detail = self.driver_error(job) or "; ".join(part for part in parts if part)
        return f"Job {job.name}: {detail}" if detail else f"Job {job.name} failed"

    def driver_exit(self, job: Job) -> DriverExit | None:
        """Return how a finished Job's power driver exited. None for a script, or if its pod was never seen."""
        if not runs_power_driver(job):
            return None
        return next((pod.driver_exit for pod in self.observe(job).pods.values() if pod.driver_exit), None)

    def check_results(self, job: Job) -> list[PowerResult]:
        """Return what each container of a finished Job that can run the activity check has reported, in order."""
        containers = (CHECK_CONTAINER, CONTAINER) if runs_power_driver(job) else (CHECK_CONTAINER,)
        statuses = (_container_status(pod, name) for pod in self._list_pods(job) for name in containers)
        return [PowerResult.parse(status.terminated[1]) for status in statuses if status and status.terminated]

    def exited_with(self, job: Job, code: ExitCode) -> bool:
        """Return whether the Job's power driver exited with this code. Call `run_status` first."""
        with self._lock:
            results = [pod.driver_exit for pod in self._observations.get(job.uid, _JobObservation()).pods.values()]
        return bool(results) and all(result is not None and result.code == code for result in results)

    def was_killed(self, job: Job, *, timed_out: bool) -> bool:
        """Return whether a failed or overdue Job was lost or killed, so that it has no result of its own."""
        observation = self.observe(job)
        pods = observation.pods.values()
        if any(pod.failed_by_itself for pod in pods) or (pods and not any(pod.may_have_sent_command for pod in pods)):
            return False
        # A script can hang. A driver reports a result before its Job times out, unless its pod could not start.
        is_driver_lost = runs_power_driver(job) and not observation.problem
        return not timed_out or is_driver_lost or any(pod.lost_node for pod in pods)

    def _classify(self, job: Job, observation: _JobObservation) -> RunStatus:
        if any(pod.may_have_sent_command for pod in observation.pods.values()):
            return RunStatus.MAY_HAVE_RUN
        if not observation.pods:
            return RunStatus.NEVER_RAN if self._never_had_pod(job) else RunStatus.MAY_HAVE_RUN
        if observation.unfinished_pods:
            return RunStatus.UNDETERMINED
        has_seen_all = len(observation.pods) >= (job.status.failed or 0)
        is_final = has_seen_all and all(pod.status_is_final for pod in observation.pods.values())
        return RunStatus.NEVER_RAN if is_final else RunStatus.MAY_HAVE_RUN

    def _never_had_pod(self, job: Job) -> bool:
        """Return whether the Job never had a pod: it failed without one, or every create was denied."""
        if job.status.succeeded or job.status.failed or job.status.active:  # These are numbers of pods.
            return False
        if job.failed:  # The Job has the `Failed` condition.
            return not _pod_was_created(self._list_events(job))
        return bool(self._pod_denial_message(job))

    def _list_pods(self, job: Job) -> list[Pod]:
        """List the Job's pods, uncached. The API server sets the `controller-uid` label."""
        pods = self._client.list(Pod, job.namespace, label_selector=f"controller-uid={job.uid}").items
        return [pod for pod in pods if is_controlled_by(pod, job.uid)]

    def _list_events(self, obj: Job | Pod) -> list[CoreEvent]:
        return self._client.list(CoreEvent, obj.namespace, field_selector=f"involvedObject.uid={obj.uid}").items

    def _is_node_ready(self, node_name: str) -> bool:
        """Return whether the Node is Ready, so that its kubelet's pod statuses can be trusted."""
        node = get_or_none(self._client, CoreNode, node_name)
        return node is not None and node.is_ready


def _has_started(pod: Pod) -> bool:
    """Return whether a container has started, other than the activity check, which changes nothing."""
    if _container_status(pod, CHECK_CONTAINER) is None:
        return pod.ever_ran
    return any(entry.ever_started for entry in pod.all_container_statuses if entry.name != CHECK_CONTAINER)


def _container_status(pod: Pod, name: str) -> ContainerStatus | None:
    return next((entry for entry in pod.all_container_statuses if entry.name == name), None)


def _is_status_final(pod: Pod, pod_timeout: timedelta) -> bool:
    """Return whether this status can be trusted as the pod's last one, if the pod is gone at the next inspection.

    - A finished pod: yes.
    - A terminating pod: only if no container was about to start, because the kubelet takes a second or two to report a
      start. The pod must be unscheduled, stuck on an error such as ImagePullBackOff, or at least `pod_timeout` old.
    - Any other pod: no, because it can still start a container.
    """
    if pod.ended:
        return True
    created, deletion_time = pod.metadata.creation_timestamp, pod.metadata.deletion_timestamp
    if created is None or deletion_time is None:
        return False
    unfinished = [entry for entry in pod.status.init_container_statuses if not entry.terminated]
    waiting_reasons = [entry.waiting_reason for entry in unfinished[:1] or pod.status.container_statuses]
    stuck = bool(waiting_reasons) and all(reason and reason not in STARTING_REASONS for reason in waiting_reasons)
    check = _container_status(pod, CHECK_CONTAINER)  # A slow check makes a pod old, although it is not stuck.
    is_overdue = deletion_time - created >= pod_timeout and not (check and check.ever_started)
    return stuck or not pod.spec.node_name or is_overdue


def _has_node_restarted(pod: Pod) -> bool:
    """Return whether the container runtime has lost a container. containerd then reports the exit code 255."""
    return any(entry.termination_reason == "Unknown" for entry in pod.all_container_statuses)


def _has_failed_by_itself(job: Job, pod: Pod) -> bool:
    """Return whether a container exited with an error that no signal, deletion, eviction or restart explains."""
    driver = read_driver_exit(job, pod)
    if pod.deleting or pod.status.reason or _has_node_restarted(pod) or (driver and driver.result.stopped):
        return False
    return any(
        entry.terminated and entry.terminated[0] not in {0, *_KILLED_CODES} for entry in pod.all_container_statuses
    )


def _has_no_pod_yet(job: Job) -> bool:
    """Return whether the Job is unsuspended and unfinished, and its status shows no pod."""
    has_or_had_pod = job.status.active or job.status.succeeded or job.status.failed
    return not (job.suspended or job.finished or has_or_had_pod)


def _pod_was_created(job_events: list[CoreEvent]) -> bool:
    return any(event.reason == "SuccessfulCreate" for event in job_events)


@dataclass(frozen=True, slots=True)
class DriverExit:
    """How a power driver's container exited. See docs/design/power-drivers.md.

    Attributes:
        code: An `ExitCode`, unless the driver was killed.
        result: Its termination message.
    """

    code: int
    result: PowerResult

    @property
    def message(self) -> str:
        """One line for users, or "" if the driver was killed before it reported a result."""
        return self.result.describe(self.code)

    @property
    def sent_nothing(self) -> bool:
        """Whether the exit code shows that no power command was sent."""
        return self.code in NOTHING_SENT_CODES

    @property
    def reported_power(self) -> OnOrOff | None:
        """The power state that the device reported, or None."""
        return self.result.power_state if self.code == ExitCode.DONE else None

    @property
    def changed_nothing(self) -> bool:
        """Whether the driver succeeded without a command, because the device already had the requested state."""
        return self.code == ExitCode.DONE and self.result.unchanged

    @property
    def unreachable(self) -> bool:
        """Whether none of the driver's connection attempts got a response."""
        return self.code == ExitCode.UNREACHABLE


def read_driver_exit(job: Job, pod: Pod) -> DriverExit | None:
    """Return the exit of a failed activity check, or else of the power driver. None while neither has exited.

    The result is also None for a user script, whose exit code and termination message are never interpreted.
    """
    driver = _container_status(pod, CHECK_CONTAINER)
    if driver is None or driver.terminated is None or driver.terminated[0] == ExitCode.DONE:
        driver = _container_status(pod, CONTAINER) if runs_power_driver(job) else None
    if driver is None or driver.terminated is None:
        return None
    code, message = driver.terminated
    if driver.termination_reason == CONTAINER_STATUS_UNKNOWN:  # The message is the kubelet's, not the driver's.
        return DriverExit(code, PowerResult()) if driver.ever_started else None
    return DriverExit(code, PowerResult.parse(message))
