"""The readiness gate: the only way to `ready`.

After the startup Job (or for a machine that was on already) the gate waits for the node to register, recognises it,
and holds the claim until the node can take the pool's work. Each call is one re-entrant step: every instant that it
measures from stands on an object, so a new process goes on where the old one stopped. A pool that gives its machines
more time than the boot budget gives it to these two waits as well: else a slow machine would be switched off, again and
again, long before the deadline that its claim and the autoscaler go by.
Source: state management, "Ready means the machine can take the pool's work"; model section 6 (Ready, Gate timeout).
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.core import CoreNode
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import Call, ClaimPhase, NodeClaim, Reason
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.claim.deadlines import in_boot_window
from homelab_autoscaler.claim.names import placeholder_id
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.lock import LockKind
from homelab_autoscaler.lifecycle.machine import Event, NodeMachine
from homelab_autoscaler.lifecycle.node_marks import foreign_namespace, identity_patch, ready_patch, undrain_patch
from homelab_autoscaler.lifecycle.which_machine import to_remember
from homelab_autoscaler.phase import MachineState, unusable
from homelab_autoscaler.runtime import NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.pulse import KubeletPulse
    from homelab_autoscaler.lifecycle.report import Reporter
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.which_machine import Machines
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_MARKED_AFTER: Final = 1.5
"""Times the silence of a Lease: by then the node lifecycle controller has marked a silent node Unknown (40 to 55 s).

So long a machine waits, too, that looks like another slot's whose own node looks Ready: a kubelet that was started
again under this slot's name, or the first of two clones that the operator sees side by side.
"""


@dataclass(frozen=True, slots=True)
class GateStart:
    """From when the gate measures.

    Attributes:
        at: end of the startup Job, or the commitment of a machine that was on already.
        asked_at: when the machine was asked to start: the startup Job's own start. None: a node that does not
            register fails nothing here, the deadline decides. So it is for a startup Job that is missing, which is no
            verdict, and for a machine that was on already.
        said: what the power driver said last; "" for a script. Asked when the machine did not come.
    """

    at: datetime
    asked_at: datetime | None = None
    said: Callable[[], str] = str


def _no_schedule(_slot: Node) -> bool:
    return False


class ReadinessGate:
    """Takes a booted machine to `ready`, or fails its claim.

    Args:
        scheduled: whether a schedule wants a slot's machine now, whoever claimed it; none does unless this says so.
    """

    def __init__(
        self,
        *,
        client: Client,
        claims: ClaimRecorder,
        locks: Locks,
        marks: NodeMarks,
        machines: Machines,
        pulse: KubeletPulse,
        reporter: Reporter,
        recorder: EventRecorder,
        settings: Settings,
        scheduled: Callable[[Node], bool] = _no_schedule,
    ) -> None:
        self._client = client
        self._claims = claims
        self._locks = locks
        self._marks = marks
        self._machines = machines
        self._pulse = pulse
        self._reporter = reporter
        self._events = recorder
        self._settings = settings
        self._scheduled = scheduled

    def step(self, scope: SlotScope, claim: NodeClaim, group: Group, start: GateStart) -> datetime | None:
        """One step.

        Returns:
            When to look again at the latest; None when the gate has answered.

        Raises:
            ConflictError: the node or the claim changed under a write; the next step decides anew.
        """
        self._locks.renew(scope.slot, LockKind.SCALE_UP)
        start = _counted(scope, start)
        node = scope.node
        slow = self._settings.surplus(group.spec.max_node_provision_time)
        if node is None:
            return self._await_registration(scope, claim, start, slow)
        registered = max(start.at, node.metadata.creation_timestamp or start.at)
        waits = timedelta(seconds=self._settings.gate_timeout + slow)
        until = registered + waits
        refused = ""
        wrong = scope.foreign or scope.which.wrong
        if not node.marked and not wrong:
            patch = identity_patch(node, scope.slot, group, placeholder_id(claim))
            _, refused = self._mark(node, patch, patient=scope.now < until)
        lifted = scope.slot.spec.taints_to_remove
        taints = group.spec.node_readiness_taints
        why = refused or wrong or unusable(node, taints, ignore_own_cordon=True, lifted=lifted)
        sure_at = registered + timedelta(seconds=self._settings.lease_silence * _MARKED_AFTER)
        if not why and scope.which.doubt and scope.now < sure_at:
            return sure_at
        again: datetime | None = until
        if not why:
            again, why = self._open(scope, claim, group, patient=scope.now < until)
        if not why:
            return again
        if scope.now < until:
            return min(until, scope.now + timedelta(seconds=self._settings.finalizer_poll)) if refused else again
        self._time_out(scope, claim, f"{why}, {format_duration(waits)} after it registered")
        return None

    def _mark(self, node: CoreNode, patch: JsonObject, *, patient: bool) -> tuple[CoreNode, str]:
        """Write the node; why it could not be written, "" if it was.

        A failure that passes ends the step while there is time: the next one tries again. Past it, nothing that the
        server says keeps the gate from its verdict.
        """
        present, error = self._marks.attempt(node, patch)
        if error is None:
            return present, ""
        if patient and not error.refused:
            raise error
        return present, f"node {node.name} could not be marked as this machine's: {error.message}"

    def _await_registration(self, scope: SlotScope, claim: NodeClaim, start: GateStart, slow: float) -> datetime | None:
        """A machine has so long to register after it was asked to start, `slow` seconds more in a patient pool.

        The time of a startup Job is in it, however early the Job ended: scripts differ in whether they wait for the
        machine, and one that only sends a packet must not leave it less time than one that watches it come up.
        """
        if start.asked_at is None:
            return scope.now + timedelta(seconds=self._settings.monitor_poll)
        job = self._settings.job_timeout_of(scope.slot.spec.startup_timeout)
        waits = timedelta(seconds=job + self._settings.registration_wait + slow)
        until = start.asked_at + waits
        if scope.now < until:
            return until
        text = f"node {scope.node_name} did not register within {format_duration(waits)}"
        self._time_out(scope, claim, f"{text}{_hints(scope.slot, start.said())}")
        return None

    def _open(self, scope: SlotScope, claim: NodeClaim, group: Group, *, patient: bool) -> tuple[datetime | None, str]:
        """The cached node looks usable: read it again, make it capacity, ask once more, move the claim.

        Returns:
            When to look again, None when the gate is open; and what was refused, which keeps it shut.
        """
        soon = scope.now + timedelta(seconds=self._settings.uncordon_retry_max)
        try:
            node = self._client.get(CoreNode, scope.node_name)
            present = self._client.get(NodeClaim, claim.name, claim.namespace)
        except NotFoundError:
            return self._shown_by(scope), ""
        if present.uid != claim.uid or not in_boot_window(present):
            # Withdrawn, ended or ready by now: nothing is left to open, or to report twice.
            return self._shown_by(scope), ""
        taints, lifted = group.spec.node_readiness_taints, scope.slot.spec.taints_to_remove
        wrong = foreign_namespace(node, scope.slot) or self._machines.judge(scope.slot, node).wrong
        if wrong or unusable(node, taints, ignore_own_cordon=True, lifted=lifted) is not None:
            return soon, ""
        if not self._lives(node, present, scope.now):
            return soon, ""
        patch = ready_patch(node, scope.slot, group, present, scheduled=self._scheduled(scope.slot))
        node, refused = self._mark(node, patch, patient=patient)
        if refused or unusable(node, taints) is not None:
            return soon, refused
        moved = present

        def work() -> None:
            nonlocal moved
            reason = Reason.MACHINE_READY if present.status.job_name else Reason.MACHINE_ADOPTED
            moved = self._claims.move(present, ClaimPhase.READY, reason, nodeName=node.name)

        NodeMachine(MachineState.STARTINGUP).fire(Event.JOB_COMPLETED, work)
        log.info("machine ready", slot=scope.slot.name, claim=claim.name, node=node.name)
        slot = self._locks.release(scope.slot, _record(scope.slot, node))
        others = tuple(entry for entry in scope.claims if entry.uid != moved.uid)
        self._reporter.live(replace(scope, slot=slot, node=node, claims=(*others, moved)))
        return None, ""

    def _shown_by(self, scope: SlotScope) -> datetime:
        """When to look whether the cache shows what the API server says: its event comes first, unless it is behind."""
        return scope.now + timedelta(seconds=self._settings.drain_pass)

    def _lives(self, node: CoreNode, claim: NodeClaim, now: datetime) -> bool:
        """Whether the node's Ready was not merely left behind by a machine that has gone off, or to sleep, since.

        A boot of ours began while the node was not Ready, as the second read found: what it says now came after. A
        machine that was on already has to be heard: a Lease that moves between two reads, or a node that is Ready still
        when the cluster would have marked a silent one. One that is adopted was never ours to put to sleep.
        """
        if claim.status.power_requested_at is not None or claim.spec.call is Call.ADOPT:
            return True
        committed = claim.status.started_at or now
        marked_by = committed + timedelta(seconds=_MARKED_AFTER * self._settings.lease_silence)
        return self._pulse.heard_lately(node) or now >= marked_by

    def _time_out(self, scope: SlotScope, claim: NodeClaim, message: str) -> None:
        """Give up on this boot: our cordon must not outlive it, the claim fails, the law switches the machine off."""
        if scope.node is not None and not scope.foreign:
            _, error = self._marks.attempt(scope.node, undrain_patch(scope.node))
            if error is not None:
                text = f"node {scope.node.name} stays cordoned: {error.message}"
                self._events.event(scope.slot, "Warning", events.UNCORDON_REFUSED, text)

        def work() -> None:
            self._claims.fail(claim, Reason.READINESS_GATE_TIMEOUT, message)

        NodeMachine(MachineState.STARTINGUP).fire(Event.JOB_TIMEOUT, work)
        self._events.event(scope.slot, "Warning", events.READINESS_GATE_TIMEOUT, f"claim {claim.name}: {message}")
        self._locks.release(scope.slot)


def _counted(scope: SlotScope, start: GateStart) -> GateStart:
    """What the gate measures from, without the time in which nothing of the pool is switched."""
    asked_at = scope.runs_from(start.asked_at) if start.asked_at is not None else None
    return replace(start, at=scope.runs_from(start.at), asked_at=asked_at)


def _hints(slot: Node, said: str) -> str:
    """What may be behind a machine that does not come, by what its driver and its slot say; "" for a script."""
    hints = f"; its power driver said: {said}" if said else ""
    if "already" in said:
        hints += ": it may hang"
    if slot.spec.power is not None and slot.spec.power.sleep is Sleep.RESTART:
        hints += "; it sleeps instead of going off: does it restart its kubelet when it wakes?"
    return hints


def _record(slot: Node, node: CoreNode) -> dict[str, str | None]:
    """What the slot keeps of the machine that has become ready, for the write of the unlock; {} if it has it."""
    known = slot.metadata.annotations
    return {key: value for key, value in to_remember(slot, node).items() if value != known.get(key)}
