"""Write the status of NodeClaims and publish their events. No other module writes that status.

Every write is a merge patch that requires the resourceVersion on which the decision was based. If the claim has changed
since, the write fails with a conflict and the caller reconciles again.

An illegal transition never reaches the API server. A transition's event is published only after its write succeeds. A
crash in between loses the event, so conditions are the durable record.

`publish_condition_warnings` is also used for slots. Its warnings are published before the write.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, Literal

from homelab_api.conditions import merge_conditions, new_condition, sanitize_message, without_conditions
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, NodeClaim, Reason, RequestStatus, SlotCondition
from homelab_autoscaler.claim.deadlines import boot_window
from homelab_autoscaler.claim.sources import source_of
from homelab_autoscaler.claim.transitions import check_transition
from homelab_autoscaler.claim.wording import describe_reason, is_failure
from homelab_autoscaler.runtime import DEDUPE_BY_REASON, patch_metadata, reread

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from datetime import datetime

    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import Node, NodeClaimStatus
    from homelab_api.v2alpha1.energy import ClaimEnergy
    from homelab_api.v2alpha1.nodeclaim import StrayPod
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder
    from homelab_autoscaler.settings import Settings


class ClaimStatusWriter:
    """Writes the phase, conditions and counters of claims.

    Args:
        energy_used: Returns the energy used for a claim up to a given time. It is stored when the claim finishes.
    """

    def __init__(
        self,
        client: Client,
        recorder: EventRecorder,
        clock: Clock,
        energy_used: Callable[[NodeClaim, datetime], ClaimEnergy | None],
    ) -> None:
        self._energy_used = energy_used
        self._client = client
        self._events = recorder
        self._clock = clock

    def set_attempt(self, claim: NodeClaim, attempt: int, requests: Sequence[RequestStatus] = ()) -> NodeClaim:
        """Set the claim's attempt number and its first requests, unless it already has a number."""
        if claim.status.attempt:
            return claim
        # Helm and Flux take an object without a Ready condition as ready, so the first write includes it.
        not_ready = new_condition(ClaimCondition.READY, False, "Progressing", "The machine is not ready yet.")
        fields = {"attempt": attempt, "requests": [entry.to_json() for entry in requests]}
        updated = self._write(claim, fields, [not_ready] if claim.phase is ClaimPhase.PENDING else [])
        publish_created_event(self._events, updated)
        return updated

    def transition(
        self,
        claim: NodeClaim,
        to: ClaimPhase,
        reason: Reason,
        message: str = "",
        *,
        conditions: Iterable[Condition] = (),
        **fields: str | int | bool | None,
    ) -> NodeClaim:
        """Move the claim to a phase. Do nothing if it already has that phase and reason.

        Args:
            claim: The claim as read. The write requires its resourceVersion.
            to: The new phase.
            reason: A reason that is legal for this transition.
            message: A message for users.
            conditions: Additional conditions to set in the same patch.
            **fields: Additional status fields to set in the same patch, by their JSON names.

        Raises:
            IllegalTransitionError: The transition is not allowed. Nothing is written.
            ConflictError: The claim has changed since it was read. Nothing is written.
        """
        if claim.status.phase is to and claim.status.reason is reason:
            return claim
        check_transition(claim.name, claim.phase, to, reason)
        now = self._clock.now()
        status: JsonObject = {"phase": to.value, "reason": reason.value, "message": sanitize_message(message), **fields}
        if to is ClaimPhase.BOOTING:
            # Replace an earlier value, from a wait for a machine that was running. The startup's timers begin now.
            status["startedAt"] = format_time(now)
        if to is ClaimPhase.READY:
            status["readyAt"] = format_time(now)
        if to.terminal:
            status["finishedAt"] = format_time(now)
            if (energy := self._energy_used(claim, now)) is not None:
                status["energy"] = energy.to_json()
        ready = new_condition(ClaimCondition.READY, to is ClaimPhase.READY, reason, message)
        cleared = cleared_wait_conditions(claim) if not to.terminal else []
        # `clear_deadline` changes the spec, which increments the generation. Count that in observedGeneration now.
        spec_writes = int(to is ClaimPhase.READY and claim.spec.deadline_at is not None)
        updated = self._write(claim, status, [ready, *cleared, *conditions], spec_writes=spec_writes)
        publish_transition_event(self._events, updated)
        return self.clear_deadline(updated) if to is ClaimPhase.READY else updated

    def fail(self, claim: NodeClaim, reason: Reason, message: str) -> NodeClaim:
        """Move the claim to the failed phase."""
        return self.transition(claim, ClaimPhase.FAILED, reason, message)

    def clear_deadline(self, claim: NodeClaim) -> NodeClaim:
        """Remove the claim's deadline, if it has one.

        This is the second write of the transition to ready. The claim controller repeats it after a crash.
        """
        return claim if claim.spec.deadline_at is None else self._set_deadline(claim, None)

    def _set_deadline(self, claim: NodeClaim, deadline: datetime | None) -> NodeClaim:
        """Write `spec.deadlineAt`, rounded down to a second. None removes it."""
        spec = {"deadlineAt": format_time(deadline.replace(microsecond=0)) if deadline else None}
        return patch_metadata(self._client, claim, {}, spec=spec)

    def extend_deadline(self, claim: NodeClaim, slot: Node, settings: Settings) -> None:
        """Keep the deadline about one boot window in the future while the startup waits for another boot.

        The deadline may fall short by `deadline_slack`, and a new one is `idle_resync` later than necessary. With these
        margins, a write is needed only every few minutes.

        Raises:
            ConflictError: The claim has changed since it was read.
        """
        now = self._clock.now()
        window = boot_window(claim, slot, settings)
        deadline = claim.spec.deadline_at
        if deadline is None or deadline >= now + window - timedelta(seconds=settings.deadline_slack):
            return
        self._set_deadline(claim, now + window + timedelta(seconds=settings.idle_resync))

    def set_conditions(self, claim: NodeClaim, *changes: Condition) -> NodeClaim:
        """Merge conditions into the status. Nothing is written if they are unchanged."""
        publish_condition_warnings(self._events, claim, changes)
        return self._write(claim, fields={}, changes=changes)

    def replace_times(self, claim: NodeClaim, corrected: NodeClaimStatus) -> None:
        """Write a copy of the claim's status that differs only in its times. Nothing is written if it is equal."""
        self._write(claim, {} if corrected == claim.status else corrected.to_json())

    def set_requests(self, claim: NodeClaim, requests: Sequence[RequestStatus]) -> NodeClaim:
        """Set `status.requests`. Nothing is written if they are unchanged."""
        is_changed = list(requests) != claim.status.requests
        return self._write(claim, {"requests": [entry.to_json() for entry in requests]} if is_changed else {})

    def set_idle(
        self,
        claim: NodeClaim,
        condition: Condition | None,
        since: datetime | None = None,
        stray_pod: StrayPod | None = None,
        *,
        used_by_pods: bool = False,
    ) -> None:
        """Set the Idle condition and `status.strayPod`. None removes them.

        If the condition is True, its transition time becomes `since`, even if it was True before.
        """
        conditions, stored = claim.status.conditions, claim.condition(ClaimCondition.IDLE)
        at = since if since and condition and condition.status == "True" else None
        if condition is None or (at and stored and stored.last_transition_time != at):
            conditions = without_conditions(conditions, ClaimCondition.IDLE)
        conditions = merge_conditions(conditions, [condition] if condition else [], at or self._clock.now())
        if (conditions, stray_pod) != (claim.status.conditions, claim.status.stray_pod):
            entries = [entry.to_json() for entry in conditions]
            fields: JsonObject = {"conditions": entries, "strayPod": stray_pod and stray_pod.to_json()}
            self._write(claim, fields | ({"usedByPods": True} if used_by_pods else {}))

    def set_machine_committed(
        self, claim: NodeClaim, message: str, *, power_requested: bool, at: datetime | None = None
    ) -> NodeClaim:
        """Record that the machine may be on for this claim: set MachineCommitted, and `startedAt` if it is missing.

        This writes only the status. It does not add the finalizer that makes `claim.committed` true.

        Args:
            claim: The claim as read.
            message: The message of the condition.
            power_requested: True if a startup Job was unsuspended, and False if the machine was already on.
                `powerRequestedAt` records only the first request.
            at: When the Job was unsuspended, if that is recorded late, for example after a crash. None means now. A
                time before the claim's `startedAt` is recorded as `startedAt`.
        """
        now = format_time(self._clock.now())
        fields: JsonObject = {} if claim.status.started_at else {"startedAt": now}
        if power_requested and claim.status.power_requested_at is None:
            fields["powerRequestedAt"] = format_time(max(at, claim.status.started_at or at)) if at else now
        return self._write(
            claim, fields, [new_condition(ClaimCondition.MACHINE_COMMITTED, True, "PowerRequested", message)]
        )

    def reset_startup(self, claim: NodeClaim, message: str) -> None:
        """Record that the startup Job was removed before it ran, so that the startup can be retried.

        The claim stays in the booting phase, because phases never go backwards. `awaits_startup_retry` recognizes this
        state. A claim that is no longer booting is left unchanged.

        Raises:
            ConflictError: The claim has just changed. The caller must not go on as if the claim had been reset.
        """
        current = reread(self._client, claim)
        if current is not None and current.phase is ClaimPhase.BOOTING:
            not_committed = new_condition(ClaimCondition.MACHINE_COMMITTED, False, "PowerNotRequested", message)
            has_condition = current.condition(ClaimCondition.MACHINE_COMMITTED) is not None
            fields_to_remove: JsonObject = dict.fromkeys(("jobName", "startedAt", "powerRequestedAt"))
            self._write(current, fields_to_remove, [not_committed] if has_condition else [])

    def record_startup_retry(self, claim: NodeClaim, job_name: str, node_name: str) -> NodeClaim:
        """Record the Job of a retried startup."""
        now = format_time(self._clock.now())
        return self._write(claim, {"jobName": job_name, "nodeName": node_name, "startedAt": now})

    def record_shutdown_attempt(self, claim: NodeClaim, attempt: int, job_name: str) -> NodeClaim:
        """Record a shutdown attempt and its Job name in one write. Call this before creating the Job.

        The same write clears the conditions that reported why the shutdown was blocked.
        """
        cleared = [
            new_condition(condition_type, False, "ShutdownResumed", f"Job {job_name} will power off the machine")
            for condition_type in (ClaimCondition.NEEDS_HUMAN, ClaimCondition.PROTECTED)
            if is_condition_true(claim, condition_type)
        ]
        cleared += cleared_wait_conditions(claim)
        return self._write(
            claim,
            {
                "shutdownAttempts": attempt,
                "lastShutdownAttemptAt": format_time(self._clock.now()),
                "shutdownJobName": job_name,
            },
            cleared,
        )

    def revert_shutdown_attempt(self, claim: NodeClaim, job_name: str) -> None:
        """Undo a recorded shutdown attempt whose Job was inhibited, or was deleted while it was suspended."""
        current = reread(self._client, claim)
        if current is None or current.status.shutdown_job_name != job_name:
            return
        attempts = max(0, current.status.shutdown_attempts - 1)
        fields: JsonObject = {"shutdownAttempts": attempts, "shutdownJobName": None}
        if attempts == 0:
            fields["lastShutdownAttemptAt"] = None
        self._write(current, fields)

    def update_observed_generation(self, claim: NodeClaim) -> NodeClaim:
        """Update `observedGeneration` if the spec has changed."""
        observed, current = claim.status.observed_generation, claim.metadata.generation
        if observed is None or current is None or observed >= current:
            return claim
        return self._write(claim, {"observedGeneration": current})

    def _write(
        self, claim: NodeClaim, fields: JsonObject, changes: Iterable[Condition] = (), *, spec_writes: int = 0
    ) -> NodeClaim:
        """Patch the status, unless there is nothing to write.

        Args:
            claim: The claim as read.
            fields: Status fields by their JSON names.
            changes: Conditions to merge.
            spec_writes: The number of spec changes that the caller makes next. They count as already observed.
        """
        merged = merge_conditions(claim.status.conditions, changes, self._clock.now())
        status = dict(fields)
        if merged != claim.status.conditions:
            status["conditions"] = [entry.to_json() for entry in merged]
        if not status:
            return claim
        generation = claim.metadata.generation
        if generation is not None and claim.status.observed_generation != generation + spec_writes:
            status["observedGeneration"] = generation + spec_writes
        return self._client.patch_status(claim, status, resource_version=claim.metadata.resource_version)


def cleared_wait_conditions(claim: NodeClaim) -> list[Condition]:
    """Return the changes that set the conditions that report a delay of the claim to False, if they are True now."""
    waits = map(claim.condition, (ClaimCondition.LOCKED, ClaimCondition.WAITING, ClaimCondition.STARTUP_PAUSED))
    return [
        new_condition(wait.type, False, "WaitEnded", f"the claim was delayed: {wait.message}")
        for wait in waits
        if wait and wait.status == "True"
    ]


def is_condition_true(claim: NodeClaim, condition_type: ClaimCondition) -> bool:
    """Return whether the claim has the condition with status True."""
    current = claim.condition(condition_type)
    return current is not None and current.status == "True"


CLAIM_CREATED: Final = "ClaimCreated"
CLAIM_BOOTING: Final = "ClaimBooting"
CLAIM_READY: Final = "ClaimReady"
CLAIM_FAILED: Final = "ClaimFailed"
CLAIM_CANCELLED: Final = "ClaimCancelled"
CLAIM_COMPLETED: Final = "ClaimCompleted"
CLAIM_SUPERSEDED: Final = "ClaimSuperseded"


def publish_created_event(recorder: EventRecorder, claim: NodeClaim) -> None:
    """Publish the ClaimCreated event. Call this once the claim has its attempt number."""
    message = f"machine {claim.slot_name} was requested by {source_of(claim).description}"
    if claim.status.attempt > 1:
        message += f". This is attempt {claim.status.attempt} to boot it"
    recorder.event(claim, "Normal", CLAIM_CREATED, message)


def publish_transition_event(recorder: EventRecorder, claim: NodeClaim) -> None:
    """Publish the event for the phase that the claim has just entered."""
    reason, type_ = _event_reason_and_type(claim)
    recorder.event(claim, type_, reason, _event_message(claim))


def _event_reason_and_type(claim: NodeClaim) -> tuple[str, Literal["Normal", "Warning"]]:
    match claim.phase:
        case ClaimPhase.BOOTING:
            return CLAIM_BOOTING, "Normal"
        case ClaimPhase.READY:
            return CLAIM_READY, "Normal"
        case ClaimPhase.FAILED if claim.status.reason is Reason.SUPERSEDED:
            return CLAIM_SUPERSEDED, "Normal" if claim.deleting else "Warning"  # A take-back, or a duplicate.
        case ClaimPhase.FAILED if is_failure(claim.phase, claim.status.reason):
            return CLAIM_FAILED, "Warning"
        case ClaimPhase.COMPLETED if claim.status.reason is not Reason.CANCELLED_BY_DECREASE:
            return CLAIM_COMPLETED, "Normal"
        case _:  # No transition leads to pending.
            return CLAIM_CANCELLED, "Normal"


def _event_message(claim: NodeClaim) -> str:
    status, machine = claim.status, f"machine {claim.slot_name}"
    ended_at = status.finished_at or status.ready_at
    requested_at = claim.spec.requested_at or claim.metadata.creation_timestamp
    after = ""
    if ended_at and requested_at and ended_at >= requested_at:
        after = f" after {format_duration(timedelta(seconds=round((ended_at - requested_at).total_seconds())))}"
    if claim.phase is ClaimPhase.BOOTING:
        deadline = f", and must be ready by {format_time(claim.spec.deadline_at)}" if claim.spec.deadline_at else ""
        return f"{machine} is being powered on{deadline}"
    if claim.phase is ClaimPhase.READY:
        was_on = status.reason is Reason.MACHINE_ADOPTED
        return f"{machine} was already on, and is ready" if was_on else f"{machine} became ready{after}"
    if is_failure(claim.phase, status.reason):
        summary = f"the claim for {machine} failed{after} with the reason {status.reason}"
        return f"{summary}: {status.message}" if status.message else summary
    summary = f"the claim for {machine} ended{after} because {describe_reason(status.reason)}"
    # The message then warns that the machine may still be on. Otherwise it only repeats the reason.
    is_unconfirmed = any(
        entry.type == ClaimCondition.MACHINE_OBSERVED_OFF and entry.status == "Unknown" for entry in status.conditions
    )
    return f"{summary}. Note that {status.message}" if is_unconfirmed and status.message else summary


WARNING_CONDITIONS: Final = (SlotCondition.NEEDS_HUMAN, SlotCondition.POWER_UNKNOWN, SlotCondition.EXHAUSTED)
"""The types are compared as strings, so they also match a claim's condition of the same name."""


def publish_condition_warnings(recorder: EventRecorder, obj: Node | NodeClaim, changes: Iterable[Condition]) -> None:
    """Publish a warning event for each condition in `WARNING_CONDITIONS` that is about to become true.

    Call this before writing `changes`. If the write succeeds but its response is lost, no later reconcile sees the
    conditions as new, and the event would never be published.
    """
    for change in changes:
        is_new = not any(
            existing.type == change.type and existing.status == "True" for existing in obj.status.conditions
        )
        if change.type in WARNING_CONDITIONS and change.status == "True" and is_new:
            # A repeat after a failed write is dropped even if its message differs.
            recorder.event(obj, "Warning", change.type, change.message, dedupe=DEDUPE_BY_REASON)
