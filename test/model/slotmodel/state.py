"""A state of the search: everything that can make a difference later, and nothing else."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, NamedTuple

from homelab_api import names
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.slot.reclaim_request import return_grace_end
from slotmodel.stored import (
    DATED,
    NODE_OLD,
    NOW,
    PAID_OLD,
    REQUESTS,
    SPOILT,
    TICK,
    Stored,
    age_of,
    by_kind,
    instant,
    remembered,
    store,
)

if TYPE_CHECKING:
    from slotmodel.hours import Hours

LIMIT_RIVAL = 2
"""Ticks within which a leader that lost its lease finds out."""
LIMIT_SUSPENDED = 4
"""Ticks after which a suspended pass of an earlier leader is taken for dead."""


class Suspended(NamedTuple):
    """A pass that stopped in its middle: a paused leader, or a thread that got no turn.

    Attributes:
        which: the pass.
        view: what its caches showed.
        past: ((kind, name), answer), and age in ticks, of each API call that it made.
        age: ticks since it began.
        memory: what its process knew of the kubelet when it began.
        generation: lease transitions of its process.
        armed: it asked the API server last, and its next call is the release that it asked about.
        hours: of the slot's schedule, when it began.
    """

    which: str
    view: tuple[Stored, ...]
    past: tuple
    age: int
    memory: tuple
    generation: int
    armed: bool
    hours: Hours | None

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
    """Instants that are compared with those of Jobs, and with nothing else, are all the same while there is none."""
    paid = next(entry for entry in objects if entry.kind == "Node").paid
    boots = any(entry.kind == "NodeClaim" and not entry.begun for entry in objects)

    def node_age(age):
        """Whether it is older than the proof that its machine went off; the rest matters to boots alone."""
        if paid is not None and age >= paid:
            return PAID_OLD
        oldest = NODE_OLD if paid is None else min(paid, PAID_OLD) - 1
        return min(age, oldest) if boots else oldest

    aged = {
        "NodeClaim": lambda claim: claim.without_jobs,
        "Node": lambda slot: slot.without_births,
        "CoreNode": lambda node: node.aged(node_age(node.age)),
    }
    return tuple(aged[entry.kind](entry) if entry.kind in aged else entry for entry in objects)


RETURN_OLD = 3
"""Ticks after which a return is long ago."""
LOCK_WINDOW = 2
"""Ticks within which it matters when a claim was made, as long as its boot is not over."""


def _in_order(objects):
    """Of claims whose age does not matter any more only their order is kept."""
    claims = sorted((entry for entry in objects if entry.kind == "NodeClaim"), key=lambda entry: -entry.age)
    oldest = LOCK_WINDOW + len({entry.age for entry in claims})
    changed, before, rank = {}, None, oldest + 1
    for claim in claims:
        if claim.age != before:
            before, rank = claim.age, rank - 1
        if claim.age <= rank and not claim.begun:
            break  # younger ones could overtake it
        changed[claim] = claim.aged(rank)
    return tuple(changed.get(entry, entry) for entry in objects) if changed else objects


_NUMBERED = re.compile(r"s-shutdown-(\d+)")


def _renumbered(objects):
    """Numbers of shutdowns only have an order: the ones that are still named are counted anew from 1."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    told = slot.body["metadata"].get("annotations", {}).get(names.ANNOTATION_SHUTDOWN_SEQ, "0")
    last = int(told) if told != SPOILT else 0
    if last <= 1:
        return objects
    named = {int(number) for entry in objects for number in _NUMBERED.findall(entry.text)} | {last}
    if len(named) == last:
        return objects
    new = {old: place for place, old in enumerate(sorted(named), 1)}
    return tuple(sorted((_renamed(entry, new, last) for entry in objects), key=lambda entry: entry.key))


CLAIM_NAMES = ("s-p", "s-q", "s-r")
"""Names that claims of schedules have in turn: never more of them are there at once."""
_CLAIM = re.compile(r"\bs-[pqr]\b")


def _next_called_first(state):
    """Names of a schedule's claims only follow each other: the one that ended last is called by the first name."""
    last = by_kind(state.objects)["Node"][0].body["status"].get("lastClaim", {}).get("name")
    turn = CLAIM_NAMES.index(last) if last in CLAIM_NAMES else 0
    if not turn:
        return state
    return state._replace(
        objects=_all_called(state.objects, turn),
        asked=frozenset(_called(name, turn) for name in state.asked),
        stopped=(_called(state.stopped[0], turn), state.stopped[1]) if state.stopped else (),
    )


def _called(text, turn):
    """A text with the names of claims so many places further."""
    return _CLAIM.sub(lambda found: CLAIM_NAMES[CLAIM_NAMES.index(found.group()) - turn], text)


@remembered
def _all_called(objects, turn):
    renamed = (store(entry.kind, json.loads(_called(entry.text, turn))) for entry in objects)
    return tuple(sorted(renamed, key=lambda entry: entry.key))


@remembered
def _plain(objects):
    """Objects without what nobody can compare with any more, and the uids of their claims."""
    plain = tuple(entry.settled for entry in objects)
    if not any(entry.kind == "Job" for entry in plain):
        plain = _without_jobs(plain)
    plain = _by_whom(_long_returned(_renumbered(_in_order(plain))), objects)
    known = {entry.uid for entry in plain if entry.kind == "NodeClaim"}
    if any(entry.kind == "ScheduledMachine" for entry in plain):
        named = {text for text in (*REQUESTS, DATED) if any(text in entry.text for entry in plain)}
        known |= {"returned", *(f"flip node/{text}" for text in named)}
    return objects if plain == objects else plain, frozenset(known)


def _by_whom(objects, aged):
    """When the machine came up matters where somebody works at it, and if that was after our last word.

    So node and readiness are kept as younger than what a slot remembers longest.

    Args:
        objects: so far.
        aged: the same ones, with the ages that they really have.
    """
    node = next((entry for entry in objects if entry.kind == "CoreNode"), None)
    if node is None:
        return objects
    ours = _last_word(objects) if _owned(objects) else None
    ready = node.body["status"]["conditions"][0]
    kept = {key: told for key, told in ready.items() if key != "lastTransitionTime"}
    if ours is not None and "lastTransitionTime" in ready and age_of(ready["lastTransitionTime"]) < ours:
        kept["lastTransitionTime"] = instant(min(age_of(ready["lastTransitionTime"]), RETURN_OLD - 1))
    after = node if kept == ready else store(node.kind, {**node.body, "status": {"conditions": [kept]}})
    born = next(entry for entry in aged if entry.kind == "CoreNode").age
    if ours is not None and born < ours <= after.age:
        after = after.aged(min(born, RETURN_OLD - 1))
    return objects if after is node else tuple(after if entry is node else entry for entry in objects)


def _owned(objects):
    """Whether somebody works at the machine."""
    return any(
        entry.body["spec"].get("killIfCommands") for entry in objects if entry.kind in ("Node", "ScheduledMachine")
    )


def _last_word(objects):
    """Ticks since the last shutdown ended, or the last return was over; None without either."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    marks = slot.body["metadata"]["annotations"]
    told = [ShutdownRecord.read(slot.model).ended_at, return_grace_end(slot.model)]
    told += [job_ended_at(job.model) for job in objects if job.kind == "Job" and "-shutdown-" in job.name]
    ages = [round((NOW - at).total_seconds() / TICK) for at in told if at is not None]
    if names.ANNOTATION_POWER_DEBT in marks and slot.paid is not None:
        ages.append(slot.paid)
    return min(ages, default=None)


def _long_returned(objects):
    """When the machine was given back matters to claims that boot, and for a while to who switches it on."""
    slot = next(entry for entry in objects if entry.kind == "Node")
    marks = slot.body["metadata"]["annotations"]
    until = marks.get(names.ANNOTATION_RETURN_UNTIL)
    boots = any(entry.kind == "NodeClaim" and not entry.begun for entry in objects)
    if until is None or boots or age_of(until) <= RETURN_OLD:
        return objects
    kept = {**marks, names.ANNOTATION_RETURN_UNTIL: instant(RETURN_OLD)}
    after = store(slot.kind, {**slot.body, "metadata": {**slot.body["metadata"], "annotations": kept}})
    return tuple(after if entry is slot else entry for entry in objects)


@remembered
def _looks_ready(objects):
    """Whether there is a node that says that it is Ready."""
    nodes = by_kind(objects).get("CoreNode", ())
    return any(node.body["status"]["conditions"][0]["status"] == "True" for node in nodes)


_LEADER = re.compile(r"\bm(\d+)/\1\b")


def _leaders_in_order(state):
    """Of leaders only their order matters: of the present one, a rival, and the one whose lock the slot has."""
    slot = next(entry for entry in state.objects if entry.kind == "Node")
    if names.ANNOTATION_LOCK_SEEN in slot.body["metadata"]["annotations"]:
        return state  # That one holds the lock's owner in another form.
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
    """One state.

    Attributes:
        objects: what the API server stores, by kind and name.
        power: whether the machine is truly on.
        silent: ticks since its kubelet ran last, at most 2, as long as a Ready node does not know of it.
        generation: lease transitions of the leader.
        monitoring: whether the leader follows the slot's operation.
        memory: what the leader knows of the kubelet.
        suspended: a pass that stopped in its middle.
        rival: lease transitions of an earlier leader that does not know yet that it lost; it makes whole passes.
        rival_age: ticks since it lost.
        frozen: parts of the world that get no turn.
        stopped: (uid of the asker, ticks since) of the power-off that a Job of ours sent last; () after a while.
        hours: of the slot's schedule; None for a slot that follows no clock.
        asked: claims whose power-on was released already, requests for which a schedule was switched off, and whether
            the machine returned by itself since somebody enabled its schedule.
        made: claims that exist or existed.
        at_work: its owner switched the machine on while it was nobody else's, and has not left it to anybody.
        meddled: somebody switched the machine by hand.
        lied: a shutdown script reported success and did nothing.
        spotless: nothing has gone wrong yet.
        intents: how many more times people change their minds.
        faults: how many more things go wrong.
        hands: how many more times somebody lays hands on objects and marks of ours.
    """

    objects: tuple[Stored, ...]
    power: bool = False
    silent: int = 2
    generation: int = 0
    monitoring: bool = False
    memory: tuple = ()
    suspended: Suspended | None = None
    rival: int | None = None
    rival_age: int = 0
    frozen: frozenset = frozenset()
    stopped: tuple = ()
    hours: Hours | None = None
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
        """What decides about all that happens by itself; the rest says what else may, and what is held against it."""
        return self[:_OF_SYSTEM]

    def covers(self, other):
        """Whether a state of the same system can do all that this one can, and is excused for no more than this one."""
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
        """Whether the slot is gone, and with it all that the search is about but its owner's veto."""
        return "Node" not in by_kind(self.objects)

    def canonical(self):
        """The state without what nobody can compare with any more."""
        if self.departed:
            left = tuple(entry for entry in self.objects if entry.kind in ("CoreNode", "NodeReclaim"))
            return State(objects=tuple(entry.settled for entry in left), power=self.power, silent=0)
        if self.suspended is not None:
            return self
        objects, known = _plain(self.objects)
        asked = self.asked & known if self.asked else self.asked
        silent = 0 if self.power or not _looks_ready(objects) else self.silent
        state = self
        if objects is not self.objects or asked != self.asked or silent != self.silent:
            state = self._replace(objects=objects, asked=asked, silent=silent)
        if state.generation:
            state = _leaders_in_order(state)
        return state if state.hours is None else _next_called_first(state)

    def passes(self):
        """The passes that the leader makes, in the order in which they have their turn.

        No queue gives a key to two workers: while one of its threads pauses in a pass, that pass is not made again.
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
        """With objects stored, or removed if given as (kind, name)."""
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


_OF_SYSTEM = State._fields.index("asked")
"""How many of the fields, the first ones, make up the system."""
