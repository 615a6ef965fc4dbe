"""Decides when wake on demand releases an idle machine. See docs/design/wake-on-demand.md.

The claim's `Idle` condition stores the result. Its `lastTransitionTime` is the start of the idle timeout.
"""

from collections import Counter
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, Node, NodeClaim, Reason
from homelab_api.v2alpha1.nodeclaim import StrayPod
from homelab_autoscaler.claim.deadlines import heartbeat_lost_at
from homelab_autoscaler.claim.ranking import hourly_rate
from homelab_autoscaler.claim.sources import (
    IDLE_TIMEOUT_ENDED,
    WAKE_ON_DEMAND,
    has_idle_timeout_ended,
    is_in_target,
)
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.demand.backoff import template_key, templates_of
from homelab_autoscaler.demand.candidates import can_be_woken
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.idle_claims import (
    AWAITS_ACTIVITY_CHECK,
    IDLE_TIMEOUT,
    NOT_NEEDED,
    RELEASE_WAIT,
    has_other_requests,
    is_candidate,
    is_for_pods,
    is_watched,
    release_due_at,
)
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.plan import WakePlanner, min_size_request
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.demand.upcoming import find_feature_wait, settled_at
from homelab_autoscaler.demand.usage import BlockingPod, is_lasting, is_workload
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout
from homelab_autoscaler.lifecycle.rules.hosts import claim_created_for
from homelab_autoscaler.lifecycle.rules.pause import unusable_node_wait
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput
from homelab_autoscaler.phase import has_foreign_cordon, has_lasting_cordon
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.runtime import wait_start
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.ignored_pods import is_ignored, is_instance_manager
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.power_test import is_under_test

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.demand.usage import Usage
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.node_protection import NodeProtection

RELEASE_BLOCKED: Final = "ReleaseBlocked"
NEEDED_BY_PODS: Final = "NeededByPods"
KEPT_ON_BY_PODS: Final = "KeptOnByPods"
"""Like `NEEDED_BY_PODS`, but none of the pods may wake the machine."""
ENDED: Final = new_condition(ClaimCondition.IDLE, True, IDLE_TIMEOUT_ENDED, "no pod needs the machine")
WAITING_FOR_FEATURES: Final = "WaitingForFeatures"
PODS_UNKNOWN: Final = new_condition(
    ClaimCondition.IDLE, False, "PodsUnknown", "the operator cannot read the pods. See the conditions of the Group"
)
_MAX_LISTED_PODS: Final = 3
_EARLIER_RELEASE_TIMEOUT: Final = timedelta(minutes=5)
"""How long a release delays the next one at most, so that a stuck drain does not keep other machines on."""
_ASLEEP_AFTER: Final = timedelta(minutes=2)
_CORDON_TIMEOUT: Final = timedelta(hours=24)
"""The minimum idle timeout of a node that a user or another controller has cordoned, for example to upgrade it."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A ready claim whose machine pods need, or whose idle timeout is running.

    Attributes:
        slot: The claim's slot.
        group: The slot's pool.
        claim: The claim.
        evicted: The pods that a release would evict, except Longhorn's instance manager.
        blocking_pods: The pods that need the machine.
        awaited_tasks: The pods, such as those of small Jobs, that have to end first but do not restart the timeout.
        idle_since: The start of the idle timeout. It has no meaning while `blocking_pods` is not empty.
        wakes: Whether one of `blocking_pods` may wake the machine.
        blocker: What else keeps the machine on, or "".
        blocked_until: When the passing of time may end that, or None.
        is_upcoming: Whether the blocker is a wait for devices or labels, during which the idle timeout does not run.
        awaits_check: Whether the release waits only for an idle answer of the slot's activity check.
    """

    slot: Node
    group: Group
    claim: NodeClaim
    evicted: Sequence[PodSummary]
    blocking_pods: Sequence[BlockingPod]
    awaited_tasks: Sequence[BlockingPod]
    idle_since: datetime
    wakes: bool = True
    blocker: str = ""
    blocked_until: datetime | None = None
    is_upcoming: bool = False
    awaits_check: bool = False

    @property
    def due_at(self) -> datetime:
        """When the idle timeout ends."""
        if self.slot.spec.probe and (lost_at := heartbeat_lost_at(self.claim)):
            # It may have fallen asleep by itself. The release ends the claim before the claim would fail.
            return min(lost_at + _ASLEEP_AFTER, self.idle_since + idle_timeout(self.group))
        return self.idle_since + idle_timeout(self.group)

    @property
    def is_free(self) -> bool:
        """Whether only the idle timeout or the activity check keeps the machine on."""
        return not (self.blocking_pods or self.awaited_tasks or self.blocker)

    def is_due(self, now: datetime) -> bool:
        """Return whether the idle timeout ends now."""
        return self.is_free and now >= self.due_at and not self.awaits_check

    @property
    def has_ended(self) -> bool:
        """Whether the end of the idle timeout is stored, and no pod has needed the machine since."""
        stored = self.claim.condition(ClaimCondition.IDLE)
        is_same_timeout = stored is not None and stored.last_transition_time == self.idle_since
        return has_idle_timeout_ended(self.claim) and is_same_timeout and not self.blocking_pods

    def stray_pod(self, now: datetime) -> StrayPod | None:
        """Return the claim's `status.strayPod`."""
        pods = [entry.pod for entry in self.blocking_pods or (self.awaited_tasks if now >= self.due_at else ())]
        if not all(pod.state.node_name and pod.state.node_name == self.slot.spec.kubernetes_node_name for pod in pods):
            return None  # A pod names or mounts the machine.
        if self.blocker or not pods or not set(templates_of(self.claim)).isdisjoint(map(template_key, pods)):
            return None
        stored = self.claim.status.stray_pod
        return StrayPod(name=pods[0].key, since=(stored and stored.since) or now.replace(microsecond=0))

    @property
    def condition(self) -> Condition:
        """The claim's `Idle` condition, without its transition time."""
        if self.blocking_pods:
            reason = NEEDED_BY_PODS if self.wakes else KEPT_ON_BY_PODS
            return new_condition(ClaimCondition.IDLE, False, reason, _describe(self.blocking_pods))
        if self.is_upcoming:
            return new_condition(ClaimCondition.IDLE, False, WAITING_FOR_FEATURES, self.blocker)
        if self.blocker:
            message = f"no running pod needs the machine, but it stays on: {self.blocker}"
            return new_condition(ClaimCondition.IDLE, True, RELEASE_BLOCKED, message)
        if self.awaited_tasks:
            when = "the machine is released when its idle timeout and its running tasks have ended"
            return new_condition(ClaimCondition.IDLE, True, RELEASE_BLOCKED, f"{when}. {_describe(self.awaited_tasks)}")
        if self.awaits_check:
            message = "no pod needs the machine, so it is released when it is not in use"
            return new_condition(ClaimCondition.IDLE, True, AWAITS_ACTIVITY_CHECK, message)
        message = f"no pod needs the machine, so it is released at {format_time(self.due_at)}"
        return new_condition(ClaimCondition.IDLE, True, NOT_NEEDED, message)


def _describe(blocking_pods: Sequence[BlockingPod]) -> str:
    # Without a count, and with the oldest pods first, the message rarely changes while pods come and go.
    more = " More pods need the machine." if len(blocking_pods) > _MAX_LISTED_PODS else ""
    return " ".join(entry.describe() for entry in blocking_pods[:_MAX_LISTED_PODS]) + more


def stored_need(claim: NodeClaim | None) -> str:
    """Return which pods need the claim's machine according to its `Idle` condition, or "" if none does."""
    idle = claim.condition(ClaimCondition.IDLE) if claim else None
    return sanitize_message(idle.message) if idle and idle.reason in {NEEDED_BY_PODS, KEPT_ON_BY_PODS} else ""


def stored_needing_pod(claim: NodeClaim) -> str:
    """Return `NAMESPACE/NAME` of the first pod that `stored_need` lists, or ""."""
    return stored_need(claim).removeprefix("Pod ").partition(" ")[0]


def pod_requests(get_view: Callable[[], ClusterView | None], inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the machine for its pods and for the idle timeout after them, as the claim's `Idle` condition shows."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.live_claim
    if claim is None or not is_for_pods(claim) or has_idle_timeout_ended(claim):
        return
    idle = claim.condition(ClaimCondition.IDLE)
    if claim.is_starting_up:
        # A wait for a running machine's Node has no deadline, so only a pod that still needs it may keep the claim.
        if claim_created_for(inputs, WAKE_ON_DEMAND) and not unusable_node_wait(snapshot):
            was_started = claim.status.power_requested_at is not None and not snapshot.unfinished_jobs()
            wakes = not was_started or _may_be_needed(get_view(), snapshot.slot, snapshot.group)
            yield MachineRequest(WAKE_ON_DEMAND, claim.spec.requested_by or "", wakes=wakes)
    elif idle and stored_need(claim):
        # A foreign cordon suggests that a machine is down for repairs, and no pod could use it anyway.
        wakes = idle.reason == NEEDED_BY_PODS and not (snapshot.node and has_lasting_cordon(snapshot.node))
        yield MachineRequest(WAKE_ON_DEMAND, f"pod {stored_needing_pod(claim)}", wakes=wakes)
    elif request := find_min_size_request(inputs):
        yield request
    else:
        until = release_due_at(claim, snapshot.group)
        end = "until the machine is idle"
        if idle and idle.reason == RELEASE_BLOCKED:
            end = f"{RELEASE_WAIT} ({idle.message.rstrip('.')})"
        yield MachineRequest(WAKE_ON_DEMAND, IDLE_TIMEOUT, until, wakes=False, end=end)


def _may_be_needed(view: ClusterView | None, slot: Node, group: Group | None) -> bool:
    """Return whether a pod or `minSize` may still need the machine. If not, its startup is not repeated."""
    if view is None or group is None or group.spec.min_size or any(_unschedulable_pods(view, group)):
        return True
    if slot.spec.kubernetes_node_name and any(map(is_workload, view.pods_on(slot.spec.kubernetes_node_name))):
        return True
    return bool(MachineNeeds(view, Trigger()).of_slot(slot))


def find_min_size_request(inputs: RequestInput) -> MachineRequest | None:
    """Return the request of `minSize` if the node's pool would be too small without it, otherwise None."""
    slot, group = inputs.snapshot.slot, inputs.snapshot.group
    if group is None or not group.spec.min_size or group.uses_cluster_autoscaler or inputs.snapshot.node is None:
        return None
    others = {claim.slot_name for claim in inputs.operator.pool_claims(slot) if is_in_target(claim)} - {slot.name}
    return min_size_request(group) if len(others) < group.spec.min_size else None


def plan_releases(
    usage: Usage, protection: NodeProtection, settings: Settings, seen_pods: Iterable[PodSummary] = ()
) -> list[Candidate]:
    """Return all candidates in the order of their release. Release only the first one that is due, and plan again.

    Args:
        usage: The cluster and the current time.
        protection: Decides which nodes must stay on.
        settings: The operator's timeouts.
        seen_pods: Pods that have run since the last plan. Those that are gone and needed the machine restart its timer.
    """
    view, now, seen_pods = usage.view, usage.now, list(seen_pods)
    planner = WakePlanner(view, usage.trigger, settings, now)
    candidates, needs, waiting = [], planner.needs, cache(lambda: planner.plan().waiting)
    for slot in view.all(Node):
        group = view.group_of(slot)
        for claim in view.claims_of(slot):
            if group is not None and not slot.deleting and is_watched(claim, group):
                pods, since = usage.pods_to_evict(slot), _idle_since(usage, slot, claim, seen_pods)
                evicted = [pod for pod in pods if not is_instance_manager(pod)]
                blocking, tasks = _split_blocking_pods(usage, slot, claim, pods)
                since = max([since, *_ends_of_needs(needs, slot, seen_pods, now)])
                if can_be_woken(view, slot, claim, now):
                    blocking += [BlockingPod(pod, "waits for the machine", "") for pod, c in waiting() if c is claim]
                wakes = bool(blocking) or any(not n.why_no_wake and needs.is_current(n) for n in needs.of_slot(slot))
                blocking += [
                    entry for entry in needs.blocking_pods(slot) if all(entry.pod is not b.pod for b in blocking)
                ]
                candidate = Candidate(slot, group, claim, evicted, blocking, tasks, since, wakes)
                candidates += (
                    [candidate] if blocking or (is_candidate(claim, group) and not candidate.has_ended) else []
                )
    # The last ones stay on for `minSize`: the cheapest, and then the oldest. A wasted boot must not replace them.
    candidates.sort(key=lambda entry: (hourly_rate(entry.slot), entry.claim.status.ready_at or now, key_of(entry.slot)))
    candidates.reverse()
    sizes = Counter(
        (slot.namespace, slot.group)
        for slot in node_slots(view.all(Node))
        if any(is_lasting(claim, now) for claim in view.claims_of(slot))
    )
    plan = []
    for candidate in candidates:
        pool = candidate.group.namespace, candidate.group.name
        blockers = _find_blockers(view, candidate, sizes[pool], protection, now)
        if has_other_requests(candidate.claim):  # No release follows, so nothing else delays the end of the timeout.
            blocker, until = next(blockers, ("", None))
            plan.append(replace(candidate, blocker=blocker, blocked_until=until))
            continue
        if candidate.is_free:
            blockers = chain(
                blockers,
                _frequent_boots(candidate, settings, now),
                _waiting_pods(view, candidate, settings, now) if now >= candidate.due_at else (),
                _earlier_releases(view, candidate, now) if now >= candidate.due_at else (),
            )
        wait = find_feature_wait(view, candidate.slot, now)
        blocker, until = (wait.message, wait.until) if wait else next(blockers, ("", None))
        is_upcoming = False
        if wait and now < wait.expected_until:
            is_upcoming, until = True, wait.expected_until
        entry = replace(candidate, blocker=blocker, blocked_until=until, is_upcoming=is_upcoming)
        check = _activity_wait(view, entry, now)
        if entry.is_free and check in (None, activity.CHECKING):  # A machine that is in use counts for `minSize`.
            sizes[pool] -= len(node_slots([entry.slot]))
        plan.append(replace(entry, awaits_check=check is not None))
    # Of the machines that are due, the empty ones are released first, so that no pod is moved twice.
    return sorted(plan, key=lambda entry: (max(entry.due_at, now), len(entry.evicted), key_of(entry.slot)))


def _activity_wait(view: ClusterView, candidate: Candidate, now: datetime) -> Condition | None:
    """Return why the activity check delays a release that is due. The shutdown guards handle a silent machine."""
    if not candidate.is_due(now) or not observe(candidate.slot, view.node_of(candidate.slot)).is_running:
        return None
    is_owners = Boot.read(candidate.slot).is_reclaim_due  # A reclaim follows, not a power-off.
    return None if is_owners else activity.find_wait(candidate.slot, now)


def _unschedulable_pods(view: ClusterView, group: Group) -> Iterator[PodSummary]:
    pods = (pod for pod in view.unbound_pods if pod.state.unschedulable_since and not pod.deleting)
    return (pod for pod in pods if is_workload(pod) and not is_ignored(pod, group))


def _split_blocking_pods(
    usage: Usage, slot: Node, claim: NodeClaim, pods: Sequence[PodSummary]
) -> tuple[list[BlockingPod], list[BlockingPod]]:
    """Return `Candidate.blocking_pods` and `Candidate.awaited_tasks` for these pods."""
    entries = usage.find_blocking_pods(slot, pods)
    fitting = usage.find_fitting(slot, [e.pod for e in entries if e.pod.is_task and not _woke_machine(e.pod, claim)])
    return [e for e in entries if e.pod.uid not in fitting], [e for e in entries if e.pod.uid in fitting]


def _woke_machine(pod: PodSummary, claim: NodeClaim) -> bool:
    """Return whether the machine was woken for this very pod, so that no other node had room for it then."""
    created_at, ready_at = pod.metadata.creation_timestamp, claim.status.ready_at
    return bool(created_at and ready_at and created_at < ready_at) and template_key(pod) in templates_of(claim)


def _idle_since(usage: Usage, slot: Node, claim: NodeClaim, seen_pods: Sequence[PodSummary]) -> datetime:
    """Return the start of the idle timeout, assuming that no pod needs the machine now."""
    node_name, now = slot.spec.kubernetes_node_name, usage.now.replace(microsecond=0)
    stored = claim.condition(ClaimCondition.IDLE)
    since = stored.last_transition_time if stored is not None and stored.status == "True" else None
    if since is None:
        return now
    since = wait_start(since, usage.clock_jump)
    # The pods that started and ended between two plans or while the operator was not running, and when they ended.
    running = {pod.uid for pod in usage.pods_to_evict(slot)}
    past = [(pod, now) for pod in seen_pods if pod.state.node_name == node_name and pod.uid not in running]
    past += [(pod, pod.state.ended_at) for pod in usage.view.pods_on(node_name) if pod.state.ended_at is not None]
    for pod, ended_at in past:
        if since < ended_at <= now and is_workload(pod) and _split_blocking_pods(usage, slot, claim, [pod])[0]:
            since = ended_at
    return since


def _ends_of_needs(needs: MachineNeeds, slot: Node, seen: Sequence[PodSummary], now: datetime) -> Iterator[datetime]:
    """Yield when pods that named or mounted the machine have ended. A plan may never have seen them running."""
    existing = [need.pod for need in needs.of_slot(slot) if need.keeps_on]
    yield from (pod.state.ended_at for pod in existing if pod.state.ended_at and pod.state.ended_at <= now)
    if any(n.slot is slot and n.keeps_on and needs.is_current(n) for pod in seen for n in needs.of_pod(pod)):
        yield now.replace(microsecond=0)


def _find_blockers(
    view: ClusterView, candidate: Candidate, pool_size: int, protection: NodeProtection, now: datetime
) -> Iterator[tuple[str, datetime | None]]:
    """Yield each reason to keep an idle machine on, and when to check it again."""
    slot, group = candidate.slot, candidate.group
    name, node = slot.spec.kubernetes_node_name, view.node_of(slot)
    annotations = node.metadata.annotations if node else {}
    if view.availability(slot).reclaimed:
        yield "it is reclaimed by its owner", None
    if (freeze := find_active_freeze(group, now)) is not None:
        yield freeze.message, freeze.until
    if reason := slot.spec.unsupported_reason or protection.reason(name, node, slot):
        yield reason, None
    if is_under_test(slot):
        yield "a power test is running", None
    is_disabled = annotations.get(names.ANNOTATION_SCALE_DOWN_DISABLED) == "true"
    if is_disabled and names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR not in annotations:
        yield f"node {name} has the annotation {names.ANNOTATION_SCALE_DOWN_DISABLED}", None
    if node is not None and has_foreign_cordon(node) and now < (until := candidate.idle_since + _CORDON_TIMEOUT):
        yield f"node {name} is cordoned, so it is not released before {format_time(until)}", until
    if name and pool_size <= group.spec.min_size:
        yield f"spec.minSize of pool {group.name} is {group.spec.min_size}", None


def _frequent_boots(candidate: Candidate, settings: Settings, now: datetime) -> Iterator[tuple[str, datetime]]:
    """Extend the idle timeout of a machine that boots at least half as often as the flapping limit allows.

    This limits the power cycles that pods can cause, whatever their templates and namespaces are. It keeps the machine
    on instead of off, so that one tenant cannot use it to block the others.
    """
    count, window = settings.flapping_limit, timedelta(seconds=2 * settings.flapping_window)
    until = candidate.idle_since + timedelta(seconds=settings.shutdown_pause)
    if candidate.slot.spec.probe and heartbeat_lost_at(candidate.claim):
        return
    boots = Boot.read(candidate.slot).recent_boots[-count:]
    if len(boots) == count and boots[-1] - boots[0] <= window and max(now, candidate.due_at) < until:
        cause = f"it has booted {count} times within {format_duration(window)}"
        yield f"{cause}, so it is not released before {format_time(until)}", until


def _waiting_pods(
    view: ClusterView, candidate: Candidate, settings: Settings, now: datetime
) -> Iterator[tuple[str, datetime]]:
    """Yield the pending pods that the scheduler may be about to place on the machine.

    If the machine has been ready for a while, the scheduler has rejected it for every other unschedulable pod.
    """
    node, until = view.node_of(candidate.slot), settled_at(view, candidate.claim, settings, now) or now
    if node is None:
        return
    room = view.rooms_of([node], view.pods_on(node.name))[node.name]
    for pod in _unschedulable_pods(view, candidate.group):
        if pod.state.nominated_node == node.name or (now < until and not why_unfit(view.needs_of(pod), room)):
            yield f"pending pod {pod.key} may be about to use it", until


def _earlier_releases(view: ClusterView, candidate: Candidate, now: datetime) -> Iterator[tuple[str, datetime]]:
    """Yield the releases that have to proceed first.

    An empty machine waits only for the drain of another machine of its pool. A machine with pods waits until every
    released machine is off, because the pods of that machine may use the room that was found for its own.
    """
    for other in view.all(NodeClaim):
        released_at = other.metadata.deletion_timestamp
        if released_at is None or not other.active or end_reason(other) is not Reason.IDLE:
            continue
        slot = view.slot_of(other)
        if candidate.slot.spec.probe or (slot and slot.spec.probe):
            continue  # A standalone machine has no drain.
        pool = slot.group if slot else other.spec.request.group
        is_same_pool = (other.namespace, pool) == (candidate.group.namespace, candidate.group.name)
        must_wait = candidate.evicted or (is_same_pool and not other.status.shutdown_job_name)
        if must_wait and not is_far_ahead(released_at, now) and now < released_at + _EARLIER_RELEASE_TIMEOUT:
            yield "another machine is released first", released_at + _EARLIER_RELEASE_TIMEOUT
