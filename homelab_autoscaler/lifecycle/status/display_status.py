"""Computes a slot's display status: one word for what is happening to its machine.

The phase follows the decision table, which treats different situations alike. For example, a cordoned node has the
phase `booting`. The display status tells these situations apart. Only the status writer and the views use this module.
No decision may depend on its result. See docs/concepts/machine-status.md.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import DisplayStatus, PowerState, SlotCondition
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.phase import (
    ClaimKind,
    Operation,
    has_foreign_cordon,
    is_being_scaled_down,
    matching_rule,
    next_event,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.phase import Input
    from homelab_autoscaler.settings import Settings

_BLOCKING_CONDITIONS: Final = frozenset(
    {SlotCondition.WAITING, SlotCondition.LOCKED, SlotCondition.PROTECTED, SlotCondition.REQUEST_DENIED}
)
"""The conditions that report guards which need more than the snapshot, such as the suspicion of a mass failure."""


def display_status(snapshot: SlotSnapshot, conditions: Iterable[Condition], settings: Settings) -> DisplayStatus:
    """Return the display status of a slot. The function is pure.

    Args:
        snapshot: The slot and its related objects.
        conditions: The slot's conditions as they are after the status write.
        settings: The operator's settings.
    """
    true_conditions = {entry.type for entry in conditions if entry.status == "True"}
    inputs = snapshot.decision_input()
    if inputs.reclaimed:
        return DisplayStatus.RECLAIMED
    # The API server may reject the condition of a slot that cannot be parsed.
    is_invalid = SlotCondition.INVALID_SLOT in true_conditions or snapshot.unsupported_spec
    if snapshot.group is None or is_invalid:
        return DisplayStatus.UNMANAGED
    if inputs.claim_kind is ClaimKind.READY:
        return _status_in_cluster(snapshot)
    if inputs.claim_kind in {ClaimKind.PENDING, ClaimKind.BOOTING}:
        return _status_starting(snapshot, inputs)
    if matching_rule(inputs).operation is Operation.SHUTDOWN_NODE:
        return _status_stopping(snapshot, inputs, true_conditions, settings)
    return DisplayStatus.UNKNOWN if SlotCondition.POWER_UNKNOWN in true_conditions else DisplayStatus.OFF


def _status_in_cluster(snapshot: SlotSnapshot) -> DisplayStatus:
    """Return the status of a machine whose claim is ready."""
    node = snapshot.node
    if node is not None and is_being_scaled_down(node):
        return DisplayStatus.SCALING_DOWN
    if node is not None and node.spec.unschedulable and snapshot.power is PowerState.ON:
        return DisplayStatus.CORDONED
    return DisplayStatus.READY if snapshot.unusable_reason is None else DisplayStatus.NOT_READY


def _status_starting(snapshot: SlotSnapshot, inputs: Input) -> DisplayStatus:
    """Return the status of a machine whose claim is not ready yet."""
    is_pending = inputs.claim_kind is ClaimKind.PENDING
    if is_pending and inputs.shutdown_in_flight:
        return DisplayStatus.POWERING_OFF  # The previous shutdown has to end first.
    node = snapshot.node
    if node is not None and snapshot.power is PowerState.ON:
        # The readiness gate is about to remove a cordon that the last shutdown left behind.
        if has_foreign_cordon(node):
            return DisplayStatus.CORDONED
        if snapshot.owning_claim is not None and not snapshot.owning_claim.status.job_name:
            return DisplayStatus.PENDING  # The machine was already on, so it does not boot.
    return DisplayStatus.PENDING if is_pending else DisplayStatus.BOOTING


def _status_stopping(
    snapshot: SlotSnapshot, inputs: Input, true_conditions: set[str], settings: Settings
) -> DisplayStatus:
    """Return the status of a machine that no claim requests and that is not confirmed off."""
    has_suspended_job = any(job.suspended for job in snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN))
    if inputs.shutdown_in_flight and not has_suspended_job:
        return DisplayStatus.POWERING_OFF
    if _is_shutdown_blocked(snapshot, inputs, true_conditions, settings):
        return DisplayStatus.KEPT_ON if snapshot.is_running else DisplayStatus.UNKNOWN
    is_draining = snapshot.needs_drain and snapshot.is_running and not has_suspended_job
    return DisplayStatus.DRAINING if is_draining else DisplayStatus.POWERING_OFF


def _is_shutdown_blocked(snapshot: SlotSnapshot, inputs: Input, true_conditions: set[str], settings: Settings) -> bool:
    if snapshot.freeze is not None:
        return True
    # A denied eviction sets RequestDenied too, but the drain goes on until its timeout.
    if true_conditions & _BLOCKING_CONDITIONS and SlotCondition.DRAIN_BLOCKED not in true_conditions:
        return True
    if next_event(inputs) is None:
        return False  # The shutdown follows as soon as the running Job ends.
    claim_uid = inputs.claim.uid if inputs.claim else ""
    return (
        first_blocker(GuardInput(Operation.SHUTDOWN_NODE, snapshot, settings, OperatorState(), claim_uid)) is not None
    )
