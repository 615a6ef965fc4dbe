"""The controllers of the schedule providers TimeBasedSpotSchedule and PrometheusSpotSchedule.

Each reconcile makes at most one write, to the object's own status, so a crash leaves nothing unfinished.
See docs/integrations/schedule-providers.md.
"""

from abc import ABC, abstractmethod
from datetime import timedelta
from typing import TYPE_CHECKING, Final, override

from homelab_api.meta import format_time
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, ScheduleProviderReason, TimeBasedSpotSchedule
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import requeue_on_clock_jump
from homelab_autoscaler.lifecycle.other_controllers import FIVE_SPOT, ControllerDetector
from homelab_autoscaler.runtime import DEDUPE_BY_REASON, ControllerBuilder, Request, Result
from homelab_autoscaler.runtime.controller.predicate import changed
from homelab_autoscaler.schedule.shipped.answer import DISABLED, Answer, invalid_spec, ready_condition, status_patch
from homelab_autoscaler.schedule.shipped.threshold import evaluate_value, find_spec_error
from homelab_autoscaler.schedule.shipped.time_based import evaluate_windows
from homelab_autoscaler.schedule.window import SEARCH_HORIZON

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.runtime.controller.predicate import Predicate
    from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer


_WARNING_DEDUPE_SECONDS: Final = 86400.0
_CONFLICT_RETRY: Final = timedelta(minutes=1)
"""A status that another controller keeps overwriting is written at most this often."""
_CONFLICT_WAIT: Final = timedelta(seconds=10)
"""If 5-Spot's provider is still running, it overwrites the operator's status within this time."""
_CONFLICT_ANSWER: Final = Answer(
    None, ScheduleProviderReason.ANOTHER_CONTROLLER, "checking that the controller that wrote this status has stopped"
)
_MIN_INTERVAL: Final = timedelta(seconds=1)
_MIN_REFRESH: Final = timedelta(minutes=5)
_POLLS_PER_REFRESH: Final = 5
_REFRESH_MARGIN: Final = timedelta(minutes=1)
"""A result stays valid this much longer than the poll that refreshes it, because a query can be slow."""


class _ShippedReconciler[S: (TimeBasedSpotSchedule, PrometheusSpotSchedule)](ABC):
    """What the reconcilers of both kinds have in common."""

    kind: type[S]

    def __init__(self, deps: ControllerDependencies, five_spot: ControllerDetector) -> None:
        self._deps = deps
        self._five_spot = five_spot

    def reconcile(self, request: Request) -> Result:
        """Reconcile one schedule provider."""
        schedule = self._deps.cached.lister(self.kind).get(request.name, request.namespace)
        if schedule is None or not self._is_responsible_for(schedule):
            return Result()
        if conflict := self._five_spot.describe_active_controller(self._deps.clock.now()):
            self._warn(schedule, ScheduleProviderReason.ANOTHER_CONTROLLER, conflict)
            return Result(requeue_after=self._five_spot.recheck_interval.total_seconds())
        requeue_at = self._update(schedule, self._deps.clock.now())
        if requeue_at is None:
            return Result()
        # The write takes time, so `requeue_at` may have passed. A delay of zero would mean no requeue.
        return Result(requeue_after=max(0.001, (requeue_at - self._deps.clock.now()).total_seconds()))

    def _is_responsible_for(self, _schedule: S, /) -> bool:
        return True

    @abstractmethod
    def _update(self, schedule: S, now: datetime) -> datetime | None:
        """Update the status. Return when to do so again, or None to wait for a change to the object."""

    def _write(self, schedule: S, answer: Answer, patch: JsonObject) -> None:
        """Write the status if it has changed, and publish an event for a new answer or a new problem."""
        self._deps.client.patch_status(schedule, patch, resource_version=schedule.metadata.resource_version)
        previous = ready_condition(schedule)
        if answer.active is None and (previous is None or previous.reason != answer.reason):
            self._deps.recorder.event(schedule, "Warning", answer.reason, answer.message, dedupe=DEDUPE_BY_REASON)
        elif answer.active not in {None, schedule.status.active}:
            self._deps.recorder.event(schedule, "Normal", answer.reason, answer.message)

    def _warn(self, schedule: S, reason: str, message: str) -> None:
        self._deps.recorder.event(
            schedule, "Warning", reason, message, dedupe=(message,), dedupe_window=_WARNING_DEDUPE_SECONDS
        )


class TimeBasedReconciler(_ShippedReconciler[TimeBasedSpotSchedule]):
    """Reconciles TimeBasedSpotSchedules.

    5-Spot's provider for this kind has no Lease. It is recognised by its Ready condition, which has no
    `observedGeneration`, and it replaces any other status immediately.
    """

    kind = TimeBasedSpotSchedule

    def __init__(self, deps: ControllerDependencies, five_spot: ControllerDetector) -> None:
        super().__init__(deps, five_spot)
        self._replaced_at: dict[str, datetime] = {}
        """When the operator last replaced 5-Spot's status, by UID. It needs no lock, because there is one worker."""

    @override
    def _update(self, schedule: TimeBasedSpotSchedule, now: datetime) -> datetime | None:
        self._replaced_at = {uid: at for uid, at in self._replaced_at.items() if at <= now < at + _CONFLICT_RETRY}
        ready = ready_condition(schedule)
        is_from_five_spot = ready is not None and ready.observed_generation is None
        if is_from_five_spot and schedule.uid in self._replaced_at:
            message = "another controller overwrites the status. Stop 5-Spot's Deployment spot-schedule-time-based"
            self._warn(schedule, ScheduleProviderReason.ANOTHER_CONTROLLER, message)
            return self._replaced_at[schedule.uid] + _CONFLICT_RETRY
        check_started_at = ready.last_transition_time if ready and ready.reason == _CONFLICT_ANSWER.reason else None
        if check_started_at is not None and check_started_at <= now < check_started_at + _CONFLICT_WAIT:
            return check_started_at + _CONFLICT_WAIT
        answer, change_at = evaluate_windows(schedule.spec, now)
        if (
            is_from_five_spot
            and answer.active != schedule.status.active
            and (schedule.spec.windows or schedule.spec.exceptions)
        ):
            # 5-Spot ignores these fields. If it still runs, each write of `active` would power machines on and off.
            answer, change_at = _CONFLICT_ANSWER, None
        patch = status_patch(schedule, answer, now) | {"nextTransitionTime": change_at and format_time(change_at)}
        self._write(schedule, answer, patch)
        if is_from_five_spot:
            self._replaced_at[schedule.uid] = now
        return change_at or now + SEARCH_HORIZON


class PrometheusReconciler(_ShippedReconciler[PrometheusSpotSchedule]):
    """Reconciles the PrometheusSpotSchedules of one server. If `server` is None, it handles all unknown servers."""

    kind = PrometheusSpotSchedule

    def __init__(
        self, deps: ControllerDependencies, five_spot: ControllerDetector, server: PrometheusServer | None
    ) -> None:
        super().__init__(deps, five_spot)
        self._server = server

    @override
    def _is_responsible_for(self, schedule: PrometheusSpotSchedule, /) -> bool:
        return self._deps.options.prometheus_servers.get(schedule.spec.server) is self._server

    @override
    def _update(self, schedule: PrometheusSpotSchedule, now: datetime) -> datetime | None:
        spec, status = schedule.spec, schedule.status
        interval = max(spec.interval, _MIN_INTERVAL)
        value = self._read_value(schedule)
        now = self._deps.clock.now()  # The query may have been slow.
        if isinstance(value, Answer):
            self._write(schedule, value, status_patch(schedule, value, now) | {"value": None, "validUntil": None})
            return now + interval if spec.enabled and self._server is not None else None
        answer, delayed_until = evaluate_value(spec, status, value, now)
        patch = status_patch(schedule, answer, now)
        # If only the value has changed, skip the write, unless the stored status would expire before the next poll.
        next_poll_end = now + interval + _REFRESH_MARGIN
        valid_until = next_poll_end + max(_MIN_REFRESH, _POLLS_PER_REFRESH * interval)
        stays_valid = status.valid_until is not None and next_poll_end < status.valid_until <= valid_until
        if not stays_valid or patch != status.to_replacement_patch():
            patch |= {"value": f"{value:.12g}", "validUntil": format_time(valid_until.replace(microsecond=0))}
            self._write(schedule, answer, patch)
        return min(now + interval, delayed_until or valid_until)

    def _read_value(self, schedule: PrometheusSpotSchedule) -> float | Answer:
        """Return the value of the query, or the answer if it does not depend on a value."""
        spec = schedule.spec
        if not spec.enabled:
            return DISABLED
        if error := find_spec_error(spec):
            return invalid_spec(error)
        if self._server is None:
            known = ", ".join(sorted(self._deps.options.prometheus_servers))
            message = (
                f'spec.server: "{spec.server}" is not configured. Add it to the Helm value prometheusSchedules.servers '
                f"(flag --prometheus-server){f', or use one of: {known}' if known else ''}"
            )
            return Answer(None, ScheduleProviderReason.SERVER_NOT_CONFIGURED, message)
        return self._server.read(spec)


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the controllers. Each Prometheus server has its own, so that a slow server delays no other."""
    five_spot = ControllerDetector(deps.client, FIVE_SPOT)
    _register(manager, deps, "time-based-schedule", TimeBasedReconciler(deps, five_spot))
    # A status update must not cause another query.
    spec_changed = changed(lambda schedule: schedule.metadata.generation)
    _register(manager, deps, "prometheus-schedule", PrometheusReconciler(deps, five_spot, None), spec_changed)
    for name, server in deps.options.prometheus_servers.items():
        reconciler = PrometheusReconciler(deps, five_spot, server)
        _register(manager, deps, f"prometheus-schedule-{name}", reconciler, spec_changed, workers=deps.options.workers)


def _register[S: (TimeBasedSpotSchedule, PrometheusSpotSchedule)](
    manager: Manager,
    deps: ControllerDependencies,
    name: str,
    reconciler: _ShippedReconciler[S],
    predicate: Predicate | None = None,
    *,
    workers: int = 1,
) -> None:
    kind = reconciler.kind
    controller = (
        ControllerBuilder(manager, name)
        .for_(kind, predicate, namespace=deps.options.schedule_namespace)
        .with_options(workers=workers)
        .complete(ErrorReporter(deps, reconciler, lambda *key: manager.cache.lister(kind).get(*key)))
    )
    requeue_on_clock_jump(manager, manager.cache.lister(kind), controller.enqueue)
