"""A state of the search, and its reduction to a canonical form without irrelevant differences."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, NamedTuple

from homelab_api import names
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from slotmodel.object_store import (
    ADDED_REQUEST_TIME,
    CORRUPT,
    NODE_OLD,
    OLDEST,
    REQUEST_TIMES,
    SHUTDOWN_OLD,
    Stored,
    age_of,
    by_kind,
    memoized,
    store,
    timestamp_ago,
)

if TYPE_CHECKING:
    from slotmodel.schedule_clock import WindowState

STALE_LEADER_TICKS = 2
"""Ticks within which a leader notices that it lost its Lease."""
MAX_PAUSE_TICKS = 4
"""Ticks after which a former leader's paused reconcile counts as dead."""


class HeartbeatMemory(NamedTuple):
    """What an operator process remembers about the kubelet's Lease. () stands for no memory."""

    lease_unchanged: bool
    unchanged_ticks: int
    renewal_seen: bool
    node_unknown: bool


class PowerOff(NamedTuple):
    """A power-off command that a Job sent."""

    requester_uid: str
    ticks_ago: int


class PastCall(NamedTuple):
    """An API call that a paused reconcile has already made. `target` is (kind, name) and `age` is in ticks."""

    target: tuple[str, str]
    response: object
    age: int


class PausedReconcile(NamedTuple):
    """A reconcile that is paused because its process or thread is not running.

    Attributes:
        reconcile_key: What is reconciled, for example "slot" or "claim a".
        view: The objects in its caches.
        past_calls: Its API calls so far.
        age: Ticks since it began.
        heartbeat_memory: Its process's heartbeat memory when it began.
        generation: Lease transitions of its process.
        just_checked: Whether it has finished the uncached check and its next call is the write.
        window: The window state when it began.
    """

    reconcile_key: str
    view: tuple[Stored, ...]
    past_calls: tuple[PastCall, ...]
    age: int
    heartbeat_memory: tuple
    generation: int
    just_checked: bool
    window: WindowState | None

    def older(self):
        return self._replace(
            view=tuple(entry.shifted for entry in self.view),
            past_calls=tuple(PastCall(target, _older(response), age + 1) for target, response, age in self.past_calls),
            age=self.age + 1,
        )

    def uids(self):
        found = {entry.uid for entry in self.view}
        for _, response, _ in self.past_calls:
            if isinstance(response, Stored):
                found.add(response.uid)
            elif isinstance(response, tuple):
                found |= {entry.uid for entry in response}
        return frozenset(found)


def _older(response):
    if isinstance(response, Stored):
        return response.shifted
    if isinstance(response, tuple):
        return tuple(entry.shifted for entry in response)
    return response


def _normalize_times_without_jobs(objects):
    """Normalize the timestamps that are only compared with Jobs. For use when no Job exists."""
    power_off_age = next(entry for entry in objects if entry.kind == "Node").power_off_age
    is_booting = any(entry.kind == "NodeClaim" and not entry.startup_ended for entry in objects)

    def node_age(age):
        """Keep whether the Node predates the confirmed power-off. The exact age matters only during a startup."""
        if power_off_age is not None and age >= power_off_age:
            return SHUTDOWN_OLD
        oldest = NODE_OLD if power_off_age is None else min(power_off_age, SHUTDOWN_OLD) - 1
        return min(age, oldest) if is_booting else oldest

    normalizers = {
        "NodeClaim": lambda claim: claim.with_normalized_startup_times,
        "Node": lambda slot: slot.with_normalized_shutdown_times,
        "CoreNode": lambda node: node.with_age(node_age(node.age)),
    }
    return tuple(normalizers[entry.kind](entry) if entry.kind in normalizers else entry for entry in objects)


RETURN_OLD = 3
"""Ticks after which the exact time of a return no longer matters."""
LOCK_WINDOW = 2
"""Ticks for which the creation time of a booting claim matters."""


def _normalize_claim_ages(objects):
    """Keep only the relative order of claims whose exact age no longer matters."""
    claims = sorted((entry for entry in objects if entry.kind == "NodeClaim"), key=lambda entry: -entry.age)
    oldest = LOCK_WINDOW + len({entry.age for entry in claims})
    changed = {}
    previous_age = None
    rank = oldest + 1
    for claim in claims:
        if claim.age != previous_age:
            previous_age = claim.age
            rank -= 1
        if claim.age <= rank and not claim.startup_ended:
            break  # Younger claims could otherwise overtake this one.
        changed[claim] = claim.with_age(rank)
    changed |= _follow_maintenance_claim(objects, changed)
    return tuple(changed.get(entry, entry) for entry in objects) if changed else objects


def _follow_maintenance_claim(objects, changed):
    """Return the change of the slot's maintenance record, which identifies its claim by the creation time."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    annotations = slot.body["metadata"]["annotations"]
    record = json.loads(annotations.get(MaintenanceRecord.annotation, "{}"))
    if "lastWakeAt" not in record:
        return {}
    # If that claim is gone, an earlier wake must not appear to be newer than the record.
    claims = (entry for entry in objects if entry.kind == "NodeClaim" and entry.age >= age_of(record["lastWakeAt"]))
    wakes = (entry for entry in claims if entry.body["spec"]["request"]["call"] == "Maintenance")
    wake = min(wakes, key=lambda entry: entry.age, default=None)
    record["lastWakeAt"] = timestamp_ago(changed.get(wake, wake).age if wake else OLDEST)
    metadata = {
        **slot.body["metadata"],
        "annotations": {**annotations, MaintenanceRecord.annotation: json.dumps(record)},
    }
    return {slot: store(slot.kind, {**slot.body, "metadata": metadata})}


_SHUTDOWN_JOB_NAME = re.compile(r"s-shutdown-(\d+)")


def _renumber_shutdown_jobs(objects):
    """Renumber the shutdown Jobs that are still referenced from 1, keeping their order."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    sequence = slot.body["metadata"].get("annotations", {}).get(names.ANNOTATION_SHUTDOWN_SEQUENCE, "0")
    last = int(sequence) if sequence != CORRUPT else 0
    if last <= 1:
        return objects
    referenced = {int(number) for entry in objects for number in _SHUTDOWN_JOB_NAME.findall(entry.text)} | {last}
    if len(referenced) == last:
        return objects
    new_numbers = {old: position for position, old in enumerate(sorted(referenced), 1)}
    return tuple(
        sorted((_with_job_numbers(entry, new_numbers, last) for entry in objects), key=lambda entry: entry.key)
    )


CLAIM_NAMES = ("s-p", "s-q", "s-r")
"""Names that the operator's claims use in rotation. No more than three exist at once."""
_CLAIM_NAME = re.compile(r"\bs-[pqr]\b")


def _normalize_claim_names(state):
    """Rotate the names of the operator's claims so that the last ended claim has the first name."""
    last = by_kind(state.objects)["Node"][0].body["status"].get("lastClaim", {}).get("name")
    offset = CLAIM_NAMES.index(last) if last in CLAIM_NAMES else 0
    if not offset:
        return state
    power_off = state.recent_power_off
    if power_off is not None:
        power_off = power_off._replace(requester_uid=_rotate_names(power_off.requester_uid, offset))
    return state._replace(
        objects=_rotate_object_names(state.objects, offset),
        history=frozenset(_rotate_names(name, offset) for name in state.history),
        recent_power_off=power_off,
    )


def _rotate_names(text, offset):
    """Rotate the claim names in `text` back by `offset` positions."""
    return _CLAIM_NAME.sub(lambda found: CLAIM_NAMES[CLAIM_NAMES.index(found.group()) - offset], text)


@memoized
def _rotate_object_names(objects, offset):
    renamed = (store(entry.kind, json.loads(_rotate_names(entry.text, offset))) for entry in objects)
    return tuple(sorted(renamed, key=lambda entry: entry.key))


@memoized
def _canonical_objects(objects):
    """Return the canonical objects and the entries of `State.history` that are still relevant."""
    normalized = tuple(entry.at_first_version for entry in objects)
    if not any(entry.kind == "Job" for entry in normalized):
        normalized = _normalize_times_without_jobs(normalized)
    normalized = _normalize_claim_ages(normalized)
    normalized = _renumber_shutdown_jobs(normalized)
    normalized = _cap_return_age(normalized)
    normalized = _normalize_boot_ids(normalized)
    relevant_history = {entry.uid for entry in normalized if entry.kind == "NodeClaim"}
    if any(entry.kind == "ScheduledMachine" for entry in normalized):
        referenced = {
            text for text in (*REQUEST_TIMES, ADDED_REQUEST_TIME) if any(text in entry.text for entry in normalized)
        }
        relevant_history |= {"returned", *(f"disabled for node/{text}" for text in referenced)}
    if normalized == objects:
        normalized = objects  # The caller compares by identity.
    return normalized, frozenset(relevant_history)


_BOOT_ID = re.compile(r"boot-\d+")


def _normalize_boot_ids(objects):
    """Keep only whether the Node's boot ID is the one in the slot's power-on record."""
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    current = node.body["status"]["nodeInfo"]["bootID"] if node else None
    renamed = []
    for entry in objects:
        text = _BOOT_ID.sub(lambda found: "boot-1" if found.group() == current else "boot-0", entry.text)
        renamed.append(entry if text == entry.text else store(entry.kind, json.loads(text)))
    return tuple(renamed)


def _cap_return_age(objects):
    """Cap the age of the last return unless a startup is in progress."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    annotations = slot.body["metadata"]["annotations"]
    until = annotations.get(names.ANNOTATION_RETURN_UNTIL)
    is_booting = any(entry.kind == "NodeClaim" and not entry.startup_ended for entry in objects)
    if until is None or is_booting or age_of(until) <= RETURN_OLD:
        return objects
    kept = {**annotations, names.ANNOTATION_RETURN_UNTIL: timestamp_ago(RETURN_OLD)}
    after = store(slot.kind, {**slot.body, "metadata": {**slot.body["metadata"], "annotations": kept}})
    return tuple(after if entry is slot else entry for entry in objects)


@memoized
def _is_node_reported(objects):
    """Return whether a Node still has the status that its kubelet reported."""
    nodes = by_kind(objects).get("CoreNode", ())
    return any(node.body["status"]["conditions"][0]["status"] != "Unknown" for node in nodes)


_LEADER = re.compile(r"\bm(\d+)/\1\b")
"""A lock owner such as `m2/2`: the manager's name and its generation."""


def _leaders_in_order(state):
    """Renumber the current leader, the stale leader and the lock holder from 0, keeping their order."""
    slot = next(entry for entry in state.objects if entry.kind == "Node")
    if names.ANNOTATION_LOCK_FIRST_SEEN in slot.body["metadata"]["annotations"]:
        return state  # This annotation stores the lock holder in a form that is not renumbered.
    holders = {int(number) for number in _LEADER.findall(slot.text)}
    referenced = sorted((holders | {state.generation, state.stale_leader}) - {None})
    new_numbers = {old: position for position, old in enumerate(referenced)}
    if referenced[-1] == len(referenced) - 1:
        return state
    if holders:
        text = _LEADER.sub(lambda found: f"m{new_numbers[int(found[1])]}/{new_numbers[int(found[1])]}", slot.text)
        slot = store(slot.kind, json.loads(text))
    return state._replace(
        objects=tuple(slot if entry.key == slot.key else entry for entry in state.objects),
        generation=new_numbers[state.generation],
        stale_leader=None if state.stale_leader is None else new_numbers[state.stale_leader],
    )


def _with_job_numbers(entry, new_numbers, last):
    text = _SHUTDOWN_JOB_NAME.sub(lambda found: f"s-shutdown-{new_numbers[int(found[1])]}", entry.text)
    body = json.loads(text)
    if entry.kind == "Node":
        body["metadata"]["annotations"][names.ANNOTATION_SHUTDOWN_SEQUENCE] = str(new_numbers[last])
    return store(entry.kind, body)


class State(NamedTuple):
    """One state of the model.

    Attributes:
        objects: The objects in the API server, sorted by kind and name.
        power: Whether the machine is really on.
        is_new_boot: Whether the kubelet has yet to report the boot ID of the last power-on.
        ticks_since_heartbeat: Ticks since the kubelet last ran, at most 2. Tracked until the Node turns Unknown.
        generation: Lease transitions of the current leader.
        monitoring: Whether the leader's Job monitor is following the slot.
        heartbeat_memory: The leader's heartbeat memory.
        paused: A paused reconcile.
        stale_leader: Generation of a former leader that still reconciles because it has not noticed losing the Lease.
        stale_leader_age: Ticks since it lost the Lease.
        stalled: Cluster components that are stalled.
        recent_power_off: A power-off by a Job from which the machine may still be shutting down.
        window: The window state, or None without a schedule.
        history: Claims whose startup Job was unsuspended, requests that disabled a schedule, and an automatic return
            since the schedule was enabled.
        created_names: Names of the claims that exist or existed.
        powered_on_by_user: Whether a user powered the idle machine on. Reset when a user deletes the machine's claim,
            sets the kill switch or returns the machine.
        manually_switched: Whether a user powered the machine on or off manually.
        false_shutdown: Whether a shutdown script reported success without doing anything.
        fault_free: Whether no fault has happened yet.
        intents: Remaining budget of user actions.
        faults: Remaining budget of faults.
        manual_changes: Remaining budget of manual changes.
    """

    objects: tuple[Stored, ...]
    power: bool = False
    is_new_boot: bool = False
    ticks_since_heartbeat: int = 2
    generation: int = 0
    monitoring: bool = False
    heartbeat_memory: tuple = ()
    paused: PausedReconcile | None = None
    stale_leader: int | None = None
    stale_leader_age: int = 0
    stalled: frozenset = frozenset()
    recent_power_off: PowerOff | None = None
    window: WindowState | None = None
    history: frozenset = frozenset()
    created_names: frozenset = frozenset()
    powered_on_by_user: bool = False
    manually_switched: bool = False
    false_shutdown: bool = False
    fault_free: bool = True
    intents: int = 0
    faults: int = 0
    manual_changes: int = 0

    @property
    def system(self):
        """The fields that determine the default steps, without history and budgets."""
        return self[:_SYSTEM_FIELD_COUNT]

    def covers(self, other):
        """Return whether exploring this state makes `other` redundant, given the same `system`.

        This state must allow all the steps of `other` and be checked at least as strictly.
        """
        return (
            self.intents >= other.intents
            and self.faults >= other.faults
            and self.manual_changes >= other.manual_changes
            and (self.created_names == other.created_names or not other.intents)
            and self.history >= other.history
            and self.powered_on_by_user >= other.powered_on_by_user
            and self.fault_free >= other.fault_free
            and self.manually_switched <= other.manually_switched
            and self.false_shutdown <= other.false_shutdown
        )

    @property
    def slot_deleted(self):
        """Whether the slot has been deleted."""
        return "Node" not in by_kind(self.objects)

    def canonical(self):
        """Return the state without differences that cannot affect later steps."""
        if self.slot_deleted:
            left = tuple(entry for entry in self.objects if entry.kind in ("CoreNode", "NodeReclaim"))
            return State(
                objects=tuple(entry.at_first_version for entry in left), power=self.power, ticks_since_heartbeat=0
            )
        if self.paused is not None:
            return self
        objects, relevant_history = _canonical_objects(self.objects)
        history = self.history & relevant_history if self.history else self.history
        ticks_since_heartbeat = 0 if self.power or not _is_node_reported(objects) else self.ticks_since_heartbeat
        state = self
        if (
            objects is not self.objects
            or history != self.history
            or ticks_since_heartbeat != self.ticks_since_heartbeat
        ):
            state = self._replace(objects=objects, history=history, ticks_since_heartbeat=ticks_since_heartbeat)
        if state.generation:
            state = _leaders_in_order(state)
        return _normalize_claim_names(state)

    def reconciles(self):
        """Return the leader's reconciles in the order in which they run.

        A paused reconcile is left out, because a work queue never gives one key to two workers.
        """
        keys = list(self._reconcile_keys())
        if self.paused is not None and self.paused.generation == self.generation:
            return [key for key in keys if key != self.paused.reconcile_key]
        return keys

    def _reconcile_keys(self):
        spec = self.all("Group")[0].body["spec"]
        if "ups" in spec:
            yield "ups"
        yield "slot"
        yield from (f"claim {entry.name}" for entry in self.objects if entry.kind == "NodeClaim")
        if self.monitoring:
            yield "monitor"
        yield from (f"schedule {entry.name}" for entry in self.objects if entry.kind == "ScheduledMachine")
        node = next(iter(self.all("CoreNode")), None)
        if node is not None and names.ANNOTATION_RECLAIM_REQUESTED in node.body["metadata"]["annotations"]:
            yield "request"
        if self.all("NodeReclaim"):
            yield "reclaim"
        if "wakeOnDemand" in spec:
            yield "idle"
        if "maintenance" in spec:
            yield "maintenance"

    def find(self, kind, name):
        return next((entry for entry in self.all(kind) if entry.name == name), None)

    def all(self, kind):
        return by_kind(self.objects).get(kind, ())

    def put(self, *changes):
        """Return the state with objects stored, or removed if given as (kind, name)."""
        by_key = {entry.key: entry for entry in self.objects}
        for change in changes:
            if not isinstance(change, Stored):
                by_key.pop(change, None)
                continue
            before = by_key.get(change.key)
            if before is None:
                by_key[change.key] = change
            elif not change.same_content(before):
                by_key[change.key] = change.at_version(before.version + 1)
        return self._replace(objects=tuple(by_key[key] for key in sorted(by_key)))


_SYSTEM_FIELD_COUNT = State._fields.index("history")
"""Number of leading fields that make up `State.system`."""
