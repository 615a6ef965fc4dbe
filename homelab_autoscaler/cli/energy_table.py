"""Energy as tables for terminals. A dash is what is not known; a column of nothing but dashes is left out."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from rich.box import SIMPLE_HEAD
from rich.console import Group as Stack
from rich.table import Table
from rich.text import Text

from homelab_autoscaler.facts.energy import Period

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rich.console import RenderableType

    from homelab_autoscaler.facts.energy import Energy, Figures
    from homelab_autoscaler.facts.energy_statement import ClaimRow

_PERIODS: Final = {Period.TODAY: "today", Period.WEEK: "7 days", Period.MONTH: "31 days"}
_FIGURES: Final = ("HOURS\nON", "HOURS\nUNKNOWN", "KWH", "SOURCE", "COST", "SAVED\nKWH", "SAVED")
_UNKNOWN: Final = "-"


def periods_table(title: str, used: Mapping[str, Energy]) -> RenderableType:
    """A row for each name and period, and below them how to read it."""
    rows = [
        (("" if index else name, _PERIODS[period]), figures)
        for name, energy in used.items()
        for index, (period, figures) in enumerate(energy.periods.items())
    ]
    zones = ", ".join(sorted({energy.time_zone for energy in used.values() if energy.time_zone})) or "UTC"
    notes = [f"Days of {zones}. Saved: against idling, by declared watts."]
    if any(figures.partial for _, figures in rows):
        notes.append("≥: some hours on have neither a meter nor spec.watts.idle.")
    if any(figures.kwh is None and figures.on_hours is not None for _, figures in rows):
        notes.append("For kWh without a meter, give the slot spec.watts.idle.")
    if any(energy.since is None for energy in used.values()):
        notes.append("A machine's record begins when its phase or power next changes.")
    return Stack(_table((title, ""), rows), Text("\n".join(notes), style="dim"), Text())


def claims_table(claims: Sequence[ClaimRow]) -> RenderableType:
    """A row for each claim."""
    rows = [((claim.name, claim.slot, claim.phase), claim.figures) for claim in claims]
    return _table(("CLAIM", "MACHINE", "PHASE"), rows) if rows else Text("no claims")


def _table(titles: Sequence[str], rows: Sequence[tuple[Sequence[str], Figures]]) -> Table:
    table = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False, collapse_padding=True, header_style="bold")
    currencies = {figures.currency for _, figures in rows if figures.currency}
    common = currencies.pop() if len(currencies) == 1 else None
    cells = [_cells(figures, "" if common else f" {figures.currency}") for _, figures in rows]
    kept = [index for index in range(len(_FIGURES)) if not index or any(row[index].strip(_UNKNOWN) for row in cells)]
    for title in titles:
        table.add_column(title, overflow="fold")
    for title in (_FIGURES[index] for index in kept):
        money = common and title in {"COST", "SAVED"}
        table.add_column(f"{title}\n{common}" if money else title, justify="right", no_wrap=True)
    for (names, _), row in zip(rows, cells, strict=True):
        table.add_row(*map(Text, names), *(row[index] for index in kept))
    return table


def _cells(figures: Figures, currency: str) -> tuple[str, ...]:
    return (
        _number(figures.on_hours, 2),
        _number(figures.unknown_hours, 2) if figures.unknown_hours else "",
        ("≥" if figures.partial else "") + _number(figures.kwh, 3),
        figures.source or _UNKNOWN,
        _number(figures.cost, 2, currency),
        _number(figures.saved_kwh, 3),
        _number(figures.saved_cost, 2, currency),
    )


def _number(value: float | None, digits: int, unit: str = "") -> str:
    return _UNKNOWN if value is None else f"{value:.{digits}f}{unit}"
