"""The guards of both startups and shutdowns. `table` sets their order."""

from datetime import datetime, timedelta

from homelab_api.driver_catalog import is_relay
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import Delay, GuardInput
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.power.request import POWER_CYCLE_PAUSE


def reclaimed(inputs: GuardInput) -> Delay | None:
    """No power command may reach a machine that its owner has reclaimed."""
    if not inputs.snapshot.is_reclaimed:
        return None
    return Delay.without_condition("Reclaimed", "the machine is reclaimed by its owner")


def invalid_slot(inputs: GuardInput) -> Delay | None:
    """Do nothing for a slot that is invalid."""
    snapshot = inputs.snapshot
    name_violation = inputs.operator.protection.name_violation(snapshot.node_name)
    message = snapshot.unsupported_spec or snapshot.slot.group_conflict or snapshot.namespace_conflict or name_violation
    return Delay.without_condition("InvalidSlot", message) if message else None


def other_controller(inputs: GuardInput) -> Delay | None:
    """Do nothing while the controller of homecluster-dev/homelab-autoscaler runs."""
    message = inputs.operator.other_controller(inputs.snapshot.now)
    return Delay("AnotherController", message, inputs.retry_at) if message else None


def unobserved(inputs: GuardInput) -> Delay | None:
    """Wait until this process has tried to read what the decision needs. Stored results may predate a restart."""
    snapshot, group, operator = inputs.snapshot, inputs.snapshot.group, inputs.operator
    is_startup = inputs.operation is Operation.START_NODE
    hosts = map(snapshot.related, snapshot.slot.spec.depends_on) if is_startup else ()
    may_be_wanted = not is_startup and group and group.spec.wake_on_demand and not snapshot.is_kept_from_pods
    if any(machine and machine.awaits_probe for machine in (snapshot, *hosts)):
        subject = "the probe's result"
    elif snapshot.has_unrecorded_boot:
        subject = "the machine's new boot"
    elif group and group.spec.ups and not operator.has_checked_ups(group):
        subject = "the UPS"
    elif may_be_wanted and operator.are_pods_syncing() and operator.is_node_empty(snapshot.node_name):
        subject = "the pods"  # If the node has pods, the drain's uncached check waits, and keeps its conditions.
    else:
        return None
    until = inputs.after(inputs.settings.requeue_delay)
    return Delay.without_condition("Unobserved", f"the operator has not read {subject} yet", until)


def no_longer_requested(inputs: GuardInput) -> Delay | None:
    """The decision table must still request this operation for the same claim."""
    snapshot = inputs.snapshot
    claim = snapshot.owning_claim
    job = inputs.job
    # The decision table must ignore the operation's own Job, or it would see the operation as already under way.
    job_uid = job.uid if job else ""
    if (claim.uid if claim else "") != inputs.claim_uid:
        message = "the slot's claim has changed"
    elif (
        inputs.operation is Operation.START_NODE and job and job.suspended and claim and claim.status.power_requested_at
    ):
        message = "a power-on command was already sent for this claim"
    elif next_event(snapshot.decision_input(ignore_job_uid=job_uid)) is not inputs.operation:
        message = "the operation is no longer needed"
    else:
        return None
    return Delay.without_condition("NotRequested", message)


def frozen(inputs: GuardInput) -> Delay | None:
    """A freeze stops all power actions in a pool."""
    if (freeze := inputs.snapshot.freeze) is None:
        return None
    return Delay(freeze.cause, freeze.describe("The machine is not powered on or off"), freeze.until)


def shared_device(inputs: GuardInput) -> Delay | None:
    """Send no command to a power device that could switch another slot's running or reclaimed machine."""
    conflict = inputs.operator.contested_device(inputs.snapshot.slot, inputs.operation)
    if conflict is None:
        return None
    return Delay(
        events.DEVICE_SHARED,
        f"{conflict.path}: {conflict.problem}, so a power command could reach the wrong machine. {conflict.fix}",
        inputs.retry_at,
        SlotCondition.NEEDS_HUMAN,
        warning=events.DEVICE_SHARED,
    )


def locked(inputs: GuardInput) -> Delay | None:
    """Wait for a lock that another process or tool holds."""
    error = inputs.operator.lock_conflict(inputs.snapshot.slot)
    return Delay.from_condition(conditions.locked(error), error.until) if error else None


def device_cooling_down(inputs: GuardInput) -> Delay | None:
    """Leave a pause between two Jobs that use the same power device. A relay stays off for ten seconds."""
    job = inputs.job
    until = inputs.operator.cooldown_until(job, inputs.snapshot.now) if job else None
    until = until or _relay_pause_end(inputs)
    if until is None:
        return None
    message = "pausing briefly after the previous Job on the same power device"
    return Delay("DeviceCooldown", message, until, condition_type=None, is_routine=True)


def _relay_pause_end(inputs: GuardInput) -> datetime | None:
    """Return until when a relay stays off. After a shorter outage, the machine may not notice it and stay off."""
    power, off_at = inputs.snapshot.slot.spec.power, inputs.snapshot.shutdown_ended_at()
    if inputs.operation is not Operation.START_NODE or power is None or off_at is None:
        return None
    until = off_at + timedelta(seconds=POWER_CYCLE_PAUSE)
    has_relay = any(is_relay(name, spec) for _, name, spec in power.drivers())
    return until if has_relay and inputs.snapshot.now < until else None
