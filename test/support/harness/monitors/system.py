"""Monitors for the system as a whole: target size, secret leaks and convergence."""

import json
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from harness.monitors.base import Monitor, listed_sources, requests_machine
from harness.record import ObjectChange

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry

_MAX_CACHE_AGE: Final = timedelta(seconds=5)
"""How stale a cache may be on a busy test machine while objects are changing."""
_HOT_LOOP_WRITES: Final = 60
"""This many consecutive operator writes per slot without any other activity count as a hot loop."""


_BACKGROUND = frozenset({"Maintenance", "Rollout"})


class _Counts(NamedTuple):
    """The number of claimed machines and of slots from time `at` on."""

    at: datetime
    claimed: int = 0
    slots: int = 0


class TargetSizeMatchesClaims(Monitor):
    """The target size equals the number of nodes claimed other than for maintenance, and never exceeds the slots."""

    guarantee = "S8"

    def __init__(self) -> None:
        self._counts: list[_Counts] = []

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, ObjectChange) and entry.kind in {"claim", "slot"}:
            live = filter(requests_machine, state.all("claim"))
            claimed = {claim["spec"]["slotRef"]["name"] for claim in live if not listed_sources(claim) <= _BACKGROUND}
            slots = {slot["metadata"]["name"] for slot in state.all("slot")}
            nodes = {slot for slot in claimed & slots if not state.is_standalone(slot)}
            self._counts.append(_Counts(entry.at, len(nodes), len(slots)))
        if isinstance(entry, ObjectChange) and entry.kind == "group" and entry.after is not None:
            reported = (entry.after.get("status") or {}).get("target") or 0
            max_slots = max(counts.slots for counts in _counts_since(self._counts, entry.at - _MAX_CACHE_AGE))
            if reported > max_slots:
                yield f"group {entry.name} reports target {reported} of {max_slots} slots"

    def end(self, state: ReplayState) -> Iterator[str]:
        for read in state.history.targets:
            known_by = read.at + state.history.max_lag
            past = [counts for counts in self._counts if counts.at <= known_by] or [_Counts(read.at)]
            # A write with the same timestamp as the read may have happened before or after it.
            recent = _counts_since(past, read.at - (timedelta(microseconds=1) if read.settled else _MAX_CACHE_AGE))
            if read.target not in {counts.claimed for counts in recent}:
                yield f"target {read.target} was returned, {past[-1].claimed} machines are claimed"
            if read.target > max(counts.slots for counts in recent):
                yield f"target {read.target} was returned for {past[-1].slots} slots"


def _counts_since(counts: list[_Counts], since: datetime) -> list[_Counts]:
    """Return the counts that applied at `since`, followed by all later ones."""
    earlier = [entry for entry in counts if entry.at <= since][-1:]
    return [*(earlier or [_Counts(since)]), *(entry for entry in counts if entry.at > since)]


class NoSecretLeaks(Monitor):
    """A Secret's content appears in no status, Event, Job, log line or request."""

    guarantee = "S11"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        canary = state.history.canary
        if canary and isinstance(entry, ObjectChange) and canary in json.dumps(entry.after):
            yield f"the secret is in {entry.kind} {entry.name}"

    def end(self, state: ReplayState) -> Iterator[str]:
        canary = state.history.canary
        if canary:
            yield from (f"the secret was logged: {line[:80]}" for line in state.history.logs if canary in line)
            yield from (
                f"the secret was sent: {write}" for write in state.history.requests if canary.encode() in write.body
            )


class BecomesIdle(Monitor):
    """The operator stops writing once it has reacted to a change."""

    guarantee = "L1"

    def __init__(self) -> None:
        self._consecutive_writes = 0

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, ObjectChange) and entry.kind in {"lease", "event"}:
            return
        by_operator = isinstance(entry, ObjectChange) and bool(state.author(entry))
        self._consecutive_writes = self._consecutive_writes + 1 if by_operator else 0
        if self._consecutive_writes == _HOT_LOOP_WRITES * max(1, len(state.all("slot"))):
            yield f"{self._consecutive_writes} consecutive writes without any other activity"

    def end(self, state: ReplayState) -> Iterator[str]:
        ended = state.history.ended_at
        assert ended is not None
        late = [
            entry
            for entry in state.history.entries
            if isinstance(entry, ObjectChange)
            and entry.at > ended
            and state.author(entry)
            and entry.kind not in {"lease", "event"}
        ]
        if late:
            yield f"{late[0].kind} {late[0].name} was written after everything was over"


class ConvergesAfterFaults(Monitor):
    """The scenario finishes within a time limit after the fault."""

    guarantee = "L5"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        del entry, state
        return iter(())

    def end(self, state: ReplayState) -> Iterator[str]:
        fault_at, ended = state.history.fault_at, state.history.ended_at
        if fault_at is not None and ended is not None and ended - fault_at > state.history.converged_within:
            yield f"{(ended - fault_at).total_seconds():.0f} s from the fault to the end"
