"""Minimal Deployment and ReplicaSet controllers, so that evicted pods are replaced in demos and autoscaler tests."""

import hashlib
import json
from typing import TYPE_CHECKING, Final, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from collections.abc import Iterable

    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

REPLICA_SETS: Final = ResourceInfo("apps", "v1", "ReplicaSet", "replicasets")
DEPLOYMENTS: Final = ResourceInfo("apps", "v1", "Deployment", "deployments")
_STALE_CACHE_RETRY_SECONDS: Final = 0.05
_HASH_LABEL: Final = "pod-template-hash"
_REVISION_ANNOTATION: Final = "deployment.kubernetes.io/revision"
# These annotations stay on the Deployment. All others, such as the change cause, are copied to its ReplicaSets.
_UNCOPIED_ANNOTATIONS: Final = {_REVISION_ANNOTATION, "kubectl.kubernetes.io/last-applied-configuration"}


class ReplicaSetController(Controller[ObjectKey]):
    """Keeps `spec.replicas` pods running for each ReplicaSet. It does not adopt orphaned pods."""

    component = "replicaset-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._replica_sets = self.informer(REPLICA_SETS)
        self._pods = self.informer(resources.PODS)
        self._replica_sets.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)
        self._pods.on_change(lambda old, new: self._pod_changed(new or old))

    def _pod_changed(self, pod: JsonObject | None) -> None:
        owner = objects.controller_of(pod) if pod is not None else None
        if pod is not None and owner is not None and owner.get("kind") == "ReplicaSet":
            self.queue.add((objects.namespace(pod), str(owner["name"])))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Create or delete pods to match `spec.replicas`, then update the status."""
        replica_set = self._replica_sets.get(key)
        if replica_set is None or objects.is_deleting(replica_set):
            return None
        pods = controlled_by(self._pods.items(), replica_set)
        active = [pod for pod in pods if not objects.is_finished_pod(pod) and not objects.is_deleting(pod)]
        desired = int(objects.spec(replica_set).get("replicas", 1))
        if desired > len(active) and not await self.refresh_and_check_unchanged(self._replica_sets, replica_set):
            return _STALE_CACHE_RETRY_SECONDS
        for _ in range(desired - len(active)):
            pod = await create_pod(self, replica_set, objects.spec(replica_set)["template"])
            self._pods.observe(pod)
            active.append(pod)
        # If there are too many pods, delete the unscheduled and unready ones first.
        active.sort(key=lambda pod: (objects.condition_is(pod, "Ready"), bool(objects.spec(pod).get("nodeName"))))
        for pod in active[: max(len(active) - desired, 0)]:
            options = {"preconditions": {"uid": objects.uid(pod)}}
            await self.client.delete(resources.path(resources.PODS, *objects.key(pod)), options)
            await self.events.record(replica_set, "Normal", "SuccessfulDelete", f"Deleted pod: {objects.name(pod)}")
        ready = sum(objects.condition_is(pod, "Ready") for pod in active)
        status = {
            "replicas": len(active),
            "fullyLabeledReplicas": len(active),
            "readyReplicas": ready,
            "availableReplicas": ready,
            "observedGeneration": objects.metadata(replica_set).get("generation"),
        }
        await write_status(self.client, REPLICA_SETS, replica_set, status)
        return None


class DeploymentController(Controller[ObjectKey]):
    """Keeps one ReplicaSet per pod template, and scales the old ones to zero once the newest is available.

    Not simulated: maxSurge, maxUnavailable, pausing, the progress deadline and cleanup of old ReplicaSets.
    """

    component = "deployment-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._deployments = self.informer(DEPLOYMENTS)
        self._replica_sets = self.informer(REPLICA_SETS)
        self._deployments.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)
        self._replica_sets.on_change(lambda old, new: self._replica_set_changed(new or old))

    def _replica_set_changed(self, replica_set: JsonObject | None) -> None:
        owner = objects.controller_of(replica_set) if replica_set is not None else None
        if replica_set is not None and owner is not None and owner.get("kind") == "Deployment":
            self.queue.add((objects.namespace(replica_set), str(owner["name"])))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Create and scale the ReplicaSets of a Deployment, then update its status."""
        deployment = self._deployments.get(key)
        if deployment is None or objects.is_deleting(deployment):
            return None
        desired = int(objects.spec(deployment).get("replicas", 1))
        current_name = f"{key[1]}-{template_hash(objects.spec(deployment)['template'])}"
        owned = {objects.name(item): item for item in controlled_by(self._replica_sets.items(), deployment)}
        if current_name not in owned and not await self.refresh_and_check_unchanged(self._deployments, deployment):
            return _STALE_CACHE_RETRY_SECONDS
        current = owned.pop(current_name, None)
        old_replica_sets = owned.values()
        revision = _current_revision(current, old_replica_sets)
        if current is None:
            current = await self._create_replica_set(deployment, current_name, desired, revision)
        else:
            current = await self._annotate(REPLICA_SETS, current, _replica_set_annotations(deployment, revision))
        self._replica_sets.observe(current)
        deployment = await self._annotate(DEPLOYMENTS, deployment, {_REVISION_ANNOTATION: revision})
        await self._scale(deployment, current, desired)
        available = int(objects.status(current).get("availableReplicas") or 0)
        for old in old_replica_sets:
            # Keep an old ReplicaSet with available pods until the new one is fully available.
            if available >= desired or not objects.status(old).get("availableReplicas"):
                await self._scale(deployment, old, replicas=0)
        total = sum(int(objects.status(item).get("replicas") or 0) for item in (current, *old_replica_sets))
        await write_status(self.client, DEPLOYMENTS, deployment, self._status(deployment, current, total, desired))
        return None

    def _status(self, deployment: JsonObject, current: JsonObject, total: int, desired: int) -> JsonObject:
        """Return the Deployment's status. `current` has the current template, and `total` includes old pods."""
        reported = objects.status(current)
        available = int(reported.get("availableReplicas") or 0)
        updated = int(reported.get("replicas") or 0)
        is_available = available >= desired
        done = is_available and total == updated == desired
        name = objects.name(current)
        conditions = list(objects.status(deployment).get("conditions") or [])
        for condition_type, is_true, reason, message in (
            (
                "Available",
                is_available,
                "MinimumReplicasAvailable" if is_available else "MinimumReplicasUnavailable",
                f"{available} of {desired} replicas are available.",
            ),
            (
                "Progressing",
                True,
                "NewReplicaSetAvailable" if done else "ReplicaSetUpdated",
                f'ReplicaSet "{name}" {"has successfully progressed" if done else "is progressing"}.',
            ),
        ):
            conditions = self._with_condition(deployment, conditions, condition_type, str(is_true), reason, message)
        return {
            "replicas": total,
            "updatedReplicas": updated,
            "readyReplicas": int(reported.get("readyReplicas") or 0),
            "availableReplicas": available,
            "unavailableReplicas": max(desired - available, 0),
            "observedGeneration": objects.metadata(deployment).get("generation"),
            "conditions": conditions,
        }

    def _with_condition(
        self,
        deployment: JsonObject,
        conditions: list[JsonObject],
        condition_type: str,
        status: str,
        reason: str,
        message: str,
    ) -> list[JsonObject]:
        """Return `conditions` with one condition set. An unchanged condition keeps its timestamps."""
        existing = objects.condition(deployment, condition_type)
        condition = {"type": condition_type, "status": status, "reason": reason, "message": message}
        if existing is not None and all(existing.get(field) == value for field, value in condition.items()):
            return conditions
        now = objects.format_time(self.clock.now())
        return objects.with_condition(conditions, {**condition, "lastUpdateTime": now, "lastTransitionTime": now})

    async def _annotate(self, info: ResourceInfo, obj: JsonObject, desired_annotations: dict[str, str]) -> JsonObject:
        """Add the annotations to the object if it lacks them, and return the resulting object."""
        present = objects.annotations(obj)
        if all(present.get(key) == value for key, value in desired_annotations.items()):
            return obj
        patch = {"metadata": {"annotations": desired_annotations}}
        return await self.client.patch(resources.path(info, *objects.key(obj)), patch, MERGE_PATCH)

    async def _create_replica_set(self, owner: JsonObject, name: str, replicas: int, revision: str) -> JsonObject:
        namespace = objects.namespace(owner)
        spec = objects.spec(owner)
        hash_label = {_HASH_LABEL: name.rpartition("-")[2]}
        template = spec["template"]
        template_meta = objects.metadata(template)
        labels = {**(template_meta.get("labels") or {}), **hash_label}
        selector = spec["selector"]
        body = {
            "apiVersion": "apps/v1",
            "kind": "ReplicaSet",
            "metadata": {
                "name": name,
                "namespace": namespace,
                "labels": labels,
                "annotations": _replica_set_annotations(owner, revision),
                "ownerReferences": [_owner_reference(owner)],
            },
            "spec": {
                "replicas": replicas,
                "selector": {**selector, "matchLabels": {**(selector.get("matchLabels") or {}), **hash_label}},
                "template": {**template, "metadata": {**template_meta, "labels": labels}},
            },
        }
        replica_set = await self.client.create(resources.path(REPLICA_SETS, namespace), body)
        await self._record_scaling_event(owner, name, before=0, after=replicas)
        return replica_set

    async def _record_scaling_event(self, owner: JsonObject, name: str, before: int, after: int) -> None:
        direction = "up" if after > before else "down"
        text = f"Scaled {direction} replica set {name} from {before} to {after}"
        await self.events.record(owner, "Normal", "ScalingReplicaSet", text)

    async def _scale(self, owner: JsonObject, replica_set: JsonObject, replicas: int) -> None:
        before = int(objects.spec(replica_set).get("replicas", 1))
        if before == replicas:
            return
        patch = {"spec": {"replicas": replicas}}
        self._replica_sets.observe(
            await self.client.patch(resources.path(REPLICA_SETS, *objects.key(replica_set)), patch, MERGE_PATCH)
        )
        await self._record_scaling_event(owner, objects.name(replica_set), before, replicas)


def _revision(replica_set: JsonObject) -> int:
    text = objects.annotations(replica_set).get(_REVISION_ANNOTATION, "")
    return int(text) if text.isdecimal() else 0


def _current_revision(current: JsonObject | None, others: Iterable[JsonObject]) -> str:
    """Return the revision for the current ReplicaSet. It is always the highest one, even after a rollback."""
    highest_other = max((_revision(item) for item in others), default=0)
    own = _revision(current) if current is not None else 0
    return str(own if own > highest_other else highest_other + 1)


def _replica_set_annotations(owner: JsonObject, revision: str) -> dict[str, str]:
    kept = {key: value for key, value in objects.annotations(owner).items() if key not in _UNCOPIED_ANNOTATIONS}
    return {**kept, _REVISION_ANNOTATION: revision}


def template_hash(template: JsonObject) -> str:
    """Return a ten-character hash of a pod template."""
    text = json.dumps(template, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:10]


async def create_pod(controller: Controller[ObjectKey], owner: JsonObject, template: JsonObject) -> JsonObject:
    """Create a pod from a template, and record an Event on its owner."""
    namespace, name = objects.key(owner)
    meta = {
        "generateName": f"{name}-",
        "namespace": namespace,
        "labels": objects.labels(template),
        "annotations": objects.annotations(template),
        "ownerReferences": [_owner_reference(owner)],
    }
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": template["spec"]}
    pod = await controller.client.create(resources.path(resources.PODS, namespace), body)
    await controller.events.record(owner, "Normal", "SuccessfulCreate", f"Created pod: {objects.name(pod)}")
    return pod


def controlled_by(items: list[JsonObject], owner: JsonObject) -> list[JsonObject]:
    """Return the items whose controller is `owner`."""
    uid = objects.uid(owner)
    return [item for item in items if (objects.controller_of(item) or {}).get("uid") == uid]


def _owner_reference(owner: JsonObject) -> JsonObject:
    return {
        "apiVersion": "apps/v1",
        "kind": owner["kind"],
        "name": objects.name(owner),
        "uid": objects.uid(owner),
        "controller": True,
        "blockOwnerDeletion": True,
    }


async def write_status(client: ApiClient, info: ResourceInfo, obj: JsonObject, status: JsonObject) -> None:
    """Patch the status if it changed. A missing field counts as 0, because the server omits most counts of 0."""
    before = objects.status(obj)
    if any(before.get(field, 0) != value for field, value in status.items()):
        version = objects.metadata(obj)["resourceVersion"]
        patch = {"metadata": {"resourceVersion": version}, "status": status}
        await client.patch(resources.path(info, *objects.key(obj), sub="status"), patch, MERGE_PATCH)
