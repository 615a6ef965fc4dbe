"""`homelab-autoscaler explain`: why a machine is on or off, and what happens next."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer
from rich.console import Console
from rich.table import Table
from rich.text import Text

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected
from homelab_autoscaler.cli.hours import machines_of
from homelab_autoscaler.cli.owned import HELP, find_owned
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.cli.table import age
from homelab_autoscaler.cli.unseen import warning
from homelab_autoscaler.facts.cluster_api import explained_machine
from homelab_autoscaler.facts.explanation import explained
from homelab_autoscaler.lifecycle.pulse import KubeletPulse
from homelab_autoscaler.lifecycle.scopes import LiveScopes
from homelab_autoscaler.lifecycle.which_machine import Machines
from homelab_autoscaler.schedule.of_slot import SlotHours
from homelab_autoscaler.schedule.reading import Readings

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.facts.report import Line
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.schedule.of_slot import Closed
    from homelab_autoscaler.settings import Settings


def explain(
    slot: Annotated[str, typer.Argument(help=HELP)],
    *,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Show what the operator sees of SLOT, which row of the input law that is, what runs, and what you can do.

    It reads the API server itself, as the operator does before each power command. It changes nothing.
    Of a machine of Cluster API it shows what its manager last reported.
    """
    settings = read_settings({})
    with connected(kubeconfig, context, namespace) as (client, where, clock):
        found = find_owned(client, slot, where)
        if isinstance(found, ScheduledMachine):
            Console(highlight=False).print(_table(explained_machine(found), clock.now()))
            return
        said = warning(client, [found], where)
        pulse = KubeletPulse(client, clock, settings.lease_silence)
        machines = Machines.listed(client.list(Node, where).items, client.list(CoreNode).items)
        scope = LiveScopes(client, pulse, clock, settings.off_settle, machines).read(where, found.name)
        schedules = machines_of(client, scope.slot) if scope is not None else []
        hours, now = SlotHours(Readings()), clock.now()
        told, closed = hours.told(schedules, now), hours.closed(schedules, now)
    if said:
        typer.echo(f"warning: {said}", err=True)
    if scope is not None:
        Console(highlight=False).print(explanation(scope, settings, told, closed))


def explanation(scope: SlotScope, settings: Settings, hours: str = "", closed: Closed | None = None) -> Table:
    """What `facts.explanation.explained` says, as a table without lines."""
    return _table(explained(scope, settings, hours, closed), scope.now)


def _table(lines: Iterable[Line], now: datetime) -> Table:
    table = Table.grid(padding=(0, 2))
    for line in lines:
        text = f"{_when(line.at, now)}: {line.text}" if line.at else line.text
        table.add_row(Text(line.title, style="bold"), Text(text))
    return table


def _when(instant: datetime, now: datetime) -> str:
    left = (instant - now).total_seconds()
    distance = f"in {age(left)}" if left >= 0 else f"{age(-left)} ago"
    day = "" if instant.date() == now.date() else f"{instant:%Y-%m-%d} "
    return f"{day}{instant:%H:%M:%S} UTC ({distance})"


app = single(explain)
