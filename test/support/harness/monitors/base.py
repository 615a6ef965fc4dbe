"""The `Monitor` base class, the replayed cluster state, and helpers for reading raw objects."""

from abc import ABC, abstractmethod
from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, ClassVar

from harness.monitors.user_requests import ON, UserRequests, read_record, sources_of
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_api.v2alpha1 import Reason
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from harness.faults.injector import WriteRequest
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.settings import Settings

ACTIVE_PHASES = frozenset({"", "pending", "booting", "ready"})
REACTION_TIME = timedelta(seconds=5)
"""How long the operator may need to notice a change on a busy test machine."""
DETECTION_TIME = timedelta(seconds=20)
"""One interval between probes or heartbeats, and the attempts that confirm a change."""


@dataclass(frozen=True, slots=True)
class TargetRead:
    """A target size that the provider returned.

    Attributes:
        at: When it was returned.
        target: The target size.
        settled: The operator was idle, so the value cannot come from a stale cache.
    """

    at: datetime
    target: int
    settled: bool


@dataclass
class RunHistory:
    """Everything that was recorded about a run.

    Attributes:
        entries: Object changes, power commands and power changes, in order.
        settings: The operator's settings.
        requests: The write requests of all managers.
        targets: The target sizes that the provider returned.
        on_battery: When the UPS changed its report, and whether it then reported that it is on battery.
        hidden: Each (machine, start, end) in which a person had unplugged or was rebooting a machine. From the network,
            such a machine cannot be told from one that is off.
        probes: The time and the result of every probe, by machine.
        connections: When the watcher's stored report changed, and each (client, port) that it then listed, by machine.
        logs: Log lines of the managers.
        fault_at: When the fault was injected, or None.
        ended_at: When the scenario finished, or None if it did not.
        canary: A secret that must not appear anywhere, or "".
        converged_within: The maximum time allowed from the fault to the end.
        max_lag: The longest expected delay between a write and its recording.
        single_threaded: Nothing can change between a read of the operator and its next write.
    """

    entries: Sequence[RecordEntry]
    settings: Settings
    requests: Sequence[WriteRequest] = ()
    targets: Sequence[TargetRead] = ()
    on_battery: Sequence[tuple[datetime, bool]] = ()
    hidden: Sequence[tuple[str, datetime, datetime]] = ()
    probes: Mapping[str, Sequence[tuple[datetime, ProbeState]]] = field(default_factory=dict)
    connections: Mapping[str, Sequence[tuple[datetime, set[tuple[str, int]]]]] = field(default_factory=dict)
    logs: Sequence[str] = ()
    fault_at: datetime | None = None
    ended_at: datetime | None = None
    canary: str = ""
    converged_within: timedelta = timedelta(minutes=45)
    max_lag: timedelta = timedelta()
    single_threaded: bool = False


def _is_noop_merge_patch(write: WriteRequest, change: ObjectChange) -> bool:
    return write.method == "PATCH" and not _patched_field_differs(write.json, change.before, change.after)


def _patched_field_differs(patch: object, before: object, after: object) -> bool:
    """Return whether any field that the merge patch names differs between two stored versions of an object."""
    # The values in the patch are no guide, because the server merges lists and truncates timestamps.
    if not isinstance(patch, dict):
        return before != after
    old, new = (fields if isinstance(fields, dict) else {} for fields in (before, after))
    return any(_patched_field_differs(value, old.get(key), new.get(key)) for key, value in patch.items())


@dataclass
class ReplayState:
    """The state of the cluster after the entry that is being replayed.

    Attributes:
        objects: The existing objects by (kind, name).
        known_jobs: The last state of every Job by name, including deleted Jobs.
        power: The actual power state by machine. A missing machine is off.
        user_requests: What users have requested, by slot.
    """

    history: RunHistory
    objects: dict[tuple[str, str], JsonObject] = field(default_factory=dict)
    known_jobs: dict[str, JsonObject] = field(default_factory=dict)
    power: dict[str, str] = field(default_factory=dict)
    commands: list[PowerCommand] = field(default_factory=list)
    user_requests: dict[str, UserRequests] = field(default_factory=lambda: defaultdict(UserRequests))
    _now: datetime | None = None
    _writes_by_version: dict[str, list[WriteRequest]] = field(default_factory=dict)
    _write_times: dict[str, list[datetime]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for write in self.history.requests:
            if write.at is not None:
                self._write_times.setdefault(write.author, []).append(write.at)
            if write.version:
                self._writes_by_version.setdefault(write.version, []).append(write)

    def apply(self, entry: RecordEntry) -> None:
        """Apply an entry to the state."""
        self._now = entry.at
        if isinstance(entry, PowerChange):
            self.power[entry.machine] = entry.power
        elif isinstance(entry, PowerCommand):
            self.commands.append(entry)
        elif entry.after is None:
            self.objects.pop((entry.kind, entry.name), None)
        else:
            self.objects[entry.kind, entry.name] = entry.after
            if entry.kind == "job":
                self.known_jobs[entry.name] = entry.after
        if isinstance(entry, ObjectChange):
            _track_user_requests(entry, self)

    def author(self, change: ObjectChange) -> str:
        """Return the manager that made the change, as `<identity>/<transitions>`, or "" for other clients."""
        # A patch that changes nothing returns the resourceVersion of the previous write, which may be another client's.
        writes = self._writes_by_version.get(change.version, [])
        return next((write.author for write in writes if not _is_noop_merge_patch(write, change)), "")

    def has_operator_run_for(self, duration: timedelta, start: datetime, end: datetime) -> bool:
        """Return whether one manager has run for longer than `duration` between two times.

        A manager runs from its first write to its last. The last manager runs until the end.
        """
        spans = sorted((times[-1], times[0]) for times in self._write_times.values())
        spans[-1:] = [(end, first) for _, first in spans[-1:]]
        return any(min(last, end) - max(first, start) > duration for last, first in spans)

    def all(self, kind: str) -> list[JsonObject]:
        """Return all objects of a kind."""
        return [body for (object_kind, _), body in self.objects.items() if object_kind == kind]

    def claims(self, slot: str) -> list[JsonObject]:
        """Return the claims for a slot."""
        return [claim for claim in self.all("claim") if claim["spec"]["slotRef"]["name"] == slot]

    def slot_spec(self, slot: str) -> JsonObject:
        """Return the spec of a slot, which is empty if the slot does not exist."""
        return self.objects.get(("slot", slot), {}).get("spec", {})

    def is_standalone(self, slot: str) -> bool:
        return "probe" in self.slot_spec(slot)

    def last_probe(self, machine: str) -> ProbeState:
        """Return what the network last returned to a probe of the machine."""
        results = self.history.probes.get(machine, ())
        count = bisect_right(results, self._now, key=lambda result: result[0])
        return results[count - 1][1] if count else ProbeState.NO_RESPONSE

    def is_hidden(self, machine: str, since: datetime, until: datetime) -> bool:
        """Return whether the machine has looked as if it were off for this whole time."""
        return any(name == machine and start <= since and until <= end for name, start, end in self.history.hidden)

    def is_on(self, machine: str) -> bool:
        """Return whether the machine is actually powered."""
        return self.power.get(machine, "off") != "off"


class Monitor(ABC):
    """Checks one guarantee. Each run gets a new instance."""

    guarantee: ClassVar[str]

    @abstractmethod
    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        """Yield the violations caused by an entry. `state` already includes the entry."""

    def end(self, state: ReplayState) -> Iterator[str]:
        """Yield the violations in the final state. Called only if the scenario finished."""
        del state
        return iter(())


def comes_up_at(machine: str, at: datetime, state: ReplayState) -> bool:
    """Look ahead, because the history lists a change of power last among the entries with the same virtual time."""
    changes = (entry for entry in state.history.entries if isinstance(entry, PowerChange))
    return any((change.machine, change.power, change.at) == (machine, "up", at) for change in changes)


def phase(claim: JsonObject | None) -> str:
    return str(((claim or {}).get("status") or {}).get("phase") or "")


def is_deleting(body: JsonObject) -> bool:
    return "deletionTimestamp" in body["metadata"]


def requests_machine(claim: JsonObject) -> bool:
    return phase(claim) in ACTIVE_PHASES and not is_deleting(claim)


def release_reason(entry: RecordEntry) -> str:
    """Return the reason if this entry deletes or completes a claim that requested its machine. Otherwise return ""."""
    if not isinstance(entry, ObjectChange) or entry.kind != "claim" or entry.before is None:
        return ""
    if not requests_machine(entry.before):
        return ""
    if entry.after is None or is_deleting(entry.after):
        return annotations(entry.before).get(names.ANNOTATION_END_REASON, Reason.DELETED_BY_HAND.value)
    return str(entry.after["status"]["reason"]) if phase(entry.after) == "completed" else ""


def is_committed(claim: JsonObject | None) -> bool:
    """Return whether the claim has the operator's finalizer, which means that its machine may be on."""
    return names.FINALIZER_MACHINE in ((claim or {}).get("metadata", {}).get("finalizers") or [])


def ended_by_reclaim(claim: JsonObject) -> bool:
    """Return whether a claim ended because its machine was reclaimed."""
    return (claim.get("status") or {}).get("reason") == Reason.EMERGENCY_RECLAIM.value


def reclaims(slot: str, state: ReplayState) -> list[JsonObject]:
    """Return the NodeReclaims for a slot."""
    return [body for body in state.all("reclaim") if body["spec"]["slotRef"]["name"] == slot]


def has_pending_request(slot: str, state: ReplayState) -> bool:
    """Return whether reclaims are enabled for the machine and its Node has a request."""
    body = state.objects.get(("slot", slot))
    node = state.objects.get(("node", body["spec"].get("kubernetesNodeName"))) if body else None
    if body is None or node is None or annotations(node).get(names.ANNOTATION_RECLAIM_REQUESTED) != "true":
        return False
    return has_owner_now(slot, state)


def has_owner_now(slot: str, state: ReplayState) -> bool:
    """Return whether the slot or its schedule sets `killIfCommands`."""
    specs = (entry["spec"] for entry in state.all("schedule"))
    schedules = (spec for spec in specs if (spec.get("slotRef") or {}).get("name") == slot)
    return any(spec.get("killIfCommands") for spec in (state.slot_spec(slot), *schedules))


def has_check(slot: str, state: ReplayState) -> bool:
    """Return whether the machine has an activity check."""
    return state.slot_spec(slot).get("activityCheck") is not None


def conditions(body: JsonObject) -> dict[str, str]:
    """Return the status of each condition, by type."""
    entries = (body.get("status") or {}).get("conditions") or []
    return {entry["type"]: entry["status"] for entry in entries}


def annotations(body: JsonObject | None) -> dict[str, str]:
    return (body or {}).get("metadata", {}).get("annotations") or {}


def job_type(job: JsonObject) -> str:
    return str((job["metadata"].get("labels") or {}).get(names.LABEL_JOB_TYPE, ""))


def job_slot(job: JsonObject) -> str:
    return str((job["metadata"].get("labels") or {}).get(names.LABEL_NODE, ""))


def owner_uid(body: JsonObject) -> str:
    """Return the UID of the controlling owner, or ""."""
    owners = body["metadata"].get("ownerReferences") or []
    return next((str(owner["uid"]) for owner in owners if owner.get("controller")), "")


def is_suspended(job: JsonObject | None) -> bool:
    return bool(((job or {}).get("spec") or {}).get("suspend"))


def is_finished(job: JsonObject) -> bool:
    states = conditions(job)
    return "True" in (states.get("Complete"), states.get("Failed"))


def unsuspended_job(entry: RecordEntry) -> JsonObject | None:
    """Return the Job if this entry unsuspends it or creates it unsuspended. Otherwise return None."""
    if not isinstance(entry, ObjectChange) or entry.kind != "job" or entry.after is None or is_suspended(entry.after):
        return None
    return entry.after if entry.created or is_suspended(entry.before) else None


def parse_timestamp(text: str | None) -> datetime | None:
    try:
        return datetime.fromisoformat(text) if text else None
    except ValueError:
        return None


def is_required_off(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether a user's *off* or the off phase of a power test overrules all requests."""
    test = _power_test(slot, state)
    return state.user_requests[slot].is_off(at) or (test is not None and test.is_active(at) and not test.boots)


def _power_test(slot: str, state: ReplayState) -> PowerTest | None:
    return PowerTest.parse(annotations(state.objects.get(("slot", slot))).get(PowerTest.annotation, ""))


def may_be_requested_by_user(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether a user may have a request, which counts outside the windows of a schedule too."""
    return bool(possible_user_sources(slot, at, state))


def possible_user_sources(slot: str, at: datetime, state: ReplayState) -> set[str]:
    """Return the sources of the requests that users may have. An unreadable record could be a user's *on*."""
    user = state.user_requests[slot]
    text = annotations(state.objects.get(("slot", slot))).get(StoredRequests.annotation)
    sources = sources_of(user.possible(at))
    if text is not None and StoredRequests.parse(text) is None:
        sources.add("Manual")
    if user.wakes:
        sources.add("Wake")
    if user.untested or _power_test(slot, state) is not None:
        sources.add("PowerTest")
    return sources


def listed_sources(claim: JsonObject) -> set[str]:
    """Return the sources of the requests that a claim lists, or its first source while it lists none.

    The operator writes this list. `ListedRequestsExist` checks it.
    """
    entries = (claim.get("status") or {}).get("requests") or ()
    sources = {entry["source"] for entry in entries} or {claim["spec"]["request"]["call"]}
    return sources | {"IncreaseSize"} if names.ANNOTATION_AUTOSCALER_REQUEST in annotations(claim) else sources


def starts_deletion(change: ObjectChange) -> bool:
    was_deleting = change.before is None or is_deleting(change.before)
    return not was_deleting and (change.after is None or is_deleting(change.after))


def is_deleted_by_user(claim: JsonObject) -> bool:
    """Return whether a user has deleted the claim. Until it is gone, only a user's request keeps its machine on."""
    return is_deleting(claim) and annotations(claim).get(names.ANNOTATION_END_REASON) in {None, "DeletedByHand"}


def is_by_operator(change: ObjectChange, state: ReplayState) -> bool:
    """Return whether the operator made a change. The response to an immediate deletion has no resourceVersion."""
    deletes = (write.json for write in state.history.requests if write.method == "DELETE" and write.status < 300)
    return bool(state.author(change)) or (
        change.deleted and any((body.get("preconditions") or {}).get("uid") == change.uid for body in deletes)
    )


def _track_user_requests(change: ObjectChange, state: ReplayState) -> None:
    if change.kind == "claim":
        _track_users_claim(change, state)
    elif change.kind == "slot" and not _is_pruned_or_replaced(change):  # Neither of these ends a request.
        before, after = (annotations(body).get(StoredRequests.annotation) for body in (change.before, change.after))
        if before != after and state.author(change):
            state.user_requests[change.name].on_operator_write(read_record(change.after))
        elif before != after:
            state.user_requests[change.name].on_user_write(read_record(change.after), change.at)
    # A reclaim ends *on*, unless it is over before the operator sees it.
    for slot, user in state.user_requests.items():
        if ON in user.ends and (reclaims(slot, state) or has_pending_request(slot, state)):
            user.in_doubt.add(ON)


def _is_pruned_or_replaced(change: ObjectChange) -> bool:
    had_marker, has_marker = (names.ANNOTATION_SAVED in annotations(body) for body in (change.before, change.after))
    return change.after is None or (had_marker and not has_marker)


def _track_users_claim(change: ObjectChange, state: ReplayState) -> None:
    claim = change.after or change.before
    user, expiry = state.user_requests[claim["spec"]["slotRef"]["name"]], claim["spec"].get("expiresAt")
    if starts_deletion(change) and not is_by_operator(change, state):
        is_by_user = annotations(claim).get(names.ANNOTATION_END_REASON, "DeletedByHand") == "DeletedByHand"
        if not (is_committed(change.before) and requests_machine(change.before)):
            user.in_doubt |= user.ends.keys()  # The claim may be gone before the operator has recorded it.
        elif is_by_user:
            user.ends, user.untested = {}, False
    elif change.created:
        if claim["spec"]["request"]["call"] == "Manual" and names.ANNOTATION_CREATE_ID not in annotations(claim):
            user.on_applied_claim(change.uid, parse_timestamp(expiry), change.at)
    elif user.applied_uid == change.uid and requests_machine(claim) and not state.author(change):
        is_changed = expiry != change.before["spec"].get("expiresAt")
        if is_changed:
            user.on_applied_claim(change.uid, parse_timestamp(expiry), change.at)
