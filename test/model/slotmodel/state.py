"""A state of the search, and its reduction to a canonical form without irrelevant differences."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, NamedTuple

from homelab_api import names
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.slot.reclaim_request import return_grace_end
from slotmodel.object_store import (
    CORRUPT,
    DATED,
    NODE_OLD,
    NOW,
    REQUESTS,
    SHUTDOWN_OLD,
    TICK,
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


class PausedReconcile(NamedTuple):
    """A reconcile that is paused because its process or thread is not running.

    Attributes:
        which: The name of the reconcile.
        view: The objects in its caches.
        past: (((kind, name), response), age in ticks) for each API call so far.
        age: Ticks since it began.
        memory: Its process's heartbeat memory when it began.
        generation: Lease transitions of its process.
        armed: Whether it has finished the uncached check and its next call is the write.
        hours: The window state when it began.
    """

    which: str
    view: tuple[Stored, ...]
    past: tuple
    age: int
    memory: tuple
    generation: int
    armed: bool
    hours: WindowState | None

    def older(self):
        return self._replace(
            view=tuple(entry.shifted for entry in self.view),
            past=tuple(((asked, _older(answer)), age + 1) for (asked, answer), age in self.past),
            age=self.age + 1,
        )

    def uids(self):
        found = {entry.uid for entry in self.view}
        for (_, answer), _ in self.past:
            if isinstance(answer, Stored):
                found.add(answer.uid)
            elif isinstance(answer, tuple):
                found |= {entry.uid for entry in answer}
        return frozenset(found)


def _older(answer):
    if isinstance(answer, Stored):
        return answer.shifted
    if isinstance(answer, tuple):
        return tuple(entry.shifted for entry in answer)
    return answer


def _without_jobs(objects):
    """Normalize the timestamps that are only compared with Jobs. For use when no Job exists."""
    paid = next(entry for entry in objects if entry.kind == "Node").paid
    boots = any(entry.kind == "NodeClaim" and not entry.begun for entry in objects)

    def node_age(age):
        """Keep whether the Node predates the confirmed power-off. The exact age matters only during a startup."""
        if paid is not None and age >= paid:
            return SHUTDOWN_OLD
        oldest = NODE_OLD if paid is None else min(paid, SHUTDOWN_OLD) - 1
        return min(age, oldest) if boots else oldest

    aged = {
        "NodeClaim": lambda claim: claim.without_jobs,
        "Node": lambda slot: slot.without_births,
        "CoreNode": lambda node: node.aged(node_age(node.age)),
    }
    return tuple(aged[entry.kind](entry) if entry.kind in aged else entry for entry in objects)


RETURN_OLD = 3
"""Ticks after which the exact time of a return no longer matters."""
LOCK_WINDOW = 2
"""Ticks for which the creation time of a booting claim matters."""


def _normalize_claim_ages(objects):
    """Keep only the relative order of claims whose exact age no longer matters."""
    claims = sorted((entry for entry in objects if entry.kind == "NodeClaim"), key=lambda entry: -entry.age)
    oldest = LOCK_WINDOW + len({entry.age for entry in claims})
    changed, before, rank = {}, None, oldest + 1
    for claim in claims:
        if claim.age != before:
            before, rank = claim.age, rank - 1
        if claim.age <= rank and not claim.begun:
            break  # Younger claims could otherwise overtake this one.
        changed[claim] = claim.aged(rank)
    return tuple(changed.get(entry, entry) for entry in objects) if changed else objects


_NUMBERED = re.compile(r"s-shutdown-(\d+)")


def _renumbered(objects):
    """Renumber the shutdown Jobs that are still referenced from 1, keeping their order."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    sequence = slot.body["metadata"].get("annotations", {}).get(names.ANNOTATION_SHUTDOWN_SEQ, "0")
    last = int(sequence) if sequence != CORRUPT else 0
    if last <= 1:
        return objects
    named = {int(number) for entry in objects for number in _NUMBERED.findall(entry.text)} | {last}
    if len(named) == last:
        return objects
    new = {old: place for place, old in enumerate(sorted(named), 1)}
    return tuple(sorted((_renamed(entry, new, last) for entry in objects), key=lambda entry: entry.key))


CLAIM_NAMES = ("s-p", "s-q", "s-r")
"""Names that schedule claims use in rotation. No more than three exist at once."""
_CLAIM = re.compile(r"\bs-[pqr]\b")


def _normalize_claim_names(state):
    """Rotate the names of schedule claims so that the last ended claim has the first name."""
    last = by_kind(state.objects)["Node"][0].body["status"].get("lastClaim", {}).get("name")
    turn = CLAIM_NAMES.index(last) if last in CLAIM_NAMES else 0
    if not turn:
        return state
    return state._replace(
        objects=_rotate_object_names(state.objects, turn),
        asked=frozenset(_rotate_names(name, turn) for name in state.asked),
        stopped=(_rotate_names(state.stopped[0], turn), state.stopped[1]) if state.stopped else (),
    )


def _rotate_names(text, turn):
    """Rotate the claim names in `text` back by `turn` positions."""
    return _CLAIM.sub(lambda found: CLAIM_NAMES[CLAIM_NAMES.index(found.group()) - turn], text)


@memoized
def _rotate_object_names(objects, turn):
    renamed = (store(entry.kind, json.loads(_rotate_names(entry.text, turn))) for entry in objects)
    return tuple(sorted(renamed, key=lambda entry: entry.key))


@memoized
def _canonical_objects(objects):
    """Return the canonical objects and the entries of `State.asked` that are still relevant."""
    plain = tuple(entry.settled for entry in objects)
    if not any(entry.kind == "Job" for entry in plain):
        plain = _without_jobs(plain)
    plain = _normalize_node_times(_cap_return_age(_renumbered(_normalize_claim_ages(plain))), objects)
    known = {entry.uid for entry in plain if entry.kind == "NodeClaim"}
    if any(entry.kind == "ScheduledMachine" for entry in plain):
        named = {text for text in (*REQUESTS, DATED) if any(text in entry.text for entry in plain)}
        known |= {"returned", *(f"flip node/{text}" for text in named)}
    return objects if plain == objects else plain, frozenset(known)


def _normalize_node_times(objects, aged):
    """Keep only the Node timestamps that are needed to detect a manual power-on.

    They matter if the machine has an owner and came up after the last shutdown or return.

    Args:
        objects: The objects as normalized so far.
        aged: The same objects with their real ages.
    """
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    if node is None:
        return objects
    operation_age = _ticks_since_last_operation(objects) if _owned(objects) else None
    ready = node.body["status"]["conditions"][0]
    kept = {key: value for key, value in ready.items() if key != "lastTransitionTime"}
    if (
        operation_age is not None
        and "lastTransitionTime" in ready
        and age_of(ready["lastTransitionTime"]) < operation_age
    ):
        kept["lastTransitionTime"] = timestamp_ago(min(age_of(ready["lastTransitionTime"]), RETURN_OLD - 1))
    after = node if kept == ready else store(node.kind, {**node.body, "status": {"conditions": [kept]}})
    node_age = next(entry for entry in aged if entry.kind == "CoreNode").age
    if operation_age is not None and node_age < operation_age <= after.age:
        after = after.aged(min(node_age, RETURN_OLD - 1))
    return objects if after is node else tuple(after if entry is node else entry for entry in objects)


def _owned(objects):
    """Return whether the machine has an owner."""
    return any(
        entry.body["spec"].get("killIfCommands") for entry in objects if entry.kind in ("Node", "ScheduledMachine")
    )


def _ticks_since_last_operation(objects):
    """Return the ticks since the last shutdown or return ended, or None if there was neither."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    annotations = slot.body["metadata"]["annotations"]
    end_times = [ShutdownRecord.read(slot.model).ended_at, return_grace_end(slot.model)]
    end_times += [job_ended_at(job.model) for job in objects if job.kind == "Job" and "-shutdown-" in job.name]
    ages = [round((NOW - at).total_seconds() / TICK) for at in end_times if at is not None]
    if names.ANNOTATION_POWER_DEBT in annotations and slot.paid is not None:
        ages.append(slot.paid)
    return min(ages, default=None)


def _cap_return_age(objects):
    """Cap the age of the last return unless a startup is in progress."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    annotations = slot.body["metadata"]["annotations"]
    until = annotations.get(names.ANNOTATION_RETURN_UNTIL)
    boots = any(entry.kind == "NodeClaim" and not entry.begun for entry in objects)
    if until is None or boots or age_of(until) <= RETURN_OLD:
        return objects
    kept = {**annotations, names.ANNOTATION_RETURN_UNTIL: timestamp_ago(RETURN_OLD)}
    after = store(slot.kind, {**slot.body, "metadata": {**slot.body["metadata"], "annotations": kept}})
    return tuple(after if entry is slot else entry for entry in objects)


@memoized
def _looks_ready(objects):
    """Return whether a Node reports Ready."""
    nodes = by_kind(objects).get("CoreNode", ())
    return any(node.body["status"]["conditions"][0]["status"] == "True" for node in nodes)


_LEADER = re.compile(r"\bm(\d+)/\1\b")


def _leaders_in_order(state):
    """Renumber the current leader, the stale leader and the lock holder from 0, keeping their order."""
    slot = next(entry for entry in state.objects if entry.kind == "Node")
    if names.ANNOTATION_LOCK_SEEN in slot.body["metadata"]["annotations"]:
        return state  # This annotation stores the lock holder in a form that is not renumbered.
    holders = {int(number) for number in _LEADER.findall(slot.text)}
    named = sorted(holders | {state.generation} | ({state.rival} if state.rival is not None else set()))
    new = {old: place for place, old in enumerate(named)}
    if named[-1] == len(named) - 1:
        return state
    if holders:
        text = _LEADER.sub(lambda found: f"m{new[int(found[1])]}/{new[int(found[1])]}", slot.text)
        slot = store(slot.kind, json.loads(text))
    return state._replace(
        objects=tuple(slot if entry.key == slot.key else entry for entry in state.objects),
        generation=new[state.generation],
        rival=None if state.rival is None else new[state.rival],
    )


def _renamed(entry, new, last):
    text = _NUMBERED.sub(lambda found: f"s-shutdown-{new[int(found[1])]}", entry.text)
    body = json.loads(text)
    if entry.kind == "Node":
        body["metadata"]["annotations"][names.ANNOTATION_SHUTDOWN_SEQ] = str(new[last])
    return store(entry.kind, body)


class State(NamedTuple):
    """One state of the model.

    Attributes:
        objects: The objects in the API server, sorted by kind and name.
        power: Whether the machine is really on.
        silent: Ticks since the kubelet last ran, at most 2. Tracked only while the Node is Ready.
        generation: Lease transitions of the current leader.
        monitoring: Whether the leader's Job monitor is following the slot.
        memory: The leader's heartbeat memory.
        suspended: A paused reconcile.
        rival: Generation of a former leader that still reconciles because it has not noticed losing the Lease.
        rival_age: Ticks since it lost the Lease.
        frozen: Cluster components that are stalled.
        stopped: (requester UID, ticks since) of a recent power-off by a Job, or ().
        hours: The window state, or None without a schedule.
        asked: History: claims whose startup Job was unsuspended, requests that disabled a schedule, and an automatic
            return since the schedule was enabled.
        made: Names of the claims that exist or existed.
        at_work: Whether the owner powered the idle machine on and is still using it.
        meddled: Whether a user powered the machine on or off manually.
        lied: Whether a shutdown script reported success without doing anything.
        spotless: Whether no fault has happened yet.
        intents: Remaining budget of user actions.
        faults: Remaining budget of faults.
        hands: Remaining budget of manual changes.
    """

    objects: tuple[Stored, ...]
    power: bool = False
    silent: int = 2
    generation: int = 0
    monitoring: bool = False
    memory: tuple = ()
    suspended: PausedReconcile | None = None
    rival: int | None = None
    rival_age: int = 0
    frozen: frozenset = frozenset()
    stopped: tuple = ()
    hours: WindowState | None = None
    asked: frozenset = frozenset()
    made: frozenset = frozenset()
    at_work: bool = False
    meddled: bool = False
    lied: bool = False
    spotless: bool = True
    intents: int = 0
    faults: int = 0
    hands: int = 0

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
            and self.hands >= other.hands
            and (self.made == other.made or not other.intents)
            and self.asked >= other.asked
            and self.at_work >= other.at_work
            and self.spotless >= other.spotless
            and self.meddled <= other.meddled
            and self.lied <= other.lied
        )

    @property
    def departed(self):
        """Whether the slot has been deleted."""
        return "Node" not in by_kind(self.objects)

    def canonical(self):
        """Return the state without differences that cannot affect later steps."""
        if self.departed:
            left = tuple(entry for entry in self.objects if entry.kind in ("CoreNode", "NodeReclaim"))
            return State(objects=tuple(entry.settled for entry in left), power=self.power, silent=0)
        if self.suspended is not None:
            return self
        objects, known = _canonical_objects(self.objects)
        asked = self.asked & known if self.asked else self.asked
        silent = 0 if self.power or not _looks_ready(objects) else self.silent
        state = self
        if objects is not self.objects or asked != self.asked or silent != self.silent:
            state = self._replace(objects=objects, asked=asked, silent=silent)
        if state.generation:
            state = _leaders_in_order(state)
        return state if state.hours is None else _normalize_claim_names(state)

    def passes(self):
        """Return the leader's reconciles in the order in which they run.

        A paused reconcile is left out, because a work queue never gives one key to two workers.
        """
        stopped = self.suspended
        paused = stopped.which if stopped is not None and stopped.generation == self.generation else ""
        return [which for which in self._turns() if which != paused]

    def _turns(self):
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

    def find(self, kind, name):
        return next((entry for entry in self.all(kind) if entry.name == name), None)

    def all(self, kind):
        return by_kind(self.objects).get(kind, ())

    def put(self, *changes):
        """Return the state with objects stored, or removed if given as (kind, name)."""
        world = {entry.key: entry for entry in self.objects}
        for change in changes:
            if not isinstance(change, Stored):
                world.pop(change, None)
                continue
            before = world.get(change.key)
            if before is None:
                world[change.key] = change
            elif not change.same_content(before):
                world[change.key] = change.at_version(before.version + 1)
        return self._replace(objects=tuple(world[key] for key in sorted(world)))


_SYSTEM_FIELD_COUNT = State._fields.index("asked")
"""Number of leading fields that make up `State.system`."""
