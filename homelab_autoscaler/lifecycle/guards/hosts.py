"""The guards for `spec.dependsOn`. `table` sets their order."""

from __future__ import annotations

from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.hosts import find_host_problem, find_running_dependent
from homelab_autoscaler.lifecycle.intent import IntentInput
from homelab_autoscaler.slot.depends_on import HOST_UNAVAILABLE


def host_not_ready(inputs: GuardInput) -> Blocked | None:
    """Start a machine only while each slot in its `spec.dependsOn` is usable and has a ready claim."""
    snapshot, until = inputs.snapshot, inputs.after(inputs.settings.retry_interval)
    if not snapshot.awaited_host:
        return None
    if problem := find_host_problem(snapshot, IntentInput(snapshot, inputs.settings, inputs.operator)):
        return Blocked(HOST_UNAVAILABLE, problem, until)
    return Blocked("WaitingForHost", f"waiting for its host {snapshot.awaited_host} to become ready", until)


def dependent_running(inputs: GuardInput) -> Blocked | None:
    """A host stays on while a machine that depends on it is on, starting or stopping."""
    if not (name := find_running_dependent(inputs.snapshot, inputs.settings)):
        return None
    message = (
        f"machine {name} depends on this machine and may still be on. To power it off, run "
        f"`homelab-autoscaler keep-off {name}`"
    )
    return Blocked("DependentRunning", message, inputs.after(inputs.settings.retry_interval), Effect.CANCEL)
