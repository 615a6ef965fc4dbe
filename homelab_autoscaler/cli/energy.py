"""`homelab-autoscaler energy`: hours on, kWh, cost and savings, by machine, pool and claim."""

from __future__ import annotations

import json
from dataclasses import asdict
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import typer
from pydantic.alias_generators import to_camel
from rich.console import Console

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected, find_slot
from homelab_autoscaler.cli.energy_table import claims_table, periods_table
from homelab_autoscaler.cli.failure import CommandError, UsageError
from homelab_autoscaler.facts.energy import Period
from homelab_autoscaler.facts.energy_statement import EnergyStatement

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.facts.energy import Energy, Figures

_KEYS: Final = {Period.TODAY: "today", Period.WEEK: "last7Days", Period.MONTH: "last31Days"}


class By(StrEnum):
    """What a row is."""

    MACHINE = "machine"
    GROUP = "group"
    CLAIM = "claim"


def energy(
    slot: Annotated[str | None, typer.Argument(help="Only this machine, and its claims.")] = None,
    *,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
    group: Annotated[str | None, typer.Option("--group", "-g", help="Only this pool.")] = None,
    by: Annotated[By | None, typer.Option(help="Only machines, pools or claims; by default all three.")] = None,
    days: Annotated[int | None, typer.Option(help="Only today (1), or the last 7 or 31 days.")] = None,
    as_json: Annotated[bool, typer.Option("--json", help="The figures as JSON; what is unknown is null.")] = False,
) -> None:
    """Show hours on, kWh, cost, and what switching off has saved."""
    periods = [period for period in Period if days in {None, period}]
    if not periods:
        raise UsageError(f"--days {days}: write 1 for today, 7 or 31")
    if slot and (group or by is By.GROUP):
        raise UsageError(f'"{slot}" is one machine: leave it out to see a pool')
    with connected(kubeconfig, context, namespace) as (client, where, clock):
        groups = client.list(Group, where).items
        if group and all(known.name != group for known in groups):
            there = ", ".join(known.name for known in groups) or "none"
            raise CommandError(f'--group: no pool "{group}" in namespace {where}; there is: {there}')
        slots = [find_slot(client, slot, where)] if slot else client.list(Node, where).items
        claims = client.list(NodeClaim, where).items if by in {None, By.CLAIM} else []
        chosen = [one for one in slots if not group or one.group == group]
        report = EnergyStatement.of(chosen, groups, claims, clock.now(), periods)
    for warning in report.warnings:
        typer.echo(f"warning: {warning}", err=True)
    shown = [by] if by else [kind for kind in By if not (slot and kind is By.GROUP)]
    if as_json:
        typer.echo(json.dumps(_document(report, shown), indent=2))
    elif not chosen:
        typer.echo(f"no slots in {f'pool {group}' if group else f'namespace {where}'}")
    else:
        tables = {
            By.MACHINE: periods_table("MACHINE", report.machines),
            By.GROUP: periods_table("GROUP", report.groups),
            By.CLAIM: claims_table(report.claims),
        }
        Console().print(*(tables[kind] for kind in shown))


def _document(report: EnergyStatement, shown: list[By]) -> JsonObject:
    lists = {
        By.MACHINE: [_entry(*named) for named in report.machines.items()],
        By.GROUP: [_entry(*named) for named in report.groups.items()],
        By.CLAIM: [
            {"name": row.name, "machine": row.slot, "phase": row.phase, **_figures(row.figures)}
            for row in report.claims
        ],
    }
    at = format_time(report.at.replace(microsecond=0))
    return {"apiVersion": "v1", "at": at, **{f"{kind}s": lists[kind] for kind in shown}}


def _entry(name: str, used: Energy) -> JsonObject:
    return {
        "name": name,
        "timeZone": used.time_zone,
        "since": format_time(used.since) if used.since else None,
        "declaredWattsNow": used.watts_now,
        "energyKWhTotal": _rounded(used.kwh_total),
        **{_KEYS[period]: _figures(figures) for period, figures in used.periods.items()},
    }


def _figures(figures: Figures) -> JsonObject:
    return {to_camel(name): _rounded(value) for name, value in asdict(figures).items()}


def _rounded(value: object) -> object:
    return round(value, 6) if isinstance(value, float) else value


app = single(energy)
