"""The idle controller: releases the machines that no pod needs, and keeps those that a pod needs after all.

`demand/idle.py` makes the decisions. All pools share one reconcile request, because their pods compete for the same
nodes. See docs/design/wake-on-demand.md.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, Reason
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND, source_of
from homelab_autoscaler.demand.idle import PODS_UNKNOWN, is_candidate, plan_releases
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.usage import Usage, is_workload
from homelab_autoscaler.lifecycle import power_on
from homelab_autoscaler.lifecycle.node.patches import scale_down_patch, should_disable_scale_down
from homelab_autoscaler.lifecycle.shutdown.drain_policy import is_force_requested
from homelab_autoscaler.lifecycle.shutdown.eviction import unfinished_pods_selector
from homelab_autoscaler.lifecycle.status.writer import patch_slot_metadata
from homelab_autoscaler.runtime import (
    ApiError,
    ControllerBuilder,
    IncompleteListError,
    Manager,
    NotFoundError,
    Request,
    Result,
)
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.power_on_record import PowerOnState

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.idle import Candidate
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)

_REQUEST: Final = Request("", "all-pools")
_UNKNOWN_PODS: Final = "the pods on its node"
_MAX_PLANNING_SHARE: Final = 0.05
"""The share of time that planning may take. With thousands of pods, plans become less frequent."""
_SYNC_SECONDS: Final = 60.0
"""How long the pod cache may be unavailable, as after a restart, before the idle timers are reset."""


class IdleReconciler:
    """Keeps the `Idle` condition of claims up to date, and releases at most one claim per reconcile."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps
        self._lock = threading.Lock()
        self._seen_pods: dict[str, PodSummary] = {}
        self._next_plan_at = 0.0
        self._unsynced_since: float | None = None

    def observe(self, obj: KubeObject | None) -> None:
        """Remember a pod that runs on a slot's machine, because it may be gone before the next reconcile."""
        if not isinstance(obj, PodSummary) or obj.ended or obj.deleting or not is_workload(obj):
            return
        if obj.state.node_name and self._deps.slots_for_node(obj.state.node_name):
            with self._lock:
                self._seen_pods[obj.uid] = obj

    def reconcile(self, _request: Request) -> Result:
        """Plan at most once per `requeue_delay`, because a busy cluster changes pods all the time."""
        deps = self._deps
        if (wait := self._next_plan_at - deps.clock.monotonic()) > 0:
            return Result(requeue_after=wait)
        started_at = deps.clock.monotonic()
        self._next_plan_at = started_at + deps.settings.requeue_delay
        self._clear_stale_timers()
        with self._lock:
            seen_pods, self._seen_pods = self._seen_pods, {}
        view, now = deps.workloads.view(), deps.clock.now()
        if view is None:
            return self._wait_for_pods()
        self._unsynced_since = None
        plan = plan_releases(view, deps.protection, deps.settings, now, seen_pods.values())
        pause = min((deps.clock.monotonic() - started_at) / _MAX_PLANNING_SHARE, deps.settings.retry_interval)
        self._next_plan_at = max(self._next_plan_at, started_at + pause)
        delays, has_released = [deps.settings.idle_resync], False
        for candidate in plan:
            try:
                deps.claim_status.set_idle(candidate.claim, candidate.condition, candidate.idle_since)
                self._sync_scale_down_annotation(candidate, view.node_of(candidate.slot))
                if candidate.is_due(now) and not has_released:
                    has_released = self._release(view, candidate)
                    delays.append(deps.settings.requeue_delay if has_released else deps.settings.retry_interval)
            except ApiError as error:  # The other machines must not stay on because of this one.
                log.info("could not update idle claim", claim=candidate.claim.name, error=str(error))
                delays.append(deps.settings.retry_interval if error.refused else deps.settings.requeue_delay)
                for pod in seen_pods.values():
                    if pod.state.node_name == candidate.slot.spec.kubernetes_node_name:
                        self.observe(pod)
            if not candidate.blocking_pods:
                times = (candidate.due_at, candidate.blocked_until)
                delays += [(at - now).total_seconds() for at in times if at is not None and at > now]
        return Result(requeue_after=min(delays))

    def _clear_stale_timers(self) -> None:
        """Remove the `Idle` condition where a change of the Group has ended the timer. It must not resume later."""
        deps = self._deps
        for claim in deps.claims.list():
            group = deps.groups.get(claim.spec.request.group, claim.namespace)
            if claim.wants_machine and not is_candidate(claim, group):
                with suppress(NotFoundError):
                    deps.claim_status.clear_idle(claim)

    def _wait_for_pods(self) -> Result:
        deps = self._deps
        if not deps.workloads.is_running:
            self._unsynced_since = None
            return Result()
        if self._unsynced_since is None:
            self._unsynced_since = deps.clock.monotonic()
        if deps.clock.monotonic() - self._unsynced_since >= _SYNC_SECONDS:
            for claim in deps.claims.list():
                group = deps.groups.get(claim.spec.request.group, claim.namespace)
                if is_candidate(claim, group):
                    deps.claim_status.set_conditions(claim, PODS_UNKNOWN)
        return Result(requeue_after=deps.settings.retry_interval)

    def _sync_scale_down_annotation(self, candidate: Candidate, node: CoreNode | None) -> None:
        """Follow a change of `wakeOnDemand.pods` on a machine that is already ready."""
        deps = self._deps
        if node is None or source_of(candidate.claim) is not WAKE_ON_DEMAND:
            return
        scheduled = deps.schedules.requires_machine(candidate.slot)
        disable = should_disable_scale_down(candidate.claim, candidate.group, scheduled=scheduled)
        deps.node_writer.try_apply(node, scale_down_patch(node, disable=disable))

    def _release(self, cached: ClusterView, candidate: Candidate) -> bool:
        """Release the claim if uncached reads confirm the decision. Return whether it was released.

        The record of the moved pods is written first. After a crash in between, the next attempt replaces it.
        """
        deps, slot = self._deps, candidate.slot
        view = _with_current_pods(deps, cached, slot.spec.kubernetes_node_name).replacing(
            {kind: deps.client.list(kind, deps.watch_namespace).items for kind in (Group, Node, NodeClaim, NodeReclaim)}
            | {CoreNode: deps.client.list(CoreNode).items}
        )
        now = deps.clock.now()
        plan = plan_releases(view, deps.protection, deps.settings, now)
        confirmed = next((entry for entry in plan if entry.claim.uid == candidate.claim.uid), None)
        if confirmed is None or not confirmed.is_due(now):
            return False
        if confirmed.evicted:
            record = MovedPods.of(confirmed.evicted, now).serialize()
            patch_slot_metadata(deps.client, confirmed.slot, {"annotations": {names.ANNOTATION_MOVED_PODS: record}})
        deps.claim_factory.release(confirmed.claim, Reason.IDLE)
        log.info("released idle machine", slot=slot.name, claim=confirmed.claim.name)
        return True


def find_successor(deps: ControllerDependencies, snapshot: SlotSnapshot, /, *, uncached: bool) -> ClaimRequest | None:
    """Request a machine whose claim ends while a pod on it needs it. Otherwise that pod would wake it again."""
    claim, group, node = snapshot.owning_claim, snapshot.group, snapshot.node
    if claim is None or claim.phase is not ClaimPhase.READY or group is None or node is None:
        return None
    if group.spec.wake_on_demand is None and source_of(claim) is not WAKE_ON_DEMAND:
        return None
    if snapshot.gate_blocker(node) or is_force_requested(snapshot) or deps.schedules.objection_to(snapshot, None):
        return None
    is_on_for_owner = power_on.current_record(snapshot, deps.settings).state is PowerOnState.BY_OWNER
    requester = "" if is_on_for_owner else _find_requester(deps, snapshot, uncached=uncached)
    return (
        ClaimRequest(WAKE_ON_DEMAND, group.spec.max_node_provision_time, requested_by=requester) if requester else None
    )


def _find_requester(deps: ControllerDependencies, snapshot: SlotSnapshot, *, uncached: bool) -> str:
    """Return the oldest pod that needs the machine, or "". If the pods cannot be judged, every pod needs it."""
    view = deps.workloads.view()
    if view is None:
        # Just after a restart, only the uncached checks object. The drain then waits for the cache, and is not aborted.
        is_syncing = not uncached and deps.workloads.find_failure() is None
        return "" if is_syncing or deps.evictor.is_empty(snapshot.node_name) else _UNKNOWN_PODS
    try:
        usage = Usage(_with_current_pods(deps, view, snapshot.node_name) if uncached else view, snapshot.now)
    except IncompleteListError:
        return _UNKNOWN_PODS
    blocking_pods = usage.find_blocking_pods(snapshot.slot, usage.pods_to_evict(snapshot.slot))
    return blocking_pods[0].pod.requester if blocking_pods else ""


def _with_current_pods(deps: ControllerDependencies, view: ClusterView, node_name: str) -> ClusterView:
    """Return the view with the node's unfinished pods read from the API server.

    Raises:
        ApiError: The pods could not be listed completely.
    """
    current = deps.client.list_bounded(PodSummary, unfinished_pods_selector(node_name)).items
    uids = {pod.uid for pod in current}
    others = (
        pod for pod in view.all(PodSummary) if pod.uid not in uids and (pod.ended or pod.state.node_name != node_name)
    )
    return view.replacing({PodSummary: [*others, *current]})


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the successor lookup and, unless this is a dry run, the idle controller."""
    deps.successor_lookups.append(partial(find_successor, deps))
    if deps.options.dry_run:
        return

    def requests(obj: KubeObject) -> list[Request]:
        return [_REQUEST] if deps.workloads.is_running or isinstance(obj, Group) else []

    reconciler = IdleReconciler(deps)
    builder = ControllerBuilder(manager, "idle").watches(CoreNode, requests, in_informer_thread=True)
    for kind in (Group, Node, NodeClaim, NodeReclaim):
        builder.watches(kind, requests, namespace=deps.options.namespace, in_informer_thread=True)
    controller = builder.complete(reconciler)

    def on_change(obj: KubeObject | None) -> None:
        reconciler.observe(obj)
        controller.enqueue(_REQUEST)

    deps.workloads.subscribe(on_change)
