"""Builds the input of the guards outside the operator, with only the permissions of the shipped user roles."""

from contextlib import suppress
from dataclasses import fields, replace
from functools import cached_property
from typing import TYPE_CHECKING, override

from homelab_api.core import CoreNode, Job
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, PowerState
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
from homelab_autoscaler.phase.observation import Liveness, Observation
from homelab_autoscaler.runtime import ForbiddenError, get_or_none
from homelab_autoscaler.slot.depends_on import HostRecord, find_dependents
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import PoolSnapshot, list_if_served

if TYPE_CHECKING:
    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.machine import MachineObjects


class _SnapshotWithoutNode(SlotSnapshot):
    """For a user who may not read Kubernetes nodes."""

    @cached_property
    @override
    def observation(self) -> Observation:
        """What the operator has last observed."""
        is_on = self.slot.status.power_state is PowerState.ON
        problem = None if is_on else "its node is not Ready"
        return Observation(
            liveness=Liveness.UP if is_on else Liveness.DOWN,
            is_running=is_on,
            power=PowerState.ON if is_on else PowerState.OFF,
            unusable_reason=problem,
            gate_blocker=problem,
            since=None,
        )


def linked_snapshot(machine: MachineObjects, settings: Settings) -> SlotSnapshot:
    """Return the machine's snapshot, from which those of its hosts and dependents can be read."""

    def read_related(name: str) -> SlotSnapshot | None:
        other = find_machine(machine.source, machine.slot.namespace, name)
        return linked_snapshot(other, settings) if other else None

    dependents = find_dependents(machine.slot, machine.source.slots)
    snapshot = replace(machine.slot_snapshot(settings), dependent_names=dependents, read_related=read_related)
    if machine.is_observable:
        return snapshot
    return _SnapshotWithoutNode(**{field.name: getattr(snapshot, field.name) for field in fields(snapshot)})


def read_machine(client: Client, clock: Clock, slot: Node) -> MachineObjects:
    """Read the objects of one slot, except its Jobs. Other slots are read only if it has a dependency.

    Raises:
        ApiError: A request failed.
    """
    namespace, slots = slot.namespace, [slot]
    if slot.spec.depends_on or HostRecord.annotation in slot.metadata.annotations:
        slots += [other for other in client.list(Node, namespace).items if other.name != slot.name]
    unread: set[type[KubeObject]] = {Job}

    def get_all[T: KubeObject](kind: type[T], names: set[str], scope: str | None) -> tuple[T, ...]:
        with suppress(ForbiddenError):
            return tuple(filter(None, (get_or_none(client, kind, name, scope) for name in names if name)))
        unread.add(kind)
        return ()

    names = {entry.name for entry in slots}
    pools = (get_or_none(client, Group, name, namespace) for name in {entry.group for entry in slots} if name)
    snapshot = PoolSnapshot(
        groups=tuple(group for group in pools if group and not group.deleting),
        slots=tuple(slots),
        claims=tuple(list_claims_for_slots(client, namespace, names)),
        nodes=get_all(CoreNode, {entry.spec.kubernetes_node_name for entry in slots}, None),
        schedules=list_if_served(client, ScheduledMachine, namespace),
        reclaims=get_all(NodeReclaim, names, namespace),
        at=clock.now(),
        unread=frozenset(unread),
    )
    machine = find_machine(snapshot, namespace, slot.name)
    assert machine is not None
    return machine
