"""The tables of the `energy` command. A dash marks an unknown value, and columns without values are omitted."""

from typing import TYPE_CHECKING, Final

from rich.box import SIMPLE_HEAD
from rich.console import Group as Stack
from rich.table import Table
from rich.text import Text

from homelab_api.meta import join_first
from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.views.energy import EnergyPeriod, sum_energy, sum_figures
from homelab_autoscaler.views.months import Amount, MonthFigures

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rich.console import RenderableType

    from homelab_autoscaler.views.energy import ClaimEnergyRow, EnergyUsage, Figures

_PERIOD_LABELS: Final = {EnergyPeriod.TODAY: "today", EnergyPeriod.WEEK: "7 days", EnergyPeriod.MONTH: "31 days"}
_FIGURE_COLUMNS: Final = ("HOURS\nON", "HOURS\nUNKNOWN", "KWH", "SOURCE", "COST", "SAVED\nKWH", "SAVED")
_UNKNOWN: Final = "-"
_MAX_LISTED: Final = 3
_TOTAL: Final = "TOTAL"


def periods_table(title: str, usage_by_name: Mapping[str, EnergyUsage]) -> RenderableType:
    """Return a table with one row per name and period, the totals, and notes. `title` heads the column of names."""
    rows: list[tuple[Sequence[str], Figures]] = []
    usages = list(usage_by_name.values())
    for name, usage in (*usage_by_name.items(), (_TOTAL, sum_energy(usages, usages[0].periods if usages else ()))):
        for index, (period, figures) in enumerate(usage.periods.items()):
            shown_name = name if index == 0 else ""
            rows.append(((shown_name, _PERIOD_LABELS[period]), figures))
    zones = ", ".join(sorted({usage.time_zone for usage in usage_by_name.values() if usage.time_zone})) or "UTC"
    notes = [f"Time zone: {zones}. Savings are estimated from spec.watts, compared with an idle machine."]
    if any(figures.partial for _, figures in rows):
        notes.append("≥ marks a lower bound: some hours have neither a meter reading nor spec.watts.idle.")
    if any(figures.kwh is None and figures.on_hours is not None for _, figures in rows):
        notes.append("To estimate kWh without a power meter, set spec.watts.idle on the slot.")
    if any(usage.since is None for usage in usage_by_name.values()):
        notes.append("Some machines have no data yet. Recording starts when they next power on or off.")
    if late := [f"{name} since {format_local(it.late_start)}" for name, it in usage_by_name.items() if it.late_start]:
        notes.append(f"These figures include {join_first(late, _MAX_LISTED)}. For earlier days, use --month.")
    label_headers = (title, "")  # The column of periods has no header.
    return Stack(_figures_table(label_headers, rows), Text("\n".join(notes), style="dim"), Text())


def months_table(title: str, figures_by_name: Mapping[str, MonthFigures], total: MonthFigures) -> RenderableType:
    """Return a table with one row per month, machine or pool, the total, and notes. `title` heads the first column."""
    rows = [((name,), figures) for name, figures in (*figures_by_name.items(), (_TOTAL, total))]
    notes = ["Amounts use the price of that time. Savings are estimated, compared with an idle machine."]
    if total.partial or total.partly_priced:
        notes.append("≥ marks a lower bound: some hours had no watts, meter reading or price.")
    return Stack(_figures_table((title,), rows), Text("\n".join(notes), style="dim"), Text())


def claims_table(claims: Sequence[ClaimEnergyRow]) -> RenderableType:
    """Return a table with one row per claim, and the total."""
    if not claims:
        return Text("No claims found.")
    rows = [((claim.name, claim.slot, claim.phase), claim.figures) for claim in claims]
    total = sum_figures([claim.figures for claim in claims])
    return _figures_table(("CLAIM", "MACHINE", "PHASE"), [*rows, ((_TOTAL, "", ""), total)])


def _figures_table(label_headers: Sequence[str], rows: Sequence[tuple[Sequence[str], Figures]]) -> Table:
    """Return a table. Each row is a pair: its labels, one for each of `label_headers`, and its figures."""
    table = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False, collapse_padding=True, header_style="bold")
    currencies = {amount.currency for _, figures in rows for amount in _amounts(figures)}
    common_currency = currencies.pop() if len(currencies) == 1 else None
    # A currency that all rows share goes in the column headers. Otherwise each cell shows its own.
    cells = [_figure_cells(figures, currency_in_cells=not common_currency) for _, figures in rows]
    # The first of `_FIGURE_COLUMNS` is always shown. The others are shown if they have at least one known value.
    visible_columns = [
        index for index in range(len(_FIGURE_COLUMNS)) if index == 0 or any(_has_value(row[index]) for row in cells)
    ]
    for label_header in label_headers:
        table.add_column(label_header, overflow="fold")
    for title in (_FIGURE_COLUMNS[index] for index in visible_columns):
        currency_in_header = common_currency and title in {"COST", "SAVED"}
        header = f"{title}\n{common_currency}" if currency_in_header else title
        table.add_column(header, justify="right", no_wrap=True)
    for (labels, _), figure_cells in zip(rows, cells, strict=True):
        table.add_row(*map(Text, (*labels, *(figure_cells[index] for index in visible_columns))))
    return table


def _has_value(cell: str) -> bool:
    return cell not in {"", _UNKNOWN}


def _figure_cells(figures: Figures, *, currency_in_cells: bool) -> tuple[str, ...]:
    """Return one cell for each of `_FIGURE_COLUMNS`."""
    amounts = _amounts(figures)
    bound = "≥" if isinstance(figures, MonthFigures) and figures.partly_priced else ""

    def money(values: Sequence[float | None]) -> str:
        """Return one line for each currency."""
        lines = (
            f"{bound}{value:.2f} {amount.currency if currency_in_cells else ''}".rstrip()
            for value, amount in zip(values, amounts, strict=True)
            if value is not None
        )
        return "\n".join(lines) or _UNKNOWN

    return (
        _format_number(figures.on_hours, digits=2),
        _format_number(figures.unknown_hours, digits=2) if figures.unknown_hours else "",
        ("≥" if figures.partial else "") + _format_number(figures.kwh, digits=3),
        figures.source or _UNKNOWN,
        money([amount.cost for amount in amounts]),
        _format_number(figures.saved_kwh, digits=3),
        money([amount.saved_cost for amount in amounts]),
    )


def _amounts(figures: Figures) -> Sequence[Amount]:
    if isinstance(figures, MonthFigures):
        return figures.amounts
    return () if figures.cost is None else (Amount(figures.currency or "", figures.cost, figures.saved_cost),)


def _format_number(value: float | None, digits: int) -> str:
    return _UNKNOWN if value is None else f"{value:.{digits}f}"
