"""Decides when a wanted machine gets its next claim. See docs/design/claims.md. Nothing here writes."""

from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.claim.attempts import creation_backoff, exhausted_until, is_exhausted, needs_summary
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.slot.power_test import MAX_POWER_CYCLE_TEST_DURATION, find_active_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput


def find_next_request(inputs: RequestInput) -> MachineRequest | None:
    """Return the request for which the machine gets its next claim instead of a shutdown, or None."""
    snapshot = inputs.snapshot
    # A request that does not wake leaves a machine alone that is down, or that its owner has powered on.
    # A slot's first boot can be adopted, even if its owner has powered it on.
    keeps_on = snapshot.is_running and (snapshot.never_used or not snapshot.boot.is_reclaim_due)
    request = next((request for request in inputs.counted if request.wakes or keeps_on), None)
    return None if snapshot.identity.wrong_machine_message else request


def claim_due_at(inputs: RequestInput) -> datetime | None:
    """Return when the claim for `find_next_request` may be created, or None if an event has to come first."""
    snapshot, claim, now = inputs.snapshot, inputs.snapshot.owning_claim, inputs.snapshot.now
    slot, state, is_released = snapshot.slot, snapshot.decision_input(), claim is not None and claim.active
    is_summarized = not any(needs_summary(other, slot.status.last_claim) for other in snapshot.claims)
    if not is_released and not (is_summarized and is_next_name_free(slot, snapshot.claims)):
        return None  # The name and the backoff follow from the slot's `status.lastClaim`.
    if snapshot.take_back.awaits_next_boot and (claim is None or is_released) and inputs.wakes:
        return now
    if state.shutdown_in_flight or state.unrecorded_operation:
        return None
    if snapshot.power is PowerState.ON:
        return snapshot.take_back.outlasted_at(snapshot.node, now, inputs.settings) or now
    if is_released:
        return now if state.counts_as_on else None  # Otherwise the released claim is about to complete.
    return _backoff_end(inputs) if inputs.wakes else None


def describe_next_claim(inputs: RequestInput, request: MachineRequest) -> str:
    """Return a message that states who requests the machine, and when it gets its next claim."""
    snapshot, due_at, requested = inputs.snapshot, claim_due_at(inputs), f"{request.requester} requests the machine"
    if due_at is None or due_at <= snapshot.now:
        return f"{requested}, so the operator {'keeps it on' if snapshot.is_running else 'powers it on'}"
    when = format_time(due_at.replace(microsecond=0))
    if snapshot.power is PowerState.ON:
        return f"{requested}, but a power-off command may take effect until {when}"
    return f"{requested}. The operator tries again at {when}, or as soon as it is up"


def has_new_user_request(snapshot: SlotSnapshot) -> bool:
    """Return whether a user has requested the machine since its last claim. That resets backoff and attempts."""
    last, test = snapshot.slot.status.last_claim, find_active_test(snapshot.slot, snapshot.now)
    if last is None or last.finished_at is None:
        return True
    is_new_test = test is not None and last.finished_at <= test.until - MAX_POWER_CYCLE_TEST_DURATION
    return is_new_test or snapshot.stored_requests.retry_after_claim == last.uid


def _backoff_end(inputs: RequestInput) -> datetime | None:
    snapshot, last, now = inputs.snapshot, inputs.snapshot.slot.status.last_claim, inputs.snapshot.now
    if last is None or last.finished_at is None or has_new_user_request(snapshot):
        return now
    if is_exhausted(last, now, inputs.settings):
        return exhausted_until(last, inputs.settings)
    if last.phase is not ClaimPhase.FAILED or last.finished_at > now:  # A future time is from a wrong clock.
        return now
    return last.finished_at + creation_backoff(last.attempt)
