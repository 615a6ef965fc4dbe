"""Monitors for the requests of users, and for the one claim that serves all requests."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    ACTIVE_PHASES,
    Monitor,
    annotations,
    has_pending_request,
    is_by_operator,
    is_deleting,
    is_required_off,
    phase,
    reclaims,
    release_reason,
    requests_machine,
)
from harness.monitors.ground_truth import has_kill_switch
from harness.monitors.power import is_deleted
from harness.monitors.user_requests import read_record, request_ends
from harness.record import ObjectChange
from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry

_REACTION_TIME: Final = timedelta(seconds=5)
"""With threads, a user's write can arrive between the operator's last read and its next write."""


class UserRequestsKept(Monitor):
    """The operator never removes a user's *on*, *off* or script early, and keeps the claim while one requests it.

    U1 checks the claims that a power cut ends.
    """

    guarantee = "S23"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, ObjectChange) and entry.kind == "slot" and entry.after and state.author(entry):
            user, before, after = state.user_requests[entry.name], read_record(entry.before), read_record(entry.after)
            old, new = request_ends(before), request_ends(after)
            for key in user.certain(entry.at):
                if key in old and old[key] == user.ends[key] and (key not in new or new[key] != old[key]):
                    yield f"the operator changed or removed the request '{key}' of slot {entry.name}"
            if user.is_off(entry.at) and before.off and (after.off is None or after.off.until != before.off.until):
                yield f"the operator changed or removed the setting 'off' of slot {entry.name}"
        elif release_reason(entry) not in {"", "UpsShed"} and is_by_operator(entry, state):
            yield from self._check_release(entry, state)

    def _check_release(self, entry: ObjectChange, state: ReplayState) -> Iterator[str]:
        slot = entry.before["spec"]["slotRef"]["name"]
        user = state.user_requests[slot]
        if not (keys := user.certain(entry.at)) or is_deleted(slot, state):
            return
        if not state.history.single_threaded and entry.at <= user.changed_at + _REACTION_TIME:
            return
        is_reclaimed = bool(reclaims(slot, state)) or has_pending_request(slot, state)
        is_overruled = is_reclaimed or is_required_off(slot, entry.at, state) or has_kill_switch(slot, state)
        if not is_overruled and not any(map(requests_machine, state.claims(slot))):
            yield f"claim {entry.name} was released although a user requests {slot}: {', '.join(sorted(keys))}"


class OneClaimAtATime(Monitor):
    """The operator creates a second claim for a machine only to take back the shutdown of a released claim.

    So only such a take-back, or a claim that a user applies, supersedes a claim. With threads, another client's claim
    can arrive just after the operator's last read.
    """

    guarantee = "S24"

    def __init__(self) -> None:
        self._created_by_operator: set[str] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not (isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created and state.author(entry)):
            return
        self._created_by_operator.add(entry.uid)
        for other in state.claims(entry.after["spec"]["slotRef"]["name"]):
            uid = other["metadata"]["uid"]
            if uid == entry.uid or phase(other) not in ACTIVE_PHASES:
                continue
            is_take_back = is_deleting(other) and annotations(entry.after).get(names.ANNOTATION_REPLACES) == uid
            if not is_take_back and (state.history.single_threaded or uid in self._created_by_operator):
                yield f"claim {entry.name} was created while {other['metadata']['name']} had the machine"
