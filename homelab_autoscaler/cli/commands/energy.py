"""The `energy` command, which reports uptime, kWh, cost and savings per machine, pool, claim and month."""

from dataclasses import asdict
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import typer
from pydantic.alias_generators import to_camel
from rich.console import Console

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.actions.times import parse_month
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    ReportedMachinesArgument,
    complete_pools,
    open_cluster,
)
from homelab_autoscaler.cli.errors import UsageError, warn
from homelab_autoscaler.cli.histories import read_machines, read_pools
from homelab_autoscaler.cli.output.energy_table import claims_table, months_table, periods_table
from homelab_autoscaler.cli.output.formats import DataFormat, DataFormatOption, print_data
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.energy import EnergyPeriod, EnergySummary, sum_energy
from homelab_autoscaler.views.months import month_report, monthly_energy

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.energy import EnergyUsage, Figures
    from homelab_autoscaler.views.months import GroupMonth, MachineMonth, MonthReport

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
    MONTH = "month"


def energy(
    machines: ReportedMachinesArgument = None,
    *,
    pools: Annotated[
        list[str] | None,
        typer.Option(
            "--pool", "--group", "-g", metavar="POOL", help="Show only this pool.", autocompletion=complete_pools
        ),
    ] = None,
    by: Annotated[EnergyBreakdown | None, typer.Option(help="Show only this table. `month` lists all months.")] = None,
    days: Annotated[int | None, typer.Option(metavar="1|7|31", help="Show only this period. 1 means today.")] = None,
    month: Annotated[
        str | None,
        typer.Option("--month", metavar="MONTH", help="Show one of the last 24 months, such as last or 2026-03."),
    ] = None,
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

        # Show what last month saved
        homelab-autoscaler energy --month last

        # List all months
        homelab-autoscaler energy --by month

        # Print the last 7 days of one machine as JSON
        homelab-autoscaler energy mini-1 --days 7 -o json
    """
    # The value of an EnergyPeriod is its number of days.
    periods = [period for period in EnergyPeriod if days in {None, period}]
    if not periods:
        raise UsageError(f"--days: {days} is not supported. Use 1 (today), 7 or 31.")
    if machines and (pools or by is EnergyBreakdown.GROUP):
        raise UsageError("machine names cannot be used with --pool or --by group")
    is_monthly = month is not None or by is EnergyBreakdown.MONTH
    if is_monthly and days is not None:
        raise UsageError("--days cannot be used with --month or --by month. Remove one of them.")
    if month is not None and by in {EnergyBreakdown.CLAIM, EnergyBreakdown.MONTH}:
        raise UsageError(f"--month cannot be used with --by {by}. Remove one of them.")
    breakdowns = _select_breakdowns(by, has_machine_names=bool(machines))
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        if is_monthly:
            _show_months(cluster, machines or [], pools or [], typed_month=month, breakdowns=breakdowns, output=output)
        else:
            _show_periods(cluster, machines or [], pools or [], periods=periods, breakdowns=breakdowns, output=output)


def _show_months(
    cluster: Cluster,
    machines: list[str],
    pools: list[str],
    *,
    typed_month: str | None,
    breakdowns: list[EnergyBreakdown],
    output: DataFormat | None,
) -> None:
    """Print one month by machine and pool, or without `typed_month`, the total of each month."""
    now = cluster.clock.now().replace(microsecond=0)
    month = None if typed_month is None else parse_month("--month", typed_month, now).isoformat().removesuffix("-01")
    monthly = monthly_energy(read_machines(cluster, machines, pools, now))
    for problem in monthly.problems:
        warn(problem)
    by_month = {report.month: report for report in monthly.months}
    selected = (by_month.get(month) or month_report(month, ())) if month else None
    if output:
        print_data({"apiVersion": "v1", "at": format_time(now), **to_json(selected or monthly)}, output)
    elif not by_month:
        typer.echo("No month is recorded yet.")
    elif selected is None:
        totals = {name: report.total for name, report in by_month.items()}
        Console().print(months_table("MONTH", totals, monthly.total))
    elif not selected.machines:
        typer.echo(f"Nothing is recorded for {selected.title}. The records cover {min(by_month)} to {max(by_month)}.")
    else:
        _print_month(selected, breakdowns, shows_namespace=cluster.all_namespaces)


def _print_month(report: MonthReport, breakdowns: list[EnergyBreakdown], *, shows_namespace: bool) -> None:
    shows_namespace |= len({row.namespace for row in report.machines}) > 1

    def label(row: MachineMonth | GroupMonth) -> str:
        return f"{row.namespace}/{row.name}" if shows_namespace else row.name

    typer.echo(f"{report.title}:")
    if EnergyBreakdown.MACHINE in breakdowns:
        rows = {label(row) + (" (deleted)" if row.deleted else ""): row.figures for row in report.machines}
        Console().print(months_table("MACHINE", rows, report.total))
    if EnergyBreakdown.GROUP in breakdowns:
        Console().print(months_table("POOL", {label(row): row.figures for row in report.groups}, report.total))


def _show_periods(
    cluster: Cluster,
    machines: list[str],
    pools: list[str],
    *,
    periods: list[EnergyPeriod],
    breakdowns: list[EnergyBreakdown],
    output: DataFormat | None,
) -> None:
    """Print the figures of the last days, which the slots have."""
    client = cluster.client
    reports = {}
    for name, slots in _select_slots(cluster, machines, pools).items():
        groups = read_pools(cluster, name)
        claims = client.list(NodeClaim, name).items if EnergyBreakdown.CLAIM in breakdowns else []
        reports[name] = EnergySummary.build(slots, groups, claims, cluster.clock.now(), periods)
    for report in reports.values():
        for warning in report.warnings:
            warn(warning)
    if output:
        print_data(_reports_json(reports, breakdowns, periods), output)
        return
    for name, report in reports.items():
        if len(reports) > 1 or cluster.all_namespaces:
            typer.echo(f"Namespace {name}:")
        _print_tables(report, breakdowns, f"pool {', '.join(pools)}" if pools else f"namespace {name}")


def _select_slots(cluster: Cluster, machines: list[str], pools: list[str]) -> dict[str, list[Node]]:
    """Return the slots that the arguments select, by namespace."""
    if machines:
        slots = {slot.uid: slot for slot in (cluster.find(Node, name) for name in machines)}.values()
        return {slot.namespace: [other for other in slots if other.namespace == slot.namespace] for slot in slots}
    return {
        name: [slot for slot in cluster.client.list(Node, name).items if not selected or slot.group in selected]
        for name, selected in cluster.pools_by_namespace(pools).items()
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
    return [EnergyBreakdown.MACHINE, EnergyBreakdown.GROUP, EnergyBreakdown.CLAIM]


def _reports_json(
    reports: dict[str, EnergySummary], breakdowns: list[EnergyBreakdown], periods: list[EnergyPeriod]
) -> JsonObject:
    """Return the reports, which are keyed by namespace, as "machines", "groups", "claims" and the machines' "total"."""
    at = max(report.at for report in reports.values())
    sections = {
        f"{breakdown}s": [
            {"namespace": name, **row} for name, report in reports.items() for row in _rows_json(report, breakdown)
        ]
        for breakdown in breakdowns
    }
    total = sum_energy([usage for report in reports.values() for usage in report.machines.values()], periods)
    return {"apiVersion": "v1", "at": format_time(at.replace(microsecond=0)), **sections, "total": _usage_json(total)}


def _rows_json(report: EnergySummary, breakdown: EnergyBreakdown) -> list[JsonObject]:
    if breakdown is EnergyBreakdown.CLAIM:
        return [
            {"name": row.name, "machine": row.slot, "phase": row.phase, **_figures_json(row.figures)}
            for row in report.claims
        ]
    usages = report.machines if breakdown is EnergyBreakdown.MACHINE else report.groups
    return [{"name": name, **_usage_json(usage)} for name, usage in usages.items()]


def _usage_json(usage: EnergyUsage) -> JsonObject:
    return {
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
