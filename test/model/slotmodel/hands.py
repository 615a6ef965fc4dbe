"""What hands do to objects and marks of ours: kubectl, a sweep, a GitOps tool that prunes, a policy that mutates.

Whatever is ours can be removed or rewritten at any moment by whoever may write it. Each step here is one such act.

Slot and node object are deleted only while the machine is in its owner's hands: without its slot nothing is known of a
machine at all. Not among the acts is the one that takes away the last thing that remembers what a machine was asked
for: the debt of a slot without a claim, the claim of a slot without the debt, and in the moments after a power-off its
Job and the slot's ledger, one after the other.
"""

from __future__ import annotations

from homelab_api import names
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from slotmodel import owner, schedules, world
from slotmodel.objects import is_ready
from slotmodel.stage import NODE, SLOT
from slotmodel.stored import DATED, SPOILT, STRIPPED, instant, store

_LOCK = (
    names.ANNOTATION_LOCK,
    names.ANNOTATION_LOCK_OWNER,
    names.ANNOTATION_LOCK_TIMESTAMP,
    names.ANNOTATION_LOCK_TIMEOUT,
    names.ANNOTATION_LOCK_LEASE,
    names.ANNOTATION_LOCK_SEEN,
)
_MARKS = (names.ANNOTATION_SHUTDOWN_SEQ, names.ANNOTATION_SHUTDOWN_LEDGER, names.ANNOTATION_POWER_DEBT)


def hands(state):
    """Everything that one hand may do now."""
    yield from _on_claims(state)
    yield from _on_jobs(state)
    yield from _on_the_slot(state)
    yield from _on_the_node(state)
    yield from _on_the_reclaim(state)


def _on_the_reclaim(state):
    """While the machine is in its owner's hands."""
    reclaim = state.find("NodeReclaim", SLOT)
    if reclaim is None:
        return
    if reclaim.model.deleting:
        yield "somebody strips the NodeReclaim of its finalizer, and it is gone", state.put(reclaim.key)
    elif reclaim.body["metadata"].get("finalizers"):
        yield "somebody strips the NodeReclaim of its finalizer", state.put(_with(reclaim, finalizers=[]))
    slot = state.find("Node", SLOT)
    if "deletionTimestamp" not in slot.body["metadata"]:
        kept = slot.body["metadata"].get("finalizers")
        yield "somebody deletes the slot", state.put(_with(slot, deletionTimestamp=instant()) if kept else slot.key)
    node = state.find("CoreNode", NODE)
    if node is not None and not owner.request(state.objects):
        yield "somebody deletes the node object", state.put(node.key)


def _on_claims(state):
    for claim in state.all("NodeClaim"):
        model = claim.model
        if not model.committed or (model.status.power_requested_at and not owes(state)):
            continue
        gone = schedules.dismissed(state.put(claim.key))
        yield f"somebody takes claim {claim.name} away, finalizer and all", gone
        if not model.deleting:  # one that is marked goes with its finalizer
            stripped = _with(claim, finalizers=[], annotations={**claim.body["metadata"]["annotations"], STRIPPED: ""})
            yield f"somebody strips claim {claim.name} of its finalizer", state.put(stripped)


def _on_jobs(state):
    yield from world.deletions(state)
    pods = {pod.body["job"]: pod for pod in state.all("Pod")}
    for job in state.all("Job"):
        if job.body["metadata"]["labels"]:
            yield (
                f"somebody rewrites labels and owners of Job {job.name}",
                state.put(_with(job, labels={}, ownerReferences=[])),
            )
        pod = pods.get(job.uid)
        if pod is not None:
            metadata = {**pod.body["metadata"], "ownerReferences": []}
            left = store("Pod", {**pod.body, "metadata": metadata, "job": ""})
            yield f"somebody deletes Job {job.name} and leaves its pod", state.put(job.key, left)
        if not job.model.finished:
            suspended = job.model.suspended
            spec = {**job.body["spec"], "suspend": not suspended}
            does = "lets" if suspended else "suspends"
            yield (
                f"somebody {does} Job {job.name}{' run' if suspended else ''}",
                state.put(store("Job", {**job.body, "spec": spec})),
            )


def _on_the_slot(state):
    slot = state.find("Node", SLOT)
    marks = slot.body["metadata"]["annotations"]
    if names.FINALIZER_SLOT in slot.body["metadata"].get("finalizers", ()):
        yield "somebody strips the slot of its finalizer", state.put(_with(slot, finalizers=[]))
    if any(mark in marks for mark in _LOCK):
        kept = {mark: said for mark, said in marks.items() if mark not in _LOCK}
        yield "somebody takes the slot's lock off", state.put(_with(slot, annotations=kept))
    last = owes(state) and not any(claim.model.committed for claim in state.all("NodeClaim"))
    for mark in _MARKS:
        if mark in marks and not (last and mark == names.ANNOTATION_POWER_DEBT):
            kept = {key: said for key, said in marks.items() if key != mark}
            yield f"somebody removes {mark}", state.put(_with(slot, annotations=kept))
            yield f"somebody spoils {mark}", state.put(_with(slot, annotations={**kept, mark: SPOILT}))
    alone = state.stopped and not state.all("Job")
    if marks and not last and not alone:
        yield "somebody replaces the slot by its manifest", state.put(_with(slot, annotations={}, finalizers=[]))


def _on_the_node(state):
    node = state.find("CoreNode", NODE)
    if node is None:
        return
    marks = node.body["metadata"]["annotations"]
    if owner.has_agent(state) and is_ready(node) and names.ANNOTATION_RECLAIM_REQUESTED not in marks:
        asked = _with(node, annotations={**marks, names.ANNOTATION_RECLAIM_REQUESTED: "true"})
        if not any(DATED in entry.text for entry in state.objects):
            yield "somebody asks for the machine, and does not say when", state.put(asked)
    spec = node.body["spec"]
    if spec.get("unschedulable") or spec.get("taints"):
        bare = store("CoreNode", {**_with(node, annotations={}).body, "spec": {}})
        yield "somebody takes cordon and taints off the node", state.put(bare)


def owes(state):
    """Whether the slot remembers that its machine was asked for."""
    debt = PendingShutdown.read(state.find("Node", SLOT).model)
    return debt is not None and debt.is_pending


def _with(entry, **metadata):
    return store(entry.kind, {**entry.body, "metadata": {**entry.body["metadata"], **metadata}})
