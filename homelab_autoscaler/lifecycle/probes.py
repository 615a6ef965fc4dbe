"""Asking devices whether their machines are on, while nothing is switched.

A probe is a Job like the others that sends no command. One is made when a person asks, by a new value of the slot's
annotation `infra.homecluster.dev/probe`, and some minutes after a machine went on or off; once more if its answer
contradicts what is known. Two contradictions in a row are said as `PowerMismatch`. An idle pool makes none.

Guarantee: the input law reads no answer. A probe begins only while no operation of the slot is under way and nobody has
its lock, with a write that fails if that changed; an operation that begins later ends its pod first (`stop_strays`).
Source: power drivers, section 2 (Asking).
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.conditions import condition, readable
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, Node, PowerState, SlotCondition
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.claim.names import job_name
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.job_spec import build_job
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.lifecycle.power_command import ask_command, card_command
from homelab_autoscaler.power.order import Way
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.device_says import DeviceSays
    from homelab_autoscaler.lifecycle.job_spec import JobOptions
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.power_command import PowerCommand
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Client, EventRecorder, Lister
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

INDEX_PROBED: Final = "probed"
"""Index of Jobs: `<namespace>/<slot>` of those that only ask."""
ABOUT_CARD: Final = "mac-"
"""How a person's question begins that is about the machine's network card, and not its power."""
_NO_DEVICE: Final = "nothing under power of this slot can tell whether its machine is on"
_MISMATCH: Final = 2
"""Contradictions in a row before they are said."""


def slot_of_probe(job: Job) -> Iterable[str]:
    """Index key of a Job that only asks; none for any other."""
    owner = job.metadata.controller_owner()
    asks = job.metadata.labels.get(names.LABEL_JOB_TYPE) == names.JOB_TYPE_PROBE
    return (f"{job.namespace}/{owner.name}",) if asks and owner is not None and owner.kind == "Node" else ()


@dataclass(frozen=True, slots=True)
class Probed:
    """What the slot remembers of its probes, in the annotation `probed`.

    Attributes:
        asked: the value of the annotation `probe` that was answered last, or is about to be.
        at: when the latest probe was made.
        job: uid of the Job whose answer was read last.
        answer: that answer, for people; "" while it is waited for.
        against: how many answers in a row contradicted what is known of the machine.
    """

    asked: str = ""
    at: datetime | None = None
    job: str = ""
    answer: str = ""
    against: int = 0

    @classmethod
    def read(cls, slot: Node) -> Probed:
        """What the annotation says; nothing if that is none of ours."""
        try:
            body = annotated.parse_json(slot.metadata.annotations.get(names.ANNOTATION_PROBED, "{}"))
            words = [str(body.get(key, "")) for key in ("asked", "job", "answer")]
            at, against = annotated.instant(body.get("at")), annotated.count(body.get("against", 0))
        except (ValueError, TypeError, AttributeError):
            return cls()
        return cls(words[0], at, words[1], words[2], against or 0)

    def text(self) -> str:
        """The annotation's value."""
        said = {"asked": self.asked, "job": self.job, "answer": self.answer, "against": self.against}
        at = {"at": format_time(self.at)} if self.at else {}
        return json.dumps({**at, **{key: value for key, value in said.items() if value}}, separators=(",", ":"))


def mismatch(slot: Node) -> Condition | None:
    """The condition of a slot whose device says time and again what cannot be; None for all others."""
    known = Probed.read(slot)
    if known.against < _MISMATCH:
        return None
    text = f"{known.answer}; the cluster knows otherwise: look at the machine, and at the device that its slot names"
    return condition(SlotCondition.POWER_MISMATCH, True, "DeviceContradicts", text)


class Probes:
    """Makes probes and reads their answers."""

    def __init__(
        self,
        *,
        client: Client,
        jobs: Jobs,
        known: Lister[Job],
        says: DeviceSays,
        recorder: EventRecorder,
        settings: Settings,
        options: JobOptions,
        pool_nodes: Callable[[], Sequence[str]],
    ) -> None:
        self._client = client
        self._jobs = jobs
        self._known = known
        self._says = says
        self._events = recorder
        self._settings = settings
        self._options = options
        self._pool_nodes = pool_nodes

    def step(self, scope: SlotScope) -> datetime | None:
        """Read the answer of a probe that is over, or make one that is due.

        Args:
            scope: of a pass in which nothing is to be switched.

        Returns:
            When the next one is due, as far as that is known.

        Raises:
            ConflictError: the slot changed since it was read; nothing was made.
        """
        slot, record = scope.slot, Probed.read(scope.slot)
        self._says.catch_up(scope, record.at)
        job = next(iter(self._known.by_index(INDEX_PROBED, f"{slot.namespace}/{slot.name}")), None)
        if job is not None:
            if not job.finished:
                return self._says.await_answer(scope, job)
            self._take_in(scope, record, job)
            return None
        request = slot.metadata.annotations.get(names.ANNOTATION_PROBE, "")
        asked = bool(request) and request != record.asked
        due = scope.now if asked else self._due(scope, record)
        if due is None or scope.now < due:
            return due
        if scope.unfinished() or read_lock(slot) is not None:
            return None  # What ends the operation wakes the slot.
        asking = card_command if asked and request.startswith(ABOUT_CARD) else ask_command
        command = asking(slot, self._options.driver_image())
        self._ask(slot, command, replace(record, asked=request, at=scope.now, answer=""))
        return None

    def _due(self, scope: SlotScope, record: Probed) -> datetime | None:
        """When a machine that went on or off lately is asked about; again after the same time if that contradicted."""
        pause = timedelta(seconds=self._settings.probe_after)
        if not pause or ask_command(scope.slot, "") is None:
            return None
        if record.against and record.against < _MISMATCH and record.at is not None:
            return record.at + pause
        owner = scope.owner
        served = owner.status.ready_at if owner is not None and owner.phase is ClaimPhase.READY else None
        turned = served or (scope.shutdown_ended_at() if scope.proven_off else None)
        if turned is None or scope.now >= turned + 3 * pause or (record.at and record.at >= turned + pause):
            return None  # Asked already; or long ago, by a manager that was not there then.
        return turned + pause

    def _ask(self, slot: Node, command: PowerCommand | None, record: Probed) -> None:
        if command is None:
            self._remember(slot, replace(record, answer=_NO_DEVICE))
            return
        assert record.at is not None
        name = job_name(slot.name, f"probe-{int(record.at.timestamp())}", slot.uid)
        body = build_job(name, names.JOB_TYPE_PROBE, slot, None, command, self._options, self._pool_nodes())
        self._remember(slot, record)  # It fails if the slot has a lock by now.
        self._jobs.ask(body)
        log.info("device asked", slot=slot.name, job=name)

    def _take_in(self, scope: SlotScope, record: Probed, job: Job) -> None:
        """The answer first, then the Job goes: a crash in between reads it once more and counts it once."""
        if record.job != job.uid:
            answer = self._says.learn(scope, job)
            against = record.against + 1 if answer and _contradicts(scope, answer.way) else 0
            text = readable(answer.words if answer else self._says.why_not(job), 400)
            self._remember(scope.slot, replace(record, job=job.uid, answer=text, against=against))
            if against == _MISMATCH:
                self._events.event(scope.slot, "Warning", events.POWER_MISMATCH, text)
        self._jobs.delete(job)

    def _remember(self, slot: Node, record: Probed) -> None:
        version = slot.metadata.resource_version
        metadata = {"resourceVersion": version, "annotations": {names.ANNOTATION_PROBED: record.text()}}
        self._client.patch(Node, slot.name, slot.namespace, MergePatch({"metadata": metadata}))


def _contradicts(scope: SlotScope, way: Way | None) -> bool:
    """Whether the device says of a machine what its kubelet, or a shutdown that was proven, disproves.

    Devices differ in what they say of a machine that sleeps.
    """
    if way is Way.OFF:
        return scope.power is PowerState.ON
    power = scope.slot.spec.power
    sleeps = scope.slot.keeps_node(scope.group) or (power is not None and power.sleep is not None)
    return way is Way.ON and scope.proven_off and not scope.kubelet_speaks and not sleeps
