"""The `init` command, which turns running nodes into a pool. Its steps are in `cli/init/`."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Annotated, Final

import typer

from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, open_cluster
from homelab_autoscaler.cli.init.answers import Flags, Terminal
from homelab_autoscaler.cli.init.autoscaling import Autoscaling
from homelab_autoscaler.cli.init.credentials import Credentials
from homelab_autoscaler.cli.init.installation import Installation
from homelab_autoscaler.cli.init.run import Init, InitOptions
from homelab_autoscaler.cli.init.settings import Session
from homelab_autoscaler.cli.init.watts import parse_watts_flags
from homelab_autoscaler.cli.power_probe import PROBE_TIMEOUT
from homelab_autoscaler.cli.power_test import clean_up_on_signals
from homelab_autoscaler.cli.settings_flags import parse_seconds
from homelab_autoscaler.install.power_method import suggested_methods

_DEFAULT_POOL: Final = "homelab"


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
            help="Add a standalone machine, which is not a node. The operator probes this TCP port, by default 22, "
            "to see whether the machine is on. An HTTP URL also works.",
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
            help="The power that a new machine draws when idle, for energy use and savings. Can be repeated.",
            show_default="ask, or else a rough estimate",
        ),
    ] = None,
    pool: Annotated[
        str,
        typer.Option(
            metavar="NAME", help="Pool to create or extend. Cluster Autoscaler needs one per kind of machine."
        ),
    ] = _DEFAULT_POOL,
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
        typer.Option("--file", "-f", metavar="FILE", help="YAML file to create or extend.", show_default="POOL.yaml"),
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
    timeout: Annotated[
        str, typer.Option(metavar="DURATION", help="How long to wait for each lookup or test.")
    ] = f"{PROBE_TIMEOUT:g}s",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    r"""Add running machines to a pool, so that the operator can power them on and off.

    The command discovers addresses, host keys and certificates, and asks for the rest. It creates the Secrets, writes
    a YAML file for Git, prints the commands to run on each machine and tests access.

    It then offers a power test. A running machine stays on until that test passes, unless its slot is applied from Git.
    By default, a new pool uses wake on demand: pending pods power machines on, and a machine that no pod needs is
    powered off after ten minutes.

    Run it again to add machines or activity checks, or to repeat the test. It never overwrites settings or Secrets.

    Examples:
        # Choose the nodes and answer questions
        homelab-autoscaler init

        # Add three PCs with Wake-on-LAN and SSH, without questions
        homelab-autoscaler init mini-1 mini-2 mini-3 --power wakeOnLan+ssh --apply

        # Add a server with IPMI to a pool that Cluster Autoscaler scales
        homelab-autoscaler init rack-1 --pool rack --autoscaling cluster-autoscaler --apply \
          --power ipmi --set ipmi.address=10.0.0.21 --set ipmi.username=admin --secret-file ipmi.password=password.txt

        # Add a NAS that is not a node
        homelab-autoscaler init nas --address 192.168.1.51 --pool storage --power wakeOnLan+ssh --apply

        # For GitOps: write homelab.yaml and encrypted Secrets, and apply nothing
        homelab-autoscaler init mini-1 --power wakeOnLan+ssh --no-apply --print-secrets | kubeseal -o yaml > keys.yaml
    """
    seconds = parse_seconds("--timeout", timeout)
    clean_up_on_signals()
    flags = Flags(power or (), settings or (), secret_files or ())
    terminal = Terminal(is_interactive=sys.stdin.isatty(), use_stderr=print_secrets)
    repeated_flags = [f"--pool={pool}"] if pool != _DEFAULT_POOL else []
    if activity_check is not None:
        repeated_flags.append("--activity-check" if activity_check else "--no-activity-check")
    options = InitOptions(
        pool=pool,
        file=file or Path(f"{pool}.yaml"),
        autoscaling=autoscaling,
        apply=apply,
        activity_check=activity_check,
        print_secrets=print_secrets,
        watts=parse_watts_flags(watts or ()),
        repeated_flags=[*repeated_flags, f"--file={file}"] if file else repeated_flags,
    )
    with open_cluster(kubeconfig, context, namespace) as cluster:
        installation = Installation(cluster, seconds)
        session = Session(installation, flags, terminal, Credentials(installation, flags, terminal))
        Init(session, options).run(list(dict.fromkeys([*(nodes or ()), *flags.nodes])), address or "")


app = single_command_app(init)
