"""The steps of the slot controller that report a slot's state, and the status write that ends each reconcile."""

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import find_condition, new_condition, sanitize_message
from homelab_api.v2alpha1 import SlotCondition
from homelab_api.v2alpha1.request import MAX_REQUESTS, PowerOffDelay
from homelab_autoscaler.claim.status import cleared_wait_conditions, publish_condition_warnings
from homelab_autoscaler.controllers.slot import conditions
from homelab_autoscaler.controllers.slot.job_failure import lasting_job_failure
from homelab_autoscaler.controllers.slot.node_warnings import capacity_mismatch_condition, skipped_metadata_condition
from homelab_autoscaler.energy.accounting import power_unknown_since
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.lifecycle.node.features import missing_features_condition
from homelab_autoscaler.lifecycle.node.memory import dropped_keys_condition
from homelab_autoscaler.lifecycle.node.retention import node_kept_condition
from homelab_autoscaler.lifecycle.probes import power_mismatch_condition
from homelab_autoscaler.lifecycle.rules import silence
from homelab_autoscaler.lifecycle.rules.conditions import for_claim, last_job_failure
from homelab_autoscaler.lifecycle.rules.responder import wrong_host_key_condition
from homelab_autoscaler.lifecycle.status.invalid_annotations import invalid_annotation_condition
from homelab_autoscaler.lifecycle.status.obstacles import find_power_obstacles
from homelab_autoscaler.lifecycle.status.silence import describe_all_clear, silence_condition
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.maintenance.conditions import blocked_condition, boot_failed_condition
from homelab_autoscaler.phase import Operation, next_event, next_history_expiry
from homelab_autoscaler.runtime import DEDUPE_BY_REASON, ConflictError, NotFoundError, patch_metadata
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Collection

    from homelab_api.meta import Condition
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_MANAGED_CONDITIONS: Final = (
    SlotCondition.UNKNOWN_GROUP,
    SlotCondition.INVALID_SLOT,
    SlotCondition.EXHAUSTED,
    SlotCondition.POWER_FLAPPING,
    SlotCondition.POWERS_ON_BY_ITSELF,
    SlotCondition.NEEDS_HUMAN,
    SlotCondition.PROTECTED,
    SlotCondition.DRAIN_BLOCKED,
    SlotCondition.ANNOTATION_UNREADABLE,
    SlotCondition.LOCKED,
    SlotCondition.WAITING,
    SlotCondition.STARTUP_PAUSED,
    SlotCondition.POWER_UNKNOWN,
    SlotCondition.JOB_FAILED,
    SlotCondition.TOKEN_NOT_MOUNTED,
    SlotCondition.WRONG_MACHINE,
    SlotCondition.SHARED_MACHINE_ID,
    SlotCondition.SHARED_PROVIDER_ID,
    SlotCondition.NODE_METADATA_DROPPED,
    SlotCondition.NODE_METADATA_SKIPPED,
    SlotCondition.NODE_CAPACITY_MISMATCH,
    SlotCondition.NODE_FEATURES_MISSING,
    SlotCondition.POWER_MISMATCH,
    SlotCondition.MAINTENANCE_BOOT_FAILED,
    SlotCondition.MAINTENANCE_BLOCKED,
)
"""The conditions that this controller sets while they apply and removes afterwards."""


def report_leftover(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report an unfinished migration."""
    error = new_condition(SlotCondition.INVALID_SLOT, True, "NotMigrated", snapshot.leftover_message)
    publish_if_changed(deps, snapshot, error, reason=error.type)
    deps.slot_status.write_reconciled(snapshot, [error], ())
    return CONTINUE


def check_config(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report a misconfigured slot and skip the remaining steps, so that no operation runs for it."""
    error = conditions.find_config_error(deps.cached, deps.protection, deps.options.pod_policy, snapshot)
    if error is None and deps.options.namespace is None and not deps.jobs.is_permitted_in(snapshot.slot.namespace):
        error = conditions.namespace_not_prepared_condition(snapshot.slot)  # The denied request causes the retries.
    if error is None:
        return CONTINUE
    publish_if_changed(deps, snapshot, error, reason=error.type)
    return StepResult(conditions=(error,), stop=True)


def report_last_job_failure(_deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report why the slot's last Job failed."""
    return StepResult(conditions=tuple(last_job_failure(snapshot)))


def report_node_retention(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Store a sign of local storage before any drain, and report whether the node is kept while the machine is off."""
    if snapshot.slot.spec.probe:
        return CONTINUE
    finding, record = deps.node_deleter.retention.assess(snapshot), RememberedNode.read(snapshot.slot)
    result = StepResult(conditions=(node_kept_condition(snapshot, finding),))
    if record is None or record.local_storage == finding:
        return result
    updated = replace(record, local_storage=finding).bounded()
    patch_metadata(deps.client, snapshot.slot, {"annotations": updated.changes_to(snapshot.slot)})
    return result | stop_and_requeue(deps, snapshot)


def copy_waits_to_claim(deps: ControllerDependencies, snapshot: SlotSnapshot, result: StepResult) -> StepResult:
    """Copy the conditions that explain a delay to the active claim, and clear those that no longer apply."""
    claim = snapshot.owning_claim
    if claim is None or not claim.active:
        return CONTINUE
    copied = for_claim(result.conditions)
    cleared = [entry for entry in cleared_wait_conditions(claim) if not find_condition(copied, entry.type)]
    with suppress(ConflictError, NotFoundError):  # The claim's watch event triggers another reconcile.
        deps.claim_status.set_conditions(claim, *copied, *cleared)
    return CONTINUE


def write(deps: ControllerDependencies, snapshot: SlotSnapshot, result: StepResult) -> StepResult:
    """Write the slot's phase and conditions: those that the steps put in `result`, and those computed here."""
    slot, freeze = snapshot.slot, snapshot.machine_freeze or snapshot.restore_freeze
    states = (
        conditions.autoscaler_condition(snapshot),
        conditions.exhausted_condition(snapshot, deps.settings),
        conditions.token_not_mounted_condition(slot, deps.options.pod_policy),
        silence_condition(deps.request_input(snapshot)),
        conditions.shared_machine_id_condition(snapshot),
        conditions.shared_provider_id_condition(snapshot.node, deps.cached.nodes),
        deps.power_status.current_condition(snapshot),
        power_mismatch_condition(slot),
        lasting_job_failure(deps, snapshot, result.conditions),
    )
    changes = [*result.conditions, *filter(None, states)]
    warnings = (
        conditions.wrong_machine_condition(snapshot),
        wrong_host_key_condition(snapshot),
        dropped_keys_condition(slot),
        missing_features_condition(slot),
        invalid_annotation_condition(snapshot),
        skipped_metadata_condition(snapshot),
        capacity_mismatch_condition(snapshot),
        blocked_condition(snapshot),
        boot_failed_condition(snapshot),
        new_condition(SlotCondition.NEEDS_HUMAN, True, freeze.cause, freeze.message) if freeze else None,
    )
    for warning in filter(None, warnings):
        publish_if_changed(deps, snapshot, warning, reason=warning.type)
        changes.append(warning)
    needs_human = conditions.renamed_node_condition(snapshot, deps.cached.slots_for_node)
    # It must not replace a NeedsHuman condition that reports another problem.
    if needs_human is not None and all(entry.type != needs_human.type for entry in changes):
        changes.append(needs_human)
    reported = {entry.type for entry in changes}
    # With a power driver, the Power condition is kept even if this reconcile has no new value for it.
    managed = _MANAGED_CONDITIONS if slot.spec.power else (*_MANAGED_CONDITIONS, SlotCondition.POWER)
    publish_condition_warnings(deps.recorder, slot, changes)
    obsolete = [condition_type for condition_type in managed if condition_type not in reported]
    _publish_all_clear(deps, snapshot, obsolete)
    requests = [request.to_status() for request in deps.request_input(snapshot).requests[:MAX_REQUESTS]]
    delays, obstacles = _delays(deps, snapshot, result), find_power_obstacles(snapshot, deps.settings, deps.operator)
    if not deps.slot_status.write_reconciled(snapshot, changes, obsolete, requests, delays, obstacles=obstacles):
        return StepResult(requeue_at=deps.after_requeue_delay(snapshot.now))
    # Reconcile again when the oldest history entry has to be dropped from the status.
    expiry = next_history_expiry(slot.status, deps.settings)
    overdue_at = silence.overdue_at(snapshot, deps.settings) if snapshot.boot.state is not State.OFF else None
    written = StepResult(max(expiry, deps.after_requeue_delay(snapshot.now)) if expiry else None)
    return written | StepResult(overdue_at if overdue_at and snapshot.now < overdue_at else None)


def _delays(deps: ControllerDependencies, snapshot: SlotSnapshot, result: StepResult) -> list[PowerOffDelay]:
    """Return every row of the guard table that delays the shutdown that is due. Two rows can report the same answer."""
    operation, claim = next_event(snapshot.decision_input()), snapshot.owning_claim
    if operation is not Operation.SHUTDOWN_NODE or snapshot.unsupported_spec:
        return []
    inputs = GuardInput(operation, snapshot, deps.settings, deps.operator, claim.uid if claim else "")
    delays = {entry.message: entry.reason for entry in all_blockers(inputs, lambda guard: not guard.is_internal)}
    delays |= {entry.message: entry.type for entry in result.conditions if entry.type == SlotCondition.DRAIN_BLOCKED}
    return [PowerOffDelay(reason=reason, message=sanitize_message(text, 1024)) for text, reason in delays.items()]


def _publish_all_clear(deps: ControllerDependencies, snapshot: SlotSnapshot, obsolete: Collection[str]) -> None:
    """Publish that the reported problem of a silent machine has ended. Call this before the status write."""
    if SlotCondition.POWER_UNKNOWN in obsolete and power_unknown_since(snapshot.slot):
        message = describe_all_clear(snapshot)
        deps.recorder.event(snapshot.slot, "Normal", events.POWER_KNOWN, message, dedupe=DEDUPE_BY_REASON)


def publish_if_changed(deps: ControllerDependencies, snapshot: SlotSnapshot, change: Condition, reason: str) -> None:
    """Publish an event with the condition's message, unless the slot already has that condition and message.

    `reason` is the reason of the event. The condition itself is not written.
    """
    existing = find_condition(snapshot.slot.status.conditions, change.type)
    if existing is None or existing.message != change.message:
        # The next reconcile may read a slot that does not have the condition yet.
        window = deps.settings.retry_interval
        deps.recorder.event(
            snapshot.slot, "Warning", reason, change.message, dedupe=(change.message,), dedupe_window=window
        )
