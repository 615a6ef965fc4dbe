"""The Job by which a machine that its owner has leaves the cluster and goes on running: the slot's `reclaimPodSpec`.

It is the one Job that runs while a machine is held, and it must not switch anything off. Released only while its
NodeReclaim stands unmarked and no other Job of the slot is unfinished; tried three times, a minute apart. How often it
was tried stands on the NodeReclaim, written before each try.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.v2alpha1 import NodeReclaim, ReclaimCondition
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.lifecycle import events, waits
from homelab_autoscaler.lifecycle.job_spec import build_job
from homelab_autoscaler.lifecycle.jobs import template_annotations
from homelab_autoscaler.lifecycle.power_command import PowerCommand
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.runtime import MergePatch, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.job_spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.lock import Locks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Client, EventRecorder

_TRIES: Final = 3
_PAUSE: Final = timedelta(minutes=1)
_SOON: Final = timedelta(seconds=1)
_DONE: Final = "done"


@dataclass(frozen=True, slots=True)
class Left:
    """What came of a step.

    Attributes:
        conditions: of the NodeReclaim.
        again_at: when the next try or look is due; None if an event will tell.
    """

    conditions: tuple[Condition, ...] = ()
    again_at: datetime | None = None


class Leaving:
    """Runs the Job."""

    def __init__(
        self,
        *,
        client: Client,
        jobs: Jobs,
        pods: JobPods,
        recorder: EventRecorder,
        locks: Locks,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
    ) -> None:
        self._client = client
        self._jobs = jobs
        self._pods = pods
        self._events = recorder
        self._locks = locks
        self._options = options
        self._pool_nodes = pool_nodes

    def step(self, scope: SlotScope, reclaim: NodeReclaim) -> Left:
        """Bring it a step further; nothing for a slot without `reclaimPodSpec`."""
        pod = scope.slot.spec.reclaim_pod_spec
        said = reclaim.metadata.annotations.get(names.ANNOTATION_LEAVE_TRIES, "0")
        if pod is None or said == _DONE:
            return Left()
        tries = annotated.count(said) or 0
        name = job_name(scope.slot.name, f"reclaim-{reclaim.uid[:8]}-{tries}", scope.slot.uid)
        job = next((entry for entry in scope.jobs if entry.name == name), None)
        if job is not None and not job.finished:
            return self._follow(scope, reclaim, job, said)
        if job is not None and job.succeeded:
            self._note(reclaim, _DONE)
            return Left((condition(ReclaimCondition.LEFT_CLUSTER, True, "Left"),))
        if tries >= _TRIES:
            return self._give_up(reclaim, name, job, tries)
        due = (ended_at(job) or scope.now) + _PAUSE if job is not None else scope.now
        if scope.now < due:
            text = f"Job {name} failed{self._cause(job)}, and is tried again"
            return Left((condition(ReclaimCondition.LEFT_CLUSTER, False, "Leaving", text),), due)
        said = str(tries + 1)
        self._note(reclaim, said)
        name = job_name(scope.slot.name, f"reclaim-{reclaim.uid[:8]}-{said}", scope.slot.uid)
        leave = PowerCommand(pod)
        body = build_job(name, names.JOB_TYPE_RECLAIM, scope.slot, None, leave, self._options, self._pool_nodes())
        return self._release(scope, reclaim, self._jobs.ensure(body, scope.slot.uid), said)

    def _follow(self, scope: SlotScope, reclaim: NodeReclaim, job: Job, tries: str) -> Left:
        if job.suspended and names.ANNOTATION_RELEASED not in template_annotations(job):
            return self._release(scope, reclaim, job, tries)
        if job.suspended:  # Somebody stopped it: it would stay so, and every other Job of the slot wait for it.
            self._jobs.delete(job)
        why, again = self._pods.hindrance(job, scope.now)
        if not why:
            return Left((condition(ReclaimCondition.LEFT_CLUSTER, False, "Leaving", f"Job {job.name} runs"),), again)
        text = waits.job_cannot_start(job.name, why).message
        said = condition(ReclaimCondition.LEFT_CLUSTER, False, events.JOB_CANNOT_START, text)
        if all(known.message != said.message for known in reclaim.status.conditions):
            self._events.event(scope.slot, "Warning", events.JOB_CANNOT_START, text)
        return Left((said,), again)

    def _give_up(self, reclaim: NodeReclaim, name: str, job: Job | None, tries: int) -> Left:
        """Said once: the words outlive the Job's pod."""
        kind = ReclaimCondition.LEFT_CLUSTER
        if any((known.type, known.reason) == (kind, "GivenUp") for known in reclaim.status.conditions):
            return Left()
        failed = f"Job {name} failed{self._cause(job)}, and so did {tries - 1} before it"
        return Left((condition(kind, False, "GivenUp", f"{failed}: the machine may still be in the cluster"),))

    def _cause(self, job: Job | None) -> str:
        if job is None:
            return ""
        self._pods.look(job)
        why = self._pods.trouble(job)
        return f" ({why})" if why else ""

    def _release(self, scope: SlotScope, reclaim: NodeReclaim, job: Job, tries: str) -> Left:
        """Let it run, if the machine is still its owner's at this moment and nothing else is sent to it.

        A manager that was paused and has been succeeded may come with an earlier try: by then another one counts. And
        the owner may give the machine back in the very moment of the release: so that is looked at once more.
        """
        leaving = condition(ReclaimCondition.LEFT_CLUSTER, False, "Leaving", f"Job {job.name} runs")
        if not self._counts(reclaim, tries):
            self._jobs.withdraw(job)
        elif self._jobs.stop_strays(scope.slot):
            return Left((leaving,), scope.now + _SOON)  # The script of an earlier try still runs.
        elif all(job_type(other) == names.JOB_TYPE_RECLAIM for other in scope.unfinished()):
            self._jobs.release(job, self._locks.token(scope.slot.uid))
            if not self._counts(reclaim, tries):
                self._jobs.delete(job)
        return Left((leaving,))

    def _counts(self, reclaim: NodeReclaim, tries: str) -> bool:
        """Whether the machine is held by that NodeReclaim now, and this try is its latest."""
        try:
            present = self._client.get(NodeReclaim, reclaim.name, reclaim.namespace)
        except NotFoundError:
            return False
        same = present.uid == reclaim.uid and not present.marked
        return same and present.metadata.annotations.get(names.ANNOTATION_LEAVE_TRIES) == tries

    def _note(self, reclaim: NodeReclaim, tries: str) -> None:
        """Count a try, at the version that was read: a manager that was succeeded meanwhile begins none."""
        metadata = {
            "uid": reclaim.uid,
            "resourceVersion": reclaim.metadata.resource_version,
            "annotations": {names.ANNOTATION_LEAVE_TRIES: tries},
        }
        self._client.patch(NodeReclaim, reclaim.name, reclaim.namespace, MergePatch({"metadata": metadata}))
