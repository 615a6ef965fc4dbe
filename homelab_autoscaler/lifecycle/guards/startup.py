"""The guards that apply only to startups. `table` sets their order."""

from __future__ import annotations

from dataclasses import replace

from homelab_autoscaler.claim.deadlines import is_past_deadline
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.pause import cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.startup.earlier_boot import earlier_boot_deadline
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.requests import why_unreadable


def not_woken(inputs: GuardInput) -> Blocked | None:
    """Start a machine only while a request that wakes it counts, and its stored requests are readable."""
    slot, requests = inputs.snapshot.slot, inputs.request_input
    if problem := why_unreadable(slot):
        return Blocked("RequestsUnreadable", f"the machine is not powered on, because {problem}")
    if requests.wakes:
        return None
    if not requests.counted:
        return Blocked.without_condition("NotRequested", "nothing requests the machine any more", Effect.DELAY)
    message = (
        f"{requests.counted[0].requester} only keeps the machine on while it is running. To power it on, run "
        f"`homelab-autoscaler claim {slot.name}`"
    )
    return Blocked("NotWoken", message)


def already_running(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine that is running or rebooting, although its Node is not Ready."""
    snapshot = inputs.snapshot
    if not found_machine_running(snapshot) and cordon_pause_end(snapshot) is None:
        return None
    pause = PausedTimers.read_active(snapshot.owning_claim, snapshot.now)
    return Blocked.from_condition(conditions.node_not_ready(snapshot.node_name), pause.until if pause else None)


def power_cut(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine while its UPS is on battery, or until its pool resumes after shedding."""
    cut = inputs.snapshot.power_cut
    return Blocked("PowerCut", cut.message) if cut else None


def claim_not_admitted(inputs: GuardInput) -> Blocked | None:
    """Start a machine only for a claim that has an attempt number within the limit and is not past its deadline.

    The claim controller assigns the attempt number, and ends a claim that is over either limit.
    """
    claim, limit = inputs.snapshot.owning_claim, inputs.settings.max_attempts
    if claim is None or (0 < claim.status.attempt <= limit and not is_past_deadline(claim, inputs.snapshot.now)):
        return None
    message = f"waiting for the operator to check the attempt limit and deadline of claim {claim.name}"
    return Blocked.without_condition("ClaimNotAdmitted", message, Effect.PAUSE)


def node_renamed(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine that is already running under another Node name, unless a slot has that name.

    The expected Node would never become ready, so the startup would fail. The shutdown after that failure would kill
    the pods on the renamed Node, which was never drained.
    """
    snapshot, other_name = inputs.snapshot, inputs.snapshot.identity.other_node_name
    may_run_under_other_name = other_name and snapshot.node is not None and not snapshot.shutdown_succeeded_since_boot
    if not may_run_under_other_name or inputs.operator.has_slot_for(other_name):
        return None
    until = inputs.after(inputs.settings.monitor_poll)
    return Blocked.without_condition(
        "NodeRenamed", f'the machine is already running as node "{other_name}"', Effect.DELAY, until
    )


def earlier_boot(inputs: GuardInput) -> Blocked | None:
    """Send no second power-on command during the boot that a superseded claim began."""
    if earlier_boot_deadline(inputs.snapshot, inputs.settings) is None:
        return None
    until = inputs.after(inputs.settings.retry_interval)
    return replace(Blocked.from_condition(conditions.earlier_startup_running(), until), is_throttled=True)


def startup_throttled(inputs: GuardInput) -> Blocked | None:
    """Respect the boot limit of the slot's electrical circuit."""
    wait = inputs.operator.circuit_wait(inputs.snapshot) if inputs.snapshot.slot.spec.circuit else None
    until = inputs.after(inputs.settings.retry_interval)
    return replace(Blocked.from_condition(wait, until), is_throttled=True) if wait else None
