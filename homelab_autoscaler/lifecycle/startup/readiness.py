"""The readiness gate, which is the only way for a claim to become `ready`.

The gate runs after the startup Job, or for a machine that was already on. It waits for the Node to register, labels it,
and then waits until it can accept pods. Timeouts count from timestamps on API objects, so they survive a restart.

If the pool's `maxNodeProvisionTime` exceeds the boot budget, both waits are extended by the difference. Otherwise a
slow machine would be powered off repeatedly, long before its claim's deadline.

See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.core import CoreNode
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import Call, ClaimPhase, NodeClaim, Reason
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.fsm import LifecycleEvent, NodeFSM
from homelab_autoscaler.lifecycle.lock import LockKind
from homelab_autoscaler.lifecycle.node.identity import identity_annotations
from homelab_autoscaler.lifecycle.node.patches import foreign_namespace, identity_patch, ready_patch, undrain_patch
from homelab_autoscaler.phase import MachineState, unusable_reason
from homelab_autoscaler.runtime import NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.claim.status import ClaimStatusWriter
    from homelab_autoscaler.lifecycle.lock import SlotLocks
    from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
    from homelab_autoscaler.lifecycle.node.identity import MachineIdentifier
    from homelab_autoscaler.lifecycle.node.patches import NodeWriter
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.status import SlotStatusWriter
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_UNKNOWN_AFTER_FACTOR: Final = 1.5
"""Multiple of `lease_silence` after which the node lifecycle controller has marked a dead Node Unknown (40 to 55 s).

The gate also waits this long if the machine has the identity of another slot whose Node is still Ready. That is either
a kubelet restarted under this slot's name or a clone that runs next to its original for the first time.
"""


@dataclass(frozen=True, slots=True)
class GateStart:
    """The times from which the gate's timeouts count.

    Attributes:
        at: When the startup Job ended, or when the claim was committed if there is no Job.
        power_requested_at: When the startup Job started. None if the Job is missing or the machine was already on.
            There is then no registration timeout, and only the claim's deadline applies.
        driver_message: Returns the power driver's termination message, or "" for a script. Called only if the Node does
            not register.
    """

    at: datetime
    power_requested_at: datetime | None = None
    driver_message: Callable[[], str] = str


def _never_scheduled(_slot: Node) -> bool:
    return False


class ReadinessGate:
    """Moves the claim of a booted machine to `ready`, or fails it on a timeout.

    Args:
        is_scheduled: Returns whether a schedule currently wants the slot's machine on, regardless of who created the
            claim. Defaults to False for every slot.
    """

    def __init__(
        self,
        *,
        client: Client,
        claims: ClaimStatusWriter,
        locks: SlotLocks,
        nodes: NodeWriter,
        identifier: MachineIdentifier,
        heartbeats: HeartbeatTracker,
        status_writer: SlotStatusWriter,
        recorder: EventRecorder,
        settings: Settings,
        is_scheduled: Callable[[Node], bool] = _never_scheduled,
    ) -> None:
        self._client = client
        self._claims = claims
        self._locks = locks
        self._nodes = nodes
        self._identifier = identifier
        self._heartbeats = heartbeats
        self._status_writer = status_writer
        self._recorder = recorder
        self._settings = settings
        self._is_scheduled = is_scheduled

    def step(self, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, start: GateStart) -> datetime | None:
        """Check the Node once, and complete or fail the claim if the outcome is known.

        Returns:
            The latest time to requeue, or None if the claim is now ready or failed.

        Raises:
            ConflictError: The Node or the claim changed since it was read. The next step decides again.
        """
        self._locks.renew(snapshot.slot, LockKind.SCALE_UP)
        start = _exclude_freeze(snapshot, start)
        node = snapshot.node
        extra_seconds = self._settings.extra_provision_time(group.spec.max_node_provision_time)
        if node is None:
            return self._wait_for_registration(snapshot, claim, start, extra_seconds)
        registered_at = max(start.at, node.metadata.creation_timestamp or start.at)
        timeout = timedelta(seconds=self._settings.gate_timeout + extra_seconds)
        deadline = registered_at + timeout
        patch_error = ""
        identity_problem = snapshot.namespace_conflict or snapshot.identity.wrong_machine
        if not node.deleting and not identity_problem:
            patch = identity_patch(node, snapshot.slot, group, claim_provider_id(claim))
            _, patch_error = self._patch_node(node, patch, can_retry=snapshot.now < deadline)
        taints_to_remove = snapshot.slot.spec.taints_to_remove
        taints = group.spec.node_readiness_taints
        problem = (
            patch_error
            or identity_problem
            or unusable_reason(node, taints, ignore_own_cordon=True, ignored_taints=taints_to_remove)
        )
        identity_known_at = registered_at + timedelta(seconds=self._settings.lease_silence * _UNKNOWN_AFTER_FACTOR)
        if not problem and snapshot.identity.unconfirmed and snapshot.now < identity_known_at:
            return identity_known_at
        requeue_at: datetime | None = deadline
        if not problem:
            requeue_at, problem = self._try_mark_ready(snapshot, claim, group, can_retry=snapshot.now < deadline)
        if not problem:
            return requeue_at
        if snapshot.now < deadline:
            return (
                min(deadline, snapshot.now + timedelta(seconds=self._settings.finalizer_poll))
                if patch_error
                else requeue_at
            )
        self._fail_on_timeout(snapshot, claim, f"{problem}, {format_duration(timeout)} after it registered")
        return None

    def _patch_node(self, node: CoreNode, patch: JsonObject, *, can_retry: bool) -> tuple[CoreNode, str]:
        """Patch the Node. Return the Node and an error message, which is "" on success.

        While `can_retry` is set, a transient error is raised so that the next step retries. After the timeout it is
        returned like a denial, so that server errors cannot keep the gate from failing the claim.
        """
        patched, error = self._nodes.try_apply(node, patch)
        if error is None:
            return patched, ""
        if can_retry and not error.refused:
            raise error
        return patched, f"node {node.name} could not be marked as this machine's: {error.message}"

    def _wait_for_registration(
        self, snapshot: SlotSnapshot, claim: NodeClaim, start: GateStart, extra_seconds: float
    ) -> datetime | None:
        """Wait for the Node to register, and fail the claim if it does not do so in time.

        The timeout counts from the power request and includes the whole Job timeout, even if the Job ended early. A
        script that only sends a packet then gives the machine as much time as one that waits for the boot.
        """
        if start.power_requested_at is None:
            return snapshot.now + timedelta(seconds=self._settings.monitor_poll)
        job_timeout = self._settings.effective_job_timeout(snapshot.slot.spec.startup_timeout)
        timeout = timedelta(seconds=job_timeout + self._settings.registration_wait + extra_seconds)
        deadline = start.power_requested_at + timeout
        if snapshot.now < deadline:
            return deadline
        message = f"node {snapshot.node_name} did not register within {format_duration(timeout)}"
        self._fail_on_timeout(snapshot, claim, f"{message}{_registration_hints(snapshot.slot, start.driver_message())}")
        return None

    def _try_mark_ready(
        self, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, *, can_retry: bool
    ) -> tuple[datetime | None, str]:
        """Confirm with uncached reads that the Node is usable, prepare it for pods and mark the claim ready.

        Returns:
            When to requeue (None once the claim is ready), and the error of a failed Node patch or "".
        """
        retry_at = snapshot.now + timedelta(seconds=self._settings.uncordon_retry_max)
        try:
            node = self._client.get(CoreNode, snapshot.node_name)
            fresh_claim = self._client.get(NodeClaim, claim.name, claim.namespace)
        except NotFoundError:
            return self._cache_catch_up_at(snapshot), ""
        if fresh_claim.uid != claim.uid or not fresh_claim.in_boot_window:
            # The claim is already deleting, terminal or ready.
            return self._cache_catch_up_at(snapshot), ""
        taints, taints_to_remove = group.spec.node_readiness_taints, snapshot.slot.spec.taints_to_remove
        identity_problem = (
            foreign_namespace(node, snapshot.slot) or self._identifier.check(snapshot.slot, node).wrong_machine
        )
        if (
            identity_problem
            or unusable_reason(node, taints, ignore_own_cordon=True, ignored_taints=taints_to_remove) is not None
        ):
            return retry_at, ""
        if not self._is_ready_current(node, fresh_claim, snapshot.now):
            return retry_at, ""
        patch = ready_patch(node, snapshot.slot, group, fresh_claim, scheduled=self._is_scheduled(snapshot.slot))
        node, patch_error = self._patch_node(node, patch, can_retry=can_retry)
        if patch_error or unusable_reason(node, taints) is not None:
            return retry_at, patch_error
        ready_claim = fresh_claim

        def mark_ready() -> None:
            nonlocal ready_claim
            reason = Reason.MACHINE_READY if fresh_claim.status.job_name else Reason.MACHINE_ADOPTED
            ready_claim = self._claims.transition(fresh_claim, ClaimPhase.READY, reason, nodeName=node.name)

        NodeFSM(MachineState.STARTINGUP).trigger(LifecycleEvent.JOB_COMPLETED, mark_ready)
        log.info("machine ready", slot=snapshot.slot.name, claim=claim.name, node=node.name)
        slot = self._locks.release(snapshot.slot, _identity_changes(snapshot.slot, node))
        other_claims = tuple(entry for entry in snapshot.claims if entry.uid != ready_claim.uid)
        self._status_writer.write_uncached(replace(snapshot, slot=slot, node=node, claims=(*other_claims, ready_claim)))
        return None, ""

    def _cache_catch_up_at(self, snapshot: SlotSnapshot) -> datetime:
        """Return a fallback requeue time for a stale cache. The watch event normally comes first."""
        return snapshot.now + timedelta(seconds=self._settings.drain_pass)

    def _is_ready_current(self, node: CoreNode, claim: NodeClaim, now: datetime) -> bool:
        """Return whether Ready=True is current, and not left over from before a power-off or suspend.

        If the operator powered the machine on, the uncached check saw the Node not Ready, so the condition is newer. An
        adopted machine was never shut down by the operator. Any other machine that was already on must renew its Lease
        between two reads, or stay Ready for longer than a dead Node would.
        """
        if claim.status.power_requested_at is not None or claim.spec.call is Call.ADOPT:
            return True
        committed_at = claim.status.started_at or now
        unknown_by = committed_at + timedelta(seconds=_UNKNOWN_AFTER_FACTOR * self._settings.lease_silence)
        return self._heartbeats.renewed_recently(node) or now >= unknown_by

    def _fail_on_timeout(self, snapshot: SlotSnapshot, claim: NodeClaim, message: str) -> None:
        """Remove the operator's cordon, fail the claim and unlock. The decision table then triggers a shutdown."""
        if snapshot.node is not None and not snapshot.namespace_conflict:
            _, error = self._nodes.try_apply(snapshot.node, undrain_patch(snapshot.node))
            if error is not None:
                warning = f"node {snapshot.node.name} stays cordoned: {error.message}"
                self._recorder.event(snapshot.slot, "Warning", events.UNCORDON_REFUSED, warning)

        def fail_claim() -> None:
            self._claims.fail(claim, Reason.READINESS_GATE_TIMEOUT, message)

        NodeFSM(MachineState.STARTINGUP).trigger(LifecycleEvent.JOB_TIMEOUT, fail_claim)
        self._recorder.event(snapshot.slot, "Warning", events.READINESS_GATE_TIMEOUT, f"claim {claim.name}: {message}")
        self._locks.release(snapshot.slot)


def _exclude_freeze(snapshot: SlotSnapshot, start: GateStart) -> GateStart:
    """Move the gate's start times forward so that a freeze does not count towards its timeouts."""
    requested_at = snapshot.timeout_start(start.power_requested_at) if start.power_requested_at is not None else None
    return replace(start, at=snapshot.timeout_start(start.at), power_requested_at=requested_at)


def _registration_hints(slot: Node, driver_message: str) -> str:
    """Return hints on why the Node did not register, to append to the message. "" for a script."""
    hints = f"; its power driver said: {driver_message}" if driver_message else ""
    if "already" in driver_message:
        hints += ": it may hang"
    if slot.spec.power is not None and slot.spec.power.sleep is Sleep.RESTART:
        hints += "; it sleeps instead of going off: does it restart its kubelet when it wakes?"
    return hints


def _identity_changes(slot: Node, node: CoreNode) -> dict[str, str | None]:
    """Return the changed machine identity annotations, to write in the same patch as the unlock."""
    current = slot.metadata.annotations
    return {key: value for key, value in identity_annotations(slot, node).items() if value != current.get(key)}
