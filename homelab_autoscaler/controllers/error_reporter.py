"""Reports the last API error of a reconcile as an event and, on a slot, as the condition `RequestDenied`.

An error counts even if the reconciler catches it and continues. A denial is reported at once. A write that fails with a
normally transient error, such as a conflict, is reported if every reconcile fails for a while. A successful reconcile
clears the error. See docs/design/crash-safety.md.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import find_condition, new_condition, sanitize_message
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.api_errors import LastError, collect_errors
from homelab_autoscaler.runtime import ApiError, Result

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.runtime import Reconciler, Request

log = structlog.get_logger(__name__)

_MAX_MESSAGE_LENGTH: Final = 600


class ErrorReporter:
    """Wraps a reconciler to report its API errors. Exceptions pass through, so the work queue retries with backoff.

    Args:
        find_subject: Returns the object on which to report, given the name and namespace of a request. The default is
            the slot with that name.
    """

    def __init__(
        self, deps: Dependencies, inner: Reconciler, find_subject: Callable[[str, str], KubeObject | None] | None = None
    ) -> None:
        self._deps, self._inner = deps, inner
        self._find_subject = find_subject or deps.cached.slots.get

    def reconcile(self, request: Request) -> Result:
        """Run the wrapped reconciler. After an error, requeue, because no watch event shows when the cause is fixed."""
        errors: list[LastError] = []
        try:
            with collect_errors(errors):
                result = self._inner.reconcile(request)
        finally:
            # A denial explains more than a conflict that follows it.
            last = self._record(request, max(reversed(errors), key=lambda error: error.is_denial, default=None))
        if last is None:
            return result
        interval = self._deps.settings.retry_interval
        # A reconciler that has caught a conflict retries at once. Slow it down if that does not help.
        is_futile = last.is_lasting and not last.is_denial
        return Result(interval if is_futile else min(interval, result.requeue_after or interval), result.priority)

    def _record(self, request: Request, error: LastError | None) -> LastError | None:
        """Store and report the error, or clear the previous one. Return what is stored afterwards."""
        deps, key = self._deps, (self, request)
        previous = deps.last_errors.get(key)
        subject = self._find_subject(request.name, request.namespace)
        # Each change of the condition triggers a reconcile, so limit how often it changes. Clearing it takes longer,
        # because a throttled reconcile succeeds without repeating the request.
        min_age = deps.settings.retry_interval * (1 if error else 2)
        if previous and previous.is_lasting and deps.clock.monotonic() < previous.at + min_age:
            error = previous
        elif error is None:
            deps.last_errors.pop(key, None)
        else:
            error = deps.last_errors[key] = self._publish(error, previous, error.subject or subject)
        # A pool-wide reconciler reports on the slot that its request was for.
        other_subjects = [entry.subject for entry in (previous, error) if entry and entry.subject is not subject]
        for obj in (subject, *other_subjects):
            if isinstance(obj, Node) and (slot := deps.cached.slots.get(obj.name, obj.namespace)):
                with suppress(ApiError):  # The slot's next reconcile tries again.
                    self._write_condition(slot)
        return error

    def _publish(self, error: LastError, previous: LastError | None, subject: KubeObject | None) -> LastError:
        """Return the error with its subject and times. Log it and emit an event if it lasts and is new."""
        now, message = self._deps.clock.monotonic(), sanitize_message(error.message, _MAX_MESSAGE_LENGTH)
        error = LastError(message, error.is_denial, subject, since=previous.since if previous else now, at=now)
        if error.is_lasting and not (previous and previous.is_lasting and previous.message == message):
            log.warning("an API request keeps failing", error=message)
            if subject is not None:
                self._deps.recorder.event(subject, "Warning", events.REQUEST_DENIED, message, dedupe=(message,))
        return error

    def _write_condition(self, slot: Node) -> None:
        """Show the error of the controller that has been failing longest, so that controllers do not compete."""
        errors = sorted(self._deps.last_errors.copy().values(), key=lambda error: error.since)
        error = next((e for e in errors if e.is_lasting and e.subject and e.subject.uid == slot.uid), None)
        if error is not None:
            reason = "Denied" if error.is_denial else "WriteFailing"
            condition = new_condition(SlotCondition.REQUEST_DENIED, True, reason, error.message)
            self._deps.slot_status.set_conditions(slot, condition)
        elif find_condition(slot.status.conditions, SlotCondition.REQUEST_DENIED):
            self._deps.slot_status.set_conditions(slot, drop=[SlotCondition.REQUEST_DENIED])
