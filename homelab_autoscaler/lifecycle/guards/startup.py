"""The guards that apply only to startups. `table` sets their order."""

from dataclasses import replace

from homelab_autoscaler.claim.deadlines import is_past_deadline
from homelab_autoscaler.lifecycle.guards.base import Delay, GuardInput
from homelab_autoscaler.lifecycle.rules import conditions
from homelab_autoscaler.lifecycle.rules.earlier_startup import earlier_startup_end
from homelab_autoscaler.lifecycle.rules.hosts import find_host_problem
from homelab_autoscaler.lifecycle.rules.off_time import find_off_time_wait
from homelab_autoscaler.lifecycle.rules.pause import cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.rules.throttle import has_boot_limit
from homelab_autoscaler.slot.depends_on import HOST_UNAVAILABLE
from homelab_autoscaler.slot.paused_timers import PausedTimers


def not_woken(inputs: GuardInput) -> Delay | None:
    """Start a machine only on mains power, and while a request that wakes it counts."""
    slot, requests = inputs.snapshot.slot, inputs.request_input
    if cut := inputs.snapshot.power_cut:
        return Delay("PowerCut", cut.message)
    if requests.wakes:
        return None
    if not requests.counted:
        return Delay.without_condition("NotRequested", "nothing requests the machine any more")
    message = (
        f"{requests.counted[0].requester} only keeps the machine on while it is running. To power it on, run "
        f"`homelab-autoscaler on {slot.name}`"
    )
    return Delay("NotWoken", message)


def already_running(inputs: GuardInput) -> Delay | None:
    """Do not start a machine that is running without a Ready Node."""
    snapshot = inputs.snapshot
    if found_machine_running(snapshot) or cordon_pause_end(snapshot) is not None:
        pause = PausedTimers.read_active(snapshot.owning_claim, snapshot.now)
        message = (
            f"Node {snapshot.node_name} is not Ready, but the machine is running or rebooting, so it is not powered "
            "on. The operator waits until the kubelet has been gone for one boot window. Check `kubectl describe node "
            f"{snapshot.node_name}`, or restart the kubelet."
        )
        if snapshot.slot.spec.probe:
            message = "the machine is running, but its readiness probe fails. Fix the service or spec.probe.readiness"
        return Delay("NodeNotReady", message, pause.until if pause else None)
    return None


def earlier_startup(inputs: GuardInput) -> Delay | None:
    """Do not start a machine that is in the boot of an earlier claim."""
    if earlier_startup_end(inputs.snapshot) is None:
        return None
    return replace(Delay.from_condition(conditions.earlier_startup_running(), inputs.retry_at), is_throttled=True)


def claim_not_admitted(inputs: GuardInput) -> Delay | None:
    """Start a machine only for a claim that has an attempt number within the limit and is not past its deadline.

    The claim controller assigns the attempt number, and ends a claim that is over either limit.
    """
    claim, limit = inputs.snapshot.owning_claim, inputs.settings.max_attempts
    if claim is None or (0 < claim.status.attempt <= limit and not is_past_deadline(claim, inputs.snapshot.now)):
        return None
    message = f"waiting for the operator to check the attempt limit and deadline of claim {claim.name}"
    return Delay.without_condition("ClaimNotAdmitted", message)


def renamed_node(inputs: GuardInput) -> Delay | None:
    """Do not start a machine that runs under a Node name without a slot.

    The expected Node would never become ready, so the startup would fail.
    """
    snapshot, other_name = inputs.snapshot, inputs.snapshot.identity.other_node_name
    may_run_under_other_name = other_name and snapshot.node is not None and not snapshot.boot.is_shut_down
    if not may_run_under_other_name or inputs.operator.protection.slots_for_node(other_name):
        return None
    until = inputs.after(inputs.settings.monitor_poll)
    return Delay.without_condition("NodeRenamed", f'the machine is already running as node "{other_name}"', until)


def host_not_ready(inputs: GuardInput) -> Delay | None:
    """Start a machine only while each slot in its `spec.dependsOn` is usable and has a ready claim."""
    snapshot, until = inputs.snapshot, inputs.retry_at
    if not snapshot.awaited_host:
        return None
    if problem := find_host_problem(snapshot, inputs.request_input):
        return Delay(HOST_UNAVAILABLE, problem, until)
    return Delay("WaitingForHost", f"waiting for its host {snapshot.awaited_host} to become ready", until)


def just_powered_off(inputs: GuardInput) -> Delay | None:
    """Leave a machine off for its `spec.minOffTime`."""
    wait = find_off_time_wait(inputs.snapshot)
    return Delay.from_condition(wait.condition, wait.until or inputs.retry_at) if wait else None


def startup_throttled(inputs: GuardInput) -> Delay | None:
    """Respect the boot limit of the slot's electrical circuit."""
    wait = inputs.operator.circuit_wait(inputs.snapshot) if has_boot_limit(inputs.snapshot) else None
    return replace(Delay.from_condition(wait, inputs.retry_at), is_throttled=True) if wait else None
