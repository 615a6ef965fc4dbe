"""The guards that keep a machine on while other machines, pods or people use it. `table` sets their order."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.lifecycle.drain.policy import shed_drain_timeout
from homelab_autoscaler.lifecycle.guards.base import Delay, GuardInput
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.hosts import find_running_dependent
from homelab_autoscaler.lifecycle.rules.left_on import LEFT_ON
from homelab_autoscaler.power.result import FAILED_ANSWERS, Activity
from homelab_autoscaler.slot.depends_on import HostRecord

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_MOUNTED: Final = "Mounted"


def left_on(cause: Callable[[SlotSnapshot], str]) -> Callable[[GuardInput], Delay | None]:
    """Return the guard for a function of `lifecycle/rules/left_on.py`."""

    def check(inputs: GuardInput) -> Delay | None:
        message = cause(inputs.snapshot)
        return Delay(LEFT_ON, message) if message else None

    check.__name__ = cause.__name__
    return check


def dependent_running(inputs: GuardInput) -> Delay | None:
    """A host stays on while a dependent is on, starting or stopping, even if that machine's slot was deleted."""
    host = inputs.snapshot
    if name := find_running_dependent(host):
        fix = f"To power it off, run `homelab-autoscaler off {name}`"
    elif name := next((name for name in HostRecord.read(host.slot).running if host.related(name) is None), ""):
        fix = (
            f"Slot {name} was deleted. Create that slot again, or end the dependency with `kubectl annotate node.infra "
            f"{host.slot.name} -n {host.slot.namespace} {HostRecord.annotation}-`"
        )
    else:
        return None
    message = f"machine {name} depends on this machine and may still be on. {fix}"
    return Delay("DependentRunning", message, inputs.retry_at)


def guest_running(inputs: GuardInput) -> Delay | None:
    """A guest keeps its machine on. A forced shutdown ignores a failed check, so the answer before that stands."""
    snapshot, record = inputs.snapshot, inputs.snapshot.activity
    if not (record.has_guest and activity.asks_for_guests(snapshot)):
        return None
    if record.answer is Activity.GUEST:
        return _wait_for_check(inputs, activity.describe_answer(record))
    problem = f", and the check has failed since: {record.message}" if record.answer else ""
    earlier = replace(record, answer=Activity.GUEST, message=f"its activity check last reported a guest{problem}")
    return _wait_for_check(inputs, activity.describe_answer(earlier)) if snapshot.is_forced_off else None


def guests_unknown(inputs: GuardInput) -> Delay | None:
    """Only a working activity check shows that a host has no guests."""
    snapshot = inputs.snapshot
    has_failed = snapshot.is_host and snapshot.activity.answer in FAILED_ANSWERS
    return _wait_for_check(inputs, activity.describe_answer(snapshot.activity)) if has_failed else None


def in_use(inputs: GuardInput) -> Delay | None:
    """A machine that is in use, or whose activity check has failed, stays on."""
    wait = activity.find_shutdown_wait(inputs.snapshot)
    return _wait_for_check(inputs, wait) if wait and wait.reason != activity.CHECKING.reason else None


def unchecked(inputs: GuardInput) -> Delay | None:
    """The cordon and the creation of the Job each need a recent answer. The Job itself asks again."""
    snapshot, job = inputs.snapshot, inputs.job
    wait = activity.find_shutdown_wait(snapshot, timedelta.max if job else activity.MAX_ANSWER_AGE)
    if job and not job.suspended and snapshot.slot.spec.activity_check and not activity.runs_full_check(job):
        wait = activity.CHECKING  # The shutdown is no longer forced, but its Job would ignore use.
    if wait is None or wait.reason != activity.CHECKING.reason:
        return None
    return _wait_for_check(inputs, wait)


def _wait_for_check(inputs: GuardInput, wait: Condition) -> Delay:
    return Delay.from_condition(wait, inputs.retry_at)


def mounted(inputs: GuardInput) -> Delay | None:
    """A machine stays on while a pod may have mounted its share."""
    if not _may_have_share(inputs.snapshot):
        return None
    slot, operator = inputs.snapshot.slot, inputs.operator
    # A node rarely has a share, so all pods are listed only for the last check before its power command.
    pods = operator.mounts.pods(slot, uncached=operator.uncached and bool(slot.spec.probe or inputs.job))
    force = f". To power it off anyway, which can lose data, run `homelab-autoscaler off {slot.name} --force`"
    if pods is None:
        message = "the operator cannot read the pods and volumes, so a share may be mounted. If this lasts, run"
        return Delay("MountsUnknown", f"{message} `homelab-autoscaler doctor`{force}", inputs.retry_at)
    if not pods:
        return None
    pod, fix = pods[0]
    advice = f". To end the mount, {fix}" if fix else force
    return Delay(_MOUNTED, f"the machine stays on while pod {pod} mounts its share{advice}", inputs.retry_at)


def _may_have_share(snapshot: SlotSnapshot) -> bool:
    return snapshot.slot.spec.probe is not None or snapshot.node is not None


def mounted_by_shed_node(inputs: GuardInput) -> Delay | None:
    """In a power cut, a machine is powered off after the nodes that mount its share."""
    if shed_drain_timeout(inputs.snapshot) is None or not _may_have_share(inputs.snapshot):
        return None
    for name in inputs.operator.mounts.nodes(inputs.snapshot.slot):
        node = inputs.operator.node_snapshot(name)
        if node is not None and node.may_be_running and _waits_in_power_cut(inputs.snapshot, node, inputs.settings):
            message = f"the machine is powered off after {node.slot.name}, which mounts its share"
            return Delay(_MOUNTED, message, inputs.after(inputs.settings.ups_poll))
    return None


def _waits_in_power_cut(server: SlotSnapshot, client: SlotSnapshot, settings: Settings) -> bool:
    """Return whether a shed NAS still waits for a node that mounts its share. The battery limits that wait."""
    if server.group is None or client.group is None or client.group.spec.ups is None:
        return False
    cut, own, other = client.power_cut, server.group.status.ups, client.group.status.ups
    if own is None or own.since is None or server.group.spec.ups is None:
        return False
    if cut is not None and not client.is_shed and client.group.spec.ups.nut == server.group.spec.ups.nut:
        return True  # The client's pool sheds later, at the latest when their battery is low.
    since = max(own.since, other.since) if client.is_shed and other and other.since else own.since
    wait = timedelta(seconds=settings.retry_interval)  # Each pool reads its UPS at a different time.
    # A shed machine that still has its claim after that is kept on by a guard.
    is_kept_on = client.is_shed and (client.is_reclaimed or any(claim.wants_machine for claim in client.claims))
    if cut is not None and not is_kept_on:
        wait += 2 * cut.drain_timeout + timedelta(seconds=settings.power_off_wait)  # Pods, then volumes.
    return abs(server.now - since) < wait
