"""The exploration: breadth first over states, complete within its budgets, the same in every run.

Most of what can happen happens by itself: from every state there is one *due* step, and a run of due steps is what the
system does when nobody changes their mind and nothing goes wrong. Every other step spends a budget: an intent (people),
a fault (bad luck, a crash, a pause), or a hand (somebody removes or rewrites what is ours). So the search reaches long
runs with few deviations, and every combination of so many deviations, at every point of every run.
"""

from __future__ import annotations

import gc
import time
from collections import deque
from dataclasses import dataclass, field

from slotmodel import hands, rules, world
from slotmodel.passes import Passes
from slotmodel.state import LIMIT_SUSPENDED, Suspended


class _Found(Exception):  # noqa: N818 - a result
    """A counterexample."""

    def __init__(self, rule, path):
        super().__init__(rule)
        self.rule = rule
        self.path = path


@dataclass
class Result:
    """What a search found."""

    states: int = 0
    transitions: int = 0
    seconds: float = 0.0
    complete: bool = True
    passes: int = 0
    counterexample: list = field(default_factory=list)
    rule: str = ""
    surprises: list = field(default_factory=list)

    def report(self):
        """For people."""
        speed = self.transitions / self.seconds if self.seconds else 0
        ended = "complete" if self.complete else "cut off"
        counted = f"{self.states} states, {self.transitions} transitions, {self.passes} passes of the product"
        lines = [f"{counted}, {self.seconds:.1f} s ({speed:.0f}/s), {ended}"]
        if self.rule:
            lines += [
                f"BROKEN: {self.rule}",
                *(f"  {index:3} {label}" for index, label in enumerate(self.counterexample)),
            ]
        return "\n".join(lines + [f"surprise: {text}" for text in self.surprises])


class Search:
    """Explores from some states on; what one run has explored, the next one does not explore again."""

    def __init__(self, product, *, max_seconds=3600.0):
        self._product = product
        self._passes = Passes(product)
        self._max_seconds = max_seconds
        self._errors = {}
        self._met = {}
        self._parents = {}
        self._next = {}
        self._queue = deque()
        self._rested = set()

    # --- passes -------------------------------------------------------------------------------------------------

    def _judge(self, state, outcome, upto, label, *, stopped=None):
        """Raise if a write of the pass breaks a rule; returns the claims whose power-on it released.

        Args:
            state: in which it runs.
            outcome: what it does.
            upto: index of the call before which it is cut.
            label: for people.
            stopped: the pass as it was suspended, if it goes on.
        """
        asked, armed, first, begun = state.asked, False, 0, state
        if stopped is not None:
            armed, first = stopped.armed, len(stopped.past)
            begun = state._replace(objects=stopped.view, hours=stopped.hours)
        called_back = ""
        for index, broken, excusable, fact, objects in outcome.trail:
            if index >= upto:
                break
            if broken:
                if not (excusable and armed and index == first):
                    raise world.Broken(broken, label)
                called_back = "" if excusable == "heals" else fact.name
            if fact is not None:
                before = state._replace(objects=tuple(objects[key] for key in sorted(objects)), asked=asked)
                wrong = rules.about_fact(before, fact, begun)
                if wrong:
                    raise world.Broken(wrong, label)
                asked |= rules.kept(fact)
        if called_back and upto > len(outcome.calls):
            left = next((entry for entry in outcome.objects if entry.kind == "Job" and entry.name == called_back), None)
            if left is not None:
                raise world.Broken(f"Job {called_back} lost its reason while it was released, and stays", label)
        return asked

    def _whole(self, state, which):
        """A pass of the leader from beginning to end; None if it changes nothing."""
        outcome = self._passes.outcome(state, which)
        monitoring = outcome.monitoring if which == "monitor" else state.monitoring or outcome.monitoring
        memory = state.memory if outcome.memory is None else outcome.memory
        if outcome.objects == state.objects and memory == state.memory and monitoring == state.monitoring:
            return None
        label = f"{which}: {outcome.story()}"
        asked = self._judge(state, outcome, len(outcome.calls) + 1, label)
        return label, state._replace(objects=outcome.objects, memory=memory, monitoring=monitoring, asked=asked)

    def _rivals(self, state):
        """The earlier leader, which knows nothing of its loss and of what the kubelet did, makes a pass."""
        seen = state._replace(generation=state.rival, memory=(), monitoring=True)
        for which in seen.passes():
            found = self._whole(seen, which)
            if found is not None:
                label, after = found
                kept = after._replace(generation=state.generation, memory=state.memory, monitoring=state.monitoring)
                if kept.canonical().objects != state.objects:
                    yield f"{label} (by m{state.rival})", kept

    def _crashes(self, state, which):
        """A pass that ends early: the process dies, the process pauses and another leads, a thread gets no turn."""
        outcome = self._passes.outcome(state, which)
        for index, objects, armed in outcome.cuts:
            label = f"{which}: {outcome.story(0, index)} |"
            asked = self._judge(state, outcome, index, label)
            here = state._replace(objects=objects, asked=asked, faults=state.faults - 1, spotless=False)
            wrote = any(call.effect for call in outcome.calls[:index])
            new_leader = here._replace(generation=state.generation + 1, monitoring=False, memory=())
            if wrote:
                yield f"{label} the process dies", new_leader
                yield f"{label} the last reply is lost", here._replace(monitoring=True)
            if state.suspended is None:
                stopped = self._suspended(state, which, outcome, index, armed)
                yield f"{label} the process pauses, another leads", new_leader._replace(suspended=stopped)
                yield f"{label} the thread pauses", here._replace(suspended=stopped)

    def _suspended(self, state, which, outcome, index, armed, before=None):
        past = tuple((((call.kind, call.name), self._answer(call.answer)), 0) for call in outcome.calls[:index])
        if before is not None:
            past = before.past + past[len(before.past) :]
        return Suspended(
            which=which,
            view=before.view if before else state.objects,
            past=past,
            age=before.age if before else 0,
            memory=before.memory if before else state.memory,
            generation=before.generation if before else state.generation,
            armed=armed,
            hours=before.hours if before else state.hours,
        )

    def _answer(self, answer):
        """Exceptions are no values: one of each stands for all."""
        if isinstance(answer, Exception):
            return self._errors.setdefault((type(answer), str(answer)), answer)
        return answer

    def _resume(self, state):
        """The suspended pass goes on, to its end or to another pause."""
        stopped = state.suspended
        outcome = self._passes.outcome(state, stopped.which, stopped)
        first = len(stopped.past)
        label = f"{stopped.which} (of m{stopped.generation}) goes on: {outcome.story(first)}"
        asked = self._judge(state, outcome, len(outcome.calls) + 1, label, stopped=stopped)
        after = state._replace(objects=outcome.objects, suspended=None, asked=asked)
        if stopped.generation == state.generation:
            after = after._replace(monitoring=state.monitoring or outcome.monitoring or stopped.which == "monitor")
        yield label, after
        if not state.faults:
            return
        for index, objects, armed in outcome.cuts:
            if index <= first:
                continue
            label = f"{stopped.which} (of m{stopped.generation}) goes on: {outcome.story(first, index)} | pauses"
            asked = self._judge(state, outcome, index, label, stopped=stopped)
            again = self._suspended(state, stopped.which, outcome, index, armed, stopped)
            yield (
                label,
                state._replace(objects=objects, suspended=again, asked=asked, faults=state.faults - 1, spotless=False),
            )

    # --- steps --------------------------------------------------------------------------------------------------

    def _after_the_slot(self, state):
        """What happens when the slot is gone, until nothing does."""
        for which in ("reclaim", "slot"):
            outcome = self._passes.outcome(state, which)
            if outcome.objects != state.objects:
                return f"{which}: {outcome.story()}", state._replace(objects=outcome.objects)
        return "nothing more happens", state

    def _due(self, state):
        """The one step that happens if nobody and nothing interferes."""
        stopped = state.suspended
        if stopped is not None and stopped.generation < state.generation and stopped.age >= LIMIT_SUSPENDED:
            return "the paused process is gone", state._replace(suspended=None)
        found = world.due(state)
        if found is not None:
            return found
        for which in state.passes():
            found = self._whole(state, which)
            if found is not None:
                return found
        if state.suspended is not None and state.suspended.generation == state.generation:
            return next(self._resume(state))
        return world.tick(state)

    def _steps(self, state):
        """All steps, the due one first."""
        if state.departed:
            yield self._after_the_slot(state)
            return
        yield self._due(state)
        if state.suspended is not None:
            yield from self._resume(state)
        if state.rival is not None:
            yield from self._rivals(state)
        if state.frozen:
            yield from world.reliefs(state)
        if state.intents:
            for label, after in world.intents(state):
                yield label, after._replace(intents=state.intents - 1)
        if state.hands:
            for label, after in hands.hands(state):
                yield label, after._replace(hands=state.hands - 1, spotless=False)
        if state.faults:
            for label, after in world.faults(state):
                yield label, after._replace(faults=state.faults - 1, spotless=False)
            for which in state.passes():
                yield from self._crashes(state, which)
                found = self._whole(state, which)
                if found is not None:
                    yield found[0], found[1]._replace(faults=state.faults - 1, spotless=False)
            lost = state._replace(
                generation=state.generation + 1, monitoring=False, memory=(), faults=state.faults - 1, spotless=False
            )
            yield "the process dies", lost
            if state.rival is None:
                yield "another leads, and the process goes on", lost._replace(rival=state.generation, rival_age=0)

    def run(self, starts):
        """Explore everything that is reachable within the budgets of the start states, and was not explored before.

        Returns:
            A Result; its counterexample is a shortest one in steps.
        """
        begun, passes, known = time.process_time(), self._passes.made, len(self._parents)
        result = Result()
        gc.disable()  # states are kept on purpose, and the collector would look through all of them again and again
        try:
            for label, state in starts:
                self._meet(state, None, label)
            self._explore(result, begun + self._max_seconds)
        except _Found as found:
            result.rule, result.counterexample = found.rule, found.path
        finally:
            gc.enable()
            result.states = len(self._parents) - known
            result.passes = self._passes.made - passes
            result.seconds = time.process_time() - begun
            result.surprises = sorted(self._product.surprises)
        return result

    def _explore(self, result, until):
        look_at = len(self._next) + 500
        while self._queue:
            if time.process_time() > until:
                result.complete = False
                break
            state = self._queue.popleft()
            try:
                for number, (label, step) in enumerate(self._steps(state)):
                    result.transitions += 1
                    after = self._meet(step.canonical(), state, label)
                    if number == 0:
                        self._next[state] = (label, after)
            except world.Broken as broken:
                raise _Found(broken.rule, self._path(state, [broken.label])) from broken
            if len(self._next) >= look_at:
                look_at += look_at // 4  # each look goes over all states again
                self._check_ends()
        self._check_ends()

    def _meet(self, state, before, label):
        """The state itself, which is to be explored, or one met before that covers it."""
        met = self._met.setdefault(state.system, [])
        for other in met:
            if other.covers(state):
                return other
        met.append(state)
        self._parents[state] = (before, label)
        self._queue.append(state)
        return state

    def _check_ends(self):
        """Raise if a run of due steps does not come to rest, or rests where it may not."""
        for start in self._parents:
            path, index, state = [], {}, start
            while state is not None and state not in self._rested and state not in index:
                index[state] = len(path)
                path.append(state)
                state = self._next[state][1] if state in self._next else None
            if state is None:
                continue  # it runs into what is not explored yet
            if state in index:
                why = rules.at_rest(path[index[state] :])
                if why:
                    raise _Found(why, self._path(start, [self._next[entry][0] for entry in path]))
            self._rested.update(path)

    def _path(self, state, tail):
        """What led to a state, and went on from there, for people."""
        labels = []
        while state is not None:
            state, label = self._parents[state]
            labels.append(label)
        return labels[::-1] + tail
