"""Create and release claims so that a slot never gets two active claims.

The provider and several controllers create claims, possibly from different processes. They coordinate only through
the API server:

1. A claim's name is derived from the slot and its `status.lastClaim`, the summary of its last finished claim. If two
   creators read the same slot, they choose the same name and one of them gets AlreadyExists.
2. A creator reads the slot again if its copy is old, or if the name is taken by a finished claim that is not in
   `status.lastClaim` yet.
3. After creating a claim, the creator lists the slot's claims. If two are active, the newer one is deleted.

Only a claim that takes a shutdown back may be created next to an active claim. It is named from the UID of that
released claim, so competing creators also collide.

When `ClaimFactory.create` returns, the claim is stored and had no active competitor in that list. Claims applied
directly by a user bypass this protocol. The validating webhook rejects duplicates among those, and the claim controller
fails any duplicate that gets through. See docs/design/claims.md.
"""

import secrets
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import ObjectMeta, format_duration
from homelab_api.v2alpha1 import (
    MAX_DRAIN_TIMEOUT,
    ClaimPhase,
    ClaimSlotRef,
    Group,
    Node,
    NodeClaim,
    NodeClaimRequest,
    NodeClaimSpec,
    Reason,
)
from homelab_autoscaler.claim.duplicates import is_replaced_by, which_is_newer
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.names import claim_labels, claim_name, next_claim_name
from homelab_autoscaler.claim.sources import MANUAL_POWER_ON
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    InternalServerError,
    NotFoundError,
    ServerTimeoutError,
    TransportError,
)
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.requests import why_kept_off

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.claim.sources import Source
    from homelab_autoscaler.claim.store import ClaimStore
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.settings import Settings


_LAST_CLAIM_POLL_INTERVAL: Final = 0.05
"""Seconds between reads of a slot while waiting for its `status.lastClaim` to be updated."""
_MAX_TRIES: Final = 3
"""Maximum tries for a conditional delete that conflicts, or a create whose response is lost."""


class SlotUnavailableError(Exception):
    """The slot cannot be claimed now, and no claim was left behind. The message is meant for users."""


class SlotTakenError(SlotUnavailableError):
    """Another claim already has the slot.

    Attributes:
        claim: The other claim, as last read.
    """

    def __init__(self, slot_name: str, claim: NodeClaim, detail: str) -> None:
        super().__init__(f'slot "{slot_name}" {detail}')
        self.claim = claim


class SlotGoneError(SlotUnavailableError):
    """The slot is deleted, is being deleted, or was replaced by another slot with the same name."""


@dataclass(frozen=True, slots=True)
class NewClaim:
    """The parameters of a new claim.

    Attributes:
        source: The source of its first request.
        max_node_provision_time: How long Cluster Autoscaler waits for a node. The claim gets at least this long to
            become ready. None uses `Settings.boot_budget`.
        requested_by: The user, pod or machine that made the request.
        annotations: Additional annotations for the claim.
        replaces: See `TakeBack.released_uid`.
        delta: How many machines Cluster Autoscaler requests in the same call.
    """

    source: Source
    max_node_provision_time: timedelta | None = None
    requested_by: str = ""
    annotations: Mapping[str, str] | None = None
    replaces: str = ""
    delta: int | None = None


class ClaimFactory:
    """Builds, creates and releases claims. It is stateless and thread-safe.

    `get_group` returns a cached Group by name and namespace. Without it, Groups are read from the store.
    """

    def __init__(
        self,
        store: ClaimStore,
        clock: Clock,
        settings: Settings,
        get_group: Callable[[str, str], Group | None] | None = None,
    ) -> None:
        self._get_group = get_group or partial(get_or_none, store, Group)
        self._store = store
        self._clock = clock
        self._settings = settings

    def build(self, slot: Node, request: NewClaim) -> NodeClaim:
        """Return the claim that would be created for the slot now.

        The attempt number is left unset. The claim controller assigns it. A random ID in the annotations lets
        the creator recognize its own claim if the response to the create request is lost.
        """
        now = self._clock.now()
        boot_window = self._settings.boot_window(request.max_node_provision_time, slot.spec.startup_timeout)
        spec = NodeClaimSpec(
            slot_ref=ClaimSlotRef(name=slot.name),
            request=NodeClaimRequest(call=request.source.call, group=slot.group, delta=request.delta),
            requested_by=request.requested_by or None,
            requested_at=now,
            deadline_at=now + timedelta(seconds=boot_window),
            max_node_provision_time=request.max_node_provision_time,
        )
        annotations = {**(request.annotations or {}), names.ANNOTATION_CREATE_ID: secrets.token_hex(8)}
        if request.replaces:
            annotations[names.ANNOTATION_REPLACES] = request.replaces
        return NodeClaim(
            metadata=ObjectMeta(
                name=_name_for(slot, request),
                namespace=slot.namespace,
                labels=claim_labels(slot),
                annotations=annotations,
                owner_references=[slot.owner_reference()],
            ),
            spec=spec,
        )

    def create(self, slot: Node, request: NewClaim, *, read_at: float | None) -> NodeClaim:
        """Create a claim for the slot and verify that it is the only active one.

        Args:
            slot: The slot as read.
            request: The parameters of the claim.
            read_at: `clock.monotonic()` from just before the slot was read. The slot is read again if this is older
                than the `slot_refresh_age` setting. Pass None if the time is unknown, to always read the slot again.

        Raises:
            SlotTakenError: The slot has an active claim, or a finished claim still has the name.
            SlotGoneError: The slot no longer exists or is being deleted.
            SlotUnavailableError: The machine is kept off, or its pool is shed because of a power cut.
            ApiError: A request failed, and reading the claim back did not resolve it.
        """
        claim = self.create_unverified(slot, request, read_at=read_at)
        if rejection := self.verify([claim]).get(claim.uid):
            raise rejection
        return claim

    def create_unverified(self, slot: Node, request: NewClaim, *, read_at: float | None) -> NodeClaim:
        """Store a claim without checking for duplicates. The caller must `verify` or `release` it.

        This first half of `create` is separate so that many new claims can be verified with one list request.
        """
        if read_at is None or self._clock.monotonic() - read_at > self._settings.slot_refresh_age:
            slot = self._refresh_slot(slot)
        if slot.deleting:
            raise SlotGoneError(f'slot "{slot.name}" is being deleted')
        if request.source is not MANUAL_POWER_ON and (rejection := why_kept_off(slot, self._clock.now())):
            raise SlotUnavailableError(rejection)
        if slot.group and (rejection := why_claim_rejected(slot, self._get_group(slot.group, slot.namespace))):
            raise SlotUnavailableError(rejection)
        try:
            return self._create_with_retry(slot, request)
        except AlreadyExistsError:
            if not request.replaces:  # Otherwise the name does not depend on the slot's status.
                slot = self._wait_for_free_name(slot)
        try:
            return self._create_with_retry(slot, request)
        except AlreadyExistsError:
            holder = get_or_none(self._store, NodeClaim, _name_for(slot, request), slot.namespace)
            busy = SlotUnavailableError(f'another client is changing the claims of slot "{slot.name}". Try again')
            raise (_slot_taken_error(slot.name, holder) if holder else busy) from None

    def verify(self, new_claims: Sequence[NodeClaim]) -> dict[str, SlotTakenError]:
        """Check new claims for other active claims on the same slots, and delete the newer of each pair.

        If the other claim is newer but changes before it can be deleted, the caller's claim is released instead.

        Args:
            new_claims: Claims from `create_unverified`, all in one namespace and each for a different slot.

        Returns:
            An error for each of `new_claims` that was released, keyed by UID. The others are verified.

        Raises:
            ApiError: The list or a delete failed. An attempt was made to release every unverified claim.
        """
        if not new_claims:
            return {}
        reason = Reason.CANCELLED_BY_DECREASE  # There is no end reason for duplicates. This is the closest one.
        try:
            rejections = self._resolve_duplicates(new_claims)
        except ApiError:
            # Without the list, duplicates cannot be ruled out, so none of the claims may stay.
            self.release_all(new_claims, reason)
            raise
        self.release_all([claim for claim in new_claims if claim.uid in rejections], reason)
        return rejections

    def _resolve_duplicates(self, new_claims: Sequence[NodeClaim]) -> dict[str, SlotTakenError]:
        """Delete newer competitors. Return an error, keyed by UID, for each new claim whose competitor remains."""
        claims = list_claims_for_slots(self._store, new_claims[0].namespace, {ours.slot_name for ours in new_claims})
        rejections: dict[str, SlotTakenError] = {}
        for ours in new_claims:
            active = [claim for claim in claims if claim.active and claim.slot_name == ours.slot_name]
            # The claim controller may have superseded ours already. Deleting the other would then leave no claim.
            is_ours_active = any(claim.uid == ours.uid for claim in active)
            for other in active:
                if other.uid == ours.uid or is_replaced_by(other, ours):
                    continue
                if not (is_ours_active and which_is_newer(ours, other) == "other" and self._delete_if_unchanged(other)):
                    rejections[ours.uid] = _slot_taken_error(ours.slot_name, other)
                    break
        return rejections

    def release_all(self, claims: Iterable[NodeClaim], reason: Reason) -> None:
        """Release all the claims, continuing after a failure.

        Raises:
            ApiError: The first failure.
        """
        failure: ApiError | None = None
        for claim in claims:
            try:
                self.release(claim, reason)
            except ApiError as error:
                failure = failure or error
        if failure is not None:
            raise failure

    def release(  # noqa: PLR0911 - one return for each case
        self, claim: NodeClaim, reason: Reason, *, only_pending: bool = False, drain_timeout: timedelta | None = None
    ) -> bool:
        """Delete an active claim and record the reason it will complete with. This is idempotent.

        The reason is written first, and the delete requires the resulting resourceVersion. If the process crashes
        between the two writes, the claim stays active, and a later delete by another client ends it with this reason.

        A claim that is already being deleted or has finished keeps its reason. If its machine may still be on, this
        call can shorten its drain timeout but never extends it.

        Args:
            claim: The claim as last read. It is read again after a conflict.
            reason: One of `RELEASE_REASONS`. It is stored in the `end-reason` annotation and later in `status.reason`.
            only_pending: Keep the claim if its startup has begun.
            drain_timeout: When the drain times out, capped at 24 hours. None uses the timeout of the claim or its pool.

        Returns:
            True if the claim is now gone, being deleted or finished. False if `only_pending` kept it, or if it was
            released as expired and a user has changed its expiry since it was read.

        Raises:
            ApiError: A request failed, or every try hit a conflict.
        """
        failure: ApiError | None = None
        current: NodeClaim | None = claim
        for _ in range(_MAX_TRIES):
            if current is None or current.uid != claim.uid or _is_release_done(current, drain_timeout):
                return True
            already_ending = not current.wants_machine
            startup_begun = current.committed or current.phase is not ClaimPhase.PENDING
            if only_pending and startup_begun and not already_ending:
                return False
            if reason is Reason.EXPIRED and current.spec.expires_at != claim.spec.expires_at and not already_ending:
                # With the reason left in place, a user's later deletion would not end the stored requests.
                undo = MergePatch({"metadata": {"annotations": {names.ANNOTATION_END_REASON: None}}})
                self._store.patch(NodeClaim, current.name, current.namespace, undo)
                return False
            try:
                current = self._record_release(current, reason, drain_timeout)
                if already_ending:
                    return True
                self._store.delete(
                    NodeClaim,
                    current.name,
                    current.namespace,
                    uid=current.uid,
                    resource_version=current.metadata.resource_version,
                )
            except NotFoundError:
                return True
            except (ConflictError, InternalServerError, ServerTimeoutError, TransportError) as error:
                failure = error
            else:
                return True
            current = get_or_none(self._store, NodeClaim, claim.name, claim.namespace)
        # The last try may have taken effect although it returned an error.
        if current is None or current.uid != claim.uid or _is_release_done(current, drain_timeout):
            return True
        assert failure is not None
        raise failure

    def _record_release(self, claim: NodeClaim, reason: Reason, drain_timeout: timedelta | None) -> NodeClaim:
        """Write the end reason and the drain timeout in one patch. A claim that is already ending keeps its reason."""
        body: JsonObject = {}
        if claim.wants_machine and claim.metadata.annotations.get(names.ANNOTATION_END_REASON) != reason:
            body["metadata"] = {"annotations": {names.ANNOTATION_END_REASON: str(reason)}}
        new_timeout = _shortened_drain_timeout(claim, drain_timeout)
        if new_timeout is not None:
            body["spec"] = {"drainTimeout": format_duration(new_timeout)}
        if not body:
            return claim
        metadata = {**body.get("metadata", {}), "resourceVersion": claim.metadata.resource_version}
        return self._store.patch(NodeClaim, claim.name, claim.namespace, MergePatch({**body, "metadata": metadata}))

    def _refresh_slot(self, slot: Node) -> Node:
        fresh = get_or_none(self._store, Node, slot.name, slot.namespace)
        if fresh is None:
            raise SlotGoneError(f'slot "{slot.name}" was deleted')
        if fresh.uid != slot.uid:
            raise SlotGoneError(f'slot "{slot.name}" was deleted and created again')
        return fresh

    def _create_with_retry(self, slot: Node, request: NewClaim) -> NodeClaim:
        """Create the claim. If the response is lost, read the claim back and compare its ID."""
        claim = self.build(slot, request)
        failure: ApiError | None = None
        for _ in range(_MAX_TRIES):
            try:
                return self._store.create(claim)
            except (InternalServerError, ServerTimeoutError, TransportError) as error:
                failure = error
                existing = get_or_none(self._store, NodeClaim, claim.name, claim.namespace)
            except AlreadyExistsError:
                if failure is None:  # This is the first try, so the existing claim is not ours.
                    raise
                # An earlier try may be stored late.
                existing = get_or_none(self._store, NodeClaim, claim.name, claim.namespace)
                if existing is None or not _has_same_create_id(existing, claim):
                    raise
            if existing is not None:
                if _has_same_create_id(existing, claim):
                    return existing
                raise AlreadyExistsError(f'claim "{claim.name}" already exists', status=409) from failure
        assert failure is not None
        raise failure

    def _wait_for_free_name(self, slot: Node) -> Node:
        """Wait until the slot's next claim name is free, and return the refreshed slot.

        A finished claim blocks the name until it is summarized in the slot's `status.lastClaim`. The slot's next
        claim then gets a different name.

        Raises:
            SlotTakenError: The claim with that name is active, or was not summarized within `claim_record_wait`.
        """
        name = next_claim_name(slot)
        deadline = self._clock.monotonic() + self._settings.claim_record_wait
        while True:
            slot = self._refresh_slot(slot)
            holder = (
                get_or_none(self._store, NodeClaim, name, slot.namespace) if next_claim_name(slot) == name else None
            )
            if holder is None:
                return slot
            if holder.active or self._clock.monotonic() >= deadline:
                raise _slot_taken_error(slot.name, holder)
            self._clock.sleep(min(_LAST_CLAIM_POLL_INTERVAL, self._settings.claim_record_wait))

    def _delete_if_unchanged(self, other: NodeClaim) -> bool:
        """Delete another creator's claim. Return False if it has changed since it was read."""
        try:
            self._store.delete(
                NodeClaim,
                other.name,
                other.namespace,
                uid=other.uid,
                resource_version=other.metadata.resource_version,
            )
        except NotFoundError:
            return True
        except ConflictError:
            return False
        return True


def _name_for(slot: Node, request: NewClaim) -> str:
    return claim_name(slot.name, slot.uid, request.replaces) if request.replaces else next_claim_name(slot)


def _shortened_drain_timeout(claim: NodeClaim, requested: timedelta | None) -> timedelta | None:
    """Return the requested drain timeout if the claim has none or a longer one, otherwise None."""
    if requested is None:
        return None
    capped = min(requested, MAX_DRAIN_TIMEOUT)
    current = claim.spec.drain_timeout
    return capped if current is None or capped < current else None


def _is_release_done(claim: NodeClaim, drain_timeout: timedelta | None) -> bool:
    """Return whether the claim no longer wants its machine and needs no shorter drain timeout."""
    if claim.wants_machine:
        return False
    # Only a committed claim can have a machine to drain.
    return not claim.committed or _shortened_drain_timeout(claim, drain_timeout) is None


def _slot_taken_error(slot_name: str, holder: NodeClaim) -> SlotTakenError:
    if holder.active and holder.deleting:
        detail = f'is shutting down, because its claim "{holder.name}" was released. Try again when the machine is off'
    elif holder.active:
        detail = f'already has the active claim "{holder.name}" in phase "{holder.phase}"'
    else:
        detail = f'is still recording the result of its finished claim "{holder.name}". Try again in a few seconds'
    return SlotTakenError(slot_name, holder, detail)


def _has_same_create_id(existing: NodeClaim, claim: NodeClaim) -> bool:
    """Return whether the stored claim came from this create call and does not just share its name."""
    key = names.ANNOTATION_CREATE_ID
    return existing.metadata.annotations.get(key) == claim.metadata.annotations[key]
