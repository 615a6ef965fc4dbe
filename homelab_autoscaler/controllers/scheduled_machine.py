"""The controller of ScheduledMachines: reads the clock and the machine, asks the table, does one step, reports.

It wakes at the instant of the next change and not before; whatever takes time is followed by events. Source:
finos/5-spot's ScheduledMachine; the table is `schedule.law`.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_ABANDON,
    FINALIZER,
    MachinePhase,
    MachineReason,
    Mode,
    ScheduledMachine,
)
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.refusals import standing
from homelab_autoscaler.runtime import ApiError, MergePatch, Result
from homelab_autoscaler.schedule.backend.base import Outcome
from homelab_autoscaler.schedule.law import Step
from homelab_autoscaler.schedule.report import report
from homelab_autoscaler.schedule.situation import situation
from homelab_autoscaler.schedule.telling import local

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request
    from homelab_autoscaler.schedule.backend.base import Backend
    from homelab_autoscaler.schedule.original import OriginalController
    from homelab_autoscaler.schedule.reading import Readings
    from homelab_autoscaler.schedule.situation import Situation

_NOTICE: Final = timedelta(minutes=10)
"""How long before the end of its window a machine's people are told."""
_DAY: Final = 86400.0
_WARNINGS: Final = frozenset({MachinePhase.ERROR, MachinePhase.TERMINATED})


class ScheduledMachineReconciler:
    """Reconciles `ScheduledMachine`.

    Args:
        slots: the backend of machines that are slots.
        others: the backend of all others.
        original: whether the controller that these objects come from serves them.
    """

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        recorder: EventRecorder,
        machines: Lister[ScheduledMachine],
        readings: Readings,
        slots: Backend,
        others: Backend,
        original: OriginalController,
    ) -> None:
        self._client = client
        self._clock = clock
        self._events = recorder
        self._machines = machines
        self._readings = readings
        self._slots = slots
        self._others = others
        self._original = original

    def reconcile(self, request: Request) -> Result:
        """One pass; see the module."""
        machine = self._machines.get(request.name, request.namespace)
        if machine is None:
            return Result()
        try:
            return self._pass(machine)
        except ApiError as error:
            if standing(error):
                # What may not be written to the object itself is not on it to be read.
                text = f"the API server refuses: {error.message}"
                self._events.event(machine, "Warning", events.REFUSED, text, dedupe=(text,), window=_DAY)
            raise

    def _pass(self, machine: ScheduledMachine) -> Result:
        now = self._clock.now()
        other = self._original.serves(now)
        if other is not None and machine.spec.slot_ref is None:
            # That one goes by what its status says: a word of ours there would lead it astray.
            self._events.event(machine, "Warning", MachineReason.ANOTHER_CONTROLLER, other, dedupe=(), window=_DAY)
            return Result(requeue_after=self._original.look_again.total_seconds())
        if FINALIZER not in machine.metadata.finalizers:
            if not machine.marked:
                self._finalizers(machine, [*machine.metadata.finalizers, FINALIZER])
            return Result()
        backend = self._slots if machine.spec.slot_ref is not None else self._others
        found = situation(machine, self._readings.of(machine, now), backend.look(machine, now), now)
        if other is None:
            outcome = self._act(backend, found)
        else:
            again = now + self._original.look_again
            outcome = Outcome(done=False, failed=other, reason=MachineReason.ANOTHER_CONTROLLER, again_at=again)
        if found.row.step is Step.REMOVE and (outcome.done or _abandoned(machine)):
            self._finalizers(machine, [entry for entry in machine.metadata.finalizers if entry != FINALIZER])
            return Result()
        if not outcome.tell_later:
            self._report(found, outcome)
        return _next_pass(found, outcome)

    def _act(self, backend: Backend, found: Situation) -> Outcome:
        """Do one step. What keeps it from being done for good is told, in the server's words."""
        if found.new_end:
            # First of all it is written down that this end is the schedule's own, and since when.
            return Outcome(done=False, again_at=found.now)
        try:
            return _step(backend, found)
        except ApiError as error:
            if not standing(error):
                raise
            return Outcome(done=False, failed=f"the API server refuses: {error.message}")

    def _finalizers(self, machine: ScheduledMachine, finalizers: list[str]) -> None:
        metadata = {
            "uid": machine.uid,
            "resourceVersion": machine.metadata.resource_version,
            "finalizers": finalizers or None,
        }
        self._client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch({"metadata": metadata}))

    def _report(self, found: Situation, outcome: Outcome) -> None:
        machine, told = found.machine, report(found, outcome)
        self._client.patch_status(machine, told.status, resource_version=machine.metadata.resource_version)
        if machine.status.phase is not told.phase:
            text = f"{machine.status.phase or 'new'} -> {told.phase}: {told.message}"
            self._events.event(machine, "Warning" if told.phase in _WARNINGS else "Normal", told.reason, text)
        closes, calendar = found.time.change, found.time.calendar
        if found.row.step is Step.SERVE and closes and calendar and closes.at - _NOTICE <= found.now:
            text = f"its window closes {local(closes.at, calendar.zone)}"
            said = (str(closes.at),)
            self._events.event(
                machine, "Normal", MachineReason.WINDOW_CLOSES, text, dedupe=said, window=_NOTICE.seconds
            )


def _step(backend: Backend, found: Situation) -> Outcome:  # noqa: PLR0911 - one return per row
    """What the row says, one small step of it."""
    machine, seen, now = found.machine, found.seen, found.now
    match found.row.step:
        case Step.CREATE:
            blocked = found.time.blocking
            return Outcome(done=False, failed=blocked) if blocked else backend.create(machine, seen, now)
        case Step.RECLAIM:
            return backend.reclaim(machine, seen, now)
        case Step.SERVE:
            return backend.serve(machine, seen, now)
        case Step.END if found.in_grace:
            return Outcome(done=False, again_at=found.kept.grace_ends_at)
        case Step.END | Step.LEAVE | Step.KILL:
            return backend.end(machine, seen, found.ending, now)
        case Step.REMOVE:
            ended = backend.end(machine, seen, found.ending, now)
            return backend.forget(machine, seen, now) if ended.done else ended
        case Step.REST | Step.HOLD if seen.held:
            wants = found.time.open and machine.spec.mode is Mode.ALWAYS and found.kept.skip_until is None
            return backend.hold(machine, seen, now, window=wants)
        case _:
            return Outcome()


def _abandoned(machine: ScheduledMachine) -> bool:
    """Whether a person lets the object go though its machine is not gone."""
    return machine.metadata.annotations.get(ANNOTATION_ABANDON) == machine.uid


def _next_pass(found: Situation, outcome: Outcome) -> Result:
    """The next pass is due when something changes by itself; for all else there are events."""
    time, now = found.time, found.now
    change = time.change.at if time.change is not None else None
    notice = change - _NOTICE if change is not None and time.open else None
    due = [at for at in (time.until, notice, found.kept.skip_until) if at is not None and at > now]
    if outcome.again_at is not None:
        due.append(outcome.again_at)
    return Result(requeue_after=max(0.0, (min(due) - now).total_seconds()) if due else None)
