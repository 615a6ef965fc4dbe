"""The guards that apply only to startups. `table` sets their order."""

from __future__ import annotations

from dataclasses import replace

from homelab_autoscaler.claim.deadlines import is_expired, is_past_deadline
from homelab_autoscaler.claim.sources import may_power_on
from homelab_autoscaler.lifecycle.guards.base import Blocked, Effect, GuardInput
from homelab_autoscaler.lifecycle.pause import cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.startup.earlier_boot import earlier_boot_deadline
from homelab_autoscaler.lifecycle.status import conditions
from homelab_autoscaler.slot.keep_off import unreadable_keep_off
from homelab_autoscaler.slot.paused_timers import PausedTimers


def claim_expired(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim whose `expiresAt` has passed."""
    claim = inputs.snapshot.owning_claim
    if claim is None or not is_expired(claim, inputs.snapshot.now):
        return None
    return Blocked.without_condition("Expired", "the claim has expired", Effect.CANCEL)


def kept_off(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine that a user keeps off. Unless the value is unreadable, its claim is about to end."""
    if problem := unreadable_keep_off(inputs.snapshot.slot):
        return Blocked("KeptOff", f"the machine is not powered on, because {problem}")
    if (keep_off := inputs.snapshot.keep_off) is None:
        return None
    return Blocked.without_condition("KeptOff", f"the machine is {keep_off.describe()}", Effect.CANCEL, keep_off.until)


def never_powers_on(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim that only keeps it on, for example after a manual power-on."""
    claim = inputs.snapshot.owning_claim
    if claim is None or may_power_on(claim):
        return None
    message = (
        f"claim {claim.name} only keeps the machine on while it is running. Power the machine on manually, or run "
        f"`homelab-autoscaler unclaim {claim.slot_name}`"
    )
    return Blocked("PoweredOnManually", message, effect=Effect.CANCEL)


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


def schedule_closed(inputs: GuardInput) -> Blocked | None:
    """Do not start a machine for a claim that a schedule is about to release, for example at the end of a window."""
    claim = inputs.snapshot.owning_claim
    objection = inputs.operator.schedule_objection(inputs.snapshot, claim) if claim else ""
    if not objection:
        return None
    until = inputs.after(inputs.settings.retry_interval)
    return Blocked.without_condition("ScheduleClosed", objection, Effect.DELAY, until)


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
