"""The `energy` command, which reports uptime, kWh, cost and savings per machine, pool and claim."""

from dataclasses import asdict
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import typer
from pydantic.alias_generators import to_camel
from rich.console import Console

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    complete_pools,
    open_cluster,
)
from homelab_autoscaler.cli.errors import UsageError, warn
from homelab_autoscaler.cli.output.energy_table import claims_table, periods_table
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.views.energy import EnergyPeriod, EnergySummary

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster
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
    machines: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[MACHINE]...", help="Names of the machines.", show_default="all", autocompletion=complete_machines
        ),
    ] = None,
    *,
    group: Annotated[
        str | None,
        typer.Option("--group", "-g", metavar="POOL", help="Show only this pool.", autocompletion=complete_pools),
    ] = None,
    by: Annotated[EnergyBreakdown | None, typer.Option(help="Show only this table.")] = None,
    days: Annotated[int | None, typer.Option(metavar="1|7|31", help="Show only this period. 1 means today.")] = None,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show the hours powered on, the energy used, its cost, and the savings from powering machines off.

    Examples:
        # Show all machines, pools and claims
        homelab-autoscaler energy

        # Print the last 7 days of one machine as JSON
        homelab-autoscaler energy mini-1 --days 7 -o json
    """
    # The value of an EnergyPeriod is its number of days.
    periods = [period for period in EnergyPeriod if days in {None, period}]
    if not periods:
        raise UsageError(f"--days: {days} is not supported. Use 1 (today), 7 or 31.")
    if machines and (group or by is EnergyBreakdown.GROUP):
        raise UsageError("machine names cannot be used with --group or --by group")
    breakdowns = _select_breakdowns(by, has_machine_names=bool(machines))
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        client = cluster.client
        reports = {}
        for name, slots in _select_slots(cluster, machines, group).items():
            groups = client.list(Group, name).items
            claims = client.list(NodeClaim, name).items if EnergyBreakdown.CLAIM in breakdowns else []
            reports[name] = EnergySummary.build(slots, groups, claims, cluster.clock.now(), periods)
    for report in reports.values():
        for warning in report.warnings:
            warn(warning)
    if output:
        print_data(_reports_json(reports, breakdowns), output)
        return
    for name, report in reports.items():
        if len(reports) > 1 or all_namespaces:
            typer.echo(f"Namespace {name}:")
        _print_tables(report, breakdowns, f"pool {group}" if group else f"namespace {name}")


def _select_slots(cluster: Cluster, machines: list[str] | None, pool: str | None) -> dict[str, list[Node]]:
    """Return the slots that the arguments select, by namespace."""
    if machines:
        slots = [cluster.find(Node, name) for name in dict.fromkeys(machines)]
        return {slot.namespace: [other for other in slots if other.namespace == slot.namespace] for slot in slots}
    namespaces = [cluster.find(Group, pool).namespace] if pool else cluster.namespaces()
    return {
        name: [slot for slot in cluster.client.list(Node, name).items if not pool or slot.group == pool]
        for name in namespaces
    }


def _print_tables(report: EnergySummary, breakdowns: list[EnergyBreakdown], scope: str) -> None:
    if not report.machines:
        typer.echo(f"No machines found in {scope}.")
        return
    tables = {
        EnergyBreakdown.MACHINE: periods_table("MACHINE", report.machines),
        EnergyBreakdown.GROUP: periods_table("POOL", report.groups),
        EnergyBreakdown.CLAIM: claims_table(report.claims),
    }
    Console().print(*(tables[breakdown] for breakdown in breakdowns))


def _select_breakdowns(by: EnergyBreakdown | None, *, has_machine_names: bool) -> list[EnergyBreakdown]:
    if by:
        return [by]
    if has_machine_names:
        return [EnergyBreakdown.MACHINE, EnergyBreakdown.CLAIM]
    return list(EnergyBreakdown)


def _reports_json(reports: dict[str, EnergySummary], breakdowns: list[EnergyBreakdown]) -> JsonObject:
    """Return the rows of the reports, which are keyed by namespace, under "machines", "groups" and "claims"."""
    at = max(report.at for report in reports.values())
    sections = {
        f"{breakdown}s": [
            {"namespace": name, **row} for name, report in reports.items() for row in _rows_json(report, breakdown)
        ]
        for breakdown in breakdowns
    }
    return {"apiVersion": "v1", "at": format_time(at.replace(microsecond=0)), **sections}


def _rows_json(report: EnergySummary, breakdown: EnergyBreakdown) -> list[JsonObject]:
    if breakdown is EnergyBreakdown.CLAIM:
        return [
            {"name": row.name, "machine": row.slot, "phase": row.phase, **_figures_json(row.figures)}
            for row in report.claims
        ]
    usages = report.machines if breakdown is EnergyBreakdown.MACHINE else report.groups
    return [_usage_json(name, usage) for name, usage in usages.items()]


def _usage_json(name: str, usage: EnergyUsage) -> JsonObject:
    return {
        "name": name,
        "timeZone": usage.time_zone,
        "since": format_time(usage.since) if usage.since else None,
        "estimatedWattsNow": usage.watts_now,
        "energyKWhTotal": _rounded(usage.kwh_total),
        **{_PERIOD_JSON_KEYS[period]: _figures_json(figures) for period, figures in usage.periods.items()},
    }


def _figures_json(figures: Figures) -> JsonObject:
    return {to_camel(name): _rounded(value) for name, value in asdict(figures).items()}


def _rounded(value: object) -> object:
    return round(value, 6) if isinstance(value, float) else value


app = single_command_app(energy)
