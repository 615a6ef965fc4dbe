"""Series of machines and pools, read from the caches at the scrape: nothing is kept for a slot."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from itertools import product
from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector

from homelab_api.v2alpha1 import Call, SlotCondition, SlotPhase
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.words import REASONS
from homelab_autoscaler.monitoring.energy import energy_families
from homelab_autoscaler.monitoring.pool_label import PoolLabel

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from datetime import datetime

    from prometheus_client import Metric

    from homelab_api.v2alpha1 import Group, Node, NodeClaim

_CONDITIONS = frozenset(SlotCondition)


@dataclass(frozen=True, slots=True)
class Fleet:
    """What one scrape tells of; `led` is since when this manager leads, and now."""

    groups: Sequence[Group] = ()
    slots: Sequence[Node] = ()
    claims: Sequence[NodeClaim] = ()
    label: PoolLabel = field(default_factory=PoolLabel)
    led: tuple[datetime, datetime] | None = None


class FleetCollector(Collector):
    """Says how each slot and each pool is. What was not reported yet has no series.

    Args:
        read: asked once for each scrape.
    """

    def __init__(self, read: Callable[[], Fleet]) -> None:
        self._read = read

    def collect(self) -> Iterator[Metric]:
        """One scrape; a family at a time, so that the samples of a large fleet are never all in memory."""
        fleet = self._read()
        slots = [((fleet.label.of_slot(slot), slot.name), slot) for slot in fleet.slots]
        yield from _states(slots)
        yield from _attempts(slots, fleet.claims)
        yield from energy_families(slots, fleet.groups, fleet.led)
        yield from _pools(fleet)


def _states(slots: Sequence[tuple[tuple[str, str], Node]]) -> Iterator[Metric]:
    yield _gauge(
        "slot_phase",
        f"1 for the phase that a slot is in: {', '.join(SlotPhase)}",
        ("group", "slot", "phase"),
        (((*who, slot.status.phase), 1) for who, slot in slots if slot.status.phase),
    )
    yield _gauge(
        "slot_power_state",
        f"1 for what is known of a machine's power: {', '.join(REASONS.values())}",
        ("group", "slot", "state"),
        (
            ((*who, held.reason), 1)
            for who, slot in slots
            for held in slot.status.conditions
            if held.type == SlotCondition.OBSERVED and held.reason in REASONS.values()
        ),
    )
    yield _gauge(
        "slot_condition",
        "1 for each condition that holds of a slot",
        ("group", "slot", "condition"),
        (
            ((*who, held.type), 1)
            for who, slot in slots
            for held in slot.status.conditions
            if held.status == "True" and held.type in _CONDITIONS
        ),
    )


def _attempts(slots: Sequence[tuple[tuple[str, str], Node]], claims: Sequence[NodeClaim]) -> Iterator[Metric]:
    served = {(claim.namespace, claim.slot_name) for claim in claims if claim.live and claim.status.ready_at}
    yield _gauge(
        "slot_failed_boot_attempts",
        "Boots of a machine that failed in a row; 0 once it was ready",
        ("group", "slot"),
        ((who, 0 if (slot.namespace, slot.name) in served else _streak(slot)) for who, slot in slots),
    )
    tried = {claim.uid: claim.status.shutdown_attempts for claim in claims}
    yield _gauge(
        "slot_shutdown_attempts",
        "Shutdown Jobs so far of a machine that is to go off; 0 of any other",
        ("group", "slot"),
        ((who, _shutdowns(slot, tried)) for who, slot in slots),
    )
    boots = CounterMetricFamily(
        "homelab_autoscaler_slot_activations_total",
        "Boots of a machine since its slot exists; outlasts the manager",
        labels=("group", "slot"),
    )
    for who, slot in slots:
        boots.add_metric(who, slot.status.activations_total)
    yield boots


def _streak(slot: Node) -> int:
    last = slot.status.last_claim
    return last.attempt if last is not None and last.streak_at is not None else 0


def _shutdowns(slot: Node, by_claim: dict[str, int]) -> int:
    if slot.status.phase is not SlotPhase.DRAINING:
        return 0
    ledger = ShutdownLedger.read(slot)
    return by_claim.get(ledger.asker, ledger.attempts)


def _pools(fleet: Fleet) -> Iterator[Metric]:
    groups = {fleet.label.of_group(group): group.status for group in fleet.groups}
    phases = Counter((fleet.label.of_slot(slot), slot.status.phase) for slot in fleet.slots)
    yield _gauge(
        "group_slots",
        "Slots of a pool in each phase",
        ("group", "phase"),
        ((key, phases[key]) for key in product(groups, SlotPhase)),
    )
    pool_of = {(slot.namespace, slot.name): fleet.label.of_slot(slot) for slot in fleet.slots}
    wanted = Counter(
        (pool_of.get((claim.namespace, claim.slot_name)), claim.spec.call)
        for claim in fleet.claims
        if claim.wants_machine
    )
    yield _gauge(
        "group_claims",
        f"Claims that want a machine now, by who asked: {', '.join(Call)}",
        ("group", "call"),
        ((key, wanted[key]) for key in product(groups, Call)),
    )
    yield _gauge(
        "group_condition",
        "1 for each condition of a pool, with its status (True, False, Unknown) and reason",
        ("group", "condition", "status", "reason"),
        (((name, c.type, c.status, c.reason), 1) for name, status in groups.items() for c in status.conditions),
    )


def _gauge(name: str, meaning: str, labels: Sequence[str], series: Iterable[tuple[Sequence[str], float]]) -> Metric:
    family = GaugeMetricFamily(f"homelab_autoscaler_{name}", meaning, labels=labels)
    for values, number in series:
        family.add_metric(values, number)
    return family
