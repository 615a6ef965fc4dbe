"""The `power` commands, which check and test power control.

The internal `power run` and `power probe` commands are the entry points of Jobs. `cli/__main__.py` dispatches them.
"""

import sys
from functools import partial
from typing import Annotated

import typer
from rich.table import Table
from rich.text import Text

from homelab_api.addresses import host_fix
from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.cli.app import App
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, CommandExitCode, MissingLibraryError, UsageError
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data, print_table
from homelab_autoscaler.cli.power_probe import PROBE_TIMEOUT, probe_in_all_namespaces
from homelab_autoscaler.cli.power_test import PowerCycleRunner, clean_up_on_signals
from homelab_autoscaler.cli.power_transcript import ProbeTranscript, probe_with_transcripts
from homelab_autoscaler.cli.program import as_invoked, for_terminal
from homelab_autoscaler.cli.settings_flags import parse_seconds, read_settings
from homelab_autoscaler.doctor.devices import CHECK_OUTCOMES
from homelab_autoscaler.power.replies import describe_error
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeResult
from homelab_autoscaler.util.sorting import natural_key

app = App()


@app.callback()
def power() -> None:
    """Check and test the power control of machines.

    To power a machine on or off, use `on`, `off` and `auto`.

    Examples:
        # Check the Secrets and logins of all machines
        homelab-autoscaler power status

        # Test a full power cycle
        homelab-autoscaler power test mini-1 --yes
    """


@app.command()
def status(
    machines: Annotated[
        list[str] | None, typer.Argument(metavar="[NAME]...", help="Names of the machines.", show_default="all")
    ] = None,
    *,
    probe: Annotated[
        bool, typer.Option(help="Check now. With --no-probe, show the last power state that a device reported.")
    ] = True,
    debug: Annotated[
        bool, typer.Option("--debug", help="Also print the exchange with each device, without secrets.")
    ] = False,
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait.")] = f"{PROBE_TIMEOUT:g}s",
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Check power control and show the power state that each device reports.

    A Job in the cluster reads the Secrets and logs in to each device or SSH server. No machine is powered on or off.

    Exit codes: 0 if no check failed, 1 if a check failed or a transcript cannot be read.

    Examples:
        # Check all machines
        homelab-autoscaler power status

        # Check two machines and print JSON
        homelab-autoscaler power status mini-1 mini-2 -o json

        # Print a transcript for a bug report
        homelab-autoscaler power status mini-1 --debug
    """
    if debug and not probe:
        raise UsageError("--debug records a new check, so it cannot be used with --no-probe.")
    seconds = parse_seconds("--timeout", timeout)
    transcripts: list[ProbeTranscript] = []
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        if machines:
            slots = [cluster.find(Node, name) for name in dict.fromkeys(machines)]
        else:
            slots = [slot for name in cluster.namespaces() for slot in cluster.client.list(Node, name).items]
            slots.sort(key=lambda slot: natural_key(slot.namespace, slot.name))
        if debug:
            results, transcripts = probe_with_transcripts(cluster.client, cluster.clock, slots, seconds)
        elif probe:
            results = probe_in_all_namespaces(cluster.client, cluster.clock, slots, seconds)
        else:
            results = [(slot, _last_known_power(slot)) for slot in slots]
    rows = [
        {
            "namespace": slot.namespace,
            "name": slot.name,
            "power": result.power or "unknown",
            "check": CHECK_OUTCOMES[result.outcome],
            "message": as_invoked(result.message),
        }
        for slot, result in results
    ]
    if output:
        details = [{"transcript": transcript.text} for transcript in transcripts] or [{}] * len(rows)
        print_data([row | detail for row, detail in zip(rows, details, strict=True)], output)
    elif not rows:
        typer.echo(as_invoked("No machines found. Run `homelab-autoscaler init` to add some."), err=True)
    else:
        _print_rows(rows, show_namespace=all_namespaces or len({slot.namespace for slot in slots}) > 1)
        typer.echo("".join(f"\n{transcript.text}" for transcript in transcripts if transcript.text), nl=False)
    if problems := dict.fromkeys(transcript.problem for transcript in transcripts if transcript.problem):
        raise CommandError("\n".join(problems))
    if any(result.outcome is ProbeOutcome.FAILED for _, result in results):
        raise typer.Exit(CommandExitCode.FAILED)


def _print_rows(rows: list[dict[str, str]], *, show_namespace: bool) -> None:
    columns = [column for column in rows[0] if show_namespace or column != "namespace"]
    table = Table(*(column.upper() for column in columns), box=None, pad_edge=False, header_style="bold")
    for row in rows:
        table.add_row(*(Text(for_terminal(row[column])) for column in columns))
    print_table(table)


def _last_known_power(slot: Node) -> ProbeResult:
    condition = find_condition(slot.status.conditions, SlotCondition.POWER)
    if condition is None:
        return ProbeResult(ProbeOutcome.SKIPPED, "No power device has reported a state.")
    reported_power = {"True": PowerAction.ON, "False": PowerAction.OFF}.get(condition.status)
    return ProbeResult(ProbeOutcome.SKIPPED, condition.message, reported_power)


@app.command("test")
def power_test(
    machine: Annotated[str, typer.Argument(metavar="NAME", help="Name of the machine.")],
    *,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Confirm that you can reach the power button. Needed for a first test.")
    ] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power cycle a machine, time each step and recommend settings.

    A running machine is drained, powered off and powered on again. A machine that is off is powered on and off again.
    A standalone machine has no drain, and must stay off for two minutes. Without a shutdown method, it is only woken.
    You can test one machine per pool at a time. If you interrupt the test, the operator restores the original state.
    A passed test ends the request with which `init` keeps a new machine on.

    Exit codes: 0 if the power cycle succeeded, 1 if it failed or cannot be tested now.

    Examples:
        # Test a machine for the first time, while you can reach its power button
        homelab-autoscaler power test mini-1 --yes
    """
    clean_up_on_signals()
    with open_cluster(kubeconfig, context, namespace) as cluster:
        settings = read_settings(flag_values={})  # Only from environment variables and defaults.
        runner = PowerCycleRunner(cluster.client, cluster.clock, settings, cluster.find(Node, machine))
        runner.run(confirmed=yes, confirm=partial(_confirm, yes=yes))


def _confirm(question: str, *, yes: bool) -> bool:
    """Ask on a terminal even with `--yes`, because the user has not seen the question's details before."""
    if sys.stdin.isatty():
        return typer.confirm(question)
    typer.echo(f"{question} {'Yes' if yes else 'No'}")
    return yes


@app.command()
def hostkey(
    host: Annotated[str, typer.Argument(help="Host name or IP address of the SSH server.")],
    port: Annotated[int, typer.Option(help="SSH port.")] = 22,
) -> None:
    """Print a host's public SSH key, for the `ssh.hostKey` field of a slot.

    The key is not verified. Compare it with the key in /etc/ssh on the host.

    Examples:
        # Print the host key of a machine
        homelab-autoscaler power hostkey 192.168.1.21
    """
    if fix := host_fix(host):
        raise UsageError(f'the host "{host}" is invalid: {fix}')
    try:
        from homelab_autoscaler.power.drivers.ssh import fetch_host_key  # noqa: PLC0415 - optional dependency
    except ModuleNotFoundError as error:
        raise MissingLibraryError(error) from error
    try:
        typer.echo(fetch_host_key(host, port))
    except Exception as error:
        raise CommandError(
            f"cannot read the host key of {host}:{port} ({describe_error(error)}). Check that the machine is "
            "on and that its SSH server listens on this port."
        ) from error
