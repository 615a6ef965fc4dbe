"""Decides which machines to wake, and why a pending pod wakes none. See docs/design/wake-on-demand.md.

The wake controller, a dry run and `explain` all use `WakePlanner`. Its messages go into the events of pods, so they
contain no text or workload names of other users.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from decimal import Decimal
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, PowerState, WakeFor
from homelab_autoscaler.claim.attempts import creation_backoff
from homelab_autoscaler.claim.availability import (
    IGNORED_IN_HANDOVER,
    ObstacleKind,
    find_obstacles,
    is_ready_for_handover,
)
from homelab_autoscaler.claim.create import ClaimRequest
from homelab_autoscaler.claim.ranking import slot_rank
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND, is_in_target, source_of
from homelab_autoscaler.demand.backoff import (
    backoff_rejection,
    current_record,
    list_templates,
    templates_of,
)
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.freed_room import FreedRoom, RoomWait
from homelab_autoscaler.demand.pod_fit.choice import Choice, PendingPod, choose_machines
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.rooms import expected_room
from homelab_autoscaler.demand.pod_fit.topology import Topology
from homelab_autoscaler.demand.shutdown_wait import ENDED_BY_SHUTDOWN, ShutdownWait, find_shutdown_wait
from homelab_autoscaler.demand.upcoming import find_feature_wait, settled_at
from homelab_autoscaler.phase import has_foreign_cordon, observed_power
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.ignored_pods import is_ignored
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.reclaim_request import return_grace_end

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.availability import AvailabilityInput
    from homelab_autoscaler.claim.ranking import SlotRank
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.wake_backoff import WakeBackoff

_ALREADY_ON: Final = Rejection(
    RejectionCause.ALREADY_ON, "is already on, but the scheduler has not placed the pod there"
)
_IGNORED: Final = Rejection(RejectionCause.IGNORED, "is in a pool that ignores the pod")
_MISCONFIGURED: Final = "has an invalid slot"
_OBSTACLE_TEXTS: Final = {
    ObstacleKind.CLAIMED: "is shutting down",
    ObstacleKind.SHARED_NODE: _MISCONFIGURED,
    ObstacleKind.SHARED_DEVICE: _MISCONFIGURED,
    ObstacleKind.NEWER_SCHEMA: _MISCONFIGURED,
}
"""Replaces the messages that name other objects."""
_BLOCKERS: Final = frozenset({ObstacleKind.RECLAIMED, ObstacleKind.KEPT_OFF, ObstacleKind.POWER_CUT})
_FAILED_BOOT_COST: Final = Decimal(10**9)
"""Added to the cost of a machine whose last boot has just failed, so that the other machines are tried first."""
_TOPOLOGY_RECHECK: Final = timedelta(seconds=20)
"""A change of a running pod usually triggers no plan, but it can lift an anti-affinity or change a spread."""


@dataclass(frozen=True, slots=True)
class Wake:
    """A claim to create.

    Attributes:
        slot: The slot to claim.
        request: The claim's parameters.
        pods: The pods that wait for the machine. Empty if the claim is for the pool's `minSize`.
    """

    slot: Node
    request: ClaimRequest
    pods: Sequence[PodSummary] = ()


@dataclass(slots=True)
class WakePlan:
    """What wake on demand does now.

    Attributes:
        wakes: The claims to create, the most urgent first.
        deferred: The claims to create once their machines, which are shutting down, are off.
        powered_off: The slots of `deferred` that only wait for their last claim, because a device reports them off.
        cancels: The claims that no pod needs any more, and whose startup has not begun.
        waiting: The pods that wait for a machine that is already requested, each with its claim.
        unserved: The pods that no machine can take, each with the reason.
        blockers: See `Choice.blockers`.
    """

    wakes: list[Wake] = field(default_factory=list)
    deferred: list[Wake] = field(default_factory=list)
    powered_off: list[Node] = field(default_factory=list)
    cancels: list[NodeClaim] = field(default_factory=list)
    waiting: list[tuple[PodSummary, NodeClaim]] = field(default_factory=list)
    unserved: list[tuple[PodSummary, str]] = field(default_factory=list)
    blockers: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class PodVerdict:
    """Why a pod does or does not wake a machine.

    Attributes:
        message: The verdict as a sentence about the pod, without a final period.
        slot: The machine that is or will be powered on for the pod, or None.
        machines: For each other machine, why it is not chosen.
    """

    message: str
    slot: Node | None = None
    machines: dict[str, Rejection] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _Candidate:
    """A slot and its state. `claim` requests its machine, and `obstacle` is why it cannot be claimed.

    `shutdown` is the shutdown that has to end first. The machine is ranked as if it were off already.
    """

    slot: Node
    group: Group
    claim: NodeClaim | None
    obstacle: Rejection | None
    rank: SlotRank
    shutdown: ShutdownWait | None


def min_size_request(group: Group) -> ClaimRequest:
    """Return the claim that raises a pool to its `minSize`."""
    return ClaimRequest(
        WAKE_ON_DEMAND, group.spec.max_node_provision_time, requested_by=f"minSize of pool {group.name}"
    )


def describe_deferred(machine: str) -> str:
    """Return the message for a pod that waits for a machine that is shutting down."""
    return f"machine {machine} is shutting down, and will boot for this pod once it is off"


class WakePlanner:
    """Plans for one view of the cluster at one time. It makes no API requests.

    Args:
        earlier_waits: The `room_waits` of the last plan.

    Attributes:
        recheck_at: After `plan`, when the passing of time alone may change the result, or None.
    """

    def __init__(
        self,
        view: ClusterView,
        trigger: Trigger,
        settings: Settings,
        now: datetime,
        earlier_waits: Mapping[str, RoomWait] | None = None,
    ) -> None:
        self.recheck_at: datetime | None = None
        self._view = view
        self._earlier_waits = earlier_waits or {}
        self._trigger = trigger
        self._settings = settings
        self._now = now
        self._schedules = SlotSchedules(ScheduleStateCache())
        self._pools = [group for group in view.all(Group) if group.spec.wake_on_demand is not None]
        self._is_one_namespace = len({group.namespace for group in view.all(Group)}) <= 1
        self._candidates: dict[str, _Candidate] = {}

    @cached_property
    def records(self) -> dict[str, WakeBackoff]:
        """The up-to-date backoff record of each slot, by `key_of`."""
        return {key_of(slot): current_record(slot, self._view, self._settings, self._now) for slot in self._slots}

    @cached_property
    def room_waits(self) -> dict[str, RoomWait]:
        """The pods that wake no machine yet because terminating pods are about to leave room for them, by UID."""
        if not self._unschedulable:
            return {}
        freed = FreedRoom(self._view, self._now)
        waits = freed.assign(self._unschedulable, self._earlier_waits)
        for at in (*freed.deadlines.values(), *(wait.until for wait in waits.values())) if waits else ():
            self._recheck(at)
        return waits

    def plan(self) -> WakePlan:
        """Return what to do for all pending pods and all pools."""
        plan, choice = WakePlan(blockers=self._choice.blockers), self._choice
        for name, pods in choice.wake.items():
            entry = self._candidate(self._slots_by_name[name])
            request = ClaimRequest(
                WAKE_ON_DEMAND,
                entry.group.spec.max_node_provision_time,
                requested_by=pods[0].requester,
                annotations={names.ANNOTATION_WAKE_TEMPLATES: list_templates(pods)},
            )
            self._add_wake(plan, entry, request, pods)
        for pod in (entry.pod for entry in self._pending if self._is_in_scope(entry.pod)):
            if pod.key in choice.unplaced:
                plan.unserved.append((pod, choice.unplaced[pod.key]))
            elif claim := self._candidate(self._slots_by_name[choice.placed[pod.key]]).claim:
                plan.waiting.append((pod, claim))
        if choice.depends_on_other_pods:
            self._recheck(self._now + _TOPOLOGY_RECHECK)
        for group in self._pools:
            self._adjust_size(group, plan)
        return plan

    def explain(self, pod: PodSummary) -> PodVerdict:
        """Return the verdict for one pod. It takes the other pending pods into account."""
        if reason := self._why_ignored(pod):
            return PodVerdict(f"it wakes no machine, because {reason}")
        if not self._pools:
            return PodVerdict("it wakes no machine, because no pool has spec.wakeOnDemand")
        if pod.uid in self.room_waits:
            return PodVerdict(self.room_waits[pod.uid].describe())
        choice = self._choose(explain=pod.key)
        chosen, machines = choice.placed.get(pod.key), choice.rejected
        if chosen is not None:
            slot, action = self._slots_by_name[chosen], "it wakes" if chosen in choice.wake else "it waits for"
            is_deferred = (shutdown := self._candidate(slot).shutdown) and not shutdown.is_over(self._now)
            message = describe_deferred(chosen) if is_deferred else f"{action} machine {chosen}"
            wait = None if chosen in choice.wake else find_feature_wait(self._view, slot, self._now)
            return PodVerdict(f"{message}: {wait.message}" if wait else message, slot, machines)
        if not self._is_in_scope(pod):
            return PodVerdict("it is left to Cluster Autoscaler, because it is not tied to one machine", None, machines)
        return PodVerdict(f"no machine can take it: {choice.unplaced.get(pod.key, '')}", None, machines)

    def _add_wake(self, plan: WakePlan, entry: _Candidate, request: ClaimRequest, pods: Sequence[PodSummary]) -> None:
        claims = self._view.claims_of(entry.slot)
        wake, is_off = Wake(entry.slot, request.with_handover(claims), pods), entry.shutdown is None
        if entry.shutdown and entry.shutdown.is_over(self._now):
            is_off = not any(claim.active for claim in claims)
            plan.powered_off += [] if is_off else [entry.slot]
        (plan.wakes if is_off else plan.deferred).append(wake)

    def _adjust_size(self, group: Group, plan: WakePlan) -> None:
        """Add claims up to the pool's `minSize`, or cancel the claims above it that no pod needs."""
        slots, planned = self._view.slots_of(group), {key_of(wake.slot) for wake in plan.wakes}
        minimum = 0 if group.uses_cluster_autoscaler else group.spec.min_size
        surplus = self._size(group) + sum(key_of(slot) in planned for slot in slots) - minimum
        if surplus < 0:
            others = (self._candidate(slot) for slot in slots if key_of(slot) not in planned)
            free = [e for e in others if not (e.obstacle or e.shutdown) and not (e.claim and is_in_target(e.claim))]
            for entry in sorted(free, key=lambda entry: (self._cost(entry), entry.rank))[:-surplus]:
                plan.wakes.append(
                    Wake(entry.slot, min_size_request(group).with_handover(self._view.claims_of(entry.slot)))
                )
            return
        used = set(self._choice.placed.values())
        claims = (claim for slot in slots if self._name(slot) not in used for claim in self._view.claims_of(slot))
        plan.cancels += [claim for claim in claims if _can_cancel(claim)][:surplus]

    def _why_ignored(self, pod: PodSummary) -> str:
        if reason := self._trigger.why_ignored(pod):
            return reason
        if is_ignored(pod, None):
            return "it is a helper that exists only for its node"
        is_listed = self._pools and all(is_ignored(pod, group) for group in self._pools)
        return "it matches wakeOnDemand.ignorePods" if is_listed else ""

    def _is_in_scope(self, pod: PodSummary) -> bool:
        """Return whether wake on demand is responsible for the pod, and not only Cluster Autoscaler."""
        return pod.key in self._choice.pinned or any(not group.uses_cluster_autoscaler for group in self._pools)

    def _name(self, obj: Node | Group) -> str:
        return obj.name if self._is_one_namespace else key_of(obj)

    def _size(self, group: Group) -> int:
        return sum(any(map(is_in_target, self._view.claims_of(slot))) for slot in self._view.slots_of(group))

    def _recheck(self, at: datetime | None) -> None:
        if at is not None and at > self._now:
            self.recheck_at = min(at, self.recheck_at or at)

    @cached_property
    def _slots(self) -> list[Node]:
        """The slots of all pools. A machine in a pool without wake on demand may be booting with room to spare."""
        return [slot for group in self._view.all(Group) for slot in self._view.slots_of(group)]

    @cached_property
    def _slots_by_name(self) -> dict[str, Node]:
        return {self._name(slot): slot for slot in self._slots}

    @cached_property
    def _unschedulable(self) -> list[PendingPod]:
        pods = self._view.pods_on("") if self._pools else ()
        return [self._pending_pod(pod) for pod in pods if not self._why_ignored(pod)]

    @cached_property
    def _pending(self) -> list[PendingPod]:
        return [entry for entry in self._unschedulable if entry.pod.uid not in self.room_waits]

    @cached_property
    def _expected_pods(self) -> list[PodSummary]:
        """The pods of `room_waits`, as if they were on their nodes."""
        pods = (entry.pod for entry in self._unschedulable)
        return [wait.nominate(pod) for pod in pods if (wait := self.room_waits.get(pod.uid))]

    @cached_property
    def _backed_off(self) -> dict[str, WakeBackoff]:
        """The records that have an active backoff, by machine name."""
        records = {self._name(slot): self.records[key_of(slot)] for slot in self._slots}
        for record in records.values():
            for backoff in record.backoffs.values():
                self._recheck(backoff.until)
        return {name: record for name, record in records.items() if record.active(self._now)}

    def _pending_pod(self, pod: PodSummary) -> PendingPod:
        reasons = ((name, backoff_rejection(record, pod, self._now)) for name, record in self._backed_off.items())
        ignoring = (slot for group in self._pools if is_ignored(pod, group) for slot in self._view.slots_of(group))
        excluded = {name: why for name, why in reasons if why} | {self._name(slot): _IGNORED for slot in ignoring}
        return PendingPod(pod, self._view.needs_of(pod), excluded)

    @cached_property
    def _choice(self) -> Choice:
        return self._choose() if self._pending else Choice()

    def _choose(self, explain: str = "") -> Choice:
        nodes = self._view.all(CoreNode)
        # A pod that is terminating on a machine that is off disappears when the machine boots.
        off = {node.name for node in nodes if observed_power(node) is not PowerState.ON}
        off &= {slot.spec.kubernetes_node_name for slot in self._slots}
        pods = [pod for pod in self._view.all(PodSummary) if not (pod.state.node_name in off and pod.deleting)]
        topology = Topology(nodes, [*pods, *self._expected_pods])
        return choose_machines(
            self._pending, self._machines, self._limits, self._other_rooms, topology=topology, explain=explain
        )

    @cached_property
    def _limits(self) -> dict[str, int]:
        sizes = ((group, group.spec.max_size) for group in self._pools)
        return {self._name(group): max(0, size - self._size(group)) for group, size in sizes if size is not None}

    @cached_property
    def _other_rooms(self) -> list[Room]:
        own = {slot.spec.kubernetes_node_name for slot in self._slots}
        nodes = (node for node in self._view.all(CoreNode) if node.name not in own)
        return list(self._view.rooms_of(nodes, ()).values())

    @cached_property
    def _machines(self) -> list[MachineOption]:
        return [self._machine(entry) for entry in sorted(map(self._candidate, self._slots), key=self._preference)]

    def _preference(self, entry: _Candidate) -> tuple[bool, bool, SlotRank]:
        """Return the sort key that decides between equally good machines.

        A machine whose startup has begun is filled before one whose claim can still be cancelled. A machine that was
        just in use is woken again. If the machines alternated, none would boot often enough to be kept on.
        """
        was_just_used = self._now - entry.rank.last_used < timedelta(seconds=self._settings.flapping_pause)
        return not (entry.claim and entry.claim.committed), not was_just_used, entry.rank

    def _machine(self, entry: _Candidate) -> MachineOption:
        view, slot, settings = self._view, entry.slot, entry.group.spec.wake_on_demand
        node, name = view.node_of(slot), slot.spec.kubernetes_node_name
        pods = [*view.pods_on(name), *(pod for pod in self._expected_pods if pod.occupied_node == name)]
        room = expected_room(slot, entry.group, node, view.all(DaemonSetSummary), pods)
        machine = MachineOption(
            self._name(slot),
            self._name(entry.group),
            view.devices.with_drivers(room, slot, node),
            pinned_only=settings is not None and settings.pods is WakeFor.PINNED,
        )
        if entry.claim is None:
            return replace(machine, cost=self._cost(entry), obstacle=entry.obstacle)
        return replace(machine, is_requested=True, obstacle=self._why_no_room(entry.claim, entry.group, node))

    def _why_no_room(self, claim: NodeClaim, group: Group, node: CoreNode | None) -> Rejection | None:
        """Return why pending pods should not wait for a machine that is already requested, or None."""
        if not claim.committed and observed_power(node) is not PowerState.ON:
            if cut := find_power_cut(group):
                return Rejection(RejectionCause.BLOCKED, f"is unavailable, because {cut.message}")
            if reason := self._why_frozen(group):
                return reason
        if claim.phase is not ClaimPhase.READY:
            if source_of(claim).never_powers_on:
                return _unavailable("is waiting to be powered on manually")
            is_cordoned = node is not None and has_foreign_cordon(node) and observed_power(node) is PowerState.ON
            return _unavailable("is cordoned") if is_cordoned else None
        if observed_power(node) is not PowerState.ON:
            return _unavailable("is not responding")
        until = settled_at(self._view, claim, self._settings, self._now)
        self._recheck(until)
        return None if until is not None and self._now < until else _ALREADY_ON

    def _cost(self, entry: _Candidate) -> Decimal:
        if not entry.rank.must_boot:
            return Decimal(0)
        last, period = entry.slot.status.last_claim, timedelta(seconds=self._settings.wake_backoff)
        has_failed = last is not None and last.last_failure_at is not None and self._now < last.last_failure_at + period
        return entry.rank.hourly_rate + (_FAILED_BOOT_COST if has_failed or entry.rank.must_wait else 0)

    def _candidate(self, slot: Node) -> _Candidate:
        if key_of(slot) not in self._candidates:
            inputs = self._view.availability(slot)
            assert inputs.group is not None  # The slot was found through its Group.
            is_running = is_ready_for_handover(inputs) or self._is_returned(inputs)
            ignored = IGNORED_IN_HANDOVER if is_running else frozenset()
            rank = slot_rank(slot, inputs.node, self._now, self._settings, is_running=is_running)
            if shutdown := self._find_shutdown(inputs, ignored):
                is_running, ignored = False, ENDED_BY_SHUTDOWN
                rank = rank._replace(must_wait=False, must_boot=True, last_used=self._now)
            self._candidates[key_of(slot)] = _Candidate(
                slot,
                inputs.group,
                claim=next((claim for claim in inputs.claims if claim.wants_machine), None),
                obstacle=self._find_obstacle(inputs, inputs.group, ignored, is_running=is_running),
                rank=rank,
                shutdown=shutdown,
            )
        return self._candidates[key_of(slot)]

    def _find_shutdown(self, inputs: AvailabilityInput, ignored: Collection[ObstacleKind]) -> ShutdownWait | None:
        """Return the shutdown that keeps the slot from being claimed, if pods may wait for it."""
        shutdown = find_shutdown_wait(inputs, self._now, self._settings)
        kinds = (obstacle.kind for obstacle in find_obstacles(inputs, self._now, self._settings))
        if shutdown is None or not any(kind in ENDED_BY_SHUTDOWN and kind not in ignored for kind in kinds):
            return None
        self._recheck(shutdown.until)
        self._recheck(shutdown.off_at)
        return shutdown

    def _is_returned(self, inputs: AvailabilityInput) -> bool:
        """Return whether the owner has returned the machine, which stays on for a while in case it is needed."""
        until, is_on = return_grace_end(inputs.slot), observed_power(inputs.node) is PowerState.ON
        return is_on and until is not None and self._now < until and not any(claim.active for claim in inputs.claims)

    def _find_obstacle(
        self, inputs: AvailabilityInput, group: Group, ignored: Collection[ObstacleKind], *, is_running: bool
    ) -> Rejection | None:
        """Return why the slot cannot be claimed now, or None."""
        slot, now = inputs.slot, self._now
        if group.spec.wake_on_demand is None:
            return Rejection(RejectionCause.NO_WAKE_ON_DEMAND, "is in a pool without spec.wakeOnDemand")
        if group.deleting:
            return _unavailable("is in a pool that is being deleted")
        if blocker := self._find_blocker(inputs, group):
            return blocker
        for obstacle in find_obstacles(inputs, now, self._settings):
            if obstacle.kind not in ignored:
                self._recheck(obstacle.until)
                return _unavailable(_OBSTACLE_TEXTS.get(obstacle.kind, f"is unavailable, because {obstacle.message}"))
        return self._find_wait(slot, is_running=is_running)

    def _find_blocker(self, inputs: AvailabilityInput, group: Group) -> Rejection | None:
        """Return what outranks every wake of the machine, whatever state it is in, or None."""
        obstacle = next(find_obstacles(inputs, self._now, self._settings), None)
        if obstacle is not None and obstacle.kind in _BLOCKERS:
            self._recheck(obstacle.until)
            return Rejection(RejectionCause.BLOCKED, f"is unavailable, because {obstacle.message}")
        closed = self._schedules.find_closed(self._view.schedules_of(inputs.slot), self._now)
        if closed is not None and closed.kill_switch:
            return Rejection(RejectionCause.BLOCKED, "is blocked by its kill switch")
        return self._why_frozen(group)

    def _why_frozen(self, group: Group) -> Rejection | None:
        freeze = find_active_freeze(group, self._now)
        self._recheck(freeze.until if freeze else None)
        return Rejection(RejectionCause.FROZEN, "is in a frozen pool") if freeze else None

    def _find_wait(self, slot: Node, *, is_running: bool) -> Rejection | None:
        """Return why a free slot has to wait for its schedule or after a failure, or None."""
        now = self._now
        if closed := self._schedules.find_closed(self._view.schedules_of(slot), now):
            self._recheck(closed.until)
            return _unavailable(closed.rejection)
        last = slot.status.last_claim
        if last is not None and last.phase is ClaimPhase.FAILED and last.finished_at is not None and not is_running:
            retry_at = last.finished_at + creation_backoff(last.attempt)
            if last.finished_at <= now < retry_at:
                self._recheck(retry_at)
                retry_time = format_time(retry_at.replace(microsecond=0))
                return _unavailable(f"has just failed, and is not tried again before {retry_time}")
        return None


def _unavailable(message: str) -> Rejection:
    return Rejection(RejectionCause.UNAVAILABLE, message)


def _can_cancel(claim: NodeClaim) -> bool:
    """Return whether the claim was created for pending pods and has had no effect on its machine."""
    is_unstarted = claim.wants_machine and claim.phase is ClaimPhase.PENDING and not claim.committed
    return is_unstarted and not claim.is_successor and bool(templates_of(claim))
