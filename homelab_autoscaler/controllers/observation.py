"""The observation controller: copies the observed state of a machine's node into its slot's status.

It writes `powerState` and the derived phase in one patch. It never starts an operation.
"""

from typing import TYPE_CHECKING

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, PowerState
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.formats.version import is_current
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


class ObservationReconciler:
    """Updates a slot's status from its Kubernetes node."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Record the node's current state, and requeue if the write conflicts."""
        snapshot = self._deps.snapshots.read(request.namespace, request.name)
        if snapshot is None or not is_current(snapshot.slot):
            return Result()
        if snapshot.power is PowerState.ON or snapshot.node is None:
            # Earlier heartbeat reads must not count towards confirming the next power-off.
            self._deps.heartbeats.forget(snapshot.node_name)
        written = not snapshot.awaits_probe and self._deps.slot_status.write_observed(
            snapshot, self._conditions(snapshot)
        )
        if written:  # No watch event reports that the Lease of a Node that is not Ready is renewed or stops.
            is_polled = snapshot.node and snapshot.owning_claim and snapshot.power is PowerState.OFF
            return Result(requeue_after=self._deps.settings.monitor_poll if is_polled else None)
        # Another writer changed the slot first, which usually triggers another reconcile. Requeue anyway, because this
        # controller has no periodic resync.
        return Result(requeue_after=self._deps.settings.requeue_delay)

    def _conditions(self, snapshot: SlotSnapshot) -> list[Condition]:
        return [*conditions.node_conditions(snapshot), conditions.autoscaler_condition(snapshot)]


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the observation controller."""
    (
        ControllerBuilder(manager, "observation")
        .for_(Node, namespace=deps.options.namespace)
        .watches(CoreNode, EventMappers(deps.cached).slots_of_node, in_informer_thread=True)
        .complete(ErrorReporter(deps, ObservationReconciler(deps)))
    )
