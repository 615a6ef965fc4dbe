"""The demo's progress output: a live table on a terminal, or one line per change otherwise."""

import time
from typing import TYPE_CHECKING, Protocol, Self

from rich.console import Group
from rich.live import Live
from rich.padding import Padding
from rich.text import Text

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import DisplayStatus, SlotCondition
from homelab_autoscaler.cli.output.status_table import machine_rows, pool_table

if TYPE_CHECKING:
    from types import TracebackType

    from rich.console import Console, RenderableType

    from homelab_autoscaler.views.snapshot import PoolSnapshot

_MAX_MESSAGES = 14
"""The number of recent messages that stay on the live screen."""


class Screen(Protocol):
    """A context manager that displays the demo's progress."""

    def __enter__(self) -> Self: ...

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...

    def step(self, text: str) -> None:
        """Display the heading of a new step."""
        ...

    def info(self, text: str) -> None:
        """Display an informational message."""
        ...

    def show(self, snapshot: PoolSnapshot) -> None:
        """Display the current state of the pool."""
        ...


class SlotChangeTracker:
    """Describes each machine whose status has changed, or that stays on for a new reason, such as use."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[str, str]] = {}

    def update(self, snapshot: PoolSnapshot) -> list[str]:
        """Return one line for each slot that changed since the previous call."""
        lines = []
        for slot, current in machine_rows(snapshot):
            wait = find_condition(slot.status.conditions, SlotCondition.WAITING)
            shown = current.status, wait.message if wait and current.status == DisplayStatus.ON else ""
            if current.status and shown != self._last.get(current.slot):
                self._last[current.slot] = shown
                lines.append(f"{current.slot}: {current.status} ({current.reason})")
        return lines


class PlainScreen:
    """Prints one line per event with the elapsed seconds, for logs, pipes and tests."""

    def __init__(self, console: Console, started: float) -> None:
        """Create the screen. `started` is the `time.monotonic()` value at the start of the demo."""
        self._console = console
        self._started = started
        self._changes = SlotChangeTracker()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def step(self, text: str) -> None:
        """Print the heading of a new step."""
        self._print_line(f"== {text}")

    def info(self, text: str) -> None:
        """Print an informational message."""
        self._print_line(f"   {text}")

    def show(self, snapshot: PoolSnapshot) -> None:
        """Print a line for each slot that changed."""
        for line in self._changes.update(snapshot):
            self._print_line(f"   {line}")

    def _print_line(self, text: str) -> None:
        elapsed = time.monotonic() - self._started
        self._console.print(f"{elapsed:6.1f}s {text}", markup=False, highlight=False, soft_wrap=True)


class LiveScreen:
    """Shows recent messages above a table of the pool that updates in place."""

    def __init__(self, console: Console, started: float, title: str) -> None:
        """Create the screen.

        Args:
            console: A console attached to a terminal.
            started: The `time.monotonic()` value at the start of the demo.
            title: The heading at the top of the screen.
        """
        self._started = started
        self._title = title
        self._messages: list[str] = []
        self._snapshot: PoolSnapshot | None = None
        self._live = Live(console=console, refresh_per_second=8, get_renderable=self._render)

    def __enter__(self) -> Self:
        self._live.__enter__()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._live.__exit__(kind, error, trace)

    def step(self, text: str) -> None:
        """Add the heading of a new step to the messages."""
        self._add_message(f"[bold]{text}[/bold]")

    def info(self, text: str) -> None:
        """Add an informational message."""
        self._add_message(f"[dim]{text}[/dim]")

    def show(self, snapshot: PoolSnapshot) -> None:
        """Update the table from a snapshot."""
        self._snapshot = snapshot

    def _add_message(self, line: str) -> None:
        elapsed = time.monotonic() - self._started
        self._messages = [*self._messages, f"[cyan]{elapsed:5.1f}s[/cyan]  {line}"][-_MAX_MESSAGES:]

    def _render(self) -> RenderableType:
        messages = Text("\n").join(Text.from_markup(line) for line in self._messages)
        parts: list[RenderableType] = [
            Text.from_markup(f"[bold cyan]{self._title}[/bold cyan]"),
            Padding(messages, (1, 0)),
        ]
        if self._snapshot is not None and self._snapshot.slots:
            parts.append(pool_table(self._snapshot))
        return Group(*parts)
