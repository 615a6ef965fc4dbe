"""Random manual changes to the operator's objects, as kubectl, cleanup tools or policies might make them.

Each action removes or rewrites an object or its metadata, restarts the operator, or denies some requests for a while.
"""

import contextlib
import re
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

import orjson

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import ApiError, MergePatch
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.unreadable import why_unreadable

if TYPE_CHECKING:
    import random
    from collections.abc import Callable
    from datetime import datetime

    from virtual.cluster import VirtualCluster

_NAMESPACE: Final = "lab"
_LOCK_ANNOTATIONS: Final = (
    names.ANNOTATION_LOCK,
    names.ANNOTATION_LOCK_OWNER,
    names.ANNOTATION_LOCK_TIMESTAMP,
    names.ANNOTATION_LOCK_TIMEOUT,
    names.ANNOTATION_LOCK_LEASE,
)
_LIFECYCLE_JOB_NAME: Final = re.compile(r".*-shutdown-\d+|.*-startup(-\d+)?")
_OUR_PREFIXES: Final = (names.GROUP, "homelab-autoscaler.dev/")
DENIABLE_REQUESTS: Final = {
    "new Jobs": ("POST", r".*/jobs"),
    "changes of Jobs": ("PATCH", r".*/jobs/[^/]+"),
    "deletions of Jobs": ("DELETE", r".*/jobs/[^/]+"),
    "changes of nodes": ("PATCH", r"/api/v1/nodes/[^/]+"),
    "deletions of nodes": ("DELETE", r"/api/v1/nodes/[^/]+"),
    "changes of slots": ("PATCH", r".*homecluster\.dev.*/nodes/[^/]+"),
    "slot status": ("PATCH", r".*/nodes/[^/]+/status"),
    "changes of claims": ("PATCH", r".*/nodeclaims/[^/]+"),
    "claim status": ("PATCH", r".*/nodeclaims/[^/]+/status"),
    "evictions": ("POST", r".*/pods/[^/]+/eviction"),
    "reads of pods": ("GET", r".*/pods"),
}
"""The requests that can be denied, as (method, path pattern)."""
_DENIAL_RESPONSES: Final = (
    (403, "Forbidden", 'is forbidden: User "manager" cannot do this'),
    (
        403,
        "Forbidden",
        "is forbidden: exceeded quota: few, requested: count/things=1, used: count/things=9, limited: 9",
    ),
    (422, "Invalid", "is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: not here"),
)


class ChaosMonkey:
    """Applies random changes to a cluster. Each action returns a description, or "" if it did nothing.

    Attributes:
        action_log: Descriptions of the actions so far, for failure messages.
        lost_shutdown_records: Slots whose progress record was removed or corrupted.
        denials: (start, end, request description) of each period of denials.
        denied_count: The number of denied requests.
    """

    def __init__(self, cluster: VirtualCluster, rng: random.Random, slots: list[str]) -> None:
        self.action_log: list[str] = []
        self.lost_shutdown_records: set[str] = set()
        self._cluster = cluster
        self._rng = rng
        self._slots = slots
        self.denials: list[tuple[datetime, datetime, str]] = []
        self.denied_count = 0
        self._denial_rules: list[tuple[float, str, str, tuple[int, str, str]]] = []
        cluster.intercept_requests(self._maybe_deny)

    def act(self) -> None:
        """Apply one random action to a random slot. It may find nothing to change."""
        self.fix_damaged_records()
        action = self._rng.choice(ACTIONS)
        slot = self._rng.choice(self._slots)
        with contextlib.suppress(ApiError):  # The object is already gone, or the write was rejected.
            description = action(self, slot)
            if description:
                self.action_log.append(f"{self._cluster.seconds:7.1f} {slot}: {description}")

    def fix_damaged_records(self) -> None:
        """Do what the operator advises for each machine that it has frozen because of an invalid annotation."""
        for name in self._slots:
            advice = why_unreadable(self._cluster.slot(name))
            if removal := re.search(r"`kubectl annotate .* (\S+)-`", advice):
                self._annotate(name, {removal[1]: None})
            elif advice:
                modes.set_auto(Actor(self._cluster.client, self._cluster.clock), self._cluster.slot(name))

    def stop_denying(self) -> None:
        """Stop denying requests."""
        self._denial_rules.clear()

    def _maybe_deny(self, method: str, target: str) -> tuple[int, bytes] | None:
        path = target.partition("?")[0]
        for until, verb, pattern, (code, reason, message) in self._denial_rules:
            if self._cluster.seconds < until and verb == method and re.fullmatch(pattern, path):
                self.denied_count += 1
                details = {"name": path.rsplit("/", 1)[-1], "kind": "things"}
                body = {"kind": "Status", "code": code, "reason": reason, "message": message, "details": details}
                return code, orjson.dumps(body)
        return None

    def deny(self, slot: str) -> str:
        del slot
        description = self._rng.choice(sorted(DENIABLE_REQUESTS))
        seconds = self._rng.choice((5, 30, 120, 400))
        response = self._rng.choice(_DENIAL_RESPONSES)
        self._denial_rules.append((self._cluster.seconds + seconds, *DENIABLE_REQUESTS[description], response))
        now = self._cluster.time.now()
        self.denials.append((now, now + timedelta(seconds=seconds), description))
        return f"{description} are denied with {response[0]} for {seconds} s"

    def remove_claim_finalizer(self, slot: str) -> str:
        claim = self._pick_claim(slot)
        if claim is None:
            return ""
        self._patch(NodeClaim, claim.name, {"metadata": {"finalizers": None}})
        return f"claim {claim.name} is stripped of its finalizer"

    def force_delete_claim(self, slot: str) -> str:
        claim = self._pick_claim(slot)
        if claim is None:
            return ""
        self._patch(NodeClaim, claim.name, {"metadata": {"finalizers": None}})
        with contextlib.suppress(ApiError):
            self._cluster.client.delete(NodeClaim, claim.name, _NAMESPACE)
        return f"claim {claim.name} is force-deleted"

    def remove_claim_metadata(self, slot: str) -> str:
        candidates = self._claims(slot)
        if not candidates:
            return ""
        claim = self._rng.choice(candidates)
        field = self._rng.choice(("labels", "annotations", "ownerReferences"))
        self._patch(NodeClaim, claim.name, {"metadata": {field: None}})
        return f"{field} of claim {claim.name} are removed"

    def _pick_claim(self, slot: str) -> Any:
        """Pick a claim that has the finalizer."""
        candidates = [claim for claim in self._claims(slot) if claim.committed]
        return self._rng.choice(candidates) if candidates else None

    def delete_job(self, slot: str) -> str:
        job = self._pick_job(slot, lambda _: True)
        if job is None or ShutdownProgress.annotation not in self._annotations(slot):
            return ""
        propagation = self._rng.choice(("Background", "Orphan"))
        self._cluster.client.delete(Job, job.name, _NAMESPACE, propagation=propagation)
        return f"Job {job.name} is deleted ({propagation})"

    def rewrite_job(self, slot: str) -> str:
        job = self._pick_job(slot, lambda _: True)
        if job is None:
            return ""
        labels = dict.fromkeys((names.LABEL_NODE, names.LABEL_JOB_TYPE, names.LABEL_NODECLAIM))
        wrong_labels = {names.LABEL_NODE: self._rng.choice(self._slots), names.LABEL_JOB_TYPE: "reclaim"}
        metadata = self._rng.choice(
            (
                {"labels": labels},
                {"labels": wrong_labels},
                {"ownerReferences": None},
                {"labels": labels, "ownerReferences": None},
            )
        )
        self._patch(Job, job.name, {"metadata": metadata})
        return f"{' and '.join(metadata)} of Job {job.name} are rewritten"

    def suspend_job(self, slot: str) -> str:
        job = self._pick_job(slot, lambda job: not job.finished and not job.suspended)
        if job is None:
            return ""
        self._patch(Job, job.name, {"spec": {"suspend": True}})
        return f"Job {job.name} is suspended"

    def unsuspend_job(self, slot: str) -> str:
        job = self._pick_job(slot, lambda job: not job.finished and job.suspended)
        if job is None:
            return ""
        self._patch(Job, job.name, {"spec": {"suspend": False}})
        return f"Job {job.name} is unsuspended"

    def _pick_job(self, slot: str, matches: Callable[[Job], bool]) -> Job | None:
        candidates = [job for job in self._cluster.jobs() if _LIFECYCLE_JOB_NAME.fullmatch(job.name) and matches(job)]
        candidates = sorted(candidates, key=lambda job: (str(job.metadata.creation_timestamp), job.name[0]))
        candidates = [job for job in candidates if job.name.startswith(f"{slot}-")] or candidates
        return self._rng.choice(candidates) if candidates else None

    def remove_slot_finalizer(self, slot: str) -> str:
        self._patch(Node, slot, {"metadata": {"finalizers": None}})
        return "the slot is stripped of its finalizer"

    def unlock(self, slot: str) -> str:
        if names.ANNOTATION_LOCK not in self._annotations(slot):
            return ""
        self._annotate(slot, dict.fromkeys(_LOCK_ANNOTATIONS))
        return "the lock is removed"

    def corrupt_annotation(self, slot: str) -> str:
        keys = [key for key in self._annotations(slot) if key.startswith(_OUR_PREFIXES)]
        if not keys:
            return ""
        key = self._rng.choice(keys)
        value = self._rng.choice((None, "nonsense"))
        if key == ShutdownProgress.annotation:
            self.lost_shutdown_records.add(slot)
        self._annotate(slot, {key: value})
        return f"{key} is {'removed' if value is None else 'corrupted'}"

    def replace_slot(self, slot: str) -> str:
        """Simulate `kubectl replace` with the original manifest."""
        if not self._annotations(slot) or self._pick_job(slot, lambda job: "-shutdown-" in job.name) is None:
            return ""
        self.lost_shutdown_records.add(slot)
        self._patch(Node, slot, {"metadata": {"annotations": None, "finalizers": None}})
        return "the slot is replaced by its manifest"

    def uncordon(self, slot: str) -> str:
        node = self._cluster.node(slot)
        if node is None or names.ANNOTATION_CORDONED_BY not in node.metadata.annotations:
            return ""
        kept = [taint.to_json() for taint in node.spec.taints if not taint.key.startswith(names.GROUP)]
        metadata = {"annotations": {names.ANNOTATION_CORDONED_BY: None}}
        body = {"metadata": metadata, "spec": {"unschedulable": None, "taints": kept or None}}
        self._cluster.client.patch(CoreNode, node.name, None, MergePatch(body))
        return "cordon and taint are removed from the Node"

    def delete_node(self, slot: str) -> str:
        node = self._cluster.node(slot)
        if node is None:
            return ""
        self._cluster.client.delete(CoreNode, node.name)
        return "the node object is deleted"

    def remove_node_metadata(self, slot: str) -> str:
        node = self._cluster.node(slot)
        if node is None:
            return ""
        our_keys = [key for key in (*node.metadata.annotations, *node.metadata.labels) if key.startswith(_OUR_PREFIXES)]
        removals: dict[str, Any] = dict.fromkeys(our_keys)
        self._cluster.client.patch(
            CoreNode, node.name, None, MergePatch({"metadata": {"annotations": removals, "labels": removals}})
        )
        return "the operator's labels and annotations are removed from the Node"

    def restart(self, slot: str) -> str:
        del slot
        self._cluster.kill_operator()
        self._cluster.run(self._rng.choice((0, 1, 20)))
        self._cluster.start()
        return "the manager was killed and restarted"

    def _claims(self, slot: str) -> list[NodeClaim]:
        """Sort by creation time, because the generated names differ between runs."""
        candidates = [claim for claim in self._cluster.claims() if claim.slot_name == slot]
        return sorted(candidates, key=lambda claim: str(claim.metadata.creation_timestamp))

    def _annotations(self, slot: str) -> dict[str, str]:
        return dict(self._cluster.slot(slot).metadata.annotations)

    def _annotate(self, slot: str, values: dict[str, Any]) -> None:
        self._patch(Node, slot, {"metadata": {"annotations": values}})

    def _patch(self, kind: Any, name: str, body: dict[str, Any]) -> None:
        self._cluster.client.patch(kind, name, _NAMESPACE, MergePatch(body))


ACTIONS: Final = (
    ChaosMonkey.deny,
    ChaosMonkey.deny,
    ChaosMonkey.deny,
    ChaosMonkey.deny,
    ChaosMonkey.deny,
    ChaosMonkey.remove_claim_finalizer,
    ChaosMonkey.force_delete_claim,
    ChaosMonkey.remove_claim_metadata,
    ChaosMonkey.delete_job,
    ChaosMonkey.rewrite_job,
    ChaosMonkey.suspend_job,
    ChaosMonkey.unsuspend_job,
    ChaosMonkey.remove_slot_finalizer,
    ChaosMonkey.unlock,
    ChaosMonkey.corrupt_annotation,
    ChaosMonkey.corrupt_annotation,
    ChaosMonkey.replace_slot,
    ChaosMonkey.uncordon,
    ChaosMonkey.delete_node,
    ChaosMonkey.remove_node_metadata,
    ChaosMonkey.restart,
)
