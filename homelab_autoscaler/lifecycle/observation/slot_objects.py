"""The objects of one slot, and what they show about its pool, its Node and its owner. `SlotSnapshot` builds on them."""

from dataclasses import dataclass, field
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import (
    ClaimPhase,
    Group,
    Node,
    NodeClaim,
    NodeReclaim,
    PowerState,
    ReclaimCondition,
    ReclaimPhase,
    UpsState,
)
from homelab_autoscaler.claim.stored_requests import current_requests
from homelab_autoscaler.claim.take_back import find_responsible_claim
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.lifecycle.observation.identity import IdentityCheck, foreign_namespace
from homelab_autoscaler.phase import superseded_claims
from homelab_autoscaler.phase.observation import Heartbeat, Liveness, Observation, observe, observe_probe
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.boot.record import PowerOffCommand
from homelab_autoscaler.slot.depends_on import HostRecord
from homelab_autoscaler.slot.device_conflicts import creation_order
from homelab_autoscaler.slot.freeze import (
    GROUP_MISSING,
    ActiveFreeze,
    FreezeCause,
    find_active_freeze,
    find_machine_freeze,
)
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.leftovers import describe_leftover
from homelab_autoscaler.slot.power_cut import PowerCut, find_power_cut, unclaimed_since_resume
from homelab_autoscaler.slot.power_test import find_active_test
from homelab_autoscaler.slot.reclaim_request import (
    is_reclaimable,
    pending_reclaim_request,
    return_grace_end,
)
from homelab_autoscaler.slot.requests import Off, StoredRequests, find_keep_off
from homelab_autoscaler.slot.schedule_mode import allows_claims_outside_windows
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.core import CoreNode, Job, NodeCondition
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.runtime import ClockJump
    from homelab_autoscaler.slot.reclaim_request import ReclaimRequest


@dataclass(frozen=True)
class SlotObjects:
    """A slot and every object that affects its power decisions, at one point in time.

    Attributes:
        slot: The slot.
        group: The slot's pool. None if the slot names no Group, or the Group is missing or being deleted.
        claims: All claims for the slot, including terminal ones.
        reclaim: The slot's NodeReclaim, if there is one.
        node: The Kubernetes Node that the machine's kubelet registered.
        jobs: The slot's lifecycle Jobs.
        heartbeat: The kubelet's heartbeat. UNKNOWN when no decision depends on it.
        now: When the snapshot was taken.
        power_off_wait: Seconds for which a machine may still appear to be on after its shutdown Job ended.
        identity: Whether the Node belongs to this slot's physical machine.
        schedules: The ScheduledMachines that refer to the slot.
        awaits_probe: `status.probe` is not the latest result of this process, for example after a restart.
        dependent_names: The other slots that list this slot in `spec.dependsOn`.
        clock_jump: The latest large jump of the cluster's clock that this process has seen.
        clock_settle_time: For how many seconds that jump freezes the machine.
        restore_freeze: Applies while a saved setting may be missing from the slot, its pool or its schedule.
    """

    slot: Node
    group: Group | None
    claims: tuple[NodeClaim, ...]
    reclaim: NodeReclaim | None
    node: CoreNode | None
    jobs: tuple[Job, ...]
    heartbeat: Heartbeat
    now: datetime
    power_off_wait: float
    identity: IdentityCheck = field(default_factory=IdentityCheck)
    schedules: tuple[ScheduledMachine, ...] = ()
    awaits_probe: bool = False
    dependent_names: tuple[str, ...] = ()
    clock_jump: ClockJump | None = None
    clock_settle_time: float = 0.0
    restore_freeze: ActiveFreeze | None = None

    # The slot, its claims and its pool

    @property
    def key(self) -> tuple[str, str]:
        """The slot's (namespace, name)."""
        return self.slot.namespace, self.slot.name

    @cached_property
    def owning_claim(self) -> NodeClaim | None:
        """The active claim, or else a terminal claim that may have left the machine on.

        A terminal claim does not count if it has no finalizer or a reclaim ended it. See `find_responsible_claim`.
        """
        return find_responsible_claim(self.claims)

    @property
    def live_claim(self) -> NodeClaim | None:
        """The owning claim if it is active and not being deleted."""
        return self.owning_claim if self.owning_claim and self.owning_claim.wants_machine else None

    @cached_property
    def extra_claims(self) -> list[NodeClaim]:
        """Active claims other than the owning claim. The claim controller will fail them as superseded."""
        return superseded_claims(self.claims)

    @property
    def leftover_message(self) -> str:
        """A message if the slot or one of its claims is left over from a migration, or ""."""
        return describe_leftover(self.slot, self.claims)

    @property
    def is_left_alone(self) -> bool:
        """Whether the machine's claims and Node must not be changed, because its stored data cannot be used yet."""
        return bool(self.leftover_message) or self.has_unreadable_record or awaits_conversion(self.slot)

    @property
    def unsupported_spec(self) -> str:
        """A message about a field that this operator version cannot parse, or "".

        The slot, its Kubernetes Node, its active claims and its enabled schedules are checked.
        """
        if self.slot.spec.unsupported_reason:
            return self.slot.spec.unsupported_reason
        if self.node is not None and self.node.unreadable_reason:
            return f"Kubernetes Node {self.node.name}, {self.node.unreadable_reason}"
        obj = self.unreadable_requester
        return f"{obj.resource.kind} {obj.name}, {obj.spec.unsupported_reason}" if obj else ""

    @property
    def unreadable_requester(self) -> NodeClaim | ScheduledMachine | None:
        """An active claim or enabled schedule of the slot that cannot be parsed, or None."""
        requesters: list[NodeClaim | ScheduledMachine] = [
            *(claim for claim in self.claims if claim.active),
            *(obj for obj in self.schedules if obj.spec.is_enabled and not obj.spec.kill_switch),
        ]
        return next((obj for obj in requesters if obj.spec.unsupported_reason and not obj.deleting), None)

    @cached_property
    def freeze(self) -> ActiveFreeze | None:
        """The freeze that forbids powering, draining and cordoning the machine, or None."""
        if self.group is None:
            return GROUP_MISSING
        pool_freeze = find_active_freeze(self.group, self.now)
        return pool_freeze or self.machine_freeze or self.restore_freeze or self.clock_freeze

    @cached_property
    def machine_freeze(self) -> ActiveFreeze | None:
        """The freeze of a machine that is paused or has an unreadable record, or None."""
        return find_machine_freeze(self.slot, self.claims)

    @property
    def has_unreadable_record(self) -> bool:
        """Whether the machine's state is unknown, so that the controllers must store nothing about it."""
        return self.machine_freeze is not None and self.machine_freeze.cause is FreezeCause.RECORD_UNREADABLE

    @property
    def awaits_restore(self) -> bool:
        """Whether the operator is about to restore the saved settings of the slot, its pool or its schedule."""
        return self.restore_freeze is not None and self.restore_freeze.cause is FreezeCause.RESTORING

    @cached_property
    def clock_freeze(self) -> ActiveFreeze | None:
        """The freeze that applies while the clock is in doubt. It ends by itself. See docs/design/clocks.md."""
        slot, last, jump = self.slot, self.slot.status.last_claim, self.clock_jump
        times = [entry.last_transition_time for claim in self.claims for entry in claim.status.conditions]
        times += [claim.status.started_at for claim in self.claims]
        times += [last.finished_at if last else None, self.boot.since, self.command.at, self.activity.answered_at]
        latest = max(filter(None, times), default=self.now)
        if is_far_ahead(latest, self.now):
            message = (
                f"machine {slot.name} is frozen for about two minutes, because its last event is at "
                f"{format_time(latest)}, which is in the future"
            )
            return ActiveFreeze(FreezeCause.TIME_IN_FUTURE, message)
        if jump is None or self.now >= (until := jump.after + timedelta(seconds=self.clock_settle_time)):
            return None
        message = (
            f"machine {slot.name} is frozen for two minutes, because the cluster's clock has jumped from "
            f"{format_time(jump.before)} to {format_time(jump.after)}"
        )
        return ActiveFreeze(FreezeCause.CLOCK_CHANGED, message, until, min(jump.before, jump.after))

    @cached_property
    def keep_off(self) -> Off | None:
        """The user's *off*, or None."""
        return find_keep_off(self.slot, self.now)

    @cached_property
    def stored_requests(self) -> StoredRequests:
        """The slot's record, including what users have done with its claims."""
        return current_requests(self.slot, self.claims, self.now)

    @property
    def is_forced(self) -> bool:
        """Whether a user has run `off --force`, and that has not ended."""
        return force_end(self.keep_off, self.boot, self.now) is not None

    @property
    def is_tested_off(self) -> bool:
        """Whether a power test requires the machine to be off now."""
        test = find_active_test(self.slot, self.now)
        return test is not None and not test.boots

    @property
    def has_kill_switch_on(self) -> bool:
        """Whether the kill switch of the slot's schedule is on."""
        schedule = effective_schedule(self.schedules)
        return schedule is not None and schedule.spec.kill_switch

    @property
    def is_on_demand_outside_windows(self) -> bool:
        """Whether the slot has a schedule, and may be claimed outside its windows."""
        schedule = effective_schedule(self.schedules)
        return schedule is not None and allows_claims_outside_windows(schedule, self.slot)

    @cached_property
    def power_cut(self) -> PowerCut | None:
        """The power cut that forbids powering the machine on, or None."""
        return find_power_cut(self.group)

    @property
    def is_shed(self) -> bool:
        """Whether the pool was shed and has not resumed, so that no claim can be created."""
        return self.power_cut is not None and self.power_cut.forbids_claims

    @property
    def is_shedding(self) -> bool:
        """Whether the pool's machines are being powered off because of a power cut."""
        return self.power_cut is not None and self.power_cut.state is UpsState.SHEDDING

    @cached_property
    def unclaimed_since_resume(self) -> datetime | None:
        """When the pool resumed after a power cut, if the machine has been running without a claim since then."""
        return unclaimed_since_resume(self.slot, self.group, self.claims) if self.is_running else None

    # The machine and its Node

    @cached_property
    def observation(self) -> Observation:
        """Whether the machine is up and usable, and since when."""
        return observe_probe(None) if self.awaits_probe else observe(self.slot, self.node, self.group, self.heartbeat)

    @property
    def node_name(self) -> str:
        """The Node name that operations use: the one recorded on the owning claim, or else the slot's."""
        return recorded_node_name(self.owning_claim, self.slot)

    @property
    def node_ready_condition(self) -> NodeCondition | None:
        """The Node's Ready condition, or None if the Node or the condition is missing."""
        return self.node.condition("Ready") if self.node else None

    @property
    def power(self) -> PowerState:
        """See `Observation.power`."""
        return self.observation.power

    @property
    def unusable_reason(self) -> str | None:
        """Why the machine cannot be used, or None if it can."""
        return self.identity.wrong_machine_message or self.observation.unusable_reason

    @property
    def is_usable(self) -> bool:
        """Whether the machine can be used once the operator removes its own cordon."""
        return self.observation.gate_blocker is None

    @property
    def namespace_conflict(self) -> str:
        """A message if the Node belongs to a slot in another namespace, otherwise ""."""
        namespace = foreign_namespace(self.node, self.slot)
        return f'"{self.node_name}" belongs to a slot in namespace "{namespace}"' if namespace else ""

    @property
    def is_foreign_node(self) -> bool:
        """Whether the Node is another slot's machine, or belongs to a slot in another namespace."""
        return bool(self.identity.wrong_machine_message or self.namespace_conflict)

    @property
    def is_running(self) -> bool:
        """See `Observation.is_running`."""
        return self.observation.is_running

    def was_running_within(self, duration: timedelta) -> bool:
        """Return whether the machine is running, or went down less than `duration` ago."""
        since = self.observation.since
        return self.is_running or (since is not None and self.now < since + duration)

    @property
    def heartbeat_lost(self) -> bool | None:
        """Whether the machine is down, or None if that is not known yet."""
        liveness = self.observation.liveness
        return None if liveness is Liveness.UNKNOWN else liveness is Liveness.DOWN

    @property
    def needs_drain(self) -> bool:
        """Whether a drain must precede the power-off: the Node exists and its heartbeat has not stopped.

        This includes NotReady Nodes, because their pods may still be running.
        """
        return self.node is not None and not self.heartbeat_lost

    # The latest boot and shutdown

    @cached_property
    def boot(self) -> Boot:
        """The stored record of the machine's latest boot."""
        return Boot.read(self.slot)

    @property
    def command(self) -> PowerOffCommand:
        """The last power-off command for that boot."""
        return self.boot.command

    @cached_property
    def shutdown_progress(self) -> ShutdownProgress:
        """The progress of the latest shutdown."""
        return ShutdownProgress.read(self.slot)

    @property
    def has_begun_shutdown_job(self) -> bool:
        """Whether a shutdown Job was unsuspended, and its result is not recorded yet."""
        progress = self.shutdown_progress
        return progress.in_progress and any(job.name == progress.job_name and not job.suspended for job in self.jobs)

    # Use by people and programs

    @cached_property
    def activity(self) -> ActivityRecord:
        """The answers of the slot's activity check. It is empty if the slot has no check."""
        return ActivityRecord.read(self.slot if self.slot.spec.activity_check else None)

    @property
    def is_host(self) -> bool:
        """Whether other slots depend on this one, or did until they were deleted."""
        return bool(self.dependent_names) or HostRecord.annotation in self.slot.metadata.annotations

    @cached_property
    def is_forced_off(self) -> bool:
        """Whether a shutdown is forced, by `--force`, the kill switch or a power cut."""
        return self.is_shedding or self.is_forced or self.has_kill_switch_on

    # Reclaim and return

    @cached_property
    def is_reclaimable(self) -> bool:
        """Whether a person uses this machine and is allowed to reclaim it."""
        return is_reclaimable(self.slot, self.schedules)

    @property
    def has_owner(self) -> bool:
        """Whether the machine is reclaimable, or was when it was powered on manually or stopped responding."""
        return self.is_reclaimable or (self.boot.has_owner and (self.boot.is_outside or not self.is_running))

    @property
    def lacks_check(self) -> bool:
        """Whether the machine can be powered off, but has no activity check."""
        spec = self.slot.spec
        return spec.has_shutdown and spec.activity_check is None and not spec.unsupported_reason

    @property
    def is_left_to_owner(self) -> bool:
        """Whether the machine is only drained, because nothing can tell whether its owner is using it."""
        if not self.has_owner or not self.lacks_check or self.boot.is_reclaim_due:
            return False
        return not (self.is_tested_off or self.is_forced_off or self._is_off_meant_for_this_boot())

    def _is_off_meant_for_this_boot(self) -> bool:
        """Return whether the mode is *off*, unless the owner has booted the machine since and has not returned it."""
        boot, off = self.boot, self.keep_off
        if off is None:
            return False
        orders = filter(None, (off.set_at, return_grace_end(self.slot)))
        return not boot.is_outside or any(at >= (boot.began_at or at) for at in orders)

    @cached_property
    def reclaim_request(self) -> ReclaimRequest | None:
        """The reclaim request on the Node that has not been handled yet, or None."""
        return pending_reclaim_request(self.node, self.slot, self.schedules)

    @property
    def is_reclaimed(self) -> bool:
        """Whether the slot has a NodeReclaim or its Node has an unhandled reclaim request.

        A request therefore takes effect as soon as it is written, before any controller has processed it.
        """
        return self.reclaim is not None or self.reclaim_request is not None

    def was_ejected(self, reclaim: NodeReclaim) -> bool:
        """Return whether the reclaim's status shows that the Node was emptied. A protected Node has no `PodsGone`."""
        has_begun = any(entry.type == ReclaimCondition.PODS_GONE for entry in reclaim.status.conditions)
        return has_begun and reclaim.status.phase is not ReclaimPhase.EJECTING

    def needs_ejection(self, reclaim: NodeReclaim) -> bool:
        """Return whether the Node has not been emptied for this reclaim yet, or the owner has made a new request."""
        return not self.was_ejected(reclaim) or self.reclaim_request is not None

    @property
    def is_returning(self) -> bool:
        """Whether the owner is returning the machine. It still counts as reclaimed, but new claims are allowed."""
        return self.reclaim is not None and self.reclaim.deleting and not self.needs_ejection(self.reclaim)

    @property
    def return_grace_until(self) -> datetime | None:
        """The end of the grace period in which a returned machine stays on without a claim, or None.

        This keeps the machine from powering off while its owner is still sitting at it. See docs/design/reclaim.md.
        """
        until = return_grace_end(self.slot)
        return until if until and self.now < until and self.live_claim is None else None


def recorded_node_name(claim: NodeClaim | None, slot: Node) -> str:
    """Return the Node name recorded on the claim, or else the slot's.

    The recorded name keeps track of a running machine if `spec.kubernetesNodeName` changes. A failed claim uses the
    slot's name, so that a user can correct a wrong one.
    """
    recorded = claim.status.node_name if claim and claim.phase is not ClaimPhase.FAILED else ""
    return recorded or slot.spec.kubernetes_node_name


def effective_schedule(schedules: Iterable[ScheduledMachine]) -> ScheduledMachine | None:
    """Return the ScheduledMachine that the slot follows, out of all that refer to it, or None."""
    candidates = [schedule for schedule in schedules if not schedule.deleting]
    return min(candidates, key=creation_order, default=None)
