"""Repeats a harmless startup while a request that wakes counts and the machine is down. See docs/design/claims.md.

The *wake Job* runs outside the state machine, and changes no deadline. Its fixed name allows only one at a time.
If a standalone machine has any other startup, its finished Job is not replaced until Kubernetes has deleted it.
"""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, Node, PowerState
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import blocks_repeated_startup, first_blocker
from homelab_autoscaler.lifecycle.jobs.command import build_power_command, uses_wake_on_lan
from homelab_autoscaler.lifecycle.observation.boot import Records, with_startup
from homelab_autoscaler.lifecycle.rules.throttle import has_boot_limit
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.harmless_startup import can_wake_again, has_harmless_startup

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_INTERVAL: Final = timedelta(seconds=40)
"""The time between two wake Jobs. It leaves their pods 20 seconds to start within each minute."""
_DEVICE_TIMEOUT_SECONDS: Final = 50
"""Only Wake-on-LAN repeats its command. Any other driver has to end in time for the next wake Job."""


def repeat_startup(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Create the next wake Job when it is due, or delete one that must no longer run."""
    slot, claim, is_harmless = cached.slot, cached.live_claim, has_harmless_startup(cached.slot)
    job = deps.cached.jobs.get(_job_name(slot), slot.namespace)
    must_finish = job is not None and not job.finished and not is_harmless  # A script may still have to unlock a disk.
    if claim is None or not (must_finish or _is_down(cached)) or not _may_wake(deps, cached, deps.operator):
        if job is not None:
            deps.jobs.delete(job)
        # No watch event reports that the boot limit allows a startup, or that a kubelet's Lease has stopped.
        may_be_due = claim is not None and cached.power is PowerState.OFF and can_wake_again(slot)
        return StepResult(deps.after_retry_interval(cached.now) if may_be_due else None)
    if job is not None and not (job.finished and is_harmless):
        return CONTINUE  # A watch event reports the Job's end or its deletion.
    last_at = job.metadata.creation_timestamp if job else claim.status.started_at or claim.metadata.creation_timestamp
    if last_at and (job or claim.is_starting_up) and abs(cached.now - last_at) < _INTERVAL:
        return StepResult(last_at + _INTERVAL)
    with deps.circuit_lock if has_boot_limit(cached) else nullcontext():
        snapshot = deps.uncached_snapshots.read(*cached.key)
        if (
            snapshot is not None
            and _is_down(snapshot)
            and _may_wake(deps, snapshot, deps.operator.with_uncached_reads())
        ):
            _replace_job(deps, snapshot, job)
    return StepResult(deps.after_retry_interval(cached.now))


def _is_down(snapshot: SlotSnapshot) -> bool:
    # After a shutdown Job, the Node's status can be outdated long after the machine is off.
    return not snapshot.is_running or (snapshot.power is PowerState.OFF and snapshot.take_back.awaits_next_boot)


def _may_wake(deps: ControllerDependencies, snapshot: SlotSnapshot, operator: OperatorState) -> bool:
    claim, node = snapshot.live_claim, snapshot.node
    if claim is None or not can_wake_again(snapshot.slot) or snapshot.unfinished_jobs():
        return False
    if claim.phase is not ClaimPhase.READY and not has_harmless_startup(snapshot.slot):
        return False  # Another startup could disturb the boot.
    if node is not None and node.deleting:
        return False  # A kubelet that boots now would not register again.
    if conditions.find_config_error(deps.cached, deps.protection, deps.options.pod_policy, snapshot):
        return False
    inputs = GuardInput(Operation.START_NODE, snapshot, deps.settings, operator, claim.uid)
    if next_event(snapshot.decision_input()) is Operation.START_NODE and first_blocker(inputs) is None:
        return False  # The claim's own startup Job comes first.
    return not blocks_repeated_startup(inputs)


def _replace_job(deps: ControllerDependencies, snapshot: SlotSnapshot, finished: Job | None) -> None:
    slot, options, record = snapshot.slot, deps.options.jobs, with_startup(snapshot.boot, snapshot, deps.settings)
    patch_slot_records(deps.client, slot, Records(record, snapshot.command).changes(slot))
    if finished is not None:
        deps.jobs.delete(finished)
    command = build_power_command(slot, PowerAction.ON, options.driver_image(), keep_relay_on=True)
    if command.request and has_harmless_startup(slot) and not uses_wake_on_lan(slot):
        command = replace(command, request=replace(command.request, timeout_seconds=_DEVICE_TIMEOUT_SECONDS))
    deps.jobs.create_probe(deps.build_job(_job_name(slot), names.JOB_TYPE_WAKE, slot, None, command))


def _job_name(slot: Node) -> str:
    return job_name(slot.name, names.JOB_TYPE_WAKE, slot.uid)
