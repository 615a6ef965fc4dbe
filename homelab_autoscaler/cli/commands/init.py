"""The `init` command, which turns running nodes into a pool. Its steps are in `cli/init/`."""

import sys
from pathlib import Path
from typing import Annotated

import typer

from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, open_cluster
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.answers import Flags, Terminal
from homelab_autoscaler.cli.init.autoscaling import Autoscaling
from homelab_autoscaler.cli.init.credentials import Credentials
from homelab_autoscaler.cli.init.dry_run import describe_savings
from homelab_autoscaler.cli.init.helm_values import HelmSetup
from homelab_autoscaler.cli.init.installation import Installation
from homelab_autoscaler.cli.init.run import DEFAULT_POOL, Init, InitOptions
from homelab_autoscaler.cli.init.selection import clean_names
from homelab_autoscaler.cli.init.settings import Session
from homelab_autoscaler.cli.init.ssh_limit import SshLimit
from homelab_autoscaler.cli.init.wake_ports import parse_wake_ports_flag
from homelab_autoscaler.cli.init.watts import parse_watts_flags
from homelab_autoscaler.cli.power_probe import PROBE_TIMEOUT
from homelab_autoscaler.cli.power_test import clean_up_on_signals
from homelab_autoscaler.cli.settings_flags import parse_seconds
from homelab_autoscaler.install.power_method import suggested_methods
from homelab_autoscaler.util.typed_text import fold


def init(
    nodes: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="NODE", help="Nodes to manage, or a name for the machine at --address.", show_default="ask"
        ),
    ] = None,
    *,
    address: Annotated[
        str | None,
        typer.Option(
            metavar="HOST[:PORT]",
            help="Add a standalone machine, which is not a node. The operator probes this TCP port or HTTP URL to see "
            "whether the machine is on. By default, it probes a service that is running, or else SSH.",
        ),
    ] = None,
    wake_ports: Annotated[
        list[str] | None,
        typer.Option(
            metavar="PORTS",
            help="The TCP ports on which a connection wakes a standalone machine, such as 445,8096, or none.",
            show_default="ask, or else those of the sample in --file, or none",
        ),
    ] = None,
    power: Annotated[
        list[str] | None,
        typer.Option(
            metavar="[NODE:]METHOD",
            help=f"How the machines are powered on and off: {', '.join(map(str, suggested_methods()))}, or another "
            "pair of drivers as ON+OFF. ON+none only wakes a standalone machine. Can be repeated.",
            show_default="ask",
        ),
    ] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="[NODE:]DRIVER.FIELD=VALUE",
            help="A driver setting or user name, such as ipmi.address=10.0.0.21 or http.powerOn.path=/on. "
            "For ssh+ssh or two scripts, write startup or "
            "shutdown as the DRIVER. Can be repeated. For ESPHome, Turing Pi and MikroTik, see "
            f"{docs_link('guides/power/http-recipes.md')}.",
        ),
    ] = None,
    secret_files: Annotated[
        list[str] | None,
        typer.Option(
            "--secret-file",
            metavar="[NODE:]DRIVER.KEY=FILE",
            help='Read a credential from a file, or from stdin with "-". Can be repeated.',
        ),
    ] = None,
    watts: Annotated[
        list[str] | None,
        typer.Option(
            metavar="[NODE:]WATTS",
            help="The power that a machine draws when idle, for energy use and savings. Can be repeated.",
            show_default="ask, or else a rough estimate",
        ),
    ] = None,
    pool: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="Pool to create or extend. A machine of another pool moves there. Cluster Autoscaler needs one pool "
            "per kind of machine.",
            show_default=f"the pool in --file, the machine's pool, or else {DEFAULT_POOL}",
        ),
    ] = None,
    autoscaling: Annotated[
        Autoscaling | None,
        typer.Option(
            metavar="MODE",
            help=f"What scales a new pool: {', '.join(Autoscaling)}. With both, the operator wakes machines only for "
            "pods that are tied to one machine.",
            show_default="ask, or else wake-on-demand, or both if Cluster Autoscaler is running",
        ),
    ] = None,
    file: Annotated[
        Path | None,
        typer.Option(
            "--file",
            "-f",
            metavar="FILE",
            help="YAML file to create or extend. In the file of an example, your machines replace the sample slots.",
            show_default="POOL.yaml",
        ),
    ] = None,
    apply: Annotated[
        bool | None,
        typer.Option(
            "--apply/--no-apply",
            help="Apply the file and test access. Without a terminal, new SSH access is not tested.",
            show_default="ask, or else no",
        ),
    ] = None,
    activity_check: Annotated[
        bool | None,
        typer.Option(
            "--activity-check/--no-activity-check",
            help="Add a check over SSH that keeps a machine on while a person or a program uses it. "
            "Change its settings with --set activityCheck.FIELD=VALUE.",
            show_default="yes with an SSH shutdown. Otherwise ask, or else no",
        ),
    ] = None,
    print_secrets: Annotated[
        bool,
        typer.Option("--print-secrets", help="Print new Secrets to stdout, for SOPS or kubeseal. Do not create them."),
    ] = False,
    yes: Annotated[
        bool,
        typer.Option(
            "--yes",
            "-y",
            help="Set the Helm values that a machine needs without asking. This confirms nothing else.",
        ),
    ] = False,
    dry_run: Annotated[
        bool,
        typer.Option(
            "--dry-run",
            help="Only show which nodes could sleep, what would keep them on, and the estimated saving. This needs no "
            "operator, and writes nothing.",
        ),
    ] = False,
    timeout: Annotated[
        str, typer.Option(metavar="DURATION", help="How long to wait for each lookup or test.")
    ] = f"{PROBE_TIMEOUT:g}s",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    r"""Add running machines to a pool, so that the operator can power them on and off.

    The command discovers addresses, host keys and certificates, and asks for the rest. It creates the Secrets, writes
    a YAML file for Git, and tests access. It shows a script that prepares each machine, and offers to run it with
    your own ssh and sudo. If a machine needs other Helm values, it offers to set them with your own helm.

    It then offers a power test. A running machine stays on until that test passes, unless its slot is applied from Git.
    By default, a new pool uses wake on demand: pending pods power machines on, and a machine that no pod needs is
    powered off after ten minutes.

    Run it again to add or move machines, or to repeat the test. It shows each change to the cluster before it applies
    the file, and never overwrites a Secret.

    Examples:
        # Before you install: see which nodes could sleep, and what that would save
        homelab-autoscaler init --dry-run

        # Choose the nodes and answer questions
        homelab-autoscaler init

        # Add three PCs with Wake-on-LAN and SSH, without questions
        homelab-autoscaler init mini-1 mini-2 mini-3 --power wakeOnLan+ssh --apply

        # Add a server with IPMI to a pool that Cluster Autoscaler scales
        homelab-autoscaler init rack-1 --pool rack --autoscaling cluster-autoscaler --apply \
          --power ipmi --set ipmi.address=10.0.0.21 --set ipmi.username=admin --secret-file ipmi.password=password.txt

        # Add a NAS that is not a node, and wake it when a client opens a share
        homelab-autoscaler init nas --address 192.168.1.51 --pool storage --power wakeOnLan+ssh --wake-ports 445 \
          --yes --apply

        # For GitOps: write homelab.yaml and encrypted Secrets, and apply nothing
        homelab-autoscaler init mini-1 --power wakeOnLan+ssh --no-apply --print-secrets | kubeseal -o yaml >> keys.yaml
    """
    seconds = parse_seconds("--timeout", timeout)
    clean_up_on_signals()
    flags = Flags(power or (), settings or (), secret_files or ())
    terminal = Terminal(is_interactive=sys.stdin.isatty(), use_stderr=print_secrets)
    idle_watts, ports = parse_watts_flags(watts or ()), parse_wake_ports_flag(wake_ports or ())
    options = InitOptions(
        pool and fold(pool), file, autoscaling, apply, activity_check, print_secrets, idle_watts, ports
    )
    if dry_run and (options != InitOptions(watts=options.watts) or address or power or settings or secret_files):
        raise UsageError(
            "--dry-run only estimates the saving, and accepts node names and --watts. To write a file without applying "
            "it, use --no-apply instead."
        )
    with open_cluster(kubeconfig, context, namespace) as cluster:
        if dry_run:
            terminal.print("\n".join(describe_savings(cluster, clean_names(nodes or ()), options.watts)))
            return
        installation = Installation(cluster, seconds)
        credentials = Credentials(installation, flags, terminal)
        helm = HelmSetup(installation, terminal, is_confirmed=yes)
        session = Session(installation, flags, terminal, credentials, helm, SshLimit(cluster.clock, terminal))
        Init(session, options, clean_names([*(nodes or ()), *flags.nodes])).run(address or "")


app = single_command_app(init)
