"""`homelab-autoscaler doctor`: what would go wrong tonight, and what to do about it."""

from __future__ import annotations

import json
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Annotated, Final

import typer
from rich.console import Console
from rich.table import Table

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.cluster import autoscaler_named
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected
from homelab_autoscaler.cli.failure import CommandError, ExitCode
from homelab_autoscaler.cli.power_status import answers
from homelab_autoscaler.doctor import autoscaler, cluster, devices, pool
from homelab_autoscaler.doctor.facts import Where, gather
from homelab_autoscaler.doctor.finding import Verdict
from homelab_autoscaler.lifecycle.lan import is_woken
from homelab_autoscaler.lifecycle.probes import ABOUT_CARD

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.doctor.facts import Facts
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.runtime import Client, Clock

CHECKS: Final[tuple[Callable[[Facts], Iterable[Finding]], ...]] = (
    cluster.kinds,
    cluster.manager,
    cluster.admission,
    cluster.certificates,
    cluster.clocks,
    pool.node_names,
    pool.stray_nodes,
    pool.job_place,
    pool.boot_time,
    devices.devices,
    pool.conditions,
    autoscaler.autoscaler,
)
_ANSWERS: Final = 90.0
"""Seconds for all devices to answer."""
_SIGNS: Final = {Verdict.OK: "[green]ok[/]", Verdict.FOUND: "[red]mend[/]", Verdict.NOT_LOOKED: "[yellow]?[/]"}


def doctor(
    *,
    as_json: Annotated[bool, typer.Option("--json", help="A list of findings as JSON.")] = False,
    cluster_autoscaler: Annotated[
        str,
        typer.Option(
            "--autoscaler", metavar="NS/NAME", help="Cluster Autoscaler's Deployment: look at its flags, too."
        ),
    ] = "",
    ask_devices: Annotated[
        bool, typer.Option("--ask-devices", help="Have each power device asked now, by a Job in the cluster.")
    ] = False,
    learn_mac: Annotated[
        bool, typer.Option("--learn-mac", help="Find the network card of each running machine that a packet wakes.")
    ] = False,
    own_namespace: Annotated[str, typer.Option(help="The manager's namespace.")] = names.DEFAULT_NAMESPACE,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Look for what would keep machines from being switched, and say what to do. Nothing is switched.

    Exit codes: 0 all is well, 1 something has to be mended, 2 it could not look.
    """
    named = autoscaler_named(cluster_autoscaler) if cluster_autoscaler else None
    try:
        with connected(kubeconfig, context, namespace) as (client, where, clock):
            silent = _ask(client, clock, where) if ask_devices else frozenset()
            facts = gather(client, clock, Where(where, own_namespace, named))
            findings = examined(replace(facts, unanswered=silent))
            if learn_mac:
                woken = [slot for slot in facts.slots if is_woken(slot)]
                findings += devices.cards(woken, answers(client, clock, woken, _ANSWERS, ABOUT_CARD))
    except CommandError as error:
        raise CommandError(str(error), ExitCode.USAGE) from error
    if as_json:
        typer.echo(json.dumps([asdict(finding) for finding in findings], indent=2))
    else:
        _show(findings)
    if any(finding.verdict is Verdict.FOUND for finding in findings):
        raise typer.Exit(ExitCode.FAILED)


def _ask(client: Client, clock: Clock, namespace: str) -> frozenset[str]:
    """Have all devices asked at once, and wait for the answers; gives the slots of which none came."""
    slots = [slot for slot in client.list(Node, namespace).items if slot.spec.power]
    return frozenset(name for name, said in answers(client, clock, slots, _ANSWERS).items() if not said)


def examined(facts: Facts) -> list[Finding]:
    """The findings of every check."""
    return [finding for check in CHECKS for finding in check(facts)]


def _show(findings: Iterable[Finding]) -> None:
    table = Table.grid(padding=(0, 2))
    for finding in findings:
        table.add_row(
            _SIGNS[finding.verdict],
            finding.check,
            f"{finding.about}: {finding.text}" if finding.about else finding.text,
        )
    Console(highlight=False).print(table)


app = single(doctor)
