"""The rules for a machine without a running kubelet that has an owner or was last seen in use.

The owner may be working in another operating system, so such a machine gets no shutdown. Its claim ends, and the slot
has the conditions PowerUnknown and NeedsHuman until the node is Ready again. See docs/design/boots.md.
The same applies to a standalone machine whose probe fails, and to a host, whose guests may still be running.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import find_condition, new_condition
from homelab_api.driver_catalog import is_relay
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, PowerState, Reason, SlotCondition
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.power.request import PowerAction

if TYPE_CHECKING:
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

REASON: Final = "KubeletMissing"
PROBE_FAILED: Final = "ProbeFailed"
MESSAGE: Final = (
    "the kubelet is not running. The machine may be suspended or running another operating system, so the operator "
    "does not power it off. If it is suspended, off or hung, start or restart it manually"
)
_HOST_MESSAGE: Final = (
    "the kubelet is not running, but guests may be, so the operator does not power the machine off. Check the machine"
)


def describe(snapshot: SlotSnapshot) -> tuple[str, str]:
    """Return the reason and the message of the conditions."""
    if snapshot.slot.spec.probe is None:
        return REASON, _HOST_MESSAGE if snapshot.is_host else MESSAGE
    fix = "If it is on, check spec.probe and the network"
    return PROBE_FAILED, f"{snapshot.unusable_reason}, so the operator does not power it off. {fix}"


def is_overdue(snapshot: SlotSnapshot, settings: Settings) -> bool:
    """Return whether the kubelet of such a machine is missing, and no startup may still bring it up."""
    is_protected = snapshot.must_respond_for_shutdown or (
        snapshot.is_unreachable_after_use and snapshot.has_pending_shutdown
    )
    if not is_protected or not snapshot.heartbeat_lost:
        return False
    claim, group = snapshot.owning_claim, snapshot.group
    if claim is not None and claim.status.ready_at is not None:
        return True
    if snapshot.has_orphaned_shutdown:
        return snapshot.now >= (snapshot.boot.startup_until or snapshot.now)
    powered_on_times = [entry.status.power_requested_at for entry in snapshot.claims]
    seconds = settings.registration_timeout(snapshot.slot.spec.startup_timeout)
    seconds += settings.extra_provision_time(group.spec.max_node_provision_time if group else None)
    return not any(at and at <= snapshot.now < at + timedelta(seconds=seconds) for at in powered_on_times)


def why_shutdown_is_dropped(snapshot: SlotSnapshot, claim: NodeClaim | None, settings: Settings) -> Condition | None:
    """Return the slot's PowerUnknown condition if the operator gives up on a pending shutdown, or else None.

    It does so if the kubelet is overdue, or if the machine has no heartbeat and another attempt is pointless.
    """
    is_settled, progress = snapshot.settle_until() is None, snapshot.shutdown_progress
    if is_settled and not progress.in_progress and is_overdue(snapshot, settings):
        return new_condition(SlotCondition.POWER_UNKNOWN, True, *describe(snapshot))
    is_silent = snapshot.power is PowerState.OFF and snapshot.heartbeat in {Heartbeat.STOPPED, Heartbeat.NOT_FOUND}
    if not is_silent or (claim and not snapshot.claim_needs_shutdown(claim)):
        return None
    is_exhausted = (claim.status.shutdown_attempts if claim else progress.attempts) >= settings.max_attempts
    if not (is_exhausted and is_settled) and not (claim and snapshot.never_booted_and_unreachable(claim)):
        return None
    detail = f" ({snapshot.command.error})" if snapshot.command.error else ""
    message = f"no shutdown Job succeeded{detail}, so the machine may still be on. Check the machine"
    return new_condition(SlotCondition.POWER_UNKNOWN, True, "ShutdownNotConfirmed", message)


def is_reported(slot: Node) -> bool:
    """Return whether the slot's power state is unknown because of a missing kubelet."""
    condition = find_condition(slot.status.conditions, SlotCondition.POWER_UNKNOWN)
    return condition is not None and condition.reason in {REASON, PROBE_FAILED}


def must_keep_relay_on(snapshot: SlotSnapshot) -> bool:
    """Return whether the startup must not power-cycle a relay, because a user may have suspended the machine.

    A meter cannot tell sleep from off. A slot whose own shutdown leaves the relay on needs that power cycle for every
    startup, so it is protected only after recent use, or while it reports a missing kubelet.
    """
    slot = snapshot.slot
    owner_may_have_suspended = snapshot.is_reclaimable and (_uses_relay(slot, PowerAction.OFF) or is_reported(slot))
    may_be_on = owner_may_have_suspended or snapshot.activity.recently_used or _is_down_without_shutdown(snapshot)
    return may_be_on and _uses_relay(slot, PowerAction.ON)


def _is_down_without_shutdown(snapshot: SlotSnapshot) -> bool:
    """Return whether a standalone machine or a host is down, and not only because the operator has shut it down."""
    slot, sent_at = snapshot.slot, snapshot.command.at
    if slot.spec.probe is None and not snapshot.is_host:
        return False
    if sent_at is None or _uses_relay(slot, PowerAction.OFF):
        return True
    last = slot.status.last_claim
    if last is None or last.reason is Reason.STARTUP_JOB_FAILED:
        return False  # For example, the plug was unreachable. The retry needs the same power cycle.
    has_failed_since = last.phase is ClaimPhase.FAILED and (last.requested_at or sent_at) > sent_at
    return has_failed_since or is_reported(slot)  # It may have booted with a broken probe.


def _uses_relay(slot: Node, action: PowerAction) -> bool:
    power = slot.spec.power
    return power is not None and any(is_relay(step.driver, step.settings) for step in driver_steps(power, action))
