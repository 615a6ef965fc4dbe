"""Answers whether a machine is wanted: it is while any of its requests counts. See docs/design/claims.md.

`controllers/sources.py` lists the function that finds the requests of each source. Nothing here writes.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Reason, RequestStatus
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    FROM_USERS,
    MANUAL,
    MANUAL_POWER_ON,
    SCHEDULE,
    SOURCES,
    WAKE_ON_DEMAND,
    source_of,
)
from homelab_autoscaler.slot.node_protection import NodeProtection

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from datetime import datetime, timedelta

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.claim.sources import Source
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


@dataclass(frozen=True, slots=True)
class MachineRequest:
    """One reason for a machine to be on.

    Attributes:
        source: Where it comes from.
        name: The user, pod or machine that makes it, or "".
        until: When it ends, if that is known.
        wakes: Whether it powers the machine on. Otherwise it only keeps a running machine on.
        end: Replaces the source's description of what ends it.
        is_polled: It can end without a watch event.
        overruled_by: Why it does not count now, or "". `find_requests` sets this, unless the source has.
    """

    source: Source
    name: str = ""
    until: datetime | None = None
    wakes: bool = True
    end: str = ""
    is_polled: bool = False
    overruled_by: str = ""

    @property
    def requester(self) -> str:
        """Who requests the machine, for messages."""
        return self.source.describe(self.name)

    def to_status(self) -> RequestStatus:
        """Return the entry for the status of a slot or a claim."""
        return RequestStatus(
            source=self.source.call,
            requester=self.requester,
            until=self.until and self.until.replace(microsecond=0),
            end="" if self.until else sanitize_message(self.end or self.source.end),
            wakes=self.wakes,
            overruled_by=sanitize_message(self.overruled_by),
        )


class SourceRow(NamedTuple):
    """A row in the table of sources.

    Attributes:
        find: Returns the source's requests for a slot. It must not write.
        is_last_resort: The function is costly, so it is called only if no earlier row keeps the machine on or
            wakes it.
    """

    find: Callable[[RequestInput], Iterable[MachineRequest]]
    is_last_resort: bool = False


class ScheduleLookup:
    """What the lifecycle needs to know about a slot's schedules. The `schedule` package overrides these defaults."""

    def why_closed(self, _snapshot: SlotSnapshot, /) -> str:
        """Return why the slot's schedule forbids other use of the machine now, or ""."""
        return ""

    def drain_timeout(self, _schedules: Iterable[ScheduledMachine], /) -> timedelta | None:
        """Return the timeout of a drain that the slot's schedule has caused, or None if it has no schedule."""
        return None


def _reported_requests(inputs: RequestInput) -> Iterable[MachineRequest]:
    """Return the requests that the operator has reported, for code that runs outside it."""
    claim, entries = inputs.snapshot.live_claim, inputs.snapshot.slot.status.requests
    if claim is not None and not entries:
        return [MachineRequest(source_of(claim))]
    return [
        MachineRequest(SOURCES.get(entry.source, MANUAL), wakes=entry.wakes)
        for entry in entries
        if not entry.overruled_by
    ]


class SourceState:
    """What sources know beyond the slot's snapshot. These defaults apply in `explain`, outside the operator."""

    protection = NodeProtection(allow_control_plane=True)
    """Decides which nodes are protected."""
    uncached = False
    """Whether a step that cannot be undone follows, such as an eviction. Then do not rely on a cache."""

    schedules = ScheduleLookup()
    sources: Sequence[SourceRow] = (SourceRow(_reported_requests),)

    def pool_snapshots(self, _group: Group, /) -> Sequence[SlotSnapshot]:
        """Return the snapshots of the pool's slots."""
        return ()

    def is_node_empty(self, _node_name: str, /) -> bool:
        """Return whether a drain has no pod to remove. False if that is unknown."""
        return False

    def pool_claims(self, _slot: Node, /) -> Sequence[NodeClaim]:
        """Return the claims of the slot's pool, without those of standalone machines."""
        return ()


@dataclass(frozen=True, slots=True)
class RequestInput:
    """Everything that a source's function may read.

    Attributes:
        snapshot: The slot and its related objects. `snapshot.now` is the current time.
        settings: The operator's settings.
        operator: What only the running operator knows.
    """

    snapshot: SlotSnapshot
    settings: Settings
    operator: SourceState

    @property
    def requests(self) -> list[MachineRequest]:
        """The result of `find_requests`, which is computed once for each snapshot."""
        found, key = self.snapshot.found_requests, (type(self.operator), self.operator.uncached)
        if key not in found:
            found[key] = find_requests(self)
        return found[key]

    @property
    def counted(self) -> list[MachineRequest]:
        """The requests that are not overruled. The machine is wanted if there are any."""
        return [request for request in self.requests if not request.overruled_by]

    @property
    def wakes(self) -> bool:
        """Whether a request that powers the machine on counts."""
        return any(request.wakes for request in self.counted)


class Veto(NamedTuple):
    """Something that overrules a request: the reason with which a claim then ends, and the explanation for users."""

    reason: Reason
    message: str


def find_requests(inputs: RequestInput) -> list[MachineRequest]:
    """Return all requests for the slot's machine, including those that are overruled."""
    requests: list[MachineRequest] = []
    for row in inputs.operator.sources:
        is_served = any(not old.overruled_by and (old.wakes or inputs.snapshot.is_running) for old in requests)
        if row.is_last_resort and (is_served or find_veto(inputs, WAKE_ON_DEMAND)):
            continue
        for request in row.find(inputs):
            veto = find_veto(inputs, request.source)
            requests.append(
                replace(request, overruled_by=veto.message) if veto and not request.overruled_by else request
            )
    return requests


def find_veto(inputs: RequestInput, source: Source) -> Veto | None:  # noqa: PLR0911 - one return for each row
    """Return what overrules the source's requests now, or None. The first row that applies decides."""
    snapshot = inputs.snapshot
    if snapshot.is_reclaimed:
        return Veto(Reason.EMERGENCY_RECLAIM, "the machine is reclaimed")
    if snapshot.keep_off and source is not MANUAL_POWER_ON:  # A later *off* ends that request.
        return Veto(Reason.KEPT_OFF, f"the machine is {snapshot.keep_off.describe()}")
    if snapshot.is_tested_off:
        return Veto(Reason.KEPT_OFF, "a power test is powering the machine off")
    if snapshot.has_kill_switch_on:
        return Veto(Reason.KILL_SWITCH, "the kill switch of its schedule is on")
    if snapshot.power_cut and snapshot.is_shed:
        return Veto(Reason.UPS_SHED, snapshot.power_cut.message)
    if source in FROM_USERS or source is MANUAL_POWER_ON:
        return None
    if source is not ADOPTION and snapshot.take_back.is_deleted_by_user:  # The deletion has ended an earlier adoption.
        return Veto(Reason.DELETED_BY_HAND, "a user has deleted its claim, so it powers off first")
    closed = "" if source is SCHEDULE else inputs.operator.schedules.why_closed(snapshot)
    return Veto(Reason.SCHEDULE_ENDED, closed) if closed else None
