"""Determines for each machine whether it can be woken now, and how it compares with the others.

The messages go into the events of pods, so they contain no text or workload names of other users.
"""

from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Group, Node, PowerState
from homelab_autoscaler.claim.attempts import creation_backoff
from homelab_autoscaler.claim.availability import (
    ENDED_BY_SHUTDOWN,
    IGNORED_WHILE_RUNNING,
    ObstacleKind,
    find_obstacles,
    is_running_and_free,
)
from homelab_autoscaler.claim.deadlines import boot_window
from homelab_autoscaler.claim.ranking import slot_rank
from homelab_autoscaler.claim.sources import wakes_machine
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.claim.wording import is_failure
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.shutdown_wait import ShutdownWait, find_shutdown_wait
from homelab_autoscaler.demand.upcoming import settled_at
from homelab_autoscaler.phase import has_lasting_cordon, observed_power, unusable_reason
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.evidence import is_outdated
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.reclaim_request import return_grace_end

if TYPE_CHECKING:
    from collections.abc import Collection
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.claim.availability import AvailabilityInput
    from homelab_autoscaler.claim.ranking import SlotRank
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.settings import Settings

_ALREADY_ON: Final = Rejection(
    RejectionCause.ALREADY_ON, "is already on, but the scheduler has not placed the pod there"
)
_NOT_ON_DEMAND: Final = Rejection(RejectionCause.NO_WAKE_ON_DEMAND, "is in a pool without spec.wakeOnDemand")
_MISCONFIGURED: Final = "has an invalid slot"
_OBSTACLE_TEXTS: Final = {
    ObstacleKind.CLAIMED: "is shutting down",
    ObstacleKind.SHARED_NODE: _MISCONFIGURED,
    ObstacleKind.SHARED_DEVICE: _MISCONFIGURED,
    ObstacleKind.NEWER_SCHEMA: _MISCONFIGURED,
}
"""Replaces the messages that name other objects."""
_BLOCKERS: Final = frozenset({ObstacleKind.RECLAIMED, ObstacleKind.KEPT_OFF, ObstacleKind.POWER_CUT})
_POWER_ON_OBSTACLES: Final = frozenset({ObstacleKind.EXHAUSTED, ObstacleKind.KUBELET_ALIVE})
"""These only prevent a power-on, which a running machine does not need."""
_NODE_STARTUP_WAIT: Final = timedelta(minutes=5)
"""A node that has just come up is NotReady at first."""
_FAILED_BOOT_COST: Final = Decimal(10**9)
"""Added to the cost of a machine whose last boot has just failed, so that the other machines are tried first."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A slot and its state. `claim` requests its machine, and `obstacle` is why it cannot be claimed.

    `shutdown` is the shutdown that has to end first. The machine is ranked as if it were off already.
    """

    slot: Node
    group: Group
    claim: NodeClaim | None
    obstacle: Rejection | None
    rank: SlotRank
    shutdown: ShutdownWait | None


class Candidates:
    """Judges the slots in one view of the cluster at one time.

    Attributes:
        recheck_at: When the passing of time alone may change one of the answers so far, or None.
    """

    def __init__(self, view: ClusterView, settings: Settings, now: datetime) -> None:
        self.recheck_at: datetime | None = None
        self._view, self._settings, self._now = view, settings, now
        self._schedules = SlotSchedules(ScheduleStateCache())
        self._candidates: dict[str, Candidate] = {}

    def of(self, slot: Node, *, is_running: bool = False) -> Candidate:
        """Return the state of a slot for pending pods. It is cached, so later calls ignore `is_running`."""
        if key_of(slot) not in self._candidates:
            inputs = self._view.availability(slot)
            assert inputs.group is not None  # The slot was found through its Group.
            is_running = is_running or is_running_and_free(inputs) or self._is_returned(inputs)
            claim = next((claim for claim in inputs.claims if claim.wants_machine), None)
            ignored = IGNORED_WHILE_RUNNING if is_running or claim else frozenset()
            rank = slot_rank(slot, inputs.node, self._now, self._settings, is_running=is_running)
            if shutdown := self._find_shutdown(inputs, ignored):
                is_running, ignored = False, ENDED_BY_SHUTDOWN
                rank = rank._replace(must_wait=False, must_boot=True, last_used=self._now)
            obstacle: Rejection | None = _NOT_ON_DEMAND
            if inputs.group.spec.wake_on_demand is not None:
                obstacle = self.find_obstacle(inputs, inputs.group, ignored, is_running=is_running or bool(claim))
            self._candidates[key_of(slot)] = Candidate(slot, inputs.group, claim, obstacle, rank, shutdown)
        return self._candidates[key_of(slot)]

    def preference(self, entry: Candidate) -> tuple[bool, bool, SlotRank]:
        """Return the sort key that decides between equally good machines.

        A machine whose startup has begun is filled before one whose claim can still be cancelled. A machine that was
        just in use is woken again. If the machines alternated, none would boot often enough to be kept on.
        """
        was_just_used = self._now - entry.rank.last_used < timedelta(seconds=self._settings.shutdown_pause)
        return not (entry.claim and entry.claim.committed), not was_just_used, entry.rank

    def why_no_room(self, entry: Candidate, claim: NodeClaim) -> Rejection | None:
        """Return why pending pods should not wait for a machine that is already requested, or None."""
        group, node = entry.group, self._view.node_of(entry.slot)
        needs_startup = not claim.committed and observed_power(node) is not PowerState.ON
        if needs_startup and (blocker := self._find_blocker(self._view.availability(entry.slot), group)):
            return blocker
        if needs_startup and reported_host_problem(entry.slot):
            return _unavailable("depends on a machine that is unavailable")
        if claim.phase is not ClaimPhase.READY:
            return self._why_not_ready_soon(entry, claim, node)
        if observed_power(node) is not PowerState.ON:
            return self.why_not_woken(entry, claim)
        until = settled_at(self._view, claim, self._settings, self._now)
        self.recheck(until)
        return None if until is not None and self._now < until else _ALREADY_ON

    def why_not_woken(self, entry: Candidate, claim: NodeClaim) -> Rejection | None:
        """Return why a pod cannot expect the machine of a ready claim to come back, or None."""
        inputs = self._view.availability(entry.slot)
        if not can_be_woken(self._view, entry.slot, claim, self._now):
            return _unavailable("is not responding")
        return self._find_blocker(inputs, entry.group) or (None if entry.group.spec.wake_on_demand else _NOT_ON_DEMAND)

    def _why_not_ready_soon(self, entry: Candidate, claim: NodeClaim, node: CoreNode | None) -> Rejection | None:
        """Return why a pending or booting claim is not expected to become ready soon, or None."""
        is_woken = entry.group.spec.wake_on_demand or wakes_machine(claim) or claim.status.power_requested_at
        if not is_woken and observed_power(node) is PowerState.OFF:
            return _unavailable("is waiting to be powered on manually")
        if is_outdated(entry.slot, node) and (sent_at := Boot.read(entry.slot).command.at):
            seconds = self._settings.power_off_wait + self._settings.heartbeat_timeout
            self.recheck(off_by := sent_at + timedelta(seconds=seconds))
            return _unavailable("has not finished its shutdown") if self._now >= off_by else None
        if node is None or not unusable_reason(node, entry.group.spec.node_readiness_taints, ignore_own_cordon=True):
            return None
        if has_lasting_cordon(node) and observed_power(node) is PowerState.ON:
            return _unavailable("is cordoned")
        since = claim.status.power_requested_at or claim.metadata.creation_timestamp
        ready = node.condition("Ready")
        has_started = claim.committed or (ready is not None and ready.status != "Unknown")
        if not has_started or since is None:
            return None
        # Limit how long pods wait, because the claim may stay active for much longer if its machine is running.
        due_at = claim.spec.deadline_at or since + boot_window(claim, entry.slot, self._settings)
        self.recheck(due_at)
        return _unavailable("cannot accept pods") if self._now >= due_at else None

    def cost(self, entry: Candidate) -> Decimal:
        """Return the hourly cost of using the machine, for comparison with the others."""
        if not entry.rank.must_boot:
            return Decimal(0)
        has_failed = self._now < entry.rank.avoided_until
        return entry.rank.hourly_rate + (_FAILED_BOOT_COST if has_failed or entry.rank.must_wait else 0)

    def recheck(self, at: datetime | None) -> None:
        """Move `recheck_at` forward to this time, if it is in the future."""
        if at is not None and at > self._now:
            self.recheck_at = min(at, self.recheck_at or at)

    def _find_shutdown(self, inputs: AvailabilityInput, ignored: Collection[ObstacleKind]) -> ShutdownWait | None:
        """Return the shutdown that keeps the slot from being claimed, if pods may wait for it."""
        shutdown = find_shutdown_wait(inputs, self._now, self._settings)
        kinds = (obstacle.kind for obstacle in find_obstacles(inputs, self._now, self._settings))
        if shutdown is None or not any(kind in ENDED_BY_SHUTDOWN and kind not in ignored for kind in kinds):
            return None
        self.recheck(shutdown.until)
        return shutdown

    def _is_returned(self, inputs: AvailabilityInput) -> bool:
        """Return whether the owner has returned the machine, which stays on for a while in case it is needed."""
        until, is_on = return_grace_end(inputs.slot), observed_power(inputs.node) is PowerState.ON
        return is_on and until is not None and self._now < until and not any(claim.active for claim in inputs.claims)

    def find_obstacle(
        self, inputs: AvailabilityInput, group: Group, ignored: Collection[ObstacleKind], *, is_running: bool
    ) -> Rejection | None:
        """Return why the slot cannot be claimed now, or None."""
        slot, now = inputs.slot, self._now
        if group.deleting:
            return _unavailable("is in a pool that is being deleted")
        blocker = self._find_blocker(inputs, group)
        # A freeze does not stop the operator from taking a drain back.
        if blocker and not (
            blocker.cause is RejectionCause.FROZEN and is_running and TakeBack(slot, inputs.claims).is_possible
        ):
            return blocker
        for obstacle in find_obstacles(inputs, now, self._settings):
            if obstacle.kind not in ignored and not (is_running and obstacle.kind in _POWER_ON_OBSTACLES):
                self.recheck(obstacle.until)
                return _unavailable(_OBSTACLE_TEXTS.get(obstacle.kind, f"is unavailable, because {obstacle.message}"))
        return self._find_wait(slot, is_running=is_running)

    def _find_blocker(self, inputs: AvailabilityInput, group: Group) -> Rejection | None:
        """Return what outranks every wake of the machine, whatever state it is in, or None."""
        obstacle = next(find_obstacles(inputs, self._now, self._settings), None)
        if obstacle is not None and obstacle.kind in _BLOCKERS:
            self.recheck(obstacle.until)
            return Rejection(RejectionCause.BLOCKED, f"is unavailable, because {obstacle.message}")
        closed = self._schedules.find_closed(inputs.slot, self._view.schedules_of(inputs.slot), self._now)
        if closed is not None and closed.kill_switch:
            return Rejection(RejectionCause.BLOCKED, "is blocked by its kill switch")
        freeze = find_active_freeze(group, self._now)
        self.recheck(freeze.until if freeze else None)
        return Rejection(RejectionCause.FROZEN, "is in a frozen pool") if freeze else None

    def _find_wait(self, slot: Node, *, is_running: bool) -> Rejection | None:
        """Return why a free slot has to wait for its schedule or after a failure, or None."""
        now = self._now
        if closed := self._schedules.find_closed(slot, self._view.schedules_of(slot), now):
            self.recheck(closed.until)
            return Rejection(RejectionCause.SCHEDULE, closed.rejection)
        last = slot.status.last_claim
        if last is not None and last.phase is ClaimPhase.FAILED and last.finished_at is not None and not is_running:
            retry_at = last.finished_at + creation_backoff(last.attempt)
            if last.finished_at <= now < retry_at:
                self.recheck(retry_at)
                retry_time = format_time(retry_at.replace(microsecond=0))
                cause = "has just failed" if is_failure(last.phase, last.reason) else "has just been in use"
                return _unavailable(f"{cause}, and is not tried again before {retry_time}")
        return None


def _unavailable(message: str) -> Rejection:
    return Rejection(RejectionCause.UNAVAILABLE, message)


def can_be_woken(view: ClusterView, slot: Node, claim: NodeClaim, now: datetime) -> bool:
    """Return whether a ready claim's machine is down, or has just come back, and its startup can be repeated."""
    node, observed_off = view.node_of(slot), claim.condition(ClaimCondition.MACHINE_OBSERVED_OFF)
    if observed_off is None or not has_harmless_startup(slot) or observe(slot, node).power is PowerState.ON:
        return False
    is_recent = abs(now - (observed_off.last_transition_time or now)) < _NODE_STARTUP_WAIT
    return (observed_off.status == "True" or is_recent) and not (node and has_lasting_cordon(node))
