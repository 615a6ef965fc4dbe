"""Decides which claim follows a slot's last one, so that a machine that is still requested is not powered off.

When a claim ends while a source, such as a schedule, wants the machine, that source gets a *successor* claim. The
shutdown guard `still_requested` keeps the machine on until the successor exists. From then on, the usual rules for two
claims apply: the predecessor fails as Superseded, the drain is aborted, and the successor gets the finalizer and
the pending shutdown. The successor is the only write, so a crash cannot leave a handover half done.

This module writes nothing. `controllers/slot/next_claim.py` creates the successor. See docs/design/claims.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState, Reason, SlotCondition
from homelab_autoscaler.claim.attempts import creation_backoff, exhausted_until, is_exhausted
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.deadlines import is_expired
from homelab_autoscaler.claim.manual_request import find_claim_to_renew, is_renewable
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL, RESUMED_ADOPTION, WAKE_ON_DEMAND, source_of
from homelab_autoscaler.claim.takeover import Stage, Taker
from homelab_autoscaler.claim.transitions import end_reason, is_deleted_by_user
from homelab_autoscaler.lifecycle.manual_power_on import failed_claim_name
from homelab_autoscaler.lifecycle.shed_claims import record_for, request_for, restore_request
from homelab_autoscaler.lifecycle.standing_request import resume_request
from homelab_autoscaler.lifecycle.startup.earlier_boot import boot_deadline, was_superseded_during_boot
from homelab_autoscaler.slot.power_on_record import PowerOnState
from homelab_autoscaler.slot.power_test import is_under_test

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.intent import IntentInput, SourceState
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def find_manual_request(snapshot: SlotSnapshot, operator: SourceState) -> NodeClaim | None:
    """Return the claim that the slot's `manual-request` annotation should name, or None if there is no such request."""
    claim = snapshot.owning_claim
    if claim is not None and claim.wants_machine and source_of(claim) is MANUAL:
        # The user's latest claim replaces an earlier request.
        return claim if is_renewable(snapshot.slot, claim) and not is_expired(claim, snapshot.now) else None
    failed = find_claim_to_renew(snapshot.slot, snapshot.claims)
    if (
        failed is None
        or (failed.spec.expires_at is not None and failed.spec.expires_at <= snapshot.now)
        or snapshot.is_reclaimed
        or snapshot.keep_off
        or (claim is not None and is_deleted_by_user(claim))
    ):
        return None
    return None if operator.schedule_objection(snapshot, failed) else failed


def find_successor_request(inputs: IntentInput, *, slot_controller_only: bool = False) -> ClaimRequest | None:
    """Return the claim that follows the owning claim, or None if the machine is to be shut down when that claim ends.

    A shed claim comes first, then a manual request, a standing request and the other sources. The `claim` command and
    Cluster Autoscaler create their own successors. `slot_controller_only` is as in `IntentInput.intents`.
    """
    snapshot, operator = inputs.snapshot, inputs.operator
    slot, manual = snapshot.slot, find_manual_request(snapshot, operator)
    is_withheld = is_under_test(slot) or snapshot.keep_off or snapshot.is_shed or snapshot.is_reclaimed
    needs_retry = snapshot.takeover.awaits_delayed_stop(snapshot.node, snapshot.now, inputs.settings)
    if is_withheld or needs_retry or snapshot.identity.wrong_machine_message:
        return None
    if (restored := restore_request(snapshot, operator)) is not None:
        # Only the drain of a running machine is aborted by a handover. Any other shutdown has to end first.
        return restored if snapshot.is_running or not snapshot.shutdown_record.in_progress else None
    resumed = resume_request(snapshot, operator)
    if _must_power_off(snapshot, inputs.settings, resumed, has_manual_request=manual is not None):
        return None
    if manual is not None:
        inherited = {ANNOTATION_OUTSIDE_WINDOW, names.ANNOTATION_POOL_CLAIM}
        annotations = {key: value for key, value in manual.metadata.annotations.items() if key in inherited}
        return ClaimRequest(
            MANUAL,
            manual.spec.max_node_provision_time,
            expires_at=manual.spec.expires_at,
            annotations=annotations,
            requested_by=manual.spec.requested_by,
        )
    if resumed is not None or operator.schedule_objection(snapshot, None):
        return resumed
    intents = inputs.intents(slot_controller_only=slot_controller_only)
    may_hand_over = not slot_controller_only and (snapshot.owning_claim is not None or snapshot.may_be_running)
    requests = (intent.request or (intent.successor if may_hand_over else None) for intent in intents)
    return next(filter(None, requests), None) or _cancel_request(snapshot) or _late_boot_request(snapshot)


def _late_boot_request(snapshot: SlotSnapshot) -> ClaimRequest | None:
    """Adopt a manually powered-on machine that came up after its claim failed, so that its idle timeout applies."""
    claim, group, record = snapshot.owning_claim, snapshot.group, snapshot.power_on_record
    if claim is None or group is None or group.uses_cluster_autoscaler or record is None:
        return None
    is_left_running = record.state is PowerOnState.BY_USER and failed_claim_name(snapshot, record)
    if not (is_left_running and snapshot.is_usable and _came_up_after(snapshot, claim)):
        return None
    return ClaimRequest(ADOPTION, requested_by=RESUMED_ADOPTION)


def _cancel_request(snapshot: SlotSnapshot) -> ClaimRequest | None:
    """Return the claim that cancels a shutdown that cannot finish, although no source requests the machine."""
    claim, group = snapshot.owning_claim, snapshot.group
    if claim is None or group is None or not snapshot.is_usable:
        return None
    if snapshot.takeover.taker() is Taker.AUTOMATIC:
        return ClaimRequest(WAKE_ON_DEMAND, requested_by="a systemd inhibitor")
    # Without wake on demand, only the claim that a keep-off has ended can keep the machine for the blocking pods.
    was_kept_off = claim.active and claim.deleting and end_reason(claim) is Reason.KEPT_OFF
    is_blocked = any(
        entry.type == SlotCondition.DRAIN_BLOCKED for entry in SlotCondition.abnormal(snapshot.slot.status.conditions)
    )
    record = record_for(claim) if was_kept_off and is_blocked and group.spec.wake_on_demand is None else None
    has_expired = claim.spec.expires_at is not None and claim.spec.expires_at <= snapshot.now
    return None if record is None or has_expired else request_for(snapshot, record)


def successor_due_at(snapshot: SlotSnapshot, request: ClaimRequest, settings: Settings) -> datetime | None:
    """Return when the successor may be created, or None if it waits for the node or for a user."""
    claim, last, now = snapshot.owning_claim, snapshot.slot.status.last_claim, snapshot.now
    if request.waits_for_node:
        return None
    if snapshot.power is PowerState.ON or (claim is not None and claim.active):
        return snapshot.takeover.outlasted_at(snapshot.node, now, settings) or now
    if snapshot.is_running:
        return None  # The machine is booting by itself, and a claim would send it a power-on command.
    if is_exhausted(last, now, settings):
        return exhausted_until(last, settings)
    if last is None or last.finished_at is None or last.finished_at > now:  # A future time is from a wrong clock.
        return now
    return last.finished_at + creation_backoff(last.attempt)


def describe_successor(snapshot: SlotSnapshot, request: ClaimRequest, due_at: datetime | None) -> str:
    """Return a message that states who requests the machine, and when it gets its next claim."""
    if request.waits_for_node and request.source not in {ADOPTION, MANUAL}:
        return (
            f"pods still need the machine, but {snapshot.unusable_reason}. The power-off waits for at most a day. Fix "
            f"the node, or run `homelab-autoscaler keep-off {snapshot.slot.name}` to evict the pods and keep it off"
        )
    requested = f"{request.source.description} still requests the machine"
    if snapshot.power is PowerState.ON and due_at is not None and due_at > snapshot.now:
        return f"{requested}, but a power-off command may take effect until {format_time(due_at)}"
    if snapshot.power is PowerState.ON:
        return f"{requested}, so it stays on and gets a new claim"
    if due_at is not None and due_at <= snapshot.now:
        return f"{requested}, so it gets a new claim"
    when = f"at {format_time(due_at.replace(microsecond=0))}, or " if due_at else ""
    return f"{requested}. It gets a new claim {when}as soon as it is up"


def _must_power_off(
    snapshot: SlotSnapshot, settings: Settings, resumed: ClaimRequest | None, *, has_manual_request: bool
) -> bool:
    """Return whether the way in which the last claim ended rules out a handover."""
    claim = snapshot.owning_claim
    # A command that may have been sent only delays the successor. See `successor_due_at`.
    if snapshot.takeover.taker(Stage.NOT_SENT) in {Taker.NONE, Taker.USER}:
        return True
    is_overdue = (
        claim and was_superseded_during_boot(claim) and snapshot.now >= boot_deadline(claim, snapshot, settings)
    )
    if claim is None or claim.active or (claim.status.reason is Reason.SUPERSEDED and not is_overdue):
        return False
    if snapshot.is_running:
        return resumed is None and _is_failed_boot(snapshot, claim)
    # After a power cut, the machine may start to boot at any moment. A shutdown between two renewals could hit it.
    return not ((has_manual_request or resumed) and (claim.is_successor or claim.status.ready_at is not None))


def _is_failed_boot(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the finished claim's machine never came up properly. A power cycle is the retry for that."""
    if snapshot.slot.spec.probe is not None:
        return False  # A failed probe never causes a power-off.
    return claim.status.ready_at is None and not _came_up_after(snapshot, claim) and not snapshot.is_usable


def _came_up_after(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    changed_at, failed_at = snapshot.observation.since, claim.status.finished_at
    return changed_at is not None and failed_at is not None and changed_at > failed_at
