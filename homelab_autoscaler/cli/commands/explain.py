"""The `explain` command, which shows why a machine is on or off and what happens next."""

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.actions.lookup import list_slot_schedules, unreconciled_slots_warning
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_from_cluster,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, warn
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data
from homelab_autoscaler.cli.output.status_table import format_deadline
from homelab_autoscaler.cli.pods import find_pod, is_pod_reference, pending_pod_references
from homelab_autoscaler.cli.program import for_terminal, program_name
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.observation.identity import IdentityChecker
from homelab_autoscaler.lifecycle.observation.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.views.apps import app_lines
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.explain.capi import explain_capi_machine
from homelab_autoscaler.views.explain.pod import PodExplanation, explain_pod, explain_pod_partly
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.explain.unattended import with_operator_status
from homelab_autoscaler.views.models import Deadline
from homelab_autoscaler.views.operator import OperatorStatus, read_operator_status
from homelab_autoscaler.views.text import CommandBuilder

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.views.models import ConnectionReport, Explanation


def _complete(ctx: typer.Context, incomplete: str) -> list[str]:
    if not is_pod_reference(incomplete):
        return [*complete_machines(ctx), *(["pod/"] if incomplete else [])]
    return complete_from_cluster(ctx, lambda cluster: pending_pod_references(cluster, incomplete))


def explain(
    machines: Annotated[
        list[str],
        typer.Argument(
            metavar="MACHINE",
            help="Names of machines, sm/NAME for the machine of a ScheduledMachine, or pod/NAME or "
            "pod/NAMESPACE/NAME for a pod.",
            autocompletion=_complete,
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

    For a pod, it shows why the pod does or does not wake each machine. The pod is found in any namespace.

    This command changes nothing. With --output, it prints one object, or a list under "items" for several machines.

    Examples:
        # Find out why a machine is still on
        homelab-autoscaler explain mini-1

        # Find out why a pending pod wakes no machine
        homelab-autoscaler explain pod/jellyfin-0

        # Explain two machines, with the details for a bug report
        homelab-autoscaler explain mini-1 mini-2 -v

        # Print the explanation for a script
        homelab-autoscaler explain mini-1 -o json
    """
    with open_cluster(kubeconfig, context, namespace) as cluster:
        operator = read_operator_status(cluster.client, cluster.clock)
        explanations = [_explain(cluster, name, operator) for name in dict.fromkeys(machines)]
        now = cluster.clock.now()
    if output is None:
        typer.echo("\n\n---\n\n".join(format_explanation(entry, now, verbose=verbose) for entry in explanations))
        return
    items = [to_json(entry) for entry in explanations]
    print_data(items[0] if len(machines) == 1 else {"items": items}, output)


def _explain(cluster: Cluster, name: str, operator: OperatorStatus) -> Explanation | PodExplanation:
    if not is_pod_reference(name):
        commands = CommandBuilder(program_name(), cluster.flags, cluster.namespace)
        return with_operator_status(_explain_machine(cluster, name, commands), operator, commands)
    explanation = _explain_pod(cluster, name)
    if explanation.machine and (obstacle := operator.obstacle(explanation.machine)):
        return replace(explanation, summary=f"The pod needs {explanation.machine}, but {obstacle}.")
    return explanation


def _explain_machine(cluster: Cluster, name: str, commands: CommandBuilder) -> Explanation:
    client, clock, settings = cluster.client, cluster.clock, read_settings(flag_values={})
    target = cluster.find_machine(name)
    if isinstance(target, ScheduledMachine):
        return explain_capi_machine(target, commands)
    warn(unreconciled_slots_warning(client, [target], target.namespace))
    heartbeat = HeartbeatTracker(client, clock, settings.heartbeat_timeout)
    slots = client.list(Node, target.namespace).items
    identities = IdentityChecker.from_lists(slots, client.list(CoreNode).items)
    reader = UncachedSnapshotReader(client, heartbeat, clock, settings, identities)

    def read(slot: Node) -> SlotSnapshot | None:
        snapshot = reader.read(slot.namespace, slot.name)
        return snapshot and replace(snapshot, schedules=tuple(list_slot_schedules(client, slot)))

    snapshot = read(target)
    if snapshot is None:
        raise CommandError(
            f"slot {name} is being deleted, and its machine stays as it is. If the slot does not disappear, run "
            f"`{program_name()} doctor`."
        )
    slot_schedules = SlotSchedules(ScheduleStateCache())
    schedule_text = slot_schedules.describe(snapshot.slot, snapshot.schedules, snapshot.now)
    closed_schedule = slot_schedules.find_closed(snapshot.slot, snapshot.schedules, snapshot.now)
    others = (read(slot) for slot in slots if slot.group == target.group and slot.name != target.name)
    explained = explain_slot(snapshot, settings, commands, schedule_text, closed_schedule, others=filter(None, others))
    if target.spec.probe or FollowingApps.read(target).count:
        with suppress(ForbiddenError):  # The operator also names the first pods that keep the machine on.
            return replace(explained, apps=app_lines(read_cluster_view(client, target.namespace), target))
    return explained


def _explain_pod(cluster: Cluster, reference: str) -> PodExplanation:
    client, commands = cluster.client, CommandBuilder(program_name(), cluster.flags)
    found = find_pod(cluster, reference)
    pod = client.get(PodSummary, found.name, found.namespace)
    groups: list[Group] = []
    try:
        groups = replace(cluster, namespace=None).search(Group)
        namespaces = {group.namespace for group in groups}
        namespace = namespaces.pop() if len(namespaces) == 1 else None
        view = read_cluster_view(client, namespace, needs_devices=pod.state.requests_devices)
    except ForbiddenError as error:
        return explain_pod_partly(pod, groups, str(error), commands)
    pod = next((other for other in view.all(PodSummary) if other.uid == pod.uid), pod)  # It may have changed.
    return explain_pod(pod, view, read_settings(flag_values={}), commands, cluster.clock.now())


def format_explanation(explanation: Explanation | PodExplanation, now: datetime, *, verbose: bool = False) -> str:
    """Return an explanation as text. Lines are not wrapped, so that commands can be copied."""
    actions = [
        f"{action.description}:\n    {action.command}" if action.command else f"{action.description}."
        for action in explanation.actions
    ]
    sections = {"Conditions": [f"{line.title}: {line.text}" for line in explanation.conditions]}
    if isinstance(explanation, PodExplanation):
        sections["Other machines" if explanation.machine else "Machines"] = [
            f"{entry.name} {entry.reason}." + (f"\n    {entry.fix}." if entry.fix else "")
            for entry in explanation.machines
        ]
        sections["What you can do"] = actions
    else:
        width = max(len(line.title) for line in explanation.details) + len(":")
        woken_at = explanation.woken_at
        sections = {
            "Requests": [request.text for request in explanation.requests],
            "What delays the power-off": [f"{line.title}: {line.text}" for line in explanation.power_off_delays],
            **sections,
            "Last woken": [format_deadline(Deadline(woken_at, f"by {explanation.woken_by}"), now)] if woken_at else [],
            "Apps": [f"{line.title}: {line.text}" for line in explanation.apps],
            "Wake on connection": _connection_lines(explanation.wake_on_connection),
            "Scheduled tasks": [f"{line.title}: {line.text}" for line in explanation.timetable],
            "What happens next": [explanation.next, *(format_deadline(entry, now) for entry in explanation.deadlines)],
            "What you can do": actions,
            "Details": [f"{line.title + ':':{width}}  {line.text}" for line in explanation.details if verbose],
        }
    paragraphs = ["\n  ".join([f"{heading}:", *lines]) for heading, lines in sections.items() if lines]
    return for_terminal("\n\n".join([explanation.summary, *paragraphs]))


def _connection_lines(report: ConnectionReport | None) -> list[str]:
    if report is None:
        return []
    return [report.text, *(client.text for client in report.ignored_clients), *filter(None, [report.warning])]


app = single_command_app(explain)
