"""The idle controller: releases the machines that no pod needs, and keeps those that a pod needs after all.

`demand/idle.py` makes the decisions. All pools share one reconcile request, because their pods compete for the same
nodes. See docs/design/wake-on-demand.md.
"""

import threading
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.sources import has_idle_timeout_ended
from homelab_autoscaler.controllers.demand.throttle import PlanThrottle
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import pool_changed
from homelab_autoscaler.controllers.slot.requests import release_if_unwanted
from homelab_autoscaler.demand.idle import ENDED, PODS_UNKNOWN, plan_releases
from homelab_autoscaler.demand.idle_claims import has_other_requests, is_candidate
from homelab_autoscaler.demand.machine_needs import may_need_machine
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.stuck_drain import find_stuck_drain, stuck_since
from homelab_autoscaler.demand.usage import Usage, is_workload
from homelab_autoscaler.lifecycle.api_errors import report_on
from homelab_autoscaler.lifecycle.drain.policy import is_cancelled_if_stuck
from homelab_autoscaler.runtime import (
    ApiError,
    ControllerBuilder,
    Manager,
    NotFoundError,
    Request,
    Result,
    last_jump,
    patch_metadata,
)
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.idle import Candidate

log = structlog.get_logger(__name__)

_REQUEST: Final = Request("", "all-pools")
_SYNC_SECONDS: Final = 60.0
"""How long the pod cache may be unavailable, as after a restart, before the idle timers are reset."""


class IdleReconciler:
    """Keeps the `Idle` condition of claims up to date, and releases at most one claim per reconcile."""

    def __init__(self, deps: ControllerDependencies, workloads: Workloads) -> None:
        self._deps = deps
        self._workloads = workloads
        self._lock = threading.Lock()
        self._seen_pods: dict[str, PodSummary] = {}
        self._throttle = PlanThrottle(deps.clock, deps.settings)
        self._unsynced_since: float | None = None

    def observe(self, obj: KubeObject | None) -> None:
        """Remember a pod that may need a slot's machine, because it may be gone before the next reconcile."""
        if not isinstance(obj, PodSummary) or obj.ended or obj.deleting or not is_workload(obj):
            return
        if obj.state.node_name and (may_need_machine(obj) or self._deps.cached.slots_for_node(obj.state.node_name)):
            with self._lock:
                self._seen_pods[obj.uid] = obj

    def reconcile(self, _request: Request) -> Result:
        """Plan for all pools."""
        deps = self._deps
        if wait := self._throttle.begin():
            return Result(requeue_after=wait)
        self._clear_stale_timers()
        with self._lock:
            seen_pods, self._seen_pods = self._seen_pods, {}
        view, now = self._workloads.view(), deps.clock.now()
        if view is None:
            return self._wait_for_pods()
        self._unsynced_since = None
        usage = Usage(view, deps.options.wake_trigger, now, last_jump(deps.clock))
        plan = plan_releases(usage, deps.protection, deps.settings, seen_pods.values())
        self._throttle.end()
        delays, has_released = [deps.settings.idle_resync, *self._follow_ending_claims(usage)], False
        for candidate in plan:
            try:
                outlasts_timeout = candidate.is_due(now) and has_other_requests(candidate.claim)
                deps.claim_status.set_idle(
                    candidate.claim,
                    ENDED if outlasts_timeout else candidate.condition,
                    candidate.idle_since,
                    candidate.stray_pod(now),
                    used_by_pods=bool(candidate.blocking_pods),
                )
                if candidate.is_due(now) and not (outlasts_timeout or has_released):
                    has_released = self._release(view, candidate)
                    delays.append(deps.settings.requeue_delay if has_released else deps.settings.retry_interval)
            except ApiError as error:  # The other machines must not stay on because of this one.
                report_on(candidate.slot, error)
                delays.append(deps.settings.retry_interval if error.refused else deps.settings.requeue_delay)
                for pod in seen_pods.values():
                    if pod.state.node_name == candidate.slot.spec.kubernetes_node_name:
                        self.observe(pod)
            if not candidate.blocking_pods:
                times = (candidate.due_at, candidate.blocked_until)
                delays += [(at - now).total_seconds() for at in times if at is not None and at > now]
        return Result(requeue_after=min(delays))

    def _follow_ending_claims(self, usage: Usage) -> Iterator[float]:
        """Update the claims that have been released. Yield the delays of requeues."""
        for claim in usage.view.all(NodeClaim):
            if claim.phase is ClaimPhase.READY and claim.deleting and (slot := usage.view.slot_of(claim)):
                try:
                    yield from self._follow_drain(usage, slot, claim)
                except ApiError as error:
                    log.info("could not update ending claim", claim=claim.name, error=str(error))
                    yield self._deps.settings.retry_interval

    def _follow_drain(self, usage: Usage, slot: Node, claim: NodeClaim) -> Iterator[float]:
        """Give up a drain that is stuck. The record makes its pods need the machine, so they take it back."""
        deps, now = self._deps, usage.now
        yield deps.settings.retry_interval  # No event reports that a pod has outlasted its grace period.
        stuck = find_stuck_drain(usage, slot, claim)
        snapshot = deps.snapshots.read(slot.namespace, slot.name) if stuck else None
        if stuck is None or snapshot is None or not is_cancelled_if_stuck(snapshot):
            if stuck_since(claim):
                deps.claim_status.set_idle(claim, None)
            return
        deps.claim_status.set_idle(claim, stuck.condition, stuck.since)
        record = WakeBackoff.read(slot).moved
        if now >= stuck.give_up_at and not (record and record.stuck and record.recorded_at >= stuck.give_up_at):
            self._store(slot, MovedPods.of(stuck.pods, now, stuck=True))
            log.info("gave up idle release", slot=slot.name, pod=stuck.pods[0].key)

    def _store(self, slot: Node, moved: MovedPods) -> None:
        record = replace(WakeBackoff.read(slot), moved=moved)
        patch_metadata(self._deps.client, slot, {"annotations": record.changes_to(slot)})

    def _group_of(self, claim: NodeClaim) -> Group | None:
        """Return the current pool of the claim's slot. The claim names the pool at the time of the request."""
        slot = self._deps.cached.slots.get(claim.slot_name, claim.namespace)
        return self._deps.cached.groups.get(slot.group, slot.namespace) if slot else None

    def _clear_stale_timers(self) -> None:
        """Remove the `Idle` condition where a change of the Group has ended the timer. It must not resume later."""
        deps = self._deps
        for claim in deps.cached.claims.list():
            group = self._group_of(claim)
            is_ready = claim.wants_machine and claim.phase is ClaimPhase.READY
            if is_ready and not is_candidate(claim, group) and not has_idle_timeout_ended(claim):
                with suppress(NotFoundError):
                    deps.claim_status.set_idle(claim, None)

    def _wait_for_pods(self) -> Result:
        deps = self._deps
        if not self._workloads.is_running:
            self._unsynced_since = None
            return Result()
        if self._unsynced_since is None:
            self._unsynced_since = deps.clock.monotonic()
        if deps.clock.monotonic() - self._unsynced_since >= _SYNC_SECONDS:
            for claim in deps.cached.claims.list():
                group = self._group_of(claim)
                if is_candidate(claim, group) and not has_idle_timeout_ended(claim):
                    deps.claim_status.set_idle(claim, PODS_UNKNOWN)
        return Result(requeue_after=deps.settings.retry_interval)

    def _release(self, cached: ClusterView, candidate: Candidate) -> bool:
        """End the idle timeout and release the claim, if uncached reads confirm that. Return whether they did.

        The record of the moved pods is written first. After a crash in between, the next attempt replaces it.
        """
        deps, slot = self._deps, candidate.slot
        view = self._workloads.with_current_pods(cached, slot.spec.kubernetes_node_name).replacing(
            {
                kind: deps.client.list(kind, deps.options.namespace).items
                for kind in (Group, Node, NodeClaim, NodeReclaim)
            }
            | {CoreNode: deps.client.list(CoreNode).items}
        )
        now = deps.clock.now()
        plan = plan_releases(
            Usage(view, deps.options.wake_trigger, now, last_jump(deps.clock)), deps.protection, deps.settings
        )
        confirmed = next((entry for entry in plan if entry.claim.uid == candidate.claim.uid), None)
        if confirmed is None or not confirmed.is_due(now):
            return False
        if confirmed.evicted:
            self._store(confirmed.slot, MovedPods.of(confirmed.evicted, now))
        deps.claim_status.set_idle(confirmed.claim, ENDED, confirmed.idle_since)
        if release_if_unwanted(deps, slot.namespace, slot.name):  # The next plan must see the release.
            log.info("released idle machine", slot=slot.name, claim=confirmed.claim.name)
        return True


def setup(manager: Manager, deps: ControllerDependencies, workloads: Workloads) -> None:
    """Register the idle controller."""

    def requests(obj: KubeObject) -> list[Request]:
        return [_REQUEST] if workloads.is_running or isinstance(obj, Group) else []

    reconciler = IdleReconciler(deps, workloads)
    builder = ControllerBuilder(manager, "idle").watches(CoreNode, requests, in_informer_thread=True)
    for kind in (Group, Node, NodeClaim, NodeReclaim):
        predicate = pool_changed if kind is Group else None
        builder.watches(kind, requests, predicate, namespace=deps.options.namespace, in_informer_thread=True)
    controller = builder.complete(ErrorReporter(deps, reconciler, lambda *_: None))

    def on_change(obj: KubeObject | None) -> None:
        reconciler.observe(obj)
        controller.enqueue(_REQUEST)

    workloads.subscribe(on_change)
