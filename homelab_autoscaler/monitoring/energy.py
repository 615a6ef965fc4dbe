"""Energy metrics, computed from the slots' energy records on each scrape. Unknown values have no series.

Energy is either measured by a meter or estimated from the watts that the user entered in the slot's `spec.watts`.
See docs/guides/energy.md.
"""

from typing import TYPE_CHECKING, NamedTuple

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from homelab_api.v2alpha1.energy import EnergySource, EnergyState
from homelab_autoscaler.energy.accounting import estimated_watts, pool_tariff
from homelab_autoscaler.runtime.isolation import SkipOnError
from homelab_autoscaler.views.energy import energy_counters

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import datetime

    from prometheus_client import Metric

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.energy.accounting import CounterValues


LabeledSlot = tuple[tuple[str, str], "Node"]
"""The values of a slot's `group` and `slot` labels, and the slot."""


class _SlotEnergy(NamedTuple):
    """The values to export for one slot.

    Attributes:
        labels: The values of the `group` and `slot` labels.
        counters: The totals since this process became the leader.
        current_watts: The estimated power draw now, or None if it is unknown.
        has_estimate: The slot sets `spec.watts.idle`, the power draw of the running machine without load. The estimate
            for a running machine is based on it.
        may_have_meter: A smart plug powers the machine on. Only some plugs have an energy meter.
        currency: The currency of the pool's energy price, or None if there is none.
    """

    labels: tuple[str, str]
    counters: CounterValues
    current_watts: float | None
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
        "Energy used by a machine. The source is estimated (from spec.watts) or measured "
        "(read from a meter at shutdown)",
        _joules_samples(rows),
        extra_labels=("source",),
    )
    yield _counter(
        "energy_saved_joules",
        "Energy saved by powering a machine off instead of leaving it idle, estimated from spec.watts",
        ((row.labels, row.counters.saved_joules) for row in rows if row.has_estimate),
    )
    yield _counter(
        "on_seconds", "Time for which a machine was powered on", ((row.labels, row.counters.on_seconds) for row in rows)
    )
    yield _counter(
        "cost",
        "Cost of the energy that a machine used, at the price set for its pool",
        (
            ((*row.labels, row.currency), row.counters.cost_micros / 1e6)
            for row in rows
            if row.currency and (row.has_estimate or row.may_have_meter)
        ),
        extra_labels=("currency",),
    )
    power_gauge = GaugeMetricFamily(
        "homelab_autoscaler_slot_power_watts",
        "Current power draw of a machine. It is always estimated from spec.watts, because meters are not polled",
        labels=("group", "slot", "source"),
    )
    for row in rows:
        if row.current_watts is not None:
            power_gauge.add_metric((*row.labels, EnergySource.ESTIMATED), row.current_watts)
    yield power_gauge


def _read_slots(
    slots: Iterable[LabeledSlot], groups: Iterable[Group], since: datetime, now: datetime
) -> Iterator[_SlotEnergy]:
    pools = {(group.namespace, group.name): group for group in groups}
    for slot_labels, slot in slots:
        group = pools.get((slot.namespace, slot.group))
        row = None
        with SkipOnError(slot, "the energy metrics"):
            if values := energy_counters(slot, group, since, now):  # None if the slot has no energy record yet.
                has_estimate = estimated_watts(slot, EnergyState.ON).used is not None
                currency = pool_tariff(group).currency
                row = _SlotEnergy(slot_labels, *values, has_estimate, slot.spec.may_have_meter, currency)
        if row is not None:
            yield row


def _joules_samples(rows: Iterable[_SlotEnergy]) -> Iterator[tuple[tuple[str, ...], float]]:
    for row in rows:
        if row.has_estimate or row.counters.estimated_joules:
            yield (*row.labels, EnergySource.ESTIMATED), row.counters.estimated_joules
        # Export the series from 0. Otherwise `increase()` would miss the first measurement.
        if row.may_have_meter or row.counters.measured_joules:
            yield (*row.labels, EnergySource.MEASURED), row.counters.measured_joules


def _counter(
    name: str, help_text: str, series: Iterable[tuple[tuple[str, ...], float]], extra_labels: tuple[str, ...] = ()
) -> Metric:
    """Build a counter family. `series` has (label values, value) pairs: group and slot, then the `extra_labels`."""
    family = CounterMetricFamily(
        f"homelab_autoscaler_slot_{name}_total",
        help_text,
        labels=("group", "slot", *extra_labels),
    )
    for label_values, value in series:
        family.add_metric(label_values, value)
    return family
