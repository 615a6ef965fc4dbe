"""Decides which pods need the machine that they run on, and how a user can change that.

`Usage._verdicts` is the table in docs/guides/wake-on-demand.md.
"""

from collections import Counter, defaultdict
from datetime import UTC, datetime, timedelta
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, Node, OnDrainTimeout
from homelab_autoscaler.claim.sources import BACKGROUND, POWER_TEST, ROLLOUT, SCRIPT, WAKE_ON_DEMAND, source_of
from homelab_autoscaler.demand.backoff import template_key, templates_of
from homelab_autoscaler.demand.cluster import key_of
from homelab_autoscaler.demand.pod_fit.moves import Destinations
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.phase import is_being_scaled_down, unusable_reason
from homelab_autoscaler.slot.empty_dirs import describe_data
from homelab_autoscaler.slot.ignored_pods import is_instance_manager
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.selectors import label_term, matches
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.tolerations import describe_drain_toleration
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.moves import UnplacedPod
    from homelab_autoscaler.demand.trigger import Trigger
    from homelab_autoscaler.runtime import ClockJump
    from homelab_autoscaler.slot.moved_pods import MovedPods
    from homelab_autoscaler.slot.selectors import Term

_MIN_STAY: Final = timedelta(hours=1)
"""Pods are not moved to a machine whose claim expires sooner than this."""
_REPLACEMENT_TIMEOUT: Final = timedelta(minutes=5)
"""How long a drain waits for an evicted pod's replacement to be ready, if a PodDisruptionBudget requires that."""
_CLOCK_SKEW: Final = timedelta(seconds=10)
_NEVER: Final = datetime.max.replace(tzinfo=UTC)
_ANNOTATE: Final = f"annotate the pod with {names.ANNOTATION_SAFE_TO_EVICT}=true"
FIX_PREFIX: Final = "Fix: "
STAYS_ON_FOR_POD: Final = "The machine stays on while the pod runs"
_SCALE_TO_ZERO: Final = "scale its workload to zero while it is unused"


class BlockingPod(NamedTuple):
    """A pod that needs its machine.

    Attributes:
        pod: The pod.
        reason: The rest of a sentence about the pod, such as "has no controller".
        fix: What a user can do about that, as an imperative. Empty if the pod is doing normal work.
        is_misconfigured: Whether the fix also applies to a task, or to a pod for which the machine was woken.
    """

    pod: PodSummary
    reason: str
    fix: str = ""
    is_misconfigured: bool = False

    def describe(self) -> str:
        """Return the reason and the fix. Everything that shows why a pod keeps a machine on uses this text."""
        outlook = f"{FIX_PREFIX}{self.fix}" if self.fix else STAYS_ON_FOR_POD
        return f"Pod {self.pod.key} {self.reason}. {outlook}."


class _Eviction(Enum):
    """The verdicts for a pod that may be evicted."""

    ALWAYS = auto()
    IF_IT_FITS_ELSEWHERE = auto()


def is_workload(pod: PodSummary) -> bool:
    """Return whether the pod is neither a DaemonSet pod nor a mirror pod, which exist only because their node does."""
    return pod.controller_kind != "DaemonSet" and names.ANNOTATION_MIRROR_POD not in pod.metadata.annotations


def has_no_replacement(pod: PodSummary) -> bool:
    """Return whether a workload still relies on the pod. A StatefulSet waits until the kubelet confirms its end."""
    return is_workload(pod) and (not pod.deleting or pod.controller_kind == "StatefulSet")


def is_lasting(claim: NodeClaim, now: datetime) -> bool:
    """Return whether the claim is ready and is not about to end by itself."""
    brief = {source.call for source in (SCRIPT, POWER_TEST, *BACKGROUND)}
    lasts = [
        entry.source == WAKE_ON_DEMAND.call
        or (entry.source not in brief and (entry.until or _NEVER) >= now + _MIN_STAY)
        for entry in claim.status.requests
    ]
    return claim.wants_machine and claim.phase is ClaimPhase.READY and (any(lasts) or not lasts)


class Usage:
    """Determines which pods need their machines, for one view of the cluster."""

    def __init__(self, view: ClusterView, trigger: Trigger, now: datetime, clock_jump: ClockJump | None = None) -> None:
        self.view, self.trigger = view, trigger
        self.now, self.clock_jump = now, clock_jump
        self._priority_cutoff = trigger.priority_cutoff

    def pods_to_evict(self, slot: Node) -> list[PodSummary]:
        """Return the pods that a drain of the slot's machine would evict."""
        pods = self.view.pods_on(slot.spec.kubernetes_node_name)
        return [pod for pod in pods if is_workload(pod) and not pod.ended and not pod.deleting]

    def find_blocking_pods(self, slot: Node, pods: Iterable[PodSummary]) -> list[BlockingPod]:
        """Return those of the pods that need the slot's machine if they are evicted together, oldest first."""
        pods = list(pods)
        evictions = self._count_evictions(slot, pods)
        releases = self._releases_before(slot) if pods else []
        verdicts = [(pod, next(filter(None, self._verdicts(pod, slot, evictions, releases)))) for pod in pods]
        blocking_pods = [verdict for _, verdict in verdicts if isinstance(verdict, BlockingPod)]
        if moving := [pod for pod, verdict in verdicts if verdict is _Eviction.IF_IT_FITS_ELSEWHERE]:
            blocking_pods += self._find_unplaced(moving, slot.spec.kubernetes_node_name)
        woken_for = {key for claim in self.view.claims_of(slot) if claim.active for key in templates_of(claim)}
        blocking_pods = [entry._replace(fix="") if _is_working(entry, woken_for) else entry for entry in blocking_pods]
        return sorted(blocking_pods, key=lambda entry: (entry.pod.metadata.creation_timestamp or _NEVER, entry.pod.key))

    def find_fitting(self, slot: Node, pods: Sequence[PodSummary]) -> set[str]:
        """Return the UIDs of those pods that fit together on other nodes that stay on, even if they cannot be moved."""
        unplaced = self._find_unplaced(pods, slot.spec.kubernetes_node_name) if pods else ()
        return {pod.uid for pod in pods} - {entry.pod.uid for entry in unplaced}

    def awaits_replacement(self, pod: PodSummary) -> bool:
        """Return whether a drain of any machine has just used up the pod's PodDisruptionBudget."""
        started_at = self._first_drain_start
        return started_at is not None and any(
            started_at - _CLOCK_SKEW <= at and abs(self.now - at) < _REPLACEMENT_TIMEOUT
            for budget in self._budgets_of(pod)
            if (at := budget.exhausted_at)
        )

    def _count_evictions(self, slot: Node, pods: Sequence[PodSummary]) -> Counter[str]:
        """Return how many evictions each PodDisruptionBudget has to allow now, by UID.

        Pods that are replaced on another node leave one after the other, so together they need only one eviction.
        """
        together: Counter[str] = Counter()
        in_turn: set[str] = set()
        for pod in pods:
            for budget in self._budgets_of(pod):
                if not (self._is_replaced(slot, pod) and self._may_wait_for_replacements(slot)):
                    together[budget.uid] += 1
                elif not self.awaits_replacement(pod):
                    in_turn.add(budget.uid)
        return together + Counter(in_turn)

    def _is_replaced(self, slot: Node, pod: PodSummary) -> bool:
        """Return whether the pod gets a replacement, and is evicted only if that fits on another node."""
        is_expendable = self.view.is_ignored(pod, slot) or pod.state.priority < self._priority_cutoff
        return not (is_expendable or self._is_on_only_for_rollout(slot)) and _check_replacement(pod) is None

    def _is_on_only_for_rollout(self, slot: Node) -> bool:
        """Return whether a rollout woke a machine that pods cannot wake. Its Jobs may finish, but its services stop."""
        group = self.view.group_of(slot)
        if group is None or group.spec.wake_on_demand is not None or group.reports_connected_autoscaler:
            return False
        return any(claim.active and source_of(claim) is ROLLOUT for claim in self.view.claims_of(slot))

    def _may_wait_for_replacements(self, slot: Node) -> bool:
        """Return whether the drain can still be cancelled before `onTimeout: Force` deletes the remaining replicas."""
        group = self.view.group_of(slot)
        if group is None:
            return False
        started_at = self._drain_start(slot)
        timeouts = [claim.spec.drain_timeout for claim in self.view.claims_of(slot) if claim.active]
        timeouts += [group.spec.drain.timeout, ShutdownProgress.read(slot).drain_timeout if started_at else None]
        deadline = (started_at or self.now) + min(entry for entry in timeouts if entry is not None)
        return group.spec.drain.on_timeout is OnDrainTimeout.WAIT or self.now < deadline

    @cached_property
    def _first_drain_start(self) -> datetime | None:
        return min(filter(None, map(self._drain_start, self.view.all(Node))), default=None)

    def _drain_start(self, slot: Node) -> datetime | None:
        record = ShutdownProgress.read(slot)
        claim_uids = [claim.uid for claim in self.view.claims_of(slot) if claim.holds_machine] or [""]
        return record.drain_started_at if record.claim_uid in claim_uids and not record.drain_paused else None

    def _verdicts(
        self, pod: PodSummary, slot: Node, evictions: Counter[str], releases: Sequence[MovedPods]
    ) -> Iterator[BlockingPod | _Eviction | None]:
        """Yield the verdict of each rule, or None if it does not match. The first verdict decides.

        `evictions` is the result of `_count_evictions`.
        """
        safe_to_evict, budgets = pod.metadata.annotations.get(names.ANNOTATION_SAFE_TO_EVICT), self._budgets_of(pod)
        if safe_to_evict == "false":
            yield BlockingPod(pod, "has the annotation safe-to-evict: false", _SCALE_TO_ZERO)
        yield self._check_stuck(pod, slot)
        if is_instance_manager(pod):
            yield _Eviction.ALWAYS  # Only a drain can find out whether Longhorn removes its budget.
        yield _check_budgets(pod, budgets, evictions)
        if self.view.is_ignored(pod, slot):
            if budgets:  # The drain leaves an ignored pod alone if it comes back, which would bypass the budget.
                yield _check_return(
                    pod, [entry for entry in releases if entry.is_within_window(pod.state.scheduled_at)], self.now
                )
            yield _Eviction.ALWAYS
        yield _check_return(pod, self._drop_superseded(releases, pod), self.now)
        if safe_to_evict != "true" and pod.state.empty_dir:
            yield BlockingPod(pod, *describe_data(pod.state.empty_dir))
        if self._is_on_only_for_rollout(slot) and _check_replacement(pod) is None:
            yield _Eviction.ALWAYS
        if safe_to_evict != "true":
            yield _check_host_path(pod)
        if pod.state.priority < self._priority_cutoff:
            yield _Eviction.ALWAYS
        if safe_to_evict != "true":
            yield _check_replacement(pod)
        yield _Eviction.IF_IT_FITS_ELSEWHERE

    def _check_stuck(self, pod: PodSummary, slot: Node) -> BlockingPod | None:
        """Check whether the last drain was given up because of the pod."""
        record = self._releases.get(key_of(slot))
        if record is None or not record.is_stuck(pod, self.now):
            return None
        problem, fix = "did not leave", "find out what denies its eviction with kubectl drain --dry-run=server"
        if is_instance_manager(pod):
            problem = "was still protected by Longhorn's PodDisruptionBudget"
            fix = "in Longhorn, disable scheduling on this node and evict its replicas"
        reason = f"{problem} in the last drain, so the next attempt is at {format_time(record.retry_at)}"
        fix += f". Once that is solved, `homelab-autoscaler off {slot.name} --for 10m` powers the machine off"
        return BlockingPod(pod, reason, fix, is_misconfigured=True)

    def _releases_before(self, slot: Node) -> list[MovedPods]:
        """Return the records of the releases whose pods were not meant to end up on this machine.

        These are its own last release, and the releases of other machines after which this one was requested.
        """
        claims = (claim for claim in self.view.claims_of(slot) if claim.active)
        requested_at = max(filter(None, (claim.metadata.creation_timestamp for claim in claims)), default=None)
        return [
            record
            for key, record in self._releases.items()
            if key == key_of(slot) or (requested_at is not None and record.recorded_at <= requested_at)
        ]

    def _drop_superseded(self, releases: Sequence[MovedPods], pod: PodSummary) -> list[MovedPods]:
        """Return the releases that moved the pod's workload, unless a later release caused this pod."""
        releases = [record for record in releases if record.is_replaced_by(pod, self.now)]
        others = self._releases.values() if releases else ()
        moves = [entry for entry in others if not entry.stuck and entry.is_replaced_by(pod, self.now)]
        return [record for record in releases if all(entry.recorded_at <= record.recorded_at for entry in moves)]

    @cached_property
    def _releases(self) -> dict[str, MovedPods]:
        return {key_of(slot): record for slot in self.view.all(Node) if (record := WakeBackoff.read(slot).moved)}

    def _find_unplaced(self, pods: Sequence[PodSummary], own_node: str) -> Iterable[BlockingPod]:
        """Return the pods for which the other nodes have no certain place."""
        evicted = filter(is_workload, self.view.pods_on(own_node))
        unplaced = self._destinations.find_unplaced(pods, own_node, evicted)
        return map(_describe_unplaced, unplaced)

    @cached_property
    def _destinations(self) -> Destinations:
        """The nodes that accept pods and are expected to stay."""
        view = self.view
        leaving = {slot.spec.kubernetes_node_name for slot in view.all(Node) if not self._stays_on(slot)}
        staying = (
            node.name
            for node in view.all(CoreNode)
            if node.name not in leaving and unusable_reason(node, ()) is None and not is_being_scaled_down(node)
        )
        return Destinations(staying, view.all(CoreNode), view.all(PodSummary), view.storage, view.devices)

    def _stays_on(self, slot: Node) -> bool:
        inputs = self.view.availability(slot)
        if slot.deleting or inputs.reclaimed or find_power_cut(inputs.group) is not None:
            return False
        return any(is_lasting(claim, self.now) for claim in inputs.claims)

    def _budgets_of(self, pod: PodSummary) -> list[PodDisruptionBudget]:
        budgets = self._budgets_by_namespace.get(pod.namespace, ())
        return [budget for selector, budget in budgets if matches(selector, pod.metadata.labels)]

    @cached_property
    def _budgets_by_namespace(self) -> dict[str, list[tuple[Term, PodDisruptionBudget]]]:
        budgets: dict[str, list[tuple[Term, PodDisruptionBudget]]] = defaultdict(list)
        for budget in self.view.all(PodDisruptionBudget):
            if budget.unreadable_reason:  # It may cover any pod of its namespace.
                budgets[budget.namespace].append(((), budget))
            elif budget.spec.selector is not None:
                budgets[budget.namespace].append((label_term(budget.spec.selector), budget))
        return budgets


def _is_working(entry: BlockingPod, woken_for: set[str]) -> bool:
    """Return whether the pod ends by itself or is what the machine was woken for. A fix would interrupt its work."""
    return not entry.is_misconfigured and (entry.pod.is_task or template_key(entry.pod) in woken_for)


def _check_budgets(
    pod: PodSummary, budgets: Sequence[PodDisruptionBudget], evictions: Counter[str]
) -> BlockingPod | None:
    if len(budgets) > 1:
        reason = "has several PodDisruptionBudgets, so it cannot be evicted"
        return BlockingPod(
            pod, reason, "change their selectors so that only one matches the pod", is_misconfigured=True
        )
    if budgets and evictions[budgets[0].uid] > budgets[0].evictions_allowed:
        reason = f'is protected by PodDisruptionBudget "{budgets[0].name}"'
        return BlockingPod(pod, reason, "run a second replica on another node, or relax the PodDisruptionBudget")
    return None


def _check_return(pod: PodSummary, releases: Sequence[MovedPods], now: datetime) -> BlockingPod | None:
    """Check whether the pod's replacement would be, or has been, placed on the machine again."""
    if toleration := describe_drain_toleration(pod.needs.tolerations):
        reason = f"would come back to the cordoned node, because of its {toleration}"
        return BlockingPod(
            pod, reason, "narrow that toleration to the taints that the pod needs", is_misconfigured=True
        )
    if any(record.is_replaced_by(pod, now) for record in releases):
        fix = "remove what ties it to this node, such as spec.nodeName"
        return BlockingPod(pod, "came back after the last attempt to move it", fix, is_misconfigured=True)
    return None


def _check_host_path(pod: PodSummary) -> BlockingPod | None:
    if pod.state.host_path:
        reason = f'has the hostPath volume "{pod.state.host_path}"'
        return BlockingPod(pod, reason, f"if it can run without the files of this node, {_ANNOTATE}")
    return None


def _check_replacement(pod: PodSummary) -> BlockingPod | None:
    """Check whether a new pod would continue the pod's work."""
    if not pod.controller_kind:
        return BlockingPod(pod, "has no controller", "delete it when it is no longer needed")
    if pod.is_task:
        return BlockingPod(pod, "belongs to a running Job" if pod.controller_kind == "Job" else "runs to completion")
    return None


def _describe_unplaced(unplaced: UnplacedPod) -> BlockingPod:
    if unplaced.fits_if_taints_honored:
        fix = "set nodeTaintsPolicy: Honor in its topologySpreadConstraints"
    elif unplaced.obstacle is not None:
        fix = "make that constraint a preference, or run fewer replicas"
    else:
        return BlockingPod(unplaced.pod, unplaced.reason, f"{_SCALE_TO_ZERO}, or let it run on a node that stays on")
    return BlockingPod(unplaced.pod, unplaced.reason, fix, is_misconfigured=True)
