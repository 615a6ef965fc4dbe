"""The guards for `spec.dependsOn`. `table` sets their order."""

from __future__ import annotations

from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.hosts import find_deleted_dependent, find_host_problem, find_running_dependent
from homelab_autoscaler.slot.depends_on import HOST_UNAVAILABLE, HostRecord


def host_not_ready(inputs: GuardInput) -> Blocked | None:
    """Start a machine only while each slot in its `spec.dependsOn` is usable and has a ready claim."""
    snapshot, until = inputs.snapshot, inputs.after(inputs.settings.retry_interval)
    if not snapshot.awaited_host:
        return None
    if problem := find_host_problem(snapshot, inputs.request_input):
        return Blocked(HOST_UNAVAILABLE, problem, until)
    return Blocked("WaitingForHost", f"waiting for its host {snapshot.awaited_host} to become ready", until)


def dependent_running(inputs: GuardInput) -> Blocked | None:
    """A host stays on while a dependent is on, starting or stopping, even if that machine's slot was deleted."""
    host = inputs.snapshot
    if name := find_running_dependent(host, inputs.settings):
        fix = f"To power it off, run `homelab-autoscaler keep-off {name}`"
    elif not host.is_shutdown_urgent and (name := find_deleted_dependent(host)):
        fix = (
            f"Slot {name} was deleted. Create that slot again, or end the dependency with `kubectl annotate node.infra "
            f"{host.slot.name} -n {host.slot.namespace} {HostRecord.annotation}-`"
        )
    else:
        return None
    message = f"machine {name} depends on this machine and may still be on. {fix}"
    return Blocked("DependentRunning", message, inputs.after(inputs.settings.retry_interval), Effect.CANCEL)
