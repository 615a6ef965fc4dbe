"""Series of energy, made from the slots' records at the scrape. What is not known has no series."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from homelab_api.v2alpha1.energy import Draw, EnergySource
from homelab_autoscaler.facts.energy import counters
from homelab_autoscaler.phase.stretch import declared, tariff_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from datetime import datetime

    from prometheus_client import Metric

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.phase.stretch import Counted


class _Row(NamedTuple):
    who: tuple[str, str]
    counted: Counted
    watts: int | None
    rated: bool
    metered: bool
    currency: str | None


def energy_families(
    slots: Iterable[tuple[tuple[str, str], Node]], groups: Iterable[Group], led: tuple[datetime, datetime] | None
) -> Iterator[Metric]:
    """The families, one at a time.

    Args:
        slots: each with the values of its labels `group` and `slot`.
        groups: their pools.
        led: since when this manager leads, and now; None if it does not, and then the families are empty.
    """
    rows = list(_rows(slots, groups, *led)) if led else []
    yield _counter(
        "energy_joules",
        "Energy of a machine, measured or declared; a meter's comes at the shutdown",
        _joules(rows),
        "source",
    )
    yield _counter(
        "energy_saved_joules",
        "Energy that a machine would have used more, had it idled instead of being off; by declared watts",
        ((row.who, row.counted.saved_joules) for row in rows if row.rated),
    )
    yield _counter("on_seconds", "Time for which a machine was on", ((row.who, row.counted.on_seconds) for row in rows))
    yield _counter(
        "cost",
        "What a machine's energy cost, at its pool's price",
        (
            ((*row.who, row.currency), row.counted.cost_micros / 1e6)
            for row in rows
            if row.currency and (row.rated or row.metered)
        ),
        "currency",
    )
    watts = GaugeMetricFamily(
        "homelab_autoscaler_slot_power_watts",
        "What a machine draws now; always declared, since no meter is polled",
        labels=("group", "slot", "source"),
    )
    for row in rows:
        if row.watts is not None:
            watts.add_metric((*row.who, EnergySource.DECLARED), row.watts)
    yield watts


def _rows(
    slots: Iterable[tuple[tuple[str, str], Node]], groups: Iterable[Group], since: datetime, now: datetime
) -> Iterator[_Row]:
    pools = {(group.namespace, group.name): group for group in groups}
    for who, slot in slots:
        group = pools.get((slot.namespace, slot.group))
        if (found := counters(slot, group, since, now)) is not None:
            rated = declared(slot, Draw.ON)[0] is not None
            yield _Row(who, *found, rated, slot.spec.may_meter, tariff_of(group).currency)


def _joules(rows: Iterable[_Row]) -> Iterator[tuple[tuple[str, ...], float]]:
    for row in rows:
        if row.rated or row.counted.declared_joules:
            yield (*row.who, EnergySource.DECLARED), row.counted.declared_joules
        # There from 0 on: `increase` does not see the step with which a series begins.
        if row.metered or row.counted.measured_joules:
            yield (*row.who, EnergySource.MEASURED), row.counted.measured_joules


def _counter(name: str, meaning: str, series: Iterable[tuple[tuple[str, ...], float]], *labels: str) -> Metric:
    family = CounterMetricFamily(
        f"homelab_autoscaler_slot_{name}_total",
        f"{meaning}. Restarts with the manager",
        labels=("group", "slot", *labels),
    )
    for values, number in series:
        family.add_metric(values, number)
    return family
