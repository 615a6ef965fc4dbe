"""Repeats a harmless startup while a request that wakes counts and the machine is down. See docs/design/claims.md.

The *wake Job* runs outside the state machine, and changes no deadline. Its fixed name allows only one at a time.
If a standalone machine has any other startup, its finished Job is not replaced until Kubernetes has deleted it.
"""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node, PowerState
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.lifecycle.guards.repeat import is_down, may_be_down, may_repeat_startup
from homelab_autoscaler.lifecycle.jobs.client import is_awaiting_unsuspend
from homelab_autoscaler.lifecycle.jobs.command import build_power_command, uses_wake_on_lan
from homelab_autoscaler.lifecycle.operation.unsuspend import unsuspend_wake_job
from homelab_autoscaler.lifecycle.rules import responder
from homelab_autoscaler.lifecycle.rules.off_time import find_off_time_wait
from homelab_autoscaler.lifecycle.rules.throttle import has_boot_limit
from homelab_autoscaler.lifecycle.startup.launch import startup_event
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.harmless_startup import can_wake_again, has_harmless_startup

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_INTERVAL: Final = timedelta(seconds=40)
"""The time between two wake Jobs. It leaves their pods 20 seconds to start within each minute."""
_DEVICE_TIMEOUT_SECONDS: Final = 50
"""Only Wake-on-LAN repeats its command. Any other driver has to end in time for the next wake Job."""


def record_doubtful_request(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store that a machine is requested while another device may answer its probe, and then that a wake Job has run.

    The Job is deleted only after the second write, so a crash can neither lose nor repeat it.
    """
    if snapshot.slot.spec.probe is None or snapshot.unsupported_spec:
        return CONTINUE
    stored = record = responder.current_record(snapshot)
    job = _find_job(deps, snapshot.slot)
    if not (responder.is_in_doubt(snapshot) and deps.request_input(snapshot).wakes):
        record = replace(record, requested_at=None, was_started=False)
    elif record.requested_at is None:
        record = replace(record, requested_at=snapshot.now.replace(microsecond=0))
    elif job is not None and job.finished:
        record = replace(record, was_started=True)
    if record != stored and patch_slot_records(deps.client, snapshot.slot, record.changes_to(snapshot.slot)):
        return stop_and_requeue(deps, snapshot)
    due_at = responder.startup_due_at(snapshot)
    return StepResult(due_at if due_at and snapshot.now < due_at else None)


def stop_wake_job(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Delete a wake Job that must no longer run."""
    if (job := _find_job(deps, snapshot.slot)) is not None and not _is_wanted(deps, snapshot, job):
        deps.jobs.delete(job)
    return CONTINUE


def repeat_startup(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Start the next wake Job when it is due."""
    slot, claim, job = snapshot.slot, snapshot.live_claim, _find_job(deps, snapshot.slot)
    if claim is None or not _is_wanted(deps, snapshot, job):
        return _wait(deps, snapshot)
    is_interrupted = job is not None and is_awaiting_unsuspend(job)
    if job is not None and not is_interrupted and not (job.finished and has_harmless_startup(slot)):
        return CONTINUE  # A watch event reports the Job's end or its deletion.
    last_at = job.metadata.creation_timestamp if job else claim.status.started_at or claim.metadata.creation_timestamp
    if not is_interrupted and last_at and (job or claim.is_starting_up) and abs(snapshot.now - last_at) < _INTERVAL:
        return StepResult(last_at + _INTERVAL)
    with deps.circuit_lock if has_boot_limit(snapshot) else nullcontext():
        if not is_interrupted:
            job = _replace_job(deps, snapshot, claim, job)
        if job is not None and not unsuspend_wake_job(deps, snapshot, job):
            deps.jobs.cancel(job, keep_if_started=True)
    return StepResult(deps.after_retry_interval(snapshot.now))


def _wait(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Check again while a wake Job may become due, and report a wait for the minimum off time."""
    if snapshot.live_claim is None or snapshot.power is PowerState.ON or not can_wake_again(snapshot.slot):
        return CONTINUE
    # No watch event reports that the boot limit allows a startup, or that a kubelet's Lease has stopped.
    result = StepResult(deps.after_retry_interval(snapshot.now))
    off_time = None if snapshot.is_running else find_off_time_wait(snapshot)
    return result | StepResult(off_time.until, (off_time.condition,)) if off_time else result


def _is_wanted(deps: ControllerDependencies, snapshot: SlotSnapshot, job: Job | None) -> bool:
    """Return whether the wake Job may continue, or the next one may start."""
    # A script may still have to unlock a disk.
    must_finish = job is not None and not job.finished and not has_harmless_startup(snapshot.slot)
    if snapshot.live_claim is None or not (must_finish or may_be_down(snapshot)):
        return False
    if conditions.find_config_error(deps.cached, deps.protection, deps.options.pod_policy, snapshot):
        return False
    return may_repeat_startup(snapshot, deps.settings, deps.operator)


def _replace_job(
    deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim, finished: Job | None
) -> Job | None:
    """Record the startup, and create its suspended Job. Return None if the name is still taken."""
    slot, name = snapshot.slot, _job_name(snapshot.slot)
    if is_down(snapshot):  # Otherwise no new boot can show its effect.
        event = replace(startup_event(snapshot, claim, name, deps.settings), is_repeat=True, is_new_request=False)
        patch_slot_records(deps.client, slot, changes_for(slot, event))
    if finished is not None:
        deps.jobs.delete(finished)
    command = build_power_command(slot, PowerAction.ON, deps.options.jobs.driver_image(), keep_relay_on=True)
    if command.request and has_harmless_startup(slot) and not uses_wake_on_lan(slot):
        command = replace(command, request=replace(command.request, timeout_seconds=_DEVICE_TIMEOUT_SECONDS))
    return deps.jobs.create_if_absent(deps.build_job(name, names.JOB_TYPE_WAKE, slot, None, command))


def _find_job(deps: ControllerDependencies, slot: Node) -> Job | None:
    return deps.cached.jobs.get(_job_name(slot), slot.namespace)


def _job_name(slot: Node) -> str:
    return job_name(slot.name, names.JOB_TYPE_WAKE, slot.uid)
