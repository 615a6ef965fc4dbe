"""A machine of Cluster API back in its owner's hands.

What was asked is on the ScheduledMachine before anything is done: the node goes in the course of this, and the request
on it. Pods first, then the schedule is switched off, then the Machine goes, without a drain of Cluster API's own.
A node that outlives its Machine stays closed until the machine serves again: its kubelet may still take pods.
Source: finos/5-spot, emergency reclaim, "Sequence of operations".
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_autoscaler.claim.owner_request import OwnerRequest, request_of
from homelab_autoscaler.lifecycle.node_marks import reclaim_patch
from homelab_autoscaler.reclaim.comeback import begun, with_flip
from homelab_autoscaler.reclaim.on_node import clear_request, date_request
from homelab_autoscaler.schedule.backend.base import End, Ending, Outcome
from homelab_autoscaler.schedule.backend.capi_node import marked_patch

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.lifecycle.drain import Drainer
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.reclaim.flip import Flip
    from homelab_autoscaler.reclaim.projection import Projection
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.backend.capi_find import Found
    from homelab_autoscaler.schedule.backend.capi_remove import Removal


def _asked_of(machine: ScheduledMachine, node: CoreNode | None) -> OwnerRequest | None:
    """The request that is still to be carried out: one that was begun, whatever became of its node, or a new one."""
    taken = machine.status.reclaim
    if taken is not None and taken.handled_at is None:
        return OwnerRequest(taken.node_name, taken.node_uid, taken.requested_at, taken.reason)
    asked = request_of(node)
    return None if asked is None or _is_handled(machine, asked) else asked


def _is_handled(machine: ScheduledMachine, asked: OwnerRequest) -> bool:
    taken = machine.status.reclaim
    return taken is not None and (taken.node_uid, taken.requested_at) == (asked.node_uid, asked.requested_at)


class MachineReclaim:
    """Gives machines back, one step at a time."""

    def __init__(
        self,
        *,
        client: Client,
        marks: NodeMarks,
        drainer: Drainer,
        removal: Removal,
        flip: Flip,
        projection: Projection,
        protection: Protection,
        of_slot: Callable[[CoreNode], bool],
        force_after: timedelta,
    ) -> None:
        self._client = client
        self._marks = marks
        self._drainer = drainer
        self._removal = removal
        self._flip = flip
        self._projection = projection
        self._protection = protection
        self._of_slot = of_slot
        self._force_after = force_after

    def asked(self, machine: ScheduledMachine, node: CoreNode | None) -> OwnerRequest | None:
        """What is to be carried out here: nothing new that a slot follows, or that is refused."""
        ours = node is not None and not self._of_slot(node) and not self._protection.of(node)
        return _asked_of(machine, node if ours else None)

    def step(self, machine: ScheduledMachine, found: Found, asked: OwnerRequest, now: datetime) -> Outcome:
        """Send what is still to be sent; `done` when the machine is its owner's."""
        node = next((one for one in (found.node, found.left) if one is not None and one.uid == asked.node_uid), None)
        if not asked.dated and node is not None:
            date_request(self._client, node, now)
            return Outcome(done=False, again_at=now)
        if not _is_handled(machine, asked):
            return Outcome(done=False, again_at=now, reclaim=begun(machine, asked, now))
        if node is not None:
            self._projection.bring(node, ())
            patch = marked_patch(node, machine, reclaim_patch(node, "NoSchedule"))
            node, _ = self._marks.attempt(node, patch)
            self._drainer.eject(node, self._protection.goes_last, self._force_after)
            if found.node is not None and found.node.uid == node.uid:
                found = replace(found, node=node)  # The removal is to see that it is closed.
        assert machine.status.reclaim is not None
        taken = with_flip(machine, machine.status.reclaim)
        if taken.disabled_generation is None:  # Else a missing mark says that a person gave the machine back meanwhile.
            self._flip.off(machine, asked.identity, asked.reason)
        ended = self._removal.step(machine, found, Ending(End.KILL_SWITCH, now, timedelta()), now)
        if node is not None and node.name == self._protection.own_node:
            # All is sent that the owner waits for; the next leader sees to the rest.
            self._drainer.eject(node, lambda _: False, self._force_after)
        if not ended.done:
            return replace(ended, failed="", reclaim=taken)
        if node is not None:
            clear_request(self._client, node)
        return Outcome(reclaim=taken.model_copy(update={"handled_at": now}))

    def tend(self, machine: ScheduledMachine, node: CoreNode) -> None:
        """Take a request that was carried out off a machine that serves."""
        asked = request_of(node)
        if asked is not None and _is_handled(machine, asked):
            clear_request(self._client, node)
