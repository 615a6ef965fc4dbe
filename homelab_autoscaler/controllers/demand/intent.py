"""What wake on demand wants for one slot. It plans for all slots at once, so this selects the slot's part of a plan."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.availability import has_ended_during_boot
from homelab_autoscaler.claim.sources import is_in_target
from homelab_autoscaler.controllers.demand.mounts import WatchedMounts
from homelab_autoscaler.demand.idle import (
    is_left_on_by_expiry,
    is_only_idle,
    plan_releases,
    pod_successor,
    stays_on_for_pods,
)
from homelab_autoscaler.demand.idle_claims import is_candidate, release_due_at
from homelab_autoscaler.demand.plan import WakePlanner, min_size_request
from homelab_autoscaler.demand.usage import Usage
from homelab_autoscaler.lifecycle import power_on
from homelab_autoscaler.lifecycle.intent import Intent
from homelab_autoscaler.runtime import IncompleteListError
from homelab_autoscaler.slot.power_on_record import PowerOnState

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.create import ClaimRequest
    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.lifecycle.intent import IntentInput

_UNKNOWN_PODS: Final = "the pods on its node"
_NODE_STARTUP_WAIT: Final = timedelta(minutes=5)
"""A node that has just come up is NotReady or tainted at first. Pending pods keep it on for this long."""


class DemandIntent:
    """The intent function of wake on demand in the running operator.

    Attributes:
        workloads: The cached pods and volumes.
        mounts: The mounts of standalone machines.
    """

    def __init__(self, workloads: Workloads, trigger: Trigger) -> None:
        self.workloads, self.mounts = workloads, WatchedMounts(workloads)
        self._trigger = trigger

    def __call__(self, inputs: IntentInput) -> Intent:
        """Release an idle machine, or keep one that a pod or `minSize` needs."""
        snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
        if claim is not None and is_candidate(claim, snapshot.group):
            return self._idle_release(inputs, claim)
        successor = _keep_min_size(inputs) or self._keep_for_pending_pods(inputs)
        if successor is None and stays_on_for_pods(snapshot, inputs.settings):
            successor = pod_successor(snapshot, self._find_requester(inputs))
        successor = successor or self._keep_needed_machine(inputs)
        return Intent(successor=successor)

    def _idle_release(self, inputs: IntentInput, claim: NodeClaim) -> Intent:
        view, now = self.workloads.view(), inputs.snapshot.now
        usage = Usage(view, self._trigger, now) if view else None
        plan = plan_releases(usage, inputs.operator.protection, inputs.settings) if usage else ()
        candidate = next((entry for entry in plan if entry.claim.uid == claim.uid), None)
        booted_while_idle = power_on.may_owner_have_booted(inputs.snapshot) and (
            is_only_idle(usage, candidate, inputs)
            if usage and candidate
            else release_due_at(claim, inputs.snapshot.group) is not None  # The pods are not cached yet.
        )
        return Intent(
            release=candidate.release(now) if candidate else None,
            booted_while_idle=booted_while_idle,
        )

    def _keep_for_pending_pods(self, inputs: IntentInput) -> ClaimRequest | None:
        """Request a machine for pending pods if its claim was released during the boot, or if the boot failed."""
        snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
        is_up = _is_up_after_failed_boot(inputs)
        if not (is_up or (claim and has_ended_during_boot(claim))) or (view := self.workloads.view()) is None:
            return None
        planner = WakePlanner(view, self._trigger, inputs.settings, snapshot.now)
        wakes = planner.plan(running_slot=snapshot.slot if is_up else None).wakes
        request = next((wake.request for wake in wakes if wake.slot.uid == snapshot.slot.uid), None)
        return replace(request, waits_for_node=is_up and not snapshot.is_usable) if request else None

    def _keep_needed_machine(self, inputs: IntentInput) -> ClaimRequest | None:
        """Request a running machine that a pod names or mounts."""
        snapshot, slot, group = inputs.snapshot, inputs.snapshot.slot, inputs.snapshot.group
        if group is None or group.spec.wake_on_demand is None or not snapshot.is_running:
            return None
        last = snapshot.owning_claim or slot.status.last_claim
        if not snapshot.is_usable and (snapshot.node or (last and last.phase is ClaimPhase.FAILED)):
            return None  # The claim would not become ready.
        if power_on.current_record(snapshot, inputs.settings).state is PowerOnState.BY_OWNER:
            return None
        # A drain asks in each of its steps, which is too often to list all pods.
        is_uncached = inputs.operator.uncached and snapshot.node is None
        view = self.workloads.uncached_view() if is_uncached else self.workloads.view()
        pods = WakePlanner(view, self._trigger, inputs.settings, snapshot.now).needs.blocking_pods(slot) if view else []
        return pod_successor(snapshot, pods[0].pod.requester) if pods else None

    def _find_requester(self, inputs: IntentInput) -> str:
        """Return the oldest pod that needs the machine, or "". If the pods cannot be judged, every pod needs it."""
        snapshot, uncached, view = inputs.snapshot, inputs.operator.uncached, self.workloads.view()
        if view is None:
            # Just after a restart, only the uncached checks object. The drain waits for the cache, and is not aborted.
            is_syncing = not uncached and self.workloads.find_failure() is None
            return "" if is_syncing or inputs.operator.is_node_empty(snapshot.node_name) else _UNKNOWN_PODS
        try:
            view = self.workloads.with_current_pods(view, snapshot.node_name) if uncached else view
        except IncompleteListError:
            return _UNKNOWN_PODS
        usage = Usage(view, self._trigger, snapshot.now)
        blocking_pods = usage.find_blocking_pods(snapshot.slot, usage.pods_to_evict(snapshot.slot))
        return blocking_pods[0].pod.requester if blocking_pods else ""


def _is_up_after_failed_boot(inputs: IntentInput) -> bool:
    """Return whether a machine whose claim never became ready is running, for example after a press of its button."""
    snapshot, last = inputs.snapshot, inputs.snapshot.slot.status.last_claim
    has_expired = is_left_on_by_expiry(snapshot)  # For example, a user has claimed and released it during the boot.
    ended_at = last and (last.finished_at if has_expired else last.last_failure_at)
    if not ended_at or any(claim.active for claim in snapshot.claims):
        return False
    record = power_on.current_record(snapshot, inputs.settings)
    if not snapshot.is_running or record.state is PowerOnState.BY_OWNER:
        return False
    up_since = max(record.since or ended_at, ended_at)
    if not snapshot.is_usable and abs(snapshot.now - up_since) > _NODE_STARTUP_WAIT:
        return False
    return record.is_manual or has_expired or snapshot.takeover.allows()


def _keep_min_size(inputs: IntentInput) -> ClaimRequest | None:
    """Request a running machine whose claim ends, if the pool would otherwise fall below its `minSize`."""
    snapshot, group, claim = inputs.snapshot, inputs.snapshot.group, inputs.snapshot.owning_claim
    if group is None or group.uses_cluster_autoscaler or snapshot.power_cut is not None:
        return None
    may_hand_over = (claim is not None and claim.active) or stays_on_for_pods(snapshot, inputs.settings)
    if not may_hand_over or not snapshot.is_usable or snapshot.node is None:
        return None
    in_target = {other.slot_name for other in inputs.operator.pool_claims(snapshot.slot) if is_in_target(other)}
    return min_size_request(group) if len(in_target - {snapshot.slot.name}) < group.spec.min_size else None
