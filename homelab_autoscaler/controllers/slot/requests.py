"""The steps that keep one claim alive while any request for the machine counts. See docs/design/claims.md.

Each write is decided again on an uncached read, because a stale cache could undo a user's command.
"""

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import structlog

from homelab_api.v2alpha1 import ClaimPhase, Reason
from homelab_api.v2alpha1.request import MAX_REQUESTS
from homelab_autoscaler.claim.create import NewClaim, SlotUnavailableError
from homelab_autoscaler.claim.sources import MANUAL, SCHEDULE, SOURCES, WAKE_ON_DEMAND, source_of
from homelab_autoscaler.claim.stored_requests import was_claimed_as_earlier_slot
from homelab_autoscaler.controllers.claim.cleanup import complete_before_boot
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.shutdown import adoptable
from homelab_autoscaler.lifecycle.node.patches import grace_cordon_patch, scale_down_patch, should_disable_scale_down
from homelab_autoscaler.lifecycle.observation.forced_silence import forced_shutdown_at
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.lifecycle.rules.next_claim import claim_due_at, describe_next_claim, find_next_request
from homelab_autoscaler.lifecycle.rules.requests import RequestInput, find_veto
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.phase import Operation
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.power_test import PowerTest, is_under_test
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.ups.shedding import claim_to_shed

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


def sync_claim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Create the claim of a machine that is wanted, or release the claim of one that is not."""
    inputs = deps.request_input(snapshot)
    result = StepResult(_next_change_at(deps, inputs))
    if snapshot.live_claim is not None:
        if _find_end_reason(deps, inputs) is None:
            return result
        # Pods that only the uncached read shows keep the claim until the idle controller has seen them.
        was_released = release_if_unwanted(deps, *snapshot.key)
        return stop_and_requeue(deps, snapshot) if was_released else StepResult(deps.after_retry_interval(snapshot.now))
    request, is_adopted = find_next_request(inputs), _awaits_adoption(deps, snapshot)
    # Another project's controller would act on a new claim too. A guard reports that controller.
    if not (request or is_adopted) or deps.operator.other_controller(snapshot.now):
        return result
    if request is None or is_adopted:  # The claim follows from the stored adoption.
        adopted = replace(snapshot.stored_requests, adopted=True)
        adopted = adopted.with_ended(StoredRequests.read(snapshot.slot), snapshot.now)
        patch_slot_records(deps.client, snapshot.slot, adopted.changes_to(snapshot.slot))
        return stop_and_requeue(deps, snapshot)
    due_at = claim_due_at(inputs)
    if due_at is not None and due_at <= snapshot.now:
        if _create_claim(deps, snapshot):
            return stop_and_requeue(deps, snapshot)
        due_at = deps.after_requeue_delay(snapshot.now)
    waiting = conditions.waiting(conditions.STILL_REQUESTED, describe_next_claim(inputs, request))
    return result | StepResult(due_at or deps.after_retry_interval(snapshot.now), (waiting,))


def _awaits_adoption(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether to store an adoption first. After its first claim, a slot no longer counts as new."""
    record = snapshot.stored_requests
    inputs = GuardInput(Operation.SHUTDOWN_NODE, snapshot, deps.settings, deps.operator, "")
    is_decided = record.adopted or record.untested or is_under_test(snapshot.slot)
    is_known = was_claimed_as_earlier_slot(snapshot.slot, record)
    is_postponed = (snapshot.freeze or snapshot.is_shed) and find_next_request(inputs.request_input) is None
    return snapshot.is_running and not (is_decided or is_known) and adoptable(inputs) is not None and not is_postponed


def _next_change_at(deps: ControllerDependencies, inputs: RequestInput) -> datetime | None:
    """Return when the passing of time may change whether the machine is wanted."""
    snapshot, test = inputs.snapshot, PowerTest.read(inputs.snapshot.slot)
    times = [deps.after_retry_interval(snapshot.now) if entry.is_polled else entry.until for entry in inputs.requests]
    times += [entry.until for entry in (snapshot.keep_off, snapshot.freeze, test) if entry]
    if snapshot.is_forced_off:
        times += [force_end(snapshot.keep_off, snapshot.boot, snapshot.now), forced_shutdown_at(snapshot)]
    return min((at for at in times if at and at > snapshot.now), default=None)


def _create_claim(deps: ControllerDependencies, cached: SlotSnapshot) -> bool:
    """Create the claim if it is still due. Return whether it was created."""
    read_at, snapshot = deps.clock.monotonic(), deps.uncached_snapshots.read(*cached.key)
    if snapshot is None or snapshot.group is None or snapshot.live_claim is not None:
        return False
    inputs = deps.request_input(snapshot, uncached=True)
    request, due_at = find_next_request(inputs), claim_due_at(inputs)
    if request is None or due_at is None or snapshot.now < due_at:
        return False
    timeout, replaces = snapshot.group.spec.max_node_provision_time, snapshot.take_back.released_uid
    try:
        deps.claim_factory.create(
            snapshot.slot, NewClaim(request.source, timeout, request.name, replaces=replaces), read_at=read_at
        )
    except SlotUnavailableError as error:
        log.info("could not claim machine", slot=snapshot.slot.name, error=str(error))
        return False
    return True


def release_if_unwanted(deps: ControllerDependencies, namespace: str, name: str) -> bool:
    """Release the slot's claim if an uncached read shows that no request counts. Return whether it was released.

    A claim whose startup has not begun has no finalizer. It is completed instead of deleted, so that its outcome stays
    visible, and its end does not look like a user's deletion.
    """
    snapshot = deps.uncached_snapshots.read(namespace, name)
    if snapshot is None or (claim := snapshot.live_claim) is None:
        return False
    if (reason := _find_end_reason(deps, deps.request_input(snapshot, uncached=True))) is None:
        return False
    if not claim.committed and claim.phase is ClaimPhase.PENDING:
        complete_before_boot(deps, claim, reason)
    else:
        is_scheduled = reason in {Reason.SCHEDULE_ENDED, Reason.KILL_SWITCH}
        timeout = deps.operator.schedules.drain_timeout(snapshot.schedules) if is_scheduled else None
        deps.claim_factory.release(claim, reason, drain_timeout=timeout)
    return True


def _find_end_reason(deps: ControllerDependencies, inputs: RequestInput) -> Reason | None:
    """Return the reason with which the active claim ends now, or None if it stays."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.live_claim
    if claim is None or inputs.counted or snapshot.is_reclaimed or snapshot.must_postpone_release(claim):
        return None
    if veto := find_veto(inputs, WAKE_ON_DEMAND):
        is_kept = veto.reason is Reason.UPS_SHED and claim_to_shed(snapshot, deps.settings, deps.operator) is None
        return None if is_kept else veto.reason
    last = claim.status.requests[0] if claim.status.requests else None
    source = SOURCES.get(last.source, MANUAL) if last else source_of(claim)
    until = claim.spec.expires_at or (last and last.until)
    return Reason.EXPIRED if source is MANUAL and until and until <= snapshot.now else source.end_reason


def list_requests_on_claim(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Update the active claim's `status.requests`."""
    claim, counted = snapshot.live_claim, deps.request_input(snapshot).counted[:MAX_REQUESTS]
    if claim is None or not claim.status.attempt or not counted:  # The claim controller writes the first list.
        return CONTINUE
    written = deps.claim_status.set_requests(claim, [request.to_status() for request in counted])
    return CONTINUE if written is claim else stop_and_requeue(deps, snapshot)


def sync_node(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Cordon the node during its schedule's grace period, and protect it from a scale-down while it is requested.

    Once the claim is released, the cordon belongs to the drain.
    """
    claim, node, group = snapshot.live_claim, snapshot.node, snapshot.group
    if not (claim and claim.phase is ClaimPhase.READY and node and group) or snapshot.identity.wrong_machine_message:
        return CONTINUE
    # The node's watch event follows a conflict, and `ErrorReporter` requeues after any other error.
    with suppress(ConflictError, NotFoundError):
        node, _ = deps.node_writer.try_apply(
            node, scale_down_patch(node, disable=should_disable_scale_down(claim, group))
        )
        if (counted := deps.request_input(snapshot).counted) and snapshot.freeze is None:
            in_grace_period = all(request.source is SCHEDULE and not request.wakes for request in counted)
            deps.node_writer.try_apply(node, grace_cordon_patch(node, in_grace_period=in_grace_period))
    return CONTINUE
