"""What `explain` says of a machine of Cluster API; from its ScheduledMachine alone, so no more rights are needed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import readable
from homelab_api.fivespot.v1alpha1 import MachineCondition
from homelab_api.meta import format_time
from homelab_api.polarity import Severity
from homelab_autoscaler.facts.report import Line
from homelab_autoscaler.reclaim.comeback import with_owner

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.fivespot.v1alpha1 import ScheduledMachine


def explained_machine(machine: ScheduledMachine) -> list[Line]:
    """Why the machine is in or out, since when, and what changes that."""
    return [Line(title, readable(text)) for title, text in _lines(machine)]


def _lines(machine: ScheduledMachine) -> Iterator[tuple[str, str]]:
    status, taken = machine.status, machine.status.reclaim
    node = f"node {status.node_ref.name}" if status.node_ref else "no node"
    yield "machine", f"{machine.name} of Cluster API, in cluster {machine.spec.cluster_name}, {node}"
    if status.phase is None:
        yield "reports", "nothing: no manager has ever looked at it"
        yield "you can", "see that a manager runs, with the component cluster-api"
        return
    if status.observed_generation != machine.metadata.generation:
        yield "behind", "no manager has looked at it since its spec changed"
    if taken is not None and with_owner(machine):
        since = f"since {format_time(taken.handled_at)}" if taken.handled_at else "it is being cleared"
        yield "held", f"{'by hand' if taken.by_hand else 'yes'}, {since}: {taken.reason}"
    yield "reports", f"{status.phase}: {status.message}"
    for entry in status.conditions:
        if entry.type == MachineCondition.SCHEDULED:
            yield "hours", entry.message
        elif MachineCondition.severity(entry) is not Severity.NORMAL:
            yield "condition", f"{entry.type}: {entry.message or entry.reason}"
    yield "you can", _exit(machine)


def _exit(machine: ScheduledMachine) -> str:
    if machine.marked:
        return "wait: it goes when its Machine and the parts of that are gone"
    if machine.spec.kill_switch:
        return "set spec.killSwitch to false"
    if with_owner(machine):
        return f"homelab-autoscaler return sm/{machine.name}, when the owner is done with the machine"
    if not machine.spec.schedule.enabled:
        return "set spec.schedule.enabled to true"
    return f"homelab-autoscaler schedule {machine.name}, with --extend or --skip to change its hours for once"
