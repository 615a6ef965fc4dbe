"""Probe Jobs, which ask a power device whether its machine is on without changing anything.

A probe runs when a user changes the slot's `infra.homecluster.dev/probe` annotation, when a machine goes silent, and a
few minutes after a power change. An idle pool runs no probes. A requested probe also checks access to the slot's other
drivers, such as SSH, or looks up the machine's MAC address instead.

An answer is a *contradiction* if it is "off" while the Node is Ready, or "on" after a successful shutdown. The probe is
then repeated once. Two contradictions in a row set the `PowerMismatch` condition.

An answer about a silent machine goes into its boot record. A probe starts only while the slot has no operation and no
lock, which a conditional write enforces. An operation that starts later cancels the probe first. See
docs/design/power-drivers.md.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.core import Job
from homelab_api.meta import abbreviate
from homelab_api.v2alpha1 import ClaimPhase, Node, PowerState, SlotCondition
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.jobs.client import power_request_of
from homelab_autoscaler.lifecycle.jobs.command import (
    build_access_check_command,
    build_activity_check_command,
    build_mac_lookup_command,
    build_power_probe_command,
    check_request,
    with_transcript,
)
from homelab_autoscaler.lifecycle.power_status.condition import NO_RESULT_MESSAGE
from homelab_autoscaler.lifecycle.rules import silence
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import MAX_MESSAGE_LENGTH, PowerResult
from homelab_autoscaler.runtime import get_or_none, patch_metadata
from homelab_autoscaler.slot.boot.events import DeviceReports
from homelab_autoscaler.slot.boot.transitions import changes_for
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeRecord

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
    from homelab_autoscaler.lifecycle.jobs.pods import DriverExit
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

INDEX_PROBE_SLOT: Final = "probed"
"""Index of probe Jobs by `<namespace>/<slot>`."""
MAC_PROBE_PREFIX: Final = "mac-"
"""A `probe` annotation value with this prefix looks for the machine's MAC address instead of its power state."""
ACTIVITY_PROBE_PREFIX: Final = "activity-"
"""A value with this prefix runs the activity check. Its answer is only for the user, and allows no power-off."""
NO_LOAD_PROBE_PREFIX: Final = "no-load-"
"""Like `ACTIVITY_PROBE_PREFIX`, but the check ignores the machine's load, as in a power test."""
NO_LOGINS_PROBE_PREFIX: Final = "no-logins-"
"""Like `NO_LOAD_PROBE_PREFIX`, but the check also ignores logins."""
_CHECK_PREFIXES: Final = (ACTIVITY_PROBE_PREFIX, NO_LOAD_PROBE_PREFIX, NO_LOGINS_PROBE_PREFIX)
DEBUG_PROBE_PREFIX: Final = "debug-"
"""A value with this prefix, which may follow `MAC_PROBE_PREFIX`, also writes a transcript to the log of the pod."""
_NO_DEVICE_MESSAGE: Final = "the slot has no power driver to check. Scripts cannot be checked without running them"
_CANCELLED_MESSAGE: Final = "a power operation has interrupted the probe. Try again when it has ended"
_MISMATCH_THRESHOLD: Final = 2
"""The number of consecutive contradictions that sets `PowerMismatch`."""
_MAX_TRIGGER_LENGTH: Final = 256
_RECENT_CHANGE_FACTOR: Final = 3
"""A power change that is older than this multiple of `Settings.probe_after` is no longer probed."""


def probe_type_prefix(trigger: str) -> str:
    """Return the prefix of a `probe` annotation that selects the type of probe, or "" for power control."""
    return next(filter(trigger.startswith, (MAC_PROBE_PREFIX, *_CHECK_PREFIXES)), "")


def is_debug_request(trigger: str) -> bool:
    """Return whether a value of the `probe` annotation requests a transcript."""
    return trigger.removeprefix(MAC_PROBE_PREFIX).startswith(DEBUG_PROBE_PREFIX)


def probe_job_name(slot: Node, started_at: datetime) -> str:
    """Return the name of the slot's probe Job that was created at this time."""
    return job_name(slot.name, f"probe-{int(started_at.timestamp())}", slot.uid)


def power_mismatch_condition(slot: Node) -> Condition | None:
    """Return the `PowerMismatch` condition if the device keeps contradicting the cluster, otherwise None."""
    record = ProbeRecord.read(slot)
    if record.mismatches < _MISMATCH_THRESHOLD:
        return None
    message = (
        f"The power device contradicts the state of the node ({record.message}). Check that spec.power names the "
        "device of this machine."
    )
    return new_condition(SlotCondition.POWER_MISMATCH, True, "DeviceStateDiffers", message)


def probe_power(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Record the answer of a finished probe, or start a probe that is due.

    Call this only for a slot on which no power operation is due.

    Raises:
        ConflictError: The slot changed since it was read. No Job was created.
    """
    slot = snapshot.slot
    record = ProbeRecord.read(slot)
    probe_jobs = deps.cached.jobs.by_index(INDEX_PROBE_SLOT, f"{slot.namespace}/{slot.name}")
    job = next(iter(probe_jobs), None)
    if job is None or (job.uid == record.job_uid and _has_transcript(job)):
        return StepResult(_start_probe_if_due(deps, snapshot, record, job))
    if not job.finished:
        return StepResult(deps.power_status.check_pending_probe(snapshot, job))  # Reports a pod that cannot start.
    _record_answer(deps, snapshot, record, job)
    return CONTINUE


def cancel_probe(deps: Dependencies, slot: Node) -> bool:
    """Delete an unfinished probe Job, and record that it has no result. Return whether the slot was patched.

    Raises:
        ConflictError: The slot changed since it was read.
    """
    record = ProbeRecord.read(slot)
    if record.started_at is None or record.outcome is not None:
        return False
    if job := get_or_none(deps.client, Job, probe_job_name(slot, record.started_at), slot.namespace):
        if job.finished:
            return False
        deps.jobs.delete(job)
    _write_record(deps, slot, replace(record, message=_CANCELLED_MESSAGE, outcome=ProbeOutcome.SKIPPED))
    return True


def _has_transcript(job: Job) -> bool:
    request = power_request_of(job)
    return request is not None and request.debug


def _start_probe_if_due(
    deps: Dependencies, snapshot: SlotSnapshot, record: ProbeRecord, kept_job: Job | None
) -> datetime | None:
    """Start a probe that a user requested or that is scheduled for now. Return the time of a later probe, or None.

    `kept_job` is the previous probe, if it still exists for its transcript.
    """
    slot = snapshot.slot
    # A value that does not fit into the record would look new forever.
    trigger = abbreviate(slot.metadata.annotations.get(names.ANNOTATION_PROBE, ""), _MAX_TRIGGER_LENGTH)
    user_requested = bool(trigger) and trigger != record.request
    if not user_requested:
        probe_at = silence.device_question_at(snapshot, deps.settings) or _next_probe_at(
            deps.settings, snapshot, record
        )
        if probe_at is None or snapshot.now < probe_at:
            return probe_at
    if snapshot.unfinished_jobs() or read_lock(slot) is not None:
        return None  # The end of the operation triggers another reconcile.
    if kept_job is not None:
        deps.jobs.delete(kept_job)
        return None  # So does the deletion.
    image = deps.options.jobs.driver_image()
    command = _requested_command(slot, trigger, image) if user_requested else build_power_probe_command(slot, image)
    started = ProbeRecord(
        request=trigger, started_at=snapshot.now, job_uid=record.job_uid, mismatches=record.mismatches
    )
    if (host := snapshot.silent_host) and not snapshot.is_running:
        message = f"its host {host} is off. Run `homelab-autoscaler on {host}` first"
        _write_record(deps, slot, replace(started, message=message, outcome=ProbeOutcome.SKIPPED))
    else:
        _start_probe(deps, slot, command, started)
    return None


def _requested_command(slot: Node, trigger: str, image: str) -> PowerCommand | None:
    prefix, check = probe_type_prefix(trigger), check_request(slot)
    if prefix in _CHECK_PREFIXES and check is not None:
        uses_counters = check.uses_counters and prefix == ACTIVITY_PROBE_PREFIX
        check = replace(check, uses_counters=uses_counters, ignores_logins=prefix == NO_LOGINS_PROBE_PREFIX)
        return build_activity_check_command(slot, check, image)
    build = build_mac_lookup_command if prefix == MAC_PROBE_PREFIX else build_access_check_command
    command = build(slot, image)
    return with_transcript(command) if command is not None and is_debug_request(trigger) else command


def _next_probe_at(settings: Settings, snapshot: SlotSnapshot, record: ProbeRecord) -> datetime | None:
    """Return when to probe after a power change or a first contradiction, or None if no probe is due."""
    delay = timedelta(seconds=settings.probe_after)
    # The command is built only to see whether a driver can report the power state, so it needs no image.
    if not delay or build_power_probe_command(snapshot.slot, image="") is None:
        return None  # Automatic probes are turned off or impossible.
    if snapshot.awaited_host:
        return None  # The host may be the power device, and is off or about to be.
    if 0 < record.mismatches < _MISMATCH_THRESHOLD and record.started_at is not None:
        return record.started_at + delay
    changed_at = _last_power_change(snapshot)
    if changed_at is None or snapshot.now >= changed_at + _RECENT_CHANGE_FACTOR * delay:
        return None
    probe_at = changed_at + delay
    already_probed = record.started_at is not None and record.started_at >= probe_at
    return None if already_probed else probe_at


def _last_power_change(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the machine became ready or a shutdown Job powered it off. None if it is in neither state."""
    claim = snapshot.owning_claim
    if claim is not None and claim.phase is ClaimPhase.READY and claim.status.ready_at is not None:
        return claim.status.ready_at
    return snapshot.shutdown_ended_at() if snapshot.boot.is_shut_down else None


def _start_probe(deps: Dependencies, slot: Node, command: PowerCommand | None, record: ProbeRecord) -> None:
    """Write the record and create the Job. If no driver can answer (`command` is None), only record that."""
    if command is None:
        _write_record(deps, slot, replace(record, message=_NO_DEVICE_MESSAGE, outcome=ProbeOutcome.SKIPPED))
        return
    assert record.started_at is not None
    name = probe_job_name(slot, record.started_at)
    manifest = deps.build_job(name, names.JOB_TYPE_PROBE, slot, None, command)
    _write_record(deps, slot, record)  # This fails with a conflict if the slot has been locked in the meantime.
    deps.jobs.create_if_absent(manifest)
    log.info("created probe Job", slot=slot.name, job=name)


def _record_answer(deps: Dependencies, snapshot: SlotSnapshot, record: ProbeRecord, job: Job) -> None:
    """Record the answer, then delete the Job. The stored UID prevents double counting after a crash."""
    if record.job_uid != job.uid:
        driver_exit = deps.power_status.record(snapshot, job)  # This also updates the `Power` condition.
        if driver_exit is None:  # For example, the Job's pod is gone.
            result, power, text = (
                PowerResult(),
                None,
                deps.pods.last_problem(job) or "the probe Job ended without a result",
            )
        else:
            result, power = driver_exit.result, driver_exit.reported_power
            text = (driver_exit.message if driver_exit.code else result.text) or NO_RESULT_MESSAGE
        answered = replace(
            record,
            job_uid=job.uid,
            message=sanitize_message(text, MAX_MESSAGE_LENGTH),
            outcome=_outcome(snapshot, driver_exit),
            mismatches=record.mismatches + 1 if _contradicts_cluster(snapshot, power) else 0,
            power_state=power,
            watts=result.watts,
            mac_address=result.mac_address,
        )
        if result.activity is not None:
            answered = replace(answered, activity=result.activity, message=result.message, mismatches=record.mismatches)
        changes = answered.changes_to(snapshot.slot) | _boot_changes(snapshot, record, result, power)
        patch_metadata(deps.client, snapshot.slot, {"annotations": changes})
        if record.mismatches < answered.mismatches == _MISMATCH_THRESHOLD:
            deps.recorder.event(snapshot.slot, "Warning", events.POWER_MISMATCH, answered.message)
    if not _has_transcript(job):  # Such a Job stays until its TTL ends or the next probe is due.
        deps.jobs.delete(job)


def _boot_changes(
    snapshot: SlotSnapshot, probe: ProbeRecord, result: PowerResult, power: PowerAction | None
) -> dict[str, str | None]:
    """Return the change that stores the device's answer, unless the probe began before the silence."""
    boot, now = snapshot.boot, snapshot.now.replace(microsecond=0)
    needed_since = boot.device_at or boot.silent_since
    if result.activity is not None or result.mac_address or (needed_since and (probe.started_at or now) < needed_since):
        return {}
    return changes_for(snapshot.slot, DeviceReports(now, silence.device_power(snapshot, power)))


def _outcome(snapshot: SlotSnapshot, driver_exit: DriverExit | None) -> ProbeOutcome:
    if driver_exit is not None and driver_exit.unreachable and not snapshot.is_running:
        return ProbeOutcome.SKIPPED  # A machine that is off is not expected to respond.
    if driver_exit is None or driver_exit.code:
        return ProbeOutcome.FAILED
    return ProbeOutcome.INCOMPLETE if driver_exit.result.probe_incomplete else ProbeOutcome.PASSED


def _write_record(deps: Dependencies, slot: Node, record: ProbeRecord) -> None:
    """Store the record on the slot. Raise ConflictError if the slot has changed since it was read."""
    patch_metadata(deps.client, slot, {"annotations": record.changes_to(slot)})


def _contradicts_cluster(snapshot: SlotSnapshot, reported: PowerAction | None) -> bool:
    """Return whether the answer contradicts a Ready Node or a successful shutdown Job.

    "On" is accepted for a machine that may be asleep, because devices report sleep inconsistently. An owner may have
    booted another operating system.
    """
    if reported is PowerAction.OFF:
        return snapshot.power is PowerState.ON
    if reported is not PowerAction.ON:
        return False
    power = snapshot.slot.spec.power
    # A pool or slot that keeps the Node object while the machine is off may be putting the machine to sleep.
    may_sleep = snapshot.slot.always_keeps_node(snapshot.group) or (power is not None and power.sleep is not None)
    return snapshot.boot.is_shut_down and not (snapshot.is_running or may_sleep or snapshot.has_owner)
