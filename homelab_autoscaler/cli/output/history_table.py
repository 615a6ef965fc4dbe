"""The output of the `history` command. Times are in this computer's time zone."""

import textwrap
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

import typer
from rich.cells import cell_len, set_cell_size
from rich.console import Console

from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.views.boots import UNKNOWN, BootReport, format_day_and_time, format_end, format_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_autoscaler.views.boot_summary import BootHistory
    from homelab_autoscaler.views.boots import GapReport, Period

_BOOT_COLUMNS: Final = ("START", "END", "WOKEN BY", "LAST KEPT ON BY", "IDLE", "ENDED")
_STRETCH_COLUMNS: Final = ("FROM", "UNTIL", "FOR", "KEPT ON BY")
_MIN_WRAP_WIDTH: Final = 20


def print_boots(name: str, report: BootHistory, *, verbose: bool) -> None:
    """Print a machine's boots and gaps, followed by the summary. `verbose` adds each boot's stretches."""
    label = f"{name} (deleted)" if report.deleted else name
    if report.since is None:
        typer.echo(f"{label}: no history is recorded.")
        return
    count = "1 boot" if len(report.boots) == 1 else f"{len(report.boots) or 'no'} boots"
    typer.echo(f"{label}: {count} since {format_local(report.since)}")
    entries: list[BootReport | GapReport] = [*report.boots, *report.gaps]
    if entries:
        entries.sort(key=lambda entry: entry.start)
        _print_boot_rows([row for entry in entries for row in _rows(entry, verbose=verbose)])
    if report.summary.lines:
        _print_rows([(f"{line.title}:", line.text) for line in report.summary.lines])
    if not verbose and any(_has_earlier_causes(boot) for boot in report.boots):
        typer.echo("\n* Other causes kept it on earlier in this boot. To list them, add --verbose.")


def print_time(name: str, report: BootHistory, at: datetime) -> None:
    """Print whether and why a machine was on at a time, and the boot that includes that time."""
    selected, when = report.only_at(at), format_local(at)
    stretches = [stretch for boot in selected.boots for stretch in boot.stretches]
    current = next((stretch for stretch in stretches if stretch.includes(at)), None)
    if selected.gaps:
        typer.echo(f"It is unknown whether {name} was on at {when}, because {selected.gaps[0].text}.")
    elif current and not selected.boots[0].has_failed:
        reason = "The cause was not recorded" if current.causes is None else "Nothing is known to have needed it"
        typer.echo(f"{name} was on at {when}. {f'It was kept on by {current.text}' if current.causes else reason}.")
    elif report.since is None or at < report.since:
        begins = f"begins at {format_local(report.since)}" if report.since else "is empty"
        typer.echo(f"It is unknown whether {name} was on at {when}, because its history {begins}.")
    else:
        typer.echo(f"{name} was off at {when}.")
    if selected.boots:
        _print_boot_rows([_boot_row(boot, mark="") for boot in selected.boots])
        rows = ((*_times(stretch), format_seconds(stretch.seconds), stretch.text) for stretch in stretches)
        _print_rows([_STRETCH_COLUMNS, *rows])


def _rows(entry: BootReport | GapReport, *, verbose: bool) -> Iterator[Sequence[str]]:
    if not isinstance(entry, BootReport):
        yield (*_times(entry), f"({UNKNOWN}: {entry.text})")
        return
    yield _boot_row(entry, mark=" *" if not verbose and _has_earlier_causes(entry) else "")
    for stretch in entry.stretches if verbose else ():
        start, end = _times(stretch)
        yield f"  {start}", end, "", stretch.text


def _boot_row(boot: BootReport, mark: str) -> Sequence[str]:
    unknown = f" ({boot.unknown_text} of the boot is {UNKNOWN})" if boot.unknown_seconds else ""
    causes = boot.last_kept_on_text + mark
    return *_times(boot), boot.woken_by or UNKNOWN, causes, boot.idle_text, boot.ending_text + unknown


def _times(period: Period) -> tuple[str, str]:
    return format_day_and_time(period.start, None), format_end(period, None)


def _has_earlier_causes(boot: BootReport) -> bool:
    """Return whether something that the boot's row does not name kept the machine on."""
    named = {boot.woken_by, *(boot.last_kept_on_by or ())}
    return any(not named.issuperset(stretch.causes or ()) for stretch in boot.stretches)


def _print_boot_rows(rows: Sequence[Sequence[str]]) -> None:
    """Print one line for each boot. If the terminal is too narrow for that, print its cells below each other."""
    lines, width = list(_aligned([_BOOT_COLUMNS, *rows], width=None)), _terminal_width()
    if width is not None and max(map(cell_len, lines)) > width:
        _print_rows([("START", "END", "BOOT"), *((start, end, _stacked(cells)) for start, end, *cells in rows)])
    else:
        typer.echo("\n".join(["", *lines]))


def _stacked(cells: Sequence[str]) -> str:
    """Return the cells of a row after its times as one cell."""
    match cells:
        case [woken_by, kept_on_by, idle, ended]:
            return f"Woken by {woken_by}\nLast kept on by {kept_on_by}\nIdle: {idle}. Ended: {ended}"
        case _:
            return cells[-1]


def _print_rows(rows: Sequence[Sequence[str]]) -> None:
    typer.echo("\n".join(["", *_aligned(rows, _terminal_width())]))


def _aligned(rows: Sequence[Sequence[str]], width: int | None) -> Iterator[str]:
    """Yield the lines of a table. A row's last cell spans the remaining columns, and is wrapped to fit `width`.

    A rich Table would take a second for each full history.
    """
    widths = [max(map(cell_len, column)) for column in zip_longest(*(row[:-1] for row in rows), fillvalue="")]
    for *cells, last in rows:
        prefix = "".join(set_cell_size(cell, size + 2) for cell, size in zip(cells, widths, strict=False))
        indent, lines = cell_len(prefix), last.split("\n")
        if width is not None:
            room = max(_MIN_WRAP_WIDTH, width - indent)
            lines = [part for line in lines for part in textwrap.wrap(line, room, break_on_hyphens=False)]
        yield prefix + f"\n{' ' * indent}".join(lines)


def _terminal_width() -> int | None:
    """Return None without a terminal, so that the output works with grep and awk."""
    console = Console()
    return console.width if console.is_terminal else None
