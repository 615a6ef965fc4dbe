"""The `energy` command, which reports uptime, kWh, cost and savings per machine, pool and claim."""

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
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, connected, find_slot
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.output.energy_table import claims_table, periods_table
from homelab_autoscaler.views.energy import EnergyPeriod, EnergySummary

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.views.energy import EnergyUsage, Figures

_PERIOD_JSON_KEYS: Final = {
    EnergyPeriod.TODAY: "today",
    EnergyPeriod.WEEK: "last7Days",
    EnergyPeriod.MONTH: "last31Days",
}


class EnergyBreakdown(StrEnum):
    """The values of `--by`: what each row of the report represents."""

    MACHINE = "machine"
    GROUP = "group"
    CLAIM = "claim"


def energy(
    slot: Annotated[str | None, typer.Argument(help="Only this machine, and its claims.")] = None,
    *,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    group: Annotated[str | None, typer.Option("--group", "-g", help="Only this pool.")] = None,
    by: Annotated[
        EnergyBreakdown | None, typer.Option(help="Only machines, pools or claims; by default all three.")
    ] = None,
    days: Annotated[int | None, typer.Option(help="Only today (1), or the last 7 or 31 days.")] = None,
    as_json: Annotated[bool, typer.Option("--json", help="The figures as JSON; what is unknown is null.")] = False,
) -> None:
    """Show the hours powered on, the energy used, its cost, and the savings from powering machines off."""
    # The value of an EnergyPeriod is its number of days.
    periods = [period for period in EnergyPeriod if days in {None, period}]
    if not periods:
        raise UsageError(f"--days {days}: write 1 for today, 7 or 31")
    if slot and (group or by is EnergyBreakdown.GROUP):
        raise UsageError(f'"{slot}" is one machine: leave it out to see a pool')
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, clock):
        groups = client.list(Group, pools_namespace).items
        if group and all(pool.name != group for pool in groups):
            existing = ", ".join(pool.name for pool in groups) or "none"
            raise CommandError(f'--group: no pool "{group}" in namespace {pools_namespace}; there is: {existing}')
        slots = [find_slot(client, slot, pools_namespace)] if slot else client.list(Node, pools_namespace).items
        claims = client.list(NodeClaim, pools_namespace).items if by in {None, EnergyBreakdown.CLAIM} else []
        selected_slots = [candidate for candidate in slots if not group or candidate.group == group]
        report = EnergySummary.build(selected_slots, groups, claims, clock.now(), periods)
    for warning in report.warnings:
        typer.echo(f"warning: {warning}", err=True)
    breakdowns = _select_breakdowns(by, single_machine=bool(slot))
    if as_json:
        typer.echo(json.dumps(_report_json(report, breakdowns), indent=2))
    elif not selected_slots:
        scope = f"pool {group}" if group else f"namespace {pools_namespace}"
        typer.echo(f"no slots in {scope}")
    else:
        tables = {
            EnergyBreakdown.MACHINE: periods_table("MACHINE", report.machines),
            EnergyBreakdown.GROUP: periods_table("GROUP", report.groups),
            EnergyBreakdown.CLAIM: claims_table(report.claims),
        }
        Console().print(*(tables[breakdown] for breakdown in breakdowns))


def _select_breakdowns(by: EnergyBreakdown | None, *, single_machine: bool) -> list[EnergyBreakdown]:
    if by:
        return [by]
    if single_machine:
        return [EnergyBreakdown.MACHINE, EnergyBreakdown.CLAIM]
    return list(EnergyBreakdown)


def _report_json(report: EnergySummary, breakdowns: list[EnergyBreakdown]) -> JsonObject:
    rows_by_breakdown = {
        EnergyBreakdown.MACHINE: [_usage_json(name, usage) for name, usage in report.machines.items()],
        EnergyBreakdown.GROUP: [_usage_json(name, usage) for name, usage in report.groups.items()],
        EnergyBreakdown.CLAIM: [
            {"name": row.name, "machine": row.slot, "phase": row.phase, **_figures_json(row.figures)}
            for row in report.claims
        ],
    }
    at = format_time(report.at.replace(microsecond=0))
    # The keys are "machines", "groups" and "claims".
    sections = {f"{breakdown}s": rows_by_breakdown[breakdown] for breakdown in breakdowns}
    return {"apiVersion": "v1", "at": at, **sections}


def _usage_json(name: str, usage: EnergyUsage) -> JsonObject:
    return {
        "name": name,
        "timeZone": usage.time_zone,
        "since": format_time(usage.since) if usage.since else None,
        "declaredWattsNow": usage.watts_now,
        "energyKWhTotal": _rounded(usage.kwh_total),
        **{_PERIOD_JSON_KEYS[period]: _figures_json(figures) for period, figures in usage.periods.items()},
    }


def _figures_json(figures: Figures) -> JsonObject:
    return {to_camel(name): _rounded(value) for name, value in asdict(figures).items()}


def _rounded(value: object) -> object:
    return round(value, 6) if isinstance(value, float) else value


app = single_command_app(energy)
