"""Computes the energy, cost and savings of each month for machines, pools and all of them together.

Amounts of money are at the price of their time, and different currencies are never added. Unknown values are None.
The dataclasses are a public API, like those in `models`. See docs/guides/energy.md.
"""

from collections import defaultdict
from dataclasses import dataclass
from datetime import date
from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1.energy import Tariff
from homelab_autoscaler.energy.accounting import MICROS_PER_UNIT, sum_tallies
from homelab_autoscaler.energy.months import totals_of
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.energy import Figures, sum_figures, tally_figures

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from homelab_api.v2alpha1.history import EnergyMonth
    from homelab_autoscaler.views.recorded import RecordedMachine


@dataclass(frozen=True, slots=True)
class Amount(JsonView):
    """The cost and the savings in one currency, at the price of their time."""

    currency: str
    cost: float
    saved_cost: float | None


@dataclass(frozen=True, slots=True)
class MonthFigures(Figures):
    """Figures over whole months. `cost`, `savedCost` and `currency` are null unless `amounts` has exactly one entry."""

    amounts: tuple[Amount, ...] = ()
    """One entry for each currency."""
    partly_priced: bool = False
    """Whether `amounts` leaves out energy that had no price."""


@dataclass(frozen=True, slots=True)
class MachineMonth(JsonView):
    """One machine in one month."""

    namespace: str
    name: str
    group: str
    """The machine's latest pool."""
    deleted: bool
    """Whether the machine's slot no longer exists."""
    figures: MonthFigures


@dataclass(frozen=True, slots=True)
class GroupMonth(JsonView):
    """One pool in one month."""

    namespace: str
    name: str
    figures: MonthFigures


@dataclass(frozen=True, slots=True)
class MonthReport(JsonView):
    """One month, in the time zone of each machine's pool."""

    month: str
    """For example 2026-03."""
    total: MonthFigures
    groups: tuple[GroupMonth, ...]
    machines: tuple[MachineMonth, ...]
    """The machines that have a record of this month."""

    @property
    def title(self) -> str:
        """The month in words, like `March 2026`."""
        try:
            return f"{date.fromisoformat(f'{self.month}-01'):%B %Y}"
        except ValueError:  # A user has edited the stored object.
            return self.month


@dataclass(frozen=True, slots=True)
class MonthlyEnergy(JsonView):
    """The energy of the current month and of the 24 months before it."""

    months: tuple[MonthReport, ...]
    """The months that have a record, oldest first."""
    total: MonthFigures
    """The sum of all months."""
    problems: tuple[str, ...]
    """Why histories are left out, each with its fix."""


def monthly_energy(machines: Iterable[RecordedMachine]) -> MonthlyEnergy:
    """Return the months of these machines. It keeps no history, so `machines` can read one at a time."""
    rows_by_month = defaultdict(list)
    problems = []
    for machine in machines:
        problems += [machine.problem] if machine.problem else []
        for month, figures in _machine_months(machine):
            row = MachineMonth(machine.namespace, machine.name, machine.pool, machine.is_deleted, figures)
            rows_by_month[month].append(row)
    months = tuple(month_report(month, rows) for month, rows in sorted(rows_by_month.items()))
    return MonthlyEnergy(months, _sum([report.total for report in months]), tuple(problems))


def month_report(month: str, rows: Iterable[MachineMonth]) -> MonthReport:
    """Return a month with the sums of its machines. Machines without a pool count only towards the total."""
    machines = tuple(sorted(rows, key=lambda row: natural_key(row.namespace, row.group, row.name)))
    by_pool = defaultdict(list)
    for row in machines:
        by_pool[row.namespace, row.group].append(row.figures)
    groups = tuple(GroupMonth(namespace, name, _sum(parts)) for (namespace, name), parts in by_pool.items() if name)
    return MonthReport(month, _sum([row.figures for row in machines]), groups, machines)


def _machine_months(machine: RecordedMachine) -> Iterator[tuple[str, MonthFigures]]:
    entries_by_month = defaultdict(list)
    for entry in machine.history.months:
        entries_by_month[sanitize_message(entry.month)].append(entry)
    for month, entries in entries_by_month.items():
        yield month, _month_figures(entries)


def _month_figures(entries: Sequence[EnergyMonth]) -> MonthFigures:
    """Return the figures of a machine's entries for one month."""
    tally = sum_tallies(map(totals_of, entries))
    # The slot's watts of today do not show whether it had any in that month.
    has_estimate = bool(tally.saved_joules) or tally.joules > tally.measured_joules
    figures = tally_figures(tally, Tariff(), has_estimate=has_estimate)
    amounts = [
        Amount(
            entry.currency,
            entry.cost_micros / MICROS_PER_UNIT,
            entry.saved_cost_micros / MICROS_PER_UNIT if has_estimate else None,
        )
        for entry in entries
        if entry.currency and figures.kwh is not None
    ]
    has_unpriced = any((entry.joules or entry.saved_joules) and not entry.currency for entry in entries)
    return _with_amounts(figures, amounts, has_unpriced=has_unpriced)


def _sum(parts: Sequence[MonthFigures]) -> MonthFigures:
    has_unpriced = any(part.partly_priced or ((part.kwh or part.saved_kwh) and not part.amounts) for part in parts)
    amounts = [amount for part in parts for amount in part.amounts]
    return _with_amounts(sum_figures(parts), amounts, has_unpriced=has_unpriced)


def _with_amounts(figures: Figures, amounts: Sequence[Amount], *, has_unpriced: bool) -> MonthFigures:
    """Return the figures with the sum of the amounts in each currency, instead of their own cost."""
    sums = []
    for currency in sorted({amount.currency for amount in amounts}):
        parts = [amount for amount in amounts if amount.currency == currency]
        savings = [part.saved_cost for part in parts if part.saved_cost is not None]
        sums.append(Amount(currency, sum(part.cost for part in parts), sum(savings) if savings else None))
    only = sums[0] if len(sums) == 1 else None
    return MonthFigures(
        on_hours=figures.on_hours,
        unknown_hours=figures.unknown_hours,
        kwh=figures.kwh,
        source=figures.source,
        cost=only.cost if only else None,
        saved_kwh=figures.saved_kwh,
        saved_cost=only.saved_cost if only else None,
        currency=only.currency if only else None,
        partial=figures.partial,
        amounts=tuple(sums),
        partly_priced=has_unpriced and bool(sums),
    )
