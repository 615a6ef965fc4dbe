"""What pods need from one slot now. This decides between claims, and before a claim is released."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.sources import ROLLOUT, WAKE_ON_DEMAND, source_of
from homelab_autoscaler.controllers.demand.mounts import WatchedMounts
from homelab_autoscaler.demand.idle import find_min_size_request
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.usage import Usage
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput, find_veto
from homelab_autoscaler.runtime import IncompleteListError
from homelab_autoscaler.slot.schedule_mode import CLOSED_SCHEDULE_FIX

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.controllers.demand.workloads import Workloads
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_UNKNOWN_PODS: Final = "the pods on its node"
_NODE_STARTUP_WAIT: Final = timedelta(minutes=5)
"""A node that has just come up is NotReady or tainted at first. Pending pods keep it on for this long."""


class PodRequests:
    """Finds the requests of pods from the pods themselves, which only the running operator can do.

    Attributes:
        workloads: The cached pods and volumes.
        mounts: The mounts of the machines' shares.
        blocked: By slot UID, the pods that *off* or a closed schedule blocks. The wake controller sets this.
    """

    def __init__(self, workloads: Workloads, trigger: Trigger) -> None:
        self.workloads, self.mounts = workloads, WatchedMounts(workloads)
        self.blocked: dict[str, list[str]] = {}
        self._trigger = trigger

    def find_blocked(self, inputs: RequestInput) -> Iterator[MachineRequest]:
        """Yield the requests of pods that *off* or a closed schedule overrules. Only the status shows them."""
        snapshot, pods = inputs.snapshot, self.blocked.get(inputs.snapshot.slot.uid, ())
        veto = find_veto(inputs, WAKE_ON_DEMAND) if pods else None
        if snapshot.keep_off:
            yield from (MachineRequest(WAKE_ON_DEMAND, pod) for pod in pods)
        elif veto and veto.reason is Reason.SCHEDULE_ENDED and not (snapshot.live_claim or snapshot.is_running):
            message = f"{veto.message}. {CLOSED_SCHEDULE_FIX}"
            yield from (MachineRequest(WAKE_ON_DEMAND, pod, overruled_by=message) for pod in pods)

    def __call__(self, inputs: RequestInput) -> Iterator[MachineRequest]:
        """Keep a machine that is on, or has a claim, for the pods that need it and for the pool's `minSize`."""
        snapshot, group, claim = inputs.snapshot, inputs.snapshot.group, inputs.snapshot.owning_claim
        was_woken = claim is not None and claim.active and source_of(claim) in {WAKE_ON_DEMAND, ROLLOUT}
        if group is None or not (group.spec.wake_on_demand or was_woken) or not _may_keep_on(inputs):
            return
        is_in_pool = (claim and claim.active) or snapshot.unclaimed_since_resume
        if is_in_pool and snapshot.is_usable and (request := find_min_size_request(inputs)):
            yield replace(request, is_polled=True)
        elif requester := (snapshot.node and self._find_requester(inputs)) or self._find_waiting_pod(inputs):
            yield MachineRequest(WAKE_ON_DEMAND, requester, wakes=_may_wake(snapshot), is_polled=True)

    def _find_waiting_pod(self, inputs: RequestInput) -> str:
        """Return the first pod that names or mounts the machine, or that is pending and waits for it, or ""."""
        snapshot, slot, claim = inputs.snapshot, inputs.snapshot.slot, inputs.snapshot.live_claim
        # A drain asks in each of its steps, which is too often to list all pods.
        is_uncached = inputs.operator.uncached and snapshot.node is None
        view = self.workloads.uncached_view() if is_uncached else self.workloads.view()
        if view is None or snapshot.group is None or snapshot.group.spec.wake_on_demand is None:
            return ""
        planner = WakePlanner(view, self._trigger, inputs.settings, snapshot.now)
        needs = planner.needs
        if blocking := needs.blocking_pods(slot):
            is_awaited = snapshot.is_running or any(not need.why_no_wake for need in needs.of_slot(slot))
            return blocking[0].pod.requester if is_awaited else ""
        pods = planner.waiting_pods(slot, claim)
        return pods[0].requester if pods else ""

    def _find_requester(self, inputs: RequestInput) -> str:
        """Return the oldest pod that needs the machine, or "". If the pods cannot be judged, every pod needs it."""
        snapshot, uncached, view = inputs.snapshot, inputs.operator.uncached, self.workloads.view()
        if view is None:
            # Just after a restart, only the uncached checks object. The drain waits for the cache, and is not aborted.
            is_syncing = not uncached and self.workloads.find_failure() is None
            return "" if is_syncing or inputs.operator.is_node_empty(snapshot.node_name) else _UNKNOWN_PODS
        try:
            view = self.workloads.with_current_pods(view, snapshot.node_name) if uncached else view
        except IncompleteListError:
            return _UNKNOWN_PODS
        usage = Usage(view, self._trigger, snapshot.now, snapshot.clock_jump)
        blocking_pods = usage.find_blocking_pods(snapshot.slot, usage.pods_to_evict(snapshot.slot))
        return blocking_pods[0].pod.requester if blocking_pods else ""


def _may_wake(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine is claimed, or went down during a drain that its pods can still take back."""
    take_back, is_down = snapshot.take_back, not (snapshot.is_running or snapshot.boot.is_reclaim_due)
    return snapshot.live_claim is not None or bool(is_down and take_back.released_uid and not take_back.may_have_sent)


def _may_keep_on(inputs: RequestInput) -> bool:
    """Return whether pods may request the machine. Without an active claim, it must be able to run them soon."""
    snapshot, boot = inputs.snapshot, inputs.snapshot.boot
    if _may_wake(snapshot):
        return True
    is_starting = boot.since and snapshot.now - boot.since < _NODE_STARTUP_WAIT
    may_serve = snapshot.is_running and (is_starting or snapshot.node is None)  # Only a Node has to accept pods.
    return not boot.is_reclaim_due and (snapshot.is_usable or bool(may_serve))
