"""The TTL-after-finished controller, which deletes finished Jobs when their TTL expires."""

from typing import TYPE_CHECKING, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.controllers import job_plan
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet


class TtlController(Controller[ObjectKey]):
    """Deletes a Job that has been Complete or Failed for `ttlSecondsAfterFinished`, with foreground propagation."""

    component = "ttl-after-finished-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet) -> None:
        super().__init__(client, clock, informers)
        self._jobs = self.informer(resources.JOBS)
        self._jobs.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Delete the Job if its TTL has expired, or requeue it for the expiry time."""
        job = self._jobs.get(key)
        if job is None or (remaining := self._remaining_ttl(job)) is None:
            return None
        if remaining > 0:
            return remaining
        target = resources.path(resources.JOBS, *key)
        # The TTL may have been raised since the Job was cached. Check the live object, because a delete is final.
        live = await self.client.get(target)
        remaining = self._remaining_ttl(live)
        if objects.uid(live) != objects.uid(job) or remaining is None or remaining > 0:
            return remaining
        preconditions = {"uid": objects.uid(live), "resourceVersion": objects.metadata(live)["resourceVersion"]}
        await self.client.delete(target, {"propagationPolicy": "Foreground", "preconditions": preconditions})
        return None

    def _remaining_ttl(self, job: JsonObject) -> float | None:
        """Return the seconds until the Job's TTL expires, or None if no TTL is running."""
        ttl = objects.spec(job).get("ttlSecondsAfterFinished")
        finished = job_plan.finished_at(job)
        if ttl is None or finished is None or objects.is_deleting(job):
            return None
        return float(ttl) - (self.clock.now() - finished).total_seconds()
