"""Finds a slot's `status.obstacles`, from which user interfaces learn what only the running operator can see."""

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1.request import PowerObstacle
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import UNTOUCHED, all_objections
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def find_power_obstacles(snapshot: SlotSnapshot, settings: Settings, operator: OperatorState) -> list[PowerObstacle]:
    """Evaluate the guards that leave a machine untouched. No mode changes their result, but a return does."""
    if snapshot.is_reclaimed or snapshot.unsupported_spec:
        return []

    def objections(operation: Operation) -> dict[str, str]:
        inputs = GuardInput(operation, snapshot, settings, operator, "")
        found = all_objections(inputs, lambda guard: guard.ordinary is UNTOUCHED)
        return {delay.message: delay.reason for _, delay in found}

    to_startup = objections(Operation.START_NODE)
    return [
        PowerObstacle(reason=reason, message=sanitize_message(message), blocks_power_on=message in to_startup)
        for message, reason in (to_startup | objections(Operation.SHUTDOWN_NODE)).items()
    ]
