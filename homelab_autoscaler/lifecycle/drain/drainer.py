"""Cordons and drains a Node before its machine is powered off.

`ShutdownDrainer.step` evicts the pods, `wait_for_volumes` waits for their volumes to detach, and `remaining_work`
verifies the drain just before the power command. A machine is not powered off until its Node is unschedulable and
empty, or the drain was forced. `policy.py` decides when that happens. The drain's start is stored on the slot, so
API denials and manual changes to the Node cannot postpone its timeout. See docs/design/crash-safety.md.
"""

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.meta import format_time, join_first
from homelab_api.v2alpha1 import OnDrainTimeout, SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import (
    current_drain_start,
    describe_force_limit,
    drain_deadline,
    effective_drain_spec,
    find_evicted_once,
    find_replacements,
    forces_on_timeout,
    is_ignored_replacement,
    pods_to_wait_for,
    protects_pod_data,
    shed_drain_timeout,
    skips_waits,
)
from homelab_autoscaler.lifecycle.node.patches import (
    cordon_patch,
    drain_patch,
    is_unschedulable,
    was_uncordoned_during_drain,
)
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import CoreNode, Pod
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor
    from homelab_autoscaler.lifecycle.drain.volumes import VolumeReader
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import EventRecorder
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

_PODS_NOT_EVICTED: Final = "PodsNotEvicted"
_MAX_LISTED: Final = 3
"""The maximum number of pods or volumes listed in a message."""
_VOLUME_POLL_FACTOR: Final = 5
"""Volumes are polled this many times less often than pods, because each poll lists all VolumeAttachments."""


@dataclass(frozen=True, slots=True)
class DrainWait:
    """The reason that the machine cannot be powered off yet.

    Attributes:
        requeue_at: When to run the next step.
        conditions: Slot conditions that explain the wait and when it ends.
        volume_wait_started_at: When the wait for volumes began. The caller stores it on the slot.
    """

    requeue_at: datetime
    conditions: tuple[Condition, ...] = ()
    volume_wait_started_at: datetime | None = None


class ShutdownDrainer:
    """Drains a slot's Node in non-blocking steps."""

    def __init__(
        self,
        nodes: NodeWriter,
        evictor: PodEvictor,
        volumes: VolumeReader,
        recorder: EventRecorder,
        settings: Settings,
    ) -> None:
        self._nodes = nodes
        self._evictor = evictor
        self._volumes = volumes
        self._recorder = recorder
        self._settings = settings

    def remaining_work(self, snapshot: SlotSnapshot) -> str:
        """Return what the drain still has to do, or "" if the machine may be powered off. Writes nothing."""
        if snapshot.shutdown_progress.drain_forced_at is not None:
            return ""
        is_schedulable = snapshot.node is not None and not is_unschedulable(snapshot.node)
        if is_schedulable and snapshot.now < drain_deadline(snapshot):
            return f"node {snapshot.node_name} is not cordoned"
        pods, list_error = self._list_pods(snapshot)
        pod_names = [f"{pod.namespace}/{pod.name}" for pod in pods_to_wait_for(snapshot, pods)]
        return (
            f"node {snapshot.node_name} still has pods: {join_first(pod_names, _MAX_LISTED)}"
            if pod_names
            else list_error
        )

    def is_disturbed(self, snapshot: SlotSnapshot) -> bool:
        """Return whether a drained Node has been uncordoned or has a pod that is not terminating. Writes nothing."""
        if snapshot.node is None or not snapshot.needs_drain:
            return False
        return not snapshot.node.spec.unschedulable or any(
            not pod.deleting and not is_ignored_replacement(snapshot, pod) for pod in self._list_pods(snapshot)[0]
        )

    def keep_pods_away(self, snapshot: SlotSnapshot) -> None:
        """Try to cordon a Node that is not being drained, but whose machine may receive a power-off command."""
        is_foreign = snapshot.is_reclaimed or snapshot.namespace_conflict or snapshot.identity.wrong_machine_message
        if snapshot.node is not None and snapshot.freeze is None and not is_foreign:
            self._nodes.try_cordon(snapshot.node, cordon_patch(snapshot.node, "drain"))

    def is_force_due(self, snapshot: SlotSnapshot) -> bool:
        """Return whether the drain must be forced now. The caller then sets `ShutdownProgress.drain_forced_at`."""
        if snapshot.shutdown_progress.drain_forced_at is not None or snapshot.now < drain_deadline(snapshot):
            return False
        pods, list_error = self._list_pods(snapshot)
        is_unfinished = bool(list_error or pods_to_wait_for(snapshot, pods))
        return is_unfinished and forces_on_timeout(snapshot, None if list_error else pods)

    def step(
        self,
        snapshot: SlotSnapshot,
        store: Callable[[ShutdownProgress], object],
        *,
        already_reported: bool = False,
        find_objection: Callable[[], DrainWait | None] = lambda: None,
    ) -> DrainWait | None:
        """Cordon the Node and evict its pods. Return None once the drain is finished.

        Args:
            snapshot: The slot's snapshot, with the latest progress record.
            store: Writes a changed progress record.
            already_reported: An earlier step finished the drain and has reported the pods that remained.
            find_objection: Called after the cordon and before any eviction. If it returns a wait, no pod is evicted.

        Raises:
            ConflictError: The Node changed since it was read. The next step decides again.
        """
        started_at = current_drain_start(snapshot) or snapshot.now
        cordon_error, is_denied = "", False
        if snapshot.node is not None and snapshot.needs_drain:
            cordon_error, is_denied = self._cordon(snapshot, snapshot.node, started_at)
        else:
            self.keep_pods_away(snapshot)  # The kubelet may return while the Job runs.
        pods, list_error = self._list_pods(snapshot, resume=True)
        if any(not pod.deleting for pod in pods) and (objection := find_objection()) is not None:
            return objection
        errors = [error for error in (cordon_error, list_error) if error]
        record, evicted_once = snapshot.shutdown_progress, find_evicted_once(snapshot, pods, started_at)
        if evicted_once != record.evicted_once:
            store(replace(record, evicted_once=evicted_once))
        replacements = find_replacements(pods, evicted_once)
        if (forced_at := record.drain_forced_at) is not None:
            pods = [pod for pod in pods if pod.uid not in replacements]
            problems = [*errors, *self._evictor.force(snapshot.node_name, pods)]
            if already_reported:
                return None
            self._warn_incomplete(snapshot, problems, forced_at)
            return self._wait_for_exit(snapshot, forced_at) if pods else None
        timed_out = snapshot.now >= drain_deadline(snapshot)
        awaited = pods_to_wait_for(snapshot, pods)
        if not awaited and not list_error and (timed_out or not cordon_error):
            if snapshot.needs_drain and not already_reported:
                # Only overdue terminating pods can be left, so `force` just describes them.
                self._warn_incomplete(snapshot, [*errors, *self._evictor.force(snapshot.node_name, pods)], started_at)
            return None
        if cordon_error or not awaited:
            # Evict nothing from a schedulable Node. Replacement pods could be scheduled back onto it.
            reason = events.CORDON_DENIED if cordon_error else _PODS_NOT_EVICTED
            return self._wait(snapshot, reason, errors, is_lasting=is_denied or timed_out or bool(list_error))
        kept = replacements | self._find_protected_data(snapshot, awaited)
        progress = self._evictor.step(snapshot.node_name, awaited, started_at, kept)
        # A denial usually lasts until a user acts, and so does an obstacle that has outlasted the timeout.
        is_lasting = progress.all_denied or (timed_out and bool(progress.blocking_pods))
        problems = [*errors, *progress.blocking_pods]
        if timed_out and snapshot.needs_drain and not problems:
            problems = [f"{pod.namespace}/{pod.name}: still terminating" for pod in awaited]
        return self._wait(snapshot, _PODS_NOT_EVICTED, problems, is_lasting=is_lasting)

    def _find_protected_data(self, snapshot: SlotSnapshot, pods: list[Pod]) -> dict[str, str]:
        """Return why each pod whose data keeps the machine on is not evicted, by UID."""
        if not protects_pod_data(snapshot) or all(pod.deleting for pod in pods):
            return {}
        return self._evictor.find_pods_with_data(snapshot.node_name, snapshot.group)

    def _list_pods(self, snapshot: SlotSnapshot, *, resume: bool = False) -> tuple[list[Pod], str]:
        """Return the pods that the drain has to remove, and a message if not all of them can be listed."""
        failure = f"cannot list the pods on node {snapshot.node_name}"
        try:
            pods, incomplete = self._evictor.remaining_pods(snapshot.node_name, resume=resume)
        except ApiError as error:
            if not error.refused:
                raise
            if snapshot.node is None:
                return [], ""  # Kubernetes deletes the pods of a missing Node within a minute.
            return [], f"{failure}: {error.message}"
        return pods, "" if incomplete is None else f"{failure}: {incomplete.message}"

    def _wait(self, snapshot: SlotSnapshot, reason: str, problems: list[str], *, is_lasting: bool) -> DrainWait:
        """Return the wait until the next step, with a `DrainBlocked` condition if there are problems."""
        delay = self._settings.retry_interval if is_lasting else self._settings.drain_interval
        requeue_at, deadline = snapshot.now + timedelta(seconds=delay), drain_deadline(snapshot)
        if snapshot.now < deadline:
            requeue_at = min(requeue_at, deadline)
            forces = effective_drain_spec(snapshot).on_timeout is OnDrainTimeout.FORCE
            ending = "leaves the machine to its owner" if snapshot.boot.is_reclaim_due else "powers off the machine"
            action = (
                f"the operator tries to delete the remaining pods and {ending}{describe_force_limit(snapshot)}"
                if forces
                else "the machine stays on while pods remain"
            )
            outlook = f"The drain times out at {format_time(deadline)}. After that, {action}{_cancel_hint(snapshot)}"
        else:
            reason = events.DRAIN_TIMED_OUT
            outlook = (
                f"The machine stays on until the node is drained{_cancel_hint(snapshot)}. To power it off anyway, "
                f"which can lose data, run `homelab-autoscaler off {snapshot.slot.name} --force`"
            )
        if not problems:
            return DrainWait(requeue_at)
        message = f"{join_first(problems, _MAX_LISTED, '; ')}. {outlook}"
        is_new = all(entry.reason != reason for entry in snapshot.slot.status.conditions)
        if is_new and reason != _PODS_NOT_EVICTED:
            self._recorder.event(snapshot.slot, "Warning", reason, message)
        return DrainWait(requeue_at, (new_condition(SlotCondition.DRAIN_BLOCKED, True, reason, message),))

    def _warn_incomplete(self, snapshot: SlotSnapshot, problems: list[str], key: datetime) -> None:
        """Publish one warning per `key` if the power-off proceeds despite these problems."""
        if problems:
            message = f"the drain of node {snapshot.node_name} timed out: {join_first(problems, _MAX_LISTED, '; ')}"
            self._recorder.event(snapshot.slot, "Warning", events.DRAIN_FORCED, message, dedupe=(format_time(key),))

    def _wait_for_exit(self, snapshot: SlotSnapshot, forced_at: datetime) -> DrainWait | None:
        """Give deleted pods some time to exit before a power driver, which may remove power within a second, runs."""
        is_recent = forced_at <= snapshot.now < forced_at + timedelta(seconds=self._settings.forced_pod_wait)
        if not is_recent or snapshot.slot.spec.shutdown_pod_spec is not None or skips_waits(snapshot):
            return None
        return DrainWait(snapshot.now + timedelta(seconds=self._settings.drain_interval))

    def wait_for_volumes(self, snapshot: SlotSnapshot, started_at: datetime | None) -> DrainWait | None:
        """Wait for the evicted pods' volumes to detach. Return None once they have or the wait has timed out.

        A clean detach needs a running kubelet. A forced drain with a timeout of zero skips this wait.

        Args:
            snapshot: The slot's snapshot. The Node is already drained.
            started_at: When this wait began, or None if it begins now.
        """
        node = snapshot.node
        if node is None or skips_waits(snapshot):
            return None
        attached = self._volumes.awaiting_detach(node)
        if not attached:
            return None
        if started_at is None or started_at > snapshot.now:
            started_at = snapshot.now.replace(microsecond=0)
        limit = timedelta(seconds=self._settings.detach_wait)
        deadline = started_at + min(limit, shed_drain_timeout(snapshot) or limit)
        details = f"node {node.name} is drained but still has volumes attached: {join_first(attached, _MAX_LISTED)}"
        if snapshot.now >= deadline:
            message = f"{details}. Powering off the machine anyway"
            self._recorder.event(snapshot.slot, "Warning", events.VOLUMES_ATTACHED, message)
            return None
        message = f"{details}. If they are not detached by {format_time(deadline)}, the machine is powered off anyway"
        blocked = new_condition(SlotCondition.DRAIN_BLOCKED, True, events.VOLUMES_ATTACHED, message)
        delay = timedelta(
            seconds=min(self._settings.drain_interval * _VOLUME_POLL_FACTOR, self._settings.retry_interval)
        )
        return DrainWait(min(deadline, snapshot.now + delay), (blocked,), volume_wait_started_at=started_at)

    def _cordon(self, snapshot: SlotSnapshot, node: CoreNode, started_at: datetime) -> tuple[str, bool]:
        """Cordon and taint the Node. Return why it is still schedulable or "", and whether that is a denial."""
        patched, error = self._nodes.try_cordon(node, drain_patch(node, started_at))
        if was_uncordoned_during_drain(node) and patched.spec.unschedulable:
            message = f"node {node.name} was uncordoned during its drain, so the operator cordoned it again"
            self._recorder.event(snapshot.slot, "Warning", events.CORDON_RESTORED, message + _cancel_hint(snapshot))
        cause = error.message if error else "a webhook or another controller reverts the cordon"
        if is_unschedulable(patched):
            return "", False
        return f"cannot cordon node {node.name}: {cause}", error is not None and error.refused


def _cancel_hint(snapshot: SlotSnapshot) -> str:
    """Return a period and the sentence on how to cancel the shutdown, or "" if no command cancels it."""
    name = snapshot.slot.name
    if snapshot.is_shed or snapshot.has_kill_switch_on:
        return ""
    hint = f". To cancel the shutdown, run `homelab-autoscaler on {name}`"
    if snapshot.keep_off:
        hint += f". To let pods and schedules cancel it, run `homelab-autoscaler auto {name}`"
    return hint
