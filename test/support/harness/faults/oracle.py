"""Compares a faulted run with a clean run: end state, creates and deletes per object, and power commands.

The method follows Sieve (OSDI'22). An error that later heals shows only in the counts. Machine power is not visible in
the API, so the power ledger is compared too.
"""

import re
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from harness.record import ObjectChange, PowerCommand
from homelab_api.names import ANNOTATION_SAVED
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.rollout_record import RolloutRecord

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from harness.faults.injector import NameNormalizer
    from harness.record import RunRecord

_COMPARED_KINDS = ("slot", "claim", "reclaim", "group", "schedule", "provider", "node", "job", "app")
"""Kinds that are compared. Pods follow from their Jobs, and extra Leases and Events are harmless."""

_IGNORED_PATHS = tuple(
    re.compile(pattern)
    for pattern in (
        # Set by the API server.
        r".*metadata\.(resourceVersion|generation|managedFields.*|uid|creationTimestamp|selfLink)",
        r".*\.observedGeneration",
        # Random.
        r"claim .*create-id",
        # Messages may contain durations and counts.
        r".*\.message",
        # The history depends on which intermediate states a reconcile happened to see.
        r"slot .*status\.(recentTransitions.*|previousPhase|displayStatusHistory.*|last(Startup|Shutdown)Time)",
        # A target change that is reverted between two reconciles is never recorded.
        r"group .*status\.lastScale(At|Action)",
        # These depend on durations. The energy fault tests check them separately.
        r"(slot|claim) .*status\.(lastClaim\.)?energy.*",
        r"group .*status\.managerOutages.*",
        r"provider .*status\.value",
        # No agent pod runs here. Whether that has been reported yet depends on the duration of the run.
        r"slot .*status\.conditions\.AgentNotReady.*",
        # Written by the kubelet.
        r"node .*status\..*",
        # Written by the Job controller.
        r"job .*status\.(?!succeeded|failed).*",
        r"job .*metadata\.(labels|annotations).*",
        # These records contain times, boot IDs and the errors of earlier Jobs.
        r"slot .*(shutdown-progress|/boot)",
    )
)
_ESSENTIAL = re.compile(
    r"(?!claim |job |group |provider )\S+ \S+ "
    r"(metadata\.name|status\.phase|status\.powerState|spec\.unschedulable|spec\.schedule\.enabled)"
)
"""The fields that shuffled and real-time runs must match. The monitors check the claims and Jobs."""
_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)")
_UID = re.compile(r'[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}|"[0-9a-f]{12}"')
"""Also matches the digests of a slot's power devices, which depend on its UID."""


@dataclass
class RunOutcome:
    """The results of a run that must not depend on faults.

    Attributes:
        state: The unmasked fields of every object that exists at the end, by path.
        counts: (creates, deletes) for each object.
        ledger: The power commands in order.
    """

    state: dict[str, object]
    counts: dict[str, tuple[int, int]]
    ledger: list[str]

    def essentials(self) -> RunOutcome:
        """Return only what must be the same for every order of reconciles."""
        return RunOutcome(
            {path: value for path, value in self.state.items() if _ESSENTIAL.fullmatch(path)}, {}, self.ledger
        )

    def differences(self, clean: RunOutcome, benign: Sequence[str] = ()) -> list[str]:
        """Return one line for each difference from the clean run, except in paths that match a `benign` pattern."""
        actual_objects, expected_objects = _object_keys(self.state), _object_keys(clean.state)
        lines = [f"state {name} exists, but not in the clean run" for name in sorted(actual_objects - expected_objects)]
        lines += [
            f"state {name} is missing, but exists in the clean run"
            for name in sorted(expected_objects - actual_objects)
        ]
        lines += [
            f"state {path}: {clean.state.get(path, '(absent)')} -> {self.state.get(path, '(absent)')}"
            for path in sorted(self.state.keys() | clean.state.keys())
            if _object_key(path) in actual_objects & expected_objects
            and not any(re.fullmatch(pattern, path) for pattern in benign)
            and self.state.get(path) != clean.state.get(path)
        ]
        for name in sorted(self.counts.keys() | clean.counts.keys()):
            actual, expected = self.counts.get(name, (0, 0)), clean.counts.get(name, (0, 0))
            if actual != expected and not _is_recreated_job(name, actual, expected):
                lines.append(f"counts {name}: (created, deleted) {expected} -> {actual}")
        if self.ledger != clean.ledger:
            lines.append(f"ledger {clean.ledger} -> {self.ledger}")
        return lines


def compute_outcome(record: RunRecord, names: NameNormalizer) -> RunOutcome:
    """Compute the outcome of a run from its record."""
    for change in record.changes():
        if change.kind == "claim" and change.created:
            names.normalize(change.name)  # Also number the claims that the first manager never saw.
    state = {
        path: value
        for (kind, name), body in sorted(record.objects().items())
        if kind in _COMPARED_KINDS
        for path, value in _flatten(body, f"{kind} {names.normalize(name)} ", names)
    }
    created: Counter[str] = Counter()
    deleted: Counter[str] = Counter()
    ledger = []
    for entry in record.entries():
        if isinstance(entry, ObjectChange) and entry.kind in _COMPARED_KINDS:
            label = f"{entry.kind} {names.normalize(entry.name)}"
            created[label] += entry.created
            deleted[label] += entry.deleted
        elif isinstance(entry, PowerCommand):
            ledger.append(f"{entry.command} {entry.result}")
    counts = {label: (created[label], deleted[label]) for label in created | deleted}
    return RunOutcome({path: value for path, value in state.items() if not _is_ignored(path)}, counts, ledger)


def comparable_state(body: dict[str, object], prefix: str, names: NameNormalizer) -> dict[str, object]:
    """Return the compared fields of one object. `prefix` is "<kind> <name> ", with the trailing space."""
    return {path: value for path, value in _flatten(body, prefix, names) if not _is_ignored(path)}


def _object_key(path: str) -> str:
    """Return the "<kind> <name>" part of a state path."""
    return " ".join(path.split(" ", 2)[:2])


def _object_keys(state: Iterable[str]) -> set[str]:
    return {_object_key(path) for path in state}


def _is_recreated_job(name: str, actual: tuple[int, int], expected: tuple[int, int]) -> bool:
    """Allow one extra create and delete of a Job: it was deleted while suspended and created again."""
    extra = (actual[0] - expected[0], actual[1] - expected[1])
    return name.startswith("job ") and extra == (1, 1)


def _is_ignored(path: str) -> bool:
    return any(mask.fullmatch(path) for mask in _IGNORED_PATHS)


def _flatten(value: Any, path: str, names: NameNormalizer) -> Iterator[tuple[str, object]]:
    if isinstance(value, dict):
        prefix = path if path.endswith(" ") else f"{path}."
        for key, entry in value.items():
            yield from _flatten(entry, f"{prefix}{key}", names)
    elif isinstance(value, list):
        for index, entry in enumerate(value):
            key = entry.get("type", entry.get("name", index)) if isinstance(entry, dict) else index
            if path.endswith(" spec.taints"):
                # Several controllers add taints, in any order. A taint is identified by its key and effect.
                key = f"{entry['key']}:{entry['effect']}"
            yield from _flatten(entry, f"{path}.{names.normalize(str(key))}", names)
    elif isinstance(value, str):
        if path.endswith(RolloutRecord.annotation):  # Its keys are digests of UIDs.
            value = re.sub(r"\b[0-9a-f]{10}\b", "<digest>", value)
        if path.endswith((StoredRequests.annotation, ANNOTATION_SAVED)):  # The IDs of scripts are random.
            value = re.sub(r'"[0-9a-f]{8}"', "<script>", value)
        yield path, _UID.sub("<uid>", _TIMESTAMP.sub("<timestamp>", names.normalize(value)))
    elif path.endswith(".disabledGeneration"):
        # The value depends on whether a user edited the spec before the controller saw it. Only its presence matters.
        yield path, "<generation>"
    else:
        yield path, value
