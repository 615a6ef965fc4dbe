"""Monitors for write preconditions, and for the labels, annotations, taints and locks that the operator changes."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import Monitor, annotations, parse_timestamp, phase, requests_machine
from harness.record import ObjectChange
from homelab_api import names
from homelab_api.fivespot.v1beta1 import FINALIZER

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.faults.injector import WriteRequest
    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_OUR_TAINTS: Final = {
    names.TAINT_DRAINING,
    names.TAINT_RECLAIMED,
    names.TAINT_RETURNING,
    names.TAINT_ON_DEMAND,
    names.TAINT_TO_BE_DELETED,
    names.TAINT_DELETION_CANDIDATE,
}
_OUR_PREFIXES: Final = (f"{names.GROUP}/", "homelab-autoscaler.dev/")
_RECLAIM_REQUEST: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)
_SLACK: Final = 5.0
"""Seconds of tolerance for a busy test machine."""


class WritesHavePreconditions(Monitor):
    """Destructive writes have preconditions.

    A delete specifies the UID. An unsuspend tests the UID, the deletion timestamp and the suspension. A finalizer
    change specifies the resourceVersion.
    """

    guarantee = "S4"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        del entry, state
        return iter(())

    def end(self, state: ReplayState) -> Iterator[str]:
        for write in state.history.requests:
            problem = self._missing_precondition(write)
            if problem:
                yield f"{write}: {problem}"

    def _missing_precondition(self, write: WriteRequest) -> str:
        if write.method == "DELETE":
            return "" if (write.json.get("preconditions") or {}).get("uid") else "a delete without a uid"
        if write.method != "PATCH":
            return ""
        body = write.json
        if isinstance(body, list):
            tested = {step["path"] for step in body if step["op"] == "test"}
            unsuspends = any(step["op"] == "replace" and step["path"] == "/spec/suspend" for step in body)
            needed = {"/metadata/uid", "/metadata/generation", "/metadata/deletionTimestamp", "/spec/suspend"}
            return "an unsuspend without all required tests" if unsuspends and not needed <= tested else ""
        metadata = body.get("metadata") or {}
        if "finalizers" in metadata and not metadata.get("resourceVersion"):
            return "a finalizer change without a resourceVersion"
        return ""


class ForeignMetadataPreserved(Monitor):
    """The operator never removes cordons, taints, annotations, labels, finalizers or locks that others set."""

    guarantee = "S7"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if (
            not isinstance(entry, ObjectChange)
            or entry.before is None
            or entry.after is None
            or not state.author(entry)
        ):
            return
        yield from self._check_metadata(entry, entry.before, entry.after)
        if entry.kind == "node":
            yield from self._check_node(entry, entry.before, entry.after)
        if entry.kind == "slot":
            yield from self._check_lock(entry, entry.before, entry.after, state)

    def _check_metadata(self, entry: ObjectChange, before: JsonObject, after: JsonObject) -> Iterator[str]:
        records = {
            "annotations": names.ANNOTATION_APPLIED_NODE_ANNOTATIONS,
            "labels": names.ANNOTATION_APPLIED_NODE_LABELS,
        }
        for field, record in records.items():
            applied = annotations(before).get(record, "").split(",")
            previous = before["metadata"].get(field) or {}
            removed = previous.keys() - (after["metadata"].get(field) or {}).keys()
            scale_down_keys = (
                {names.ANNOTATION_SCALE_DOWN_DISABLED}
                if names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR in previous
                else set()
            )
            removable = scale_down_keys | {*_RECLAIM_REQUEST, names.LABEL_RECLAIM_AGENT, *applied}
            if previous.get(names.LABEL_EXCLUDE_FROM_BALANCERS) == names.OWN_EXCLUSION_VALUE:
                removable.add(names.LABEL_EXCLUDE_FROM_BALANCERS)
            foreign = [key for key in removed if not key.startswith(_OUR_PREFIXES) and key not in removable]
            if foreign:
                yield f"{field} {foreign} of {entry.kind} {entry.name} removed"
        removed_finalizers = set(before["metadata"].get("finalizers") or []) - set(
            after["metadata"].get("finalizers") or []
        )
        foreign = [name for name in removed_finalizers if not name.startswith(f"{names.GROUP}/") and name != FINALIZER]
        if foreign:
            yield f"finalizers {foreign} of {entry.kind} {entry.name} removed"

    def _check_node(self, entry: ObjectChange, before: JsonObject, after: JsonObject) -> Iterator[str]:
        uncordoned = before["spec"].get("unschedulable") and not after["spec"].get("unschedulable")
        # Kubernetes adds its taint after a cordon, so this order means that Cluster Autoscaler set the cordon.
        order = (names.TAINT_TO_BE_DELETED, names.TAINT_UNSCHEDULABLE)
        by_autoscaler = (
            tuple(taint["key"] for taint in before["spec"].get("taints") or [] if taint["key"] in order) == order
        )
        if uncordoned and names.ANNOTATION_CORDONED_BY not in annotations(before) and not by_autoscaler:
            yield f"node {entry.name} was uncordoned, but another client had cordoned it"
        kept = {(taint["key"], taint["effect"]) for taint in after["spec"].get("taints") or []}
        for taint in before["spec"].get("taints") or []:
            if (taint["key"], taint["effect"]) not in kept and taint["key"] not in _OUR_TAINTS:
                yield f"taint {taint['key']} of node {entry.name} removed"

    def _check_lock(
        self, entry: ObjectChange, before: JsonObject, after: JsonObject, state: ReplayState
    ) -> Iterator[str]:
        owner = annotations(before).get(names.ANNOTATION_LOCK_OWNER)
        if owner is None or owner == annotations(after).get(names.ANNOTATION_LOCK_OWNER):
            return
        author = state.author(entry)
        expires = lock_expiry(before)
        expired = expires is not None and entry.at >= expires
        has_lease = annotations(before).get(names.ANNOTATION_LOCK_LEASE, "").partition("/")[2] == owner
        is_from_earlier_leader = has_lease and 0 <= _generation(owner) < _generation(author)
        if owner != author and not expired and not is_from_earlier_leader:
            yield f"lock of {owner} on slot {entry.name} removed by {author}"


class NoStaleLocksOrCordons(Monitor):
    """No lock outlives its timeout plus one resync, and no cordon of the operator outlives its operation."""

    guarantee = "L4"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "slot" or entry.before is None:
            return
        yield from self._overdue(entry.name, entry.before, entry.at, state)

    def end(self, state: ReplayState) -> Iterator[str]:
        assert state.history.ended_at is not None
        authors = {write.author for write in state.history.requests}
        for slot in state.all("slot"):
            name = slot["metadata"]["name"]
            yield from self._overdue(name, slot, state.history.ended_at, state)
            if annotations(slot).get(names.ANNOTATION_LOCK_OWNER) in authors:
                yield f"slot {name} is still locked at the end"
            node = state.objects.get(("node", slot["spec"].get("kubernetesNodeName")))
            is_ready = any(requests_machine(claim) and phase(claim) == "ready" for claim in state.claims(name))
            if node is not None and is_ready and names.ANNOTATION_CORDONED_BY in annotations(node):
                yield f"node {node['metadata']['name']} is ready but still has the operator's cordon"
            labels = node["metadata"].get("labels", {}) if node else {}
            if is_ready and labels.get(names.LABEL_EXCLUDE_FROM_BALANCERS) == names.OWN_EXCLUSION_VALUE:
                yield f"slot {name} is ready but its node is still excluded from load balancers"

    def _overdue(self, name: str, slot: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        expires = lock_expiry(slot)
        grace = timedelta(seconds=state.history.settings.idle_resync + _SLACK)
        if expires is not None and at > expires + grace:
            yield f"lock of {annotations(slot)[names.ANNOTATION_LOCK_OWNER]} on slot {name} outlived its timeout"


def lock_expiry(slot: JsonObject) -> datetime | None:
    """Return when the slot's lock expires, or None if there is no lock or it has no valid expiry."""
    values = annotations(slot)
    acquired_at = parse_timestamp(values.get(names.ANNOTATION_LOCK_TIMESTAMP))
    if acquired_at is None or names.ANNOTATION_LOCK_OWNER not in values:
        return None
    try:
        return acquired_at + timedelta(seconds=float(values.get(names.ANNOTATION_LOCK_TIMEOUT, "0")))
    except ValueError:
        return None


def _generation(owner: str) -> int:
    """Return the Lease transitions in a lock owner `<identity>/<transitions>`, or -1 for another format."""
    transitions = owner.rpartition("/")[2]
    return int(transitions) if transitions.isdigit() else -1
