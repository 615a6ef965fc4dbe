"""What passes of the product do, remembered by what they looked at.

A pass is a function of the answers that it gets, and it looks at little: one that takes no lock does not care who
leads. So what passes did is kept in a tree of questions: whoever would get the same answers as a pass that was run
already does the same, whatever else is different. The questions stand in the order in which the product asks them, so
that each one is only asked where the answers before it led there.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from homelab_autoscaler.slot.reclaim_request import last_handled_request
from slotmodel import rules
from slotmodel.stage import SLOT
from slotmodel.stored import by_kind


class _Question(NamedTuple):
    about: str
    """A kind of objects, or one of `_FACTS`."""
    answers: dict
    """Answer -> the next question, or a Script."""


def _taken_uids(state):
    """Uids that somebody may still remember."""
    taken = {pod.body["job"] for pod in state.all("Pod")}
    handled = None if state.departed else last_handled_request(state.find("Node", SLOT).model)
    if handled is not None:
        taken.add(handled.reclaim_uid)
    return frozenset(taken | state.suspended.uids() if state.suspended is not None else taken)


_FACTS = {
    "generation": lambda state: state.generation,
    "memory": lambda state: state.memory,
    "open": lambda state: state.hours is not None and state.hours.open,
    "uids": _taken_uids,
    "late": lambda state: "pods" in state.frozen,
}


def _answer(state, about):
    fact = _FACTS.get(about)
    return fact(state) if fact is not None else by_kind(state.objects).get(about, ())


@dataclass(eq=False)
class Outcome:
    """What a pass does to the objects, with every point at which it can be cut."""

    calls: list
    objects: tuple
    memory: tuple | None
    """What its process knows of the kubelet afterwards; None if it did not look."""
    monitoring: bool
    trail: list
    """(index of the call, broken rule, excusable, fact, objects before it) of each write."""
    cuts: list
    """(index of the call before which it can be cut, objects at that point, armed)."""
    _stories: dict = field(default_factory=dict)

    def story(self, first=0, last=None):
        """The writes of its calls from `first` to before `last`, for people."""
        found = self._stories.get((first, last))
        if found is None:
            told = [str(call) for call in self.calls[first:last] if call.effect or isinstance(call.answer, Exception)]
            found = self._stories[first, last] = ", ".join(told) or "nothing"
        return found


class _Script:
    """The calls of a pass, for all who would make the same ones."""

    def __init__(self, calls, first, memory, monitoring):
        self._calls, self._first, self._memory, self._monitoring = calls, first, memory, monitoring
        self._outcomes = {}

    def among(self, objects):
        """The Outcome among these objects."""
        found = self._outcomes.get(objects)
        if found is None:
            found = self._outcomes[objects] = Outcome(
                self._calls, objects, self._memory, self._monitoring, trail=[], cuts=[]
            )
            if any(call.effect for call in self._calls):
                self._play(found)
        return found

    def _play(self, outcome):
        """Cuts are before each write, and before the first call after one; not where the pass stands already."""
        current, wrote, asked = {entry.key: entry for entry in outcome.objects}, False, False
        for index, call in enumerate(self._calls):
            writes = call.effect is not None
            if index >= self._first and (writes or wrote):
                outcome.cuts.append((index, _sorted(current), asked and writes))
            wrote = writes and index >= self._first
            asked = not writes and (asked or call.kind == "NodeReclaim")
            if writes:
                before, after = call.effect
                outcome.trail.append((index, *rules.at_write(current, before, after), dict(current)))
                if after is None:
                    del current[before.key]
                else:
                    current[after.key] = after
        outcome.objects = _sorted(current)


def _sorted(world):
    return tuple(world[key] for key in sorted(world))


class Passes:
    """Makes passes, and each of them once.

    Attributes:
        made: how many were run.
    """

    def __init__(self, product):
        self._product = product
        self._stage = product.stage
        self._known = {}
        self.made = 0

    def outcome(self, state, which, suspended=None):
        """What a pass does in this state; `suspended`: as it was stopped, if it only goes on."""
        found = self._known.get((which, suspended))
        while found.__class__ is _Question:
            found = found.answers.get(_answer(state, found.about))
        if found is None:
            found = self._perform(state, which, suspended)
        return found.among(state.objects)

    def _perform(self, state, which, suspended):
        self.made += 1
        stage = self._stage
        facts = {about: tell(state) for about, tell in _FACTS.items()}
        if suspended is None:
            stage.begin(state.objects, facts)
        else:
            facts |= {
                "generation": suspended.generation,
                "memory": suspended.memory,
                "open": suspended.hours is not None and suspended.hours.open,
            }
            stage.begin(state.objects, facts, view=suspended.view, past=suspended.past, age=suspended.age)
        memory = self._product.run(which)
        script = _Script(stage.calls, len(stage.past), memory, stage.monitoring)
        answers, key = self._known, (which, suspended)
        for about in stage.looked:
            question = answers.setdefault(key, _Question(about, {}))
            if question.about != about:
                raise AssertionError(f"{which} asks for {about} where it asked for {question.about} before")
            answers, key = question.answers, _answer(state, about)
        answers[key] = script
        return script
