"""The gRPC calls with which Cluster Autoscaler resizes a pool: IncreaseSize, DeleteNodes and DecreaseTargetSize.

The calls run one at a time. Each reads the claims from the API server, and then creates or deletes claims. It returns
without waiting for machines to power on or off. See docs/design/provider.md.
"""

import threading
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, Reason
from homelab_autoscaler.claim.create import ClaimFactory, NewClaim, SlotUnavailableError
from homelab_autoscaler.claim.sources import AUTOSCALER, AUTOSCALER_NAME, MANUAL, SCALABLE, current_sources, source_of
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.state.view import is_node_ready_or_new
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import ApiError, NotFoundError
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.provider.state.pool import NodeRef, PoolState
    from homelab_autoscaler.provider.state.view import GroupView
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)
_ROLLBACK_TIMEOUT: Final = 5.0
"""Seconds allowed for rolling back one claim. This applies even after the call's own deadline."""


class Scaler:
    """Creates and deletes claims for Cluster Autoscaler.

    Args:
        client: Makes uncached reads and writes.
        pool: Answers queries. Every call updates its claims, so the next call sees the writes even if the cache lags.
        clock: Provides timestamps and deadlines.
        settings: Provides the default provisioning time.
    """

    def __init__(self, client: Client, pool: PoolState, clock: Clock, settings: Settings) -> None:
        self._client = client
        self._pool = pool
        self._clock = clock
        self._settings = settings
        self._factory = ClaimFactory(client, clock, settings, pool.cached_group)
        self._lock = threading.Lock()

    def increase(
        self, group_id: str, delta: int, *, is_active: Callable[[], bool] = lambda: True, timeout: float | None = None
    ) -> list[NodeClaim]:
        """Claim `delta` free slots, either all of them or none.

        Args:
            group_id: The group.
            delta: The number of additional machines.
            is_active: Returns whether Cluster Autoscaler still waits for the response. If it has given up, it will
                retry the call, so the claims are rolled back.
            timeout: Seconds after which no further claim is created and the new claims are rolled back.

        Returns:
            The new claims. Each is the only active claim of its slot.

        Raises:
            CallError: FAILED_PRECONDITION if the group cannot grow by `delta`. Nothing was changed.
        """
        if delta <= 0:
            raise CallError(ErrorCode.INVALID_ARGUMENT, f'group "{group_id}": delta {delta} must be positive')
        with self._lock:
            new_claims: list[NodeClaim] = []
            try:
                with time_limit(self._clock, timeout):
                    read_at = self._clock.monotonic()
                    view = self._read_group(group_id)
                    self._check_can_grow(view, delta)
                    self._claim_slots(view, delta, read_at, new_claims)
                _check_client_is_waiting(group_id, is_active)
            except BaseException as error:
                self._roll_back(group_id, new_claims)
                if isinstance(error, ApiError):
                    raise to_call_error(f'group "{group_id}": no machine was claimed', error) from error
                raise
            self._pool.remember_claims([*view.objects.claims, *new_claims], new_claims[-1].metadata.resource_version)
        log.info("claimed machines", group=group_id, delta=delta, slots=[claim.slot_name for claim in new_claims])
        return new_claims

    def delete(
        self, group_id: str, refs: Sequence[NodeRef], *, warn: Callable[[str], None] = lambda _: None
    ) -> list[NodeClaim]:
        """Delete the claims of these nodes, after validating all of them. The call is idempotent.

        Args:
            group_id: The group.
            refs: The machines to remove. Each names a Node, or an instance that has no Node.
            warn: Called with a message for each machine that is unexpectedly kept.

        Returns:
            The claims that were deleted, and the failed claims that were marked as acknowledged.

        Raises:
            CallError: INVALID_ARGUMENT or NOT_FOUND for a node outside the group, or FAILED_PRECONDITION below minSize
                or for a node that has another request; nothing was changed. ABORTED or UNAVAILABLE if an API request
                failed; a retry deletes the remaining claims.
        """
        with self._lock:
            view = self._read_group(group_id)
            claims_by_uid: dict[str, NodeClaim] = {}
            for ref in refs:
                target = self._pool.resolve_deletion(view, ref)
                if target.claim is None:
                    log.info("nothing to delete", group=view.id, node=str(ref), reason=target.reason)
                    if target.warning:
                        warn(target.warning)
                elif reason := _reason_to_keep(view, target.claim):
                    message = f"machine {target.claim.slot_name} is kept, because {reason}"
                    if not (ref.is_fake or target.claim.spec.unsupported_reason):
                        # Only after an error does the autoscaler remove its taint, so that pods can use the node.
                        raise CallError(ErrorCode.FAILED_PRECONDITION, f'group "{view.id}": {message}')
                    warn(message)
                else:
                    claims_by_uid[target.claim.uid] = target.claim
            claims = list(claims_by_uid.values())
            to_release = [claim for claim in claims if claim.wants_machine]
            self._check_can_shrink(view, to_release)
            failures: list[str] = []
            for claim in claims:
                try:
                    self._delete_or_acknowledge(claim, Reason.NODE_DELETED)
                except ApiError as error:
                    failures.append(f"claim {claim.name}: {error}")
            self._reread_claims()
            if failures:
                raise CallError(
                    ErrorCode.ABORTED, f'group "{view.id}": failed to delete claims, try again: {"; ".join(failures)}'
                )
        if claims:
            log.info("released machines", group=view.id, slots=[claim.slot_name for claim in claims])
        return claims

    def decrease(self, group_id: str, delta: int) -> list[NodeClaim]:
        """Cancel up to `-delta` claims that have no node yet, newest first.

        Pending claims are cancelled first, with a delete that fails if the startup begins in the meantime. Booting
        claims whose node has not registered come next. A claim with a registered node or with another request is never
        cancelled.

        Raises:
            CallError: FAILED_PRECONDITION if no claim can be cancelled. Nothing was changed.
        """
        if delta >= 0:
            raise CallError(ErrorCode.INVALID_ARGUMENT, f'group "{group_id}": delta {delta} must be negative')
        with self._lock:
            view = self._read_group(group_id)
            requested = [instance.claim for instance in view.instances if instance.claim.wants_machine]
            unregistered = [claim for claim in requested if not view.has_registered_node(claim)]
            unregistered = [claim for claim in unregistered if _reason_to_keep(view, claim) is None]
            try:
                released = self._cancel_claims(view, unregistered, -delta)
            except ApiError as error:
                raise to_call_error(f'group "{view.id}": cannot decrease the target size', error) from error
            finally:
                self._reread_claims()
            if not released:
                raise CallError(
                    ErrorCode.FAILED_PRECONDITION,
                    f'group "{view.id}": cannot decrease the target size ({view.target}) because every claim already '
                    "has a node or is ready, or must be kept. Delete nodes instead",
                )
        log.info("cancelled claims", group=view.id, delta=delta, slots=[claim.slot_name for claim in released])
        return released

    def _check_can_grow(self, view: GroupView, delta: int) -> None:
        limit = view.group.spec.max_size
        prefix = f'group "{view.id}": cannot scale up by {delta}'
        if view.group.deleting:
            raise CallError(ErrorCode.FAILED_PRECONDITION, f"{prefix}: the Group is being deleted")
        if limit is not None and view.target + delta > limit:
            raise CallError(
                ErrorCode.FAILED_PRECONDITION, f"{prefix}: the target size is {view.target} and spec.maxSize is {limit}"
            )
        if delta > len(view.free):
            raise _not_enough_slots_error(view, delta, len(view.free), rejections=[])

    def _claim_slots(self, view: GroupView, delta: int, read_at: float, new_claims: list[NodeClaim]) -> None:
        """Claim `delta` free slots. If a slot is rejected, for example because it was just claimed, try another.

        Args:
            view: The group.
            delta: The number of slots to claim.
            read_at: The monotonic time at which `view` was read. If that is too long ago, each slot is read again.
            new_claims: Receives the claims. If this method raises, the caller must roll them back.
        """
        request = NewClaim(AUTOSCALER, self._provision_time(view.group), AUTOSCALER_NAME, delta=delta)
        candidates = list(view.free)
        rejections: list[str] = []
        while len(new_claims) < delta:
            needed = delta - len(new_claims)
            batch, candidates = candidates[:needed], candidates[needed:]
            if len(batch) < needed:
                raise _not_enough_slots_error(view, delta, len(new_claims) + len(batch), rejections)
            created: list[NodeClaim] = []
            for slot in batch:
                slot_claims = view.objects.claims_of(slot.name, slot.namespace)
                if live := next((claim for claim in slot_claims if claim.wants_machine), None):
                    new_claims.append(self._share(live, "true"))
                    continue
                replacing = replace(request, replaces=TakeBack(slot, slot_claims).released_uid)
                claim = self._try_create_claim(slot, replacing, read_at, rejections)
                if claim is not None:
                    created.append(claim)
                    new_claims.append(claim)
            # `verify` releases the claims that lost their slot to another claim, so they need no rollback.
            errors_by_uid = self._factory.verify(created)
            rejections.extend(str(error) for error in errors_by_uid.values())
            new_claims[:] = [claim for claim in new_claims if claim.uid not in errors_by_uid]

    def _share(self, claim: NodeClaim, value: str | None) -> NodeClaim:
        """Add the autoscaler's request to the claim of a rollout or a maintenance wake. None removes it."""
        return patch_metadata(self._client, claim, {"annotations": {names.ANNOTATION_AUTOSCALER_REQUEST: value}})

    def _try_create_claim(
        self, slot: Node, request: NewClaim, read_at: float, rejections: list[str]
    ) -> NodeClaim | None:
        """Create a claim. If the slot is unavailable or the request is denied, add to `rejections` and return None."""
        try:
            return self._factory.create_unverified(slot, request, read_at=read_at)
        except SlotUnavailableError as error:
            rejections.append(str(error))
        except ApiError as error:
            if not error.refused:
                raise
            rejections.append(f"{slot.name}: {error.message}")
        return None

    def _roll_back(self, group_id: str, new_claims: Sequence[NodeClaim]) -> None:
        """Delete the claims of a failed increase. A claim that cannot be deleted stays counted in the target size."""
        for claim in new_claims:
            try:
                with time_limit(self._clock, _ROLLBACK_TIMEOUT):
                    if source_of(claim) is AUTOSCALER:
                        self._factory.release(claim, Reason.CANCELLED_BY_DECREASE)
                    else:
                        self._share(self._client.get(NodeClaim, claim.name, claim.namespace), None)
            except ApiError as error:
                log.exception(
                    "failed to roll back a claim after a failed scale-up",
                    claim=claim.name,
                    group=group_id,
                    error=str(error),
                )
        if new_claims:
            with time_limit(self._clock, _ROLLBACK_TIMEOUT):
                self._reread_claims()

    def _provision_time(self, group: Group) -> timedelta:
        configured = group.spec.max_node_provision_time
        if configured is not None:
            return configured
        return timedelta(seconds=self._settings.autoscaler_max_node_provision_time)

    def _check_can_shrink(self, view: GroupView, to_release: Sequence[NodeClaim]) -> None:
        """Reject a deletion that would go below minSize. Claims without a node can always be deleted.

        Also reject the deletion during a freeze, because the machine would stay on. After the error, the autoscaler
        removes its taint from the node, so pods can use the node again.
        """
        registered = [claim for claim in to_release if view.has_registered_node(claim)]
        if registered and view.freeze is not None:
            kept = ", ".join(claim.slot_name for claim in registered)
            raise CallError(
                ErrorCode.FAILED_PRECONDITION, f'group "{view.id}": cannot remove {kept}: {view.freeze.message}'
            )
        min_size = view.group.spec.min_size
        if registered and view.target - len(to_release) < min_size:
            raise CallError(
                ErrorCode.FAILED_PRECONDITION,
                f'group "{view.id}": cannot remove {", ".join(claim.slot_name for claim in registered)}: the '
                f"target size would be {view.target - len(to_release)} and spec.minSize is {min_size}",
            )

    def _delete_or_acknowledge(self, claim: NodeClaim, reason: Reason) -> None:
        """Delete an active claim. Annotate a failed one, so that it is no longer reported as a failed instance."""
        if claim.active:
            self._factory.release(claim, reason)
        elif names.ANNOTATION_FAILURE_ACKNOWLEDGED_AT not in claim.metadata.annotations:
            body = {
                "metadata": {"annotations": {names.ANNOTATION_FAILURE_ACKNOWLEDGED_AT: format_time(self._clock.now())}}
            }
            with suppress(NotFoundError):
                self._client.patch(NodeClaim, claim.name, claim.namespace, MergePatch(body))

    def _cancel_claims(self, view: GroupView, claims: Sequence[NodeClaim], count: int) -> list[NodeClaim]:
        """Delete up to `count` claims, first those whose power-on has not begun. Return the deleted claims."""
        newest_first = sorted(claims, key=_creation_order, reverse=True)
        pending = [claim for claim in newest_first if claim.phase is ClaimPhase.PENDING and not claim.committed]
        maybe_booting = [claim for claim in newest_first if claim.phase is not ClaimPhase.PENDING or claim.committed]
        released: list[NodeClaim] = []
        for claim in pending:
            if len(released) == count:
                return released
            if self._factory.release(claim, Reason.CANCELLED_BY_DECREASE, only_pending=True):
                released.append(claim)
            else:
                maybe_booting.append(claim)  # Its startup began in the meantime.
        for claim in maybe_booting:
            if len(released) == count:
                break
            if self._is_still_unregistered(view, claim):
                self._factory.release(claim, Reason.CANCELLED_BY_DECREASE)
                released.append(claim)
        return released

    def _is_still_unregistered(self, view: GroupView, claim: NodeClaim) -> bool:
        """Check with an uncached read that the claim still has no node. It may have registered a moment ago."""
        node = get_or_none(self._client, CoreNode, view.objects.node_name_of_claim(claim))
        return not is_node_ready_or_new(claim, node)

    def _read_group(self, group_id: str) -> GroupView:
        """Return the group's view after reading its claims and reclaims from the API server."""
        try:
            return self._pool.uncached_view(group_id)
        except ApiError as error:
            raise to_call_error(f'group "{group_id}": cannot list claims', error) from error

    def _reread_claims(self) -> None:
        """Make deletions visible to the next call. If that fails, the target size is too high until the watch event.

        An error would be worse, because the autoscaler would then remove its taint from a node that is shutting down.
        """
        with suppress(ApiError):
            self._pool.list_claims()


def _not_enough_slots_error(view: GroupView, delta: int, free: int, rejections: Sequence[str]) -> CallError:
    reasons = list(rejections)
    if view.unavailable:
        reasons.append(view.describe_unavailable())
    message = f'group "{view.id}": cannot scale up by {delta}: {free} of {len(view.slots)} slots are free'
    if reasons:
        message += f" ({'; '.join(reasons)})"
    return CallError(ErrorCode.FAILED_PRECONDITION, message)


def _reason_to_keep(view: GroupView, claim: NodeClaim) -> str | None:
    """Return why Cluster Autoscaler must not release the claim, or None if it may."""
    if claim.wants_machine and claim.spec.unsupported_reason:
        return f"its claim {claim.name} cannot be read ({claim.spec.unsupported_reason})"
    record = StoredRequests.read(view.objects.slots.get(claim.slot_name, claim.namespace)).without_ended(view.now)
    # The claim's status may not show a user's latest request yet.
    others = current_sources(claim) - SCALABLE or ({MANUAL} if record.is_requested_by_user else set())
    return f"it is requested by {min(s.description for s in others)}" if claim.wants_machine and others else None


def _creation_order(claim: NodeClaim) -> tuple[str, str]:
    created = claim.metadata.creation_timestamp
    return (format_time(created) if created else "", claim.name)


def _check_client_is_waiting(group_id: str, is_active: Callable[[], bool]) -> None:
    if not is_active():
        raise CallError(ErrorCode.DEADLINE_EXCEEDED, f'group "{group_id}": the client cancelled the call or timed out')


def to_call_error(text: str, error: ApiError) -> CallError:
    """Convert a failed API request to the error that the client receives."""
    got_no_response = error.status == 0
    is_temporary = got_no_response or error.status >= 500 or error.status == HTTPStatus.TOO_MANY_REQUESTS
    code = ErrorCode.UNAVAILABLE if is_temporary else ErrorCode.INTERNAL
    return CallError(code, f"{text}: {error}")
