"""The `history` command, which lists each machine's boots and their causes."""

from typing import Annotated

import typer

from homelab_api.meta import format_time
from homelab_autoscaler.actions.times import parse_past_time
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
from homelab_autoscaler.cli.histories import read_machines
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.cli.output.history_table import print_boots, print_time
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.boot_summary import boot_history


def history(
    machines: ReportedMachinesArgument = None,
    *,
    pools: Annotated[
        list[str] | None,
        typer.Option("--pool", metavar="POOL", help="Show only this pool's machines.", autocompletion=complete_pools),
    ] = None,
    since: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Start at this time, for example 7d or Monday.", show_default="35d"),
    ] = None,
    at: Annotated[
        str | None,
        typer.Option(metavar="TIME", help='Show only why the machine was on at this time, such as "Tuesday 3am".'),
    ] = None,
    verbose: Annotated[
        bool, typer.Option("--verbose", "-v", help="Also show what kept the machine on during each boot.")
    ] = False,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show each boot of the last 35 days: who woke the machine, what kept it on, and how the boot ended.

    The summary shows whether the pool's idle timeout is long enough. Times are in your local time.

    Examples:
        # Show the last week of one machine
        homelab-autoscaler history nas --since 7d

        # Find out why a machine was on at night
        homelab-autoscaler history nas --at "last tuesday 3am"
    """
    if machines and pools:
        raise UsageError("machine names cannot be used with --pool. Remove one of them.")
    if since is not None and at is not None:
        raise UsageError("--since cannot be used with --at. Remove one of them.")
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        now = cluster.clock.now().replace(microsecond=0)
        start = None if since is None else parse_past_time("--since", since, now)
        asked_time = None if at is None else parse_past_time("--at", at, now)
        reports = [boot_history(machine, start) for machine in read_machines(cluster, machines or (), pools or (), now)]
    reports.sort(key=lambda report: natural_key(report.namespace, report.group, report.name))
    for report in reports:
        warn(report.problem or "")
    if output:
        items = [to_json(report.only_at(asked_time) if asked_time else report) for report in reports]
        print_data({"apiVersion": "v1", "at": format_time(now), "machines": items}, output)
        return
    if not reports:
        typer.echo("No machines found.")
    shows_namespace = all_namespaces or len({report.namespace for report in reports}) > 1
    for index, report in enumerate(reports):
        name = f"{report.namespace}/{report.name}" if shows_namespace else report.name
        if index:
            typer.echo()
        if asked_time:
            print_time(name, report, asked_time)
        else:
            print_boots(name, report, verbose=verbose)


app = single_command_app(history)
