"""The NodeReclaim controller: ejects a machine's pods, keeps the machine reclaimed, then returns it.

To *eject* is to cordon the node and delete its pods at once, without a regular drain. A *reclaim request* is a set of
node annotations that the owner or the agent writes. It is *handled* once the pods are gone and those annotations
are removed. The *request controller* in `request.py` creates the NodeReclaim for it.

A NodeReclaim can also exist without a request. A user can create one directly, and the operator creates a
*power-button reclaim* for a machine that its owner powered on and that no claim requests.

`status.phase` is EJECTING, then HELD while the machine stays reclaimed, then RETURNING. A new request ejects again.
This controller sends no power commands. Its only Job is the *leave Job*, from the slot's `reclaimPodSpec`.

See docs/design/reclaim.md.
"""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import merge_conditions, new_condition
from homelab_api.core import CoreNode, Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim, ReclaimCondition, ReclaimPhase, ReclaimSource
from homelab_autoscaler.controllers.dependencies import MIN_REQUEUE_SECONDS
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.rules.holds import keep_for
from homelab_autoscaler.reclaim.leave_job import LeaveJobResult, LeaveJobRunner
from homelab_autoscaler.reclaim.replacements import ReplacementLimit
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.reclaim.restore import Restorer, end_reclaim
from homelab_autoscaler.reclaim.steps import Step, StepRunner
from homelab_autoscaler.runtime import DEDUPE_BY_REASON, ControllerBuilder, Manager, Result, patch_metadata, reread
from homelab_autoscaler.runtime.client.objects import add_finalizer, remove_finalizer
from homelab_autoscaler.slot.reclaim_request import read_reclaim_request, recorded_request

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.reclaim.eject import Ejector
    from homelab_autoscaler.runtime import Request
    from homelab_autoscaler.settings import Settings


_POLL_INTERVAL: Final = 0.5
"""Seconds between reconciles during an ejection."""
_HELD_POLL_INTERVAL: Final = 30.0
"""Seconds between reconciles after the ejection. Pods are not watched, and a new one can tolerate all taints."""
_REMINDER_INTERVAL: Final = timedelta(days=1)
"""How often an event reminds users that a machine is still reclaimed."""


class ReclaimReconciler:
    """Reconciles NodeReclaims."""

    def __init__(self, deps: ControllerDependencies, ejector: Ejector) -> None:
        self._deps = deps
        self._ejector = ejector
        self._restorer = Restorer(deps)
        self._leave_jobs = LeaveJobRunner(deps)

    def reconcile(self, request: Request) -> Result:
        """Reconcile one NodeReclaim."""
        reclaim = self._deps.cached.reclaims.get(request.name, request.namespace)
        if reclaim is None:
            return Result()
        snapshot = self._deps.snapshots.read(request.namespace, request.name)
        if snapshot is None:
            self._finalize_without_slot(reclaim)
            return Result()
        if awaits_conversion(snapshot.slot):
            return Result(requeue_after=self._deps.settings.requeue_delay)
        steps = StepRunner(self._deps.clock)
        if names.FINALIZER_RECLAIM not in reclaim.metadata.finalizers:
            if reclaim.deleting:
                return Result()
            # Record the node's name, so that `_finalize_without_slot` can find the node if the slot is deleted.
            new_annotations = {names.ANNOTATION_RECLAIMED_NODE_NAME: snapshot.node_name}
            with steps.attempt(Step.ADD_FINALIZER):
                reclaim = add_finalizer(
                    self._deps.client, reclaim, names.FINALIZER_RECLAIM, annotations=new_annotations
                )
            if steps.failed(Step.ADD_FINALIZER) and not self._still_exists(reclaim, steps):
                return Result()
        delays = (self._run_stage(snapshot, reclaim, steps).requeue_after, steps.retry_after)
        return Result(requeue_after=min((delay for delay in delays if delay is not None), default=None))

    def _still_exists(self, reclaim: NodeReclaim, steps: StepRunner) -> bool:
        """Return False if the API server shows that the cached NodeReclaim has been deleted."""
        with steps.attempt(Step.ADD_FINALIZER):
            return reread(self._deps.client, reclaim) is not None
        return True

    def _finalize_without_slot(self, reclaim: NodeReclaim) -> None:
        """Remove the finalizer of a deleted NodeReclaim whose slot no longer exists."""
        if not reclaim.deleting or names.FINALIZER_RECLAIM not in reclaim.metadata.finalizers:
            return
        # An earlier reconcile may have cordoned the node after the slot's own cleanup, so clean up again.
        node = self._deps.cached.nodes.get(reclaim.metadata.annotations.get(names.ANNOTATION_RECLAIMED_NODE_NAME, ""))
        if node is not None:
            self._restorer.clean_up_node(node)
        remove_finalizer(self._deps.client, reclaim, names.FINALIZER_RECLAIM)

    def _run_stage(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner) -> Result:
        """Run the current stage: eject the pods, keep the machine reclaimed, or return it."""
        protection_reason = snapshot.namespace_conflict or self._deps.protection.removal_reason(
            snapshot.node_name, snapshot.node, snapshot.slot
        )
        if protection_reason:
            return self._handle_protected_node(snapshot, reclaim, steps, protection_reason)
        if snapshot.needs_ejection(reclaim):
            return self._eject(snapshot, reclaim, steps)
        if reclaim.deleting:
            return self._return_machine(snapshot, reclaim, steps)
        return self._keep_reclaimed(snapshot, reclaim, steps)

    def _eject(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner) -> Result:
        """Advance the ejection, and remove the request from the node when it is done."""
        request, latest = recorded_request(reclaim), snapshot.reclaim_request
        is_new = latest is not None and latest.identity != request.identity
        if reclaim.deleting and snapshot.was_ejected(reclaim) and is_new:
            # This NodeReclaim has done its ejection, so the owner must have made a new request during the return. The
            # new request blocks power commands by itself and gets its own NodeReclaim.
            with self._ejector.eject_if_unrecorded(snapshot):
                remove_finalizer(self._deps.client, reclaim, names.FINALIZER_RECLAIM)
            return Result()
        by_power_button = reclaim.spec.source is ReclaimSource.POWER_BUTTON
        if by_power_button and latest is not None and not reclaim.deleting:
            # The request controller is about to convert this into a regular NodeReclaim for the new request.
            return Result(requeue_after=_POLL_INTERVAL)
        # A NodeReclaim that is being deleted takes no newer request, which would be dropped along with it.
        if latest is not None and is_new and latest.has_timestamp and not reclaim.deleting:
            request = latest
            with steps.attempt(Step.RECORD):
                metadata = {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED_AT: latest.requested_at}}
                reclaim = patch_metadata(self._deps.client, reclaim, metadata, spec={"nodeUid": latest.node_uid})
        # A NodeReclaim that was created without a request is identified by its own UID.
        request_id = request.identity if request.requested_at else reclaim.uid
        reason = reclaim.spec.reason or "no reason given"
        # Schedules stay enabled if the owner only powered the machine on, because a window may end that kind of
        # reclaim. They also stay enabled if the machine was returned, which deletes the NodeReclaim.
        disable_schedules = not by_power_button and not reclaim.deleting
        limit = ReplacementLimit(reclaim)
        progress = self._ejector.eject(
            snapshot, steps, limit, request_id=request_id, reason=reason, disable_schedules=disable_schedules
        )
        if not progress.done:
            self._update_status(reclaim, ReclaimPhase.EJECTING, snapshot, progress.conditions, steps, limit=limit)
            return Result(requeue_after=_POLL_INTERVAL)
        is_complete = not steps.failed(Step.DISABLE_SCHEDULE, Step.RECORD)
        # The node's annotations may already belong to a newer request, which must be kept.
        on_node = read_reclaim_request(snapshot.node)
        if is_complete and snapshot.node is not None and on_node is not None and on_node.identity == request.identity:
            with steps.attempt(Step.CLEAR_REQUEST):
                clear_request(self._deps.client, snapshot.node)
        phase = ReclaimPhase.HELD if is_complete else ReclaimPhase.EJECTING
        self._update_status(reclaim, phase, snapshot, progress.conditions, steps, limit=limit)
        if not is_complete or steps.failed(Step.CLEAR_REQUEST, Step.UPDATE_STATUS):
            if reclaim.deleting or (steps.has_transient_error and not progress.timed_out):
                return Result()
            leave = self._run_leave_job(snapshot, reclaim, steps)  # It does not wait for a step that keeps failing.
            self._update_status(reclaim, phase, snapshot, [*progress.conditions, *leave.conditions], steps, limit=limit)
            return Result(requeue_after=_seconds_until(leave.requeue_at, snapshot.now))
        self._ejector.forget(request_id)
        message = f"the owner reclaimed the machine: {reason}"
        self._deps.recorder.event(snapshot.slot, "Warning", events.MACHINE_RECLAIMED, message)
        return Result(requeue_after=_POLL_INTERVAL)

    def _run_leave_job(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner) -> LeaveJobResult:
        with steps.attempt(Step.LEAVE):
            return self._leave_jobs.reconcile(snapshot, reclaim)
        return LeaveJobResult()

    def _keep_reclaimed(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner) -> Result:
        """Keep pods and Jobs off the machine until its owner returns it.

        An owner who reclaimed the machine by pressing its power button returns it by leaving it off or idle.
        """
        ends_at = None
        if reclaim.spec.source is ReclaimSource.POWER_BUTTON:
            ends_at = _button_reclaim_end(snapshot, self._deps.settings)
            if ends_at is not None and snapshot.now >= ends_at:
                end_reclaim(self._deps.client, reclaim)
                return Result()
        limit = ReplacementLimit(reclaim)
        conditions = self._ejector.keep_empty(snapshot, reclaim, steps, limit)
        leave = self._run_leave_job(snapshot, reclaim, steps)
        self._update_status(reclaim, ReclaimPhase.HELD, snapshot, [*conditions, *leave.conditions], steps, limit=limit)
        reclaimed_at = reclaim.metadata.creation_timestamp or snapshot.now
        if snapshot.now >= reclaimed_at + _REMINDER_INTERVAL:
            message = (
                f"the machine has been reclaimed since {format_time(reclaimed_at)}. To return it to its pool, run "
                f"`homelab-autoscaler return {snapshot.slot.name}`"
            )
            self._deps.recorder.event(
                snapshot.slot,
                "Normal",
                events.STILL_RECLAIMED,
                message,
                dedupe=DEDUPE_BY_REASON,
                dedupe_window=_REMINDER_INTERVAL.total_seconds(),
            )
        has_leftovers = any(condition.reason == "GivenUp" for condition in conditions)
        interval = (
            _HELD_POLL_INTERVAL if has_leftovers or snapshot.node is not None else _REMINDER_INTERVAL.total_seconds()
        )
        delays = (_seconds_until(at, snapshot.now) or interval for at in (leave.requeue_at, ends_at))
        return Result(requeue_after=min(interval, *delays))

    def _return_machine(self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner) -> Result:
        """Return the machine to its pool."""
        deleted_at = reclaim.metadata.deletion_timestamp or snapshot.now
        with steps.attempt(Step.RESTORE):
            self._restorer.restore(snapshot, deleted_at)
        self._update_status(reclaim, ReclaimPhase.RETURNING, snapshot, (), steps)
        if steps.failed(Step.RESTORE):
            return Result()  # The NodeReclaim keeps blocking power commands, because the grace period may be missing.
        remove_finalizer(self._deps.client, reclaim, names.FINALIZER_RECLAIM)
        self._deps.recorder.event(
            snapshot.slot, "Normal", events.MACHINE_RETURNED, "the owner returned the machine to its pool"
        )
        return Result()

    def _handle_protected_node(
        self, snapshot: SlotSnapshot, reclaim: NodeReclaim, steps: StepRunner, protection_reason: str
    ) -> Result:
        """Eject nothing from a node that is protected or belongs to a slot in another namespace.

        The NodeReclaim still blocks power commands for as long as it exists. If the node became protected after its
        ejection, the slot controller removes the cordon and the taint.
        """
        if reclaim.deleting:
            remove_finalizer(self._deps.client, reclaim, names.FINALIZER_RECLAIM)
            return Result()
        message = (
            f"{protection_reason}, so its pods are not deleted. The operator sends no power commands to the machine "
            "during the reclaim"
        )
        self._deps.recorder.event(snapshot.slot, "Warning", events.NODE_PROTECTED, message, dedupe=DEDUPE_BY_REASON)
        self._update_status(reclaim, ReclaimPhase.HELD, snapshot, (), steps)
        return Result(requeue_after=self._deps.protection.recheck_after(snapshot.node_name))

    def _update_status(
        self,
        reclaim: NodeReclaim,
        phase: ReclaimPhase,
        snapshot: SlotSnapshot,
        changes: Iterable[Condition],
        steps: StepRunner,
        *,
        limit: ReplacementLimit | None = None,
    ) -> None:
        if failures := steps.describe_failures():
            ready = new_condition(ReclaimCondition.READY, False, "StepFailed", f"The operator {failures}.")
        elif phase is ReclaimPhase.HELD:
            ready = new_condition(ReclaimCondition.READY, True, "InIntendedState", "The machine is reclaimed.")
        else:
            ready = new_condition(ReclaimCondition.READY, False, "Progressing", f"The phase is {phase}.")
        merged = merge_conditions(reclaim.status.conditions, [*changes, ready], snapshot.now)
        status = {
            "phase": phase.value,
            "nodeName": snapshot.node_name,
            "conditions": [entry.to_json() for entry in merged],
            "observedGeneration": reclaim.metadata.generation,
        }
        if limit is not None and limit.deletions:
            status["deletedReplacements"] = [entry.to_json() for entry in limit.deletions]
        with steps.attempt(Step.UPDATE_STATUS):
            self._deps.client.patch_status(reclaim, status)
            for entry in merged:
                if entry.reason == events.PODS_CAME_BACK and entry not in reclaim.status.conditions:
                    self._deps.recorder.event(snapshot.slot, "Warning", entry.reason, entry.message)


def _button_reclaim_end(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when a PowerButton reclaim ends because the machine is idle or has had time to reboot, or None."""
    record = snapshot.activity
    if record.idle_since and record.answered_at and record.answered_at - record.idle_since >= keep_for(snapshot):
        return snapshot.now
    if not snapshot.decision_input().off_confirmed:
        return None
    group, down_since = snapshot.group, snapshot.observation.since
    seconds = settings.registration_timeout(snapshot.slot.spec.startup_timeout)
    seconds += settings.extra_provision_time(group.spec.max_node_provision_time if group else None)
    return down_since + timedelta(seconds=seconds) if down_since and down_since <= snapshot.now else snapshot.now


def _seconds_until(time: datetime | None, now: datetime) -> float | None:
    return None if time is None else max(MIN_REQUEUE_SECONDS, (time - now).total_seconds())


def setup(manager: Manager, deps: ControllerDependencies, ejector: Ejector) -> None:
    """Register the reclaim controller."""

    def if_reclaimed[T](mapper: Callable[[T], list[Request]]) -> Callable[[T], list[Request]]:
        # Most machines are not reclaimed. Without this filter, each of their node updates would cause a reconcile.
        return lambda obj: [
            request for request in mapper(obj) if deps.cached.reclaims.get(request.name, request.namespace)
        ]

    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    (
        ControllerBuilder(manager, "reclaim")
        .for_(NodeReclaim, namespace=namespace)
        .watches(Node, if_reclaimed(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, if_reclaimed(mappers.slots_of_node), in_informer_thread=True)
        .watches(Job, if_reclaimed(mappers.slot_of_job), namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, if_reclaimed(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .with_options(workers=deps.options.workers)
        .complete(ErrorReporter(deps, ReclaimReconciler(deps, ejector)))
    )
