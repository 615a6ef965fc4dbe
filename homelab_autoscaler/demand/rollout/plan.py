"""Decides which rollouts keep a machine on, and why the others wait. The controller, `doctor` and `explain` use it."""

from collections import defaultdict
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.meta import abbreviate, format_time
from homelab_api.v2alpha1 import ClaimPhase, Node, PowerState
from homelab_autoscaler.claim.availability import ENDED_BY_SHUTDOWN, find_obstacles, is_running_and_free
from homelab_autoscaler.claim.sources import ROLLOUT, current_sources, source_of
from homelab_autoscaler.demand.candidates import Candidates
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.rollout.advice import how_to_unblock
from homelab_autoscaler.demand.rollout.detect import (
    find_daemon_set_rollouts,
    find_pod_rollouts,
    targets_node_while_off,
    was_forced_off,
)
from homelab_autoscaler.demand.rollout.requests import ROLLOUT_TIMEOUT, ends_at, is_cancelled
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.ignored_pods import is_ignored
from homelab_autoscaler.slot.moved_pods import owner_uid
from homelab_autoscaler.slot.power_cut import unclaimed_since_resume
from homelab_autoscaler.slot.rollout_record import ActiveRollout, RolloutRecord, RolloutWake
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.claim.availability import AvailabilityInput
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.rollout.detect import Rollout
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.settings import Settings

MIN_ROLLOUT_TIME: Final = timedelta(minutes=5)
"""Helm's default timeout. Helm needs all workloads of a release to be ready together, and others may take longer."""
_MIN_AVAILABLE_TIME: Final = timedelta(seconds=30)
"""Helm and Flux poll, and must see that the rollout has ended before the machine's pod becomes unavailable again."""
_DAY: Final = timedelta(days=1)
_MAX_DAILY_WAKES: Final = 6
_MAX_ATTEMPTS: Final = 3
"""How often one change wakes a machine if another machine is missing each time."""
_BLOCKED_RECHECK: Final = timedelta(seconds=30)
# These limits bound the annotation's size.
_MAX_DAEMON_SETS: Final = 512
_MAX_ACTIVE: Final = 16
_MAX_WAKES: Final = 96
_MAX_SUBJECT_LENGTH: Final = 200


class Wait(NamedTuple):
    """A rollout that waits for a machine that is off.

    Attributes:
        rollout: The rollout.
        slot: The machine's slot.
        blocker: Why the machine is not woken, as the rest of a sentence about it. "" if it is woken.
        fix: How to go on despite the blocker.
    """

    rollout: Rollout
    slot: Node
    blocker: str
    fix: str

    @property
    def message(self) -> str:
        """The text for events, `doctor` and `explain`."""
        return f"{self.rollout.subject} waits for machine {self.slot.name}, which {self.blocker or 'is being woken'}"


@dataclass(slots=True)
class RolloutPlan:
    """The result of `RolloutPlanner.plan`.

    Attributes:
        records: Each slot with a kept Node, and the record that it should have.
        waits: The rollouts that wait for a machine.
        recheck_times: When the passing of time may change the plan.
    """

    records: list[tuple[Node, RolloutRecord]] = field(default_factory=list)
    waits: list[Wait] = field(default_factory=list)
    recheck_times: list[datetime] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class _Machine:
    """A slot whose Node is kept, and its stored record."""

    inputs: AvailabilityInput
    group: Group
    node: CoreNode
    record: RolloutRecord

    @property
    def is_on(self) -> bool:
        return observed_power(self.node) is PowerState.ON

    @property
    def is_requested(self) -> bool:
        return any(claim.wants_machine for claim in self.inputs.claims)

    @property
    def stays_on(self) -> bool:
        return self.is_on and (self.is_requested or not any(claim.active for claim in self.inputs.claims))

    @property
    def is_ready(self) -> bool:
        return self.is_on and any(claim.phase is ClaimPhase.READY for claim in self.inputs.claims)


class RolloutPlanner:
    """Plans for one view of the cluster at one time. It makes no API requests."""

    def __init__(self, view: ClusterView, trigger: Trigger, settings: Settings, now: datetime) -> None:
        self._view, self._trigger, self._settings = view, trigger, settings
        self._now = now.replace(microsecond=0)
        self._candidates = Candidates(view, settings, now)
        self._plan = RolloutPlan()
        self._wakes: dict[str, dict[str, datetime]] = defaultdict(dict)
        """By namespace, when each rollout first woke a machine."""
        self._available_since: dict[str, datetime | None] = {}
        """By rollout, since when it counts as available if it is now. None while one of its machines boots."""
        self._joined_at: dict[str, datetime] = {}
        """By rollout, when its last machine joined."""
        self._missing: dict[str, list[_Machine]] = defaultdict(list)
        """By DaemonSet rollout, the machines that it needs and that are off or shutting down."""

    def plan(self) -> RolloutPlan:
        """Return the plan for all pools. Call this only once."""
        machines = [(machine, list(self._rollouts_on(machine.node))) for machine in self._find_machines()]
        for machine, rollouts in machines:
            self._count_wakes(machine.record)
            self._merge_timers(machine)
            for rollout in rollouts:
                if rollout.needs_node and not machine.stays_on:
                    self._missing[rollout.key].append(machine)
        for machine, rollouts in machines:
            self._plan.records.append((machine.inputs.slot, self._next_record(machine, rollouts)))
        return self._plan

    def _find_machines(self) -> Iterator[_Machine]:
        for slot in self._view.all(Node):
            group, node = self._view.group_of(slot), self._view.node_of(slot)
            if group and node and slot.keeps_node(group) and not (slot.deleting or node.deleting):
                record = RolloutRecord.read(slot) or self._first_record(node)
                wakes = {key: wake for key, wake in record.wakes.items() if abs(self._now - wake.at) < _DAY}
                yield _Machine(self._view.availability(slot), group, node, replace(record, wakes=wakes))

    def _first_record(self, node: CoreNode) -> RolloutRecord:
        """Treat each DaemonSet as finished, unless it evidently was created or changed after the machine went off."""
        ready = node.condition("Ready")
        off_since = ready.last_transition_time if ready and ready.status != "True" else None

        def is_new(rollout: Rollout) -> bool:
            created_at = rollout.owner.metadata.creation_timestamp
            return off_since is not None and (rollout.has_old_pod or (created_at or off_since) > off_since)

        return RolloutRecord(finished=[rollout.key for rollout in self._rollouts_on(node) if not is_new(rollout)])

    @cached_property
    def _daemon_sets(self) -> list[DaemonSetSummary]:
        rolling = (entry for entry in self._view.all(DaemonSetSummary) if entry.state.is_rolling and not entry.deleting)
        return sorted(rolling, key=lambda entry: (entry.metadata.creation_timestamp or self._now, entry.uid))

    def _rollouts_on(self, node: CoreNode) -> Iterator[Rollout]:
        return find_daemon_set_rollouts(self._daemon_sets[:_MAX_DAEMON_SETS], node, self._view.pods_on(node.name))

    def _may_wake(self, pod: PodSummary, group: Group) -> bool:
        is_own = names.LABEL_JOB_TYPE in pod.metadata.labels
        return pod.state.priority >= self._trigger.priority_cutoff and not is_own and not is_ignored(pod, group)

    def _next_record(self, machine: _Machine, daemon_set_rollouts: list[Rollout]) -> RolloutRecord:
        old, new = machine.record, RolloutRecord(wakes=dict(machine.record.wakes))
        pods = [pod for pod in self._view.pods_on(machine.node.name) if self._may_wake(pod, machine.group)]
        rollouts = (*daemon_set_rollouts, *find_pod_rollouts(pods))
        # The active rollouts come first, because their number is limited.
        for rollout in sorted(rollouts, key=lambda rollout: rollout.key not in old.active):
            if rollout.key in old.postponed:
                new.postponed[rollout.key] = old.postponed[rollout.key]
            if rollout.key in old.active and machine.group.wakes_for_rollouts:
                if entry := self._follow(machine, rollout):
                    new.active[rollout.key] = entry
                    self._report(machine, rollout, self._why_unavailable(machine))
                elif self._should_postpone(machine, rollout):
                    new.postponed[rollout.key] = old.postponed.get(rollout.key, 0) + 1
                else:
                    new.finished.append(rollout.key)
            elif isinstance(rollout.owner, DaemonSetSummary):
                self._plan_daemon_set(machine, rollout, rollout.owner, new)
            elif rollout.needs_node and not (machine.is_on or machine.is_requested):
                self._start(machine, rollout, new)  # Unlike a DaemonSet, a bound pod ignores a running machine.
        return replace(
            new,
            finished=[rollout.key for rollout in daemon_set_rollouts if rollout.key in new.finished],
            postponed={key: count for key, count in new.postponed.items() if key not in new.finished},
            wakes=dict(sorted(new.wakes.items(), key=lambda item: item[1].at)[-_MAX_WAKES:]),
        )

    def _plan_daemon_set(
        self, machine: _Machine, rollout: Rollout, owner: DaemonSetSummary, new: RolloutRecord
    ) -> None:
        """Start or finish a rollout that is not active, or leave it waiting."""
        key, old = rollout.key, machine.record
        if key in old.finished:
            new.finished.append(key)
            if rollout.needs_node and (owner.state.has_old_pods or rollout.has_old_pod) and not machine.is_requested:
                self._report(machine, rollout, "is not woken again for this change")
        elif key in old.postponed:
            # The pod of a machine that has just powered off still counts as available.
            is_reliable = machine.stays_on or not (rollout.has_old_pod or targets_node_while_off(owner, machine.node))
            if rollout.is_available and is_reliable:
                new.finished.append(key)
            elif rollout.needs_node and all(self._can_join(other, key) for other in self._others(machine, key)):
                self._start(machine, rollout, new)
            elif rollout.needs_node:
                self._report(machine, rollout, self._why_unavailable(machine) or "waits until all machines can be on")
        else:
            is_done = machine.is_on and (rollout.is_available or not rollout.needs_node)
            if rollout.needs_node and (machine.is_requested or not is_done):
                self._start(machine, rollout, new)
            if is_done and key not in new.active:
                new.finished.append(key)  # The running machine may now power off without blocking it.

    def _others(self, machine: _Machine, key: str) -> list[_Machine]:
        """Return the other machines that the rollout is missing."""
        return [other for other in self._missing[key] if other is not machine]

    def _can_join(self, machine: _Machine, key: str) -> bool:
        """Return whether a wake for the rollout can begin. A boot that has already begun may be stuck."""
        is_blocked = machine.is_requested or key in machine.record.finished or self._why_unavailable(machine)
        return machine.group.wakes_for_rollouts and not is_blocked

    def _should_postpone(self, machine: _Machine, rollout: Rollout) -> bool:
        """Return whether an active rollout that has ended gets another attempt."""
        key, entry = rollout.key, machine.record.active[rollout.key]
        if entry.available_since or machine.record.postponed.get(key, 0) + 1 >= _MAX_ATTEMPTS:
            return False
        if not is_cancelled(entry, machine.inputs.slot, machine.inputs.claims):
            return entry.lacks_machine
        # Only a machine that has yet to be woken justifies a retry. Otherwise the retry would follow immediately.
        others = self._others(machine, key)
        return any(key not in other.record.active and key not in other.record.finished for other in others)

    def _follow(self, machine: _Machine, rollout: Rollout) -> ActiveRollout | None:
        """Return the updated entry of an active rollout, or None if it has ended."""
        inputs, now, entry = machine.inputs, self._now, machine.record.active[rollout.key]
        available_since = self._available_since.get(rollout.key) if machine.is_ready and rollout.is_available else None
        if entry.available_since and entry.available_since + _MIN_AVAILABLE_TIME <= now:
            available_since = entry.available_since  # It is complete, even if a machine leaves early.
        if (available_since or (machine.is_on and rollout.is_available)) and self._why_unavailable(machine):
            return None  # A reclaimed machine, for example, runs its pods without a claim.
        since = min(self._joined_at[rollout.key], now)
        times = (
            ends_at(entry, inputs.slot, inputs.claims, inputs.node),
            available_since and max(available_since + _MIN_AVAILABLE_TIME, since + MIN_ROLLOUT_TIME),
        )
        end = min(filter(None, times), default=None)
        if end is not None and end <= now:
            return None
        self._plan.recheck_times += [end] if end else []
        # A machine that merely reaches its time limit first does not count as lacking.
        lacks = any(entry.lacks_machine or self._why_unavailable(other) for other in self._others(machine, rollout.key))
        return replace(entry, since=since, available_since=available_since, lacks_machine=lacks)

    def _start(self, machine: _Machine, rollout: Rollout, record: RolloutRecord) -> None:
        """Add the rollout to the record's active ones, unless it has to wait."""
        is_wake = not self._is_on_anyway(machine)
        blocker = self._why_not_allowed(machine, rollout) or (self._why_limited(machine, rollout) if is_wake else "")
        blocker = blocker or self._why_unavailable(machine)
        self._report(machine, rollout, blocker)
        if blocker or self._must_wait_for_shutdown(machine) or len(record.active) >= _MAX_ACTIVE:
            return
        subject, others = abbreviate(rollout.subject, _MAX_SUBJECT_LENGTH), self._others(machine, rollout.key)
        record.active[rollout.key] = ActiveRollout(subject, self._now, lacks_machine=bool(others))
        if is_wake:
            record.wakes[rollout.key] = RolloutWake(rollout.owner.namespace, self._now)
            self._count_wakes(record)

    def _is_on_anyway(self, machine: _Machine) -> bool:
        """Return whether a further rollout costs no wake. A series of rollouts must not keep a machine on for ever."""
        recent = self._now - ROLLOUT_TIMEOUT
        claims = (claim for claim in machine.inputs.claims if claim.wants_machine)
        return any(
            current_sources(claim) != {ROLLOUT} or (claim.status.ready_at or self._now) > recent for claim in claims
        )

    def _must_wait_for_shutdown(self, machine: _Machine) -> bool:
        has_resumed = machine.is_on and unclaimed_since_resume(
            machine.inputs.slot, machine.group, machine.inputs.claims
        )
        if machine.is_requested or has_resumed or is_running_and_free(machine.inputs):
            return False
        return any(find_obstacles(machine.inputs, self._now, self._settings))

    def _why_not_allowed(self, machine: _Machine, rollout: Rollout) -> str:
        if not machine.group.wakes_for_rollouts:
            return "is in a pool with spec.wakeForRollouts: false"
        namespace = rollout.owner.namespace
        reason = "" if namespace == "kube-system" else self._trigger.why_namespace_ignored(namespace)
        return reason and f"is not woken, because {reason}"

    def _why_limited(self, machine: _Machine, rollout: Rollout) -> str:
        shutdown = ShutdownProgress.read(machine.inputs.slot)
        if was_forced_off(rollout, shutdown):
            return "is not woken for this pod, because it was forced off"
        if isinstance(rollout.owner, PodSummary) and machine.group.spec.wake_on_demand is None:
            slot = machine.inputs.slot
            was_drained = owner_uid(rollout.owner) in shutdown.evicted_once
            if was_drained or (Boot.read(slot).since and not Boot.read(slot).command.succeeded):
                return "is not woken for this pod, because a user may have powered it off"
        if earlier := machine.record.wakes.get(rollout.key):
            if rollout.key in machine.record.postponed:
                return ""
            return f"is not woken again for the same controller before {format_time(earlier.at + _DAY)}"
        wakes = self._wakes[rollout.owner.namespace]
        times = sorted(set(wakes.values()) - {self._now})  # Simultaneous rollouts share one boot.
        if rollout.key in wakes or len(times) < _MAX_DAILY_WAKES:
            return ""
        until = format_time(times[-_MAX_DAILY_WAKES] + _DAY)
        return f"is not woken before {until}, because the namespace has caused {_MAX_DAILY_WAKES} wakes within a day"

    def _why_unavailable(self, machine: _Machine) -> str:
        """Return what outranks a wake, or "". A shutdown only delays it."""
        if machine.is_on and machine.is_requested:
            return ""
        obstacle = self._candidates.find_obstacle(
            machine.inputs, machine.group, ENDED_BY_SHUTDOWN, is_running=machine.is_requested
        )
        return obstacle.message if obstacle else ""

    def _count_wakes(self, record: RolloutRecord) -> None:
        for key, wake in record.wakes.items():
            times = self._wakes[wake.namespace]
            times[key] = min(wake.at, times.get(key, wake.at))

    def _merge_timers(self, machine: _Machine) -> None:
        """Give the machines of a rollout one timer, because the first to leave makes it unavailable for the others."""
        is_booting = machine.is_requested and not machine.is_ready
        boots = [claim.status.power_requested_at for claim in machine.inputs.claims if source_of(claim) is ROLLOUT]
        for key, entry in machine.record.active.items():
            delayed_boots = (at for at in boots if at and at > entry.since + MIN_ROLLOUT_TIME)
            self._joined_at[key] = max(entry.since, self._joined_at.get(key, entry.since), *delayed_boots)
            since = self._available_since.get(key, self._now)
            self._available_since[key] = (
                None if is_booting or since is None else min(since, entry.available_since or since)
            )

    def _report(self, machine: _Machine, rollout: Rollout, blocker: str) -> None:
        if not machine.is_on:
            fix = blocker and how_to_unblock(self._view, machine.inputs.slot, self._now)
            self._plan.waits.append(Wait(rollout, machine.inputs.slot, blocker, fix))
            self._plan.recheck_times += [self._now + _BLOCKED_RECHECK] if blocker else []
