"""The tables of the `status` command: all slots, and the machines that may still be powered on."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from rich.table import Table
from rich.text import Text

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import DisplayStatus, Reason
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.lifecycle.status import observed_power
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import DevicePower, State
from homelab_autoscaler.util.local_time import format_local
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.machine import MachineObjects, group_by_slot
from homelab_autoscaler.views.slot_summary import SlotSummary, summarize_slots

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from rich.console import RenderableType

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.views.models import Deadline
    from homelab_autoscaler.views.snapshot import PoolSnapshot

STATUS_STYLES: Final[dict[str, str]] = {
    DisplayStatus.OFF: "dim",
    DisplayStatus.STARTING: "bright_yellow",
    DisplayStatus.ON: "bold green",
    DisplayStatus.STOPPING: "magenta",
    DisplayStatus.RECLAIMED: "bold blue",
    DisplayStatus.PROBLEM: "red",
}


def machine_rows(snapshot: PoolSnapshot) -> list[tuple[Node, SlotSummary]]:
    """Return each slot with its summary, sorted by namespace, pool and name."""
    slots = sorted(snapshot.slots, key=lambda slot: natural_key(slot.namespace, slot.group, slot.name))
    return list(zip(slots, summarize_slots(snapshot), strict=True))


def pool_table(snapshot: PoolSnapshot, *, wide: bool = False, with_namespace: bool = False) -> Table:
    """Return a table with one row per slot. Ages are relative to the time of the snapshot."""
    has_several_pools = len({slot.group for slot in snapshot.slots}) > 1
    is_shown = {
        "NAMESPACE": with_namespace,
        "NAME": True,
        "STATUS": True,
        "MODE": True,
        "POOL": wide or has_several_pools,
        "CLAIM": wide,
        "NODE": wide,
        "PHASE": wide,
        "RELEASE IN": wide and any(group.spec.wake_on_demand for group in snapshot.groups),
        "MAINTENANCE IN": wide and any(group.spec.maintenance for group in snapshot.groups),
        "SINCE": True,
    }
    table = plain_table(*(header for header, shown in is_shown.items() if shown))
    for slot, summary in machine_rows(snapshot):
        cells = {
            "NAMESPACE": slot.namespace,
            "NAME": slot.name,
            "STATUS": summary.status,
            "MODE": summary.mode,
            "POOL": slot.group,
            "CLAIM": f"{summary.claim} (released)" if summary.claim_deleting else summary.claim,
            "NODE": slot.spec.kubernetes_node_name,
            "PHASE": summary.phase,
            "RELEASE IN": _time_until(summary.idle.release_at if summary.idle else None, snapshot.at),
            "MAINTENANCE IN": _time_until(summary.maintenance.next_at if summary.maintenance else None, snapshot.at),
            "SINCE": format_age((snapshot.at - summary.since).total_seconds()) if summary.since else None,
        }
        styles = {"STATUS": STATUS_STYLES.get(summary.status, "")}
        row = [Text(cell or "-", styles.get(header, "")) for header, cell in cells.items() if is_shown[header]]
        table.add_row(*row, Text(for_terminal(summary.reason)))
    return table


def _time_until(at: datetime | None, now: datetime) -> str | None:
    return format_age((at - now).total_seconds()) if at else None


def capi_table(machines: list[ScheduledMachine], *, with_namespace: bool) -> Table:
    """Return the table of Cluster API machines, which have no slot and no known power state."""
    table = plain_table("CLUSTER API MACHINE", "CLUSTER", "PHASE")
    for machine in sorted(machines, key=lambda machine: natural_key(machine.namespace, machine.name)):
        name = f"{machine.namespace}/{machine.name}" if with_namespace else f"sm/{machine.name}"
        cells = (name, machine.spec.cluster_name or "-", machine.status.phase or "-", machine.status.message)
        table.add_row(*(Text(for_terminal(sanitize_message(cell))) for cell in cells))
    return table


def plain_table(*headers: str) -> Table:
    """Return a table without borders that has the given columns, followed by MESSAGE. Only that column wraps."""
    table = Table(box=None, pad_edge=False, header_style="bold")
    for header in headers:
        table.add_column(header, no_wrap=True)
    table.add_column("MESSAGE", overflow="fold")
    return table


def format_age(seconds: float) -> str:
    """Format a duration with at most two units, as kubectl does: `4s`, `3m12s`, `5h40m`, `2d3h`."""
    total = max(0, int(seconds))
    for unit_seconds, unit, small_unit_seconds, small_unit in (
        (86400, "d", 3600, "h"),
        (3600, "h", 60, "m"),
        (60, "m", 1, "s"),
    ):
        if total >= unit_seconds:
            remainder = total % unit_seconds // small_unit_seconds
            text = f"{total // unit_seconds}{unit}"
            return f"{text}{remainder}{small_unit}" if remainder else text
    return f"{total}s"


def format_deadline(deadline: Deadline, now: datetime) -> str:
    """Format a deadline like `Wed 04 Mar 09:30 CET (in 5m): The freeze ends.`."""
    at, seconds_left = deadline.at, (deadline.at - now).total_seconds()
    relative = f"in {format_age(seconds_left)}" if seconds_left >= 0 else f"{format_age(-seconds_left)} ago"
    return f"{format_local(at)} ({relative}): {for_terminal(deadline.text)}"


ON: Final = "on"
MAYBE: Final = "maybe"


@dataclass(frozen=True, slots=True)
class PoweredOnMachine:
    """A machine that is not known to be off.

    Attributes:
        slot: The slot's name, or "" if no slot refers to the node any more.
        node: The name of the Kubernetes node, or "" for a standalone machine.
        power: `on`, or `maybe` if the power state is unconfirmed.
        reason: The evidence, as text for the user.
    """

    slot: str
    node: str
    power: str
    reason: str


def powered_on_machines(snapshot: PoolSnapshot) -> list[PoweredOnMachine]:
    """Return the machines that are or may be on, with the confirmed ones first.

    Users need this list before they remove a pool or the operator, because running machines stay on afterwards. It
    includes nodes that have the operator's label but no slot, so it also works after the CRDs are deleted.
    """
    machines = [*_powered_on_slots(snapshot), *_orphaned_nodes(snapshot)]
    return sorted(machines, key=lambda machine: (machine.power != ON, natural_key(machine.slot, machine.node)))


def powered_on_table(machines: list[PoweredOnMachine]) -> RenderableType:
    """Return the table for `status --on`, or a message if no machine is on."""
    if not machines:
        return Text("The cluster reports no machine that is or may be on.")
    table = plain_table("NAME", "NODE", "POWER")
    for machine in machines:
        table.add_row(*map(Text, (machine.slot or "-", machine.node or "-", machine.power, machine.reason)))
    return table


def _powered_on_slots(snapshot: PoolSnapshot) -> Iterator[PoweredOnMachine]:
    nodes = {node.name: node for node in snapshot.nodes}
    for machine in group_by_slot(snapshot):
        slot = machine.slot
        # A claim is `committed` while its machine may be on.
        committed = [claim for claim in machine.claims if claim.committed and claim.status.node_name]
        node_name = next((claim.status.node_name for claim in committed), None) or slot.spec.kubernetes_node_name
        node = nodes.get(node_name)
        if observe(slot, node).is_running:
            evidence = _describe_running_node(node) if node else "it responds to its probe"
            yield PoweredOnMachine(slot.name, node_name, ON, evidence)
            continue
        # The operator does not manage a slot that it does not support, so it cannot know that the machine is off.
        reason = slot.spec.unsupported_reason or _reason_may_be_on(machine, node)
        if reason:
            yield PoweredOnMachine(slot.name, node_name, MAYBE, reason)


def _reason_may_be_on(machine: MachineObjects, node: CoreNode | None) -> str:
    """Return why a machine without a kubelet heartbeat may still be on, or "" if nothing suggests that."""
    slot, boot = machine.slot, Boot.read(machine.slot)
    if boot.state is State.STARTING:
        return "it was powered on, and does not respond yet"
    if boot.is_reported_on:
        return "it does not respond, but its power device or its activity check shows that it is on"
    if boot.state is not State.OFF and boot.device is not DevicePower.OFF:
        return "it does not respond, and no shutdown has been confirmed"
    if node is None:
        is_probed = slot.status.probe is not None and slot.status.probe.state is not ProbeState.NOT_ALLOWED
        return "it has not been probed" if slot.spec.probe and not is_probed else ""
    keeps_node = slot.keeps_node(machine.group)
    last_claim = slot.status.last_claim
    if keeps_node and (last_claim is None or last_claim.reason is not Reason.MACHINE_GONE):
        # The slot keeps its Node object while the machine is off, so a missing heartbeat is expected. MACHINE_GONE is
        # the exception, because then the heartbeat stopped while the machine was in use.
        return ""
    return "its node has no heartbeat: the machine is off, hung or disconnected from the cluster"


def _describe_running_node(node: CoreNode | None) -> str:
    power = observed_power.power_from_node(node, powered_off=False)
    return (
        "its node is Ready"
        if power is observed_power.KnownPower.ON
        else f"its node cannot accept pods: {observed_power.describe_not_ready(node)}"
    )


def _orphaned_nodes(snapshot: PoolSnapshot) -> Iterator[PoweredOnMachine]:
    """Yield the nodes that have the operator's label but that no slot or claim refers to."""
    referenced = {slot.spec.kubernetes_node_name for slot in snapshot.slots}
    referenced |= {claim.status.node_name for claim in snapshot.claims}
    for node in snapshot.nodes:
        if names.LABEL_NODE not in node.metadata.labels or node.name in referenced:
            continue
        former_slot = node.metadata.labels[names.LABEL_NODE]
        if observed_power.kubelet_reports_status(node):
            power = ON
            evidence = _describe_running_node(node)
        else:
            power = MAYBE
            evidence = "its node has no heartbeat"
        reason = f"{evidence}, and its slot {former_slot} no longer exists or refers to another node"
        yield PoweredOnMachine(slot="", node=node.name, power=power, reason=reason)
