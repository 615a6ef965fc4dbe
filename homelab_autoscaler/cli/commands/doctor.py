"""The `doctor` command, which checks an installation and suggests fixes."""

import platform
import sys
from collections import Counter
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.app import describe_version, single_command_app
from homelab_autoscaler.cli.connection import (
    CUSTOM_RESOURCES,
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    open_cluster,
    parse_autoscaler_flag,
)
from homelab_autoscaler.cli.errors import CommandError, CommandExitCode, UsageError, warn
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.cli.power_probe import PROBE_TIMEOUT, probe_in_all_namespaces
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.doctor import (
    apps,
    autoscaler,
    conditions,
    connections,
    devices,
    features,
    longhorn,
    migration,
    pool,
    rollouts,
    servers,
    standalone,
    taints,
    timetable,
)
from homelab_autoscaler.doctor import cluster as installation
from homelab_autoscaler.doctor.finding import CheckOutcome
from homelab_autoscaler.doctor.report import NOTICE, Report
from homelab_autoscaler.doctor.state import DoctorTarget, list_in_pools, read_doctor_state
from homelab_autoscaler.install.lookup import find_operator_namespace
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.lifecycle.jobs.command import uses_wake_on_lan
from homelab_autoscaler.lifecycle.probes import ACTIVITY_PROBE_PREFIX, MAC_PROBE_PREFIX
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from contextlib import AbstractContextManager

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

CHECKS: Final[tuple[Callable[[DoctorState], Iterable[Finding]], ...]] = (
    installation.check_crds,
    migration.check_migration,
    migration.check_five_spot_migration,
    installation.check_operator,
    installation.check_webhook,
    installation.check_admission_policy,
    installation.check_certificates,
    devices.check_device_certificates,
    installation.check_clocks,
    pool.check_pools,
    pool.check_objects,
    pool.check_node_names,
    pool.check_unmanaged_nodes,
    pool.check_job_placement,
    pool.check_boot_times,
    pool.check_node_objects,
    longhorn.check_longhorn,
    taints.check_daemon_sets,
    taints.check_descheduler,
    devices.check_power_control,
    devices.check_machine_addresses,
    servers.check_power_servers,
    standalone.check_probes,
    standalone.check_unwanted_wakes,
    standalone.check_volumes,
    standalone.check_dependencies,
    devices.check_activity,
    timetable.check_timetables,
    devices.check_shared_devices,
    devices.check_power_meters,
    devices.check_mac_addresses,
    pool.check_reclaim_agents,
    pool.check_schedules,
    pool.check_schedule_providers,
    pool.check_workload_clusters,
    features.check_wake_on_demand,
    connections.check_wake_on_connection,
    apps.check_following_apps,
    features.check_ups,
    features.check_maintenance,
    rollouts.check_rollouts,
    conditions.check_conditions,
    autoscaler.check_autoscaler,
)
_COLORS: Final = {CheckOutcome.PASS: "green", CheckOutcome.WARN: "yellow", CheckOutcome.FAIL: "red"}


def doctor(
    *,
    probe: Annotated[
        bool, typer.Option(help="Check the Secrets and logins of each machine with a short Job in the cluster.")
    ] = True,
    check_mac: Annotated[
        bool, typer.Option("--check-mac", help="Verify the Wake-on-LAN MAC address of each running machine.")
    ] = False,
    cluster_autoscaler: Annotated[
        str,
        typer.Option(
            "--autoscaler",
            metavar="NAMESPACE/NAME",
            help="The Deployment of Cluster Autoscaler.",
            show_default="the one that the chart installs",
        ),
    ] = "",
    operator_namespace: Annotated[
        str | None, typer.Option(metavar="NAME", help="The operator's namespace.", show_default="found automatically")
    ] = None,
    report: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Also write versions, results, objects, events and logs to a file, without credentials.",
        ),
    ] = None,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Check the installation and the pools for problems, and suggest fixes.

    Each check reports PASS, WARN, FAIL or SKIP (not checked). No machine is powered on or off.

    Exit codes: 0 if no check failed, 1 if a check failed, 2 if the checks could not run.

    Examples:
        # Check the installation and all machines
        homelab-autoscaler doctor

        # Also verify the Wake-on-LAN MAC addresses
        homelab-autoscaler doctor --check-mac

        # Write a file to attach to a bug report
        homelab-autoscaler doctor --report report.txt

        # Print JSON, without running Jobs in the cluster
        homelab-autoscaler doctor --no-probe -o json
    """
    autoscaler_deployment = parse_autoscaler_flag(cluster_autoscaler) if cluster_autoscaler else None
    connect = partial(open_cluster, kubeconfig, context, namespace, all_namespaces)
    try:
        with connect() as cluster:
            client, clock = cluster.client, cluster.clock
            target = DoctorTarget(tuple(cluster.namespaces()), operator_namespace, autoscaler_deployment)
            state = read_doctor_state(client, clock, target)
            if probe and state.slots and not installation.is_operator_down(state):
                if sys.stderr.isatty():
                    typer.echo(f"Probing machines (up to {PROBE_TIMEOUT:.0f}s)...", err=True)
                state = replace(state, probes=probe_in_all_namespaces(client, clock, state.slots))
                slots = devices.slots_to_ask(state)
                answers = probe_in_all_namespaces(client, clock, slots, request_prefix=ACTIVITY_PROBE_PREFIX)
                state = replace(state, activity_probes=answers)
                state = replace(state, slots=list_in_pools(client, Node, target))  # A probe can verify a meter.
            if check_mac:
                slots = [slot for slot in state.slots if uses_wake_on_lan(slot)]
                mac_probes = probe_in_all_namespaces(client, clock, slots, request_prefix=MAC_PROBE_PREFIX)
                state = replace(state, mac_probes=mac_probes)
    except CommandError as error:
        if report:
            # The error for an invalid kubeconfig can quote its credentials.
            reason = "the kubeconfig cannot be used" if isinstance(error, UsageError) else error
            _write_report(report, f"The checks could not run: {reason}", connect, operator_namespace)
        # Exit with code 2, because code 1 is reserved for problems that the checks found.
        raise CommandError(str(error), CommandExitCode.USAGE) from error
    findings = run_checks(state)
    if output:
        print_data([asdict(finding) for finding in findings], output)
    else:
        typer.echo("\n".join(_format_findings(findings, color=True)))
    if report:
        _write_report(report, "\n".join(_format_findings(findings, color=False)), connect, operator_namespace)
    if any(finding.status is CheckOutcome.FAIL for finding in findings):
        raise typer.Exit(CommandExitCode.FAILED)


def run_checks(state: DoctorState) -> list[Finding]:
    """Run all checks and return their findings."""
    return [finding for check in CHECKS for finding in check(state)]


def _format_findings(findings: Sequence[Finding], *, color: bool) -> Iterator[str]:
    width = max(len(finding.check) for finding in findings)
    for finding in findings:
        text = f"{finding.subject}: {finding.message}" if finding.subject else finding.message
        status = typer.style(finding.status.value, fg=_COLORS.get(finding.status)) if color else finding.status
        yield f"{status}  {finding.check:{width}}  {for_terminal(text)}"
        if finding.fix:
            yield f"      {'':{width}}  Fix: {for_terminal(finding.fix)}"
    count = Counter(finding.status for finding in findings)
    yield f"\nSummary: {', '.join(f'{count[outcome]} {outcome}' for outcome in CheckOutcome)}"


def _write_report(
    file: Path, results: str, connect: Callable[[], AbstractContextManager[Cluster]], operator_namespace: str | None
) -> None:
    report = Report([describe_version(), platform.platform()], results)
    try:
        with connect() as cluster:
            namespaces = [POOLS_NAMESPACE]
            with suppress(ApiError):  # The report shows the errors of its own requests.
                namespaces = cluster.namespaces()
                operator_namespace = operator_namespace or find_operator_namespace(cluster.client)
            target = DoctorTarget(tuple(namespaces), operator_namespace)
            report.collect(cluster.client, cluster.clock, target, CUSTOM_RESOURCES)
    except CommandError:
        report.missing.append("All other objects, events and logs: no connection to the API server")
    try:
        file.write_text(report.render(), encoding="utf-8")
    except OSError as error:
        raise UsageError(f"--report: cannot write {file}: {error.strerror}. Choose another path.") from error
    typer.echo(f"Wrote {file}. {NOTICE}", err=True)
    if file.suffix not in {".txt", ".log"}:
        warn("to attach the file to a GitHub issue, give it a name that ends with .txt.")


app = single_command_app(doctor)
