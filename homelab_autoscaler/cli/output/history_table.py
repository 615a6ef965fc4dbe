"""The output of the `history` command. Times are in this computer's time zone."""

from typing import TYPE_CHECKING, Final

import typer
from rich.console import Console
from rich.table import Table
from rich.text import Text

from homelab_autoscaler.cli.output.formats import print_table
from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.views.boots import UNKNOWN, BootReport, format_day_and_time, format_end, format_seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from datetime import datetime

    from homelab_autoscaler.views.boot_summary import BootHistory
    from homelab_autoscaler.views.boots import GapReport, Period

_BOOT_COLUMNS: Final = ("START", "END", "WOKEN BY", "LAST KEPT ON BY", "IDLE", "ENDED")
_STRETCH_COLUMNS: Final = ("FROM", "UNTIL", "FOR", "KEPT ON BY", "")
_MIN_TABLE_WIDTH: Final = 130
"""A narrower terminal gets each boot's cells below each other, because its columns would break every name."""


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
        _print_boot_rows(row for entry in entries for row in _rows(entry, verbose=verbose))
    if report.summary.lines:
        _print_rows(None, ((f"{line.title}:", line.text) for line in report.summary.lines))
    if not verbose and any(_has_earlier_causes(boot) for boot in report.boots):
        typer.echo('\n* It had other causes too. Add --verbose, or for example --at "tuesday 3am".')


def print_time(name: str, report: BootHistory, at: datetime) -> None:
    """Print whether and why a machine was on at a time, and the boot that includes that time."""
    selected, when = report.only_at(at), format_local(at)
    stretches = [stretch for boot in selected.boots for stretch in boot.stretches]
    current = next((stretch for stretch in stretches if stretch.includes(at)), None)
    if selected.gaps:
        typer.echo(f"It is unknown whether {name} was on at {when}, because {selected.gaps[0].text}.")
    elif current and not selected.boots[0].has_failed:
        reason = "The cause was not recorded" if current.causes is None else "It was idle"
        typer.echo(f"{name} was on at {when}. {f'It was kept on by {current.text}' if current.causes else reason}.")
    elif report.since is None or at < report.since:
        begins = f"begins at {format_local(report.since)}" if report.since else "is empty"
        typer.echo(f"It is unknown whether {name} was on at {when}, because its history {begins}.")
    else:
        typer.echo(f"{name} was off at {when}.")
    if selected.boots:
        _print_boot_rows(_boot_row(boot, mark="") for boot in selected.boots)
        marker = f"<- {at.astimezone():%H:%M}"
        rows = ((*_times(it), format_seconds(it.seconds), it.text, marker if it is current else "") for it in stretches)
        _print_rows(_STRETCH_COLUMNS, rows)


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


def _print_boot_rows(rows: Iterable[Sequence[str]]) -> None:
    console = Console()
    if console.is_terminal and console.width < _MIN_TABLE_WIDTH:
        _print_rows(("START", "END", "BOOT"), ((start, end, _stacked(cells)) for start, end, *cells in rows))
    else:
        _print_rows(_BOOT_COLUMNS, rows)


def _stacked(cells: Sequence[str]) -> str:
    """Return the cells of a row after its times as one cell."""
    match cells:
        case [woken_by, kept_on_by, idle, ended]:
            return f"Woken by {woken_by}\nLast kept on by {kept_on_by}\nIdle: {idle}. Ended: {ended}"
        case _:
            return cells[-1]


def _print_rows(headers: Sequence[str] | None, rows: Iterable[Sequence[str]]) -> None:
    table = Table(box=None, pad_edge=False, show_header=bool(headers))
    for index, header in enumerate(headers or ("", "")):
        table.add_column(header, overflow="fold", no_wrap=index == 0)
    for row in rows:
        table.add_row(*map(Text, row))
    typer.echo()
    print_table(table)
