"""API operations on lifecycle Jobs, and functions that inspect these Jobs and find them for a slot.

A Job is created suspended, and is unsuspended after the uncached check. See docs/design/crash-safety.md. Each write has
a precondition that makes it safe to retry.

In this module, the *requester* of a Job is the claim that it runs for, or the slot if there is no claim.
"""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_api.meta import format_time
from homelab_autoscaler.claim.names import label_value
from homelab_autoscaler.power.request import CHECK_CONTAINER, ENV_REQUEST, CheckRequest, PowerRequest
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    BadRequestError,
    ConflictError,
    ForbiddenError,
    JsonPatch,
    NotFoundError,
    PatchTestError,
    get_or_none,
    reread,
)
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.job_identity import LIFECYCLE_JOB_TYPES, is_requested_by, job_slot_name
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings

_MAX_DELETE_ATTEMPTS: Final = 4
_TOKEN_PARTS: Final = 3
"""An unsuspend token is `<Lease UID>/<leaseTransitions>/<UID of the claim or slot>`."""


class JobNameConflictError(Exception):
    """Another Job already has the required name. The operation waits until that Job is gone."""


class JobClient:
    """Creates, unsuspends and deletes lifecycle Jobs. Deletes check the UID and also remove the pod."""

    def __init__(self, client: Client, clock: Clock, settings: Settings) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._permitted_namespaces: set[str] = set()

    def is_permitted_in(self, namespace: str) -> bool:
        """Return whether the operator has its Role for Jobs in the namespace. Only True is cached."""
        if namespace not in self._permitted_namespaces:
            try:
                with suppress(NotFoundError):
                    self._client.get(Job, "permission-check", namespace)
            except ForbiddenError:
                return False
            self._permitted_namespaces.add(namespace)
        return True

    def ensure(self, body: JsonObject, requester_uid: str, *, dry_run: bool = False) -> Job:
        """Create the Job, or return the one that an earlier attempt created.

        Raises:
            JobNameConflictError: The existing Job has another requester or is terminating. Another requester's finished
                Job is deleted, so that a later attempt can use the name.
        """
        name, namespace = body["metadata"]["name"], body["metadata"]["namespace"]
        try:
            return self._client.create_json(Job, body, namespace, dry_run=dry_run)
        except AlreadyExistsError:
            existing = self._client.get(Job, name, namespace)
        if is_requested_by(existing, requester_uid) and not existing.deleting:
            return existing
        if existing.finished and not existing.deleting:
            self.delete(existing)
        message = f"Job {namespace}/{name} already exists and belongs to another claim or slot"
        raise JobNameConflictError(f"{message}. Waiting until it is deleted")

    def create_if_absent(self, body: JsonObject) -> Job | None:
        """Create a probe, check or wake Job. Return None if it exists, for example after a lost response."""
        with suppress(AlreadyExistsError):
            return self._client.create_json(Job, body, body["metadata"]["namespace"])
        return None

    def dry_run_create(self, body: JsonObject, requester_uid: str) -> None:
        """Check with a server-side dry run that the API server would accept the Job.

        Raises:
            JobNameConflictError: See `ensure`.
            ApiError: The real request would be denied too, or the server is unreachable.
        """
        try:
            self.ensure(body, requester_uid, dry_run=True)
        except BadRequestError as error:
            if not error.dry_run_unsupported:
                raise

    def unsuspend(self, job: Job, token: str) -> bool:
        """Unsuspend the Job. Return False if it changed, disappeared or was unsuspended before.

        The patch has no resourceVersion, because the Job controller writes a condition right after the create and would
        almost always cause a conflict. Instead it tests that the Job has the same UID, is not terminating, is still
        suspended and has the same generation, which every change to its spec increases.

        The token identifies the leader and the requester. The same patch writes it into the pod template, which is
        immutable while the Job runs. If someone suspends the Job again, only the token shows that the Job may have sent
        its power command. A Job with a token is never unsuspended a second time.
        """
        if names.ANNOTATION_UNSUSPEND_TOKEN in template_annotations(job):
            return False
        stamp = {
            names.ANNOTATION_UNSUSPEND_TOKEN: token,
            names.ANNOTATION_UNSUSPENDED_AT: format_time(self._clock.now()),
        }
        annotations = {**template_annotations(job), **stamp}
        patch = JsonPatch(
            [
                {"op": "test", "path": "/metadata/uid", "value": job.uid},
                {"op": "test", "path": "/metadata/deletionTimestamp", "value": None},
                {"op": "test", "path": "/spec/suspend", "value": True},
                {"op": "test", "path": "/metadata/generation", "value": job.metadata.generation},
                {"op": "add", "path": "/spec/template/metadata/annotations", "value": annotations},
                {"op": "replace", "path": "/spec/suspend", "value": False},
            ]
        )
        try:
            self._client.patch(Job, job.name, job.namespace, patch)
        except PatchTestError, NotFoundError:
            return False
        return True

    def delete(self, job: Job) -> None:
        """Delete the Job and its pod. It is not an error if the Job is gone or was replaced."""
        with suppress(NotFoundError, ConflictError):
            self._client.delete(Job, job.name, job.namespace, uid=job.uid, propagation="Background")

    def cancel(self, job: Job, *, keep_if_started: bool = False) -> bool:
        """Delete a suspended Job. Return True only if it is certain that the Job never ran.

        The delete is conditional on a resourceVersion at which the Job had never started. If the Job controller's
        status update causes a conflict, the Job is read again. A Job that was unsuspended in the meantime is deleted
        too, unless `keep_if_started` is set.
        """
        for _ in range(_MAX_DELETE_ATTEMPTS):
            if not is_awaiting_unsuspend(job):
                break
            try:
                self._client.delete(
                    Job,
                    job.name,
                    job.namespace,
                    uid=job.uid,
                    resource_version=job.metadata.resource_version,
                    propagation="Background",
                )
            except NotFoundError:
                return False  # Someone else deleted it and may have let it run first.
            except ConflictError:
                if (current := reread(self._client, job)) is None:
                    return False
                job = current
            else:
                return True
        if not keep_if_started:
            self.delete(job)
        return False

    def stop_orphaned_pods(self, slot: Node) -> bool:
        """Delete probe and wake pods, and pods that are still running although their lifecycle Job has ended.

        Jobs are read uncached, so a stale cache cannot make the pod of an unfinished Job look orphaned. A probe or a
        wake is not a lifecycle Job, so its pod always counts as orphaned. It must not run alongside a power operation.

        Returns:
            True while any such pod exists. No other operation may start on the slot until then.
        """
        slot_selector = f"{names.LABEL_NODE}={label_value(slot.name, slot.uid)}"
        job_types = ",".join(sorted({*LIFECYCLE_JOB_TYPES, names.JOB_TYPE_PROBE, names.JOB_TYPE_WAKE}))
        selector = f"{slot_selector},{names.LABEL_JOB_TYPE} in ({job_types})"
        pods = self._client.list(Pod, slot.namespace, label_selector=selector).items
        # Any kubelet can create a mirror pod with these labels.
        job_pods = [pod for pod in pods if names.ANNOTATION_MIRROR_POD not in pod.metadata.annotations]
        running = [pod for pod in job_pods if not pod.ended]
        if not running:
            return False
        job_refs = (pod.metadata.controller_owner() for pod in running)
        jobs = list_slot_jobs(self._client, slot, known_names=[ref.name for ref in job_refs if ref])
        active_job_uids = {job.uid for job in jobs if not job.finished and not job.deleting}
        orphans = [pod for pod in running if not any(is_controlled_by(pod, uid) for uid in active_job_uids)]
        for pod in orphans:
            self._stop_pod(pod)
        return bool(orphans)

    def _stop_pod(self, pod: Pod) -> None:
        """Delete the pod with a grace period of one second, or force-delete it if it is overdue."""
        deletion_time = pod.metadata.deletion_timestamp
        force_after = timedelta(seconds=self._settings.job_pod_force_after)
        if deletion_time is None or self._clock.now() >= deletion_time + force_after:
            with suppress(NotFoundError, ConflictError):
                self._client.delete(Pod, pod.name, pod.namespace, uid=pod.uid, grace_period=0 if deletion_time else 1)


def template_annotations(job: Job) -> dict[str, str]:
    """Return the annotations of the Job's pod template."""
    metadata = job.spec.template.get("metadata")
    raw = metadata.get("annotations") if isinstance(metadata, dict) else None
    return {str(key): str(value) for key, value in raw.items()} if isinstance(raw, dict) else {}


def runs_power_driver(job: Job) -> bool:
    """Return whether the Job runs a built-in power driver, and not a user's script."""
    return names.ANNOTATION_POWER_REQUEST in template_annotations(job)


def has_check_container(job: Job) -> bool:
    """Return whether the Job runs the activity check before a user's container."""
    return _check_container(job) is not None


def _check_container(job: Job) -> JsonObject | None:
    spec = job.spec.template.get("spec")
    containers = spec.get("initContainers", ()) if isinstance(spec, dict) else ()
    return next((entry for entry in containers if entry["name"] == CHECK_CONTAINER), None)


def power_request_of(job: Job) -> PowerRequest | None:
    """Return the instructions for the Job's power drivers, or None for a script or an invalid request."""
    return _parse_request(template_annotations(job).get(names.ANNOTATION_POWER_REQUEST))


def _parse_request(text: str | None) -> PowerRequest | None:
    try:
        return PowerRequest.from_json(text) if text else None
    except ValueError:
        return None


def check_request_of(job: Job) -> CheckRequest | None:
    """Return the activity check that the Job runs, in its driver's container or before a script, or None."""
    container = _check_container(job) or {}
    texts = (entry.get("value") for entry in container.get("env", ()) if entry["name"] == ENV_REQUEST)
    request = power_request_of(job) or _parse_request(next(texts, None))
    return request.check if request else None


def was_unsuspended_by_operator(job: Job) -> bool:
    """Return whether the Job has the token that `JobClient.unsuspend` writes for the Job's claim or slot."""
    token_parts = template_annotations(job).get(names.ANNOTATION_UNSUSPEND_TOKEN, "").split("/")
    return len(token_parts) == _TOKEN_PARTS and is_requested_by(job, token_parts[-1])


def job_timeout_start(job: Job, now: datetime) -> datetime:
    """Return the time from which the Job's timeout counts: its start, or its creation while suspended.

    A Job that was just unsuspended has no start time yet, and may have been suspended for longer than its timeout. It
    counts from the unsuspend time in its annotation.
    """
    created = job.metadata.creation_timestamp or now
    if job.suspended:
        return created
    if job.status.start_time is not None:
        return job.status.start_time
    unsuspended_at = annotation_values.read_time(template_annotations(job).get(names.ANNOTATION_UNSUSPENDED_AT))
    return (
        min(max(created, unsuspended_at), now) if unsuspended_at else created
    )  # The annotation could hold any time, so clamp it.


def is_awaiting_unsuspend(job: Job) -> bool:
    """Return whether the Job is suspended and has never been unsuspended."""
    status = job.status
    never_started = status.start_time is None and not (status.active or status.succeeded or status.failed)
    return job.suspended and never_started and names.ANNOTATION_UNSUSPEND_TOKEN not in template_annotations(job)


def is_controlled_by(pod: Pod, uid: str) -> bool:
    """Return whether the Job with this UID is the pod's controller."""
    owner = pod.metadata.controller_owner()
    return owner is not None and owner.uid == uid


def list_slot_jobs(client: Client, slot: Node, known_names: Iterable[str]) -> list[Job]:
    """List the slot's lifecycle Jobs from the API server.

    Labels are mutable, so they only select candidates. Each Job's immutable environment variables decide which slot it
    belongs to.

    Args:
        client: The API client.
        slot: The slot.
        known_names: Job names recorded for the slot. They are fetched individually if the label selector misses them.
    """
    selector = f"{names.LABEL_NODE}={label_value(slot.name, slot.uid)}"
    by_name = {job.name: job for job in client.list(Job, slot.namespace, label_selector=selector).items}
    for name in dict.fromkeys(known_names):
        if name not in by_name and (job := get_or_none(client, Job, name, slot.namespace)):
            by_name[name] = job
    return [job for job in by_name.values() if job_slot_name(job) == slot.name]


def recorded_job_names(slot: Node, claims: Iterable[NodeClaim]) -> list[str]:
    """Return the Job names in the slot's progress record and on claims that are active or still have the finalizer."""
    relevant = [claim for claim in claims if claim.holds_machine]
    from_claims = [name for claim in relevant for name in (claim.status.job_name, claim.status.shutdown_job_name)]
    return [name for name in (*from_claims, ShutdownProgress.read(slot).job_name) if name]
