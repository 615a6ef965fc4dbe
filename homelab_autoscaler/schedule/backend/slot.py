"""The backend for ScheduledMachines with a `slotRef`.

An open window is a request for the slot's machine, so the slot controller creates and releases the claim. This backend
reports its state, and returns a reclaimed machine when an automatic return is due.

If several ScheduledMachines refer to one slot, the slot *follows* the oldest one. See docs/design/schedules.md.
"""

from typing import TYPE_CHECKING, Final, override

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import (
    ClaimRef,
    MachineCondition,
    MachineReason,
    Mode,
    ObjectRef,
    ReclaimStatus,
    ScheduledMachine,
)
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.claim.availability import AvailabilityInput, ObstacleKind, find_obstacles
from homelab_autoscaler.claim.sources import SCHEDULE, current_sources, source_of
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.lifecycle.rules.next_claim import claim_due_at
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput, SourceState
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
from homelab_autoscaler.schedule.backend.base import (
    BackendResult,
    MachineRefs,
    ObservedMachine,
    ScheduleBackend,
)
from homelab_autoscaler.schedule.slot_schedule import has_grace_period, is_started, outlasts_window
from homelab_autoscaler.schedule.snapshot import build_schedule_snapshot
from homelab_autoscaler.schedule.table import ScheduleAction
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache

_OBSTACLE_REASONS: Final = {
    ObstacleKind.DELETING: MachineReason.INVALID_SLOT,
    ObstacleKind.SHARED_NODE: MachineReason.INVALID_SLOT,
    ObstacleKind.GROUP_CONFLICT: MachineReason.INVALID_SLOT,
    ObstacleKind.NEWER_SCHEMA: MachineReason.INVALID_SLOT,
    ObstacleKind.EXHAUSTED: MachineReason.EXHAUSTED,
}
"""The condition reason for each obstacle to claiming a slot. All other obstacles are reported as SlotBusy."""
_IGNORED_WHILE_ON: Final = frozenset({ObstacleKind.ON})
"""Obstacles that a schedule ignores while the machine is on, because the machine then needs no boot."""


class SlotBackend(ScheduleBackend):
    """Reports the state of a slot. The slot controller cordons and removes its machine.

    Args:
        validate_slot: Returns a condition that describes why a slot is invalid, or None if it is valid.
    """

    def __init__(
        self,
        deps: Dependencies,
        validate_slot: Callable[[SlotSnapshot], Condition | None],
    ) -> None:
        self._deps = deps
        self._validate_slot = validate_slot

    @override
    def observe(self, scheduled_machine: ScheduledMachine, now: datetime) -> ObservedMachine:
        """Return the state of the slot and its owning claim, from the caches."""
        del now
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None:
            return ObservedMachine(conditions=(_slot_not_found(scheduled_machine),))
        return _observe(scheduled_machine, snapshot, self._deps.operator)

    @override
    def create(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Report why the slot has no claim yet. An unavailable slot is not an error, because that is often brief."""
        del observed, now
        snapshot = self._read_slot(scheduled_machine)
        if snapshot is None:
            return BackendResult(done=False)
        blocked = self._check_claimable(scheduled_machine, snapshot)
        return blocked or _waiting(MachineReason.MACHINE_NOT_READY, "the machine is about to get a claim")

    @override
    def maintain(self, scheduled_machine: ScheduledMachine, observed: ObservedMachine, now: datetime) -> BackendResult:
        """Reset the count of automatic returns if a user has returned the machine after a reclaim."""
        del observed, now
        return BackendResult(reclaim=with_return_count_reset(scheduled_machine))

    @override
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

    def _read_slot(self, scheduled_machine: ScheduledMachine) -> SlotSnapshot | None:
        assert scheduled_machine.spec.slot_ref is not None
        return self._deps.snapshots.read(scheduled_machine.namespace, scheduled_machine.spec.slot_ref.name)

    def _check_claimable(self, scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot) -> BackendResult | None:
        """Return a result that explains why the slot cannot be claimed now, or None if it can."""
        conflict = _slot_conflict(scheduled_machine, snapshot.schedules)
        if conflict is not None:
            return BackendResult(done=False, conditions=(conflict,))
        invalid = self._validate_slot(snapshot)
        if invalid is not None:
            return _waiting(MachineReason.INVALID_SLOT, f"slot {snapshot.slot.name} is invalid: {invalid.message}")
        return _find_claim_blocker(RequestInput(snapshot, self._deps.settings, self._deps.operator))


def window_requests(states: ScheduleStateCache, inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the machine during a window of its schedule, and keep it on during the grace period afterwards."""
    snapshot, claim, now = inputs.snapshot, inputs.snapshot.live_claim, inputs.snapshot.now
    if (schedule := effective_schedule(snapshot.schedules)) is None:
        return
    state, answer = states.get(schedule, now), schedule.status.spot_schedule
    decided = build_schedule_snapshot(schedule, state, _observe(schedule, snapshot, inputs.operator), now, answer)
    confirmed = states.confirmed_answers.get((schedule.namespace, schedule.name))
    is_unconfirmed = answer is not None and confirmed != (schedule.metadata.generation, answer.active)
    # An outdated answer neither starts a machine nor ends its grace period.
    is_outdated = decided.must_wait_for_answer or (is_unconfirmed and state.enabled and state.override is None)
    is_unknown = state.enabled and (state.calendar is None or state.awaits_first_answer)
    if decided.in_grace_period or (is_outdated and decided.rule.action is ScheduleAction.REMOVE_AFTER_GRACE_PERIOD):
        yield MachineRequest(SCHEDULE, "grace period", decided.timestamps.grace_ends_at, wakes=False, is_polled=True)
    elif state.is_open and schedule.spec.mode is not Mode.ON_DEMAND and (claim or not state.blocking_error):
        until = state.change.at if state.change else None
        yield MachineRequest(
            SCHEDULE, schedule.name, until, wakes=bool(claim) or not is_outdated, is_polled=is_outdated
        )
    elif is_unknown and claim and is_started(claim) and SCHEDULE in current_sources(claim):
        yield MachineRequest(SCHEDULE, schedule.name, end="until the schedule can be evaluated")


def _observe(scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot, operator: SourceState) -> ObservedMachine:
    conflict = _slot_conflict(scheduled_machine, snapshot.schedules)
    owning_claim, is_on_demand = snapshot.owning_claim, allows_claims_outside_windows(scheduled_machine, snapshot.slot)
    if conflict is not None or owning_claim is None:
        return ObservedMachine(
            is_on_demand=is_on_demand,
            in_intended_state=snapshot.keep_off is not None or snapshot.power_cut is not None,
            reclaimed=snapshot.is_reclaimed,
            returning=snapshot.is_returning,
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
        is_on_demand=is_on_demand,
        outlasts_window=outlasts_window(owning_claim, scheduled_machine, snapshot.slot),
        may_run_pods=is_ready
        and has_grace_period(snapshot)
        and not (is_closing and operator.is_node_empty(snapshot.node_name)),
        in_intended_state=requested and is_in_intended_state(snapshot),
        reclaimed=snapshot.is_reclaimed,
        returning=snapshot.is_returning,
        requested_at=owning_claim.spec.requested_at if source_of(owning_claim) is SCHEDULE else None,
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


def _find_claim_blocker(inputs: RequestInput) -> BackendResult | None:
    """Return a result that explains why a schedule cannot claim this valid slot now, or None if it can."""
    snapshot = inputs.snapshot
    state = AvailabilityInput(
        slot=snapshot.slot,
        claims=snapshot.claims,
        jobs=snapshot.jobs,
        node=snapshot.node,
        reclaimed=snapshot.is_reclaimed and not snapshot.is_returning,
        conflicting_slots=[
            slot.name
            for slot in inputs.operator.protection.slots_for_node(snapshot.slot.spec.kubernetes_node_name)
            if slot.uid != snapshot.slot.uid
        ],
        group=snapshot.group,
    )
    powered_on = snapshot.power is PowerState.ON
    for obstacle in find_obstacles(state, snapshot.now, inputs.settings):
        if powered_on and obstacle.kind in _IGNORED_WHILE_ON:
            continue
        reason = _OBSTACLE_REASONS.get(obstacle.kind, MachineReason.SLOT_BUSY)
        return _waiting(reason, f"slot {snapshot.slot.name} is not available: {obstacle.message}", obstacle.until)
    return _failure_backoff(inputs)


def _plan_return(
    scheduled_machine: ScheduledMachine, snapshot: SlotSnapshot, *, window_requests_machine: bool
) -> tuple[ReclaimStatus | None, datetime | None]:
    """Return the schedule's `status.reclaim`, and the time of the automatic return or None if there is none.

    Both are None if there is no reclaim, or if it is still in progress or already being returned.
    """
    reclaim = snapshot.reclaim
    if reclaim is None or snapshot.needs_ejection(reclaim) or reclaim.deleting:
        return None, None
    status = slot_reclaim_status(scheduled_machine, reclaim, snapshot.node_name, snapshot.now)
    status = with_disabled_generation(scheduled_machine, status, reclaim.uid)
    # Without a claim, the returned machine would be powered off while its owner uses it.
    is_overruled = snapshot.keep_off or snapshot.is_tested_off or snapshot.is_shed
    gets_claim = window_requests_machine and not is_overruled
    return status, slot_return_time(scheduled_machine, reclaim, status, window_requests_machine=gets_claim)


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


def _failure_backoff(inputs: RequestInput) -> BackendResult | None:
    """Return a waiting result while the next claim is in the backoff after a failed one, otherwise None."""
    last, retry_at = inputs.snapshot.slot.status.last_claim, claim_due_at(inputs)
    if last is None or last.phase is not ClaimPhase.FAILED or retry_at is None or retry_at <= inputs.snapshot.now:
        return None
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
