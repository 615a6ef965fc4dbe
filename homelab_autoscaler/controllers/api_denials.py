"""Reports requests that the API server denies, and retries them with backoff.

Every reconciler is wrapped in `DenialReportingReconciler`. A denial, for example by RBAC, a quota or a webhook, is not
transient, so the reconcile is not retried immediately. The slot and its claim then get a `RequestDenied`
condition with the server's message, and each new denial is published as an event. If the status write is denied too,
the event, the log and the metric still show the problem.

Denials are stored under a `DenialKey`. The functions at the end of this module build that key for slots and for other
objects. `GLOBAL_KEY` is for requests that belong to no object. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import find_condition, new_condition
from homelab_api.v2alpha1 import ClaimCondition, SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, DenialKey, keeps_failing, retry_delay
from homelab_autoscaler.lifecycle.slot_objects import claim_if_responsible
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_SLOT
from homelab_autoscaler.phase import find_owning_claim
from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, Reconciler, Result
from homelab_autoscaler.slot.future_times import is_far_ahead

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.lifecycle.api_denials import ApiDenial, ApiDenials
    from homelab_autoscaler.lifecycle.cached_objects import CachedObjects
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.runtime import Clock, Request

log = structlog.get_logger(__name__)

_MIN_RETRY_DELAY: Final = 1.0
"""Minimum seconds before retrying a denied reconcile or a condition write that conflicted."""


class DenialReporter:
    """Maintains the `RequestDenied` condition of slots and claims, and publishes the matching events."""

    def __init__(self, deps: Dependencies) -> None:
        self._deps = deps
        self._denials = deps.denials
        self._published: dict[DenialKey, frozenset[tuple[str, str]]] = {}
        """The (request, reason) pairs that already have an event, for each slot."""

    def wrap(self, inner: Reconciler, controller: str, key_for: Callable[[Request], DenialKey]) -> Reconciler:
        """Wrap the reconciler of the named controller. `key_for` returns the key for the denials of a request."""
        return DenialReportingReconciler(
            inner=inner,
            controller=controller,
            key_for=key_for,
            denials=self._denials,
            reporter=self,
            clock=self._deps.clock,
        )

    def report(self, key: DenialKey) -> float | None:
        """Update the conditions and events of a slot and its claim. Return seconds until a retry, or None."""
        slot = self._deps.cached.slots.get(key.name, key.namespace)
        if (
            slot
            and (created_at := slot.metadata.creation_timestamp)
            and not is_far_ahead(created_at, self._deps.clock.now())
        ):
            # Older denials belong to a deleted slot of the same name.
            self._denials.forget_before(key, created_at)
        denials = self._denials.visible_denials(key)
        owning_claim = find_owning_claim(self._deps.cached.claims.by_index(INDEX_SLOT, f"{key.namespace}/{key.name}"))
        claim = claim_if_responsible(owning_claim)  # None if the owning claim is finished with the machine.
        if denials or key in self._published:  # With no denials left, the call only resets `_published`.
            self._publish_new_denials(key, denials, slot, claim)
        oldest = denials[0] if denials else None
        message = self._denials.summary(key)
        needs_retry = False
        if slot is not None:
            existing = find_condition(slot.status.conditions, SlotCondition.REQUEST_DENIED)
            change = self._condition_update(existing, oldest, message)
            if change is not None and not self._denials.postpone_status_write(slot):
                needs_retry = self._write_or_request_retry(partial(self._deps.slot_status.set_conditions, slot, change))
        if claim is not None:
            change = self._condition_update(claim.condition(ClaimCondition.REQUEST_DENIED), oldest, message)
            if change is not None and not self._denials.postpone_status_write(claim):
                needs_retry |= self._write_or_request_retry(
                    partial(self._deps.claim_status.set_conditions, claim, change)
                )
        return retry_delay(_MIN_RETRY_DELAY) if needs_retry else None

    def _condition_update(self, existing: Condition | None, oldest: ApiDenial | None, message: str) -> Condition | None:
        """Return the condition to write, or None if `existing` can stay. `oldest` is the oldest denial."""
        active = existing if existing is not None and existing.status == "True" else None
        if oldest is not None:
            change = new_condition(SlotCondition.REQUEST_DENIED, True, oldest.reason, message)
            unchanged = active is not None and (active.reason, active.message) == (change.reason, change.message)
            return None if unchanged else change
        # Denials are kept in memory only. Just after a restart, having none does not prove that the problem is gone.
        if active is not None and self._denials.is_warmed_up:
            return new_condition(
                SlotCondition.REQUEST_DENIED, False, "Accepted", "the API server accepts the operator's requests again"
            )
        return None

    def _publish_new_denials(
        self, key: DenialKey, denials: tuple[ApiDenial, ...], slot: Node | None, claim: NodeClaim | None
    ) -> None:
        """Publish an event on the slot and the claim for each denial that has not been published yet."""
        current = frozenset((denial.request, denial.reason) for denial in denials)
        published = self._published.get(key, frozenset())
        if current:
            self._published[key] = current | published
        else:
            del self._published[key]
        for denial in denials:
            if (denial.request, denial.reason) in published:
                continue
            log.warning(
                "API server denied a request",
                slot=key.name,
                request=denial.request,
                reason=denial.reason,
                message=denial.message,
            )
            for obj in (slot, claim):
                if obj is not None:
                    self._deps.recorder.event(obj, "Warning", events.REQUEST_DENIED, denial.describe())

    def _write_or_request_retry(self, write: Callable[[], object]) -> bool:
        """Run the write. Return True if it needs a retry, because the object has changed or is gone."""
        try:
            write()
        except (ConflictError, NotFoundError):
            return True
        except ApiError as error:
            log.warning("failed to record an API denial in the status", error=str(error))
        return False


class DenialReportingReconciler:
    """Wraps a reconciler to report its denied requests and to retry them with backoff."""

    def __init__(
        self,
        *,
        inner: Reconciler,
        controller: str,
        key_for: Callable[[Request], DenialKey],
        denials: ApiDenials,
        reporter: DenialReporter,
        clock: Clock,
    ) -> None:
        self._inner = inner
        self._controller = controller
        self._key_for = key_for
        self._denials = denials
        self._reporter = reporter
        self._clock = clock

    def reconcile(self, request: Request) -> Result:
        """Run the wrapped reconciler, then report any denials, even if it raised an exception."""
        key = self._key_for(request)
        try:
            with self._denials.tracking(key, self._controller):
                result = self._run_inner(request, key)
        finally:
            report_delay = self._report(key)
        delays = [
            seconds
            for seconds in (result.requeue_after, report_delay, self._denial_retry_delay(key))
            if seconds is not None
        ]
        return Result(requeue_after=min(delays, default=None), priority=result.priority)

    def _run_inner(self, request: Request, key: DenialKey) -> Result:
        try:
            return self._inner.reconcile(request)
        except ApiError as error:
            if not keeps_failing(error):
                raise
            log.warning(
                "reconcile stopped by an API denial", controller=self._controller, object=str(request), error=str(error)
            )
            retry_at = self._denials.next_retry_at(key) or self._clock.now() + timedelta(seconds=_MIN_RETRY_DELAY)
            return Result(requeue_after=max(_MIN_RETRY_DELAY, (retry_at - self._clock.now()).total_seconds()))

    def _denial_retry_delay(self, key: DenialKey) -> float | None:
        """Return the seconds until this controller's next retry of a denied request, or None.

        That reconcile either repeats the request or, if the request is no longer needed, clears the denial.
        """
        if key == GLOBAL_KEY:
            return None  # These denials belong to no particular object, so there is nothing to requeue.
        retry_at = self._denials.next_retry_at(key, self._controller)
        if retry_at is None:
            return None
        seconds = (retry_at - self._clock.now()).total_seconds()
        return max(_MIN_RETRY_DELAY, seconds) if seconds > 0.0 else None

    def _report(self, key: DenialKey) -> float | None:
        if key == GLOBAL_KEY or "/" in key.name:
            return None  # The key is not that of a slot. See the key functions below.
        # The status writes can be denied too. They are tracked under a controller name of their own, which keeps
        # them apart from the requests of the wrapped reconciler.
        with self._denials.tracking(key, "denial-reporter"):
            return self._reporter.report(key)


GROUP_PREFIX: Final = "group/"
"""Prefix of a Group's denial key. Slot names cannot contain a slash, so the keys cannot collide."""


def group_denial_key(namespace: str, name: str) -> DenialKey:
    """Return the key under which a Group's denials are tracked."""
    return DenialKey(namespace, f"{GROUP_PREFIX}{name}")


def schedule_denial_key(request: Request) -> DenialKey:
    """Return the key for a ScheduledMachine's denials. The schedule controller reports those itself."""
    return DenialKey(request.namespace, f"scheduledmachine/{request.name}")


def node_denial_key(cached: CachedObjects, request: Request) -> DenialKey:
    """Return the key for the denials of a Kubernetes node. That is its slot's key, because users look there."""
    slot = next(iter(cached.slots_for_node(request.name)), None)
    return DenialKey("", f"node/{request.name}") if slot is None else DenialKey(slot.namespace, slot.name)


def slot_denial_key(request: Request) -> DenialKey:
    """Return the key under which a slot's denials are tracked."""
    return DenialKey(request.namespace, request.name)
