"""The ScheduledMachine controller: adds and removes machines according to their schedule.

Each reconcile observes the time and the machine, finds the matching rule in the schedule's decision table, runs the
rule's action and updates the status. It then requeues for the next scheduled change and otherwise relies on watch
events. A backend carries out the action, either through a slot or through Cluster API. `snapshot.machine` is the
ScheduledMachine, and `snapshot.observed` is the state of the machine that it controls.

The API is a superset of https://github.com/finos/5-spot. While that project's controller is active in the cluster,
this controller acts only for slots and reports the conflict. See docs/design/schedules.md.
"""

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import (
    ANNOTATION_ABANDON,
    FINALIZER,
    MachinePhase,
    MachineReason,
    Mode,
    ScheduledMachine,
)
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, freeze_or_power_cut_changed, requeue_on_clock_jump
from homelab_autoscaler.controllers.saved_settings import WithSavedSettings
from homelab_autoscaler.controllers.schedule.workload_clusters import ClusterApiForwarder, new_workload_clusters
from homelab_autoscaler.controllers.slot.conditions import find_config_error
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.other_controllers import FIVE_SPOT, ControllerDetector
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
from homelab_autoscaler.runtime import (
    DEDUPE_BY_REASON,
    ApiError,
    ControllerBuilder,
    Manager,
    Request,
    Result,
    last_jump,
)
from homelab_autoscaler.runtime.client.objects import add_finalizer, remove_finalizer
from homelab_autoscaler.schedule.backend.base import BackendResult
from homelab_autoscaler.schedule.backend.capi.backend import CapiBackend
from homelab_autoscaler.schedule.backend.capi.cluster import CLUSTER_PROBLEM_REASONS, NodeCluster
from homelab_autoscaler.schedule.backend.not_installed import NotInstalledBackend
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.schedule.resolver import RETRIED_REASONS, ScheduleProviderResolver, spot_schedule_status
from homelab_autoscaler.schedule.snapshot import build_schedule_snapshot
from homelab_autoscaler.schedule.status import build_schedule_status
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.schedule.validation import validate_reference
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.util.time_zones import format_in_zone

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.cached_objects import CachedObjects
    from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
    from homelab_autoscaler.runtime import Reconciler
    from homelab_autoscaler.schedule.backend.base import ScheduleBackend
    from homelab_autoscaler.schedule.backend.capi.workload.clusters import WorkloadClusters
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.schedule.snapshot import ScheduleSnapshot

_CLOSING_NOTICE: Final = timedelta(minutes=10)
"""An event announces the closing of a window this long in advance."""
_GRACE_POLL_INTERVAL: Final = timedelta(seconds=5)
"""How often to check whether the node is empty, which ends the grace period. Pods are not watched."""
_WARNING_DEDUPE_SECONDS: Final = 86400.0
"""The same warning event is published at most once a day."""
_WARNING_REASONS: Final = CLUSTER_PROBLEM_REASONS | {
    MachineReason.DRAIN_TIMED_OUT,
    MachineReason.MACHINE_UNHEALTHY,
    MachineReason.TAINT_OWNERSHIP_CONFLICT,
}
_EXPECTED_PROVIDER_REASONS: Final = frozenset({MachineReason.RESOLVED, MachineReason.PROVIDER_OUTDATED})
_WARNING_PHASES: Final = frozenset({MachinePhase.ERROR, MachinePhase.TERMINATED})


class ScheduledMachineReconciler:
    """Reconciles ScheduledMachines.

    Args:
        slot_backend: The backend for ScheduledMachines that have a `slotRef`.
        cluster_api_backend: The backend for all other ScheduledMachines.
        resolver: Reads the schedule providers.
    """

    def __init__(
        self,
        deps: ControllerDependencies,
        slot_backend: ScheduleBackend,
        cluster_api_backend: ScheduleBackend,
        resolver: ScheduleProviderResolver,
        states: ScheduleStateCache,
    ) -> None:
        self._deps = deps
        self._slot_backend = slot_backend
        self._cluster_api_backend = cluster_api_backend
        self._five_spot = ControllerDetector(deps.client, FIVE_SPOT)
        self._resolver = resolver
        self._states = states

    def reconcile(self, request: Request) -> Result:
        """Reconcile one ScheduledMachine."""
        scheduled_machine = self._deps.cached.schedules.get(request.name, request.namespace)
        if scheduled_machine is None or not scheduled_machine.spec.schedule.is_reference:
            self._resolver.forget(request)
            self._states.confirmed_answers.pop((request.namespace, request.name), None)
        if scheduled_machine is None:
            return Result()
        now = self._deps.clock.now()
        if not scheduled_machine.spec.slot_ref and (
            conflict_message := self._five_spot.describe_active_controller(now)
        ):
            # The 5-spot controller acts on the object's status, so writing to it would mislead that controller.
            # Publish only an event.
            self._deps.recorder.event(
                scheduled_machine,
                "Warning",
                MachineReason.ANOTHER_CONTROLLER,
                conflict_message,
                dedupe=DEDUPE_BY_REASON,
                dedupe_window=_WARNING_DEDUPE_SECONDS,
            )
            return Result(requeue_after=self._five_spot.recheck_interval.total_seconds())
        if FINALIZER not in scheduled_machine.metadata.finalizers:
            if not scheduled_machine.deleting:
                add_finalizer(self._deps.client, scheduled_machine, FINALIZER)
            return Result()  # The patch triggers the next reconcile.
        backend = self._slot_backend if scheduled_machine.spec.slot_ref is not None else self._cluster_api_backend
        snapshot = self._take_snapshot(scheduled_machine, backend, now)
        outcome = self._run_action(backend, snapshot)
        is_deletion = snapshot.rule.action is ScheduleAction.REMOVE_FOR_DELETION
        if is_deletion and (outcome.done or _is_abandoned(scheduled_machine)):
            remove_finalizer(self._deps.client, scheduled_machine, FINALIZER)
            return Result()
        self._update_status(snapshot, outcome)
        return _requeue_result(snapshot, outcome, self._deps.after_retry_interval(now))

    def _take_snapshot(self, machine: ScheduledMachine, backend: ScheduleBackend, now: datetime) -> ScheduleSnapshot:
        """Observe the machine, and evaluate its schedule with the current answer of its schedule provider."""
        schedule = machine.spec.schedule
        # Resolving may wait for a new watch, so observe the machine afterwards.
        is_resolvable = schedule.is_reference and not validate_reference(schedule)
        answer = spot_schedule_status(machine, self._resolver.resolve(machine, now), now) if is_resolvable else None
        if answer is not None and answer.reason != MachineReason.PROVIDER_OUTDATED:
            self._states.confirmed_answers[machine.namespace, machine.name] = machine.metadata.generation, answer.active
        observed = backend.observe(machine, now)
        state = self._states.get(machine.with_spot_schedule(answer), now)
        return build_schedule_snapshot(machine, state, observed, now, answer, jump=last_jump(self._deps.clock))

    def _run_action(self, backend: ScheduleBackend, snapshot: ScheduleSnapshot) -> BackendResult:
        """Run the rule's action. A denial by the API server becomes a failed outcome with the server's message."""
        if snapshot.must_store_shutdown_start or snapshot.must_store_answer:
            # Act only in the next reconcile. This one stores the shutdown's start time and the schedule provider's
            # answer in the status, so that they survive a restart and the other components see them.
            return BackendResult(done=False, requeue_at=snapshot.now)
        if snapshot.must_wait_for_answer:
            return BackendResult(done=False)  # The schedule provider's update triggers the next reconcile.
        try:
            return _dispatch_action(backend, snapshot)
        except ApiError as error:
            if not error.is_persistent:
                raise
            return BackendResult(done=False, error=f"the API server denied a request: {error.message}")

    def _update_status(self, snapshot: ScheduleSnapshot, outcome: BackendResult) -> None:
        scheduled_machine = snapshot.machine
        update = build_schedule_status(snapshot, outcome)
        self._deps.client.patch_status(
            scheduled_machine, update.status, resource_version=scheduled_machine.metadata.resource_version
        )
        if scheduled_machine.status.phase is not update.phase:
            self._deps.recorder.event(
                scheduled_machine,
                "Warning" if update.phase in _WARNING_PHASES else "Normal",
                update.reason,
                update.event_message,
            )
        reported = {entry.reason for entry in scheduled_machine.status.conditions}
        for entry in (*outcome.conditions, *snapshot.observed.conditions):
            if entry.reason in _WARNING_REASONS and entry.reason not in reported:
                reported.add(entry.reason)
                self._deps.recorder.event(scheduled_machine, "Warning", entry.reason, entry.message)
        answer = snapshot.answer
        if answer is not None and answer.reason not in {*_EXPECTED_PROVIDER_REASONS, *reported}:
            self._deps.recorder.event(scheduled_machine, "Warning", answer.reason, answer.message)
        if snapshot.rule.action is ScheduleAction.MAINTAIN:
            self._announce_window_closing(snapshot)

    def _announce_window_closing(self, snapshot: ScheduleSnapshot) -> None:
        """Publish one event shortly before the window closes."""
        # The window is open, so its next change is its closing.
        closing, calendar = snapshot.schedule.change, snapshot.schedule.calendar
        if closing is None or calendar is None or snapshot.now < closing.at - _CLOSING_NOTICE:
            return
        self._deps.recorder.event(
            snapshot.machine,
            "Normal",
            MachineReason.WINDOW_CLOSING,
            f"the window closes {format_in_zone(closing.at, calendar.zone)}",
            dedupe=(str(closing.at),),
            dedupe_window=_CLOSING_NOTICE.seconds,
        )


def _dispatch_action(backend: ScheduleBackend, snapshot: ScheduleSnapshot) -> BackendResult:  # noqa: PLR0911 - one return per action
    """Call the backend method for the matching rule's action."""
    scheduled_machine, observed, now = snapshot.machine, snapshot.observed, snapshot.now
    match snapshot.rule.action:
        case ScheduleAction.CREATE:
            if snapshot.schedule.blocking_error:
                return BackendResult(done=False, error=snapshot.schedule.blocking_error)
            return backend.create(scheduled_machine, observed, now)
        case ScheduleAction.RECLAIM:
            return backend.reclaim(scheduled_machine, observed, now)
        case ScheduleAction.MAINTAIN:
            return backend.maintain(scheduled_machine, observed, now)
        case ScheduleAction.REMOVE_AFTER_GRACE_PERIOD if snapshot.in_grace_period:
            backend.cordon(scheduled_machine, observed)
            return BackendResult(done=False, requeue_at=min(snapshot.removal.drain_start, now + _GRACE_POLL_INTERVAL))
        case (
            ScheduleAction.REMOVE_AFTER_GRACE_PERIOD
            | ScheduleAction.CONTINUE_REMOVAL
            | ScheduleAction.REMOVE_FOR_KILL_SWITCH
        ):
            return backend.remove(scheduled_machine, observed, snapshot.removal, now)
        case ScheduleAction.REMOVE_FOR_DELETION:
            outcome = backend.remove(scheduled_machine, observed, snapshot.removal, now)
            return backend.clean_up(scheduled_machine, observed, now) if outcome.done else outcome
        case ScheduleAction.IDLE | ScheduleAction.STAY_RECLAIMED if observed.reclaimed:
            window_requests_machine = snapshot.schedule.is_open and scheduled_machine.spec.mode is not Mode.ON_DEMAND
            return backend.record_reclaim_and_auto_return(
                scheduled_machine, observed, now, window_requests_machine=window_requests_machine
            )
        case _:  # The remaining actions only report a status.
            return BackendResult()


def _is_abandoned(scheduled_machine: ScheduledMachine) -> bool:
    """Return whether a user has allowed the object to be deleted although its machine still exists."""
    return scheduled_machine.metadata.annotations.get(ANNOTATION_ABANDON) == scheduled_machine.uid


def _requeue_result(snapshot: ScheduleSnapshot, outcome: BackendResult, retry_at: datetime) -> Result:
    """Requeue for the next time-based change. Watch events cover all other changes."""
    schedule, now = snapshot.schedule, snapshot.now
    candidates = [schedule.valid_until, snapshot.observed.recheck_at]
    if schedule.is_open and schedule.change is not None:
        candidates.append(schedule.change.at - _CLOSING_NOTICE)
    if snapshot.answer is not None and snapshot.answer.reason in RETRIED_REASONS:
        candidates.append(retry_at)
    requeue_times = [at for at in candidates if at is not None and at > now]
    if outcome.requeue_at is not None:
        requeue_times.append(outcome.requeue_at)
    if not requeue_times:
        return Result()
    return Result(requeue_after=max(0.0, (min(requeue_times) - now).total_seconds()))


def setup(
    manager: Manager, deps: ControllerDependencies, states: ScheduleStateCache, agent_config: AgentConfigWriter
) -> None:
    """Register the schedule controller."""
    slot_backend = SlotBackend(deps, partial(find_config_error, deps.cached, deps.protection, deps.options.pod_policy))

    resolver = ScheduleProviderResolver(
        deps.client,
        manager.cache,
        deps.clock,
        namespace=deps.options.schedule_namespace,
        retry_seconds=deps.settings.retry_interval,
        enqueue=lambda request: controller.enqueue(request),  # noqa: PLW0108 - the controller is built below
    )
    workloads = new_workload_clusters(manager, deps) if deps.options.workload_clusters else None
    cluster_api_backend = _build_cluster_api_backend(deps, workloads, agent_config)
    schedules = ScheduledMachineReconciler(deps, slot_backend, cluster_api_backend, resolver, states)
    reconciler: Reconciler = ErrorReporter(
        deps, WithSavedSettings(deps, ScheduledMachine, schedules), deps.cached.schedules.get
    )
    if workloads is not None:
        reconciler = ClusterApiForwarder(manager, deps, workloads, reconciler)
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    controller = (
        ControllerBuilder(manager, "schedule")
        .for_(ScheduledMachine, namespace=deps.options.schedule_namespace)
        .watches(
            ScheduledMachine,
            mappers.to_schedules(mappers.slot_of_schedule),
            namespace=deps.options.schedule_namespace,
            in_informer_thread=True,
        )
        .watches(Node, mappers.to_schedules(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.to_schedules(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, mappers.schedules_of_node, in_informer_thread=True)
        .watches(Job, mappers.to_schedules(mappers.slot_of_job), namespace=namespace, in_informer_thread=True)
        .watches(NodeReclaim, mappers.to_schedules(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(
            Group,
            mappers.to_schedules(mappers.slots_of_group),
            predicate=freeze_or_power_cut_changed,
            namespace=namespace,
        )
        .with_options(workers=deps.options.workers)
        .complete(reconciler)
    )

    requeue_on_clock_jump(manager, deps.cached.schedules, controller.enqueue)


def _build_cluster_api_backend(
    deps: ControllerDependencies, workloads: WorkloadClusters | None, agent_config: AgentConfigWriter
) -> ScheduleBackend:
    """Build the backend for ScheduledMachines that are managed through Cluster API instead of a slot."""
    if not deps.options.cluster_api:
        return NotInstalledBackend()
    management = NodeCluster(
        client=deps.client,
        get_node=deps.cached.nodes.get,
        node_writer=NodeWriter(deps.client, deps.protection.removal_reason),
        evictor=deps.new_evictor(deps.protection.removal_reason),
        agent_config=agent_config,
        protection=deps.protection,
        managed_by_slot=partial(_is_managed_by_slot, deps.cached),
    )
    return CapiBackend(
        management=management,
        workloads=workloads,
        clock=deps.clock,
        disabler=ScheduleDisabler(deps.client, deps.recorder),
        force_after=timedelta(seconds=deps.settings.eject_force_after),
    )


def _is_managed_by_slot(cached: CachedObjects, node: CoreNode) -> bool:
    """Return whether a slot, rather than the Cluster API backend, handles reclaims of this node.

    That is the case if a slot that names the node is reclaimed or reclaimable.
    """
    if any(cached.reclaims.get(slot.name, slot.namespace) for slot in cached.slots_for_node(node.name)):
        return True
    oldest = cached.oldest_slot_for_node(node.name)
    return oldest is not None and is_reclaimable(oldest, cached.schedules_of_slot(oldest.namespace, oldest.name))
