"""A ScheduledMachine without a slot: its machine is one of Cluster API, made for each window and removed after it.

The machine itself is switched by its provider or by nobody: at a window's end it leaves the cluster and may stay on.
Guarantee: nothing is written to an object that is not ours, and nothing of ours outlives the ScheduledMachine unless a
person says so; a node that outlives its Machine stays closed until the next window. Non-guarantee: a node in another
cluster than this one is neither drained nor tainted by us; Cluster API drains it, by the limit of its Machine.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import ANNOTATION_RETURN_NOW
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.phase import power
from homelab_autoscaler.reclaim.comeback import counted, given_back, held_by_hand, pause_told, spaced
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.schedule.backend.base import Outcome, Seen
from homelab_autoscaler.schedule.backend.capi_adopt import adopt
from homelab_autoscaler.schedule.backend.capi_create import Creation
from homelab_autoscaler.schedule.backend.capi_drain import NodeDrain
from homelab_autoscaler.schedule.backend.capi_find import POLL, Finder, Found
from homelab_autoscaler.schedule.backend.capi_kinds import Kinds
from homelab_autoscaler.schedule.backend.capi_node import unmarked_patch
from homelab_autoscaler.schedule.backend.capi_reclaim import MachineReclaim
from homelab_autoscaler.schedule.backend.capi_remove import Removal, abandoned
from homelab_autoscaler.schedule.backend.capi_report import machine_ready, refs_of
from homelab_autoscaler.schedule.backend.capi_serve import NodeService, no_node
from homelab_autoscaler.schedule.backend.node_taints import recorded
from homelab_autoscaler.schedule.backend.retries import Retries

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.lifecycle.drain import Drainer
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.reclaim.flip import Flip
    from homelab_autoscaler.reclaim.projection import Projection
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.schedule.backend.base import Ending

_SERVING_POLL: Final = timedelta(minutes=1)
"""Between two looks at a machine that serves: nothing else tells that its Machine was deleted."""


@dataclass(frozen=True, slots=True)
class CapiSeen(Seen):
    """See Seen; `found` is what the steps of the same pass work on."""

    found: Found = field(default_factory=Found)


class CapiBackend:
    """See `Backend`.

    Args:
        client: may write what `install.rights.CLUSTER_API_RIGHTS` says.
        node: the node of a name, from a cache that keeps its metadata and spec whole.
        drain_timeout: how long the pods of a ScheduledMachine may take to leave.
        of_slot: whether a slot holds the node for its owner, or sees to its agent and its requests.
        force_after: how long an ejected pod may outstay its end.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        marks: NodeMarks,
        drainer: Drainer,
        node: Callable[[str], CoreNode | None],
        drain_timeout: Callable[[ScheduledMachine], timedelta],
        flip: Flip,
        projection: Projection,
        protection: Protection,
        of_slot: Callable[[CoreNode], bool],
        force_after: timedelta,
    ) -> None:
        self._client = client
        self._marks = marks
        self.kinds = Kinds(client, clock)
        self._retries = Retries()
        self._finder = Finder(self.kinds, node)
        self._creation = Creation(client, self.kinds, self._retries, drain_timeout)
        self._removal = Removal(client, NodeDrain(marks, drainer))
        self._service = NodeService(marks)
        self._flip = flip
        self._of_slot = of_slot
        self._reclaim = MachineReclaim(
            client=client,
            marks=marks,
            drainer=drainer,
            removal=self._removal,
            flip=flip,
            projection=projection,
            protection=protection,
            of_slot=of_slot,
            force_after=force_after,
        )

    def look(self, machine: ScheduledMachine, now: datetime) -> CapiSeen:
        """See Backend."""
        try:
            found = self._finder.find(machine)
        except ApiError as error:
            if error.refused and abandoned(machine):
                return CapiSeen()
            raise
        body = found.machine
        return CapiSeen(
            child=bool(found.ours),
            going=_going(machine, found),
            serving=body is not None and not body.marked and bool(found.node_name),
            held=held_by_hand(machine),
            request=self._reclaim.asked(machine, found.node),
            asked_at=body.metadata.creation_timestamp if body is not None else None,
            refs=refs_of(machine, found),
            conditions=(machine_ready(machine, found, now),),
            found=found,
        )

    def create(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend. After a reclaim a machine returns later each time: the program that took it may still run."""
        if ANNOTATION_RETURN_NOW in machine.metadata.annotations:
            self._flip.over(machine)  # From here on it is a return by the command.
            return Outcome(done=False, again_at=now)
        until = spaced(machine)
        if until is not None and now < until:
            return Outcome(done=False, again_at=until, conditions=(pause_told(until),))
        if until is not None and machine.status.reclaim is not None:
            returning = counted(machine.status.reclaim, now)
            if returning is None:  # Counted: what says that a return is due may go.
                self._flip.over(machine)
            return Outcome(done=False, again_at=now, reclaim=returning)
        by_hand = given_back(machine)
        if by_hand is not None and by_hand.returned_at is None:  # Else it was we who took the mark off, just above.
            return Outcome(done=False, again_at=now, reclaim=by_hand)
        return self._creation.step(machine, _found(seen), seen.refs, now)

    def serve(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend. Parts that have no Machine yet get one: their creation was interrupted."""
        found = _found(seen)
        if found.machine is None:
            return self.create(machine, seen, now)
        adopt(self._client, machine, found)
        if found.node_name and found.left is not None:
            # The machine has come back under another name, and only one can be remembered.
            self._marks.attempt(found.left, unmarked_patch(found.left, machine))
        if found.node is None:
            return Outcome(again_at=now + (_SERVING_POLL if found.elsewhere else POLL), conditions=no_node(machine))
        self._reclaim.tend(machine, found.node)
        node, tainted = self._service.step(machine, found.node, of_slot=self._of_slot(found.node))
        taints = recorded(node)
        return Outcome(
            again_at=now + (_SERVING_POLL if power(node) is PowerState.ON else POLL),
            conditions=(tainted,) if tainted is not None else (),
            refs=replace(seen.refs, taints=taints) if taints != seen.refs.taints else None,
        )

    def reclaim(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend."""
        assert seen.request is not None
        return self._reclaim.step(machine, _found(seen), seen.request, now)

    def hold(self, machine: ScheduledMachine, seen: Seen, now: datetime, *, window: bool) -> Outcome:
        """See Backend. A machine that its owner has is none of the cluster any more: nothing is there to be held."""
        del machine, seen, now, window
        return Outcome()

    def end(self, machine: ScheduledMachine, seen: Seen, ending: Ending, now: datetime) -> Outcome:
        """See Backend."""
        self._retries.forget(machine)
        return self._removal.step(machine, _found(seen), ending, now)

    def forget(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """See Backend."""
        self._retries.forget(machine)
        found = _found(seen)
        for node in (found.node, found.left):
            if node is None:
                continue
            _, refusal = self._marks.attempt(node, unmarked_patch(node, machine))
            if refusal is not None and not abandoned(machine):
                text = f"the marks of this ScheduledMachine stay on node {node.name}: {refusal.message}"
                return Outcome(done=False, again_at=now + POLL, failed=text)
        return Outcome()


def _going(machine: ScheduledMachine, found: Found) -> bool:
    """Whether the machine is on its way out: its Machine is being deleted, or gone while something of it is left.

    Parts that never had a Machine are no remains but a beginning.
    """
    if found.machine is not None:
        return found.machine.marked
    had = machine.status.machine_ref is not None and bool(machine.status.machine_ref.uid)
    owned = any(part.marked or part.metadata.controller_owner() is not None for _, part in found.ours)
    return bool(found.ours) and (had or owned)


def _found(seen: Seen) -> Found:
    assert isinstance(seen, CapiSeen), "each step works on what this backend saw"
    return seen.found
