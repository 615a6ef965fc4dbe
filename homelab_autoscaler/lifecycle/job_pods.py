"""What became of the pods of a lifecycle Job: refused before there was one, or gone without having run.

A power command leaves with a container. So a Job without one asked the machine for nothing, and two kinds of such Jobs
can be told: one whose pods the API server does not take (the Job controller says so in an event), and one that ended
while no container of it was ever started (an image that cannot be pulled, a Secret that is not there).

Guarantee: "never ran" is said of an *ended* Job alone, whose pods are final or went after they were seen to end, under
the eyes of a kubelet whose node is Ready; what nobody looked at, or what a silent kubelet has, may have run. It is the
memory of one process, which its successor does not have: for that one the Job may have run.
A power driver of ours says itself whether it sent anything: one that did not counts as never run.
A pod that was young and on its way to run when it was ended may have run between two looks; so may one whose
container was started in the second before its end was asked for, after it could not be for long: this is not seen.
Source: model section 14.
"""

from __future__ import annotations

import re
import threading
from dataclasses import dataclass, field
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode, Job, Pod
from homelab_autoscaler.lifecycle import pod_trouble
from homelab_autoscaler.lifecycle.driver_end import DriverEnd, driver_end
from homelab_autoscaler.lifecycle.jobs import counts_from, template_annotations
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.runtime.recorder.model import CoreEvent

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.settings import Settings

_MANY: Final = 256
_PREFIX: Final = "Error creating: "


class Ran(StrEnum):
    """Whether anything that can send a command ever ran in an ended Job."""

    NEVER = "never"
    MAYBE = "maybe"
    OPEN = "open"
    """Its pod is still on its way out."""


@dataclass(frozen=True, slots=True)
class _Sight:
    """What the looks at one pod have told so far.

    Attributes:
        started: a container of it was started, or whoever would know did not speak.
        hopeless: it was last seen final, or on its way out with nothing that could have started meanwhile.
        driver: how its power driver ended, if it has one.
    """

    started: bool = False
    hopeless: bool = False
    driver: DriverEnd | None = None


@dataclass(slots=True)
class _Seen:
    pods: dict[str, _Sight] = field(default_factory=dict)
    present: frozenset[str] = frozenset()
    """Those that were there at the last look and not final."""
    trouble: str = ""
    """What was last seen to be wrong with one, before anybody ended it."""


class JobPods:
    """Looks at pods of Jobs. Shared by the controllers, safe between threads.

    Attributes:
        wait: how long a pod may take to come, or to go.
    """

    def __init__(self, client: Client, settings: Settings) -> None:
        self._client = client
        self.wait = timedelta(seconds=settings.job_pod_wait)
        self._seen: dict[str, _Seen] = {}
        self._lock = threading.Lock()

    # --- a Job without a pod ------------------------------------------------------------------------------------

    def due_at(self, job: Job, now: datetime) -> datetime | None:
        """When to ask why the released Job has no pod; None for one that has, or had one."""
        return counts_from(job, now) + self.wait if _podless(job) else None

    def refused(self, job: Job, now: datetime) -> str:
        """Why no pod of the released Job is taken, in the server's words; then the Job is gone. "" for any other Job.

        It is deleted as it was read without a pod: one whose pod is made in this moment is not.
        """
        due = self.due_at(job, now)
        if due is None or now < due:
            return ""
        try:
            present = self._client.get(Job, job.name, job.namespace)
        except NotFoundError:
            return ""
        if present.uid != job.uid or present.marked or present.finished or not _podless(present):
            return ""
        words = "" if self._pods(job) else self._told(job)
        if not words:
            return ""
        version = present.metadata.resource_version
        try:
            self._client.delete(
                Job, job.name, job.namespace, uid=job.uid, resource_version=version, propagation="Background"
            )
        except (NotFoundError, ConflictError):
            return ""
        return "" if self._pods(job) else words

    def _told(self, job: Job) -> str:
        """What the Job controller said of pods that were refused; "" if it said nothing, or has made one."""
        said = self._events(job)
        refused = [event for event in said if event.reason == "FailedCreate"]
        if not refused or _made_one(said):
            return ""
        last = max(refused, key=lambda event: str(event.last_timestamp or event.event_time or ""))
        return _steady(last.message.removeprefix(_PREFIX), job.name)

    def at_work(self, job: Job, now: datetime) -> bool:
        """Whether a container of the released Job was started; so counts a pod that still has time to come to it."""
        return now < counts_from(job, now) + self.wait or any(pod.ever_ran for pod in self._pods(job))

    # --- a pod that does not start ------------------------------------------------------------------------------

    def hindrance(self, job: Job, now: datetime) -> tuple[str, datetime | None]:
        """What keeps the pod of an unfinished Job from running, or ""; and when to ask again, as no pod is watched."""
        if job.status.ready or not job.status.active:
            return "", None
        first = counts_from(job, now) + self.wait / 10  # Most pods run by then, and cost no request.
        if now < first:
            return "", first
        pod = next((pod for pod in self._pods(job) if not pod.marked), None)
        if pod is None or pod.ended or pod.status.phase == "Running":
            return "", None
        words = pod_trouble.of_status(pod) or ("" if pod.ever_ran else pod_trouble.of_events(self._events(pod)))
        if not words:
            return "", now + self.wait / 4
        with self._lock:
            self._seen.setdefault(job.uid, _Seen()).trouble = words
        return words, now + self.wait / 2

    def trouble(self, job: Job) -> str:
        """Why the Job's pod did not start, or failed, as Kubernetes said it at the last look; "" if it did not."""
        with self._lock:
            return self._seen.get(job.uid, _Seen()).trouble

    # --- a Job that ended ---------------------------------------------------------------------------------------

    def look(self, job: Job) -> None:
        """Take in what its pods say now, so that it is known when they are gone."""
        pods = self._pods(job)
        speaks = {name: self._speaks(name) for name in {pod.spec.node_name for pod in pods} if name}
        with self._lock:
            if len(self._seen) > _MANY:
                self._seen.clear()
            seen = self._seen.setdefault(job.uid, _Seen())
            for pod in pods:
                known = seen.pods.get(pod.uid, _Sight())
                node = pod.spec.node_name
                started = known.started or pod.ever_ran or not speaks.get(node, True)
                driver = driver_end(job, pod) or known.driver
                seen.pods[pod.uid] = _Sight(started, hopeless=_hopeless(pod, self.wait), driver=driver)
                # Of a pod that is being deleted the status soon tells only that it was killed.
                trouble = "" if pod.marked else pod_trouble.of_status(pod)
                if trouble or (pod.ever_ran and not pod.marked):
                    seen.trouble = trouble
            seen.present = frozenset(pod.uid for pod in pods if not pod.ended)

    def ran(self, job: Job, ended: datetime, now: datetime) -> Ran:
        """Whether the Job, which ended then, ever ran; to be asked again while the answer is open."""
        self.look(job)
        with self._lock:
            seen = self._seen[job.uid]
        verdict = self._verdict(job, seen)
        return Ran.MAYBE if verdict is Ran.OPEN and now >= ended + self.wait else verdict

    def words(self, job: Job) -> str:
        """What the Job's power driver said last; "" if that did not speak. To be asked after `ran`."""
        return next((end.words for end in self._spoken(job)), "")

    def complaint(self, job: Job) -> str:
        """The same, of a driver that failed: one that did its work does not know why a step after it did not."""
        return next((end.words for end in self._spoken(job) if end.code), "")

    def _spoken(self, job: Job) -> list[DriverEnd]:
        with self._lock:
            sights = self._seen.get(job.uid, _Seen()).pods.values()
            return [sight.driver for sight in sights if sight.driver and sight.driver.words]

    def failure(self, job: Job, verdict: str, ran: Ran) -> str:
        """Why the Job failed: its driver's words, else `verdict` with those about its pod. To be asked after `ran`."""
        parts = (self.trouble(job), verdict, "no container of it ever ran" if ran is Ran.NEVER else "")
        why = self.complaint(job) or "; ".join(part for part in parts if part)
        return f"Job {job.name}: {why}" if why else f"Job {job.name} failed"

    def driver_end(self, job: Job) -> DriverEnd | None:
        """How the power driver of the ended Job ended; None for a script, and when its pod is gone."""
        if names.ANNOTATION_POWER_ORDER not in template_annotations(job):
            return None
        self.look(job)
        with self._lock:
            ends = [sight.driver for sight in self._seen[job.uid].pods.values()]
        return next((end for end in ends if end is not None), None)

    def nobody(self, job: Job) -> bool:
        """Whether the Job's power driver found nobody to tell anything. To be asked after `ran`."""
        with self._lock:
            seen = self._seen.get(job.uid)
        ends = [sight.driver for sight in seen.pods.values()] if seen else []
        return bool(ends) and all(end is not None and end.nobody for end in ends)

    def _verdict(self, job: Job, seen: _Seen) -> Ran:
        if any(sight.started and not (sight.driver and sight.driver.idle) for sight in seen.pods.values()):
            return Ran.MAYBE
        if not seen.pods:
            return Ran.NEVER if self._had_none(job) else Ran.MAYBE
        if seen.present:
            return Ran.OPEN
        return Ran.NEVER if all(sight.hopeless for sight in seen.pods.values()) else Ran.MAYBE

    def _had_none(self, job: Job) -> bool:
        """Whether no pod of the Job was ever made: it failed without one, or each that was tried was refused."""
        if job.status.succeeded or job.status.failed or job.status.active:
            return False
        return not _made_one(self._events(job)) if job.failed else bool(self._told(job))

    # --- reads --------------------------------------------------------------------------------------------------

    def _pods(self, job: Job) -> list[Pod]:
        """The Job's pods as the API server has them; its label is one that the server itself sets."""
        found = self._client.list(Pod, job.namespace, label_selector=f"controller-uid={job.uid}").items
        return [pod for pod in found if (owner := pod.metadata.controller_owner()) and owner.uid == job.uid]

    def _events(self, about: Job | Pod) -> list[CoreEvent]:
        return self._client.list(CoreEvent, about.namespace, field_selector=f"involvedObject.uid={about.uid}").items

    def _speaks(self, node_name: str) -> bool:
        """Whether the kubelet that has the pod tells of it: its node is Ready."""
        try:
            ready = self._client.get(CoreNode, node_name).condition("Ready")
        except NotFoundError:
            return False
        return ready is not None and ready.status == "True"


def _hopeless(pod: Pod, wait: timedelta) -> bool:
    """Whether nothing of the pod will run any more that has not run as its status says.

    A kubelet says what it started within a second or two. So of a pod that was about to run when it was ended the
    status may say too little; not of one that could not run for long, or for a reason that lasts.
    """
    if pod.ended:
        return True
    created, ends = pod.metadata.creation_timestamp, pod.metadata.deletion_timestamp
    if created is None or ends is None:
        return False
    waits = [entry.waits_for for entry in pod.status.container_statuses]
    stuck = bool(waits) and all(reason and reason not in pod_trouble.ON_ITS_WAY for reason in waits)
    return stuck or not pod.spec.node_name or ends - created >= wait


def _podless(job: Job) -> bool:
    """Whether the Job was released, has not ended, and says of no pod."""
    status = job.status
    return not (job.suspended or job.finished or status.active or status.succeeded or status.failed)


def _made_one(said: list[CoreEvent]) -> bool:
    return any(event.reason == "SuccessfulCreate" for event in said)


def _steady(words: str, job_name: str) -> str:
    """The words without the pod's name, which is another one with each try."""
    return re.sub(rf"{re.escape(job_name)}-[a-z0-9]*", "*", words)
