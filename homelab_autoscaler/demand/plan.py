"""Decides which machines to wake, and why a pending pod wakes none. See docs/design/wake-on-demand.md.

The wake controller and `explain` both use `WakePlanner`.
"""

from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, OnDrainTimeout, PowerState, Reason, WakeFor
from homelab_autoscaler.claim.create import NewClaim
from homelab_autoscaler.claim.sources import (
    WAKE_ON_DEMAND,
    has_idle_timeout_ended,
    is_background,
    is_in_target,
    source_of,
)
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.demand.backoff import (
    backoff_rejection,
    current_record,
    list_templates,
    templates_of,
)
from homelab_autoscaler.demand.candidates import Candidate, Candidates
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.freed_room import FreedRoom, RoomWait
from homelab_autoscaler.demand.idle_claims import MIN_SIZE
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.pod_fit.choice import Choice, choose_machines
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.matching import Matcher, PendingPod
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.rooms import expected_room
from homelab_autoscaler.demand.pod_fit.topology import Topology
from homelab_autoscaler.demand.upcoming import find_feature_wait
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.slot.ignored_pods import is_ignored
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.requests import find_keep_off
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.tolerations import describe_drain_toleration

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.wake_backoff import WakeBackoff

_IGNORED: Final = Rejection(RejectionCause.IGNORED, "is in a pool that ignores the pod")
_FOLLOWS: Final = Rejection(RejectionCause.FOLLOWED, "is the machine that the pod's app follows")
_LEFT_BEHIND: Final = Rejection(
    RejectionCause.BACKOFF, "was forced off although this workload tolerates its drain. Set it to on to wake it"
)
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
    request: NewClaim
    pods: Sequence[PodSummary] = ()


@dataclass(slots=True)
class WakePlan:
    """What wake on demand does now.

    Attributes:
        wakes: The claims to create, the most urgent first.
        deferred: The claims to create once their machines, which are shutting down, are off.
        cancels: The claims that no pod needs any more, and whose startup has not begun.
        waiting: The pods that wait for a machine that is already requested, each with its claim.
        unserved: The pods that no machine can take, each with the reason.
        blockers: See `Choice.blockers`.
        abandoned: The claims of standalone machines that no pod needs, and that are not ready after the idle timeout.
        unmet: The pods that name or mount a machine that cannot be woken, each with a message.
        unknown: The pods that name an unknown slot, each with a message.
        limit_message: See `Choice.limit_message`.
    """

    wakes: list[Wake] = field(default_factory=list)
    deferred: list[Wake] = field(default_factory=list)
    cancels: list[NodeClaim] = field(default_factory=list)
    waiting: list[tuple[PodSummary, NodeClaim]] = field(default_factory=list)
    unserved: list[tuple[PodSummary, str]] = field(default_factory=list)
    blockers: dict[str, str] = field(default_factory=dict)
    abandoned: list[NodeClaim] = field(default_factory=list)
    unmet: list[tuple[PodSummary, str]] = field(default_factory=list)
    unknown: list[tuple[PodSummary, str]] = field(default_factory=list)
    limit_message: str = ""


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


def min_size_request(group: Group) -> MachineRequest:
    """Return the request that keeps a pool at its `minSize`."""
    return MachineRequest(WAKE_ON_DEMAND, f"{MIN_SIZE} {group.name}", end="while the pool needs the machine")


def describe_deferred(machine: str) -> str:
    """Return the message for a pod that waits for a machine that is shutting down."""
    return f"machine {machine} is shutting down, and will boot for this pod once it is off"


class WakePlanner:
    """Plans for one view of the cluster at one time. It makes no API requests.

    Args:
        earlier_waits: The `room_waits` of the last plan.
    """

    def __init__(
        self,
        view: ClusterView,
        trigger: Trigger,
        settings: Settings,
        now: datetime,
        earlier_waits: Mapping[str, RoomWait] | None = None,
    ) -> None:
        self._view = view
        self._earlier_waits = earlier_waits or {}
        self._trigger = trigger
        self._settings = settings
        self._now = now
        self._on_demand = [group for group in view.all(Group) if group.spec.wake_on_demand is not None]
        self._pools = [group for group in self._on_demand if not view.is_standalone_pool(group)]
        self._is_one_namespace = len({group.namespace for group in view.all(Group)}) <= 1
        self._candidates = Candidates(view, settings, now)

    @property
    def recheck_at(self) -> datetime | None:
        """After `plan`, when the passing of time alone may change the result, or None."""
        return self._candidates.recheck_at

    @property
    def needs(self) -> MachineNeeds:
        """The machines that pods name or mount. Keep the result, which is not cached to avoid a reference cycle."""
        return MachineNeeds(self._view, self._trigger, self._awaits_boot, self._may_fit)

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
            self._candidates.recheck(at)
        return waits

    def plan(self) -> WakePlan:
        """Return what to do for all pending pods and all pools."""
        choice = self._choice
        plan = WakePlan(blockers=choice.blockers, limit_message=choice.limit_message)
        for name, pods in choice.wake.items():
            entry = self._candidates.of(self._slots_by_name[name])
            request = NewClaim(
                WAKE_ON_DEMAND,
                entry.group.spec.max_node_provision_time,
                requested_by=pods[0].requester,
                annotations={names.ANNOTATION_WAKE_TEMPLATES: list_templates(pods)},
            )
            self._add_wake(plan, entry, request, pods)
        for pod in (entry.pod for entry in self._pending if self._is_in_scope(entry.pod)):
            if pod.key in choice.unplaced:
                plan.unserved.append((pod, choice.unplaced[pod.key]))
            elif claim := self._candidates.of(self._slots_by_name[choice.placed[pod.key]]).claim:
                plan.waiting.append((pod, claim))
        if choice.depends_on_other_pods:
            self._candidates.recheck(self._now + _TOPOLOGY_RECHECK)
        needs = self.needs
        plan.unknown += needs.unknown()
        for slot in filter(self._view.group_of, self._view.all(Node)):
            self._wake_needed(slot, needs, plan)
            if slot.spec.probe is not None and not needs.blocking_pods(slot):
                self._end_unneeded_boot(slot, plan)
        for group in self._pools:
            self._adjust_size(group, needs, plan)
        return plan

    def waiting_pods(self, slot: Node, claim: NodeClaim | None) -> list[PodSummary]:
        """Return the pods that wait for one machine. The caller checks the pods that name or mount it.

        Without a claim, the machine counts as running, even if the view does not show that. Use a new planner, because
        that state is cached. Each step of a drain asks this, so a plan is made only if a pod may use the machine.
        """
        if self._view.group_of(slot) is None:
            return []
        alone = Matcher([self._machine(self._candidates.of(slot, is_running=claim is None))], ())
        pending = (entry.allowing_unknown_drivers(()) for entry in self._unschedulable)
        if not (any(map(alone.candidates, pending)) or self.needs.of_silent_node(slot)):
            return []
        plan = self.plan()
        pods = [pod for pod, awaited in plan.waiting if claim and awaited.uid == claim.uid]
        return pods + [pod for wake in plan.wakes if wake.slot.uid == slot.uid for pod in wake.pods]

    def blocked_pods(self, slot: Node, needs: MachineNeeds) -> list[str]:
        """Return the pods that cannot have the machine because of *off* or a closed schedule, as requesters."""
        if find_keep_off(slot, self._now):
            pods = [entry.pod for entry in needs.blocking_pods(slot)]
        elif self._is_blocked_by_schedule(slot):
            pods = [need.pod for need in needs.of_slot(slot) if not need.why_no_wake and needs.is_current(need)]
        else:
            return []
        pods += filter(self._is_in_scope, self._choice.blocked.get(self._name(slot), ()))
        return sorted({pod.requester for pod in pods})

    def _is_blocked_by_schedule(self, slot: Node) -> bool:
        if not self._view.schedules_of(slot) or self._view.group_of(slot) is None:
            return False
        obstacle = self._candidates.of(slot).obstacle
        return obstacle is not None and obstacle.cause is RejectionCause.SCHEDULE

    def explain(self, pod: PodSummary) -> PodVerdict:
        """Return the verdict for one pod. It takes the other pending pods into account."""
        if reason := self._why_ignored(pod):
            return PodVerdict(f"it wakes no machine, because {reason}")
        if not self._pools:
            machine, pool = ("node", "pool of nodes") if self._on_demand else ("machine", "pool")
            return PodVerdict(f"it wakes no {machine}, because no {pool} has spec.wakeOnDemand")
        if pod.uid in self.room_waits:
            return PodVerdict(self.room_waits[pod.uid].describe())
        choice = self._choose(explain=pod.key)
        chosen, machines = choice.placed.get(pod.key), choice.rejected
        if chosen is not None:
            slot, action = self._slots_by_name[chosen], "it wakes" if chosen in choice.wake else "it waits for"
            is_deferred = (shutdown := self._candidates.of(slot).shutdown) and not shutdown.may_boot
            message = describe_deferred(chosen) if is_deferred else f"{action} machine {chosen}"
            wait = None if chosen in choice.wake else find_feature_wait(self._view, slot, self._now)
            return PodVerdict(f"{message}: {wait.message}" if wait else message, slot, machines)
        if not self._is_in_scope(pod):
            return PodVerdict("it is left to Cluster Autoscaler, because it is not tied to one machine", None, machines)
        return PodVerdict(f"no machine can take it: {choice.unplaced.get(pod.key, '')}", None, machines)

    def _awaits_boot(self, pod: PodSummary) -> bool:
        name = self._choice.placed.get(pod.key)
        return name is not None and self._candidates.of(self._slots_by_name[name]).claim is not None

    def _may_fit(self, pod: PodSummary) -> bool:
        needs = self._view.storage.needs_of(pod, without=self._view.storage.provisioning_claims(pod))
        needs = self._view.devices.with_served_resources(needs)
        rooms = (*self._other_rooms, *(machine.room for machine in self._machines))
        return pod.state.unschedulable_since is None or not all(why_unfit(needs, room) for room in rooms)

    def _wake_needed(self, slot: Node, needs: MachineNeeds, plan: WakePlan) -> None:
        """Wake a machine that pods name, mount or are bound to. The slot controller claims a running machine."""
        current = [*filter(needs.is_current, needs.of_slot(slot)), *needs.of_silent_node(slot)]
        if not current or any(wake.slot is slot for wake in (*plan.wakes, *plan.deferred)):
            return
        entry, pods = self._candidates.of(slot), [need.pod for need in current if not need.why_no_wake]
        machine, observation = f"machine {self._name(slot)}", observe(slot, self._view.node_of(slot))
        if entry.claim and entry.claim.is_starting_up and not observation.is_running:
            plan.waiting += [(pod, entry.claim) for pod in pods]
        elif observation.is_running and (not entry.shutdown or (entry.claim and entry.claim.is_starting_up)):
            is_booting = entry.claim and entry.claim.phase is ClaimPhase.BOOTING
            if observation.unusable_reason and slot.spec.probe and not is_booting:
                plan.unmet += [(pod, f"{machine} is on, but its readiness probe fails") for pod in pods]
        elif pods and (problem := self._why_not_woken(entry, plan)):
            plan.unmet += [(pod, f"{machine} {problem}") for pod in pods if not observation.is_running]
        elif pods and entry.claim:
            plan.waiting += [(pod, entry.claim) for pod in pods]
        elif pods:
            timeout = entry.group.spec.max_node_provision_time
            self._add_wake(plan, entry, NewClaim(WAKE_ON_DEMAND, timeout, requested_by=pods[0].requester), pods)
        elif not observation.is_running:
            plan.unmet += [(need.pod, f"{machine} is not woken, because {need.why_no_wake}") for need in current]

    def _why_not_woken(self, entry: Candidate, plan: WakePlan) -> str:
        if entry.claim:
            rejection = self._candidates.why_not_woken(entry, entry.claim)
            return rejection.message if rejection else ""
        limit = None if entry.slot.spec.probe else entry.group.spec.max_size
        if limit is not None and self._planned_size(entry.group, plan) >= limit:
            return "is in a pool that has reached its spec.maxSize"
        return entry.obstacle.message if entry.obstacle else ""

    def _end_unneeded_boot(self, slot: Node, plan: WakePlan) -> None:
        for claim in self._view.claims_of(slot):
            if _can_cancel(claim) and not observe(slot, None).is_running:
                plan.cancels.append(claim)
            elif claim.wants_machine and claim.is_starting_up and source_of(claim) is WAKE_ON_DEMAND:
                due_at = (claim.spec.requested_at or self._now) + idle_timeout(self._candidates.of(slot).group)
                self._candidates.recheck(due_at)
                plan.abandoned += [claim] if due_at <= self._now and not has_idle_timeout_ended(claim) else []

    def _add_wake(self, plan: WakePlan, entry: Candidate, request: NewClaim, pods: Sequence[PodSummary]) -> None:
        claims = self._view.claims_of(entry.slot)
        take_back, is_off = TakeBack(entry.slot, claims), entry.shutdown is None
        wake = Wake(entry.slot, replace(request, replaces=take_back.released_uid), pods)
        if entry.shutdown and entry.shutdown.may_boot:
            is_off = entry.shutdown.is_down or take_back.is_possible or not any(claim.active for claim in claims)
        (plan.wakes if is_off else plan.deferred).append(wake)

    def _adjust_size(self, group: Group, needs: MachineNeeds, plan: WakePlan) -> None:
        """Add claims up to the pool's `minSize`, or cancel the claims above it that no pod needs."""
        slots, planned = self._view.slots_of(group), {key_of(wake.slot) for wake in plan.wakes}
        minimum = 0 if group.uses_cluster_autoscaler else group.spec.min_size
        # The machine of a rollout or a maintenance wake stays on afterwards if the pool needs it.
        background = sum(c.wants_machine and is_background(c) for slot in slots for c in self._view.claims_of(slot))
        surplus = self._planned_size(group, plan) + background - minimum
        if surplus < 0:
            others = (self._candidates.of(slot) for slot in slots if key_of(slot) not in planned)
            free = [entry for entry in others if not (entry.obstacle or entry.shutdown or entry.claim)]
            for entry in sorted(free, key=lambda entry: (self._candidates.cost(entry), entry.rank))[:-surplus]:
                request = NewClaim(WAKE_ON_DEMAND, group.spec.max_node_provision_time, min_size_request(group).name)
                self._add_wake(plan, entry, request, ())
            return
        used = {*self._choice.placed.values(), *map(self._name, filter(needs.blocking_pods, slots))}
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
        return any(pod.key in self._choice.pinned or not group.uses_cluster_autoscaler for group in self._pools)

    def _name(self, obj: Node | Group) -> str:
        return obj.name if self._is_one_namespace else key_of(obj)

    def _planned_size(self, group: Group, plan: WakePlan) -> int:
        planned = {key_of(wake.slot) for wake in plan.wakes}
        return self._size(group) + sum(key_of(slot) in planned for slot in self._view.slots_of(group))

    def _size(self, group: Group) -> int:
        return sum(any(map(is_in_target, self._view.claims_of(slot))) for slot in self._view.slots_of(group))

    @cached_property
    def _slots(self) -> list[Node]:
        """The slots of all pools. A machine in a pool without wake on demand may be booting with room to spare."""
        return [slot for group in self._view.all(Group) for slot in self._view.slots_of(group)]

    @cached_property
    def _slots_by_name(self) -> dict[str, Node]:
        return {self._name(slot): slot for slot in self._slots}

    @cached_property
    def _unschedulable(self) -> list[PendingPod]:
        pods = self._view.unbound_pods if self._on_demand else ()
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
                self._candidates.recheck(backoff.until)
        return {name: record for name, record in records.items() if record.active(self._now)}

    def _pending_pod(self, pod: PodSummary) -> PendingPod:
        reasons = ((name, backoff_rejection(record, pod, self._now)) for name, record in self._backed_off.items())
        ignoring = (slot for group in self._pools if is_ignored(pod, group) for slot in self._view.slots_of(group))
        excluded = {name: why for name, why in reasons if why} | {self._name(slot): _IGNORED for slot in ignoring}
        if followed := self._view.following.followed_by(pod):
            excluded[self._name(followed)] = _FOLLOWS
        if describe_drain_toleration(pod.needs.tolerations):
            excluded |= {
                self._name(slot): _LEFT_BEHIND
                for slot in self._slots
                if _was_left_behind(pod, slot, self._view.group_of(slot), self._now)
            }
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
        return [
            self._machine(entry)
            for entry in sorted(map(self._candidates.of, self._slots), key=self._candidates.preference)
        ]

    def _machine(self, entry: Candidate) -> MachineOption:
        view, slot, settings = self._view, entry.slot, entry.group.spec.wake_on_demand
        node, name = view.node_of(slot), slot.spec.kubernetes_node_name
        pods = [*view.pods_on(name), *(pod for pod in self._expected_pods if pod.occupied_node == name)]
        room = expected_room(slot, entry.group, node, view.all(DaemonSetSummary), pods, devices=view.devices)
        machine = MachineOption(
            self._name(slot),
            self._name(entry.group),
            room,
            pinned_only=settings is not None and settings.pods is WakeFor.PINNED,
        )
        if entry.claim is None:
            return replace(machine, cost=self._candidates.cost(entry), obstacle=entry.obstacle)
        return replace(machine, is_requested=True, obstacle=self._candidates.why_no_room(entry, entry.claim))


def _can_cancel(claim: NodeClaim) -> bool:
    """Return whether the claim was created for pods and has had no effect on its machine."""
    is_unstarted = claim.wants_machine and claim.phase is ClaimPhase.PENDING and not claim.committed
    is_for_pod = source_of(claim) is WAKE_ON_DEMAND and (claim.spec.requested_by or "").startswith("pod ")
    return is_unstarted and not has_idle_timeout_ended(claim) and (is_for_pod or bool(templates_of(claim)))


def _was_left_behind(pod: PodSummary, slot: Node, group: Group | None, now: datetime) -> bool:
    """Return whether the pod replaces one that the machine's last drain was forced to leave running."""
    record = ShutdownProgress.read(slot)
    reason = slot.status.last_claim.reason if slot.status.last_claim else None
    is_override = reason in {Reason.DELETED_BY_HAND, Reason.KILL_SWITCH, Reason.UPS_SHED}
    if group is not None and group.spec.drain.on_timeout is OnDrainTimeout.FORCE and not is_override:
        return False  # This pool forces every drain, such as the one at the end of each window.
    if record.drain_forced_at is None or record.ended_at is None:
        return False
    return MovedPods(record.ended_at, record.evicted_once, stuck=True).is_stuck(pod, now)
