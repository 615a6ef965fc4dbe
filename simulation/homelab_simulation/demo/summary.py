"""The summary at the end of the demo: a timeline per machine, the power commands and the saving."""

import json
import urllib.request
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from rich.box import SIMPLE_HEAD
from rich.console import Group
from rich.table import Table
from rich.text import Text

from homelab_autoscaler.cli.output.status_table import STATUS_STYLES
from homelab_autoscaler.views.energy import EnergyPeriod, slot_energy, sum_energy
from homelab_simulation.demo.pool import TARIFF

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from rich.console import RenderableType

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioResult

_OFF_HOURS_PER_DAY: Final = 20
_BAR_WIDTH: Final = 32
"""The width of a timeline bar, in characters."""
_STATUS_CHARACTERS: Final = {"Off": "·", "Starting": "▒", "On": "█", "Stopping": "░"}
_OTHER_STATUS_CHARACTER: Final = "▓"


@dataclass(frozen=True, slots=True)
class StatusSpan:
    """A period that a slot spent in one display status."""

    status: str
    start: datetime
    end: datetime

    @property
    def seconds(self) -> float:
        """The length of the period."""
        return (self.end - self.start).total_seconds()


@dataclass(frozen=True, slots=True)
class PowerCommand:
    """A power command that a machine received."""

    time: datetime
    machine: str
    command: str
    sender: str
    result: str


def status_spans(slot: Node, end: datetime) -> list[StatusSpan]:
    """Return the slot's display statuses in order. The last one lasts until `end`."""
    transitions = slot.status.display_status_history
    if not transitions:
        return []
    ends = [*(transition.at for transition in transitions[1:]), end]
    return [
        StatusSpan(transition.to, transition.at, max(transition.at, until))
        for transition, until in zip(transitions, ends, strict=True)
    ]


def timeline_bar(spans: Sequence[StatusSpan], start: datetime, end: datetime, width: int = _BAR_WIDTH) -> Text:
    """Draw the statuses to scale as a bar. If several fall on one character, the last one is shown."""
    total = max((end - start).total_seconds(), 1e-9)  # Avoids a division by zero.
    cells = ["Off"] * width
    for span in spans:
        first = int((span.start - start).total_seconds() / total * width)
        stop = int((span.end - start).total_seconds() / total * width)
        stop = max(stop, first + 1)
        for index in range(max(0, min(first, width - 1)), min(stop, width)):
            cells[index] = span.status
    text = Text()
    for status in cells:
        text.append(_STATUS_CHARACTERS.get(status, _OTHER_STATUS_CHARACTER), style=STATUS_STYLES.get(status, ""))
    return text


def parse_ledger(lines: str) -> list[PowerCommand]:
    """Parse the power ledger, the log of all power commands that the simulated machines received, from JSON lines."""
    return [
        PowerCommand(
            datetime.fromisoformat(entry["time"]), entry["machine"], entry["command"], entry["sender"], entry["result"]
        )
        for entry in map(json.loads, filter(None, lines.splitlines()))
    ]


def fetch(url: str | urllib.request.Request) -> str:
    """Return the response to a local request as text."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # Never use a proxy for loopback.
    with opener.open(url, timeout=10) as response:
        text: str = response.read().decode()
        return text


def autoscaling_report(outcome: ScenarioResult, time_factor: float) -> RenderableType:
    """Return the summary of a scenario with pending pods."""
    return Group(
        Text.assemble(
            ("Timeline per machine", "bold"),
            (f"  (in demo seconds; multiply by {time_factor:g} for real machines)", "dim"),
        ),
        timeline(outcome.snapshot.slots),
        power_commands_section(outcome.endpoints),
        energy_summary(outcome.snapshot, time_factor),
    )


def energy_summary(snapshot: PoolSnapshot, time_factor: float) -> Text:
    """Return the energy use recorded on the slots, multiplied by the time factor to undo the demo's speed-up."""
    pools = {group.name: group for group in snapshot.groups}
    energy = sum_energy([slot_energy(slot, pools.get(slot.group), snapshot.at) for slot in snapshot.slots])
    used = energy.periods[EnergyPeriod.WEEK]  # Not the daily total, because the demo may run past midnight.
    used_wh, saved_wh = ((kwh or 0) * 1000 * time_factor for kwh in (used.kwh, used.saved_kwh))
    saved_watts = sum(slot.spec.watts.idle - slot.spec.watts.standby for slot in snapshot.slots if slot.spec.watts)
    yearly_kwh = saved_watts * _OFF_HOURS_PER_DAY * 365 / 1000
    return Text.assemble(
        ("Saving", "bold"),
        ("  (estimated from each machine's watts, at real speed)\n", "dim"),
        f"The machines used {used_wh:.0f} Wh. Always on, they would have used {used_wh + saved_wh:.0f} Wh.\n"
        f"If they are off for {_OFF_HOURS_PER_DAY} hours a day, they save {yearly_kwh:.0f} kWh "
        f"({yearly_kwh * float(TARIFF['pricePerKWh']):.0f} {TARIFF['currency']}) a year.",
    )


def power_commands_section(endpoints: SandboxEndpoints, zone: tzinfo = UTC) -> RenderableType:
    """Fetch the power ledger and return it as a titled table.

    Args:
        endpoints: Provides the URL of the BMC.
        zone: The time zone for the displayed times.
    """
    ledger = parse_ledger(fetch(f"{endpoints.bmc}/ledger"))
    return Group(
        Text.assemble(("Power commands", "bold"), (f"  ({len(ledger)} received by the machines)", "dim")),
        commands_table(ledger, zone),
    )


def timeline(slots: Sequence[Node]) -> Table:
    """Return a table with each slot's timeline bar and the time that it spent in each status."""
    times = [transition.at for slot in slots for transition in slot.status.display_status_history]
    table = Table(box=SIMPLE_HEAD, pad_edge=False, header_style="bold")
    table.add_column("MACHINE", no_wrap=True)
    table.add_column("", no_wrap=True)
    table.add_column("STATUSES")
    if not times:
        return table
    start, end = min(times), max(times)
    for slot in sorted(slots, key=lambda slot: slot.name):
        spans = status_spans(slot, end)
        durations = Text(", ").join(
            Text(f"{span.status} {span.seconds:.1f}s", style=STATUS_STYLES.get(span.status, ""))
            for span in spans
            if span.seconds >= 0.05
        )
        table.add_row(slot.name, timeline_bar(spans, start, end), durations)
    return table


def commands_table(ledger: Sequence[PowerCommand], zone: tzinfo) -> Table:
    """Return a table with one row per command, showing times in the given zone."""
    table = Table(box=SIMPLE_HEAD, pad_edge=False, header_style="bold")
    for title in ("TIME", "MACHINE", "COMMAND", "SENT BY", "RESULT"):
        table.add_column(title, no_wrap=title != "SENT BY")
    for entry in ledger:
        table.add_row(
            f"{entry.time.astimezone(zone):%H:%M:%S}", entry.machine, entry.command, entry.sender, entry.result
        )
    return table
