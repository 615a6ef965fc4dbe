"""The history controller: writes each machine's NodeHistory, and reports a machine that does not sleep.

It has its own queue and never writes a slot, so nothing in it can delay a power operation. See docs/design/history.md.
"""

import threading
from collections import deque
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.controllers.mappers import EventMappers, requeue_on_clock_jump
from homelab_autoscaler.formats.version import is_current
from homelab_autoscaler.history import events
from homelab_autoscaler.history.not_sleeping import has_slept, judge_sleep
from homelab_autoscaler.history.sighting import Sighting, sight
from homelab_autoscaler.history.store import read_history, write_history
from homelab_autoscaler.history.update import advance, within_limits, without_expired
from homelab_autoscaler.runtime import ApiError, ControllerBuilder, Manager, Request, Result, steady_for
from homelab_autoscaler.runtime.cache.event import DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.controller.predicate import changed

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1.history import History
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.runtime.cache.event import Event

_MAX_UNSAVED: Final = 512
"""The sightings of one machine that wait in memory while its history cannot be written."""
_MAX_PLAUSIBLE_PAUSE: Final = timedelta(days=1)
_RETRY_SECONDS: Final = 300.0
_REPORT_SECONDS: Final = 1800.0
"""How often a lasting problem is reported again. Events expire after an hour."""


class HistoryReconciler:
    """Reconciles the history of a slot, also after the slot's deletion."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps
        self._lock = threading.Lock()
        self._unsaved: dict[Request, deque[Sighting]] = {}

    def keep_if_changed(self, event: Event[Any]) -> bool:
        """Keep what a slot's watch event shows until it is written. Return whether the history may have changed.

        A reconcile sees only the latest slot, whose next boot may already have replaced the previous one.
        """
        old, slot = (event.old, event.new) if isinstance(event, UpdateEvent) else (None, event.object)
        if not _is_recorded(slot):
            return False
        now = self._deps.clock.now()
        sighting = sight(None if isinstance(event, DeleteEvent) else slot, now)
        if old is not None and _is_recorded(old) and sighting == sight(old, now):
            return _energy_inputs(old) != _energy_inputs(slot) and not _is_starting(slot)
        with self._lock:
            self._unsaved.setdefault(Request(slot.namespace, slot.name), deque(maxlen=_MAX_UNSAVED)).append(sighting)
        return True

    def reconcile(self, request: Request) -> Result:
        """Write the sightings that have been noted, and the slot's energy."""
        slot = self._deps.cached.slots.get(request.name, request.namespace)
        if slot is not None and not _is_recorded(slot):
            return Result()
        try:
            return self._update(request, slot)
        except ApiError as error:
            if not error.is_persistent:
                raise
            return self._report(slot, f"the history of {request.name} cannot be updated: {error}")

    def _update(self, request: Request, slot: Node | None) -> Result:
        deps = self._deps
        stored = read_history(deps.client, request.namespace, request.name)
        if stored.problem:
            return self._report(slot, stored.problem)
        before, now = stored.history, deps.clock.now().replace(microsecond=0)
        if wait := self._clock_wait(before, now):
            return Result(requeue_after=wait)
        with self._lock:
            noted = list(self._unsaved.get(request, ()))
        group = deps.cached.groups.get(slot.group if slot else before.pool, request.namespace)
        outages = deps.slot_status.metering.operator_outages(group)
        after = advance(before, _sightings_to_apply(before, noted, sight(slot, now)), slot, group, outages)
        reported = "" if has_slept(before, after) else before.reported_cause
        verdict = judge_sleep(after.model_copy(update={"reported_cause": reported}), now)
        after = within_limits(without_expired(after, now)).model_copy(update={"reported_cause": verdict.cause})
        if _without_time(after) != _without_time(without_expired(before, now)):
            write_history(deps.client, request.namespace, request.name, stored, after)
        self._forget(request, noted)
        if slot is not None and verdict.cause not in {"", reported}:
            message = (
                f"{slot.name} has not been off for a day. The main cause is: {verdict.cause}. "
                f"For details, run `homelab-autoscaler history {slot.name}`"
            )
            deps.recorder.event(slot, "Warning", events.NOT_SLEEPING, message)
        return Result(requeue_after=(verdict.recheck_at - now).total_seconds() if verdict.recheck_at else None)

    def _clock_wait(self, history: History, now: datetime) -> float:
        """Return the seconds to wait for a clock that may be wrong, because it would expire the whole history."""
        if history.checkpoint is None or timedelta() <= now - history.checkpoint.at <= _MAX_PLAUSIBLE_PAUSE:
            return 0
        return max(0, self._deps.settings.clock_settle_time - steady_for(self._deps.clock).total_seconds())

    def _forget(self, request: Request, written: list[Sighting]) -> None:
        with self._lock:
            unsaved, identities = self._unsaved.get(request, deque()), set(map(id, written))
            while unsaved and id(unsaved[0]) in identities:
                unsaved.popleft()
            if not unsaved:
                self._unsaved.pop(request, None)

    def _report(self, slot: Node | None, message: str) -> Result:
        """Publish the problem, and try again later. No watch event shows that a user has solved it."""
        if slot is None:
            return Result()
        recorder, reason = self._deps.recorder, events.HISTORY_NOT_UPDATED
        recorder.event(slot, "Warning", reason, message, dedupe=(message,), dedupe_window=_REPORT_SECONDS)
        return Result(requeue_after=_RETRY_SECONDS)


def _is_recorded(slot: Node) -> bool:
    return is_current(slot) and not names.LOOKUP_LABELS.items() <= slot.metadata.labels.items()


def _energy_inputs(slot: Node) -> object:
    record = slot.status.energy and slot.status.energy.without_days()
    return slot.group, record and (record.since, record.open_interval)


def _is_starting(slot: Node) -> bool:
    """The energy record changes again in a moment. An earlier write would take CPU time from the startup."""
    return slot.status.energy is not None and slot.status.energy.without_days().open_interval.is_provisional


def _sightings_to_apply(history: History, noted: list[Sighting], current: Sighting) -> list[Sighting]:
    """Leave out what the history already has, and move what a wrong clock has put into the future."""
    written_at = min(history.checkpoint.at, current.at) if history.checkpoint else None
    new = [sighting for sighting in noted if written_at is None or sighting.at >= written_at]
    return [*(replace(sighting, at=min(sighting.at, current.at)) for sighting in new), current]


def _without_time(history: History) -> History:
    """Return the history without what only the passing of time changes. Readers add that themselves."""
    checkpoint = history.checkpoint and history.checkpoint.model_copy(update={"at": None, "days": []})
    return history.model_copy(update={"months": [], "checkpoint": checkpoint})


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the history controller."""
    mappers, namespace, reconciler = EventMappers(deps.cached), deps.options.namespace, HistoryReconciler(deps)
    pool_changed = changed(lambda group: (group.spec.energy, group.status.manager_outages))
    controller = (
        ControllerBuilder(manager, "history")
        .watches(Node, mappers.slot, reconciler.keep_if_changed, namespace=namespace)
        .watches(Group, mappers.slots_of_group, pool_changed, namespace=namespace, in_informer_thread=True)
        .with_options(resync_period=None, read_your_writes=False)
        .complete(reconciler)
    )
    requeue_on_clock_jump(manager, deps.cached.slots, controller.enqueue)
