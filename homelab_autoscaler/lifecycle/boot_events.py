"""Finds the events that a slot's snapshot shows, and applies them to its boot record. See docs/design/boots.md.

Startups, shutdowns and probes store their own events. Nothing here writes.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.sources import CONNECTION, ROLLOUT, WAKE, describe_requester, source_of
from homelab_autoscaler.claim.transitions import is_deleted_by_user
from homelab_autoscaler.lifecycle.jobs.client import runs_power_driver
from homelab_autoscaler.lifecycle.jobs.command import state_reporting_step, uses_wake_on_lan
from homelab_autoscaler.lifecycle.jobs.spec import startup_job_name
from homelab_autoscaler.lifecycle.observation.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.rules import responder, silence
from homelab_autoscaler.lifecycle.rules.requests import RequestInput
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import FAILED_ANSWERS
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot import Boot, events
from homelab_autoscaler.slot.boot.evidence import Evidence, boot_id, evidence_of_return, find_evidence
from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.boot.record import DevicePower, Origin, Outcome, State
from homelab_autoscaler.slot.boot.transitions import next_record
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.power_test import find_active_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_WAKE_CONFIRMATION_FACTOR: Final = 0.75
"""After this fraction of `heartbeat_timeout`, a Lease or a probe shows whether a machine was on at a `wake`."""


class BootObserver:
    """Applies the events to `boot`, each after the one before.

    Args:
        deps: The lifecycle's dependencies.
        snapshot: The slot's snapshot, which may hide an outdated status of the Node.
        node: The Node with the status that it reports.

    Attributes:
        boot: The record after the events.
        has_served_wake: The stored `wake` has had its effect.
        recheck_at: When time alone may cause the next event.
    """

    def __init__(self, deps: Dependencies, snapshot: SlotSnapshot, node: CoreNode | None) -> None:
        self._deps, self._node = deps, node
        self._requests = RequestInput(snapshot, deps.settings, deps.operator)
        self._snapshot = snapshot if node is snapshot.node else replace(snapshot, node=node)
        self._now = self._snapshot.now.replace(microsecond=0)
        self._has_record = Boot.annotation in self._snapshot.slot.metadata.annotations
        self.boot = self._snapshot.boot
        self.has_served_wake = False
        self.recheck_at: datetime | None = None
        for find in (
            self._find_lost_command,
            self._find_unsent_startup,
            self._find_startup_answer,
            self._find_response if self._snapshot.is_running else self._find_silence,
            self._find_failed_boot,
            self._find_outlasted_command,
            self._find_missing_device,
            self._find_check_answer,
            self._find_wake,
            self._find_end_of_holds,
            self._find_reclaim,
            self._find_power_cut,
        ):
            if event := find():
                self.boot = next_record(self.boot, event)

    def _has_come(self, at: datetime | None) -> bool:
        """Return whether the time has come. If it is still ahead, check again then."""
        if at is not None and self._snapshot.now < at:
            self.recheck_at = min(at, self.recheck_at or at)
            return False
        return at is not None

    def _find_lost_command(self) -> events.Event | None:
        """Without a record, a shutdown Job, an earlier shutdown or a deleted slot's taint shows a possible command."""
        if self._has_record:
            return None
        drained_at = drain_taint_time(self._node) if self._node and self._snapshot.is_running else None
        jobs = (job for job in self._snapshot.jobs if job_type(job) == names.JOB_TYPE_SHUTDOWN)
        ended_at = max(filter(None, map(job_ended_at, jobs)), default=None)
        if drained_at and ended_at and ended_at >= drained_at:
            return events.ShutdownEnds(min(ended_at, self._now), Outcome.UNKNOWN)
        was_left_tainted = drained_at and drained_at <= (self._snapshot.slot.metadata.creation_timestamp or self._now)
        is_possible = self.boot.command.may_take_effect or was_left_tainted
        return events.ShutdownEnds(self._now, Outcome.UNKNOWN) if is_possible else None

    def _find_unsent_startup(self) -> events.Event | None:
        """A claim becomes `booting` before its Job is unsuspended, so one that ends while pending has sent nothing."""
        claim, startup = self._snapshot.owning_claim, self.boot.startup
        if claim is None or startup is None or not claim.deleting or claim.phase is not ClaimPhase.PENDING:
            return None
        is_own = startup.job_name == startup_job_name(claim.name, claim.uid)
        has_job = any(job.name == startup.job_name for job in self._snapshot.jobs)
        return events.StartupNotSent(self._now, claim.uid) if is_own and not has_job else None

    def _find_startup_answer(self) -> events.Event | None:
        slot, startup = self._snapshot.slot, self.boot.startup
        if startup is None or not startup.job_name:
            return None
        job = self._deps.cached.jobs.get(startup.job_name, slot.namespace)
        if job is None or not job.succeeded or not runs_power_driver(job):
            return None
        if job_type(job) == names.JOB_TYPE_WAKE and (job.metadata.creation_timestamp or self._now) < startup.at:
            return None  # The previous wake Job has the same name.
        result, answer = self._deps.pods.driver_exit(job), events.Answer.ACCEPTED
        # After a failed pod, the Job's next pod may have found the effect of the first pod's command.
        if result is not None and result.changed_nothing and not job.status.failed:
            answer = events.Answer.ALREADY_ON
        elif result and result.reported_power is PowerAction.ON and not result.changed_nothing:
            is_from_device = state_reporting_step(slot) is not None and not uses_wake_on_lan(slot)
            answer = events.Answer.WAS_OFF if is_from_device else answer
        return events.StartupAnswered(self._now, answer, silence.device_power(self._snapshot, PowerAction.ON))

    def _find_response(self) -> events.Event | None:
        snapshot, boot = self._snapshot, self.boot
        if snapshot.is_foreign_node:
            return None
        evidence = find_evidence(snapshot.slot, self._node, boot)
        if evidence is Evidence.SAME_BOOT:
            evidence = self._find_evidence_in_lease()
        if evidence is not Evidence.SAME_BOOT:
            return self._new_boot(evidence)
        is_outdated = boot.command.is_stopping
        return None if is_outdated else events.Responds(self._now, snapshot.is_reclaimable)

    def _find_evidence_in_lease(self) -> Evidence:
        """A short absence does not change the Node. Only its Lease shows the return, and Leases are not watched."""
        snapshot, command, heartbeats = self._snapshot, self.boot.command, self._deps.heartbeats
        if self._node is None or not (command.may_take_effect and command.node_before and command.at):
            return Evidence.SAME_BOOT
        # A container restarts with its host's boot ID. By the end of the settle time, any other boot has a new ID.
        settled_at = command.at + timedelta(seconds=snapshot.power_off_wait)
        if not (snapshot.slot.may_suspend or (command.last_heartbeat and self._has_come(settled_at))):
            return Evidence.SAME_BOOT
        self._has_come(snapshot.now + timedelta(seconds=heartbeats.poll_seconds))
        if command.last_heartbeat:
            renewed_at = heartbeats.last_renewal(snapshot.node_name)
            is_back = renewed_at is not None and renewed_at.isoformat() != command.last_heartbeat
            return Evidence.NEW_BOOT if is_back else Evidence.SAME_BOOT
        # A kubelet that restarts on resume makes its Node Ready after the pause.
        ready_since = None if command.is_stopping else snapshot.observation.since
        is_back = self._has_confirmed_wake() or heartbeats.renewed_after_pause(snapshot.node_name, ready_since)
        return evidence_of_return(snapshot.slot, self.boot) if is_back else Evidence.SAME_BOOT

    def _has_confirmed_wake(self) -> bool:
        """Return whether the claim's Wake-on-LAN Job has seen the machine leave the network and come back."""
        claim = self._snapshot.live_claim
        if claim is None or not self.boot.command.is_stopping:
            return False
        jobs = (job for job in self._snapshot.jobs if job.succeeded and job.name == claim.status.job_name)
        results = filter(None, map(self._deps.pods.driver_exit, jobs))
        return any(result.reported_power is PowerAction.ON for result in results)

    def _new_boot(self, evidence: Evidence) -> events.NewBoot:
        snapshot = self._snapshot
        waking = [request for request in self._requests.counted if request.wakes]
        requester = next((request.requester for request in waking if request.source is not WAKE), "")
        waker = next((request.requester for request in waking if request.source is WAKE), "")
        event = events.NewBoot(
            self._now,
            boot_id(snapshot.slot, self._node),
            has_owner=snapshot.is_reclaimable,
            requester=abbreviate(requester, MAX_TEXT_LENGTH),
            waker=abbreviate(waker, MAX_TEXT_LENGTH),
            is_for_connection={request.source for request in waking} == {CONNECTION},
            has_no_record=not self._has_record,
            is_shutdown_running=snapshot.has_begun_shutdown_job,
            keeps_command=self._can_command_still_take_effect(evidence),
            boots_to_keep=self._deps.settings.flapping_limit,
        )
        self.has_served_wake = bool(event.waker) and not event.requester
        return event

    def _can_command_still_take_effect(self, evidence: Evidence) -> bool:
        command, startup = self.boot.command, self.boot.startup
        if not command.may_take_effect or command.at is None:
            return False
        # A machine that was only disconnected has kept running since the command.
        is_recent = self._now < command.at + timedelta(seconds=self._deps.settings.take_back_wait)
        if not self._has_record or (evidence is Evidence.LIKELY_RESUME and is_recent):
            return True
        # A device's delayed stop can hit the new boot, unless the device has finished or a startup has cancelled it.
        is_cancelled = command.last_heartbeat or (startup is not None and startup.at >= command.at)
        return not is_cancelled and self._now < (command.delayed_stop_at(self._snapshot.slot, self._node) or self._now)

    def _find_silence(self) -> events.Event:
        snapshot, claim = self._snapshot, self._snapshot.live_claim
        since = snapshot.observation.since if self._node is None or self._node.status_unknown else None
        # A machine that is only disconnected may still be stopping, so its claim must not become ready yet.
        is_awaited = claim is not None and not snapshot.slot.may_suspend
        return events.GoesSilent(
            self._now,
            since=min(since or self._now, self._now),
            was_in_use=snapshot.activity.recently_used,
            last_request=abbreviate(describe_requester(claim), MAX_TEXT_LENGTH) if claim else "",
            is_status_final=(self._node is None or self._node.status_unknown) and not is_awaited,
        )

    def _find_failed_boot(self) -> events.Event | None:
        snapshot, startup = self._snapshot, self.boot.startup
        if startup is None or not startup.claim_uid:
            return None
        # Until the lock is released, the startup can turn out to have sent nothing.
        has_claim_failed = snapshot.has_boot_failed(startup.claim_uid) and read_lock(snapshot.slot) is None
        is_overdue = self.boot.state is State.STARTING and self._has_come(startup.until)
        return events.BootFails(self._now) if has_claim_failed or is_overdue else None

    def _find_outlasted_command(self) -> events.Event | None:
        if self.boot.command != self._snapshot.command:
            return None  # The next reconcile reads the new command.
        outlasted_at = self._snapshot.take_back.outlasted_at(self._node, self._snapshot.now, self._deps.settings)
        return events.CommandExpires(self._now) if self._has_come(outlasted_at) else None

    def _find_missing_device(self) -> events.Event | None:
        slot = self._snapshot.slot
        if slot.metadata.annotations.get(names.ANNOTATION_ABANDON) == slot.uid and self.boot.is_reported_on:
            return events.DeviceReports(self._now, DevicePower.OFF)  # A user has checked the machine.
        needs_answer = self.boot.state is State.SILENT and self.boot.device is not DevicePower.NOT_ASKED
        if needs_answer and not silence.can_ask_device(self._snapshot, self._deps.settings):
            return events.DeviceReports(self._now, DevicePower.NOT_ASKED)
        return None

    def _find_check_answer(self) -> events.Event | None:
        snapshot, record = self._snapshot, self._snapshot.activity
        if self.boot.state is State.NO_KUBELET and not silence.may_respond_without_kubelet(snapshot):
            return events.CheckEnds(self._now, has_answered=False)
        due_at = silence.check_question_at(snapshot, self._deps.settings)
        if due_at is None or record.answered_at is None or not record.heartbeat_lost:
            return None
        is_new = record.answered_at > self.boot.checked_at if self.boot.checked_at else record.answered_at >= due_at
        return events.CheckEnds(record.answered_at, record.answer not in FAILED_ANSWERS) if is_new else None

    def _find_wake(self) -> events.Event | None:
        """A machine that has just gone down still seems to respond, so wait for a later sign of life."""
        snapshot, wake = self._snapshot, self._snapshot.stored_requests.wake
        if wake is None or self.has_served_wake or self.boot.state is not State.UP or snapshot.has_begun_shutdown_job:
            return None
        confirmation = timedelta(seconds=self._deps.settings.heartbeat_timeout * _WAKE_CONFIRMATION_FACTOR)
        if not self._has_come(wake.at + confirmation) or responder.startup_due_at(snapshot):
            return None
        if self._node is not None and not self._deps.heartbeats.is_current(self._node.name):
            self._has_come(snapshot.now + timedelta(seconds=self._deps.heartbeats.poll_seconds))
            return None
        self.has_served_wake = True
        return events.WakeWhileUp(self._now)

    def _find_end_of_holds(self) -> events.Event | None:
        snapshot, boot = self._snapshot, self.boot
        off, claim, began_at = snapshot.keep_off, snapshot.owning_claim, boot.began_at
        if began_at is None:
            return None
        is_later_off = off is not None and off.set_at is not None and off.set_at >= began_at
        released_at = claim.metadata.deletion_timestamp if claim else None
        is_claim_of_this_boot = claim is not None and (released_at >= began_at if released_at else claim.active)
        is_killed = snapshot.has_kill_switch_on and is_claim_of_this_boot
        stored = snapshot.stored_requests
        was_found = boot.origin is Origin.UNKNOWN and boot.kept_since in {None, boot.since}
        if is_later_off or is_killed or snapshot.is_tested_off or (was_found and (stored.adopted or stored.untested)):
            return events.HoldsEnd(self._now, cancels_reclaim=True)
        deleted_at = released_at if claim and is_deleted_by_user(claim) else None
        is_deleted = deleted_at is not None and deleted_at >= max(began_at, boot.kept_since or began_at)
        is_forced = snapshot.is_shedding or snapshot.has_kill_switch_on or force_end(off, boot, snapshot.now)
        is_tested = find_active_test(snapshot.slot, snapshot.now) is not None
        return events.HoldsEnd(self._now) if is_deleted or is_forced or is_tested or self._is_for_rollout() else None

    def _is_for_rollout(self) -> bool:
        """Return whether a rollout's startup has caused this boot, so that no person is expected to log in."""
        claim, boot = self._snapshot.live_claim, self.boot
        if claim is None or not claim.is_starting_up or source_of(claim) is not ROLLOUT:
            return False
        is_from_startup = boot.since is not None and boot.began_at != boot.since
        is_new = boot.since != self._snapshot.boot.since
        return is_new and is_from_startup and not (boot.has_owner or boot.kept_since)

    def _find_reclaim(self) -> events.Event | None:
        reclaim = self._snapshot.reclaim
        if reclaim is None:
            return None
        ended_at = reclaim.metadata.deletion_timestamp
        is_for_this_boot = ended_at is None or ended_at >= (self.boot.since or ended_at)
        return events.Reclaimed(self._now) if is_for_this_boot else None

    def _find_power_cut(self) -> events.Event | None:
        snapshot, claim = self._snapshot, self._snapshot.owning_claim
        if snapshot.is_shed:
            return events.PowerCutChanges(self._now, was_shed=True) if claim is not None and claim.active else None
        is_back = self.boot.state is State.UP and not snapshot.shutdown_progress.in_progress
        return events.PowerCutChanges(self._now, was_shed=False) if is_back else None
