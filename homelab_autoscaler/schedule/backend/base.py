"""What the controller asks of a backend. Every call is one small step that can be repeated; none waits.

A backend reads and writes its own objects and never the ScheduledMachine: what has to be kept there it returns.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from datetime import datetime, timedelta

    from homelab_api.fivespot.v1alpha1 import (
        ClaimRef,
        MachineReason,
        NodeTaint,
        ObjectRef,
        ReclaimStatus,
        ScheduledMachine,
    )
    from homelab_api.meta import Condition
    from homelab_autoscaler.claim.owner_request import OwnerRequest


class End(StrEnum):
    """Why a machine has to leave."""

    WINDOW = "window"
    """Its window closed, or its schedule was switched off."""
    KILL_SWITCH = "kill-switch"
    """At once: no drain."""
    DELETION = "deletion"
    """The ScheduledMachine is being deleted."""


@dataclass(frozen=True, slots=True)
class Ending:
    """How a machine has to leave.

    Attributes:
        why: the cause.
        drain_since: when its drain may begin; the same instant in every pass, whoever makes it.
        drain_timeout: how long its pods may take from then on; zero for no drain.
    """

    why: End
    drain_since: datetime
    drain_timeout: timedelta


@dataclass(frozen=True, slots=True)
class Refs:
    """What is recorded of the machine on its ScheduledMachine; None or empty where there is nothing.

    What may have to be removed is recorded before it is made, so that a change of the spec loses nothing.
    """

    node: ObjectRef | None = None
    provider_id: str = ""
    machine: ObjectRef | None = None
    bootstrap: ObjectRef | None = None
    infrastructure: ObjectRef | None = None
    claim: ClaimRef | None = None
    taints: tuple[NodeTaint, ...] = ()


@dataclass(frozen=True, slots=True)
class Seen:
    """What a backend finds of a machine.

    Attributes:
        child: something of the machine is there.
        going: it is on its way out.
        serving: it has a node that may run pods, so that an end gives them time. Else it leaves without grace.
        held: its owner has it.
        returning: its owner has just given it back.
        asked_at: when the schedule asked for the machine that is there; None if it did not.
        request: what the machine's owner asks for and has not got yet. Of a slot the NodeReclaim tells (`held`).
        dismissed_at: when somebody ended the machine's claim on purpose, and not its schedule; None if nobody did.
        refs: as `Refs` says, for the status.
        conditions: what is to be said of the machine, whatever is done; first of all `MachineReady`.
    """

    child: bool = False
    going: bool = False
    serving: bool = False
    held: bool = False
    returning: bool = False
    asked_at: datetime | None = None
    request: OwnerRequest | None = None
    dismissed_at: datetime | None = None
    refs: Refs = field(default_factory=Refs)
    conditions: tuple[Condition, ...] = ()


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of a step.

    Attributes:
        done: nothing is left to do of what was asked for.
        again_at: when to ask again though no event comes; None: an event will tell.
        conditions: what is to be said beside `Seen.conditions`; of one type these count.
        refs: if given, they are recorded instead of those of `Seen`, and the next pass follows at once.
        reclaim: what is to be recorded of the machine's last reclaim; None to leave it as it is.
        failed: why the step cannot succeed before somebody mends something; "" if it can.
        reason: the word for that, if there is one of its own.
        tell_later: nothing is reported now; the pass at `again_at` finds what was done.
    """

    done: bool = True
    again_at: datetime | None = None
    conditions: tuple[Condition, ...] = ()
    refs: Refs | None = None
    reclaim: ReclaimStatus | None = None
    failed: str = ""
    reason: MachineReason | None = None
    tell_later: bool = False


class Backend(Protocol):
    """One kind of machine.

    Every method raises ApiError when the API server refuses or does not answer; the pass is repeated.
    """

    def look(self, machine: ScheduledMachine, now: datetime) -> Seen:
        """What is there, from caches and, where something stale would harm, from the API server."""
        ...

    def create(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """Ask for the machine, or go on with that."""
        ...

    def serve(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """Keep what belongs to a machine in its window: its taints, and no cordon of ours."""
        ...

    def reclaim(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """Give the machine to its owner, or go on with that; what was asked is recorded before anything is done."""
        ...

    def hold(self, machine: ScheduledMachine, seen: Seen, now: datetime, *, window: bool) -> Outcome:
        """Follow a machine that its owner has; `window` says whether the schedule would want it now."""
        ...

    def end(self, machine: ScheduledMachine, seen: Seen, ending: Ending, now: datetime) -> Outcome:
        """Bring the machine's removal on; `done` when nothing of it is left that is ours to remove."""
        ...

    def forget(self, machine: ScheduledMachine, seen: Seen, now: datetime) -> Outcome:
        """Take every mark of this ScheduledMachine off what stays; `done` when none is left."""
        ...
