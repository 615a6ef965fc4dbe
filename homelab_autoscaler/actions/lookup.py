"""API lookups that several actions and commands share.

They read a slot's pool and schedules, and detect slots that the operator has never reconciled.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.lifecycle.observation.snapshot_readers import slot_of_scheduled_machine
from homelab_autoscaler.runtime import ApiError, KindNotServedError, get_or_none
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule, SlotSchedules
from homelab_autoscaler.slot.leftovers import MIGRATE_HINT
from homelab_autoscaler.views.snapshot import is_unreconciled

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.runtime import Client


def find_pool(client: Client, slot: Node) -> Group | None:
    """Return the slot's Group, or None if it has none or the Group does not exist."""
    return get_or_none(client, Group, slot.group, slot.namespace)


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
    return SlotSchedules(ScheduleStateCache()).find_closed(slot, list_slot_schedules(client, slot), now)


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
    if namespace == names.DEFAULT_NAMESPACE:
        hint = MIGRATE_HINT
    elif watched_namespaces and namespace not in watched_namespaces:
        hint = (
            f"The operator manages machines in: {', '.join(watched_namespaces)}. Move the pool there, or set the Helm "
            "value `pools.namespace` or `allNamespaces.enabled`."
        )
    else:
        hint = "Run `homelab-autoscaler doctor` to check that the operator is running and watches this namespace."
    return (
        f"the operator has not reconciled {', '.join(slot.name for slot in unreconciled)} in namespace {namespace}, so "
        f"nothing will be powered on or off. {hint}"
    )
