"""Deterministic breadth-first search over all states within the given budgets.

Every state has one default step: what happens without user actions or failures. The other steps spend a budget: an
intent (user action), a fault (failure, crash or pause) or a manual change. The search therefore covers long runs with a
few deviations, in every combination and at every point.
"""

from __future__ import annotations

import gc
import time
from collections import deque
from dataclasses import dataclass, field

from slotmodel import chaos, invariants, world
from slotmodel.reconcile_cache import ReconcileCache
from slotmodel.state import MAX_PAUSE_TICKS, PausedReconcile


class _Counterexample(Exception):  # noqa: N818 - a result
    """Raised to stop the search when an invariant is violated."""

    def __init__(self, rule, path):
        super().__init__(rule)
        self.rule = rule
        self.path = path


@dataclass
class SearchResult:
    """Statistics of a search, and its counterexample if it found one."""

    states: int = 0
    transitions: int = 0
    seconds: float = 0.0
    complete: bool = True
    passes: int = 0
    counterexample: list = field(default_factory=list)
    rule: str = ""
    surprises: list = field(default_factory=list)

    def report(self):
        """Return a readable summary."""
        speed = self.transitions / self.seconds if self.seconds else 0
        ended = "complete" if self.complete else "cut off"
        counted = f"{self.states} states, {self.transitions} transitions, {self.passes} reconciles"
        lines = [f"{counted}, {self.seconds:.1f} s ({speed:.0f}/s), {ended}"]
        if self.rule:
            lines += [
                f"BROKEN: {self.rule}",
                *(f"  {index:3} {label}" for index, label in enumerate(self.counterexample)),
            ]
        return "\n".join(lines + [f"unexpected exception: {text}" for text in self.surprises])


class Search:
    """Explores the state space. Later runs skip states that earlier runs explored."""

    def __init__(self, product, *, max_seconds=3600.0):
        self._product = product
        self._passes = ReconcileCache(product)
        self._max_seconds = max_seconds
        self._errors = {}
        self._visited = {}
        self._parents = {}
        self._next = {}
        self._queue = deque()
        self._converged = set()

    def _check_writes(self, state, outcome, upto, label, *, stopped=None):
        """Check the writes of a reconcile and return the updated `State.asked`.

        Args:
            state: The state in which the reconcile runs.
            outcome: The result of the reconcile.
            upto: Index of the call before which it is interrupted.
            label: Description of the step.
            stopped: The paused reconcile, if this one resumes it.

        Raises:
            InvariantViolation: A write violates an invariant.
        """
        asked, armed, first, begun = state.asked, False, 0, state
        if stopped is not None:
            armed, first = stopped.armed, len(stopped.past)
            begun = state._replace(objects=stopped.view, hours=stopped.hours)
        job_to_revoke = ""
        for index, broken, excusable, fact, objects in outcome.trail:
            if index >= upto:
                break
            if broken:
                if not (excusable and armed and index == first):
                    raise world.InvariantViolation(broken, label)
                job_to_revoke = "" if excusable == "heals" else fact.name
            if fact is not None:
                before = state._replace(objects=tuple(objects[key] for key in sorted(objects)), asked=asked)
                wrong = invariants.check_event(before, fact, begun)
                if wrong:
                    raise world.InvariantViolation(wrong, label)
                asked |= invariants.history_entries(fact)
        if job_to_revoke and upto > len(outcome.calls):
            left = next(
                (entry for entry in outcome.objects if entry.kind == "Job" and entry.name == job_to_revoke), None
            )
            if left is not None:
                raise world.InvariantViolation(
                    f"Job {job_to_revoke} lost its reason while it was released, and stays", label
                )
        return asked

    def _full_reconcile(self, state, which):
        """Return the step for an uninterrupted reconcile, or None if it changes nothing."""
        outcome = self._passes.outcome(state, which)
        monitoring = outcome.monitoring if which == "monitor" else state.monitoring or outcome.monitoring
        memory = state.memory if outcome.memory is None else outcome.memory
        if outcome.objects == state.objects and memory == state.memory and monitoring == state.monitoring:
            return None
        label = f"{which}: {outcome.describe()}"
        asked = self._check_writes(state, outcome, len(outcome.calls) + 1, label)
        return label, state._replace(objects=outcome.objects, memory=memory, monitoring=monitoring, asked=asked)

    def _stale_leader_steps(self, state):
        """Yield reconciles by a former leader that has not noticed losing its Lease. It has no heartbeat memory."""
        seen = state._replace(generation=state.rival, memory=(), monitoring=True)
        for which in seen.passes():
            found = self._full_reconcile(seen, which)
            if found is not None:
                label, after = found
                kept = after._replace(generation=state.generation, memory=state.memory, monitoring=state.monitoring)
                if kept.canonical().objects != state.objects:
                    yield f"{label} (by m{state.rival})", kept

    def _interruptions(self, state, which):
        """Yield interruptions of a reconcile: a crash, a lost response, a paused process or a paused thread."""
        outcome = self._passes.outcome(state, which)
        for index, objects, armed in outcome.cuts:
            label = f"{which}: {outcome.describe(0, index)} |"
            asked = self._check_writes(state, outcome, index, label)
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
        past = tuple((((call.kind, call.name), self._intern_error(call.answer)), 0) for call in outcome.calls[:index])
        if before is not None:
            past = before.past + past[len(before.past) :]
        return PausedReconcile(
            which=which,
            view=before.view if before else state.objects,
            past=past,
            age=before.age if before else 0,
            memory=before.memory if before else state.memory,
            generation=before.generation if before else state.generation,
            armed=armed,
            hours=before.hours if before else state.hours,
        )

    def _intern_error(self, answer):
        """Intern exceptions so that equal errors give equal states."""
        if isinstance(answer, Exception):
            return self._errors.setdefault((type(answer), str(answer)), answer)
        return answer

    def _resume(self, state):
        """Yield the steps in which the paused reconcile finishes or pauses again."""
        stopped = state.suspended
        outcome = self._passes.outcome(state, stopped.which, stopped)
        first = len(stopped.past)
        label = f"{stopped.which} (of m{stopped.generation}) goes on: {outcome.describe(first)}"
        asked = self._check_writes(state, outcome, len(outcome.calls) + 1, label, stopped=stopped)
        after = state._replace(objects=outcome.objects, suspended=None, asked=asked)
        if stopped.generation == state.generation:
            after = after._replace(monitoring=state.monitoring or outcome.monitoring or stopped.which == "monitor")
        yield label, after
        if not state.faults:
            return
        for index, objects, armed in outcome.cuts:
            if index <= first:
                continue
            label = f"{stopped.which} (of m{stopped.generation}) goes on: {outcome.describe(first, index)} | pauses"
            asked = self._check_writes(state, outcome, index, label, stopped=stopped)
            again = self._suspended(state, stopped.which, outcome, index, armed, stopped)
            yield (
                label,
                state._replace(objects=objects, suspended=again, asked=asked, faults=state.faults - 1, spotless=False),
            )

    def _cleanup_step(self, state):
        """Return the next cleanup step after the slot was deleted."""
        for which in ("reclaim", "slot"):
            outcome = self._passes.outcome(state, which)
            if outcome.objects != state.objects:
                return f"{which}: {outcome.describe()}", state._replace(objects=outcome.objects)
        return "nothing more happens", state

    def _default_step(self, state):
        """Return the step that happens without user actions or faults."""
        stopped = state.suspended
        if stopped is not None and stopped.generation < state.generation and stopped.age >= MAX_PAUSE_TICKS:
            return "the paused process is gone", state._replace(suspended=None)
        found = world.default_step(state)
        if found is not None:
            return found
        for which in state.passes():
            found = self._full_reconcile(state, which)
            if found is not None:
                return found
        if state.suspended is not None and state.suspended.generation == state.generation:
            return next(self._resume(state))
        return world.tick(state)

    def _steps(self, state):
        """Yield all possible steps, the default step first."""
        if state.departed:
            yield self._cleanup_step(state)
            return
        yield self._default_step(state)
        if state.suspended is not None:
            yield from self._resume(state)
        if state.rival is not None:
            yield from self._stale_leader_steps(state)
        if state.frozen:
            yield from world.recoveries(state)
        if state.intents:
            for label, after in world.intents(state):
                yield label, after._replace(intents=state.intents - 1)
        if state.hands:
            for label, after in chaos.manual_changes(state):
                yield label, after._replace(hands=state.hands - 1, spotless=False)
        if state.faults:
            for label, after in world.faults(state):
                yield label, after._replace(faults=state.faults - 1, spotless=False)
            for which in state.passes():
                yield from self._interruptions(state, which)
                found = self._full_reconcile(state, which)
                if found is not None:
                    yield found[0], found[1]._replace(faults=state.faults - 1, spotless=False)
            lost = state._replace(
                generation=state.generation + 1, monitoring=False, memory=(), faults=state.faults - 1, spotless=False
            )
            yield "the process dies", lost
            if state.rival is None:
                yield "another leads, and the process goes on", lost._replace(rival=state.generation, rival_age=0)

    def run(self, starts):
        """Explore all new states that are reachable within the budgets of the initial states.

        Returns:
            The result. Its counterexample, if any, has the fewest possible steps.
        """
        begun, passes, known = time.process_time(), self._passes.made, len(self._parents)
        result = SearchResult()
        gc.disable()  # States are kept on purpose, and the collector would scan all of them repeatedly.
        try:
            for label, state in starts:
                self._visit(state, None, label)
            self._explore(result, begun + self._max_seconds)
        except _Counterexample as found:
            result.rule, result.counterexample = found.rule, found.path
        finally:
            gc.enable()
            result.states = len(self._parents) - known
            result.passes = self._passes.made - passes
            result.seconds = time.process_time() - begun
            result.surprises = sorted(self._product.surprises)
        return result

    def _explore(self, result, until):
        next_check = len(self._next) + 500
        while self._queue:
            if time.process_time() > until:
                result.complete = False
                break
            state = self._queue.popleft()
            try:
                for number, (label, step) in enumerate(self._steps(state)):
                    result.transitions += 1
                    after = self._visit(step.canonical(), state, label)
                    if number == 0:
                        self._next[state] = (label, after)
            except world.InvariantViolation as broken:
                raise _Counterexample(broken.rule, self._path(state, [broken.label])) from broken
            if len(self._next) >= next_check:
                next_check += next_check // 4  # Each check visits all states, so check less often as they grow.
                self._check_final_states()
        self._check_final_states()

    def _visit(self, state, before, label):
        """Return a known state that covers this one. Otherwise queue this state and return it."""
        met = self._visited.setdefault(state.system, [])
        for other in met:
            if other.covers(state):
                return other
        met.append(state)
        self._parents[state] = (before, label)
        self._queue.append(state)
        return state

    def _check_final_states(self):
        """Raise if a run of default steps does not converge or ends in an invalid state."""
        for start in self._parents:
            path, index, state = [], {}, start
            while state is not None and state not in self._converged and state not in index:
                index[state] = len(path)
                path.append(state)
                state = self._next[state][1] if state in self._next else None
            if state is None:
                continue  # The run reaches a state that is not explored yet.
            if state in index:
                violation = invariants.check_final_state(path[index[state] :])
                if violation:
                    raise _Counterexample(violation, self._path(start, [self._next[entry][0] for entry in path]))
            self._converged.update(path)

    def _path(self, state, tail):
        """Return the step labels from the initial state to `state`, followed by `tail`."""
        labels = []
        while state is not None:
            state, label = self._parents[state]
            labels.append(label)
        return labels[::-1] + tail
