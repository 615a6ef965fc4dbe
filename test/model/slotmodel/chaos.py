"""Manual changes to objects that the operator manages, as made by kubectl, GitOps pruning or a mutating policy.

The slot and the Node are deleted only while the machine is reclaimed, because without its slot the operator knows
nothing about a machine.

No step removes the last record of a power command. That would be the pending shutdown of a slot without a claim, the
claim of a slot without a pending shutdown, or, just after a power-off, both the Job and the shutdown record.
"""

from __future__ import annotations

from homelab_api import names
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from slotmodel import owner, schedules, world
from slotmodel.fake_api import NODE, SLOT
from slotmodel.object_store import ADDED_REQUEST_TIME, CORRUPT, STRIPPED, store, timestamp_ago
from slotmodel.objects import is_ready

_LOCK_ANNOTATIONS = (
    names.ANNOTATION_LOCK,
    names.ANNOTATION_LOCK_OWNER,
    names.ANNOTATION_LOCK_TIMESTAMP,
    names.ANNOTATION_LOCK_TIMEOUT,
    names.ANNOTATION_LOCK_LEASE,
    names.ANNOTATION_LOCK_FIRST_SEEN,
)
_SHUTDOWN_ANNOTATIONS = (
    names.ANNOTATION_SHUTDOWN_SEQUENCE,
    ShutdownRecord.annotation,
    PendingShutdown.annotation,
)


def manual_changes(state):
    """Yield (label, state) for every manual change that is possible now."""
    yield from _claim_changes(state)
    yield from _job_changes(state)
    yield from _slot_changes(state)
    yield from _node_changes(state)
    yield from _reclaim_changes(state)


def _reclaim_changes(state):
    """Yield the changes that are tried only while the machine is reclaimed."""
    reclaim = state.find("NodeReclaim", SLOT)
    if reclaim is None:
        return
    if reclaim.model.deleting:
        yield "a user strips the NodeReclaim of its finalizer, and it is gone", state.put(reclaim.key)
    elif reclaim.body["metadata"].get("finalizers"):
        yield "a user strips the NodeReclaim of its finalizer", state.put(_with_metadata(reclaim, finalizers=[]))
    slot = state.find("Node", SLOT)
    if "deletionTimestamp" not in slot.body["metadata"]:
        kept = slot.body["metadata"].get("finalizers")
        yield (
            "a user deletes the slot",
            state.put(_with_metadata(slot, deletionTimestamp=timestamp_ago()) if kept else slot.key),
        )
    node = state.find("CoreNode", NODE)
    if node is not None and not owner.pending_request(state.objects):
        yield "a user deletes the node object", state.put(node.key)


def _claim_changes(state):
    for claim in state.all("NodeClaim"):
        model = claim.model
        if not model.committed or (model.status.power_requested_at and not has_pending_shutdown(state)):
            continue
        gone = schedules.with_dismissal(state.put(claim.key))._replace(powered_on_by_user=False)
        yield f"a user force-deletes claim {claim.name}", gone
        if not model.deleting:  # Removing the finalizer of a deleting claim would delete it, which is the step above.
            stripped = _with_metadata(
                claim, finalizers=[], annotations={**claim.body["metadata"]["annotations"], STRIPPED: ""}
            )
            yield f"a user strips claim {claim.name} of its finalizer", state.put(stripped)


def _job_changes(state):
    yield from world.deletions(state)
    pods = {pod.body["job"]: pod for pod in state.all("Pod")}
    for job in state.all("Job"):
        if job.body["metadata"]["labels"]:
            yield (
                f"a user rewrites labels and owners of Job {job.name}",
                state.put(_with_metadata(job, labels={}, ownerReferences=[])),
            )
        pod = pods.get(job.uid)
        if pod is not None:
            metadata = {**pod.body["metadata"], "ownerReferences": []}
            left = store("Pod", {**pod.body, "metadata": metadata, "job": ""})
            yield f"a user deletes Job {job.name} and leaves its pod", state.put(job.key, left)
        if not job.model.finished:
            suspended = job.model.suspended
            spec = {**job.body["spec"], "suspend": not suspended}
            action = "unsuspends" if suspended else "suspends"
            yield (
                f"a user {action} Job {job.name}",
                state.put(store("Job", {**job.body, "spec": spec})),
            )


def _slot_changes(state):
    slot = state.find("Node", SLOT)
    annotations = slot.body["metadata"]["annotations"]
    if names.FINALIZER_SLOT in slot.body["metadata"].get("finalizers", ()):
        yield "a user strips the slot of its finalizer", state.put(_with_metadata(slot, finalizers=[]))
    if any(annotation in annotations for annotation in _LOCK_ANNOTATIONS):
        kept = {annotation: value for annotation, value in annotations.items() if annotation not in _LOCK_ANNOTATIONS}
        yield "a user removes the slot's lock", state.put(_with_metadata(slot, annotations=kept))
    is_last_record = has_pending_shutdown(state) and not any(claim.model.committed for claim in state.all("NodeClaim"))
    for annotation in _SHUTDOWN_ANNOTATIONS:
        if annotation in annotations and not (is_last_record and annotation == PendingShutdown.annotation):
            kept = {key: value for key, value in annotations.items() if key != annotation}
            yield f"a user removes {annotation}", state.put(_with_metadata(slot, annotations=kept))
            yield (
                f"a user corrupts {annotation}",
                state.put(_with_metadata(slot, annotations={**kept, annotation: CORRUPT})),
            )
    is_only_record_of_power_off = state.recent_power_off and not state.all("Job")
    if annotations and not is_last_record and not is_only_record_of_power_off:
        yield (
            "a user replaces the slot by its manifest",
            state.put(_with_metadata(slot, annotations={}, finalizers=[])),
        )


def _node_changes(state):
    node = state.find("CoreNode", NODE)
    if node is None:
        return
    annotations = node.body["metadata"]["annotations"]
    if owner.has_agent(state) and is_ready(node) and names.ANNOTATION_RECLAIM_REQUESTED not in annotations:
        requested = _with_metadata(node, annotations={**annotations, names.ANNOTATION_RECLAIM_REQUESTED: "true"})
        if not any(ADDED_REQUEST_TIME in entry.text for entry in state.objects):
            yield "a user requests a reclaim without a timestamp", state.put(requested)
    spec = node.body["spec"]
    if spec.get("unschedulable") or spec.get("taints"):
        bare = store("CoreNode", {**_with_metadata(node, annotations={}).body, "spec": {}})
        yield "a user removes the Node's cordon and taints", state.put(bare)


def has_pending_shutdown(state):
    """Return whether the slot records a pending shutdown."""
    pending = PendingShutdown.read(state.find("Node", SLOT).model)
    return pending is not None and pending.is_pending


def _with_metadata(entry, **metadata):
    return store(entry.kind, {**entry.body, "metadata": {**entry.body["metadata"], **metadata}})
