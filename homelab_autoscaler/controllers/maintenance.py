"""The controller that claims a pool's machines for maintenance, one at a time. `maintenance/plan.py` decides.

The claim is its only write.
"""

from typing import TYPE_CHECKING

import structlog

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.claim.create import NewClaim, SlotUnavailableError
from homelab_autoscaler.claim.sources import MAINTENANCE
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers, pool_changed
from homelab_autoscaler.maintenance.plan import machine_to_wake, plan_wakes, should_wake
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies

log = structlog.get_logger(__name__)


class MaintenanceReconciler:
    """Reconciles Groups that have `spec.maintenance`."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Claim the machine whose wake starts now, or wait for the next wake."""
        deps = self._deps
        group = deps.cached.groups.get(request.name, request.namespace)
        if group is None or group.spec.maintenance is None:
            return Result()
        wakes, now = plan_wakes(deps.operator.pool_snapshots(group), deps.settings), deps.clock.now()
        if name := machine_to_wake(wakes, now):
            self._wake(group.namespace, name)
            return Result(requeue_after=deps.settings.retry_interval)
        return deps.requeue_by(
            min((wake.at for wake in wakes.values() if wake.at and wake.at > now), default=None), now
        )

    def _wake(self, namespace: str, name: str) -> None:
        """Create the claim, if uncached reads of the slot and of the pool's claims lead to the same decision."""
        deps = self._deps
        read_at, chosen = deps.clock.monotonic(), deps.uncached_snapshots.read(namespace, name)
        if chosen is None or chosen.group is None or not should_wake(deps.request_input(chosen, uncached=True)):
            return
        request = NewClaim(MAINTENANCE, chosen.group.spec.max_node_provision_time)
        try:
            deps.claim_factory.create(chosen.slot, request, read_at=read_at)
        except SlotUnavailableError as error:
            log.info("could not wake machine for maintenance", slot=name, error=str(error))


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the maintenance controller."""
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace

    (
        ControllerBuilder(manager, "maintenance")
        .for_(Group, predicate=pool_changed, namespace=namespace)
        .watches(Node, mappers.to_groups(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.to_groups(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(
            ScheduledMachine, mappers.to_groups(mappers.slot_of_schedule), namespace=deps.options.schedule_namespace
        )
        .complete(ErrorReporter(deps, MaintenanceReconciler(deps), deps.cached.groups.get))
    )
