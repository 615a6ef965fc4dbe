"""The controller that claims machines for pending pods. `demand/plan.py` makes the decisions.

One request covers all pools, so that pools never wake a machine each for the same pod.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api.conditions import merge_conditions, new_condition, without_conditions
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, GroupCondition, Node, NodeClaim, WakeOnDemandStatus
from homelab_autoscaler.claim.create import SlotUnavailableError
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND, source_of
from homelab_autoscaler.controllers.demand.batch import Batch
from homelab_autoscaler.controllers.demand.throttle import PlanThrottle
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.group import write_group_status
from homelab_autoscaler.controllers.mappers import pool_changed
from homelab_autoscaler.demand import events
from homelab_autoscaler.demand.backoff import template_key
from homelab_autoscaler.demand.cluster import POOL_KINDS, key_of
from homelab_autoscaler.demand.idle import ENDED
from homelab_autoscaler.demand.idle_claims import is_for_pods
from homelab_autoscaler.demand.machine_needs import may_need_machine, named_slots
from homelab_autoscaler.demand.plan import WakePlan, WakePlanner, describe_deferred
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.lifecycle.api_errors import report_on
from homelab_autoscaler.runtime import (
    ApiError,
    ControllerBuilder,
    ForbiddenError,
    Manager,
    NotFoundError,
    Request,
    Result,
    patch_metadata,
)
from homelab_autoscaler.runtime.controller.predicate import any_of, changed
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from homelab_api.meta import Condition, JsonObject, KubeObject
    from homelab_autoscaler.controllers.demand.requests import PodRequests
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.freed_room import RoomWait

log = structlog.get_logger(__name__)

_NAME: Final = "wake"
_REQUEST: Final = Request("", "all-pools")
_SYNC_POLL_SECONDS: Final = 0.1
_MIN_REQUEUE_SECONDS: Final = 0.01
_NOT_READY_EVENT_SECONDS: Final = 3600.0
_MAX_EVENTS_PER_BATCH: Final = 10
"""Keeps a flood of pending pods from filling the event queue, which all controllers share."""
_own_status_changed = changed(lambda group: (group.status.wake_on_demand, group.status.conditions))


class _PodEvent(NamedTuple):
    """An event for a pod. It is recorded once for each pod, reason and subject."""

    pod: PodSummary
    reason: str
    subject: str
    message: str

    @property
    def key(self) -> tuple[str, str, str]:
        return self.pod.uid, self.reason, self.subject


class WakeReconciler:
    """Runs the workload watches while they are needed, and carries out the plan of wake on demand."""

    def __init__(
        self, deps: ControllerDependencies, pods: PodRequests, enqueue_slot: Callable[[Request], None]
    ) -> None:
        self._deps = deps
        self._pods, self._mounts, self._workloads = pods, pods.mounts, pods.workloads
        self._enqueue_slot = enqueue_slot
        self._kinds: set[type[KubeObject]] = set()
        """The kinds in the last view. Empty if there was none."""
        self._batch: Batch | None = None
        self._throttle = PlanThrottle(deps.clock, deps.settings, interval=0, share=1 / 3)
        self._recorded: set[tuple[str, str, str]] = set()
        self._room_waits: Mapping[str, RoomWait] = {}
        self._earlier: set[tuple[str, str, str]] = set()
        """The events that were ever recorded for the pods that are still pending."""
        self._templates: set[str] | None = None
        """The templates whose pods affect the plan. None during a reconcile, when any pod may."""
        self._has_standalone_slots = False
        self._needed: dict[Request, tuple[bool, bool]] = {}
        """For each slot in the last view, whether pods kept its machine on, and whether they mounted it."""

    def is_relevant(self, obj: KubeObject | None) -> bool:
        """Return whether a change of a workload object may change the plan. The watches' threads call this."""
        templates = self._templates
        if not isinstance(obj, PodSummary) or templates is None or (obj.deleting and self._room_waits):
            return True
        if may_need_machine(obj) and (self._has_standalone_slots or named_slots(obj)):
            return True
        return obj.state.unschedulable_since is not None or template_key(obj) in templates

    def reconcile(self, _request: Request) -> Result:
        """Store the backoffs, then cancel and create claims, then report.

        The backoffs come first, so that no machine is woken while its wasted boots cannot be counted. Each later write
        is planned again from the stored objects, so a crash between two writes loses nothing.
        """
        if wait := self._throttle.begin():
            return Result(requeue_after=wait)
        deps, self._templates = self._deps, None
        self._has_standalone_slots = any(map(_needs_workloads, deps.cached.slots.list()))
        if not (self._has_standalone_slots or self._is_in_use()):
            self._workloads.stop(_NAME)
            self._kinds, self._pods.blocked = set(), {}
            self._write_status(None, None)
            return Result()
        self._workloads.start(_NAME, with_devices=True)
        seen_at, view = deps.clock.monotonic(), self._workloads.view()
        if view is None:
            return self._wait_for_view()
        if self._kinds != view.objects.keys():  # The DRA kinds can appear later.
            self._kinds = set(view.objects)
            self._workloads.notify(None)
        planner = WakePlanner(view, deps.options.wake_trigger, deps.settings, deps.clock.now(), self._room_waits)
        plan, self._room_waits = planner.plan(), planner.room_waits
        self._share_needs(view, planner)
        if self._batch is not None or not plan.wakes:  # The first plan of a batch must not delay the second.
            self._throttle.end()
        self._store_records(view, planner.records)
        for claim in (*plan.cancels, *plan.abandoned):
            deps.claim_status.set_idle(claim, ENDED)  # The slot controller releases it unless it has another request.
        delays = [deps.settings.idle_resync, *self._run_batch(plan, seen_at)]
        pending = [pod for pod in view.unbound_pods if pod.state.unschedulable_since]
        uids = {pod.uid for pod in pending} | {pod.uid for pod, _ in (*plan.waiting, *plan.unmet)}
        self._earlier = {key for key in self._earlier if key[0] in uids}
        self._templates = {*map(template_key, pending), *(key for r in planner.records.values() for key in r.outcomes)}
        if planner.recheck_at is not None:
            delays.append((planner.recheck_at - deps.clock.now()).total_seconds())
        return Result(requeue_after=max(_MIN_REQUEUE_SECONDS, min(delays)))

    def _is_in_use(self) -> bool:
        """Return whether a pool uses wake on demand, or a machine is still on because its pool did."""
        return any(map(_needs_workloads, (*self._deps.cached.groups.list(), *self._deps.cached.claims.list())))

    def _wait_for_view(self) -> Result:
        deps, self._kinds, self._needed = self._deps, set(), {}
        failure = self._workloads.find_failure()
        if failure is None:
            return Result(requeue_after=_SYNC_POLL_SECONDS)
        kind, error = failure
        is_denied = isinstance(error, ForbiddenError)
        fix = "Restore the operator's RBAC roles with `helm upgrade` or Kustomize" if is_denied else "Retrying"
        message = f"no machine is woken or released, because {kind.resource.plural} cannot be watched: {error}. {fix}"
        reason = "WatchDenied" if is_denied else "WatchFailed"
        self._write_status(new_condition(GroupCondition.WAKE_ON_DEMAND_READY, False, reason, message), None)
        for group in filter(_needs_workloads, deps.cached.groups.list()):
            deps.recorder.event(
                group, "Warning", events.NOT_READY, message, dedupe=(reason,), dedupe_window=_NOT_READY_EVENT_SECONDS
            )
        return Result(requeue_after=deps.settings.requeue_delay)

    def _store_records(self, view: ClusterView, records: Mapping[str, WakeBackoff]) -> None:
        deps = self._deps
        for slot in view.all(Node):
            record, stored = records.get(key_of(slot)), WakeBackoff.read(slot)
            if record is None or record == stored:
                continue
            changes = record.changes_or_removal(slot)
            if not changes:
                continue  # The stored record cannot be read.
            patch_metadata(deps.client, slot, {"annotations": changes})
            for key, backoff in record.active(deps.clock.now()).items():
                if backoff != stored.backoffs.get(key):
                    message = (
                        f"pod template {key} does not wake the machine before {format_time(backoff.until)}, because "
                        f"it was woken for pods that {backoff.cause}. To end the backoff, remove the annotation "
                        f"{WakeBackoff.annotation} from the slot"
                    )
                    deps.recorder.event(slot, "Warning", events.WAKE_BACKOFF, message)

    def _run_batch(self, plan: WakePlan, seen_at: float) -> list[float]:
        """Wait for more pods before acting, so that a burst gets one plan. Return the delay of a requeue, if any."""
        deps, now = self._deps, self._deps.clock.monotonic()
        pod_events = list(self._pod_events(plan))
        self._recorded &= {event.key for event in pod_events}
        new_events = [event for event in pod_events if event.key not in self._recorded]
        if plan.wakes or new_events:
            self._batch = self._batch or Batch(deps.settings, seen_at)
            pods = {pod.uid for wake in plan.wakes for pod in wake.pods} | {event.pod.uid for event in new_events}
            if ends_at := self._batch.add(pods, seen_at, now):
                return [ends_at - now]
        self._batch = None
        for wake in plan.wakes:
            try:
                deps.claim_factory.create(wake.slot, wake.request, read_at=None)
            except SlotUnavailableError as error:  # The caches are about to show the cause.
                log.info("could not wake machine", slot=wake.slot.name, error=str(error))
            except ApiError as error:  # A denial in one namespace must not block the pools of the others.
                report_on(wake.slot, error)
                self._batch = Batch(deps.settings, now, hold=deps.settings.retry_interval)
            else:
                log.info("claimed machine", slot=wake.slot.name, requested_by=wake.request.requested_by)
        for event in new_events[:_MAX_EVENTS_PER_BATCH]:
            self._record(event)
        self._write_status(_ready_condition(plan), [pod.key for pod, _ in plan.unserved])
        return [deps.settings.requeue_delay] if plan.wakes or new_events[_MAX_EVENTS_PER_BATCH:] else []

    def _record(self, event: _PodEvent) -> None:
        # A blocker that comes back is reported again, so that the pod's latest event is true.
        once = None if event.key in self._earlier and event.reason == events.NO_MACHINE_TO_WAKE else event.subject
        self._recorded.add(event.key)
        self._earlier.add(event.key)
        is_warning = event.reason in {events.NO_MACHINE_TO_WAKE, events.UNKNOWN_MACHINE}
        self._deps.recorder.event(
            event.pod, "Warning" if is_warning else "Normal", event.reason, event.message, once=once
        )

    def _pod_events(self, plan: WakePlan) -> Iterator[_PodEvent]:
        for pod, claim in plan.waiting:
            if claim.is_starting_up or source_of(claim) is WAKE_ON_DEMAND:
                yield _PodEvent(pod, events.WAKING_MACHINE, claim.uid, f"waking machine {claim.slot_name} for this pod")
        for wake in plan.deferred:
            message = describe_deferred(wake.slot.name)
            yield from (_PodEvent(pod, events.WAKING_MACHINE, wake.slot.uid, message) for pod in wake.pods)
        for pod, reason in plan.unserved:
            message = f"no machine can be woken for this pod: {reason}"
            yield _PodEvent(pod, events.NO_MACHINE_TO_WAKE, plan.blockers[pod.key], message)
        for reason, problems in ((events.NO_MACHINE_TO_WAKE, plan.unmet), (events.UNKNOWN_MACHINE, plan.unknown)):
            yield from (_PodEvent(pod, reason, message, message) for pod, message in problems)

    def _share_needs(self, view: ClusterView, planner: WakePlanner) -> None:
        """Let the slot controller claim a running machine for pods, or continue a shutdown that waited for them."""
        needs, were_blocked = planner.needs, self._pods.blocked
        self._mounts.remember(view, needs)
        self._pods.blocked = {slot.uid: pods for slot in view.all(Node) if (pods := planner.blocked_pods(slot, needs))}
        old, self._needed = self._needed, {}
        for slot in view.all(Node):
            request = Request(slot.namespace, slot.name)
            state = self._needed[request] = bool(needs.blocking_pods(slot)), bool(needs.mounts(slot))
            has_changed = state != old.get(request) and (any(state) or _needs_workloads(slot))
            if has_changed or were_blocked.get(slot.uid) != self._pods.blocked.get(slot.uid):
                self._enqueue_slot(request)

    def _write_status(self, condition: Condition | None, unserved_pods: list[str] | None) -> None:
        deps, trigger = self._deps, self._deps.options.wake_trigger
        summary = WakeOnDemandStatus(
            namespaces=list(trigger.namespaces) or None,
            priority_cutoff=trigger.priority_cutoff,
            unserved_pods=None if unserved_pods is None else len(unserved_pods),
            first_unserved_pod=min(unserved_pods or (), default=None),
        )
        for group in deps.cached.groups.list():
            conditions, status = group.status.conditions, None
            if condition is not None and group.spec.wake_on_demand is not None:
                conditions, status = merge_conditions(conditions, [condition], deps.clock.now()), summary
            else:
                conditions = without_conditions(conditions, GroupCondition.WAKE_ON_DEMAND_READY)
            if (conditions, status) != (group.status.conditions, group.status.wake_on_demand):
                patch: JsonObject = {
                    "wakeOnDemand": status and status.to_replacement_patch(),
                    "conditions": [entry.to_json() for entry in conditions],
                }
                with suppress(NotFoundError):
                    write_group_status(deps, group, patch)


def _ready_condition(plan: WakePlan) -> Condition:
    reason = "TooManyPendingPods" if plan.limit_message else "Watching"
    return new_condition(GroupCondition.WAKE_ON_DEMAND_READY, True, reason, plan.limit_message)


def _needs_workloads(obj: KubeObject) -> bool:
    if isinstance(obj, Node):
        return obj.spec.probe is not None  # A mount keeps it on in any pool.
    if isinstance(obj, NodeClaim):
        return obj.active and is_for_pods(obj)
    return isinstance(obj, Group) and obj.spec.wake_on_demand is not None


def setup(
    manager: Manager, deps: ControllerDependencies, pods: PodRequests, enqueue_slot: Callable[[Request], None]
) -> None:
    """Register the wake controller. It reconciles nothing until a pool uses wake on demand."""

    def requests(obj: KubeObject) -> list[Request]:
        has_status = isinstance(obj, Group) and obj.status.wake_on_demand is not None
        return [_REQUEST] if pods.workloads.is_used_by(_NAME) or has_status or _needs_workloads(obj) else []

    def on_workload_change(obj: KubeObject | None) -> None:
        if pods.workloads.is_used_by(_NAME) and reconciler.is_relevant(obj):
            controller.enqueue(_REQUEST)

    reconciler = WakeReconciler(deps, pods, enqueue_slot)
    builder = ControllerBuilder(manager, _NAME).watches(CoreNode, requests, in_informer_thread=True)
    for kind in POOL_KINDS:
        namespace = deps.options.schedule_namespace if kind is ScheduledMachine else deps.options.namespace
        predicate = any_of(pool_changed, _own_status_changed) if kind is Group else None
        builder.watches(kind, requests, predicate, namespace=namespace, in_informer_thread=True)
    controller = builder.complete(ErrorReporter(deps, reconciler, lambda *_: None))
    pods.workloads.subscribe(on_workload_change)
