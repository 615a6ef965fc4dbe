"""The `status` command, which shows an overview of all pools and machines."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Annotated, Final

import typer
from rich.console import Console
from rich.console import Group as Stack
from rich.live import Live
from rich.text import Text

from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, connected
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.lookup import unreconciled_slots_warning
from homelab_autoscaler.cli.output.status_table import pool_table, powered_on_table
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.views.snapshot import (
    PoolSnapshot,
    is_pool_in_dry_run,
    read_pool_snapshot,
    read_remaining_objects,
)

if TYPE_CHECKING:
    from datetime import datetime

    from rich.console import RenderableType

    from homelab_api.v2alpha1 import Group

_WATCH_INTERVAL: Final = 1.0


def status(
    *,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Keep looking until Ctrl-C.")] = False,
    on: Annotated[
        bool, typer.Option("--on", help="List only machines that are on or may be, whatever is left of their pool.")
    ] = False,
) -> None:
    """Show each machine's phase, power state and claim, and since when and why it is in that phase."""
    if on and watch:
        raise UsageError("--on and --watch do not go together: --on is a list to keep")
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, clock):
        console = Console()
        if on:
            # `--on` is also used during an uninstall, so this read tolerates missing CRDs.
            console.print(powered_on_table(read_remaining_objects(client, pools_namespace), pools_namespace))
            return
        if not watch:
            snapshot = read_pool_snapshot(client, pools_namespace, clock)
            console.print(overview(snapshot, pools_namespace))
            warning_text = unreconciled_slots_warning(client, snapshot.slots, pools_namespace)
            if warning_text:
                typer.echo(f"warning: {warning_text}", err=True)
            return
        with Live(console=console, refresh_per_second=4) as live:
            while True:
                live.update(overview(read_pool_snapshot(client, pools_namespace, clock), pools_namespace))
                time.sleep(_WATCH_INTERVAL)


def overview(snapshot: PoolSnapshot, namespace: str) -> RenderableType:
    """Return one summary line per pool, followed by the table of slots."""
    if not snapshot.slots:
        return Text(f"no slots in namespace {namespace}: apply a Group and Nodes of infra.homecluster.dev first")
    lines = [
        Text.assemble(
            (group.name, "bold"),
            f": {_format_count(group.status.slots)} slots, {_format_count(group.status.on)} on, "
            f"{_format_count(group.status.target)} wanted, {group.status.health or 'not looked at yet'}",
            (_freeze_note(group, snapshot.at), "bold cyan"),
        )
        for group in sorted(snapshot.groups, key=lambda group: group.name)
    ]
    return Stack(*lines, pool_table(snapshot))


def _freeze_note(group: Group, now: datetime) -> str:
    """Return the suffix of a pool's summary line that reports a freeze or dry run, or ""."""
    active_freeze = find_active_freeze(group, now)
    if active_freeze is not None:
        # The summary line already starts with the pool's name.
        return "; " + active_freeze.message.removeprefix(f"pool {group.name} is ")
    return "; its manager only watches" if is_pool_in_dry_run(group) else ""


def _format_count(value: int | None) -> str:
    return "?" if value is None else str(value)


app = single_command_app(status)
