"""The `explain` command, which shows why a machine is on or off and what happens next."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer
from pydantic import TypeAdapter

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import warn
from homelab_autoscaler.cli.lookup import list_slot_schedules, unreconciled_slots_warning
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.cli.program import as_invoked, program_name
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.node.identity import IdentityChecker
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.views.explain import explain_slot
from homelab_autoscaler.views.explain_capi import explain_capi_machine
from homelab_autoscaler.views.models import Explanation
from homelab_autoscaler.views.text import CommandBuilder

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster


def explain(
    machines: Annotated[
        list[str],
        typer.Argument(
            metavar="MACHINE",
            help="Names of machines, or sm/NAME for the machine of a ScheduledMachine.",
            autocompletion=complete_machines,
        ),
    ],
    *,
    verbose: Annotated[
        bool, typer.Option("--verbose", "-v", help="Also show the claim, the Jobs and the rule that applies.")
    ] = False,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Show why a machine is on or off, what happens next, and what you can do.

    This command changes nothing. With --output, it prints one object, or a list under "items" for several machines.

    Examples:
        # Find out why a machine is still on
        homelab-autoscaler explain mini-1

        # Explain two machines, with the details for a bug report
        homelab-autoscaler explain mini-1 mini-2 -v

        # Print the explanation for a script
        homelab-autoscaler explain mini-1 -o json
    """
    with open_cluster(kubeconfig, context, namespace) as cluster:
        explanations = [_explain_machine(cluster, name) for name in dict.fromkeys(machines)]
        now = cluster.clock.now()
    if output is None:
        typer.echo("\n\n---\n\n".join(format_explanation(entry, now, verbose=verbose) for entry in explanations))
        return
    items = TypeAdapter(list[Explanation]).dump_python(explanations, mode="json", by_alias=True)
    print_data(items[0] if len(machines) == 1 else {"items": items}, output)


def _explain_machine(cluster: Cluster, name: str) -> Explanation:
    client, clock, settings = cluster.client, cluster.clock, read_settings(flag_values={})
    commands = CommandBuilder(program_name(), cluster.flags, cluster.namespace)
    target = cluster.find_machine(name)
    if isinstance(target, ScheduledMachine):
        return explain_capi_machine(target, commands)
    warn(unreconciled_slots_warning(client, [target], target.namespace))
    heartbeat = HeartbeatTracker(client, clock, settings.heartbeat_timeout)
    identities = IdentityChecker.from_lists(client.list(Node, target.namespace).items, client.list(CoreNode).items)
    reader = UncachedSnapshotReader(client, heartbeat, clock, settings.power_off_wait, identities)
    snapshot = reader.read(target.namespace, target.name)
    if snapshot is None:  # The slot was deleted after the lookup above.
        raise cluster.not_found("machine", name, [])
    schedules, slot_schedules = list_slot_schedules(client, target), SlotSchedules(ScheduleStateCache())
    schedule_text = slot_schedules.describe(schedules, snapshot.now)
    closed_schedule = slot_schedules.find_closed(schedules, snapshot.now)
    return explain_slot(
        replace(snapshot, schedules=tuple(schedules)), settings, commands, schedule_text, closed_schedule
    )


def format_explanation(explanation: Explanation, now: datetime, *, verbose: bool = False) -> str:
    """Return an explanation as text. Lines are not wrapped, so that commands can be copied."""
    deadlines = [f"At {_format_deadline(entry.at, now)}: {entry.text}" for entry in explanation.deadlines]
    actions = [
        f"{action.description}:\n    {action.command}" if action.command else f"{action.description}."
        for action in explanation.actions
    ]
    width = max(len(line.title) for line in explanation.details) + len(":")
    sections = {
        "Conditions": [f"{line.title}: {line.text}" for line in explanation.conditions],
        "What happens next": [explanation.next, *deadlines],
        "What you can do": actions,
        "Details": [f"{line.title + ':':{width}}  {line.text}" for line in explanation.details if verbose],
    }
    paragraphs = ["\n  ".join([f"{heading}:", *lines]) for heading, lines in sections.items() if lines]
    return as_invoked("\n\n".join([explanation.summary, *paragraphs]))


def _format_deadline(deadline: datetime, now: datetime) -> str:
    seconds_left = (deadline - now).total_seconds()
    relative = f"in {format_age(seconds_left)}" if seconds_left >= 0 else f"{format_age(-seconds_left)} ago"
    day = "" if deadline.date() == now.date() else f"{deadline:%Y-%m-%d} "
    return f"{day}{deadline:%H:%M:%S} UTC ({relative})"


app = single_command_app(explain)
