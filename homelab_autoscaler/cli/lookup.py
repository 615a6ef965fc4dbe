"""API lookups that several commands share.

They resolve the SLOT argument, read a slot's schedules, and detect slots that the operator has never reconciled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.connection import find_slot
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.lifecycle.snapshot_readers import slot_of_scheduled_machine
from homelab_autoscaler.runtime import ApiError, KindNotServedError, NotFoundError
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule, SlotSchedules
from homelab_autoscaler.views.snapshot import is_unreconciled

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.runtime import Client

MACHINE_ARGUMENT_HELP: Final = "Name of the slot, or sm/NAME for the machine of a ScheduledMachine."
_SCHEDULED_MACHINE_ALIASES: Final = frozenset({"sm", "scheduledmachine", "scheduledmachines"})


def find_slot_or_scheduled_machine(client: Client, name: str, namespace: str) -> Node | ScheduledMachine:
    """Resolve `NAME` or `sm/NAME` to a slot, or to a ScheduledMachine that has no slot (Cluster API).

    `NAME` names a slot. `sm/NAME` names a ScheduledMachine, and resolves to its slot if it has one.

    Raises:
        CommandError: The name is malformed, or the object does not exist.
    """
    kind, slash, machine_name = name.partition("/")
    if not slash:
        return find_slot(client, name, namespace)
    if kind.lower() not in _SCHEDULED_MACHINE_ALIASES:
        raise CommandError(f'"{name}" is neither the name of a slot nor sm/NAME')
    try:
        machine = client.get(ScheduledMachine, machine_name, namespace)
    except NotFoundError:
        raise CommandError(f'no scheduledmachine "{machine_name}" in namespace {namespace}') from None
    slot_ref = machine.spec.slot_ref
    return machine if slot_ref is None else find_slot(client, slot_ref.name, namespace)


def list_slot_schedules(client: Client, slot: Node) -> list[ScheduledMachine]:
    """Return the ScheduledMachines that refer to a slot, or an empty list if their CRD is not installed.

    Raises:
        ApiError: The request failed.
    """
    try:
        machines = client.list(ScheduledMachine, slot.namespace).items
    except KindNotServedError:
        return []
    slot_key = f"{slot.namespace}/{slot.name}"  # The index function below returns zero or one such keys.
    return [machine for machine in machines if slot_key in slot_of_scheduled_machine(machine)]


def find_closed_schedule(client: Client, slot: Node, now: datetime) -> ClosedSchedule | None:
    """Return why the slot's schedule forbids a claim now, or None if it allows one.

    Raises:
        ApiError: The request failed.
    """
    return SlotSchedules(ScheduleStateCache()).find_closed(list_slot_schedules(client, slot), now)


def unreconciled_slots_warning(client: Client, slots: Iterable[Node], namespace: str) -> str:
    """Return a warning about slots that the operator has never reconciled, or "" if there are none.

    Without the warning, the user would wait for a machine that nothing controls. It includes a hint about the
    namespaces that the operator watches. These are inferred from the slots that the operator has reconciled, which
    requires permission to list slots in all namespaces.
    """
    unreconciled = [slot for slot in slots if is_unreconciled(slot)]
    if not unreconciled:
        return ""
    try:
        watched_namespaces = sorted({slot.namespace for slot in client.list(Node).items if not is_unreconciled(slot)})
    except ApiError:
        watched_namespaces = None
    # In the hints, "one" and "none" refer to a manager.
    if watched_namespaces is None:
        hint = "Which namespaces one serves cannot be read as this user"
    elif namespace in watched_namespaces:
        hint = "One serves this namespace and has looked at others: is it running?"
    elif watched_namespaces:
        hint = f"Namespaces with slots that one has looked at: {', '.join(watched_namespaces)}"
    else:
        hint = "None has looked at any slot of this cluster: is one running?"
    return (
        f"no manager has ever looked at {', '.join(slot.name for slot in unreconciled)} in namespace {namespace}: "
        f"nothing will be switched on or off. {hint}. A manager serves the namespace of its flag "
        "--namespace, or all with --all-namespaces"
    )
