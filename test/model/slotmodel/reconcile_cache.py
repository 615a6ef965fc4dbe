"""Memoizes reconciles by the inputs they read.

A reconcile is deterministic and reads only a small part of the state. Results are stored in a decision tree with one
level per input, in the order in which the controller reads them. States that agree on those inputs share one execution.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from homelab_autoscaler.slot.reclaim_request import last_handled_request
from slotmodel import invariants
from slotmodel.fake_api import SLOT
from slotmodel.object_store import by_kind


class _TreeNode(NamedTuple):
    about: str
    """The input to read: an object kind or a key of `_FACTS`."""
    answers: dict
    """Maps the input's value to the next tree node or to a recorded reconcile."""


def _taken_uids(state):
    """Return the UIDs that may still be referenced and must not be reused."""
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


def _read_input(state, about):
    fact = _FACTS.get(about)
    return fact(state) if fact is not None else by_kind(state.objects).get(about, ())


@dataclass(eq=False)
class ReconcileOutcome:
    """The effect of a reconcile on the objects, and the points at which it can be interrupted."""

    calls: list
    objects: tuple
    memory: tuple | None
    """The process's heartbeat memory afterwards, or None if the reconcile did not read it."""
    monitoring: bool
    trail: list
    """For each write: (call index, violation, excusable, event, objects before the write)."""
    cuts: list
    """For each interruption point: (index of the next call, objects at that point, armed)."""
    _stories: dict = field(default_factory=dict)

    def describe(self, first=0, last=None):
        """Describe the writes and errors in `calls[first:last]`."""
        found = self._stories.get((first, last))
        if found is None:
            descriptions = [
                str(call) for call in self.calls[first:last] if call.effect or isinstance(call.answer, Exception)
            ]
            found = self._stories[first, last] = ", ".join(descriptions) or "nothing"
        return found


class _RecordedReconcile:
    """The recorded API calls of a reconcile, shared by all states with the same inputs."""

    def __init__(self, calls, first, memory, monitoring):
        self._calls, self._first, self._memory, self._monitoring = calls, first, memory, monitoring
        self._outcomes = {}

    def apply_to(self, objects):
        """Return the result of applying the calls to `objects`."""
        found = self._outcomes.get(objects)
        if found is None:
            found = self._outcomes[objects] = ReconcileOutcome(
                self._calls, objects, self._memory, self._monitoring, trail=[], cuts=[]
            )
            if any(call.effect for call in self._calls):
                self._play(found)
        return found

    def _play(self, outcome):
        """Apply the writes, and record an interruption point before and after each new one."""
        current, wrote, asked = {entry.key: entry for entry in outcome.objects}, False, False
        for index, call in enumerate(self._calls):
            writes = call.effect is not None
            if index >= self._first and (writes or wrote):
                outcome.cuts.append((index, _sorted(current), asked and writes))
            wrote = writes and index >= self._first
            asked = not writes and (asked or call.kind == "NodeReclaim")
            if writes:
                before, after = call.effect
                outcome.trail.append((index, *invariants.check_write(current, before, after), dict(current)))
                if after is None:
                    del current[before.key]
                else:
                    current[after.key] = after
        outcome.objects = _sorted(current)


def _sorted(world):
    return tuple(world[key] for key in sorted(world))


class ReconcileCache:
    """Runs each distinct reconcile once.

    Attributes:
        made: Number of reconciles that were actually run.
    """

    def __init__(self, product):
        self._product = product
        self._stage = product.stage
        self._known = {}
        self.made = 0

    def outcome(self, state, which, suspended=None):
        """Return the result of reconcile `which` in this state, resuming `suspended` if given."""
        found = self._known.get((which, suspended))
        while found.__class__ is _TreeNode:
            found = found.answers.get(_read_input(state, found.about))
        if found is None:
            found = self._perform(state, which, suspended)
        return found.apply_to(state.objects)

    def _perform(self, state, which, suspended):
        self.made += 1
        stage = self._stage
        facts = {about: read_fact(state) for about, read_fact in _FACTS.items()}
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
        script = _RecordedReconcile(stage.calls, len(stage.past), memory, stage.monitoring)
        answers, key = self._known, (which, suspended)
        for about in stage.looked:
            question = answers.setdefault(key, _TreeNode(about, {}))
            if question.about != about:
                raise AssertionError(f"{which} asks for {about} where it asked for {question.about} before")
            answers, key = question.answers, _read_input(state, about)
        answers[key] = script
        return script
