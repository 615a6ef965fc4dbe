"""Energy metrics, computed from the slots' energy records on each scrape. Unknown values have no series."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from homelab_api.v2alpha1.energy import EnergySource, EnergyState
from homelab_autoscaler.phase.energy import estimated_watts, pool_tariff
from homelab_autoscaler.views.energy import energy_counters

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import datetime

    from prometheus_client import Metric

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.phase.energy import CounterValues


LabeledSlot = tuple[tuple[str, str], "Node"]
"""The values of a slot's `group` and `slot` labels, and the slot."""


class _SlotEnergy(NamedTuple):
    """The values of one slot. `watts` is its estimated power now. `has_estimate` means that `watts.idle` is set."""

    labels: tuple[str, str]
    counters: CounterValues
    watts: int | None
    has_estimate: bool
    may_have_meter: bool
    currency: str | None


def energy_families(
    slots: Iterable[LabeledSlot],
    groups: Iterable[Group],
    leader_period: tuple[datetime, datetime] | None,
) -> Iterator[Metric]:
    """Yield the energy metric families one at a time.

    Args:
        slots: The slots to report.
        groups: The slots' pools.
        leader_period: `(became leader, now)`. If None, this process is a standby and the families are empty.
    """
    rows = list(_read_slots(slots, groups, *leader_period)) if leader_period else []
    yield _counter(
        "energy_joules",
        "Energy of a machine, measured or declared; a meter's comes at the shutdown",
        _joules_samples(rows),
        "source",  # An extra label.
    )
    yield _counter(
        "energy_saved_joules",
        "Energy that a machine would have used more, had it idled instead of being off; by declared watts",
        ((row.labels, row.counters.saved_joules) for row in rows if row.has_estimate),
    )
    yield _counter(
        "on_seconds", "Time for which a machine was on", ((row.labels, row.counters.on_seconds) for row in rows)
    )
    yield _counter(
        "cost",
        "What a machine's energy cost, at its pool's price",
        (
            ((*row.labels, row.currency), row.counters.cost_micros / 1e6)
            for row in rows
            if row.currency and (row.has_estimate or row.may_have_meter)
        ),
        "currency",  # An extra label.
    )
    power_gauge = GaugeMetricFamily(
        "homelab_autoscaler_slot_power_watts",
        "What a machine draws now; always declared, since no meter is polled",
        labels=("group", "slot", "source"),
    )
    for row in rows:
        if row.watts is not None:
            power_gauge.add_metric((*row.labels, EnergySource.DECLARED), row.watts)
    yield power_gauge


def _read_slots(
    slots: Iterable[LabeledSlot], groups: Iterable[Group], since: datetime, now: datetime
) -> Iterator[_SlotEnergy]:
    pools = {(group.namespace, group.name): group for group in groups}
    for slot_labels, slot in slots:
        group = pools.get((slot.namespace, slot.group))
        values = energy_counters(slot, group, since, now)
        if values is None:
            continue
        counters, watts = values
        has_estimate = estimated_watts(slot, EnergyState.ON).used is not None
        currency = pool_tariff(group).currency
        yield _SlotEnergy(slot_labels, counters, watts, has_estimate, slot.spec.may_have_meter, currency)


def _joules_samples(rows: Iterable[_SlotEnergy]) -> Iterator[tuple[tuple[str, ...], float]]:
    for row in rows:
        if row.has_estimate or row.counters.declared_joules:
            yield (*row.labels, EnergySource.DECLARED), row.counters.declared_joules
        # Export the series from 0. Otherwise `increase()` would miss the first measurement.
        if row.may_have_meter or row.counters.measured_joules:
            yield (*row.labels, EnergySource.MEASURED), row.counters.measured_joules


def _counter(name: str, help_text: str, series: Iterable[tuple[tuple[str, ...], float]], *extra_labels: str) -> Metric:
    family = CounterMetricFamily(
        f"homelab_autoscaler_slot_{name}_total",
        f"{help_text}. Restarts with the manager",
        labels=("group", "slot", *extra_labels),
    )
    for label_values, value in series:
        family.add_metric(label_values, value)
    return family
