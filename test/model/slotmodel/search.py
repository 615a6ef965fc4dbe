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

from slotmodel import chaos, dry_run, invariants, world
from slotmodel.invariants import Tolerance
from slotmodel.reconcile_cache import ReconcileCache
from slotmodel.state import MAX_PAUSE_TICKS, PastCall, PausedReconcile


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
    reconciles: int = 0
    counterexample: list = field(default_factory=list)
    rule: str = ""
    unexpected_errors: list = field(default_factory=list)

    def report(self):
        """Return a readable summary."""
        speed = self.transitions / self.seconds if self.seconds else 0
        ended = "complete" if self.complete else "cut off"
        counted = f"{self.states} states, {self.transitions} transitions, {self.reconciles} reconciles"
        lines = [f"{counted}, {self.seconds:.1f} s ({speed:.0f}/s), {ended}"]
        if self.rule:
            lines += [
                f"BROKEN: {self.rule}",
                *(f"  {index:3} {label}" for index, label in enumerate(self.counterexample)),
            ]
        return "\n".join(lines + [f"unexpected exception: {text}" for text in self.unexpected_errors])


class Search:
    """Explores the state space. Later runs skip states that earlier runs explored."""

    def __init__(self, operator, *, max_seconds=3600.0):
        self._operator = operator
        self._reconciles = ReconcileCache(operator)
        self._max_seconds = max_seconds
        self._errors = {}
        self._visited = {}  # `State.system` -> states that differ only in history and budgets
        self._parents = {}  # state -> (previous state, step label)
        self._default_steps = {}  # state -> (label, state) of its default step
        self._queue = deque()
        self._converged = set()

    def _check_writes(self, state, outcome, end_index, label, *, paused=None):
        """Check the writes of a reconcile and return the updated `State.history`.

        Args:
            state: The state in which the reconcile runs.
            outcome: The result of the reconcile.
            end_index: Index of the call before which it is interrupted.
            label: Description of the step.
            paused: The paused reconcile, if this one resumes it.

        Raises:
            InvariantViolation: A write violates an invariant.
        """
        history = state.history
        at_start = state
        racing_index = None  # The write that directly follows an uncached check from an earlier state.
        if paused is not None:
            at_start = state._replace(objects=paused.view, window=paused.window)
            if paused.just_checked:
                racing_index = len(paused.past_calls)
        job_to_delete = None
        for index, check, objects in outcome.checked_writes:
            if index >= end_index:
                break
            if check.violation:
                if check.tolerance is Tolerance.NEVER or index != racing_index:
                    raise world.InvariantViolation(check.violation, label)
                if check.tolerance is Tolerance.IF_JOB_DELETED:
                    job_to_delete = check.event.name
            if check.event is not None:
                before = state._replace(objects=tuple(objects[key] for key in sorted(objects)), history=history)
                violation = invariants.check_event(before, check.event, at_start)
                if violation:
                    raise world.InvariantViolation(violation, label)
                history |= invariants.history_entries(check.event)
        must_be_deleted = job_to_delete is not None and end_index > len(outcome.calls)
        if must_be_deleted and any(entry.key == ("Job", job_to_delete) for entry in outcome.objects):
            raise world.InvariantViolation(f"Job {job_to_delete} was obsolete when unsuspended, and stays", label)
        return history

    def _full_reconcile(self, state, reconcile_key):
        """Return the step for an uninterrupted reconcile, or None if it changes nothing."""
        outcome = self._reconciles.outcome(state, reconcile_key)
        monitoring = outcome.monitoring if reconcile_key == "monitor" else state.monitoring or outcome.monitoring
        heartbeat_memory = state.heartbeat_memory if outcome.heartbeat_memory is None else outcome.heartbeat_memory
        if (
            outcome.objects == state.objects
            and heartbeat_memory == state.heartbeat_memory
            and monitoring == state.monitoring
        ):
            return None
        label = f"{reconcile_key}: {outcome.describe()}"
        history = self._check_writes(state, outcome, len(outcome.calls) + 1, label)
        return label, state._replace(
            objects=outcome.objects, heartbeat_memory=heartbeat_memory, monitoring=monitoring, history=history
        )

    def _stale_leader_steps(self, state):
        """Yield reconciles by a former leader that has not noticed losing its Lease. It has no heartbeat memory."""
        stale_view = state._replace(generation=state.stale_leader, heartbeat_memory=(), monitoring=True)
        for reconcile_key in stale_view.reconciles():
            found = self._full_reconcile(stale_view, reconcile_key)
            if found is not None:
                label, after = found
                kept = after._replace(
                    generation=state.generation, heartbeat_memory=state.heartbeat_memory, monitoring=state.monitoring
                )
                if kept.canonical().objects != state.objects:
                    yield f"{label} (by m{state.stale_leader})", kept

    def _interruptions(self, state, reconcile_key):
        """Yield interruptions of a reconcile: a crash, a lost response, a paused process or a paused thread."""
        outcome = self._reconciles.outcome(state, reconcile_key)
        for index, objects, just_checked in outcome.interruption_points:
            label = f"{reconcile_key}: {outcome.describe(0, index)} |"
            history = self._check_writes(state, outcome, index, label)
            interrupted = state._replace(objects=objects, history=history, faults=state.faults - 1, fault_free=False)
            wrote = any(call.effect for call in outcome.calls[:index])
            new_leader = interrupted._replace(generation=state.generation + 1, monitoring=False, heartbeat_memory=())
            if wrote:
                yield f"{label} the process dies", new_leader
                yield f"{label} the last reply is lost", interrupted._replace(monitoring=True)
            if state.paused is None:
                paused = self._pause(state, reconcile_key, outcome, index, just_checked)
                yield f"{label} the process pauses and loses its Lease", new_leader._replace(paused=paused)
                yield f"{label} the thread pauses", interrupted._replace(paused=paused)

    def _pause(self, state, reconcile_key, outcome, index, just_checked, before=None):
        """Return the reconcile paused before call `index`. `before` is its previous pause, if any."""
        past_calls = tuple(
            PastCall((call.kind, call.name), self._intern_error(call.response), age=0) for call in outcome.calls[:index]
        )
        if before is not None:
            return before._replace(
                past_calls=before.past_calls + past_calls[len(before.past_calls) :], just_checked=just_checked
            )
        return PausedReconcile(
            reconcile_key=reconcile_key,
            view=state.objects,
            past_calls=past_calls,
            age=0,
            heartbeat_memory=state.heartbeat_memory,
            generation=state.generation,
            just_checked=just_checked,
            window=state.window,
        )

    def _intern_error(self, response):
        """Intern exceptions so that equal errors give equal states."""
        if isinstance(response, Exception):
            return self._errors.setdefault((type(response), str(response)), response)
        return response

    def _resume(self, state):
        """Yield the steps in which the paused reconcile finishes or pauses again."""
        paused = state.paused
        outcome = self._reconciles.outcome(state, paused.reconcile_key, paused)
        first = len(paused.past_calls)
        label = f"{paused.reconcile_key} (of m{paused.generation}) resumes: {outcome.describe(first)}"
        history = self._check_writes(state, outcome, len(outcome.calls) + 1, label, paused=paused)
        after = state._replace(objects=outcome.objects, paused=None, history=history)
        if paused.generation == state.generation:
            after = after._replace(
                monitoring=state.monitoring or outcome.monitoring or paused.reconcile_key == "monitor"
            )
        yield label, after
        if not state.faults:
            return
        for index, objects, just_checked in outcome.interruption_points:
            if index <= first:
                continue
            label = (
                f"{paused.reconcile_key} (of m{paused.generation}) resumes: {outcome.describe(first, index)} | pauses"
            )
            history = self._check_writes(state, outcome, index, label, paused=paused)
            again = self._pause(state, paused.reconcile_key, outcome, index, just_checked, paused)
            yield (
                label,
                state._replace(
                    objects=objects, paused=again, history=history, faults=state.faults - 1, fault_free=False
                ),
            )

    def _cleanup_step(self, state):
        """Return the next cleanup step after the slot was deleted."""
        for reconcile_key in ("reclaim", "slot"):
            outcome = self._reconciles.outcome(state, reconcile_key)
            if outcome.objects != state.objects:
                return f"{reconcile_key}: {outcome.describe()}", state._replace(objects=outcome.objects)
        return "nothing more happens", state

    def _default_step(self, state):
        """Return the step that happens without user actions or faults."""
        paused = state.paused
        if paused is not None and paused.generation < state.generation and paused.age >= MAX_PAUSE_TICKS:
            return "the paused process is gone", state._replace(paused=None)
        found = world.default_step(state)
        if found is not None:
            return found
        for reconcile_key in state.reconciles():
            found = self._full_reconcile(state, reconcile_key)
            if found is not None:
                return found
        if state.paused is not None and state.paused.generation == state.generation:
            return next(self._resume(state))
        return world.tick(state)

    def _steps(self, state):
        """Yield all possible steps, the default step first."""
        if state.slot_deleted:
            yield self._cleanup_step(state)
            return
        yield self._default_step(state)
        if state.paused is not None:
            yield from self._resume(state)
        if state.stale_leader is not None:
            yield from self._stale_leader_steps(state)
        if state.stalled:
            yield from world.recoveries(state)
        if state.intents:
            for label, after in world.intents(state):
                yield label, after._replace(intents=state.intents - 1)
        if state.manual_changes:
            for label, after in chaos.manual_changes(state):
                yield label, after._replace(manual_changes=state.manual_changes - 1, fault_free=False)
        if state.faults:
            for label, after in world.faults(state):
                yield label, after._replace(faults=state.faults - 1, fault_free=False)
            for reconcile_key in state.reconciles():
                yield from self._interruptions(state, reconcile_key)
                found = self._full_reconcile(state, reconcile_key)
                if found is not None:
                    label, after = found
                    yield label, after._replace(faults=state.faults - 1, fault_free=False)
            new_leader = state._replace(
                generation=state.generation + 1,
                monitoring=False,
                heartbeat_memory=(),
                faults=state.faults - 1,
                fault_free=False,
            )
            yield "the process dies", new_leader
            if state.stale_leader is None:
                yield (
                    "the process loses its Lease but keeps running",
                    new_leader._replace(stale_leader=state.generation, stale_leader_age=0),
                )

    def run(self, starts):
        """Explore all new states that are reachable within the budgets of the initial states.

        Returns:
            The result. Its counterexample, if any, has the fewest possible steps.
        """
        started = time.process_time()
        earlier_reconciles = self._reconciles.run_count
        earlier_states = len(self._parents)
        result = SearchResult()
        gc.disable()  # States are kept on purpose, and the collector would scan all of them repeatedly.
        try:
            for label, state in starts:
                self._visit(state, None, label)
            self._explore(result, started + self._max_seconds)
            if result.complete:
                self._check_predictions(list(self._parents)[earlier_states:])
        except _Counterexample as found:
            result.rule, result.counterexample = found.rule, found.path
            self._queue.clear()  # A later run must not report this run's states.
        finally:
            gc.enable()
            result.states = len(self._parents) - earlier_states
            result.reconciles = self._reconciles.run_count - earlier_reconciles
            result.seconds = time.process_time() - started
            result.unexpected_errors = sorted(self._operator.unexpected_errors)
        return result

    def _explore(self, result, deadline):
        next_check = len(self._default_steps) + 500
        while self._queue:
            if time.process_time() > deadline:
                result.complete = False
                break
            state = self._queue.popleft()
            try:
                for number, (label, step) in enumerate(self._steps(state)):
                    result.transitions += 1
                    after = self._visit(step.canonical(), state, label)
                    if number == 0:
                        self._default_steps[state] = (label, after)
            except world.InvariantViolation as error:
                raise _Counterexample(error.rule, self._path(state, [error.label])) from error
            if len(self._default_steps) >= next_check:
                next_check += next_check // 4  # Each check visits all states, so check less often as they grow.
                self._check_final_states()
        self._check_final_states()

    def _visit(self, state, before, label):
        """Return a known state that covers this one. Otherwise queue this state and return it."""
        similar = self._visited.setdefault(state.system, [])
        for other in similar:
            if other.covers(state):
                return other
        similar.append(state)
        self._parents[state] = (before, label)
        self._queue.append(state)
        return state

    def _check_final_states(self):
        """Raise if a run of default steps does not converge or ends in an invalid state."""
        for start in self._parents:
            path = []
            index = {}
            state = start
            while state is not None and state not in self._converged and state not in index:
                index[state] = len(path)
                path.append(state)
                state = self._default_steps[state][1] if state in self._default_steps else None
            if state is None:
                continue  # The run reaches a state that is not explored yet.
            if state in index:
                violation = invariants.check_final_state(path[index[state] :])
                if violation:
                    raise _Counterexample(
                        violation, self._path(start, [self._default_steps[entry][0] for entry in path])
                    )
            self._converged.update(path)

    def _check_predictions(self, states):
        """Raise if a dry run predicts wrongly in a state that was reached without faults or manual changes."""
        for start in states:
            if not start.fault_free or not dry_run.is_comparable(start):
                continue
            if violation := dry_run.check_prediction(self._reconciles.predict(start), self._default_run(start)):
                labels = [label for label, _ in self._default_run(start)]
                raise _Counterexample(violation, self._path(start, ["(a dry run reports here)", *labels]))

    def _default_run(self, state):
        """Yield the default steps from an explored state until they repeat."""
        seen = set()
        while state not in seen:
            seen.add(state)
            label, state = self._default_steps[state]
            yield label, state

    def _path(self, state, tail):
        """Return the step labels from the initial state to `state`, followed by `tail`."""
        labels = []
        while state is not None:
            state, label = self._parents[state]
            labels.append(label)
        return labels[::-1] + tail
