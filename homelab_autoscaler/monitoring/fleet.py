"""Metrics for the current state of machines and pools.

They are computed from the informer caches on each scrape, so no state is kept per slot.
"""

from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import product
from typing import TYPE_CHECKING, override

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector

from homelab_api.fivespot.v1beta1 import MachineCondition, MachineReason
from homelab_api.v2alpha1 import Call, SlotCondition, SlotPhase, UpsState
from homelab_autoscaler.lifecycle.powered_off import is_suspended
from homelab_autoscaler.lifecycle.rules.activity import reported_wait
from homelab_autoscaler.lifecycle.status.observed_power import KnownPower
from homelab_autoscaler.monitoring.energy import energy_families
from homelab_autoscaler.phase.history import last_running_at
from homelab_autoscaler.schedule.backend.capi.cluster import CLUSTER_PROBLEM_REASONS
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.wake_backoff import WakeBackoff
from homelab_autoscaler.views.demand import idle_report, wake_on_demand_report
from homelab_autoscaler.views.ups import is_shed, ups_report

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from prometheus_client import Metric

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.monitoring.energy import LabeledSlot


@dataclass(frozen=True, slots=True)
class PoolLabel:
    """Computes the value of the `group` label.

    Attributes:
        qualified: Use `<namespace>/<name>`. This is needed when the operator watches all namespaces, because pools can
            share a name and Prometheus drops duplicate series.
    """

    qualified: bool = False

    def for_group(self, group: Group) -> str:
        """Return the label value for a pool."""
        return self._format(group.namespace, group.name)

    def for_slot(self, slot: Node) -> str:
        """Return the label value for a slot's pool, even if that pool does not exist."""
        return self._format(slot.namespace, slot.group)

    def _format(self, namespace: str, name: str) -> str:
        return f"{namespace}/{name}" if self.qualified else name


_SLOT_CONDITION_TYPES = frozenset(SlotCondition)
_REMOVAL_BLOCKED_REASONS = frozenset(
    {MachineReason.DRAIN_TIMED_OUT, MachineReason.DELETION_STUCK, MachineReason.NODE_PROTECTED}
)


@dataclass(frozen=True, slots=True)
class FleetSnapshot:
    """The objects for one scrape.

    Attributes:
        nodes: The Kubernetes Nodes.
        label: Computes the value of the `group` label.
        leader_period: When this process became the leader, and the current time. None on a standby, which then exports
            no energy metrics.
        nodes_without_agent: The names of the nodes that should have a ready reclaim agent and have none.
        at: The time of the scrape.
    """

    groups: Sequence[Group] = ()
    slots: Sequence[Node] = ()
    claims: Sequence[NodeClaim] = ()
    label: PoolLabel = field(default_factory=PoolLabel)
    leader_period: tuple[datetime, datetime] | None = None
    nodes: Sequence[CoreNode] = ()
    nodes_without_agent: Sequence[str] = ()
    schedules: Sequence[ScheduledMachine] = ()
    at: datetime = field(default_factory=lambda: datetime.now(UTC))


class FleetCollector(Collector):
    """Collects the state of each slot and pool. A value that is not in the status yet has no series.

    Args:
        read: Returns the current objects. It is called once per scrape.
    """

    def __init__(self, read: Callable[[], FleetSnapshot]) -> None:
        self._read = read

    @override
    def collect(self) -> Iterator[Metric]:
        """Yield one metric family at a time, so that the samples of a large fleet are never all in memory."""
        fleet = self._read()
        slots = [((fleet.label.for_slot(slot), slot.name), slot) for slot in fleet.slots]
        yield from _state_metrics(slots)
        yield _powered_off_metric(slots, fleet.nodes)
        yield from _attempt_metrics(slots, fleet.claims)
        yield from energy_families(slots, fleet.groups, fleet.leader_period)
        yield from _pool_metrics(fleet)
        yield from _ups_metrics(fleet, slots)
        yield from _wake_metrics(fleet, slots)
        yield _gauge(  # The label is the node, because a Cluster API machine has no slot.
            "node_agent_not_ready",
            "1 for each node whose machine has killIfCommands and no ready reclaim agent",
            ("node",),
            (((node,), 1) for node in fleet.nodes_without_agent),
        )
        yield _removal_blocked_metric(fleet.schedules)
        yield _gauge(
            "schedule_provider_unresolved",
            "1 for each ScheduledMachine (NAMESPACE/NAME) whose schedule provider gives no answer",
            ("schedule",),
            (
                ((f"{schedule.namespace}/{schedule.name}",), 1)
                for schedule in fleet.schedules
                if schedule.status.spot_schedule is not None and not schedule.status.spot_schedule.resolved
            ),
        )


def _state_metrics(slots: Sequence[LabeledSlot]) -> Iterator[Metric]:
    yield _gauge(
        "slot_phase",
        f"1 for the current phase of a slot. Phases: {', '.join(SlotPhase)}",
        ("group", "slot", "phase"),
        (((*slot_labels, slot.status.phase), 1) for slot_labels, slot in slots if slot.status.phase),
    )
    yield _gauge(  # The power state is stored as the reason of the slot's Observed condition.
        "slot_power_state",
        f"1 for the observed power state of a machine. States: {', '.join(KnownPower)}",
        ("group", "slot", "state"),
        (
            ((*slot_labels, condition.reason), 1)
            for slot_labels, slot in slots
            for condition in slot.status.conditions
            if condition.type == SlotCondition.OBSERVED and condition.reason in set(KnownPower)
        ),
    )
    yield _gauge(
        "slot_apps_wanted",
        "For each machine that an app follows: 1 while the apps should run, and 0 while they should be stopped",
        ("group", "slot"),
        (
            (slot_labels, int(not record.must_be_stopped))
            for slot_labels, slot in slots
            if (record := FollowingApps.read(slot)).count
        ),
    )
    yield _gauge(
        "slot_condition",
        "1 for each slot condition whose status is True",
        ("group", "slot", "condition"),
        (
            ((*slot_labels, condition.type), 1)
            for slot_labels, slot in slots
            for condition in slot.status.conditions
            if condition.status == "True" and condition.type in _SLOT_CONDITION_TYPES
        ),
    )


def _powered_off_metric(slots: Sequence[LabeledSlot], nodes: Sequence[CoreNode]) -> Metric:
    powered_off = {node.name for node in nodes if is_suspended(node)}
    return _gauge(
        "node_powered_off",
        "1 for each kept Node object whose machine the operator has powered off",
        ("group", "slot", "node"),
        (
            ((*slot_labels, slot.spec.kubernetes_node_name), 1)
            for slot_labels, slot in slots
            if slot.spec.kubernetes_node_name in powered_off
        ),
    )


def _removal_blocked_metric(schedules: Sequence[ScheduledMachine]) -> Metric:
    return _gauge(  # Prometheus would rename a label called `namespace`.
        "schedule_removal_blocked",
        "1 for each ScheduledMachine (NAMESPACE/NAME) whose Cluster API machine cannot be drained or deleted",
        ("schedule",),
        (
            ((f"{schedule.namespace}/{schedule.name}",), 1)
            for schedule in schedules
            for condition in schedule.status.conditions
            if condition.type == MachineCondition.MACHINE_READY
            and (
                condition.reason in _REMOVAL_BLOCKED_REASONS
                or (
                    condition.reason in {*CLUSTER_PROBLEM_REASONS, MachineReason.CLUSTER_PAUSED}
                    and schedule.status.shutdown_started_at is not None
                )
            )
        ),
    )


def _attempt_metrics(slots: Sequence[LabeledSlot], claims: Sequence[NodeClaim]) -> Iterator[Metric]:
    # A slot's failure count is updated only when a claim ends, so it is outdated while a claim is ready.
    ready_slots = {(claim.namespace, claim.slot_name) for claim in claims if claim.active and claim.status.ready_at}
    yield _gauge(
        "slot_failed_boot_attempts",
        "Consecutive failed boots of a machine. Reset to 0 when the machine becomes ready",
        ("group", "slot"),
        (
            (slot_labels, 0 if (slot.namespace, slot.name) in ready_slots else _consecutive_boot_failures(slot))
            for slot_labels, slot in slots
        ),
    )
    attempts_by_claim = {claim.uid: claim.status.shutdown_attempts for claim in claims}
    yield _gauge(
        "slot_shutdown_attempts",
        "Attempts made in the current shutdown of a machine. 0 unless the slot is in the draining phase",
        ("group", "slot"),
        ((slot_labels, _shutdown_attempts(slot, attempts_by_claim)) for slot_labels, slot in slots),
    )
    boots = CounterMetricFamily(
        "homelab_autoscaler_slot_activations_total",
        "Boots of a machine since its slot was created. Not reset when the operator restarts",
        labels=("group", "slot"),
    )
    for slot_labels, slot in slots:
        boots.add_metric(slot_labels, slot.status.activations_total)
    yield boots


def _consecutive_boot_failures(slot: Node) -> int:
    last_claim = slot.status.last_claim
    if last_claim is None or last_claim.last_failure_at is None:  # No boot failure has been counted.
        return 0
    return last_claim.attempt


def _shutdown_attempts(slot: Node, attempts_by_claim: dict[str, int]) -> int:
    if slot.status.phase is not SlotPhase.DRAINING:
        return 0
    record = ShutdownProgress.read(slot)
    # Attempts are counted on the claim, or in the slot's record if the shutdown has no claim.
    return attempts_by_claim.get(record.claim_uid, record.attempts)


def _pool_metrics(fleet: FleetSnapshot) -> Iterator[Metric]:
    status_by_pool = {fleet.label.for_group(group): group.status for group in fleet.groups}
    slot_counts = Counter((fleet.label.for_slot(slot), slot.status.phase) for slot in fleet.slots)
    yield _gauge(
        "group_slots",
        "Slots of a pool in each phase",
        ("group", "phase"),
        ((key, slot_counts[key]) for key in product(status_by_pool, SlotPhase)),
    )
    pool_by_slot = {(slot.namespace, slot.name): fleet.label.for_slot(slot) for slot in fleet.slots}
    claim_counts = Counter(
        (pool_by_slot.get((claim.namespace, claim.slot_name)), claim.spec.request.call)
        for claim in fleet.claims
        if claim.wants_machine
    )
    yield _gauge(
        "group_claims",
        f"Active claims that are not being deleted, by claim source: {', '.join(Call)}",
        ("group", "call"),
        ((key, claim_counts[key]) for key in product(status_by_pool, Call)),
    )
    yield _gauge(
        "group_condition",
        "1 for each condition of a pool, with its status (True, False, Unknown) and reason",
        ("group", "condition", "status", "reason"),
        (((pool, c.type, c.status, c.reason), 1) for pool, status in status_by_pool.items() for c in status.conditions),
    )


def _ups_metrics(fleet: FleetSnapshot, slots: Sequence[LabeledSlot]) -> Iterator[Metric]:
    groups = {(group.namespace, group.name): group for group in fleet.groups}
    reports = [(fleet.label.for_group(group), ups) for group in fleet.groups if (ups := ups_report(group))]
    yield _gauge(
        "group_ups_state",
        f"1 for the state of a pool's UPS. States: {', '.join(UpsState)}",
        ("group", "state"),
        (((pool, ups.state), 1) for pool, ups in reports),
    )
    yield _gauge(
        "group_ups_charge_ratio",
        "Last known charge of a pool's UPS, from 0 to 1",
        ("group",),
        (((pool,), ups.charge / 100) for pool, ups in reports if ups.charge is not None),
    )
    yield _gauge(
        "group_ups_next_change_timestamp_seconds",
        "On battery, when shedding begins at the latest. While recovering, when the pool resumes at the earliest",
        ("group",),
        (((pool,), ups.next_change.at.timestamp()) for pool, ups in reports if ups.next_change),
    )
    yield _gauge(
        "slot_shed",
        "1 for each machine with a stored request that a power cut overrules, and that counts again afterwards",
        ("group", "slot"),
        (
            (slot_labels, 1)
            for slot_labels, slot in slots
            if is_shed(slot, groups.get((slot.namespace, slot.group)), fleet.at)
        ),
    )


def _wake_metrics(fleet: FleetSnapshot, slots: Sequence[LabeledSlot]) -> Iterator[Metric]:
    reports = ((fleet.label.for_group(group), wake_on_demand_report(group)) for group in fleet.groups)
    yield _gauge(
        "group_unserved_pods",
        "Pending pods that no machine with wake on demand can take. Several pools can count the same pod",
        ("group",),
        (((pool,), report.unserved_pods) for pool, report in reports if report and report.unserved_pods is not None),
    )
    yield _gauge(
        "slot_wake_backoff_end_timestamp_seconds",
        "When the last backoff ends for pods that woke a machine and did not run. It can be in the past",
        ("group", "slot"),
        (
            (slot_labels, max(backoff.until for backoff in backoffs.values()).timestamp())
            for slot_labels, slot in slots
            if (backoffs := WakeBackoff.read(slot).backoffs)
        ),
    )
    groups = {(group.namespace, group.name): group for group in fleet.groups}
    claims = {(claim.namespace, claim.slot_name): claim for claim in fleet.claims if claim.wants_machine}
    yield _gauge(
        "slot_idle_release_timestamp_seconds",
        "When wake on demand releases a machine that is idle",
        ("group", "slot"),
        (
            (slot_labels, idle.release_at.timestamp())
            for slot_labels, slot in slots
            if (idle := idle_report(claims.get((slot.namespace, slot.name)), groups.get((slot.namespace, slot.group))))
            and idle.release_at
        ),
    )
    yield _gauge(
        "slot_stray_pod_since_timestamp_seconds",
        "Since when a machine has been kept on only by pods that did not wake it. `stray_pod` is the oldest of them",
        ("group", "slot", "stray_pod"),
        (
            ((*slot_labels, stray.name), stray.since.timestamp())
            for slot_labels, slot in slots
            if (claim := claims.get((slot.namespace, slot.name))) and (stray := claim.status.stray_pod) and stray.since
        ),
    )
    yield _gauge(
        "slot_in_use_since_timestamp_seconds",
        "Since when only its activity check has kept a machine on. `reason` is `InUse` or `ActivityUnknown`",
        ("group", "slot", "reason"),
        (
            ((*slot_labels, wait.reason), since.timestamp())
            for slot_labels, slot in slots
            if (since := ActivityRecord.read(slot).due_since) and (wait := reported_wait(slot))
        ),
    )
    yield _gauge(
        "slot_off_since_timestamp_seconds",
        "Since when a machine has been off",
        ("group", "slot"),
        (
            (slot_labels, since.timestamp())
            for slot_labels, slot in slots
            if slot.status.phase is SlotPhase.OFF and (since := last_running_at(slot))
        ),
    )


def _gauge(name: str, help_text: str, labels: Sequence[str], series: Iterable[tuple[Sequence[str], float]]) -> Metric:
    """Return a gauge. Each item of `series` is a pair of label values and a number."""
    family = GaugeMetricFamily(f"homelab_autoscaler_{name}", help_text, labels=labels)
    for values, number in series:
        family.add_metric(values, number)
    return family
