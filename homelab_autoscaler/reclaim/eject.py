"""Ejects the cluster's workloads from a reclaimed machine as fast as possible, unless its node is protected.

All writes are sent in one go without waiting: delete the startup and shutdown Jobs, remove the agent's label and
ConfigMap, cordon the node, delete its pods, fail its claims and disable its schedules. The results are then awaited for
at most 30 seconds. After that, anything left is reported and the reclaim completes anyway. A step that fails does not
stop the others, and is repeated for as long as the machine is reclaimed.

Every step is idempotent, so a new leader can repeat it. An ejection never sends a power command and never touches the
owner's processes or another node. See docs/design/reclaim.md. The steps follow the emergency reclaim of
https://github.com/finos/5-spot.
"""

import threading
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import join_first
from homelab_api.v2alpha1 import Reason, ReclaimCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.volumes import VolumeReader
from homelab_autoscaler.lifecycle.node.patches import reclaim_patch
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
from homelab_autoscaler.reclaim.replacements import ReplacementLimit, describe_spared
from homelab_autoscaler.reclaim.steps import Step, StepRunner, is_stale_read
from homelab_autoscaler.runtime import ApiError, InvalidError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode, Pod
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import NodeReclaim
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter

EJECT_TIMEOUT: Final = 30.0
"""Seconds to wait for Jobs, pods and volume attachments to disappear."""
_MAX_LISTED: Final = 5
"""Number of remaining objects that a condition's message names."""
_STEPS_OF_CONDITION: Final = {
    ReclaimCondition.JOBS_STOPPED: (Step.STOP_JOBS,),
    ReclaimCondition.PODS_GONE: (Step.DELETE_PODS, Step.CHECK_VOLUMES),
}


@dataclass(frozen=True, slots=True)
class EjectProgress:
    """The progress of an ejection.

    Attributes:
        done: Nothing is left, or the wait has timed out.
        timed_out: The time to wait is over.
        conditions: The NodeReclaim conditions for the individual steps.
    """

    done: bool
    timed_out: bool
    conditions: tuple[Condition, ...]


class Ejector:
    """Ejects workloads from the machines of reclaimed slots.

    Args:
        deps: The manager's shared clients, clock and settings.
        disabler: Disables the slot's schedules, so that they do not claim the machine again.
        agent_config: Removes the agent's label and ConfigMap.
    """

    def __init__(self, deps: Dependencies, agent_config: AgentConfigWriter) -> None:
        self._deps = deps
        self._disabler = ScheduleDisabler(deps.client, deps.recorder)
        self._node_writer = NodeWriter(deps.client, deps.protection.removal_reason)
        self._evictor = deps.new_evictor(deps.protection.removal_reason)
        self._agent_config = agent_config
        self._volumes = VolumeReader(deps.client)
        self._force_after = timedelta(seconds=deps.settings.eject_force_after)
        self._lock = threading.Lock()
        self._started_at: dict[str, float] = {}  # Monotonic start time of each ejection, by request ID.

    def eject(
        self,
        snapshot: SlotSnapshot,
        steps: StepRunner,
        limit: ReplacementLimit,
        *,
        request_id: str,
        reason: str,
        disable_schedules: bool,
        wait: bool = True,
    ) -> EjectProgress:
        """Send the remaining writes of the ejection and return its progress.

        Args:
            snapshot: The reclaimed slot.
            steps: Collects the errors of the steps.
            limit: Spares the pods that keep coming back.
            request_id: Identifies the reclaim request, so that a schedule is disabled only once per request.
            reason: Why the machine is reclaimed.
            disable_schedules: Whether to disable the slot's schedules.
            wait: False to finish in this call, even if pods remain.
        """
        self._delete_power_jobs(snapshot, steps)
        node = snapshot.node
        if node is not None:
            with steps.attempt(Step.REMOVE_AGENT):
                node = self._agent_config.remove(node)
        # NoExecute would also evict the manager's own pod, so it is set only at the end of the ejection.
        node = self._taint(node, "NoSchedule", steps)
        pods = self._delete_pods(node, steps, limit, include_own_pod=False)
        for claim in snapshot.claims:
            if claim.active:
                with steps.attempt(Step.FAIL_CLAIMS):
                    message = f"the owner reclaimed the machine: {reason}"
                    self._deps.claim_status.fail(claim, Reason.EMERGENCY_RECLAIM, message)
        for schedule in snapshot.schedules if disable_schedules else ():
            with steps.attempt(Step.DISABLE_SCHEDULE):
                self._disabler.disable(schedule, request_id, reason)
        job_pods = self._stop_job_pods(snapshot, steps)
        timed_out = not wait or self._start_or_check_timeout(request_id)
        if timed_out or not pods:
            pods += self._attached_volumes(node, steps)
        # Waiting does not help after a denial. The NoExecute taint then lets Kubernetes remove the pods.
        done = timed_out or not (job_pods or pods or steps.has_transient_error)
        if done:
            node = self._taint(node, "NoExecute", steps)
        conditions = (
            _progress_condition(ReclaimCondition.JOBS_STOPPED, job_pods, steps, timed_out=timed_out),
            *([] if snapshot.slot.spec.probe else [_cordoned_condition(node, steps)]),
            _pods_condition(pods, limit, steps, timed_out=timed_out),
        )
        return EjectProgress(done, timed_out, conditions)

    @contextmanager
    def eject_if_unrecorded(self, snapshot: SlotSnapshot) -> Iterator[None]:
        """Wrap a write without which the node's request gets no NodeReclaim. If the write fails, eject anyway.

        The error is still raised, so that the write is retried. Until then, the request blocks power commands.
        """
        try:
            yield
        except ApiError as error:
            request = snapshot.reclaim_request
            if request is None or snapshot.namespace_conflict:
                raise
            # A request without a timestamp usually causes a conflict because it has just received one.
            if request.has_timestamp or not is_stale_read(error):
                steps = StepRunner(self._deps.clock)
                self.eject(
                    snapshot,
                    steps,
                    ReplacementLimit(None),
                    request_id=request.identity,
                    reason=request.reason,
                    disable_schedules=True,
                    wait=False,
                )
            raise

    def keep_empty(
        self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner, limit: ReplacementLimit
    ) -> list[Condition]:
        """Keep Jobs and pods off an ejected machine, even if its node was recreated or manually uncordoned.

        This also deletes the manager's own pod.

        Returns:
            New values for the conditions that the ejection did not fulfil.
        """
        self._delete_power_jobs(snapshot, steps)
        node = self._taint(snapshot.node, "NoExecute", steps)
        pods = self._delete_pods(node, steps, limit, include_own_pod=True)
        fulfilled = {entry.type for entry in reclaim.status.conditions if entry.status == "True"}
        conditions = []
        if ReclaimCondition.JOBS_STOPPED not in fulfilled:
            job_pods = self._stop_job_pods(snapshot, steps)
            conditions.append(_progress_condition(ReclaimCondition.JOBS_STOPPED, job_pods, steps, timed_out=True))
        if node is not None or not (snapshot.slot.spec.probe or ReclaimCondition.CORDONED in fulfilled):
            conditions.append(_cordoned_condition(node, steps))
        if limit.spared or ReclaimCondition.PODS_GONE not in fulfilled:
            pods += self._attached_volumes(node, steps)
            conditions.append(_pods_condition(pods, limit, steps, timed_out=True))
        return conditions

    def forget(self, request_id: str) -> None:
        """Drop the timer of a finished ejection."""
        with self._lock:
            self._started_at.pop(request_id, None)

    def _delete_power_jobs(self, snapshot: SlotSnapshot, steps: StepRunner) -> None:
        """Delete unfinished startup and shutdown Jobs, including any that a concurrent reconcile has just created."""
        for job in snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
            with steps.attempt(Step.STOP_JOBS):
                self._deps.jobs.delete(job)

    def _stop_job_pods(self, snapshot: SlotSnapshot, steps: StepRunner) -> list[str]:
        """Delete the pods of deleted Jobs, and return what remains."""
        with steps.attempt(Step.STOP_JOBS):
            return ["a pod of a power Job"] if self._deps.jobs.stop_orphaned_pods(snapshot.slot) else []
        return []

    def _taint(self, node: CoreNode | None, effect: str, steps: StepRunner) -> CoreNode | None:
        """Cordon and taint the node, and return its latest known version."""
        if node is not None:
            with steps.attempt(Step.CORDON):
                patch = reclaim_patch(node, effect)
                try:
                    return self._node_writer.cordon(node, patch)
                except InvalidError:
                    # A kubelet can fill the node's annotations up to their size limit. The taint needs none.
                    if "taints" in patch.get("spec", {}):
                        node = self._node_writer.apply(node, {"spec": {"taints": patch["spec"]["taints"]}})
                    raise
        return node

    def _delete_pods(
        self, node: CoreNode | None, steps: StepRunner, limit: ReplacementLimit, *, include_own_pod: bool
    ) -> list[str]:
        """Delete the node's pods, and return those that are known to remain."""

        def is_spared(pod: Pod) -> bool:
            return (not include_own_pod and self._deps.protection.is_own_pod(pod)) or limit.spare_or_count(pod)

        if node is not None:
            with steps.attempt(Step.DELETE_PODS):
                return self._evictor.eject(node, keep=is_spared, force_after=self._force_after)
        return []

    def _attached_volumes(self, node: CoreNode | None, steps: StepRunner) -> list[str]:
        """Return the attachments that keep rescheduled pods from starting. This lists those of the whole cluster."""
        if node is not None:
            with steps.attempt(Step.CHECK_VOLUMES):
                return [f"the VolumeAttachment of {volume}" for volume in self._volumes.awaiting_detach(node)]
        return []

    def _start_or_check_timeout(self, request_id: str) -> bool:
        """Return whether the wait has timed out. The first call for a request starts its timer.

        The timer is in memory, so a new leader waits the full time again.
        """
        now = self._deps.clock.monotonic()
        with self._lock:
            return now - self._started_at.setdefault(request_id, now) >= EJECT_TIMEOUT


def _cordoned_condition(node: CoreNode | None, steps: StepRunner) -> Condition:
    if node is None:
        return new_condition(ReclaimCondition.CORDONED, False, "NoNode")
    if steps.failed(Step.CORDON) and reclaim_patch(node, "NoSchedule"):
        return new_condition(ReclaimCondition.CORDONED, False, "StepFailed", steps.describe_failures(Step.CORDON))
    return new_condition(ReclaimCondition.CORDONED, True, "Cordoned")


def _pods_condition(remaining: list[str], limit: ReplacementLimit, steps: StepRunner, *, timed_out: bool) -> Condition:
    if limit.spared:
        return new_condition(ReclaimCondition.PODS_GONE, False, events.PODS_CAME_BACK, describe_spared(limit.spared))
    return _progress_condition(ReclaimCondition.PODS_GONE, remaining, steps, timed_out=timed_out)


def _progress_condition(
    condition_type: ReclaimCondition, remaining: list[str], steps: StepRunner, *, timed_out: bool
) -> Condition:
    """Return a condition that is True if nothing remains, and otherwise lists what remains or which step failed."""
    if failures := steps.describe_failures(*_STEPS_OF_CONDITION[condition_type]):
        return new_condition(condition_type, False, "StepFailed", failures)
    if not remaining:
        return new_condition(condition_type, True, "Gone")
    reason = "GivenUp" if timed_out else "Leaving"
    return new_condition(condition_type, False, reason, f"remaining: {join_first(remaining, _MAX_LISTED)}")
