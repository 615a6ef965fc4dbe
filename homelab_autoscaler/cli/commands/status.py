"""The `status` command, which shows an overview of all pools and machines."""

import time
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Annotated, Final

import typer
from rich.console import Group as Stack
from rich.live import Live
from rich.text import Text

from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, GroupCondition, Node, WakeFor
from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.output.formats import OutputFormat, OutputFormatOption, print_data, print_table
from homelab_autoscaler.cli.output.status_table import (
    capi_table,
    format_age,
    format_deadline,
    machine_rows,
    pool_table,
    powered_on_machines,
    powered_on_table,
)
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.slot.freeze import Freeze, FreezeCause, find_active_freeze
from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.typed_text import fold
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.demand import describe_unserved_pods, wake_on_demand_report
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.views.snapshot import (
    PoolSnapshot,
    read_pool_snapshot,
    read_remaining_objects,
)
from homelab_autoscaler.views.spec_notes import spec_notes
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.views.ups import ups_report

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from rich.console import RenderableType

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster

_WATCH_INTERVAL: Final = 1.0


def status(
    names: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[NAME]...",
            help="Names of machines or pools.",
            show_default="all",
            autocompletion=complete_machines,
        ),
    ] = None,
    *,
    output: OutputFormatOption = None,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Keep the output up to date until Ctrl-C.")] = False,
    on: Annotated[
        bool, typer.Option("--on", help="List only machines that are or may be on. Also works after an uninstall.")
    ] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show the status and the mode of each machine, and the reason for the status.

    Examples:
        # Show all machines
        homelab-autoscaler status

        # Watch two machines
        homelab-autoscaler status mini-1 mini-2 --watch

        # Print the machines of all namespaces as JSON
        homelab-autoscaler status -A -o json
    """
    data_format = None if output is OutputFormat.WIDE else output
    if watch and (on or data_format):
        raise UsageError(f"--watch and {'--on' if on else f'--output {output}'} cannot be used together")
    if on and names:
        raise UsageError("--on lists all machines that may be on. Run it without names.")
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        selected = [_find_machine_or_pool(cluster, name) for name in names or ()]
        namespaces = sorted({obj.namespace for obj in selected}) or cluster.namespaces()
        only_namespace = namespaces[0] if len(namespaces) == 1 else None
        if on:
            # `--on` is also used during an uninstall, so this read tolerates missing CRDs.
            machines = powered_on_machines(read_remaining_objects(cluster.client, only_namespace))
            if data_format:
                print_data({"machines": [asdict(machine) for machine in machines]}, data_format)
            else:
                print_table(powered_on_table(machines))
            return

        def read() -> PoolSnapshot:
            return _select(read_pool_snapshot(cluster.client, only_namespace, cluster.clock), selected)

        def render(snapshot: PoolSnapshot) -> RenderableType:
            shown_namespace = None if all_namespaces else only_namespace
            return overview(snapshot, shown_namespace, wide=output is OutputFormat.WIDE)

        if watch:
            _watch(read, render)
        snapshot = read()
        if data_format:
            print_data(_status_json(snapshot), data_format)
        else:
            print_table(render(snapshot))
        _warn_about_operator(cluster, snapshot, namespaces)
        for note in spec_notes(snapshot.groups, snapshot.slots, snapshot.schedules):
            warn(note)


def _warn_about_operator(cluster: Cluster, snapshot: PoolSnapshot, namespaces: list[str]) -> None:
    if snapshot.operator is not OperatorStatus.STOPPED:  # `open_cluster` has warned about that.
        warn(snapshot.operator.warning)
    for name in namespaces:
        slots = [slot for slot in snapshot.slots if slot.namespace == name]
        warn(unreconciled_slots_warning(cluster.client, slots, name))


def _find_machine_or_pool(cluster: Cluster, name: str) -> Node | Group:
    try:
        machine = cluster.find_machine(name)
    except CommandError:
        pools = [group for group in cluster.search(Group) if group.name == fold(name)]
        if not pools:
            raise
        return cluster.select_one(name, pools)
    if not isinstance(machine, Node):
        raise CommandError(f"{name} is a Cluster API machine. Run `{cluster.command('explain', name)}` instead.")
    return machine


def _select(snapshot: PoolSnapshot, selected: list[Node | Group]) -> PoolSnapshot:
    """Return the snapshot with only the selected slots and pools. An empty selection keeps everything."""
    if not selected:
        return snapshot
    pool_keys = {(obj.namespace, obj.name) for obj in selected if isinstance(obj, Group)}
    slot_keys = {(obj.namespace, obj.name) for obj in selected if isinstance(obj, Node)}
    slots = tuple(
        slot
        for slot in snapshot.slots
        if (slot.namespace, slot.name) in slot_keys or (slot.namespace, slot.group) in pool_keys
    )
    pool_keys |= {(slot.namespace, slot.group) for slot in slots}
    groups = tuple(group for group in snapshot.groups if (group.namespace, group.name) in pool_keys)
    schedules = tuple(schedule for schedule in snapshot.schedules if schedule.spec.slot_ref is not None)
    return replace(snapshot, slots=slots, groups=groups, schedules=schedules)


def _watch(read: Callable[[], PoolSnapshot], render: Callable[[PoolSnapshot], RenderableType]) -> None:
    """Update the output until Ctrl-C. Without a terminal, print it again after each change."""
    with Live(auto_refresh=False) as live:
        shown = None
        while True:
            snapshot = read()
            warning = snapshot.operator.warning
            output = Stack(*([Text(for_terminal(sentence(warning)), "bold red")] if warning else ()), render(snapshot))
            if live.console.is_terminal:
                live.update(output, refresh=True)
            elif (current := _status_json(snapshot)) != shown:
                print_table(output)
                shown = current
            time.sleep(_WATCH_INTERVAL)


def overview(snapshot: PoolSnapshot, namespace: str | None, *, wide: bool = False) -> RenderableType:
    """Return one summary line per pool, followed by the tables of machines. `namespace` is None for several."""
    capi_machines = [schedule for schedule in snapshot.schedules if schedule.spec.slot_ref is None]
    capi = capi_table(capi_machines, with_namespace=namespace is None)
    if not snapshot.slots and capi_machines:
        return capi
    if not snapshot.slots:
        where = f" in namespace {namespace}" if namespace else ""
        return Text(for_terminal(f"No machines found{where}. To add some, run `homelab-autoscaler init`."))
    lines = [
        line
        for group in sorted(snapshot.groups, key=lambda group: natural_key(group.namespace, group.name))
        for line in _pool_lines(group, group.name if namespace else f"{group.namespace}/{group.name}", snapshot)
    ]
    if unserved := describe_unserved_pods(map(wake_on_demand_report, snapshot.groups)):
        lines.append(Text(for_terminal(unserved), "yellow"))
    table = pool_table(snapshot, wide=wide, with_namespace=namespace is None)
    pools = Stack(*lines, Text(), table) if lines else table
    return Stack(pools, Text(), capi) if capi_machines else pools


def _pool_lines(group: Group, name: str, snapshot: PoolSnapshot) -> Iterator[Text]:
    """Yield a pool's summary line, and indented lines for wake on demand, its UPS and invalid maintenance."""
    now = snapshot.at
    yield Text.assemble(
        "Pool ", (name, "bold"), f": {_describe_counts(group)}", (_freeze_note(group, now), "bold cyan")
    )
    if demand := wake_on_demand_report(group):
        pods = "all pods" if demand.pods == WakeFor.ALL else "pods that are tied to one machine"
        yield Text(f"  Wake on demand: for {pods}, idle timeout {format_age(demand.idle_timeout_seconds)}")
        yield from _problem_lines(group, GroupCondition.WAKE_ON_DEMAND_READY, indent=4)
    if ups := ups_report(group):
        yield Text(f"  UPS: {ups.summary}", "bold red" if ups.power_cut else "")
        if ups.next_change and not snapshot.operator.are_statuses_outdated:
            yield Text(f"    {format_deadline(ups.next_change, now)}")
        yield from (Text(for_terminal(f"    {line.title}: {line.text}"), "red") for line in ups.warnings)
    yield from _problem_lines(group, GroupCondition.INVALID_MAINTENANCE, indent=2)


def _problem_lines(group: Group, condition_type: GroupCondition, indent: int) -> Iterator[Text]:
    for entry in GroupCondition.abnormal(group.status.conditions):
        if entry.type == condition_type:
            yield Text(for_terminal(f"{' ' * indent}{entry.reason}: {sanitize_message(entry.message)}"), "red")


def _describe_counts(group: Group) -> str:
    counts = group.status
    if counts.health is None:
        return "not reconciled yet"
    return f"{counts.on or 0} of {counts.slots or 0} machines on, {counts.target or 0} requested"


def _freeze_note(group: Group, now: datetime) -> str:
    """Return the suffix of a pool's summary line that reports a freeze, or ""."""
    active_freeze, annotation = find_active_freeze(group, now), Freeze.read(group)
    if active_freeze is None:
        return ""
    if active_freeze.cause is not FreezeCause.FROZEN or annotation is None or annotation.until is None:
        return for_terminal(f"; {active_freeze.message}")
    reason = f" ({sanitize_message(annotation.reason)})" if annotation.reason else ""
    return f"; frozen until {format_local(annotation.until)}{reason}"


def _status_json(snapshot: PoolSnapshot) -> JsonObject:
    pools = [
        {
            "name": group.name,
            "namespace": group.namespace,
            "machines": group.status.slots,
            "on": group.status.on,
            "requested": group.status.target,
            "health": group.status.health,
            "frozen": find_active_freeze(group, snapshot.at) is not None,
            "wakeOnDemand": to_json(wake_on_demand_report(group)),
            "ups": to_json(ups_report(group)),
        }
        for group in snapshot.groups
    ]
    machines = [
        {
            "name": slot.name,
            "namespace": slot.namespace,
            "pool": slot.group or None,
            "node": slot.spec.kubernetes_node_name or None,
            "status": summary.status or None,
            "phase": summary.phase or None,
            "mode": summary.mode.value,
            "modeUntil": summary.mode_until and format_time(summary.mode_until),
            "claim": summary.claim or None,
            "requester": summary.requester or None,
            "since": format_time(summary.since) if summary.since else None,
            "message": summary.reason,
            "idle": to_json(summary.idle),
            "wakeBackoffUntil": summary.wake_backoff_until and format_time(summary.wake_backoff_until),
            "maintenance": to_json(summary.maintenance),
            "shed": summary.shed,
        }
        for slot, summary in machine_rows(snapshot)
    ]
    return {"pools": pools, "machines": machines, "operatorWarning": snapshot.operator.warning or None}


app = single_command_app(status)
