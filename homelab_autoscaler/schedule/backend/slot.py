"""The backend for ScheduledMachines with a `slotRef`. It creates and deletes ordinary NodeClaims.

During a window, any active claim satisfies the schedule, and that claim is deleted when the window closes. In mode
OnDemandOutsideWindows, only the schedule's own claim is. The slot controller does all power operations. This backend
also returns a reclaimed machine when an automatic return is due.

If several ScheduledMachines refer to one slot, the slot *follows* the oldest one. A schedule only creates a claim if
the slot is free and follows that schedule. See docs/design/schedules.md.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import (
    ClaimRef,
    MachineCondition,
    MachineReason,
    ObjectRef,
    ReclaimStatus,
    ScheduledMachine,
)
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.attempts import MAX_BACKOFF, creation_backoff
from homelab_autoscaler.claim.availability import AvailabilityInput, ObstacleKind, find_obstacles
from homelab_autoscaler.claim.create import ClaimFactory, SlotUnavailableError
from homelab_autoscaler.claim.sources import SCHEDULE
from homelab_autoscaler.lifecycle.intent import Intent, IntentInput, Release
from homelab_autoscaler.lifecycle.manual_power_on import may_window_end_reclaim
from homelab_autoscaler.lifecycle.node.patches import scale_down_patch, should_disable_scale_down
from homelab_autoscaler.lifecycle.slot_objects import effective_schedule
from homelab_autoscaler.lifecycle.status.ready_condition import is_in_intended_state
from homelab_autoscaler.reclaim.auto_return import (
    return_delayed_condition,
    slot_reclaim_status,
    slot_return_time,
    with_disabled_generation,
    with_return_count_reset,
    with_return_counted,
)
from homelab_autoscaler.reclaim.restore import end_reclaim
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.schedule.backend.base import (
    BackendResult,
    MachineRefs,
    ObservedMachine,
    RemovalCause,
    RemovalRequest,
)
from homelab_autoscaler.schedule.slot_schedule import (
    SlotSchedules,
    has_grace_period,
    has_lost_schedule,
    ignores_schedule,
    is_started,
    outlasts_window,
    released_at,
    schedule_request,
    was_created_for,
)
from homelab_autoscaler.schedule.snapshot import build_schedule_snapshot
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.slot.reclaim_request import LastReclaim

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.intent import SourceState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache

_REQUEUE_DELAY: Final = timedelta(seconds=1)
_REMOVALS: Final = frozenset(
    {
        ScheduleAction.REMOVE_AFTER_GRACE_PERIOD,
        ScheduleAction.REMOVE_FOR_KILL_SWITCH,
        ScheduleAction.REMOVE_FOR_DELETION,
    }
)
_OBSTACLE_REASONS: Final = {
    ObstacleKind.DELETING: MachineReason.INVALID_SLOT,
    ObstacleKind.SHARED_NODE: MachineReason.INVALID_SLOT,
    ObstacleKind.GROUP_CONFLICT: MachineReason.INVALID_SLOT,
    ObstacleKind.NEWER_SCHEMA: MachineReason.INVALID_SLOT,
    ObstacleKind.EXHAUSTED: MachineReason.EXHAUSTED,
}
"""The condition reason for each obstacle to claiming a slot. All other obstacles are reported as SlotBusy."""
_IGNORED_WHILE_ON: Final = frozenset({ObstacleKind.ON, ObstacleKind.SHUTDOWN_PENDING})
"""Obstacles that a schedule ignores while the machine is on, because the machine is handed over to its claim."""


class SlotBackend:
    """Provides machines by claiming slots. Implements `ScheduleBackend`.

    Args:
        validate_slot: Returns a condition that describes why a slot is invalid, or None if it is valid.
    """

    def __init__(
        self,
        deps: Dependencies,
        validate_slot: Callable[[SlotSnapshot], Condition | None],
    ) -> None:
        self._deps = deps
        self._factory = ClaimFactory(deps.client, deps.clock, deps.settings, deps.cached.groups.get)
        self._validate_slot = validate_slot

    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedMachine:
        """Return the state of the slot and its owning claim, from the caches."""
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None:
            return ObservedMachine(conditions=(_slot_not_found(scheduled_machine),))
        return _observe(scheduled_machine, snapshot, self._deps.operator, now)

    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Create a claim for the slot. An unavailable slot is not an error, because that is usually temporary."""
        del observed
        read_at = self._deps.clock.monotonic()  # The factory reads the slot again if this read gets too old.
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None:
            return BackendResult(done=False)
        blocked = self._check_claimable(scheduled_machine, snapshot)
        if blocked is not None:
            return blocked
        request = schedule_request(scheduled_machine, snapshot)
        try:
            claim = self._factory.create(snapshot.slot, request, read_at=read_at)
        except SlotUnavailableError as error:
            return _waiting(MachineReason.SLOT_BUSY, str(error), now + _REQUEUE_DELAY)
        return BackendResult(refs=_status_refs(snapshot, claim), conditions=(_claim_condition(snapshot, claim),))

    def maintain(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Unless the mode is OnDemand, stop the autoscaler from removing the node.

        If a user has returned the machine after a reclaim, also reset the count of automatic returns.
        """
        del observed, now
        self._sync_scale_down_annotation(scheduled_machine)
        return BackendResult(reclaim=with_return_count_reset(scheduled_machine))

    def reclaim(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Do nothing. Reclaim requests for slots are handled through a NodeReclaim."""
        del scheduled_machine, observed, now
        return BackendResult()

    def record_reclaim_and_auto_return(
        self,
        scheduled_machine: ScheduledMachine,
        observed: ObservedMachine,
        now: datetime,
        *,
        window_requests_machine: bool,
    ) -> BackendResult:
        """Record the reclaim in `status.reclaim`, and delete the NodeReclaim when an automatic return is due.

        Repeated returns are delayed more and more, so each return is counted. The count is stored one reconcile before
        the deletion, because a return cannot be detected once the NodeReclaim is gone. A schedule that the slot does
        not follow never triggers a return.
        """
        del observed
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None:
            return BackendResult()
        reclaim = snapshot.reclaim
        status, return_at = _plan_return(scheduled_machine, snapshot, window_requests_machine=window_requests_machine)
        if (
            reclaim is None
            or status is None
            or return_at is None
            or _slot_conflict(scheduled_machine, snapshot.schedules)
        ):
            return BackendResult(reclaim=status)
        if now < return_at:
            return BackendResult(
                reclaim=status, requeue_at=return_at, conditions=(return_delayed_condition(return_at),)
            )
        counted_status = with_return_counted(status, now)
        if counted_status is not None:  # None means that an earlier reconcile has stored the count.
            return BackendResult(reclaim=counted_status, requeue_at=now)
        end_reclaim(self._deps.client, reclaim)
        return BackendResult(reclaim=status)

    def cordon(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine) -> None:
        """Do nothing. The slot controller cordons the node."""
        del scheduled_machine, observed

    def remove(
        self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, removal: RemovalRequest, now: datetime
    ) -> BackendResult:
        """Delete the slot's claims. The slot controller then drains the node and decides whether to power it off.

        If the slot follows another schedule, do nothing, even for the kill switch.
        """
        del observed, now
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None or _slot_conflict(scheduled_machine, snapshot.schedules):
            return BackendResult()
        # A deletion cannot be taken back, so there is no reason to keep the ScheduledMachine until the freeze ends.
        if removal.cause is not RemovalCause.DELETION and any(map(snapshot.must_postpone_release, snapshot.claims)):
            return BackendResult(done=False, requeue_at=snapshot.freeze.until if snapshot.freeze else None)
        for claim in snapshot.claims:
            if _should_delete(claim, scheduled_machine, removal.cause):
                self._factory.release(claim, _release_reason(removal.cause), drain_timeout=removal.drain_timeout)
        return BackendResult()

    def clean_up(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Remove the scale-down protection that the schedule added to the node."""
        del observed, now
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is not None and not _slot_conflict(scheduled_machine, snapshot.schedules):
            self._sync_scale_down_annotation(scheduled_machine)
        return BackendResult()

    def _read_slot(self, scheduled_machine: ScheduledMachine) -> SlotSnapshot | None:
        assert scheduled_machine.spec.slot_ref is not None
        return self._deps.snapshots.read(scheduled_machine.namespace, scheduled_machine.spec.slot_ref.name)

    def _sync_scale_down_annotation(self, scheduled_machine: ScheduledMachine) -> None:
        """Update the node's scale-down-disabled annotation. After a failure, a later reconcile tries again."""
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None or snapshot.node is None:
            return
        if snapshot.owning_claim is None or snapshot.owning_claim.phase is not ClaimPhase.READY:
            return
        scheduled = self._deps.operator.schedules.requires_machine(snapshot.schedules, snapshot.now)
        protect = should_disable_scale_down(snapshot.owning_claim, snapshot.group, scheduled=scheduled)
        with suppress(ConflictError, NotFoundError):
            self._deps.node_writer.try_apply(snapshot.node, scale_down_patch(snapshot.node, disable=protect))

    def _check_claimable(self, scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot) -> BackendResult | None:
        """Return a result that explains why the slot cannot be claimed now, or None if it can."""
        conflict = _slot_conflict(scheduled_machine, snapshot.schedules)
        if conflict is not None:
            return BackendResult(done=False, conditions=(conflict,))
        invalid = self._validate_slot(snapshot)
        if invalid is not None:
            return _waiting(MachineReason.INVALID_SLOT, f"slot {snapshot.slot.name} is invalid: {invalid.message}")
        return _find_claim_blocker(IntentInput(snapshot, self._deps.settings, self._deps.operator))


def schedule_intent(states: ScheduleStateCache, inputs: IntentInput) -> Intent:
    """Return what the decision table and `SlotBackend` do with the slot's claims."""
    snapshot, claim, now = inputs.snapshot, inputs.snapshot.owning_claim, inputs.snapshot.now
    request = SlotSchedules(states).due_request(snapshot)
    for schedule in snapshot.schedules:
        if _slot_conflict(schedule, snapshot.schedules):
            continue
        observed = _observe(schedule, snapshot, inputs.operator, now)
        decided = build_schedule_snapshot(schedule, states.get(schedule, now), observed, now)
        if decided.rule.action is ScheduleAction.CREATE and request is not None:
            return Intent(successor=request) if _find_claim_blocker(inputs) else Intent(request=request)
        removal = decided.removal
        if decided.rule.action in _REMOVALS and claim is not None and _should_delete(claim, schedule, removal.cause):
            release = Release(_release_reason(removal.cause), is_delayed=decided.in_grace_period)
            return Intent(successor=request, release=release)
    return Intent(successor=request)


def orphaned_claim_intent(inputs: IntentInput) -> Intent:
    """Release a claim whose ScheduledMachine is gone, for example because it was abandoned or had no finalizer yet."""
    claim, freeze = inputs.snapshot.owning_claim, inputs.snapshot.freeze
    if claim is None or not has_lost_schedule(claim, inputs.snapshot.schedules):
        return Intent()
    # A restore from a backup, for which the pool is frozen, may create the claim before its schedule.
    release = Release(Reason.SCHEDULE_ENDED, is_delayed=freeze is not None)
    return Intent(release=release, recheck_at=freeze.until if freeze else None)


def _observe(
    scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot, operator: SourceState, now: datetime
) -> ObservedMachine:
    conflict = _slot_conflict(scheduled_machine, snapshot.schedules)
    owning_claim = snapshot.owning_claim
    if owning_claim is not None and owning_claim.active and ignores_schedule(owning_claim):
        owning_claim = None  # The schedule does not manage this claim, so it observes no machine.
    if conflict is not None or owning_claim is None:
        return ObservedMachine(
            in_intended_state=snapshot.keep_off is not None or snapshot.power_cut is not None,
            reclaimed=snapshot.is_reclaimed,
            returning=snapshot.is_returning,
            released_at=None if conflict else released_at(scheduled_machine, snapshot, now),
            conditions=(
                conflict or _machine_ready(False, MachineReason.NO_MACHINE, "the machine has no active claim"),
            ),
        )
    requested = owning_claim.wants_machine
    is_ready = requested and owning_claim.phase is ClaimPhase.READY
    # During a freeze, the node is not cordoned and the claim is not released.
    is_closing = scheduled_machine.status.shutdown_started_at is not None and snapshot.freeze is None
    return ObservedMachine(
        exists=True,
        is_started=is_started(owning_claim),
        terminating=not requested,
        outlasts_window=outlasts_window(owning_claim, scheduled_machine),
        may_run_pods=is_ready
        and has_grace_period(snapshot)
        and not (is_closing and operator.is_node_empty(snapshot.node_name)),
        in_intended_state=requested and is_in_intended_state(snapshot),
        reclaimed=snapshot.is_reclaimed,
        returning=snapshot.is_returning,
        requested_at=owning_claim.spec.requested_at if was_created_for(owning_claim, scheduled_machine) else None,
        released_at=released_at(scheduled_machine, snapshot, now),
        refs=_status_refs(snapshot, owning_claim) if requested else MachineRefs(),
        conditions=(_claim_condition(snapshot, owning_claim),),
    )


def _slot_conflict(scheduled_machine: ScheduledMachine, schedules: Iterable[ScheduledMachine]) -> Condition | None:
    """Return a SlotTaken condition if the slot follows another ScheduledMachine, otherwise None."""
    assert scheduled_machine.spec.slot_ref is not None
    slot_name = scheduled_machine.spec.slot_ref.name
    effective = effective_schedule(schedules)
    # A slot never follows a schedule that is being deleted, but that schedule must still delete its own claims.
    if scheduled_machine.deleting or effective is None or effective.uid == scheduled_machine.uid:
        return None
    text = (
        f'spec.slotRef.name: slot "{slot_name}" already has the older ScheduledMachine "{effective.name}". Delete '
        "one of the two"
    )
    return _machine_ready(False, MachineReason.SLOT_TAKEN, text)


def _find_claim_blocker(inputs: IntentInput) -> BackendResult | None:
    """Return a result that explains why a schedule cannot claim this valid slot now, or None if it can."""
    snapshot = inputs.snapshot
    state = AvailabilityInput(
        slot=snapshot.slot,
        claims=snapshot.claims,
        jobs=snapshot.jobs,
        node=snapshot.node,
        reclaimed=snapshot.is_reclaimed and not snapshot.is_returning,
        conflicting_slots=[slot.name for slot in inputs.operator.other_slots_for_node(snapshot.slot)],
        group=snapshot.group,
    )
    powered_on = snapshot.power is PowerState.ON
    for obstacle in find_obstacles(state, snapshot.now, inputs.settings):
        if powered_on and obstacle.kind in _IGNORED_WHILE_ON:
            continue
        reason = _OBSTACLE_REASONS.get(obstacle.kind, MachineReason.SLOT_BUSY)
        return _waiting(reason, f"slot {snapshot.slot.name} is not available: {obstacle.message}", obstacle.until)
    return _failure_backoff(snapshot.slot, snapshot.now)


def _plan_return(
    scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot, *, window_requests_machine: bool
) -> tuple[ReclaimStatus | None, datetime | None]:
    """Return the schedule's `status.reclaim`, and the time of the automatic return or None if there is none.

    Both are None if there is no reclaim, or if it is still in progress or already being returned.
    """
    reclaim, handled_request = snapshot.reclaim, LastReclaim.read(snapshot.slot)
    if reclaim is None or handled_request is None or snapshot.needs_ejection(reclaim) or reclaim.deleting:
        return None, None
    status = slot_reclaim_status(scheduled_machine, reclaim, handled_request, snapshot.node_name, snapshot.now)
    status = with_disabled_generation(scheduled_machine, status, reclaim.uid)
    # Without a claim, the returned machine would be powered off while its owner uses it.
    gets_claim = window_requests_machine and snapshot.keep_off is None and may_window_end_reclaim(snapshot)
    return status, slot_return_time(scheduled_machine, reclaim, status, window_requests_machine=gets_claim)


def _release_reason(cause: RemovalCause) -> Reason:
    return Reason.KILL_SWITCH if cause is RemovalCause.KILL_SWITCH else Reason.SCHEDULE_ENDED


def _should_delete(claim: NodeClaim, scheduled_machine: ScheduledMachine, cause: RemovalCause) -> bool:
    """Return whether a removal with this cause should delete the claim."""
    match cause:
        case RemovalCause.KILL_SWITCH:
            return claim.active
        case RemovalCause.DELETION:
            return claim.wants_machine and was_created_for(claim, scheduled_machine)
        case RemovalCause.WINDOW:
            return claim.wants_machine and not outlasts_window(claim, scheduled_machine)


def _status_refs(snapshot: SlotSnapshot, claim: NodeClaim) -> MachineRefs:
    node = snapshot.node
    claim_ref = ClaimRef(name=claim.name, uid=claim.uid, call=claim.spec.request.call)
    is_running = claim.phase is ClaimPhase.READY or snapshot.power is PowerState.ON
    if node is None or not is_running:
        return MachineRefs(claim=claim_ref)
    node_ref = ObjectRef(api_version="v1", kind="Node", name=node.name, uid=node.uid)
    return MachineRefs(node=node_ref, provider_id=node.spec.provider_id, claim=claim_ref)


def _claim_condition(snapshot: SlotSnapshot, owning_claim: NodeClaim) -> Condition:
    """Return the MachineReady condition for the slot's owning claim."""
    if not owning_claim.wants_machine:
        text = f"claim {owning_claim.name} has ended, so the machine is being released"
        return _machine_ready(False, MachineReason.NO_MACHINE, text)
    if owning_claim.phase is not ClaimPhase.READY:
        return _machine_ready(
            False, MachineReason.MACHINE_NOT_READY, f"claim {owning_claim.name} is {owning_claim.phase}"
        )
    if snapshot.unusable_reason is not None:
        return _machine_ready(False, MachineReason.NODE_NOT_READY, snapshot.unusable_reason)
    return _machine_ready(True, MachineReason.MACHINE_READY, f"the machine is ready (claim {owning_claim.name})")


def _failure_backoff(slot: Node, now: datetime) -> BackendResult | None:
    """Return a waiting result while a schedule's failed startup is in exponential backoff, otherwise None."""
    last = slot.status.last_claim
    if last is None or last.finished_at is None:
        return None
    if last.call is not SCHEDULE.call or last.phase is not ClaimPhase.FAILED:
        return None
    if last.reason in {Reason.EMERGENCY_RECLAIM, Reason.SUPERSEDED}:
        return None  # Neither is a startup failure.
    retry_at = last.finished_at + creation_backoff(last.attempt)
    if not now < retry_at <= now + MAX_BACKOFF:
        return None  # The backoff is over, or the clock has been set back.
    text = f"claim {last.name} failed ({last.reason}). Retrying at {format_time(retry_at)}"
    return _waiting(MachineReason.MACHINE_CREATION_FAILED, text, retry_at)


def _slot_not_found(scheduled_machine: ScheduledMachine) -> Condition:
    name = scheduled_machine.spec.slot_ref.name if scheduled_machine.spec.slot_ref else ""
    text = (
        f'spec.slotRef.name: slot "{name}" does not exist in namespace "{scheduled_machine.namespace}". Create the slot'
    )
    return _machine_ready(False, MachineReason.SLOT_NOT_FOUND, text)


def _waiting(reason: MachineReason, text: str, requeue_at: datetime | None = None) -> BackendResult:
    return BackendResult(done=False, requeue_at=requeue_at, conditions=(_machine_ready(False, reason, text),))


def _machine_ready(status: bool, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - condition status
    return new_condition(MachineCondition.MACHINE_READY, status, reason, text)
