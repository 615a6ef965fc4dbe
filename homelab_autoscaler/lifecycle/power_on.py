"""Determines who powered a machine on. `manual_power_on.py` decides how long it therefore stays on.

`RULES` is the table, and `current_record` applies it to the slot's stored record. The slot controller stores the
result, and the guards use it even before it is stored. All functions here are pure. See docs/design/powered-on.md.

A machine that is powered on *manually* is one that the operator did not power on.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import PowerState, Reason, ReclaimSource
from homelab_autoscaler.claim.deadlines import boot_window, heartbeat_lost_at
from homelab_autoscaler.claim.sources import MANUAL_POWER_ON, SCHEDULE, current_sources
from homelab_autoscaler.claim.transitions import end_reason, is_deleted_by_user
from homelab_autoscaler.lifecycle import missing_kubelet
from homelab_autoscaler.lifecycle.boot import (
    boot_id_of,
    boot_key,
    has_booted_since,
    has_come_on,
    running_boot_id,
    with_current_boot,
    with_status_at_suspend,
)
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.power_on_record import BootStage, PowerOnRecord, PowerOnState

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.requests import RequestInput
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class _Facts:
    """The input of a rule. `record` includes the results of earlier rules."""

    snapshot: SlotSnapshot
    record: PowerOnRecord
    settings: Settings

    @property
    def claim(self) -> NodeClaim | None:
        return self.snapshot.owning_claim

    @property
    def serving_claim_uid(self) -> str:
        claim = self.claim
        return claim.uid if claim is not None and claim.wants_machine and claim.committed else ""


# The table's evidence


def _was_startup_cancelled(facts: _Facts) -> bool:
    uid = facts.record.startup_claim_uid
    pending = PendingShutdown.read(facts.snapshot.slot) if uid else None
    return pending is not None and pending.cancelled and pending.claim_uid == uid


def _came_on(facts: _Facts) -> bool:
    return has_come_on(facts.snapshot, facts.record)


def _came_on_before_startup(facts: _Facts) -> bool:
    snapshot, record = facts.snapshot, facts.record
    claim = next((claim for claim in snapshot.claims if claim.uid == record.startup_claim_uid), None)
    if claim is None or claim.status.power_requested_at is not None:
        return False
    return startup_job(snapshot, record) is None and _came_on(facts)


def _came_on_after_release(facts: _Facts) -> bool:
    claim = facts.claim
    if claim is None or claim.wants_machine or claim.status.shutdown_job_name:
        return False
    return facts.record.claim_uid == claim.uid and _came_on(facts)


def _booted_after_failed_shutdown(facts: _Facts) -> bool:
    """A Job can fail although its command took effect."""
    claim, node, shutdown = facts.claim, facts.snapshot.node, facts.snapshot.shutdown_record
    if node is None or claim is None or claim.wants_machine or not claim.status.shutdown_job_name:
        return False
    if not _has_owner(facts) or shutdown.claim_uid != claim.uid or shutdown.ended_at is None:
        return False
    return facts.record.previous_boot_id not in {"", boot_key(node)} and _came_on(facts)


def _still_runs_for_claim(facts: _Facts) -> bool:
    """The machine ignored its shutdown, and a new claim uses it."""
    return facts.serving_claim_uid != "" and facts.snapshot.is_running


def _booted_after_wake(facts: _Facts) -> bool:
    """A machine that was only disconnected returns with the same boot ID."""
    return facts.serving_claim_uid != "" and has_booted_since(facts.snapshot, facts.record.previous_boot_id)


def _stopped_without_claim(facts: _Facts) -> bool:
    if facts.claim is not None:
        return False
    inputs = facts.snapshot.decision_input()
    return inputs.off_confirmed and not inputs.shutdown_pending and inputs.unrecorded_operation is None


def _stopped_for_too_long(facts: _Facts) -> bool:
    """A claim's machine is not just booting, and no operation is left that would record its own result."""
    snapshot, claim = facts.snapshot, facts.claim
    if claim is None or snapshot.unrecorded_operation() is not None:
        return False
    if not claim.wants_machine:
        return missing_kubelet.is_overdue(snapshot, facts.settings)
    deadline = reboot_deadline(snapshot, facts.settings)
    return deadline is not None and snapshot.now >= deadline


def _is_manual_boot_overridden(facts: _Facts) -> bool:
    """Return whether the claim has ended in a way that powers the machine off, regardless of who powered it on."""
    snapshot, record, claim = facts.snapshot, facts.record, facts.claim
    if record.state is PowerOnState.BY_USER and snapshot.has_kill_switch_on:
        return True
    if snapshot.is_reclaimed or record.has_resumed or (claim is not None and claim.wants_machine):
        return False
    if claim is None:
        is_forced = snapshot.is_forced and (
            record.state is PowerOnState.BY_USER or snapshot.shutdown_record.in_progress
        )
        return is_forced or _was_force_deleted(snapshot, record.claim_uid)
    deleted_at = claim.metadata.deletion_timestamp
    is_deleted_since_power_on = deleted_at is not None and (record.since is None or deleted_at > record.since)
    if not snapshot.has_pending_shutdown and not is_deleted_since_power_on:
        return False  # The claim's shutdown was carried out, and the machine was powered on again afterwards.
    reason = end_reason(claim) if claim.deleting else None
    has_owner = record.state is PowerOnState.BY_OWNER or snapshot.is_reclaimable
    is_time_up = reason is Reason.EXPIRED and MANUAL_POWER_ON in current_sources(claim) and not has_owner
    return is_time_up or is_power_off_demanded(snapshot)


def _was_force_deleted(snapshot: SlotSnapshot, claim_uid: str) -> bool:
    """Return whether a claim that requested the machine has vanished. Only a user removes such a claim's finalizer."""
    pending, created = snapshot.orphaned_shutdown, snapshot.slot.metadata.creation_timestamp
    if not claim_uid or pending is None or any(claim.uid == claim_uid for claim in snapshot.claims):
        return False
    # Annotations that are older than their slot were restored from a backup that did not include the claim.
    return pending.pending_since is not None and created is not None and pending.pending_since >= created


def _is_power_off_taken_back(facts: _Facts) -> bool:
    snapshot, claim = facts.snapshot, facts.claim
    if facts.record.overrides is None or claim is None or not claim.active or not snapshot.is_running:
        return False
    is_requested = _is_manual_boot_overridden(replace(facts, record=_manual_again(facts)))
    return not is_requested and not snapshot.take_back.may_have_sent


def _has_owner(facts: _Facts) -> bool:
    return facts.snapshot.is_reclaimable


def _runs_another_boot(facts: _Facts) -> bool:
    return has_booted_since(facts.snapshot, facts.record.reclaimed_boot_id)


def _is_reclaimed_boot_back(facts: _Facts) -> bool:
    record = facts.record
    if record.reclaimed_boot_stage not in {BootStage.STOPPED, BootStage.RESUMED}:
        return False
    return running_boot_id(facts.snapshot, record.reclaimed_boot_id) == boot_id_of(record.reclaimed_boot_id)


def _was_reclaimed_boot_running(facts: _Facts) -> bool:
    return facts.record.reclaimed_boot_stage is BootStage.RUNNING


def _is_newly_reclaimed_by_button(facts: _Facts) -> bool:
    reclaim = facts.snapshot.reclaim
    if facts.record.reclaimed_boot_id or reclaim is None or reclaim.deleting:
        return False
    return reclaim.spec.source is ReclaimSource.POWER_BUTTON and running_boot_id(facts.snapshot, "") != ""


# The table's results


def _never_started(facts: _Facts) -> PowerOnRecord:
    return replace(facts.record, state=PowerOnState.OFF, startup_claim_uid="")


def _on_manually(facts: _Facts) -> PowerOnRecord:
    return manual_record(facts.snapshot, facts.record, facts.settings)


def _on_by_operator(facts: _Facts) -> PowerOnRecord:
    record = _enter(PowerOnState.BY_OPERATOR, facts.snapshot, facts.record)
    return replace(record, immediate_restarts=facts.record.immediate_restarts)


def _on_by_owner(facts: _Facts) -> PowerOnRecord:
    return replace(facts.record, state=PowerOnState.BY_OWNER)


def _off(facts: _Facts) -> PowerOnRecord:
    return _enter(PowerOnState.OFF, facts.snapshot, facts.record)


def _lost(facts: _Facts) -> PowerOnRecord:
    return _enter(PowerOnState.LOST, facts.snapshot, facts.record)


def _overridden(facts: _Facts) -> PowerOnRecord:
    return replace(_on_by_operator(facts), since=facts.record.since, overrides=facts.record.state)


def _manual_again(facts: _Facts) -> PowerOnRecord:
    assert facts.record.overrides is not None
    return replace(facts.record, state=facts.record.overrides, overrides=None, had_owner=False)


def _boot_forgotten(facts: _Facts) -> PowerOnRecord:
    return facts.record.without_reclaimed_boot()


def _boot_resumed(facts: _Facts) -> PowerOnRecord:
    record = facts.record if facts.record.is_manual else _on_manually(facts)
    return replace(record, state=PowerOnState.BY_OWNER, reclaimed_boot_stage=BootStage.RESUMED)


def _boot_stopped(facts: _Facts) -> PowerOnRecord:
    return replace(facts.record, reclaimed_boot_stage=BootStage.STOPPED)


def _boot_remembered(facts: _Facts) -> PowerOnRecord:
    assert facts.snapshot.node is not None
    return replace(
        facts.record, reclaimed_boot_id=boot_key(facts.snapshot.node), reclaimed_boot_stage=BootStage.RUNNING
    )


# The table


class Rule(NamedTuple):
    """In one of these states, this evidence leads to this record."""

    states: set[PowerOnState]
    evidence: Callable[[_Facts], bool]
    result: Callable[[_Facts], PowerOnRecord]


_OPERATOR: Final = {PowerOnState.BY_OPERATOR}
_MANUAL: Final = {PowerOnState.BY_OWNER, PowerOnState.BY_USER}
_OFF: Final = {PowerOnState.SHUT_DOWN, PowerOnState.LOST, PowerOnState.OFF}
_ANY: Final = set(PowerOnState)

# fmt: off
RULES: Final = (
    (  # Did the operator's startup take place?
        Rule(_ANY,      _was_startup_cancelled,        _never_started),
    ),
    (  # Has the machine come on or gone off?
        Rule(_OFF,      _came_on,                      _on_manually),
        Rule(_OFF,      _still_runs_for_claim,         _on_by_operator),
        Rule(_OPERATOR, _came_on_before_startup,       _on_manually),
        Rule(_OPERATOR, _came_on_after_release,        _on_manually),
        Rule(_OPERATOR, _booted_after_failed_shutdown, _on_manually),
        Rule(_OPERATOR, _stopped_without_claim,        _lost),
        Rule(_OPERATOR, _stopped_for_too_long,         _lost),
        Rule(_MANUAL,   _booted_after_wake,            _on_by_operator),
        Rule(_MANUAL,   _stopped_without_claim,        _off),
    ),
    (  # What has happened to the boot of a PowerButton reclaim?
        Rule(_ANY,      _runs_another_boot,            _boot_forgotten),
        Rule(_ANY,      _is_reclaimed_boot_back,       _boot_resumed),
        Rule(_OFF,      _was_reclaimed_boot_running,   _boot_stopped),
        Rule(_MANUAL,   _is_newly_reclaimed_by_button, _boot_remembered),
    ),
    (  # Does a request to power off override a manual power-on?
        Rule(_MANUAL,   _is_manual_boot_overridden,    _overridden),
        Rule(_ANY,      _is_power_off_taken_back,      _manual_again),
    ),
    (  # Is there an owner? No rule undoes this, because `killIfCommands` disappears with a deleted schedule.
        Rule(_MANUAL,   _has_owner,                    _on_by_owner),
    ),
)
"""The groups apply in order. In each group, only the first matching rule applies."""
# fmt: on


def current_record(snapshot: SlotSnapshot, settings: Settings) -> PowerOnRecord:
    """Return the slot's record, updated with the evidence in the snapshot."""
    facts = _Facts(snapshot, _stored_record(snapshot), settings)
    for group in RULES:
        for rule in group:
            if facts.record.state in rule.states and rule.evidence(facts):
                facts = _Facts(snapshot, rule.result(facts), settings)
                break
    return _with_owner_and_claim(facts)


def _with_owner_and_claim(facts: _Facts) -> PowerOnRecord:
    """Add what later snapshots no longer show once a schedule or claim is deleted."""
    record = facts.record
    if not record.is_manual:
        may_be_on = record.state in {PowerOnState.BY_OPERATOR, PowerOnState.LOST}
        return replace(record, had_owner=may_be_on and facts.snapshot.has_owner)
    return replace(record, claim_uid=facts.serving_claim_uid)


def _stored_record(snapshot: SlotSnapshot) -> PowerOnRecord:
    """Return the stored record. Without one, derive it from the power commands that Jobs and claims still show."""
    record = snapshot.power_on_record
    if record is not None:
        return replace(record, since=_now(snapshot)) if record.since and record.since > snapshot.now else record
    if snapshot.settle_until() is not None and snapshot.shutdown_succeeded_since_boot:
        return record_after_shutdown(None, snapshot, lease_renewed_at="")  # The machine may still be shutting down.
    is_shutting_down = any(not job.suspended for job in snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN))
    started = (claim for claim in snapshot.claims if claim.status.power_requested_at)
    if is_shutting_down or any(map(snapshot.claim_needs_shutdown, started)):
        return PowerOnRecord(PowerOnState.BY_OPERATOR, _now(snapshot))
    return PowerOnRecord(PowerOnState.OFF)


# Power commands, and evidence that needs more than a snapshot


def manual_record(snapshot: SlotSnapshot, previous: PowerOnRecord, settings: Settings) -> PowerOnRecord:
    """Return the record for a machine that has just been found to be powered on manually."""
    state = PowerOnState.BY_OWNER if snapshot.is_reclaimable else PowerOnState.BY_USER
    if previous.since is None and not _came_on_after_slot_creation(snapshot):
        return PowerOnRecord(state)
    is_immediate = previous.state is PowerOnState.SHUT_DOWN and may_still_return(snapshot, previous, settings)
    restarts = previous.immediate_restarts + 1 if is_immediate else 0
    return replace(_enter(state, snapshot, previous), immediate_restarts=restarts)


def record_for_startup(snapshot: SlotSnapshot, claim_uid: str, settings: Settings) -> PowerOnRecord:
    """Return the record to store before a startup Job is created."""
    record = current_record(snapshot, settings)
    pending = PendingShutdown.read(snapshot.slot)
    may_be_on = snapshot.is_running or (pending is not None and pending.is_pending)
    may_be_on = may_be_on or (record.is_manual and not snapshot.is_kubelet_stopped)
    if may_be_on and not record.is_off:
        return record  # A power-on command does not change who powered a running machine on.
    # If a machine without an owner is found on, the operator's own earlier boot is hung and needs a power-off.
    may_be_hung = record.state in {PowerOnState.BY_OPERATOR, PowerOnState.LOST} and not snapshot.has_owner
    record = _enter(PowerOnState.BY_OPERATOR, snapshot, record)
    stage = BootStage.STOPPED if record.reclaimed_boot_id else None
    record = replace(record, startup_claim_uid="" if may_be_hung else claim_uid, reclaimed_boot_stage=stage)
    return with_current_boot(replace(record, had_owner=snapshot.is_reclaimable), snapshot)


def record_for_wake(snapshot: SlotSnapshot, settings: Settings) -> PowerOnRecord:
    """Return the record to store before a wake Job is created, so that the next boot counts as the operator's."""
    record = record_for_startup(snapshot, "", settings)
    return with_current_boot(record, snapshot) if record.is_manual else replace(record, claim_uid="")


def record_after_shutdown(stored: PowerOnRecord | None, snapshot: SlotSnapshot, lease_renewed_at: str) -> PowerOnRecord:
    """Return the record to store when a shutdown Job has succeeded."""
    record = stored or PowerOnRecord(PowerOnState.OFF)
    if not (record.previous_boot_id or record.previous_ready_change_at):
        record = with_current_boot(record, snapshot)
    if snapshot.node is not None and snapshot.slot.may_suspend:
        record = with_status_at_suspend(record, snapshot.node)
    return replace(
        record.without_reclaimed_boot(),
        state=PowerOnState.SHUT_DOWN,
        since=_now(snapshot),
        claim_uid="",
        startup_claim_uid="",
        node_lease_renewed_at=lease_renewed_at,
        renewed_late=False,
        had_owner=False,
        overrides=None,
    )


def startup_job(snapshot: SlotSnapshot, record: PowerOnRecord) -> Job | None:
    """Return the unsuspended startup Job of the record's `startup_claim_uid`, or None."""
    jobs = (job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_STARTUP and not job.suspended)
    return next((job for job in jobs if is_requested_by(job, record.startup_claim_uid)), None)


def reboot_deadline(snapshot: SlotSnapshot, settings: Settings) -> datetime | None:
    """Return when a claimed machine's missing heartbeat stops counting as a reboot, or None if that does not matter.

    The claim normally fails at that time, but a freeze or a suspected mass failure postpones the failure.
    """
    claim = snapshot.owning_claim
    if claim is None or not snapshot.heartbeat_lost or not _keeps_manual_power_on(snapshot):
        return None
    lost_at = heartbeat_lost_at(claim)
    return lost_at + boot_window(claim, snapshot.slot, settings) if lost_at else None


def with_boot_during_claim(inputs: RequestInput, record: PowerOnRecord) -> PowerOnRecord:
    """Return the record with the current boot of a machine that the operator powered on for a ready claim.

    A new boot is a reboot while the machine is wanted. If the claim's release is only postponed, it is a manual
    power-on. For a machine with an owner, it is also one if no request or pod would have woken the machine.
    """
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    if record.state is not PowerOnState.BY_OPERATOR:
        return record
    if claim is None or not claim.wants_machine or claim.status.ready_at is None:
        return record
    if _may_owner_have_booted(snapshot) and not (inputs.wakes or inputs.operator.is_needed_after_reboot(inputs)):
        return manual_record(snapshot, record, inputs.settings)
    if not detects_wake(snapshot):
        return record
    is_ending = all(request.source is SCHEDULE and not request.wakes for request in inputs.counted)  # A grace period.
    if is_ending and record.claim_uid == claim.uid and has_come_on(snapshot, record) and not snapshot.is_shed:
        return manual_record(snapshot, record, inputs.settings)
    return with_current_boot(replace(record, claim_uid=claim.uid), snapshot)


def _may_owner_have_booted(snapshot: SlotSnapshot) -> bool:
    """Return whether a machine with an owner has a new boot during its claim, and the record does not show it yet."""
    record, claim = snapshot.power_on_record, snapshot.owning_claim
    if record is None or claim is None or record.claim_uid != claim.uid or not snapshot.is_reclaimable:
        return False
    return has_booted_since(snapshot, record.previous_boot_id)


def _came_on_after_slot_creation(snapshot: SlotSnapshot) -> bool:
    created, node = snapshot.slot.metadata.creation_timestamp, snapshot.node
    times = [node.metadata.creation_timestamp if node else None, snapshot.observation.since]
    return created is not None and any(at is not None and created < at <= snapshot.now for at in times)


def may_still_return(snapshot: SlotSnapshot, record: PowerOnRecord, settings: Settings) -> bool:
    """Return whether a machine that powered on directly after its shutdown could still be booting."""
    boot_time = settings.registration_timeout(snapshot.slot.spec.startup_timeout)
    return record.since is not None and snapshot.now <= record.since + timedelta(seconds=boot_time)


def _enter(state: PowerOnState, snapshot: SlotSnapshot, previous: PowerOnRecord) -> PowerOnRecord:
    return PowerOnRecord(state, _now(snapshot)).with_reclaimed_boot_of(previous)


def _now(snapshot: SlotSnapshot) -> datetime:
    return snapshot.now.replace(microsecond=0)


# What keeps a manual power-on, and what overrides it


def is_power_off_demanded(snapshot: SlotSnapshot) -> bool:
    """Return whether a user's instruction that still applies requires the machine to be off."""
    claim = snapshot.owning_claim
    is_kept_off = snapshot.keep_off and claim and claim.deleting and end_reason(claim) is Reason.KEPT_OFF
    is_released = claim and (is_deleted_by_user(claim) or is_kept_off)
    return bool(is_released) or snapshot.has_kill_switch_on or snapshot.is_forced or snapshot.is_tested_off


def keep_for(snapshot: SlotSnapshot) -> timedelta | None:
    """Return the pool's `manualPowerOn.keepFor`, or None if it is not set."""
    manual_power_on = snapshot.group.spec.manual_power_on if snapshot.group else None
    return manual_power_on.keep_for if manual_power_on else None


def detects_wake(snapshot: SlotSnapshot) -> bool:
    """Return whether the node is Ready, and a manual power-on or wake would keep the machine on."""
    return snapshot.power is PowerState.ON and _keeps_manual_power_on(snapshot)


def _keeps_manual_power_on(snapshot: SlotSnapshot) -> bool:
    return snapshot.is_reclaimable or keep_for(snapshot) is not None
