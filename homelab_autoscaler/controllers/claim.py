"""The claim controller: fails or completes claims, removes their finalizer and deletes old ones.

This controller sends no power commands. The slot controller powers a machine off when its claim is deleted or has
finished. The order of the checks matters, because the first one that applies determines how the claim ends.

See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.core import CoreNode, Job
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    Group,
    Node,
    NodeClaim,
    NodeClaimSpec,
    NodeReclaim,
    PowerState,
    Reason,
    SlotCondition,
)
from homelab_autoscaler.claim.attempts import needs_summary, next_attempt, summarize_claim
from homelab_autoscaler.claim.deadlines import boot_window, is_expired, is_past_deadline
from homelab_autoscaler.claim.status import is_condition_true
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.pending_shutdown import patch_slot_metadata
from homelab_autoscaler.lifecycle import pending_shutdown
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, SlotKey
from homelab_autoscaler.lifecycle.node.heartbeat import Heartbeat
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.shutdown.mass_failure import (
    delayed_until,
    detect_mass_failure,
    detect_partial_recovery,
    heartbeat_lost_at,
    last_machine_gone_at,
    pool_claims,
)
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP, INDEX_NODE_NAME
from homelab_autoscaler.phase import can_finalize_claim, describe_deletion
from homelab_autoscaler.runtime import ConflictError, ControllerBuilder, Manager, MergePatch, NotFoundError, Result
from homelab_autoscaler.runtime.controller.predicate import annotations_changed
from homelab_autoscaler.slot.freeze import updated_claim_pause
from homelab_autoscaler.slot.job_identity import is_requested_by
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown, completes_shutdown
from homelab_autoscaler.slot.reclaim_request import is_created_in_return_grace

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request

log = structlog.get_logger(__name__)


class ClaimReconciler:
    """Reconciles NodeClaims."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Reconcile one claim."""
        claim = self._deps.claims.get(request.name, request.namespace)
        if claim is None:
            return Result()
        snapshot = self._deps.snapshots.read(claim.namespace, claim.slot_name)
        now = self._deps.clock.now()
        if snapshot is None:
            requeue_at = self._reconcile_without_slot(claim, now)
        elif claim.spec.unsupported_reason and claim.wants_machine and not (snapshot.reclaim or snapshot.slot.deleting):
            # Leave the claim alone, because the fields that this version cannot read may affect how it ends. The slot
            # reports the problem.
            requeue_at = None
        elif claim.active:
            requeue_at = self._requeue_by_expiry(claim, self._reconcile_active(snapshot, claim), now)
        else:
            requeue_at = self._reconcile_finished(snapshot, claim)
        if requeue_at is None:
            return Result(requeue_after=self._deps.settings.idle_resync)
        return Result(requeue_after=max(0.01, (requeue_at - now).total_seconds()))

    def _reconcile_active(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Run the checks for an active claim in order of precedence. Return when to requeue, or None."""
        failure = self._find_immediate_failure(snapshot, claim)
        if failure is not None:
            self._deps.claim_status.fail(claim, *failure)
            return None
        if claim.deleting:
            return self._reconcile_deleting(snapshot, claim)
        if claim.status.attempt == 0:
            claim = self._assign_attempt(snapshot, claim)
        if _is_finalizer_missing(snapshot, claim):
            return self._restore_finalizer(claim, snapshot.now)
        claim = self._pause_during_freeze(snapshot, claim)
        if is_expired(claim, snapshot.now):
            self._expire(claim)
            return None
        claim = self._deps.claim_status.update_observed_generation(claim)
        if claim.phase is ClaimPhase.READY:
            if is_condition_true(claim, ClaimCondition.NO_DEADLINE):
                claim = self._deps.claim_status.set_conditions(claim, _DEADLINE_NOT_NEEDED)
            return self._check_heartbeat(snapshot, self._deps.claim_status.clear_deadline(claim))
        if not self._enforce_startup_limits(snapshot, claim):
            self._update_no_deadline_condition(claim)
        return claim.spec.deadline_at

    def _update_no_deadline_condition(self, claim: NodeClaim) -> None:
        """Report whether the claim lacks a deadline, in which case a startup that never begins never times out."""
        if claim.spec.deadline_at is None:
            self._deps.claim_status.set_conditions(claim, _NO_DEADLINE)
        elif is_condition_true(claim, ClaimCondition.NO_DEADLINE):
            self._deps.claim_status.set_conditions(claim, _DEADLINE_SET)

    def _requeue_by_expiry(self, claim: NodeClaim, requeue_at: datetime | None, now: datetime) -> datetime | None:
        """Bring the requeue time forward to the claim's expiry if that is earlier."""
        expires_at = claim.spec.expires_at
        if expires_at is None or expires_at <= now or not claim.wants_machine:
            return requeue_at
        return min(expires_at, requeue_at or now + timedelta(seconds=self._deps.settings.idle_resync))

    def _expire(self, claim: NodeClaim) -> None:
        """End an expired claim as if its creator had released it.

        A claim whose startup has not begun is completed instead of deleted. Its outcome then stays visible, and a
        schedule does not mistake it for a claim that a user deleted.
        """
        if claim.committed or claim.phase is not ClaimPhase.PENDING:
            self._deps.claim_factory.expire(claim)
            return
        expires_at = format_time(claim.spec.expires_at) if claim.spec.expires_at else ""
        self._deps.claim_status.transition(
            claim, ClaimPhase.COMPLETED, Reason.EXPIRED, f"wanted until {expires_at}: no boot had begun"
        )

    def _pause_during_freeze(self, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
        """Record a freeze on the claim and move its deadline accordingly, in a single write."""
        pause = updated_claim_pause(claim, snapshot.group, snapshot.freeze, snapshot.now)
        if pause is None:
            return claim
        metadata = {
            "resourceVersion": claim.metadata.resource_version,
            "annotations": {names.ANNOTATION_STOOD_STILL: pause.serialize()},
        }
        body: JsonObject = {"metadata": metadata}
        if pause.deadline is not None and claim.in_boot_window:
            body["spec"] = {"deadlineAt": format_time(pause.deadline)}
        return self._deps.client.patch(NodeClaim, claim.name, claim.namespace, MergePatch(body))

    def _restore_finalizer(self, claim: NodeClaim, now: datetime) -> datetime:
        """Add a removed finalizer back. Without it, deleting the claim would not wait for the shutdown."""
        finalizers = [*claim.metadata.finalizers, names.FINALIZER_MACHINE]
        metadata = {"uid": claim.uid, "resourceVersion": claim.metadata.resource_version, "finalizers": finalizers}
        log.warning("restored the removed finalizer of a claim", claim=claim.name)
        self._deps.client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
        return now

    def _find_immediate_failure(self, snapshot: SlotSnapshot, claim: NodeClaim) -> tuple[Reason, str] | None:
        """Return the reason and message if the claim must fail now, or None.

        The causes are a newer claim, a reclaim, the slot's deletion and, before the startup begins, an invalid slot.
        """
        owning_claim = snapshot.owning_claim
        if owning_claim is not None and owning_claim.uid != claim.uid:
            return Reason.SUPERSEDED, f"claim {owning_claim.name} is newer and owns slot {claim.slot_name}"
        if snapshot.reclaim is not None and not snapshot.is_returning:
            reclaim_reason = snapshot.reclaim.spec.reason or "no reason given"
            return Reason.EMERGENCY_RECLAIM, f"the machine went back to its owner: {reclaim_reason}"
        if snapshot.slot.deleting and not claim.deleting:
            return Reason.SLOT_DELETED, f"slot {claim.slot_name} is being deleted"
        if claim.phase is ClaimPhase.PENDING and not claim.committed:
            node_slots = self._deps.slots.by_index(INDEX_NODE_NAME, snapshot.slot.spec.kubernetes_node_name)
            config_error = conditions.find_config_error(snapshot, node_slots, self._deps.options.policy)
            if config_error is not None and config_error.type == SlotCondition.INVALID_SLOT:
                return Reason.INVALID_SLOT, config_error.message
        return None

    def _assign_attempt(self, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
        """Set the attempt number. Summarize finished claims first, because it continues their failure streak."""
        slot = snapshot.slot
        for finished in sorted(
            _claims_to_summarize(snapshot), key=lambda entry: entry.status.finished_at or snapshot.now
        ):
            slot = self._record_summary(slot, finished)
        last_claim = slot.status.last_claim
        return self._deps.claim_status.set_attempt(
            claim, next_attempt(last_claim, claim.spec.call, snapshot.now, self._deps.settings)
        )

    def _enforce_startup_limits(self, snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
        """Fail the claim if it exceeded the attempt limit or its deadline. Return True if it was failed."""
        if claim.phase is ClaimPhase.PENDING and claim.status.attempt > self._deps.settings.max_attempts:
            message = f"{self._deps.settings.max_attempts} boots failed in a row: slot {claim.slot_name} rests"
            self._deps.claim_status.fail(claim, Reason.ATTEMPT_LIMIT_EXCEEDED, message)
            return True
        if is_past_deadline(claim, snapshot.now):
            requested_at = claim.spec.requested_at or claim.metadata.creation_timestamp or snapshot.now
            denial_message = self._deps.denials.summary(SlotKey(*snapshot.key))
            message = f"not ready {format_duration(snapshot.now - requested_at)} after it was requested"
            lock_message = self._describe_delaying_lock(snapshot, claim)
            if lock_message:
                self._deps.claim_status.fail(claim, Reason.SLOT_LOCKED, f"{message}: {lock_message}")
                return True
            message = f"{message}: {denial_message}" if denial_message else message
            if is_condition_true(claim, ClaimCondition.JOB_LOST):
                message += f"; Job {claim.status.job_name} was lost before anybody saw how it ended"
            deletion_message = describe_deletion(snapshot.node) if snapshot.node is not None else None
            message += f": {deletion_message}" if deletion_message else ""
            self._deps.claim_status.fail(claim, Reason.DEADLINE_EXCEEDED, message)
            return True
        return False

    def _describe_delaying_lock(self, snapshot: SlotSnapshot, claim: NodeClaim) -> str:
        """Describe the lock that made the startup miss its deadline, or return "" if no lock is to blame.

        A lock that was released early enough to leave time for a full startup is not to blame.
        """
        blocking_lock = self._deps.locks.conflict(snapshot.slot)
        if claim.phase is ClaimPhase.PENDING and not claim.committed and blocking_lock is not None:
            return str(blocking_lock)
        locked, deadline = claim.condition(ClaimCondition.LOCKED), claim.spec.deadline_at
        if locked is None or locked.last_transition_time is None or deadline is None or locked.status == "True":
            return locked.message if locked is not None and locked.status == "True" else ""
        startup_seconds = self._deps.settings.boot_budget - self._deps.settings.deadline_slack
        return "" if deadline - locked.last_transition_time >= timedelta(seconds=startup_seconds) else locked.message

    def _check_heartbeat(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Fail a ready claim as MachineGone once its heartbeat has been missing for one boot window.

        The timer is the transition time of the MachineObservedOff condition, so it survives restarts. A kubelet that
        reports NotReady is still running and never counts as gone. While it is unknown whether the kubelet is running,
        the timer neither starts nor resets, and the claim does not fail.
        """
        claim = self._update_kubelet_alive_condition(snapshot, claim)
        if snapshot.power is PowerState.ON and heartbeat_lost_at(claim) is None:
            return None
        claim = self._update_observed_off_condition(snapshot, claim)
        next_poll = snapshot.now + timedelta(seconds=self._deps.settings.monitor_poll)
        lost_at = heartbeat_lost_at(claim)
        if lost_at is None:
            return None if snapshot.power is PowerState.ON else next_poll
        grace_end = snapshot.timeout_start(lost_at) + boot_window(claim, snapshot.slot, self._deps.settings)
        if snapshot.now < grace_end:
            return min(grace_end, next_poll)
        if snapshot.heartbeat_lost is None:
            return next_poll
        delay_end = self._mass_failure_delay(snapshot, claim)
        if delay_end is not None:
            return min(delay_end, next_poll)
        message = f"the machine was silent for {format_duration(snapshot.now - lost_at)}: it is off, hung or cut off"
        self._deps.claim_status.fail(claim, Reason.MACHINE_GONE, message)
        return None

    def _update_observed_off_condition(self, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
        """Update MachineObservedOff, whose transition time records when the heartbeat was lost."""
        is_lost, lost_at = snapshot.heartbeat_lost, heartbeat_lost_at(claim)
        condition_type = ClaimCondition.MACHINE_OBSERVED_OFF
        if is_lost is True and lost_at is None:
            return self._deps.claim_status.set_conditions(
                claim, new_condition(condition_type, True, "MachineSilent", wording.describe_power(snapshot))
            )
        if is_lost is False and lost_at is not None:
            return self._deps.claim_status.set_conditions(
                claim, new_condition(condition_type, False, "KubeletSpeaks", wording.describe_power(snapshot))
            )
        return claim

    def _update_kubelet_alive_condition(self, snapshot: SlotSnapshot, claim: NodeClaim) -> NodeClaim:
        """Update KubeletAlive, which reports a running kubelet on a node that is not Ready."""
        alive = snapshot.decision_input().kubelet_alive
        existing = claim.condition(ClaimCondition.KUBELET_ALIVE)
        if not alive and not is_condition_true(claim, ClaimCondition.KUBELET_ALIVE):
            return claim
        message = wording.stable_message(wording.describe_power(snapshot), existing.message if existing else "")
        return self._deps.claim_status.set_conditions(
            claim,
            new_condition(
                ClaimCondition.KUBELET_ALIVE,
                alive,
                wording.POWER_REASONS[wording.power_from_snapshot(snapshot)],
                message,
            ),
        )

    def _mass_failure_delay(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Return the time until which a suspected mass failure delays failing this claim, or None."""
        slots = self._deps.slots.by_index(INDEX_GROUP, f"{snapshot.slot.namespace}/{snapshot.slot.group}")
        pool = pool_claims(slots, self._deps.claims)
        waiting = sorted(entry.uid for entry in pool if entry.phase is ClaimPhase.READY and heartbeat_lost_at(entry))
        position = waiting.index(claim.uid) if claim.uid in waiting else 0
        suspected = detect_mass_failure(pool, self._deps.settings) or detect_partial_recovery(pool, self._deps.settings)
        if suspected is not None:
            # Start the claim's own grace period after the pool's delay. Both last one boot window, so running them
            # concurrently would add almost no delay.
            suspected = replace(
                suspected, until=suspected.until + boot_window(claim, snapshot.slot, self._deps.settings)
            )
        return delayed_until(
            suspected, position, snapshot.now, self._deps.settings, previous_at=last_machine_gone_at(pool)
        )

    def _reconcile_deleting(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Complete a deleted claim once its machine is confirmed off, abandoned, or cannot be shut down."""
        if self._is_abandoned(snapshot, claim):
            self._complete(claim, Reason.ABANDONED, "given up by hand: the machine may still be on")
            return None
        has_running_job = any(is_requested_by(job, claim.uid) for job in snapshot.unfinished_jobs())
        if not has_running_job and can_finalize_claim(snapshot.decision_input()):
            self._complete(claim, end_reason(claim), "")
            return None
        if not has_running_job and self._is_shutdown_unprovable(snapshot, claim):
            warning = wording.describe_unconfirmed_shutdown(snapshot.shutdown_record)
            self._report_power_unknown(snapshot, warning)
            self._complete(claim, end_reason(claim), warning, power_unknown=True)
            return None
        self._update_kubelet_alive_condition(snapshot, claim)
        return snapshot.now + timedelta(seconds=self._deps.settings.finalizer_poll)

    def _complete(self, claim: NodeClaim, reason: Reason, warning: str, *, power_unknown: bool = False) -> None:
        """Complete the claim. `warning` explains why the machine may still be on, or is "" if it is off."""
        condition_reason = (
            "ConfirmedOff" if not warning else (reason if reason is Reason.ABANDONED else "ShutdownUnproven")
        )
        changes = [
            new_condition(ClaimCondition.MACHINE_OBSERVED_OFF, None if warning else True, condition_reason, warning)
        ]
        if power_unknown:
            changes.append(new_condition(ClaimCondition.POWER_UNKNOWN, True, "ShutdownUnproven", warning))
        self._deps.claim_status.transition(claim, ClaimPhase.COMPLETED, reason, warning, conditions=changes)

    def _is_abandoned(self, snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
        abandoned_uids = (
            claim.metadata.annotations.get(names.ANNOTATION_ABANDON),
            snapshot.slot.metadata.annotations.get(names.ANNOTATION_ABANDON),
        )
        return claim.uid in abandoned_uids or snapshot.slot.uid in abandoned_uids

    def _is_shutdown_unprovable(self, snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
        """Return whether to give up on a pending shutdown: no heartbeat, and no shutdown attempts left.

        One attempt is enough if the machine never came up and the shutdown Job could not reach it.
        """
        if (
            snapshot.power is PowerState.ON
            or snapshot.heartbeat not in {Heartbeat.STOPPED, Heartbeat.NOT_FOUND}
            or not snapshot.claim_needs_shutdown(claim)
        ):
            return False
        if snapshot.never_booted_and_unreachable(claim):
            return True
        out_of_attempts = claim.status.shutdown_attempts >= self._deps.settings.max_attempts
        last_shutdown_end = snapshot.shutdown_ended_at()
        has_settled = last_shutdown_end is None or snapshot.now >= last_shutdown_end + timedelta(
            seconds=self._deps.settings.off_settle
        )
        return out_of_attempts and has_settled

    def _reconcile_finished(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        if claim in _claims_to_summarize(snapshot):
            self._record_summary(snapshot.slot, claim)
        if claim.committed:
            return self._finalize(snapshot, claim)
        return None if claim.deleting else self._delete_after_ttl(snapshot, claim)

    def _record_summary(self, slot: Node, claim: NodeClaim) -> Node:
        """Store the claim's summary in the slot's `status.lastClaim` and return the updated slot."""
        summary = summarize_claim(
            claim, slot.status.last_claim, recently_returned=is_created_in_return_grace(claim, slot)
        )
        if slot.status.last_claim == summary:
            return slot
        log.info("recorded finished claim in slot status", slot=slot.name, claim=claim.name, reason=claim.status.reason)
        return self._deps.client.patch_status(
            slot, {"lastClaim": summary.to_replacement_patch()}, resource_version=slot.metadata.resource_version
        )

    def _finalize(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Remove a finished claim's finalizer once the claim is no longer responsible for the machine."""
        requeue_at = snapshot.now + timedelta(seconds=self._deps.settings.finalizer_poll)
        if any(is_requested_by(job, claim.uid) for job in snapshot.unfinished_jobs()):
            return requeue_at
        if claim.phase is ClaimPhase.COMPLETED or self._is_abandoned(snapshot, claim):
            return self._clean_up_and_remove_finalizer(snapshot, claim)
        owning_claim = snapshot.owning_claim
        if owning_claim is not None and owning_claim.active:
            return self._hand_over(snapshot, claim, owning_claim)
        # If a reclaimed slot is being deleted, the operator will never power its machine off, however the claim ended.
        stays_with_owner = snapshot.reclaim is not None and snapshot.slot.deleting
        if stays_with_owner or claim.status.reason is Reason.EMERGENCY_RECLAIM:
            return self._finalize_after_reclaim(snapshot, claim)
        confirmed_off = (
            owning_claim is not None and owning_claim.uid == claim.uid and can_finalize_claim(snapshot.decision_input())
        )
        if not confirmed_off and not self._is_shutdown_unprovable(snapshot, claim):
            return requeue_at
        if not confirmed_off:
            self._report_power_unknown(snapshot, wording.describe_unconfirmed_shutdown(snapshot.shutdown_record))
        return self._clean_up_and_remove_finalizer(snapshot, claim, delete_node=confirmed_off)

    def _hand_over(self, snapshot: SlotSnapshot, claim: NodeClaim, owning_claim: NodeClaim) -> datetime | None:
        """Pass the pending shutdown to the slot's active claim, once that claim is committed."""
        if not owning_claim.committed:
            return snapshot.now + timedelta(seconds=self._deps.settings.finalizer_poll)
        if snapshot.claim_needs_shutdown(claim) and not owning_claim.status.inherited_debt:
            self._deps.claim_status.inherit_pending_shutdown(owning_claim)
        return self._clean_up_and_remove_finalizer(snapshot, claim, delete_node=False)

    def _finalize_after_reclaim(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Remove the finalizer after the reclaim ends, and report PowerUnknown if a shutdown is unproven.

        If the slot is being deleted, the owner keeps the machine permanently and there is nothing to wait for.
        """
        if snapshot.is_reclaimed and not snapshot.slot.deleting:
            return snapshot.now + timedelta(seconds=self._deps.settings.finalizer_poll)
        if snapshot.power is PowerState.OFF and snapshot.claim_needs_shutdown(claim):
            self._report_power_unknown(snapshot, "the owner had the machine, and nobody saw it going off")
        return self._clean_up_and_remove_finalizer(snapshot, claim, delete_node=False)

    def _report_power_unknown(self, snapshot: SlotSnapshot, detail: str) -> None:
        self._deps.slot_conditions.set(
            snapshot.slot, new_condition(SlotCondition.POWER_UNKNOWN, True, "ShutdownUnproven", f"{detail}; look at it")
        )

    def _clean_up_and_remove_finalizer(
        self, snapshot: SlotSnapshot, claim: NodeClaim, *, delete_node: bool = True
    ) -> datetime | None:
        """Delete the Kubernetes node if allowed, close the slot's pending shutdown and remove the finalizer.

        The finalizer is removed last, so that the claim still exists to repeat the cleanup after a crash.

        Returns:
            When to requeue if the node cannot be deleted yet, or None once the finalizer is removed.
        """
        if (
            delete_node
            and not snapshot.dry_run
            and snapshot.is_proven_off
            and can_finalize_claim(snapshot.decision_input())
        ):
            off_at = claim.status.finished_at if claim.phase is ClaimPhase.COMPLETED else snapshot.shutdown_ended_at()
            requeue_at = self._deps.node_deleter.step(snapshot, off_at)
            if requeue_at is not None:
                return requeue_at
        record = PendingShutdown.read(snapshot.slot)
        if record is not None and record.claim_uid == claim.uid and record.is_pending:
            # The Job monitor may not have recorded the shutdown yet. Both write the same value, so the order does not
            # matter.
            completed_at = max(
                filter(None, (job_ended_at(job) for job in snapshot.jobs if completes_shutdown(job, claim))),
                default=None,
            )
            annotation_patch = (
                pending_shutdown.completed_annotation(snapshot.slot, completed_at)
                if completed_at
                else pending_shutdown.removed_annotation(snapshot.slot)
            )
            patch_slot_metadata(self._deps.client, snapshot.slot, {"annotations": annotation_patch})
        finalizers = [entry for entry in claim.metadata.finalizers if entry != names.FINALIZER_MACHINE]
        metadata = {
            "uid": claim.uid,
            "resourceVersion": claim.metadata.resource_version,
            "finalizers": finalizers or None,
        }
        try:
            self._deps.client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
        except NotFoundError:
            return None
        return None

    def _delete_after_ttl(self, snapshot: SlotSnapshot, claim: NodeClaim) -> datetime | None:
        """Delete a finished claim after its TTL, unless one of its Jobs is still running."""
        finished_at = claim.status.finished_at or claim.metadata.creation_timestamp or snapshot.now
        ttl = max(self._ttl_seconds(claim), self._deps.settings.collect_min)
        delete_at = finished_at + timedelta(seconds=ttl)
        if snapshot.now < delete_at:
            return delete_at
        if any(is_requested_by(job, claim.uid) for job in snapshot.unfinished_jobs()):
            return snapshot.now + timedelta(seconds=self._deps.settings.finalizer_poll)
        self._delete(claim)
        return None

    def _ttl_seconds(self, claim: NodeClaim) -> float:
        """Return the claim's TTL. The `claim_ttl` setting replaces the CRD's default value."""
        ttl = claim.spec.ttl_seconds_after_finished
        return self._deps.settings.claim_ttl if ttl == _DEFAULT_TTL else float(ttl)

    def _delete(self, claim: NodeClaim) -> None:
        try:
            self._deps.client.delete(NodeClaim, claim.name, claim.namespace, uid=claim.uid)
        except (NotFoundError, ConflictError):
            return

    def _reconcile_without_slot(self, claim: NodeClaim, now: datetime) -> datetime | None:
        """Handle a claim whose slot is missing. A committed claim keeps its finalizer until it is abandoned."""
        if self._slot_exists_uncached(claim):
            return now + timedelta(seconds=self._deps.settings.drain_pass)
        if claim.active:
            message = (
                f'spec.slotRef.name: "{claim.slot_name}" is no slot in namespace "{claim.namespace}": '
                "create the slot first, or name another one"
            )
            slot_never_existed = claim.in_boot_window and all(
                reference.kind != "Node" for reference in claim.metadata.owner_references
            )
            self._deps.claim_status.fail(
                claim, Reason.INVALID_SLOT if slot_never_existed else Reason.SLOT_DELETED, message
            )
            return None
        if claim.committed:
            if claim.metadata.annotations.get(names.ANNOTATION_ABANDON) == claim.uid:
                finalizers = [entry for entry in claim.metadata.finalizers if entry != names.FINALIZER_MACHINE]
                metadata = {"resourceVersion": claim.metadata.resource_version, "finalizers": finalizers or None}
                self._deps.client.patch(NodeClaim, claim.name, claim.namespace, MergePatch({"metadata": metadata}))
                return None
            self._deps.claim_status.set_conditions(
                claim,
                new_condition(
                    ClaimCondition.NEEDS_HUMAN,
                    True,
                    "SlotMissing",
                    f"slot {claim.slot_name} is gone, so nobody can switch its machine off: do it by hand, then "
                    f"annotate this claim with {names.ANNOTATION_ABANDON}={claim.uid}",
                ),
            )
            return None
        finished_at = claim.status.finished_at or now
        delete_at = finished_at + timedelta(seconds=max(self._ttl_seconds(claim), self._deps.settings.collect_min))
        if now < delete_at:
            return delete_at
        if not claim.deleting:
            self._delete(claim)
        return None

    def _slot_exists_uncached(self, claim: NodeClaim) -> bool:
        try:
            self._deps.client.get(Node, claim.slot_name, claim.namespace)
        except NotFoundError:
            return False
        return True


_NO_DEADLINE: Final = new_condition(
    ClaimCondition.NO_DEADLINE,
    True,
    "NoDeadline",
    "spec.deadlineAt is not set: a boot that never starts holds its slot until the claim is deleted",
)
_DEADLINE_SET: Final = new_condition(ClaimCondition.NO_DEADLINE, False, "DeadlineSet", "spec.deadlineAt is set")
_DEADLINE_NOT_NEEDED: Final = new_condition(
    ClaimCondition.NO_DEADLINE, False, "BootOver", "the machine is ready: no boot is limited"
)
_DEFAULT_TTL: Final = NodeClaimSpec.model_fields["ttl_seconds_after_finished"].default


def _is_finalizer_missing(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the claim was committed but no longer has the machine finalizer."""
    if claim.committed:
        return False
    record = PendingShutdown.read(snapshot.slot)
    has_started = claim.status.started_at is not None or claim.phase is ClaimPhase.READY
    return has_started or (
        record is not None and record.claim_uid == claim.uid and record.is_pending and claim.status.job_name != ""
    )


def _claims_to_summarize(snapshot: SlotSnapshot) -> list[NodeClaim]:
    """Return the finished claims that are newer than the slot's `status.lastClaim`.

    The list is empty while an active claim already has its attempt number.
    """
    if any(claim.active and claim.status.attempt for claim in snapshot.claims):
        return []
    return [claim for claim in snapshot.claims if needs_summary(claim, snapshot.slot.status.last_claim)]


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the claim controller."""

    def denial_key(request: Request) -> SlotKey:
        claim = deps.claims.get(request.name, request.namespace)
        return GLOBAL_KEY if claim is None else SlotKey(claim.namespace, claim.slot_name)

    mappers, namespace = deps.mappers, deps.options.namespace
    (
        ControllerBuilder(manager, "claim")
        .for_(NodeClaim, namespace=namespace)
        .watches(Node, mappers.claims_of_slot, namespace=namespace, quick=True)
        .watches(CoreNode, mappers.claims_of_node, quick=True)
        .watches(Job, mappers.claims_of_job, namespace=namespace, quick=True)
        .watches(NodeReclaim, mappers.claims_of_reclaim, namespace=namespace, quick=True)
        .watches(Group, mappers.claims_of_group, predicate=annotations_changed, namespace=namespace)
        .with_options(workers=deps.options.workers)
        .complete(deps.with_denial_reporting(ClaimReconciler(deps), "claim", denial_key))
    )
