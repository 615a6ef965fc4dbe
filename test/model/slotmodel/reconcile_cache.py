"""Memoizes reconciles by the inputs they read.

A reconcile is deterministic and reads only a small part of the state. Results are stored in a decision tree with one
level per input, in the order in which the controller reads them. States that agree on those inputs share one execution.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from homelab_autoscaler.slot.reclaim_request import LastReclaim
from slotmodel import invariants
from slotmodel.fake_api import SLOT
from slotmodel.object_store import by_kind


class _TreeNode(NamedTuple):
    input_name: str
    """The input to read: an object kind or a key of `_INPUT_READERS`."""
    children: dict
    """Maps the input's value to the next tree node or to a recorded reconcile."""


def _taken_uids(state):
    """Return the UIDs that may still be referenced and must not be reused."""
    taken = {pod.body["job"] for pod in state.all("Pod")}
    handled = None if state.slot_deleted else LastReclaim.read(state.find("Node", SLOT).model)
    if handled is not None:
        taken.add(handled.reclaim_uid)
    if state.paused is not None:
        taken |= state.paused.uids()
    return frozenset(taken)


_INPUT_READERS = {
    "generation": lambda state: state.generation,
    "memory": lambda state: state.heartbeat_memory,
    "open": lambda state: state.window is not None and state.window.open,
    "uids": _taken_uids,
    "late": lambda state: "pods" in state.stalled,
}


def _read_inputs(state):
    return {input_name: reader(state) for input_name, reader in _INPUT_READERS.items()}


def _read_input(state, input_name):
    reader = _INPUT_READERS.get(input_name)
    return reader(state) if reader is not None else by_kind(state.objects).get(input_name, ())


class CheckedWrite(NamedTuple):
    """A write of a reconcile, with its check and the objects by key before it."""

    call_index: int
    check: invariants.WriteCheck
    objects: dict


class InterruptionPoint(NamedTuple):
    """A point between two API calls. See `PausedReconcile` for `just_checked`."""

    next_call_index: int
    objects: tuple
    just_checked: bool


@dataclass(eq=False)
class ReconcileOutcome:
    """The effect of a reconcile on the objects, and the points at which it can be interrupted."""

    calls: list
    objects: tuple
    heartbeat_memory: tuple | None
    """The process's heartbeat memory afterwards, or None if the reconcile did not read it."""
    monitoring: bool
    checked_writes: list[CheckedWrite]
    interruption_points: list[InterruptionPoint]
    _descriptions: dict = field(default_factory=dict)

    def describe(self, first=0, last=None):
        """Describe the writes and errors in `calls[first:last]`."""
        found = self._descriptions.get((first, last))
        if found is None:
            descriptions = [
                str(call) for call in self.calls[first:last] if call.effect or isinstance(call.response, Exception)
            ]
            found = self._descriptions[first, last] = ", ".join(descriptions) or "nothing"
        return found


class _RecordedReconcile:
    """The recorded API calls of a reconcile, shared by all states with the same inputs."""

    def __init__(self, calls, first, heartbeat_memory, monitoring):
        self._calls, self._first, self._heartbeat_memory, self._monitoring = calls, first, heartbeat_memory, monitoring
        self._outcomes = {}

    def apply_to(self, objects):
        """Return the result of applying the calls to `objects`."""
        found = self._outcomes.get(objects)
        if found is None:
            found = self._outcomes[objects] = ReconcileOutcome(
                self._calls,
                objects,
                self._heartbeat_memory,
                self._monitoring,
                checked_writes=[],
                interruption_points=[],
            )
            if any(call.effect for call in self._calls):
                self._apply_writes(found)
        return found

    def _apply_writes(self, outcome):
        """Apply the writes, and record an interruption point before and after each new one."""
        current = {entry.key: entry for entry in outcome.objects}
        just_wrote = False
        ran_uncached_check = False
        for index, call in enumerate(self._calls):
            is_write = call.effect is not None
            if index >= self._first and (is_write or just_wrote):
                outcome.interruption_points.append(
                    InterruptionPoint(index, _sorted(current), ran_uncached_check and is_write)
                )
            just_wrote = is_write and index >= self._first
            # The uncached check is recognized by its read of the NodeReclaim.
            ran_uncached_check = not is_write and (ran_uncached_check or call.kind == "NodeReclaim")
            if is_write:
                before, after = call.effect
                check = invariants.check_write(current, before, after)
                outcome.checked_writes.append(CheckedWrite(index, check, dict(current)))
                if after is None:
                    del current[before.key]
                else:
                    current[after.key] = after
        outcome.objects = _sorted(current)


def _sorted(by_key):
    return tuple(by_key[key] for key in sorted(by_key))


class ReconcileCache:
    """Runs each distinct reconcile once.

    Attributes:
        run_count: Number of reconciles that were actually run.
    """

    def __init__(self, operator):
        self._operator = operator
        self._context = operator.context
        self._roots = {}
        self.run_count = 0

    def outcome(self, state, reconcile_key, paused=None):
        """Return the result of reconcile `reconcile_key` in this state, resuming `paused` if given."""
        found = self._roots.get((reconcile_key, paused))
        while found.__class__ is _TreeNode:
            found = found.children.get(_read_input(state, found.input_name))
        if found is None:
            found = self._run_and_record(state, reconcile_key, paused)
        return found.apply_to(state.objects)

    def predict(self, state):
        """Return what a dry run would report in this state."""
        self._context.begin(state.objects, _read_inputs(state))
        return self._operator.predict()

    def _run_and_record(self, state, reconcile_key, paused):
        self.run_count += 1
        context = self._context
        inputs = _read_inputs(state)
        if paused is None:
            context.begin(state.objects, inputs)
        else:
            inputs |= {
                "generation": paused.generation,
                "memory": paused.heartbeat_memory,
                "open": paused.window is not None and paused.window.open,
            }
            context.begin(state.objects, inputs, view=paused.view, past_calls=paused.past_calls, age=paused.age)
        heartbeat_memory = self._operator.run(reconcile_key)
        recorded = _RecordedReconcile(context.calls, len(context.past_calls), heartbeat_memory, context.monitoring)
        children, key = self._roots, (reconcile_key, paused)
        for input_name in context.inputs_read:
            tree_node = children.setdefault(key, _TreeNode(input_name, {}))
            if tree_node.input_name != input_name:
                raise AssertionError(f"{reconcile_key} reads {input_name} where it read {tree_node.input_name} before")
            children, key = tree_node.children, _read_input(state, input_name)
        children[key] = recorded
        return recorded
