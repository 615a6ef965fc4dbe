"""The monitor that compares the predictions of a dry run with what the real operator does from the same state."""

from __future__ import annotations

import re
from collections import defaultdict
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import Monitor, annotations, conditions, job_slot, job_type, unsuspended_job
from harness.monitors.claims import is_starting
from harness.monitors.ground_truth import is_by_operator, node_of
from harness.record import ObjectChange
from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import Prediction, ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_PHRASES: Final = {
    "power on": r"power on machine",
    "power off": r"power off machine",
    "adopt": r"adopt the running machine",
    "leave on": r"leave machine \S+ on",
}
"""The phrase with which a dry run announces each action."""
_AFTER_DRAIN: Final = frozenset({"power off", "leave on"})
"""These actions begin with a drain, which can take any time."""
_INPUT_KINDS: Final = frozenset({"slot", "claim", "reclaim", "group", "schedule"})
_IMMEDIATELY: Final = timedelta(seconds=0.2)
"""An action that begins this soon after the start follows from the state that the dry run saw."""
_SOON: Final = timedelta(seconds=5)
"""An action that was announced without a delay must begin within this time."""


class DryRunPredictsRealRun(Monitor):
    """A real operator does what a dry run announced in the same state, and does nothing that it did not announce.

    The comparison ends when another client changes an input. It is skipped if a claim has timed out, because a
    dry run gives that claim more time and predicts the real run that follows.
    """

    guarantee = "S17"

    def __init__(self) -> None:
        self._actions: dict[str, list[tuple[datetime, str]]] = defaultdict(list)
        self._draining: set[Prediction] = set()
        self._disturbed_after: dict[Prediction, timedelta] = {}

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        recent = [item for item in state.history.predictions if timedelta() <= entry.at - item.at <= _SOON]
        if not recent or not isinstance(entry, ObjectChange):
            return iter(())
        by_operator = is_by_operator(entry, state)
        if by_operator:
            for slot, action in _actions(entry, state):
                self._actions[slot].append((entry.at, action))
            self._draining.update(item for item in recent if _is_draining(node_of(item.slot, state)))
        if _times_out(entry) or _stores_new_answer(entry) or (_changes_input(entry) and not by_operator):
            for item in recent:
                self._disturbed_after.setdefault(item, entry.at - item.at)
        return iter(())

    def end(self, state: ReplayState) -> Iterator[str]:
        for prediction in state.history.predictions:
            said = f'at {prediction.at:%H:%M:%S}, a dry run reported "{prediction.text}" for {prediction.slot}'
            yield from (f"{said}, but the real run {difference}" for difference in self._differences(prediction))

    def _differences(self, prediction: Prediction) -> Iterator[str]:
        announced = {action for action, phrase in _PHRASES.items() if re.search(phrase, prediction.text)}
        undisturbed = self._disturbed_after.get(prediction, timedelta.max)
        if undisturbed > _IMMEDIATELY:
            expected = announced | ({"drain"} if announced & _AFTER_DRAIN else set())
            yield from (
                f"began to {action}" for action in sorted(self._done_within(_IMMEDIATELY, prediction) - expected)
            )
        if undisturbed > _SOON and "(delayed" not in prediction.text:
            done = self._done_within(_SOON, prediction) | (_AFTER_DRAIN if prediction in self._draining else set())
            yield from (f"did not {action}" for action in sorted(announced - done))

    def _done_within(self, limit: timedelta, prediction: Prediction) -> set[str]:
        return {action for at, action in self._actions[prediction.slot] if timedelta() <= at - prediction.at <= limit}


def _actions(entry: ObjectChange, state: ReplayState) -> Iterator[tuple[str, str]]:
    """Yield (slot, action) if this write of the operator is part of an action."""
    body = entry.after or {}
    if (job := unsuspended_job(entry)) is not None:
        if job_type(job) == names.JOB_TYPE_STARTUP:
            yield job_slot(job), "power on"
        elif job_type(job) == names.JOB_TYPE_SHUTDOWN:
            yield job_slot(job), "power off"
    elif entry.kind == "node" and _is_draining(entry.after) and not _is_draining(entry.before):
        slots = (slot for slot in state.all("slot") if slot["spec"]["kubernetesNodeName"] == entry.name)
        yield from ((slot["metadata"]["name"], "drain") for slot in slots)
    elif entry.kind == "claim" and entry.created and body["spec"]["request"]["call"] == "Adopt":
        yield body["spec"]["slotRef"]["name"], "adopt"
    elif entry.kind == "reclaim" and entry.created and body["spec"].get("source") == "PowerButton":
        yield entry.name, "leave on"


def _changes_input(entry: ObjectChange) -> bool:
    if entry.kind == "pod" and entry.created:  # A workload can need the machine. The pods of power Jobs cannot.
        return names.LABEL_JOB_TYPE not in ((entry.after or {})["metadata"].get("labels") or {})
    if entry.kind != "node":
        return entry.kind in _INPUT_KINDS
    # Kubernetes adds a taint after each cordon. That must not end the comparison.
    before, after = ((conditions(node or {}).get("Ready"), annotations(node)) for node in (entry.before, entry.after))
    return before != after


def _stores_new_answer(entry: ObjectChange) -> bool:
    """Return whether a schedule provider has changed. The record has only the operator's copy of its answer."""
    before, after = (((body or {}).get("status") or {}).get("spotSchedule") for body in (entry.before, entry.after))
    return before != after


def _times_out(entry: ObjectChange) -> bool:
    was_starting = entry.kind == "claim" and entry.before is not None and is_starting(entry.before)
    reason = ((entry.after or {}).get("status") or {}).get("reason")
    return was_starting and reason in {"DeadlineExceeded", "ReadinessGateTimeout"}


def _is_draining(node: JsonObject | None) -> bool:
    return any(taint["key"] == names.TAINT_DRAINING for taint in (node or {}).get("spec", {}).get("taints") or [])
