"""The Job controller. It applies the plans that `job_plan` computes: creating and deleting pods and writing status."""

from typing import TYPE_CHECKING, Final, Literal, cast, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH, STRATEGIC_PATCH, ApiClient, ignore_not_found
from kube_sandbox.controllers import job_plan
from kube_sandbox.controllers.job_plan import TRACKING_FINALIZER
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

_STALE_CACHE_RETRY_SECONDS: Final = 0.05
# The queue holds Jobs and pods. This prefix on the name marks the key of a pod.
_POD_KEY_PREFIX: Final = "/pod/"
_STATUS_FIELDS: Final = (
    "active",
    "completionTime",
    "conditions",
    "failed",
    "ready",
    "startTime",
    "succeeded",
    "terminating",
    "uncountedTerminatedPods",
)


class JobController(Controller[ObjectKey]):
    """Runs Jobs with completion mode NonIndexed. An Indexed Job only gets a warning Event.

    Not simulated: pod failure policies, success policies, and adoption of pods that match a manual selector.
    """

    component = "job-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._jobs = self.informer(resources.JOBS)
        self._pods = self.informer(resources.PODS)
        self._jobs.on_change(self._job_changed)
        self._pods.on_change(self._pod_changed)

    def _job_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        self.queue.add(objects.key(cast("JsonObject", new or old)))
        if new is None and old is not None:
            # The Job is gone, and no other controller would remove the tracking finalizer from its pods.
            uid = objects.uid(old)
            for pod in self._pods.where(lambda pod: _owning_job_uid(pod) == uid):
                self.queue.add(_pod_key(pod))

    def _pod_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        pod = cast("JsonObject", new or old)
        owner = objects.controller_of(pod)
        if owner is not None and owner.get("kind") == "Job":
            self.queue.add((objects.namespace(pod), str(owner.get("name"))))
        if new is not None and TRACKING_FINALIZER in objects.finalizers(new):
            self.queue.add(_pod_key(new))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Reconcile one Job, or one pod whose Job may have been deleted."""
        namespace, name = key
        if name.startswith(_POD_KEY_PREFIX):
            await self._sync_orphaned_pod((namespace, name.removeprefix(_POD_KEY_PREFIX)))
            return None
        job = self._jobs.get(key)
        if job is None or not job_plan.is_managed(job):  # `spec.managedBy` can name another controller.
            return None
        if objects.spec(job).get("completionMode") == "Indexed":
            await self.events.record(
                job, "Warning", "UnsupportedCompletionMode", "the sandbox only supports the completion mode NonIndexed"
            )
            return None
        uid = objects.uid(job)
        pods = self._pods.where(lambda pod: _owning_job_uid(pod) == uid)
        plan = job_plan.plan(job, pods, self.clock.now())
        if plan.create and not await self.refresh_and_check_unchanged(self._jobs, job):
            return _STALE_CACHE_RETRY_SECONDS
        await self._apply_plan(job, plan)
        return plan.requeue

    async def _apply_plan(self, job: JsonObject, plan: job_plan.JobPlan) -> None:
        """Create and delete the planned pods, then write the status in two steps.

        The tracking finalizer keeps a finished pod until the Job's status records it. The interim status lists the pod
        in `uncountedTerminatedPods`. After the finalizer is removed, the counted status adds the pod to a counter.
        """
        for created in range(plan.create):
            try:
                await self._create_pod(job)
            except ApiStatusError:
                await self._write_status_after_failed_create(job, plan, missing=plan.create - created)
                raise
        for pod in plan.delete_uncounted:
            # Without the finalizer, the deleted pod does not count as a failure.
            await self._remove_tracking_finalizer(pod)
            await self._delete_pod(job, pod)
        for pod in plan.delete:
            await self._delete_pod(job, pod)
        # Record finished pods in the status before removing their finalizers, so that none disappears uncounted.
        if plan.interim_status is not None:
            job = await self._write_status(job, plan.interim_status)
        for pod in plan.untrack:
            await self._remove_tracking_finalizer(pod)
        if plan.counted_status is not None:
            job = await self._write_status(job, plan.counted_status)
        for event in plan.job_events:
            event_type = cast("Literal['Normal', 'Warning']", event.type)
            await self.events.record(job, event_type, event.reason, event.message)

    async def _write_status(self, job: JsonObject, status: JsonObject) -> JsonObject:
        """Write the status fields that this controller owns. A stale resourceVersion causes a conflict and a retry."""
        namespace, name = objects.key(job)
        body = {field: status.get(field) for field in _STATUS_FIELDS}
        # A merge patch keeps omitted keys, so send null for each list that must be cleared.
        uncounted = body["uncountedTerminatedPods"] or {}
        body["uncountedTerminatedPods"] = {field: uncounted.get(field) for field in ("succeeded", "failed")}
        patch = {"metadata": {"resourceVersion": objects.metadata(job)["resourceVersion"]}, "status": body}
        target = resources.path(resources.JOBS, namespace, name, "status")
        try:
            stored = await self.client.patch(target, patch, MERGE_PATCH)
        except ApiStatusError as error:
            if "cannot set SuccessCriteriaMet" not in str(error):
                raise
            # Kubernetes 1.30 allows this condition only on Jobs with a success policy. Other Jobs finish without it.
            body["conditions"] = [entry for entry in status["conditions"] if entry["type"] != "SuccessCriteriaMet"]
            stored = await self.client.patch(target, patch, MERGE_PATCH)
        self._jobs.observe(stored)
        return stored

    async def _write_status_after_failed_create(self, job: JsonObject, plan: job_plan.JobPlan, missing: int) -> None:
        """Write the planned status without the `missing` pods that could not be created.

        As in Kubernetes, this also sets the start time, so that activeDeadlineSeconds applies to a Job without pods.
        """
        status = dict(plan.interim_status or objects.status(job))
        status["active"] = max(int(status.get("active") or 0) - missing, 0) or None
        if any(status.get(field) != objects.status(job).get(field) for field in ("active", "startTime", "conditions")):
            await self._write_status(job, status)

    async def _create_pod(self, job: JsonObject) -> None:
        namespace, name = objects.key(job)
        template = objects.spec(job)["template"]
        template_meta = objects.metadata(template)
        meta: JsonObject = {
            "generateName": f"{name}-",
            "namespace": namespace,
            "labels": template_meta.get("labels") or {},
            "annotations": template_meta.get("annotations") or {},
            "finalizers": [*(template_meta.get("finalizers") or []), TRACKING_FINALIZER],
            "ownerReferences": [
                {
                    "apiVersion": "batch/v1",
                    "kind": "Job",
                    "name": name,
                    "uid": objects.uid(job),
                    "controller": True,
                    "blockOwnerDeletion": True,
                }
            ],
        }
        body: JsonObject = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": template["spec"]}
        try:
            pod = await self.client.create(resources.path(resources.PODS, namespace), body)
        except ApiStatusError as error:
            await self.events.record(job, "Warning", "FailedCreate", f"Error creating: {error}")
            raise
        self._pods.observe(pod)
        await self.events.record(job, "Normal", "SuccessfulCreate", f"Created pod: {objects.name(pod)}")

    async def _delete_pod(self, job: JsonObject, pod: JsonObject) -> None:
        namespace, name = objects.key(pod)
        options = {"preconditions": {"uid": objects.uid(pod)}}
        response = await ignore_not_found(self.client.delete(resources.path(resources.PODS, namespace, name), options))
        if response is not None:
            # Cache the pod only if a finalizer keeps it. Otherwise it may already be gone.
            if response.get("kind") == "Pod" and objects.finalizers(response):
                self._pods.observe(response)
            await self.events.record(job, "Normal", "SuccessfulDelete", f"Deleted pod: {name}")

    async def _remove_tracking_finalizer(self, pod: JsonObject) -> None:
        """Remove the tracking finalizer. The UID makes the patch fail on a newer pod with the same name."""
        namespace, name = objects.key(pod)
        patch = {
            "metadata": {"uid": objects.uid(pod), "$deleteFromPrimitiveList/finalizers": [TRACKING_FINALIZER]},
        }
        stored = await ignore_not_found(
            self.client.patch(resources.path(resources.PODS, namespace, name), patch, STRATEGIC_PATCH)
        )
        if stored is not None:
            self._pods.observe(stored)

    async def _sync_orphaned_pod(self, key: ObjectKey) -> None:
        """Remove the tracking finalizer from a pod whose Job no longer exists."""
        pod = self._pods.get(key)
        if pod is None or TRACKING_FINALIZER not in objects.finalizers(pod):
            return
        owner = objects.controller_of(pod)
        if owner is not None:
            job = self._jobs.get((objects.namespace(pod), str(owner.get("name"))))
            if job is not None and objects.uid(job) == owner.get("uid"):
                return
            # The Job cache may lag behind the pod cache, so confirm on the API server that the Job is gone.
            live = await ignore_not_found(
                self.client.get(resources.path(resources.JOBS, objects.namespace(pod), str(owner.get("name"))))
            )
            if live is not None and objects.uid(live) == owner.get("uid"):
                return
        await self._remove_tracking_finalizer(pod)


def _pod_key(pod: JsonObject) -> ObjectKey:
    """Return the queue key for a pod. It cannot collide with a Job's key, because Job names contain no slash."""
    return objects.namespace(pod), _POD_KEY_PREFIX + objects.name(pod)


def _owning_job_uid(pod: JsonObject) -> str:
    owner = objects.controller_of(pod)
    return str(owner["uid"]) if owner is not None and owner.get("kind") == "Job" else ""
