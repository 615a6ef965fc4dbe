"""Decides when a drain times out, which pods it waits for, and whether it is forced. Makes no API calls.

A *forced* drain deletes the pods that cannot be evicted and lets the power-off proceed. Any other drain keeps the
machine on for as long as it takes. See docs/design/crash-safety.md.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Drain, OnDrainTimeout, Reason, UpsState
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND, source_of
from homelab_autoscaler.claim.transitions import STARTUP_FAILURES, end_reason
from homelab_autoscaler.lifecycle.drain.eviction import is_overdue
from homelab_autoscaler.lifecycle.node.patches import is_unschedulable
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.slot.ignored_pods import is_ignored, is_instance_manager
from homelab_autoscaler.slot.moved_pods import owner_uid
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.tolerations import describe_drain_toleration, parse_tolerations

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.core import Pod
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_MAX_ID_LENGTH: Final = 100
_MAX_EVICTED_ONCE: Final = 500
"""Enough UIDs for the pods of a full node and their controllers."""


def current_drain_start(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the drain for the owning claim, or for the unclaimed slot, began. None if it has not.

    The slot's progress record is authoritative. If it has no start, the time of the Node's draining taint is used. A
    paused drain counts as not begun, and so does a start in the future.
    """
    record = ShutdownProgress.read(snapshot.slot)
    claim_uid = snapshot.owning_claim.uid if snapshot.owning_claim else ""
    if record.claim_uid != claim_uid or record.drain_paused:
        return None
    started_at = record.drain_started_at
    if started_at is None and record.job_name and snapshot.node is not None:
        started_at = drain_taint_time(snapshot.node)
    return started_at if started_at is not None and started_at <= snapshot.now else None


def claim_drain_timeout(snapshot: SlotSnapshot) -> timedelta | None:
    """Return the claim's drain timeout, or None if the pool's applies.

    A user can change the claim's timeout at any time. Before the drain, any value applies. Once the drain has begun, a
    new value applies only if it does not extend the drain.
    """
    requested = snapshot.owning_claim.spec.drain_timeout if snapshot.owning_claim else None
    if current_drain_start(snapshot) is None:
        return requested
    recorded = snapshot.shutdown_progress.drain_timeout  # None if the drain is using the pool's timeout.
    in_effect = _pool_drain_spec(snapshot).timeout if recorded is None else recorded
    return recorded if requested is None or requested > in_effect else requested


def effective_drain_spec(snapshot: SlotSnapshot) -> Drain:
    """Return the pool's drain settings, changed by the claim's timeout and by the cases that always force."""
    if snapshot.has_kill_switch_on or snapshot.is_forced:
        return Drain(timeout=timedelta(), on_timeout=OnDrainTimeout.FORCE)
    if (timeout := shed_drain_timeout(snapshot)) is not None:
        return Drain(timeout=timeout, on_timeout=OnDrainTimeout.FORCE)
    pool = _pool_drain_spec(snapshot)
    timeout = claim_drain_timeout(snapshot)
    return Drain(
        timeout=pool.timeout if timeout is None else timeout,
        on_timeout=OnDrainTimeout.FORCE if _failed_boot_at(snapshot) else pool.on_timeout,
    )


def drain_deadline(snapshot: SlotSnapshot) -> datetime:
    """Return when the drain times out. Without a running kubelet it already has, because no pod can terminate."""
    if not snapshot.needs_drain:
        return snapshot.now
    return (current_drain_start(snapshot) or snapshot.now) + effective_drain_spec(snapshot).timeout


def pods_to_wait_for(snapshot: SlotSnapshot, pods: Sequence[Pod]) -> list[Pod]:
    """Return the pods that keep the machine on, out of those that the drain has to remove.

    A terminating pod needs no protection from its PodDisruptionBudget any more, and might never disappear. So it does
    not count if its kubelet has stopped, or if both its grace period and the drain timeout have passed.
    """
    pods = [pod for pod in pods if not is_ignored_replacement(snapshot, pod)]
    if not snapshot.needs_drain:
        return [pod for pod in pods if not pod.deleting]
    timed_out = snapshot.now >= drain_deadline(snapshot)
    return [pod for pod in pods if not (timed_out and is_overdue(pod, snapshot.now))]


def protects_pod_data(snapshot: SlotSnapshot) -> bool:
    """Return whether pods with data in an `emptyDir` stay. Only a forced shutdown or a reclaim may delete it."""
    return snapshot.needs_drain and not (snapshot.is_forced_off or snapshot.boot.is_reclaim_due)


def is_ignored_replacement(snapshot: SlotSnapshot, pod: Pod) -> bool:
    """Return whether a pod that the pool ignores has arrived despite the cordon of an idle release.

    Like a DaemonSet's pod, it would come back after each eviction, so the drain leaves it alone.
    """
    started_at = current_drain_start(snapshot) if is_cancelled_if_stuck(snapshot) else None
    if started_at is None or not is_ignored(pod, snapshot.group):
        return False
    return pod.was_scheduled_after(started_at) or bool(
        find_replacements([pod], snapshot.shutdown_progress.evicted_once)
    )


def find_evicted_once(snapshot: SlotSnapshot, pods: Sequence[Pod], started_at: datetime) -> tuple[str, ...]:
    """Return `ShutdownProgress.evicted_once` with the pods that tolerate the drain, or have arrived during it."""
    # A pod that has arrived on a schedulable Node does not show that its replacement would.
    is_cordoned = snapshot.node is not None and is_unschedulable(snapshot.node)
    known = snapshot.shutdown_progress.evicted_once if is_cordoned or not snapshot.needs_drain else ()
    uids = dict.fromkeys(known)
    for pod in pods:
        may_return = drain_toleration(pod) or (
            is_cordoned and (pod.metadata.creation_timestamp or started_at) >= started_at
        )
        if may_return and not pod.deleting and workload_id(pod) not in known:
            siblings = (other.uid for other in pods if workload_id(other) == workload_id(pod))
            uids |= dict.fromkeys((*siblings, workload_id(pod)))
    return tuple(uids)[:_MAX_EVICTED_ONCE]


def find_replacements(pods: Sequence[Pod], evicted_once: Sequence[str]) -> dict[str, str]:
    """Return why each replacement is not evicted, by UID. Evicting it again and again would never end the drain."""
    returned = (pod for pod in pods if workload_id(pod) in evicted_once and pod.uid not in evicted_once)
    return {pod.uid: describe_return(pod) for pod in returned if not pod.deleting}


def describe_return(pod: Pod) -> str:
    """Return why the cordon has not kept this pod away."""
    cause = f"its {toleration}" if (toleration := drain_toleration(pod)) else "a setting such as spec.nodeName"
    return f"it came back to the cordoned node because of {cause}"


def drain_toleration(pod: Pod) -> str:
    """Describe the toleration that lets the pod onto a node during its drain, or return ""."""
    return describe_drain_toleration(parse_tolerations(pod.spec.tolerations))


def workload_id(pod: Pod) -> str:
    """Return what a pod shares with its replacement: its controller's UID, or else its name."""
    return owner_uid(pod) if pod.metadata.controller_owner() else f"{pod.namespace}/{pod.name}"[-_MAX_ID_LENGTH:]


def forces_on_timeout(snapshot: SlotSnapshot, pods: Sequence[Pod] | None) -> bool:
    """Return whether the drain is forced at its timeout. `pods` are the remaining pods, or None if they are unknown."""
    if snapshot.has_kill_switch_on or snapshot.is_forced or shed_drain_timeout(snapshot) is not None:
        return True
    if is_cancelled_if_stuck(snapshot) and (pods is None or any(map(is_instance_manager, pods))):
        return False  # The machine may have the last replica of a Longhorn volume. The release is given up instead.
    if _pool_drain_spec(snapshot).on_timeout is OnDrainTimeout.FORCE:
        return True
    boot_at = _failed_boot_at(snapshot)
    # A running machine also gets a power-on command if its Node is not Ready. Its pods are older than that command.
    return boot_at is not None and pods is not None and all(pod.was_scheduled_after(boot_at) for pod in pods)


def describe_force_limit(snapshot: SlotSnapshot) -> str:
    """Return the end of a sentence about `onTimeout: Force`, if wake on demand may cancel the drain instead, or ""."""
    return ", unless a PodDisruptionBudget still protects a pod" if is_cancelled_if_stuck(snapshot) else ""


def skips_waits(snapshot: SlotSnapshot) -> bool:
    """Return whether the power-off waits neither for deleted pods to exit nor for volumes to detach."""
    if not snapshot.needs_drain or snapshot.has_kill_switch_on:
        return True
    if (timeout := shed_drain_timeout(snapshot)) is not None:
        return timeout == timedelta()
    pool, timeout = _pool_drain_spec(snapshot), claim_drain_timeout(snapshot)
    return pool.on_timeout is OnDrainTimeout.FORCE and (pool.timeout if timeout is None else timeout) == timedelta()


def shed_drain_timeout(snapshot: SlotSnapshot) -> timedelta | None:
    """Return the pool's `ups.drainTimeout` while it is shedding, unless the machine is drained for its owner."""
    cut = snapshot.power_cut
    is_shedding = cut is not None and cut.state is UpsState.SHEDDING and not snapshot.boot.is_reclaim_due
    return cut.drain_timeout if cut and is_shedding else None


def is_cancelled_if_stuck(snapshot: SlotSnapshot) -> bool:
    """Return whether wake on demand takes the machine back if its drain makes no progress."""
    claim, group = snapshot.owning_claim, snapshot.group
    if claim is None or not claim.deleting or snapshot.is_kept_from_pods:
        return False
    is_closed = end_reason(claim) is Reason.SCHEDULE_ENDED and not snapshot.is_on_demand_outside_windows
    is_on_demand = source_of(claim) is WAKE_ON_DEMAND or (group is not None and group.spec.wake_on_demand is not None)
    return is_on_demand and not is_closed


def _pool_drain_spec(snapshot: SlotSnapshot) -> Drain:
    return snapshot.group.spec.drain if snapshot.group else Drain()


def _failed_boot_at(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the power-on command was sent, if the owning claim sent one and then failed to become ready."""
    claim = snapshot.owning_claim
    return claim.status.power_requested_at if claim and claim.status.reason in STARTUP_FAILURES else None
