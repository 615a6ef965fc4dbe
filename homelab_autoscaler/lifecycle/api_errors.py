"""Reports the last API error of a reconcile as an event and, on a slot, as the condition `RequestDenied`.

An error counts even if the reconciler catches it and continues. A denial is reported at once. A write that fails with a
normally transient error, such as a conflict, is reported if every reconcile fails for a while. A successful reconcile
clears the error. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from contextlib import suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api.conditions import find_condition, new_condition, sanitize_message
from homelab_api.core import ConfigMap, devices
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.runtime import ApiError, ConflictError, ForbiddenError, KindNotServedError, Result
from homelab_autoscaler.runtime.errors import InternalServerError, PatchTestError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.runtime import Reconciler, Request
    from homelab_autoscaler.runtime.client import RequestInfo

log = structlog.get_logger(__name__)

_TRANSIENT_SECONDS: Final = 30.0
_MAX_MESSAGE_LENGTH: Final = 600


class LastError(NamedTuple):
    """The last API error of a reconcile. The times are monotonic.

    Attributes:
        subject: The object on which to report the error.
        since: When the current series of failed reconciles began.
        at: When this error occurred.
    """

    message: str
    is_denial: bool
    subject: KubeObject | None = None
    since: float = 0.0
    at: float = 0.0

    @property
    def is_lasting(self) -> bool:
        """Whether a quick retry is unlikely to help."""
        return self.is_denial or self.at - self.since >= _TRANSIENT_SECONDS


_errors: ContextVar[list[LastError]] = ContextVar("errors")
"""The errors of the reconcile that is running in this thread."""


def observe_response(request: RequestInfo, error: ApiError | None) -> None:
    """Add a failed request to the errors of the running reconcile. Register this with the API client."""
    if error is not None and _is_problem(request, error):
        resource = f"{request.kind.resource.kind}/{request.subresource}".rstrip("/")
        action = f"{request.verb} {resource} {request.name}".rstrip()
        _errors.get([]).append(LastError(f"cannot {action}: {error.message}", error.refused))


def report_on(slot: Node, error: ApiError) -> None:
    """Report an error on this slot, as if the running reconcile had just received it."""
    _errors.get([]).append(LastError(error.message, error.refused, slot))


def _is_problem(request: RequestInfo, error: ApiError) -> bool:
    if request.is_read:
        # The operator works without the DRA API, and AgentNotReady reports a missing reclaim agent.
        is_optional = request.kind.resource.group == devices.GROUP or request.kind is ConfigMap
        return isinstance(error, ForbiddenError | KindNotServedError) and not is_optional
    is_failed_write = error.is_persistent or isinstance(error, ConflictError | PatchTestError | InternalServerError)
    return is_failed_write and not error.dry_run_unsupported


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
        token = _errors.set(errors)
        try:
            result = self._inner.reconcile(request)
        finally:
            _errors.reset(token)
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
        deps, now, key = self._deps, self._deps.clock.monotonic(), (self, request)
        previous = deps.last_errors.get(key)
        subject = self._find_subject(request.name, request.namespace)
        # Each change of the condition triggers a reconcile, so limit how often it changes. Clearing it takes longer,
        # because a throttled reconcile succeeds without repeating the request.
        if previous and previous.is_lasting and now < previous.at + deps.settings.retry_interval * (1 if error else 2):
            error = previous
        elif error is None:
            deps.last_errors.pop(key, None)
        else:
            message = sanitize_message(error.message, _MAX_MESSAGE_LENGTH)
            since = previous.since if previous else now
            error = deps.last_errors[key] = LastError(message, error.is_denial, error.subject or subject, since, now)
            if error.is_lasting and not (previous and previous.is_lasting and previous.message == message):
                log.warning("an API request keeps failing", error=message)
                if error.subject is not None:
                    deps.recorder.event(error.subject, "Warning", events.REQUEST_DENIED, message, dedupe=(message,))
        for obj in (subject, *(entry.subject for entry in (previous, error) if entry and entry.subject is not subject)):
            if isinstance(obj, Node) and (slot := deps.cached.slots.get(obj.name, obj.namespace)):
                with suppress(ApiError):  # The slot's next reconcile tries again.
                    self._write_condition(slot)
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
