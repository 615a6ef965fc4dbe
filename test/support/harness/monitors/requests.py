"""Monitors for the requests of users, and for the one claim that serves all requests."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    ACTIVE_PHASES,
    REACTION_TIME,
    Monitor,
    annotations,
    has_pending_request,
    is_by_operator,
    is_deleted_by_user,
    is_deleting,
    is_required_off,
    listed_sources,
    parse_timestamp,
    phase,
    possible_user_sources,
    reclaims,
    release_reason,
    requests_machine,
)
from harness.monitors.ground_truth import (
    GroundTruthMonitor,
    dependents_of,
    has_kill_switch,
    is_frozen,
    is_shed,
    node_ready,
    schedules_of,
)
from harness.monitors.power import is_deleted
from harness.monitors.user_requests import read_record, request_ends, sources_of
from harness.monitors.wakes import has_workload, may_wake_for_connection, may_wake_for_task, may_wake_on_demand
from harness.record import ObjectChange
from homelab_api import names
from homelab_autoscaler.slot.requests import ENDED_SCRIPTS
from homelab_autoscaler.slot.rollout_record import RolloutRecord

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_CORRECTION_TIME: Final = timedelta(minutes=2)
"""How long a running operator may take to correct a claim's list of requests, including retries."""
_OUTLASTING_SOURCES: Final = frozenset({"WakeOnDemand", "Dependency", "Rollout", "ManualPowerOn", "IncreaseSize"})
"""Their requests outlast their cause, for example by the idle timeout. A cause at any time of the claim is enough."""


class UserRequestsKept(Monitor):
    """The operator never removes a user's *on*, *off* or script early, and keeps the claim while one requests it.

    U1 checks the claims that a power cut ends. With threads, a new request can arrive just before the release.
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
        keys = user.certain(entry.at)
        if node_ready(slot, state) == "Unknown":
            keys = keys - {f"script {ENDED_SCRIPTS}"}  # The minute after a script wakes nothing.
        if not state.history.single_threaded:
            keys = {key for key in keys if entry.at > user.made_at[key] + REACTION_TIME}
        if not keys or _is_overruled(slot, entry.at, state) or any(map(requests_machine, state.claims(slot))):
            return
        if state.history.single_threaded or not user.was_off_after(entry.at - REACTION_TIME):
            yield f"claim {entry.name} was released although a user requests {slot}: {', '.join(sorted(keys))}"


def _is_overruled(slot: str, at: datetime, state: ReplayState) -> bool:
    is_reclaimed = bool(reclaims(slot, state)) or has_pending_request(slot, state)
    return is_reclaimed or is_deleted(slot, state) or is_required_off(slot, at, state) or has_kill_switch(slot, state)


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


class ListedRequestsExist(GroundTruthMonitor):
    """A live claim lists only sources that can request its machine, and lists all users' requests and open windows.

    Other monitors rely on this list. The operator never writes a source without evidence. It corrects an outdated list
    within two minutes, except while it is not running or the pool is frozen.
    """

    guarantee = "S25"

    def __init__(self) -> None:
        super().__init__()
        self._evidence: dict[str, set[str]] = {}
        self._evidence_until: dict[tuple[str, str], datetime] = {}
        self._wrong_since: dict[str, datetime] = {}
        self._reported: set[str] = set()

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind in {"lease", "event"}:
            return
        yield from self._check_overdue(entry.at, state)
        self._update(entry.at, state)
        if entry.kind == "claim" and entry.after and requests_machine(entry.after) and state.author(entry):
            added = listed_sources(entry.after) - (listed_sources(entry.before) if entry.before else set())
            for source in sorted(self._unfounded(entry.after, entry.at - REACTION_TIME) & added):
                yield f"claim {entry.name} got the source {source}, which does not request its machine"

    def end(self, state: ReplayState) -> Iterator[str]:
        yield from self._check_overdue(state.history.ended_at, state)

    def _check_overdue(self, at: datetime, state: ReplayState) -> Iterator[str]:
        for problem, since in self._wrong_since.items():
            if problem not in self._reported and state.has_operator_run_for(_CORRECTION_TIME, since, at):
                self._reported.add(problem)
                yield problem

    def _update(self, at: datetime, state: ReplayState) -> None:
        slots = (body["metadata"]["name"] for body in state.all("slot"))
        previous, self._evidence = self._evidence, {slot: _possible_sources(slot, at, state) for slot in slots}
        for slot, sources in previous.items():
            self._evidence_until |= {(slot, source): at for source in sources}
        claims = filter(requests_machine, state.all("claim"))
        problems = [problem for claim in claims for problem in self._problems(claim, at, state)]
        self._wrong_since = {problem: self._wrong_since.get(problem, at) for problem in problems}

    def _problems(self, claim: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        name, slot = claim["metadata"]["name"], claim["spec"]["slotRef"]["name"]
        if is_frozen(slot, at, state) or is_shed(slot, state) or _is_overruled(slot, at, state):
            return  # The claim can outlive its last request, and then keeps its last list.
        yield from (f"claim {name} still lists the source {source}" for source in sorted(self._unfounded(claim, at)))
        required = sources_of(state.user_requests[slot].certain(at))
        if self.window_requester(slot, at, state) and not any(map(is_deleted_by_user, state.claims(slot))):
            required.add("Schedule")
        yield from (
            f"claim {name} does not list the source {source}" for source in sorted(required - listed_sources(claim))
        )

    def _unfounded(self, claim: JsonObject, since: datetime) -> set[str]:
        """Return the listed sources for which there has been no evidence after `since`."""
        slot, call = claim["spec"]["slotRef"]["name"], claim["spec"]["request"]["call"]
        is_applied = names.ANNOTATION_CREATE_ID not in annotations(claim)
        # For these sources, the claim itself is the request. W3 checks the creation of a claim for maintenance.
        founded = {call} if call in {"IncreaseSize", "Maintenance"} or is_applied else set()
        founded |= {"IncreaseSize"} if names.ANNOTATION_AUTOSCALER_REQUEST in annotations(claim) else set()
        claim_start = min(since, parse_timestamp(claim["metadata"]["creationTimestamp"]) - REACTION_TIME)
        for source in listed_sources(claim):
            until = self._evidence_until.get((slot, source))
            if until is not None and until > (claim_start if source in _OUTLASTING_SOURCES else since):
                founded.add(source)
        return listed_sources(claim) - founded - self._evidence.get(slot, set())


def _possible_sources(slot: str, at: datetime, state: ReplayState) -> set[str]:
    """Return the sources for which other objects than the claim show that they can request the machine."""
    body = state.objects["slot", slot]
    rollouts = RolloutRecord.parse(annotations(body).get(RolloutRecord.annotation, ""))
    evidence = {
        "Adopt": read_record(body).adopted,
        "Connection": may_wake_for_connection(slot, at, state),
        "Dependency": any(state.claims(name) or state.is_on(name) for name in dependents_of(slot, state)),
        "IncreaseSize": has_workload(slot, state),
        "ManualPowerOn": state.is_on(slot) or node_ready(slot, state) in {"True", "False"},
        "Rollout": rollouts and rollouts.active,
        "Schedule": schedules_of(slot, state),
        "Timetable": may_wake_for_task(slot, at, state),
        "WakeOnDemand": may_wake_on_demand(slot, state),
    }
    return possible_user_sources(slot, at, state) | {source for source, found in evidence.items() if found}
