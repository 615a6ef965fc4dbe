"""What power devices said of their machines last: the condition `Power` of slots. A report; nothing decides by it.

Every Job that asked a device tells, whatever it was made for. What was said stands on the slot; this process only
remembers it until the slot's next report. Source: power drivers, section 2 (Asking).
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle.jobs import template_annotations
from homelab_autoscaler.lifecycle.scope import ended_at
from homelab_autoscaler.power.order import Way

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.job_pods import JobPods
    from homelab_autoscaler.lifecycle.scope import SlotScope


class Answer(NamedTuple):
    """What a device said.

    Attributes:
        way: on or off; None if it has no way to tell, or could not be asked.
        words: the same, for people.
    """

    way: Way | None
    words: str


NEVER: Final = "no Job has asked the machine's device yet"
"""What a slot says of its device before the first answer."""
_REASONS = {Way.ON: (True, "DeviceSaysOn"), Way.OFF: (False, "DeviceSaysOff")}


class DeviceSays:
    """Remembers the last answer of each slot's device. Safe between threads."""

    def __init__(self, pods: JobPods) -> None:
        self._pods = pods
        self._lock = threading.Lock()
        self._known: dict[tuple[str, str], Condition] = {}
        self._heard: dict[tuple[str, str], str] = {}

    def hear(self, scope: SlotScope, job: Job) -> None:
        """`learn`, once for each Job: for who comes by time and again after its end."""
        if self._heard.get(scope.key) != job.uid and names.ANNOTATION_POWER_ORDER in template_annotations(job):
            self._heard[scope.key] = job.uid
            self.learn(scope, job)

    def catch_up(self, scope: SlotScope, since: datetime | None) -> None:
        """Hear the slot's latest Job, which another process may have followed without living to report it.

        Args:
            scope: of a pass in which nothing is under way.
            since: Jobs that ended before are not the latest word.
        """
        if scope.key in self._heard or scope.slot.spec.power is None:
            return
        ends = [(end, job) for job in scope.jobs if job.finished and (end := ended_at(job)) is not None]
        if ends:
            end, latest = max(ends, key=lambda entry: entry[0])
            if since is None or end > since:
                self.hear(scope, latest)
        self._heard.setdefault(scope.key, "")

    def await_answer(self, scope: SlotScope, job: Job) -> datetime | None:
        """Take in why a Job that only asks does not come to run, if so; when to look again."""
        why, again = self._pods.hindrance(job, scope.now)
        if why:
            said = condition(SlotCondition.POWER, None, "NotAsked", f"Job {job.name} cannot start: {why}")
            with self._lock:
                self._known[scope.key] = said
        return again

    def why_not(self, job: Job) -> str:
        """For people, where `learn` had no answer."""
        return self._pods.trouble(job) or "it ended without a word"

    def learn(self, scope: SlotScope, job: Job) -> Answer | None:
        """Take in what the driver of this ended Job says; None for a script, and when its pod is gone."""
        end = self._pods.driver_end(job)
        if end is None:
            return None
        said = end.words or "it was ended before its driver could speak"
        status, reason = _REASONS[end.shown] if end.shown else (None, "NotAsked" if end.idle else "NotProvable")
        with self._lock:
            self._known[scope.key] = condition(SlotCondition.POWER, status, reason, f"Job {job.name}: {said}")
        return Answer(end.shown, said)

    def report(self, scope: SlotScope) -> Condition | None:
        """The condition to report; None for a slot with scripts, and when nothing is new."""
        if scope.slot.spec.power is None:
            return None
        with self._lock:
            known = self._known.get(scope.key)
        if known is not None or any(entry.type == SlotCondition.POWER for entry in scope.slot.status.conditions):
            return known
        return condition(SlotCondition.POWER, None, "NotAsked", NEVER)
