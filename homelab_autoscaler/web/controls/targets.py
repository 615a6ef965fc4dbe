"""The target of an action: a machine, a schedule or a pool, together with the state that its buttons depend on."""

import hashlib
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, ClassVar, Final, Self

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.actions.reclaims import find_reclaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL, POWER_TEST
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.schedule.evaluation import ScheduleState, ScheduleStateCache, evaluate_schedule
from homelab_autoscaler.schedule.window import is_window_open
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.views.machine import MachineObjects, find_machine
from homelab_autoscaler.web.visibility import not_found

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_REVISION_LENGTH: Final = 16


def digest(*state: object) -> str:
    """Return a short text that changes whenever the representation of `state` does."""
    return hashlib.sha256(repr(state).encode()).hexdigest()[:_REVISION_LENGTH]


def _pool_zone(group: Group | None) -> str:
    return (group.spec.energy.time_zone if group and group.spec.energy else None) or "UTC"


@dataclass(frozen=True, slots=True)
class ScheduleTarget:
    """A ScheduledMachine. Without a slot, it also stands for its Cluster API machine."""

    collection: ClassVar[str] = "schedules"
    noun: ClassVar[str] = "schedule"

    obj: ScheduledMachine
    state: ScheduleState
    machine: MachineObjects | None
    at: datetime

    @classmethod
    def find(cls, snapshot: PoolSnapshot, namespace: str, name: str, states: ScheduleStateCache) -> Self | None:
        """Return the named schedule, or None."""
        schedule = next((one for one in snapshot.schedules if (one.namespace, one.name) == (namespace, name)), None)
        if schedule is None:
            return None
        machine = find_machine(snapshot, namespace, schedule.spec.slot_ref.name) if schedule.spec.slot_ref else None
        return cls(schedule, states.get(schedule, snapshot.at), machine, snapshot.at)

    def read_again(self, client: Client) -> Self:
        """Return the target as the API server has it now."""
        # The operator's RBAC role has the verb `list` for ScheduledMachines, but not `get`.
        selector = f"metadata.name={self.obj.name}"
        schedule = next(iter(client.list(ScheduledMachine, self.obj.namespace, field_selector=selector).items), None)
        if schedule is None:
            raise not_found(self.noun, self.obj.namespace, self.obj.name)
        return replace(self, obj=schedule, state=evaluate_schedule(schedule, self.at))

    @property
    def slot(self) -> Node | None:
        """The slot, or None for a Cluster API machine."""
        return self.machine.slot if self.machine else None

    @property
    def revision(self) -> str:
        """Changes whenever an action on the target would have a different effect."""
        schedule, node = self.obj, self.obj.status.node_ref
        override = schedule.metadata.annotations.get(ANNOTATION_OVERRIDE)
        reclaim = (is_capi_reclaimed(schedule), schedule.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED))
        window = (self.state.in_window, self.state.change, self.is_open_only_by_override)
        return digest(schedule.uid, override, window, schedule.spec.slot_ref, node and node.uid, reclaim)

    @property
    def is_open_only_by_override(self) -> bool:
        """Whether removing the override closes the window, which drains the machine."""
        state = self.state
        return state.is_open and state.calendar is not None and not is_window_open(state.calendar, self.at, None)

    @property
    def zone(self) -> str:
        """The time zone to use if the user's is unknown."""
        return str(self.state.calendar.zone) if self.state.calendar else "UTC"


@dataclass(frozen=True, slots=True)
class MachineTarget:
    """A slot and its machine."""

    collection: ClassVar[str] = "machines"
    noun: ClassVar[str] = "machine"

    objects: MachineObjects
    schedule: ScheduleTarget | None

    @classmethod
    def of(cls, objects: MachineObjects, states: ScheduleStateCache) -> Self:
        """Return the target for a slot's objects."""
        schedule, at = effective_schedule(objects.schedules), objects.at
        return cls(objects, ScheduleTarget(schedule, states.get(schedule, at), objects, at) if schedule else None)

    @classmethod
    def find(cls, snapshot: PoolSnapshot, namespace: str, name: str, states: ScheduleStateCache) -> Self | None:
        """Return the named machine, or None."""
        objects = find_machine(snapshot, namespace, name)
        return cls.of(objects, states) if objects else None

    def read_again(self, client: Client) -> Self:
        """Return the target with its slot, claims and reclaim as the API server has them now."""
        cached = self.objects
        slot = client.get(Node, self.obj.name, self.obj.namespace)
        claims = list_claims_for_slots(client, slot.namespace, {slot.name}) if cached.has_read(NodeClaim) else ()
        reclaim = find_reclaim(client, slot) if cached.has_read(NodeReclaim) else None
        return replace(self, objects=replace(cached, slot=slot, claims=claims, reclaim=reclaim))

    @property
    def obj(self) -> Node:
        """The slot."""
        return self.objects.slot

    @property
    def at(self) -> datetime:
        """The time at which the target was read."""
        return self.objects.at

    @property
    def claim(self) -> NodeClaim | None:
        """The active claim, or None."""
        return next((claim for claim in self.objects.claims if claim.wants_machine), None)

    @property
    def stored(self) -> StoredRequests:
        """The slot's stored requests that have not ended."""
        return StoredRequests.read(self.obj).without_ended(self.at)

    @property
    def would_auto_drain(self) -> bool:
        """Whether the mode auto would end the last request of a node."""
        stored, ended = self.stored, {MANUAL.call, ADOPTION.call, POWER_TEST.call}
        is_last = all(request.overruled_by or request.source in ended for request in self.obj.status.requests)
        return (
            bool(stored.on or stored.adopted or stored.untested) and is_last and not (stored.off or self.obj.spec.probe)
        )

    @property
    def revision(self) -> str:
        """Changes whenever an action on the target would have a different effect."""
        claim, reclaim, stored = self.claim, self.objects.reclaim, self.stored
        return digest(
            self.obj.uid,
            claim and claim.uid,
            # The entries of `run` change all the time.
            (stored.on, stored.off, stored.wake, stored.adopted, stored.untested),
            self.would_auto_drain,
            reclaim and (reclaim.uid, reclaim.deleting),
        )

    @property
    def zone(self) -> str:
        """The time zone to use if the user's is unknown."""
        return _pool_zone(self.objects.group)


@dataclass(frozen=True, slots=True)
class PoolTarget:
    """A Group."""

    collection: ClassVar[str] = "pools"
    noun: ClassVar[str] = "pool"

    obj: Group
    at: datetime

    @classmethod
    def find(cls, snapshot: PoolSnapshot, namespace: str, name: str, _: ScheduleStateCache) -> Self | None:
        """Return the named pool, or None."""
        group = next((one for one in snapshot.groups if (one.namespace, one.name) == (namespace, name)), None)
        return cls(group, snapshot.at) if group else None

    def read_again(self, client: Client) -> Self:
        """Return the target as the API server has it now."""
        return replace(self, obj=client.get(Group, self.obj.name, self.obj.namespace))

    @property
    def is_frozen(self) -> bool:
        """Whether a user has frozen the pool."""
        freeze = Freeze.read(self.obj)
        return freeze is not None and freeze.is_active(self.at)

    @property
    def revision(self) -> str:
        """Changes whenever an action on the target would have a different effect."""
        return digest(self.obj.uid, self.obj.metadata.annotations.get(Freeze.annotation))

    @property
    def zone(self) -> str:
        """The time zone to use if the user's is unknown."""
        return _pool_zone(self.obj)


type Target = MachineTarget | ScheduleTarget | PoolTarget


def slot_of(target: Target) -> Node | None:
    """Return the slot that an action on the target affects, or None for a pool or a Cluster API machine."""
    if isinstance(target, ScheduleTarget):
        return target.slot
    return target.obj if isinstance(target, MachineTarget) else None
