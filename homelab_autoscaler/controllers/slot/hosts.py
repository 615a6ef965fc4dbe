"""The step of the slot controller for `spec.dependsOn`."""

from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.rules.conditions import waiting
from homelab_autoscaler.lifecycle.rules.hosts import find_host_problem
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.slot.depends_on import HOST_UNAVAILABLE

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def report_unavailable_host(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report that the machine could not start, even if it has no claim. Claim sources then choose another slot."""
    is_waiting = not snapshot.is_running and snapshot.awaited_host
    if is_waiting and (problem := find_host_problem(snapshot, deps.request_input(snapshot))):
        return StepResult(deps.after_retry_interval(snapshot.now), (waiting(HOST_UNAVAILABLE, problem),))
    return CONTINUE
