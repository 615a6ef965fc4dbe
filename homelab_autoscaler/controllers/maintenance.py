"""The controller that claims a pool's machines for maintenance, one at a time. `maintenance/plan.py` decides.

The claim is its only write. `controllers/slot/maintenance.py` follows the wake from then on.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import structlog

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.claim.create import ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import AUTOSCALER
from homelab_autoscaler.controllers.api_denials import group_denial_key
from homelab_autoscaler.maintenance.plan import is_at_max_size, machine_to_wake, plan_wakes, wake_request
from homelab_autoscaler.maintenance.record import is_wake
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


class MaintenanceReconciler:
    """Reconciles Groups that have `spec.maintenance`."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Claim the machine whose wake starts now, or wait for the next wake."""
        deps = self._deps
        group = deps.groups.get(request.name, request.namespace)
        if group is None or group.spec.maintenance is None:
            return Result()
        snapshots = deps.pool_snapshots(group)
        wakes, now = plan_wakes(snapshots, deps.settings), deps.clock.now()
        if name := machine_to_wake(wakes, now):
            self._wake(group.namespace, name, snapshots)
            return Result(requeue_after=deps.settings.retry_interval)
        delays = ((wake.at - now).total_seconds() for wake in wakes.values() if wake.at and wake.at > now)
        return Result(requeue_after=min([deps.settings.idle_resync, *delays]))

    def _wake(self, namespace: str, name: str, cached: Sequence[SlotSnapshot]) -> None:
        """Create the claim, if uncached reads of the slot and of the pool's claims lead to the same decision."""
        deps = self._deps
        claims = list_claims_for_slots(deps.client, namespace, {snapshot.slot.name for snapshot in cached})
        read_at, chosen = deps.clock.monotonic(), deps.uncached_snapshots.read(namespace, name)
        if chosen is None or chosen.group is None:
            return
        others = [
            replace(other, claims=tuple(claim for claim in claims if claim.slot_name == other.slot.name))
            for other in cached
            if other.slot.name != name
        ]
        if machine_to_wake(plan_wakes([chosen, *others], deps.settings), chosen.now) != name:
            return
        try:
            deps.claim_factory.create(chosen.slot, wake_request(chosen.group), read_at=read_at)
        except SlotUnavailableError as error:
            log.info("could not wake machine for maintenance", slot=name, error=str(error))


def _autoscaler_request(deps: ControllerDependencies, snapshot: SlotSnapshot, *, uncached: bool) -> ClaimRequest | None:
    """Leave a machine that runs pods after its wake to Cluster Autoscaler, which knows whether they fit elsewhere."""
    del uncached  # Pods are always read from the API server.
    claim, group, calls = snapshot.owning_claim, snapshot.group, deps.options.autoscaler_calls
    if claim is None or not claim.active or not is_wake(claim) or group is None or group.spec.wake_on_demand:
        return None
    if calls is None or not calls.is_connected or snapshot.node is None or snapshot.gate_blocker(snapshot.node):
        return None
    if deps.schedules.objection_to(snapshot, None) or is_at_max_size(deps.pool_snapshots(group)):
        return None
    has_pods = not deps.evictor.is_empty(snapshot.node_name)
    return ClaimRequest(AUTOSCALER, group.spec.max_node_provision_time) if has_pods else None


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the maintenance controller. In a dry run, the slot controller reports the wakes instead."""
    deps.successor_lookups.append(partial(_autoscaler_request, deps))
    if deps.options.dry_run:
        return
    mappers, namespace = deps.mappers, deps.options.namespace

    def group_of_schedule(schedule: ScheduledMachine) -> list[Request]:
        slots = (deps.slots.get(request.name, request.namespace) for request in mappers.slot_of_schedule(schedule))
        return [request for slot in slots if slot for request in mappers.group_of_slot(slot)]

    reconciler = deps.with_denial_reporting(
        MaintenanceReconciler(deps), "maintenance", lambda request: group_denial_key(request.namespace, request.name)
    )
    (
        ControllerBuilder(manager, "maintenance")
        .for_(Group, namespace=namespace)
        .watches(Node, mappers.group_of_slot, namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.group_of_claim, namespace=namespace, in_informer_thread=True)
        .watches(ScheduledMachine, group_of_schedule, namespace=deps.options.schedule_namespace)
        .complete(reconciler)
    )
