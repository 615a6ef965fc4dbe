"""Previews and performs actions for a user. Forms and JSON requests share this code."""

import threading
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import structlog

from homelab_api.conditions import sanitize_message
from homelab_api.meta import abbreviate
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError, InvalidInputError
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError, ForbiddenError, InvalidError
from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.util.time_zones import zone_or_utc
from homelab_autoscaler.util.user_names import display_name
from homelab_autoscaler.views.snapshot import snapshot_from_cache
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.web.controls.menus import describe_denial
from homelab_autoscaler.web.controls.offers import NotOffered, Offer
from homelab_autoscaler.web.controls.preview import Preview, build_preview
from homelab_autoscaler.web.visibility import RequestError, not_found, visible_namespace

if TYPE_CHECKING:
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.web.auth import User
    from homelab_autoscaler.web.controls.table import Control
    from homelab_autoscaler.web.controls.targets import Target
    from homelab_autoscaler.web.source import DataSource

_log = structlog.get_logger("homelab_autoscaler.web")

_TIME_LIMIT: Final = 30.0
"""Total seconds allowed for the API requests of one action."""
_REPEAT_SECONDS: Final = 10.0
"""For this long, a repeated request, such as a double tap, gets the result of the first one."""
_REJECTION_SECONDS: Final = 600.0
"""An object gains one warning in five minutes. A viewer who could record more would suppress the operator's own."""
_REMEMBERED_RESULTS: Final = 64
_LOCKS: Final = 16
_CACHE_WAIT_SECONDS: Final = 2.0
_CACHE_POLL_SECONDS: Final = 0.02
_FAILURES: Final = (RequestError, ActionError, ApiError, DeadlineExceededError)


class ActionCall(NamedTuple):
    """A user's request for an action on a named object."""

    user: User
    control: Control[Any, Any]
    namespace: str
    name: str


class _Result(NamedTuple):
    outcome: Outcome
    at: float


class ActionRunner:
    """Runs the entries of the action table. Its methods block, and are thread-safe."""

    def __init__(self, source: DataSource, schedule_cache: ScheduleStateCache) -> None:
        self._source = source
        self._schedule_cache = schedule_cache
        # Requests for one object run one after the other, so that the second sees the effect of the first.
        self._locks = [(threading.Lock(), LruTable[_Result](_REMEMBERED_RESULTS)) for _ in range(_LOCKS)]

    def preview(self, call: ActionCall) -> Preview:
        """Return what the action would do, or raise RequestError."""
        try:
            with time_limit(self._source.clock, _TIME_LIMIT):
                return self._preview(call, self._authorize(call, self._find(call)))
        except _FAILURES as error:
            raise _as_request_error(error, call.name) from error

    def perform(self, call: ActionCall, values: object) -> Outcome:
        """Perform the action with the decoded request body, and record the result. Raises RequestError."""
        target: Target | None = None
        try:
            target = self._find(call)
            lock, results = self._locks[hash((call.namespace, call.name)) % _LOCKS]
            with lock, time_limit(self._source.clock, _TIME_LIMIT):
                return self._run_once(call, target, values, results)
        except _FAILURES as error:
            rejection = _as_request_error(error, call.name)
            self._record(call, target, str(rejection), is_rejected=True)
            raise rejection from error

    def _run_once(self, call: ActionCall, cached: Target, values: object, results: LruTable[_Result]) -> Outcome:
        user, control, clock = call.user, call.control, self._source.clock
        target = self._authorize(call, cached)
        body = control.body.parse(values)
        key = (user.key, control.path, target.obj.uid, body)
        earlier = results.get(key)
        # A button has the target's revision, and a form has that of its preview.
        if body.revision not in {None, target.revision} and not self._is_confirmed(call, target, body.revision):
            if earlier is not None and clock.monotonic() - earlier.at < _REPEAT_SECONDS:
                return earlier.outcome
            _require_offer(call, target)
            raise ActionError(
                f"nothing was changed, because {target.noun} {call.name} has changed since it was shown to you. "
                "Check what the action does now, and try again."
            )
        _require_offer(call, target)
        with user.actor(body.zone or zone_or_utc(target.zone)) as actor:
            outcome = control.run(actor, user, target, body)
        results.put(key, _Result(outcome, clock.monotonic()))
        self._record(call, target, "; ".join(outcome.messages), is_rejected=False)
        self._wait_for_cache(call, target.revision)
        return outcome

    def _is_confirmed(self, call: ActionCall, target: Target, revision: str | None) -> bool:
        """Return whether a preview with this revision still says what the action does."""
        return isinstance(call.control.offer(target), Offer) and self._preview(call, target).revision == revision

    def _find(self, call: ActionCall) -> Target:
        snapshot = visible_namespace(self._source, call.user, call.namespace)
        target: Target | None = call.control.target.find(snapshot, call.namespace, call.name, self._schedule_cache)
        if target is None:
            raise not_found(call.control.target.noun, call.namespace, call.name)
        return target

    def _authorize(self, call: ActionCall, cached: Target) -> Target:
        """Check the user's permission, read the target from the API server, and check again. Return that target.

        The first check uses the cached target, so that a user without permission cannot cause these reads.
        """
        user, control = call.user, call.control
        if user.may(control.action, cached.obj, cached.at):
            target = cached.read_again(self._source.client)
            if user.may(control.action, target.obj, target.at):
                return target
        reason = describe_denial(control.action, cached, self._source.data_status().operator)
        denial = (
            f'User "{display_name(user.name)}" may not use the action "{control.action}" on {cached.noun} {call.name}. '
            f"{reason}"
        )
        read_only = "This web UI is read-only. Run `homelab-autoscaler dashboard` and open its URL, or set up sign-in."
        raise RequestError(HTTPStatus.FORBIDDEN, denial if user.name else read_only)

    def _preview(self, call: ActionCall, target: Target) -> Preview:
        source, offer = self._source, _require_offer(call, target)
        reader = Actor(source.client, source.clock)
        return build_preview(call.user, target, offer, source.data_status().operator, reader)

    def _record(self, call: ActionCall, target: Target | None, result: str, *, is_rejected: bool) -> None:
        user, action, recorder = call.user.name, call.control.action, self._source.recorder
        path = sanitize_message(abbreviate(f"{call.control.target.collection}/{call.namespace}/{call.name}"))
        log = _log.warning if is_rejected else _log.info
        log(
            "rejected an action" if is_rejected else "performed an action",
            user=user,
            action=str(action),
            target=path,
            result=result,
        )
        if recorder is None or target is None or not user:
            return
        message = f'User {sanitize_message(display_name(user))} requested the action "{action}" in the web UI: {result}'
        if is_rejected:
            recorder.event(
                target.obj, "Warning", "ActionRejected", message, dedupe=(user,), dedupe_window=_REJECTION_SECONDS
            )
        else:
            recorder.event(target.obj, "Normal", "ActionPerformed", message)

    def _wait_for_cache(self, call: ActionCall, old_revision: str) -> None:
        """Wait briefly until the cache has the change, so that the next page shows it."""
        source = self._source
        deadline = source.clock.monotonic() + _CACHE_WAIT_SECONDS
        while source.clock.monotonic() < deadline:
            snapshot = snapshot_from_cache(source.cache, source.clock.now())
            target = call.control.target.find(snapshot, call.namespace, call.name, self._schedule_cache)
            if target is None or target.revision != old_revision:
                return
            source.clock.sleep(_CACHE_POLL_SECONDS)


def _require_offer(call: ActionCall, target: Target) -> Offer:
    offer = call.control.offer(target)
    if isinstance(offer, NotOffered):
        raise ActionError(f"{target.noun} {call.name} {offer.text}.")
    return offer


def _as_request_error(error: Exception, name: str) -> RequestError:
    text = sanitize_message(error.message if isinstance(error, ApiError) else str(error))
    match error:
        case RequestError():
            return RequestError(error.status, text)
        case InvalidInputError():
            return RequestError(HTTPStatus.UNPROCESSABLE_ENTITY, text, error.field)
        case ActionError():
            return RequestError(HTTPStatus.CONFLICT, sentence(text, name))
        case ForbiddenError() | InvalidError():
            return RequestError(HTTPStatus.FORBIDDEN, f"The API server denied the request: {text}")
        case ApiError(status=HTTPStatus.UNAUTHORIZED | HTTPStatus.NOT_FOUND | HTTPStatus.CONFLICT):
            return RequestError(HTTPStatus(error.status), f"The API server rejected the request: {text}")
    return RequestError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"A request to the API server failed: {text.rstrip('.')}. Check the current state before you try again.",
    )
