"""Decides when a wanted machine gets its next claim. See docs/design/claims.md. Nothing here writes."""

from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.claim.attempts import creation_backoff, exhausted_until, is_exhausted, needs_summary
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES
from homelab_autoscaler.lifecycle.jobs.command import driver_steps, uses_wake_on_lan
from homelab_autoscaler.lifecycle.rules.conditions import unanswered_wake
from homelab_autoscaler.lifecycle.rules.earlier_boot import was_superseded_during_boot
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.power_test import MAX_POWER_CYCLE_TEST_DURATION, find_active_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput


def find_next_request(inputs: RequestInput) -> MachineRequest | None:
    """Return the request for which the machine gets its next claim instead of a shutdown, or None."""
    snapshot = inputs.snapshot
    # A request that does not wake leaves a machine alone that is down, or that its owner has powered on.
    # A slot's first boot can be adopted, even if its owner has powered it on.
    keeps_on = snapshot.is_running and (snapshot.never_used or not snapshot.boot.is_owners)
    request = next((request for request in inputs.counted if request.wakes or keeps_on), None)
    return (
        None if request is None or snapshot.identity.wrong_machine_message or _needs_power_cycle(snapshot) else request
    )


def claim_due_at(inputs: RequestInput) -> datetime | None:  # noqa: PLR0911 - one return for each case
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
    if not inputs.wakes or (snapshot.is_running and snapshot.has_pending_shutdown):
        return None  # The machine is booting by itself, and a claim would send it a power-on command.
    return _backoff_end(inputs)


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


def _needs_power_cycle(snapshot: SlotSnapshot) -> bool:
    """Return whether a boot has failed, and a power-off before the next one can work."""
    claim, slot, up_since = snapshot.owning_claim, snapshot.slot, snapshot.observation.since
    has_failed = claim and (claim.status.reason in STARTUP_FAILURES or was_superseded_during_boot(claim))
    if claim is None or not has_failed or claim.status.started_at is None:
        return False
    if slot.spec.probe is not None or snapshot.is_usable or snapshot.boot.is_unseen:
        return False  # A failed probe never causes a power-off.
    if snapshot.is_running:
        return not (up_since and claim.status.finished_at and up_since > claim.status.finished_at)
    # A machine can respond without a Node. For example, a kubelet that resumes does not register a deleted Node again.
    may_respond = uses_wake_on_lan(slot) and not unanswered_wake(slot, claim)
    return snapshot.has_pending_shutdown and (may_respond or not _shuts_down_only_itself(slot))


def _shuts_down_only_itself(slot: Node) -> bool:
    """Return whether the power-off needs the machine's operating system, as with SSH."""
    power = None if slot.spec.shutdown_pod_spec else slot.spec.power
    return power is not None and all(step.machine_port for step in driver_steps(power, PowerAction.OFF))
