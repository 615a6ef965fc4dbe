"""The controller that stores which rollouts need a machine. The slot controller creates and releases their claims.

One request covers all pools, because a namespace's daily limit applies to all of them together.
"""

from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.controllers.demand.throttle import PlanThrottle
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import pool_changed
from homelab_autoscaler.demand import events
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.rollout.plan import RolloutPlanner
from homelab_autoscaler.lifecycle.api_errors import report_on
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, Request, Result, patch_metadata
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.rollout_record import RolloutRecord

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.demand.rollout.plan import Wait


_NAME: Final = "rollout"
_REQUEST: Final = Request("", "all-pools")
_MAX_REPORTS_PER_PLAN: Final = 10
_NOT_READY_EVENT_SECONDS: Final = 3600.0


class RolloutReconciler:
    """Keeps the `RolloutRecord` of each slot with a kept Node up to date, and reports the rollouts that wait."""

    def __init__(self, deps: ControllerDependencies, workloads: Workloads) -> None:
        self._deps, self._workloads = deps, workloads
        self._throttle = PlanThrottle(deps.clock, deps.settings)
        self._reported: set[tuple[str, str]] = set()

    def keeps_node(self, slot: Node) -> bool:
        """Return whether the slot's Node stays in the cluster while its machine is off."""
        return slot.keeps_node(self._deps.cached.groups.get(slot.group, slot.namespace))

    def reconcile(self, _request: Request) -> Result:
        """Plan for all slots. Each record is one write, so a crash in between loses nothing."""
        deps = self._deps
        if wait := self._throttle.begin():
            return Result(requeue_after=wait)
        kept = [slot for slot in node_slots(deps.cached.slots.list()) if self.keeps_node(slot)]
        delays: list[float] = []
        for slot in deps.cached.slots.list():
            if _has_record(slot) and not self.keeps_node(slot):  # The record would become outdated.
                delays += self._store(slot, None)
        if not kept:
            self._workloads.stop(_NAME)
            return Result(requeue_after=min(delays)) if delays else Result()
        self._workloads.start(_NAME, with_devices=False)
        if (view := self._workloads.view()) is None:
            return self._wait_for_view(kept)
        now = deps.clock.now()
        plan = RolloutPlanner(view, deps.options.wake_trigger, deps.settings, now).plan()
        self._throttle.end()
        delays += ((at - now).total_seconds() for at in plan.recheck_times)
        for slot, record in plan.records:
            delays += self._store(slot, record)
        if not self._report(plan.waits):
            delays.append(deps.settings.requeue_delay)
        return Result(requeue_after=min([deps.settings.idle_resync, *delays]))

    def _wait_for_view(self, kept: Iterable[Node]) -> Result:
        deps = self._deps
        if (failure := self._workloads.find_failure()) is None:
            return Result(requeue_after=deps.settings.requeue_delay)
        kind, error = failure
        message = f"no rollout wakes this machine, because {kind.resource.plural} cannot be watched: {error}"
        for slot in islice(kept, _MAX_REPORTS_PER_PLAN):
            deps.recorder.event(
                slot, "Warning", events.NOT_READY, message, dedupe=(), dedupe_window=_NOT_READY_EVENT_SECONDS
            )
        return Result(requeue_after=deps.settings.retry_interval)

    def _store(self, slot: Node, record: RolloutRecord | None) -> list[float]:
        """Write or remove the record. Return the delay of a retry, if any, so that other slots do not wait."""
        deps = self._deps
        if changes := RolloutRecord.changes(slot, record):
            try:
                patch_metadata(deps.client, slot, {"annotations": changes})
            except ApiError as error:
                report_on(slot, error)
                return [deps.settings.retry_interval if error.refused else deps.settings.requeue_delay]
        return []

    def _report(self, waits: Iterable[Wait]) -> bool:
        """Record an event on the DaemonSet and the pod of each new wait. Return False if some waits are left."""
        deps, by_key = self._deps, {(wait.rollout.key, wait.message): wait for wait in waits}
        self._reported &= by_key.keys()
        new = [key for key in by_key if key not in self._reported]
        for key in new[:_MAX_REPORTS_PER_PLAN]:
            self._reported.add(key)
            wait = by_key[key]
            reason, message = events.WAKING_MACHINE, wait.message
            if wait.blocker:
                reason, message = events.NO_MACHINE_TO_WAKE, f"{message}. {wait.fix}"
            for obj in {obj.uid: obj for obj in (wait.rollout.owner, *wait.rollout.pods[:1])}.values():
                deps.recorder.event(obj, "Warning" if wait.blocker else "Normal", reason, message, once="/".join(key))
        return len(new) <= _MAX_REPORTS_PER_PLAN


def _has_record(slot: Node) -> bool:
    return RolloutRecord.annotation in slot.metadata.annotations


def setup(manager: Manager, deps: ControllerDependencies, workloads: Workloads) -> None:
    """Register the rollout controller. It reconciles nothing until a slot keeps its Node."""

    def requests(obj: KubeObject) -> list[Request]:
        may_start = isinstance(obj, Group) or (
            isinstance(obj, Node) and (_has_record(obj) or reconciler.keeps_node(obj))
        )
        return [_REQUEST] if may_start or workloads.is_used_by(_NAME) else []

    def on_workload_change(obj: KubeObject | None) -> None:
        is_on_machine = isinstance(obj, PodSummary) and deps.cached.slots_for_node(obj.state.node_name)
        if workloads.is_used_by(_NAME) and (is_on_machine or obj is None or isinstance(obj, DaemonSetSummary)):
            controller.enqueue(_REQUEST)

    reconciler = RolloutReconciler(deps, workloads)
    builder = ControllerBuilder(manager, _NAME).watches(CoreNode, requests, in_informer_thread=True)
    for kind in (Group, Node, NodeClaim):
        predicate = pool_changed if kind is Group else None
        builder.watches(kind, requests, predicate, namespace=deps.options.namespace, in_informer_thread=True)
    controller = builder.complete(ErrorReporter(deps, reconciler, lambda *_: None))
    workloads.subscribe(on_workload_change)
