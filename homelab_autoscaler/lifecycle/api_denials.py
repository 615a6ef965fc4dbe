"""Tracks requests that the API server persistently denies, for example through RBAC, quota or admission.

The API client reports every response to `ApiDenials.observe`. A denial is stored under the object being reconciled, and
controllers show it as a condition and an event. It is removed in one of three ways:

- The same request succeeds (`_record_success`, `record_pod_created`).
- A reconcile after the retry time no longer makes the request (`finish_reconcile`). A reconcile that cannot tell
  whether the denial still applies calls one of the `keep_` methods to prevent this.
- It belongs to no object and has not recurred for a while (`visible_denials`).

A write that keeps failing with a normally transient error, such as a conflict, is reported like a denial. Its caller
still gets the original error, because a conflict can mean that a decision is out of date. See `retry_delay`.

Denials are not an input of the decision table. They only limit retries and supply the server's message. They are kept
in memory, so after a restart each request is tried once more.

See docs/design/crash-safety.md.
"""

from __future__ import annotations

import threading
from contextvars import ContextVar
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple, Self

from homelab_api.conditions import sanitize_message
from homelab_api.core import ConfigMap, Job, Pod, devices
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.failing_writes import FailureStreaks
from homelab_autoscaler.runtime.errors import (
    ApiError,
    ConflictError,
    DeadlineExceededError,
    DeniedError,
    ForbiddenError,
    InternalServerError,
    InvalidError,
    KindNotServedError,
    NotFoundError,
    PatchTestError,
    TooLargeError,
)

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextvars import Token
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.runtime.client import RequestInfo

_WEBHOOK_GRACE_SECONDS: Final = 30.0
"""How long a webhook must be unreachable before it is reported. A shorter outage is probably a restart."""
_FAILING_WRITE_MAX_BACKOFF: Final = 60.0
"""Seconds. Shorter than for a denial, because a failing write can recover without a user's help."""
_WARMUP_SECONDS: Final = 60.0
"""How long a new process needs to rediscover the denials that its predecessor knew."""
_GLOBAL_EXPIRY_SECONDS: Final = 90.0
"""A denial under `GLOBAL_KEY`, such as a watch, expires if it does not recur this long after its retry time."""
_MAX_MESSAGE_LENGTH: Final = 600
_MAX_BACKOFF_DOUBLINGS: Final = 20
"""Keeps the exponent small, however often a request is denied."""
_KINDS_WITHOUT_STABLE_NAME: Final = frozenset({Job})
"""Kinds that get a new name for each attempt. Their denials are tracked regardless of the name."""


class DenialKey(NamedTuple):
    """The object under which denials are stored, usually a slot.

    Groups, ScheduledMachines and nodes without a slot use their name with a prefix for the kind. `GLOBAL_KEY` is for
    requests that belong to no object, such as those outside a reconcile.
    """

    namespace: str
    name: str


GLOBAL_KEY: Final = DenialKey("", "")


class _RequestKey(NamedTuple):
    """Identifies a request. `kind` includes the API group, because slots and Kubernetes Nodes are both `Node`."""

    verb: str
    kind: str
    subresource: str
    name: str
    dry_run: bool
    namespace: str = ""


_POD_DENIAL_CONTROLLER: Final = "slot"
"""Pod denials are attributed to the slot controller, because it decides whether a lifecycle Job is still needed."""
_REASON_BY_ERROR: Final = {
    KindNotServedError: "KindNotServed",
    InvalidError: "Invalid",
    TooLargeError: "ObjectTooLarge",
}
_CREATE_POD: Final = _RequestKey("create", Pod.resource.kind, subresource="", name="of a Job", dry_run=False)
"""Stands for the request with which Kubernetes creates the pod of a lifecycle Job. The name is only a placeholder."""
_UNSUSPEND_JOB: Final = _RequestKey(
    "patch", f"{Job.resource.kind}.{Job.resource.group}", subresource="", name="", dry_run=False
)
"""The operator's patch that unsuspends a lifecycle Job. Any other patch of a Job has the same key."""
_WEBHOOK_UNREACHABLE: Final = "WebhookUnreachable"
_WRITE_FAILING: Final = "WriteFailing"
_FIXES: Final = {
    "AdmissionDenied": "Exempt the operator's requests from that webhook or policy",
    "Forbidden": "If a permission is missing, restore the operator's RBAC roles with `helm upgrade` or Kustomize",
    "KindNotServed": "Install the CRD of that kind",
    "PodDenied": "Change the slot's pod spec, or the policy or quota that denies the pod",
    "QuotaExceeded": "Raise the ResourceQuota of the namespace",
    _WEBHOOK_UNREACHABLE: "Check the pods and the Service of that webhook",
    _WRITE_FAILING: "Check the API server's log, and whether a webhook or another controller keeps changing the object",
}
"""What a user can do about a denial, by reason. For the other reasons, only the API server's message helps."""


@dataclass(frozen=True, slots=True)
class ApiDenial:
    """A request that the API server keeps denying.

    Attributes:
        request: A description such as `create Job m2-shutdown-1`.
        reason: The condition reason.
        message: The API server's error message.
        since: When the request was first denied.
        controller: The controller that makes the request, or "" outside a reconcile.
        count: How many times it was denied.
        retry_at: The earliest useful time for a retry.
        visible: Whether to report it. False for a webhook that has been unreachable only briefly.
        blocks_jobs: Whether to create no lifecycle Job before `retry_at`. Set for denials that a dry-run create of
            the Job cannot predict.
        namespace: The namespace of the request, or "" if it has none.
    """

    request: str
    reason: str
    message: str
    since: datetime
    controller: str
    count: int
    retry_at: datetime
    visible: bool
    blocks_jobs: bool = False
    namespace: str = ""

    def describe(self) -> str:
        """Return a message for users. It stays the same for as long as the denial lasts."""
        since = format_time(self.since.replace(microsecond=0))
        message = f'request "{self.request}" has been denied since {since}: {self.message}'
        return f"{message.removesuffix('.')}. {_FIXES[self.reason]}" if self.reason in _FIXES else message


class _Reconcile(NamedTuple):
    """The reconcile that is running in this thread, and the denials that it repeated or asked to keep."""

    registry: ApiDenials
    denial_key: DenialKey
    controller: str
    still_denied: set[_RequestKey]
    backoffs: list[float]
    """Seconds until the retry of each write that keeps failing."""


_current_reconcile: ContextVar[_Reconcile | None] = ContextVar("current_reconcile", default=None)


class ApiDenials:
    """A thread-safe registry of current denials.

    Args:
        clock: The operator's clock.
        initial_backoff: Seconds before the first retry. Doubles with each denial.
        max_backoff: Upper limit of the backoff in seconds, normally the idle resync period.

    Attributes:
        on_change: Called with the `DenialKey` after a denial is recorded or removed.
    """

    def __init__(self, clock: Clock, initial_backoff: float, max_backoff: float) -> None:
        self._clock = clock
        self._initial_backoff = initial_backoff
        self._max_backoff = max_backoff
        self._lock = threading.Lock()
        self._by_key: dict[DenialKey, dict[_RequestKey, ApiDenial]] = {}
        # A write that is still needed is retried at every resync, so older failures are obsolete.
        self._streaks = FailureStreaks(clock, expiry=2 * max_backoff)
        self._started_at = clock.monotonic()
        self.on_change: Callable[[DenialKey], None] = lambda _: None

    def tracking(self, denial_key: DenialKey, controller: str) -> DenialContext:
        """Return a context manager that attributes the requests inside it to this object and controller."""
        return DenialContext(self, denial_key, controller)

    def observe(self, request: RequestInfo, error: ApiError | None) -> None:
        """Record the outcome of a request. Register this as a response observer of the API client."""
        reconcile = _current_reconcile.get()
        denial_key = GLOBAL_KEY if reconcile is None else reconcile.denial_key
        request_key = _request_key(request)
        if error is None:
            self._streaks.record_success(denial_key, request_key)
            if denial_key in self._by_key:
                self._record_success(denial_key, request_key)
            return
        if _should_track(request, error):
            reason = denial_reason(error)
        elif reconcile is not None and _is_failed_write(request, error):
            reconcile.still_denied.add(request_key)
            if not self._streaks.record_failure(denial_key, request_key, reconcile.controller):
                return
            reason = _WRITE_FAILING
        else:
            return
        if reconcile is not None:
            reconcile.still_denied.add(request_key)
        subresource = f"/{request.subresource}" if request.subresource else ""
        description = f"{request.verb} {request.kind.resource.kind}{subresource} {request.name}".rstrip()
        controller = "" if reconcile is None else reconcile.controller
        denial = self._record_denial(
            denial_key,
            request_key,
            description=description,
            reason=reason,
            message=error.message,
            controller=controller,
            namespace=request.namespace,
        )
        if reconcile is not None and reason == _WRITE_FAILING:
            reconcile.backoffs.append((denial.retry_at - self._clock.now()).total_seconds())

    def _record_success(self, denial_key: DenialKey, request_key: _RequestKey) -> None:
        """Remove the denials that a successful request disproves.

        A patch denial that blocks Jobs stays until its retry time, because the successful patch may have changed other
        fields of the same object. The denial of an unsuspend patch is removed at once, because its Job can now run.
        """
        now = self._clock.now()

        def is_resolved(denied_request: _RequestKey, denial: ApiDenial) -> bool:
            is_blocking = denial.blocks_jobs and now < denial.retry_at
            if is_blocking and denied_request.verb == "patch" and denied_request != _UNSUSPEND_JOB:
                return False
            # A real request that succeeds also disproves the denial of its dry run, but not the other way round.
            return denied_request in {request_key, request_key._replace(dry_run=True)}

        self._remove_matching(denial_key, is_resolved)

    def observe_watch_error(self, kind: type[KubeObject], error: Exception) -> None:
        """Record a failed list or watch. Register this as an error observer of the cache."""
        # On a list or watch, a 422 rejects only the options of the request, so it is not reported as a denial.
        if isinstance(error, ApiError) and error.refused and not isinstance(error, InvalidError):
            request_key = _RequestKey("watch", kind.resource.kind, subresource="", name="", dry_run=False)
            description = f"watch {kind.resource.plural}"
            self._record_denial(
                GLOBAL_KEY, request_key, description=description, reason=denial_reason(error), message=error.message
            )

    def record_pod_denied(self, slot_key: DenialKey, job_name: str, message: str) -> None:
        """Record that the Job controller is not allowed to create the pod of this unsuspended Job."""
        self._record_denial(
            slot_key,
            _CREATE_POD,
            # The denial outlasts the Job and its claim, so it names neither the Job nor its pod.
            description="create Pod of a power Job",
            reason="PodDenied",
            message=message.replace(job_name, "*"),
            controller=_POD_DENIAL_CONTROLLER,
        )

    def record_pod_created(self, slot_key: DenialKey) -> None:
        """Clear the pod denial, because a lifecycle Job of the slot now has a pod."""
        if slot_key in self._by_key:
            self._remove_matching(slot_key, lambda request_key, _: request_key == _CREATE_POD)

    def keep_pod_denial(self) -> None:
        """Keep the pod denial after this reconcile. Call this while a new Job has neither a pod nor a denial yet."""
        reconcile = _current_reconcile.get()
        if reconcile is not None:
            reconcile.still_denied.add(_CREATE_POD)

    def record_rollback(self) -> None:
        """Block new Jobs for the maximum backoff, because a denial made this reconcile roll back a shutdown.

        A rollback uncordons the node and unlocks the slot. Those writes trigger another reconcile, which would
        otherwise repeat the shutdown immediately.
        """
        reconcile = _current_reconcile.get()
        if reconcile is None:
            return
        retry_at = self._clock.now() + timedelta(seconds=self._max_backoff)
        with self._lock:
            denials = self._by_key.get(reconcile.denial_key, {})
            for request_key in reconcile.still_denied & denials.keys():
                denials[request_key] = replace(denials[request_key], blocks_jobs=True, retry_at=retry_at)

    def keep_blocking_denials(self) -> None:
        """Keep the denials that block Jobs through a reconcile that stops before it can retry their requests."""
        reconcile = _current_reconcile.get()
        if reconcile is None:
            return
        with self._lock:
            denials = self._by_key.get(reconcile.denial_key, {})
            reconcile.still_denied.update(request_key for request_key, denial in denials.items() if denial.blocks_jobs)

    def postpone_status_write(self, obj: KubeObject) -> bool:
        """Return True, and keep the denial, if writes to the status were denied repeatedly and no retry is due."""
        reconcile = _current_reconcile.get()
        if reconcile is None:
            return False
        kind = f"{obj.resource.kind}.{obj.resource.group}"
        with self._lock:
            for key, denial in self._by_key.get(reconcile.denial_key, {}).items():
                is_match = (key.kind, key.subresource, key.name) == (kind, "status", obj.metadata.name)
                if is_match and denial.count > 1 and self._clock.now() < denial.retry_at:
                    reconcile.still_denied.add(key)
                    return True
        return False

    def _record_denial(
        self,
        denial_key: DenialKey,
        request_key: _RequestKey,
        *,
        description: str,
        reason: str,
        message: str,
        controller: str = "",
        namespace: str = "",
    ) -> ApiDenial:
        now = self._clock.now()
        with self._lock:
            denials = self._by_key.setdefault(denial_key, {})
            previous = denials.get(request_key)
            is_failing_write = reason == _WRITE_FAILING
            if is_failing_write and previous is not None and now < previous.retry_at:
                return previous  # A watch event caused an early retry, which must not increase the backoff.
            count = previous.count + 1 if previous else 1
            was_blocking = previous is not None and previous.blocks_jobs
            blocks_jobs = not is_failing_write and (request_key in {_CREATE_POD, _UNSUSPEND_JOB} or was_blocking)
            doublings = min(count - 1, _MAX_BACKOFF_DOUBLINGS)
            backoff = min(self._max_backoff, self._initial_backoff * 2.0**doublings)
            if blocks_jobs:
                backoff = self._max_backoff
            elif is_failing_write:
                backoff = min(backoff, _FAILING_WRITE_MAX_BACKOFF)
            since = previous.since if previous else now
            denial = denials[request_key] = ApiDenial(
                request=description,
                reason=reason,
                message=sanitize_message(message, _MAX_MESSAGE_LENGTH),
                since=since,
                controller=controller,
                count=count,
                retry_at=now + timedelta(seconds=backoff),
                visible=reason != _WEBHOOK_UNREACHABLE or now >= since + timedelta(seconds=_WEBHOOK_GRACE_SECONDS),
                blocks_jobs=blocks_jobs,
                namespace=namespace,
            )
        self.on_change(denial_key)
        return denial

    def clear(self) -> None:
        """Forget all denials, as a restart does."""
        with self._lock:
            self._by_key.clear()
        self._streaks.clear()

    def forget_before(self, denial_key: DenialKey, at: datetime) -> None:
        """Remove the key's denials that began before `at`."""
        if denial_key in self._by_key:
            self._remove_matching(denial_key, lambda _, denial: denial.since < at)

    def _remove_matching(self, denial_key: DenialKey, predicate: Callable[[_RequestKey, ApiDenial], bool]) -> None:
        with self._lock:
            denials = self._by_key.get(denial_key, {})
            removed = [request_key for request_key, denial in denials.items() if predicate(request_key, denial)]
            for request_key in removed:
                del denials[request_key]
            if not denials:
                self._by_key.pop(denial_key, None)
        if removed:
            self.on_change(denial_key)

    def finish_reconcile(self, reconcile: _Reconcile) -> None:
        """After a successful reconcile, remove the denials of requests that are no longer made.

        A denial stays at least until its retry time, because until then a reconcile may skip the request on purpose.
        Another controller's denial stays until its retry time plus the maximum backoff. If that controller has not
        retried by then, the object is gone or the operation is over.
        """
        if reconcile.denial_key == GLOBAL_KEY:
            return  # The controllers that plan for all pools are throttled, so they skip writes that are still needed.
        self._streaks.forget_others(reconcile.denial_key, reconcile.still_denied, reconcile.controller)
        if reconcile.denial_key not in self._by_key:
            return
        now = self._clock.now()
        stale_before = now - timedelta(seconds=self._max_backoff)

        def is_obsolete(request_key: _RequestKey, denial: ApiDenial) -> bool:
            if request_key in reconcile.still_denied:
                return False
            if denial.controller == reconcile.controller:
                return denial.retry_at <= now
            return denial.retry_at <= stale_before

        self._remove_matching(reconcile.denial_key, is_obsolete)

    def visible_denials(self, denial_key: DenialKey) -> tuple[ApiDenial, ...]:
        """Return the key's visible denials, oldest first. For `GLOBAL_KEY`, first remove those that have expired."""
        now = self._clock.now()
        if denial_key == GLOBAL_KEY and denial_key in self._by_key:
            self._remove_matching(
                denial_key, lambda _, denial: now >= denial.retry_at + timedelta(seconds=_GLOBAL_EXPIRY_SECONDS)
            )
        with self._lock:
            denials = [denial for denial in self._by_key.get(denial_key, {}).values() if denial.visible]
        return tuple(sorted(denials, key=lambda denial: (denial.since, denial.request)))

    def summary(self, denial_key: DenialKey) -> str:
        """Return a message with the oldest denial and the number of others, or "" if there are none."""
        denials = self.visible_denials(denial_key)
        more = f" (and {len(denials) - 1} more)" if len(denials) > 1 else ""
        return f"{denials[0].describe()}{more}" if denials else ""

    def next_retry_at(self, denial_key: DenialKey, controller: str = "") -> datetime | None:
        """Return the next retry time of the key's denials, or None if there are none.

        If `controller` is given, only its denials count. If all retries are overdue, the result is one initial backoff
        from now. The reconcile then stopped before it reached the request, so an immediate requeue would be a hot loop.
        """
        now = self._clock.now()
        with self._lock:
            denials = list(self._by_key.get(denial_key, {}).values())
        retry_times = [denial.retry_at for denial in denials if controller in {"", denial.controller}]
        if not retry_times:
            return None
        future_times = [retry_at for retry_at in retry_times if retry_at > now]
        return min(future_times, default=now + timedelta(seconds=self._initial_backoff))

    def jobs_blocked_until(self, slot_key: DenialKey, now: datetime) -> datetime | None:
        """Return until when no lifecycle Job should be created for the slot, or None.

        This applies after a pod or an unsuspend patch was denied, or after another denial caused a rollback. A dry-run
        create of the Job cannot predict these.
        """
        with self._lock:
            denials = list(self._by_key.get(slot_key, {}).values())
        return max(
            (denial.retry_at for denial in denials if denial.blocks_jobs and now < denial.retry_at), default=None
        )

    @property
    def is_warmed_up(self) -> bool:
        """Whether this process has run long enough that an empty registry means that nothing is denied."""
        return self._clock.monotonic() >= self._started_at + _WARMUP_SECONDS


class DenialContext:
    """The context manager returned by `ApiDenials.tracking`."""

    def __init__(self, registry: ApiDenials, denial_key: DenialKey, controller: str) -> None:
        self._reconcile = _Reconcile(registry, denial_key, controller, still_denied=set(), backoffs=[])

    def __enter__(self) -> Self:
        self._token: Token[_Reconcile | None] = _current_reconcile.set(self._reconcile)
        return self

    def __exit__(self, exc_type: type[BaseException] | None, *_: object) -> None:
        _current_reconcile.reset(self._token)
        if exc_type is None:
            self._reconcile.registry.finish_reconcile(self._reconcile)


def is_persistent_error(error: ApiError) -> bool:
    """Return whether an immediate retry is pointless: the request was denied or a webhook is unreachable."""
    return error.refused or error.webhook_unreachable


def observe_failing_writes(request: RequestInfo, error: ApiError | None) -> None:
    """Track the failing writes of the running reconcile. Register this on the client of another cluster."""
    reconcile = _current_reconcile.get()
    if reconcile is not None and (error is None or _is_failed_write(request, error)):
        reconcile.registry.observe(request, error)


def retry_delay(seconds: float) -> float:
    """Return `seconds`, or a longer backoff if the running reconcile has made a write that keeps failing."""
    reconcile = _current_reconcile.get()
    return seconds if reconcile is None else max(seconds, min(reconcile.backoffs, default=0.0))


def keeps_failing(error: ApiError) -> bool:
    """Return whether the error is persistent, or the running reconcile has made a write that keeps failing."""
    return is_persistent_error(error) or retry_delay(0.0) > 0.0


def denial_reason(error: ApiError) -> str:
    """Return the condition reason for a denial."""
    if isinstance(error, DeniedError):
        return "AdmissionDenied"
    if isinstance(error, ForbiddenError):
        if "exceeded quota" in error.message or "failed quota" in error.message:
            return "QuotaExceeded"
        return "NamespaceTerminating" if error.namespace_terminating else "Forbidden"
    for error_class, reason in _REASON_BY_ERROR.items():
        if isinstance(error, error_class):
            return reason
    # What remains are requests that the API server cannot process, for example with the status 400 Bad Request.
    return _WEBHOOK_UNREACHABLE if error.webhook_unreachable else "BadRequest"


def _should_track(request: RequestInfo, error: ApiError) -> bool:
    if isinstance(error, NotFoundError | ConflictError | DeadlineExceededError) or not is_persistent_error(error):
        return False
    if request.kind.resource.group == devices.GROUP or (request.kind is ConfigMap and request.is_read):
        return False  # The operator works without the DRA API, and AgentNotReady reports a missing reclaim agent.
    # For reads, only missing permissions and unserved kinds count. An older API server rejects a field selector that it
    # does not know with 400, which is not a denial.
    return not request.is_read or isinstance(error, ForbiddenError | KindNotServedError)


def _is_failed_write(request: RequestInfo, error: ApiError) -> bool:
    return not request.is_read and isinstance(error, ConflictError | PatchTestError | InternalServerError)


def _request_key(request: RequestInfo) -> _RequestKey:
    resource = request.kind.resource
    kind = f"{resource.kind}.{resource.group}" if resource.group else resource.kind
    if request.kind in _KINDS_WITHOUT_STABLE_NAME:
        return _RequestKey(request.verb, kind, request.subresource, name="", dry_run=request.dry_run)
    # A denial to create one object usually applies to all objects of its kind.
    name = "" if request.verb == "create" and not request.subresource else request.name
    return _RequestKey(request.verb, kind, request.subresource, name, request.dry_run, request.namespace)
