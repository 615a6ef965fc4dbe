"""Tracks the use of power devices, such as BMCs and smart plugs, by lifecycle Jobs.

`PowerConditionTracker` turns the latest power driver result, from any type of Job, into the slot's informational
`Power` condition. `DeviceCooldown` spaces out Jobs that use the same device. See docs/design/power-drivers.md.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import find_condition, new_condition
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.lifecycle.jobs.client import power_request_of, runs_power_driver
from homelab_autoscaler.lifecycle.jobs.command import meter_ids
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.power_status.meters import record_meter_verdict
from homelab_autoscaler.lifecycle.rules.conditions import NO_ANSWER
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.device_certificates import certificate_changes

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.jobs.pods import DriverExit, JobPodInspector
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, Lister


NO_RESULT_MESSAGE: Final = "the Job was terminated before the driver reported a result"


class PowerConditionTracker:
    """Keeps the latest answer of each slot's power device for the next status write."""

    def __init__(self, client: Client, pods: JobPodInspector) -> None:
        self._client = client
        self._pods = pods
        # Both are keyed by the slot's (namespace, name).
        self._conditions: dict[tuple[str, str], Condition] = {}
        self._recorded_job_uids: dict[tuple[str, str], str] = {}

    def record_once(self, snapshot: SlotSnapshot, job: Job) -> None:
        """Call `record` unless this Job's result was already recorded."""
        is_new = self._recorded_job_uids.get(snapshot.key) != job.uid
        if is_new and runs_power_driver(job):
            self.record(snapshot, job)
            self._recorded_job_uids[snapshot.key] = job.uid

    def check_pending_probe(self, snapshot: SlotSnapshot, job: Job) -> datetime | None:
        """If an unfinished probe Job cannot start, record the reason. Return when to check again, or None."""
        problem, check_at = self._pods.check_start_problem(job, snapshot.now)
        if problem:
            self._conditions[snapshot.key] = new_condition(
                SlotCondition.POWER, None, "NotQueried", f"Job {job.name} cannot start: {problem}"
            )
        return check_at

    def record(self, snapshot: SlotSnapshot, job: Job) -> DriverExit | None:
        """Record and return a finished Job's driver result. None for a script, or if the pod is gone.

        Raises:
            ConflictError: The slot changed, so the Job's findings about meters or certificates were not written.
        """
        result = self._pods.driver_exit(job)
        if result is not None and (changes := certificate_changes(snapshot.slot, result.result)):
            snapshot = replace(snapshot, slot=patch_metadata(self._client, snapshot.slot, {"annotations": changes}))
        if result is None or result.result.activity is not None:
            return result
        self._record_meters(snapshot, job, result)
        self._conditions[snapshot.key] = _power_condition(job, result)
        return result

    def _record_meters(self, snapshot: SlotSnapshot, job: Job, driver_exit: DriverExit) -> None:
        result = driver_exit.result
        is_probe = job.metadata.labels.get(names.LABEL_JOB_TYPE) == names.JOB_TYPE_PROBE
        reports_off = is_probe and driver_exit.reported_power is PowerAction.OFF
        if reports_off and snapshot.power is PowerState.ON and meter_ids(snapshot.slot):
            result = result.model_copy(update={"meter_unreliable": True})  # A Job cannot see that the Node is Ready.
        record_meter_verdict(self._client, snapshot.slot, result, job_ended_at(job) or snapshot.now)

    def current_condition(self, snapshot: SlotSnapshot) -> Condition | None:
        """Return the `Power` condition to write, or None for a slot that uses scripts."""
        if snapshot.slot.spec.power is None:
            return None
        if snapshot.key not in self._conditions:
            self._conditions.setdefault(snapshot.key, self._initial_condition(snapshot))
        return self._conditions[snapshot.key]

    def _initial_condition(self, snapshot: SlotSnapshot) -> Condition:
        """Return the stored condition, unless an earlier process stopped before it wrote the last Job's answer."""
        stored = find_condition(snapshot.slot.status.conditions, SlotCondition.POWER)
        if stored is None:
            return new_condition(SlotCondition.POWER, None, "NotQueried", "The power device has not been queried yet.")
        ended = {at: job for job in snapshot.jobs if runs_power_driver(job) and (at := job_ended_at(job))}
        job = ended[max(ended)] if ended and max(ended) >= (stored.last_transition_time or snapshot.now) else None
        result = self._pods.driver_exit(job) if job else None
        return _power_condition(job, result) if job and result and result.result.activity is None else stored


def _power_condition(job: Job, result: DriverExit) -> Condition:
    message = result.message or NO_RESULT_MESSAGE
    status: bool | None = None  # The condition's status: True if on, False if off and None for Unknown.
    if result.result.no_answer:
        reason, message = NO_ANSWER, result.result.message
    elif result.reported_power is None:
        reason = "NotQueried" if result.sent_nothing else "NotConfirmed"
    else:
        status = result.reported_power is PowerAction.ON
        reason = "DeviceReportsOn" if status else "DeviceReportsOff"
    return new_condition(SlotCondition.POWER, status, reason, f"Job {job.name}: {message}")


INDEX_DEVICE: Final = "device"
"""Index of Jobs by the addresses of the power devices they use."""


def devices_of_job(job: Job) -> Iterable[str]:
    """Return a Job's `INDEX_DEVICE` keys. A Job that runs a script has none."""
    request = power_request_of(job)
    return {step.address for step in request.steps if step.address} if request else ()


class DeviceCooldown:
    """Enforces a pause between Jobs that use the same device address.

    Some BMCs allow only one session at a time and take seconds to close it. Jobs that were deleted while running are
    not taken into account.

    Args:
        jobs: The Job cache, with `INDEX_DEVICE`.
        pause: Seconds between the end of one Job and unsuspending the next.
    """

    def __init__(self, jobs: Lister[Job], pause: float) -> None:
        self._jobs = jobs
        self._pause = timedelta(seconds=pause)

    def available_at(self, job: Job, now: datetime) -> datetime | None:
        """Return when the cooldown of the Job's devices ends, or None if they are available now."""
        others = [other for address in devices_of_job(job) for other in self._jobs.by_index(INDEX_DEVICE, address)]
        end_times = filter(None, (job_ended_at(other) for other in others if other.finished))
        return max((end + self._pause for end in end_times if end <= now < end + self._pause), default=None)
