"""The Group controller: summarizes a pool in the Group's status."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import Severity, find_condition, merge_conditions, new_condition, without_conditions
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import (
    ClaimPhase,
    Group,
    GroupCondition,
    GroupHealth,
    Node,
    NodeClaim,
    Reason,
    SlotCondition,
)
from homelab_autoscaler.claim.sources import is_in_target
from homelab_autoscaler.claim.wording import is_failure
from homelab_autoscaler.controllers.conversion import convert_group
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.controllers.mappers import EventMappers
from homelab_autoscaler.controllers.saved_settings import WithSavedSettings
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.mass_failure import detect_mass_failure, pool_claims
from homelab_autoscaler.maintenance.conditions import invalid_spec_conditions
from homelab_autoscaler.phase.history import has_booted_after
from homelab_autoscaler.phase.observation import observe
from homelab_autoscaler.provider.template import missing_capacity_message
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Request, Result
from homelab_autoscaler.slot.freeze import FreezeCause, find_active_freeze
from homelab_autoscaler.slot.node_slots import is_standalone_pool, node_slots
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeRecord

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import Condition, JsonObject
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.slot.freeze import ActiveFreeze


_AUTOSCALER_CONDITIONS: Final = (
    GroupCondition.NO_CAPACITY,
    GroupCondition.AUTOSCALER_CONNECTED,
    GroupCondition.STARTUP_TAINT_UNKNOWN,
)
"""The conditions that only a pool that is offered to Cluster Autoscaler has."""
_STARTUP_PROBLEMS: Final = frozenset({events.JOB_CANNOT_START, Reason.STARTUP_JOB_FAILED, Reason.STARTUP_JOB_TIMEOUT})


class GroupReconciler:
    """Reconciles Groups."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Update the Group's status."""
        group = self._deps.cached.groups.get(request.name, request.namespace)
        if group is None:
            return Result()
        if awaits_conversion(group):
            convert_group(self._deps, group)
            return Result(requeue_after=self._deps.settings.requeue_delay)
        slots = self._deps.cached.slots_of_pool(group.namespace, group.name)
        claims = pool_claims(slots, self._deps.cached.claims)
        now = self._deps.clock.now()
        active_freeze = find_active_freeze(group, now)
        self._update_status(group, slots, claims, active_freeze)
        return self._deps.requeue_by(active_freeze.until if active_freeze else None, now)

    def _counts_as_on(self, slot: Node) -> bool:
        """Return whether `status.on` counts the slot: its kubelet is running, even if the node is not Ready."""
        if slot.spec.unsupported_reason:
            return True  # This version of the operator cannot read the slot, so assume that the machine is on.
        return observe(slot, self._deps.cached.nodes.get(slot.spec.kubernetes_node_name)).is_running

    def _update_status(
        self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim], active_freeze: ActiveFreeze | None
    ) -> None:
        running = list(filter(self._counts_as_on, slots))
        # The number of machines that are requested to be on.
        target = len({claim.slot_name for claim in claims if is_in_target(claim)})
        status: JsonObject = {
            "slots": len(slots),
            "on": len(running),
            "off": len(slots) - len(running),
            "target": target,
            "health": (_pool_health(slots, running, claims) if slots else GroupHealth.UNKNOWN).value,
        }
        # `managerOutages` lists the periods in which no operator managed the pool.
        if outages := self._deps.slot_status.metering.operator_outages(group):
            status["managerOutages"] = [gap.to_json() for gap in outages]
        previous_target = group.status.target
        if previous_target is not None and previous_target != target:
            status["lastScaleAt"] = format_time(self._deps.clock.now())
            direction = "up" if target > previous_target else "down"
            status["lastScaleAction"] = f"{direction}: {previous_target} → {target}"
        changes = [*self._pool_conditions(group, slots), *self._freeze_conditions(group, active_freeze)]
        changes.insert(0, _ready_condition(group, slots, changes))
        merged = merge_conditions(group.status.conditions, changes, self._deps.clock.now())
        if not group.uses_cluster_autoscaler or is_standalone_pool(slots):
            merged = without_conditions(merged, *_AUTOSCALER_CONDITIONS)
        elif self._deps.options.autoscaler_calls is None:
            merged = without_conditions(merged, GroupCondition.AUTOSCALER_CONNECTED)
        if merged != group.status.conditions:
            status["conditions"] = [entry.to_json() for entry in merged]
        if group.status.observed_generation != group.metadata.generation:
            status["observedGeneration"] = group.metadata.generation
        write_group_status(self._deps, group, status)

    def _pool_conditions(self, group: Group, slots: Sequence[Node]) -> list[Condition]:
        # Reports whether Cluster Autoscaler still calls the provider. None if the provider is disabled.
        autoscaler_calls, describe_taints = (
            self._deps.options.autoscaler_calls,
            self._deps.options.startup_taint_warning,
        )
        no_capacity, unknown_taint = missing_capacity_message(group, slots), describe_taints and describe_taints(group)
        return [
            *_problem(group, GroupCondition.NO_CAPACITY, no_capacity, "CapacityMissing", "CapacityDefined"),
            *self._mass_failure_conditions(group, pool_claims(node_slots(slots), self._deps.cached.claims)),
            *(autoscaler_calls.conditions(group.status.conditions) if autoscaler_calls is not None else []),
            *_problem(group, GroupCondition.STARTUP_TAINT_UNKNOWN, unknown_taint, "FlagMissing", "FlagsPresent"),
            *invalid_spec_conditions(group),
        ]

    def _mass_failure_conditions(self, group: Group, claims: Sequence[NodeClaim]) -> list[Condition]:
        """Return the MassFailure condition, and publish an event when many machines lose their heartbeat together."""
        suspected = detect_mass_failure(claims, self._deps.settings)
        existing = find_condition(group.status.conditions, GroupCondition.MASS_FAILURE)
        message = (
            None
            if suspected is None
            else (
                f"{suspected.lost_count} of {suspected.ready_count} ready machines stopped responding together, so "
                "automatic shutdowns are delayed. Check the network and the power supply"
            )
        )
        if message and (existing is None or existing.status != "True"):
            self._deps.recorder.event(group, "Warning", GroupCondition.MASS_FAILURE, message)
        return _problem(group, GroupCondition.MASS_FAILURE, message, "MassFailure", "Recovered")

    def _freeze_conditions(self, group: Group, active_freeze: ActiveFreeze | None) -> list[Condition]:
        """Return the Frozen condition, and publish an event when a freeze starts, changes or ends."""
        existing = find_condition(group.status.conditions, GroupCondition.FROZEN)
        if active_freeze is not None:
            message = active_freeze.describe("No machine is powered on or off, and claims wait")
            frozen = new_condition(GroupCondition.FROZEN, True, active_freeze.cause, message)
            if existing is None or existing.status != "True" or existing.message != frozen.message:
                is_problem = active_freeze.cause is not FreezeCause.FROZEN
                self._deps.recorder.event(group, "Warning" if is_problem else "Normal", events.FROZEN, message)
            return [frozen]
        if existing is None or existing.status != "True":
            return []
        message = "power operations have resumed. The time of the freeze does not count towards the deadlines of claims"
        self._deps.recorder.event(group, "Normal", events.UNFROZEN, message)
        return [new_condition(GroupCondition.FROZEN, False, "Unfrozen", message)]


def write_group_status(deps: ControllerDependencies, group: Group, status: JsonObject) -> None:
    """Patch the status if the Group is unchanged, so that no controller overwrites another one's conditions."""
    deps.client.patch_status(group, status, resource_version=group.metadata.resource_version)


def _ready_condition(group: Group, slots: Sequence[Node], conditions: Sequence[Condition]) -> Condition:
    """Return the Ready condition, which is True if the operator can manage the pool, even if the pool is empty.

    GitOps tools may wait for a Group before they apply its slots.
    """
    for entry in conditions:
        if entry.type == GroupCondition.FROZEN and GroupCondition.severity(entry) is Severity.PROBLEM:
            return new_condition(GroupCondition.READY, False, entry.type, entry.message)
    if slots:
        return new_condition(GroupCondition.READY, True, "SlotsFound", "")
    message = (
        "the pool has no slots. Run `homelab-autoscaler init` to add machines, or set the label "
        f"{names.LABEL_GROUP}={group.name} on a slot"
    )
    return new_condition(GroupCondition.READY, True, "NoSlots", message)


def _problem(group: Group, condition_type: str, message: str | None, reason: str, resolved: str) -> list[Condition]:
    """Return the condition that reports a problem. Without a message, it is False if the Group already has it."""
    is_reported = message or find_condition(group.status.conditions, condition_type)
    return (
        [new_condition(condition_type, bool(message), reason if message else resolved, message or "")]
        if is_reported
        else []
    )


def _pool_health(slots: Sequence[Node], running: Sequence[Node], claims: Sequence[NodeClaim]) -> GroupHealth:
    """Return the pool's health.

    With a failed claim whose machine is not yet confirmed off, the pool is degraded if another claim is ready, and
    offline if none is. It is also degraded if the shutdown or activity check of a `running` machine has failed, or
    if any machine cannot be controlled.
    """
    if not any(claim.committed and is_failure(claim.phase, claim.status.reason) for claim in claims):
        has_problem = any(map(_has_failed_shutdown, running)) or any(map(_has_broken_power_control, slots))
        return GroupHealth.DEGRADED if has_problem else GroupHealth.HEALTHY
    is_any_ready = any(claim.phase is ClaimPhase.READY for claim in claims if claim.wants_machine)
    return GroupHealth.DEGRADED if is_any_ready else GroupHealth.OFFLINE


def _has_broken_power_control(slot: Node) -> bool:
    """Return whether the slot's Jobs are denied, cannot start or keep failing, for example without their Secret."""
    for entry in SlotCondition.abnormal(slot.status.conditions):
        if entry.type in {SlotCondition.REQUEST_DENIED, SlotCondition.EXHAUSTED} or entry.reason in _STARTUP_PROBLEMS:
            return True
    probe = ProbeRecord.read(slot)
    is_outdated = probe.started_at is not None and has_booted_after(slot.status, probe.started_at)
    return probe.outcome is ProbeOutcome.FAILED and not is_outdated


def _has_failed_shutdown(slot: Node) -> bool:
    reasons = {entry.reason for entry in SlotCondition.abnormal(slot.status.conditions)}
    return not reasons.isdisjoint({events.SHUTDOWN_JOB_FAILED, events.SHUTDOWN_ATTEMPT_LIMIT_REACHED, activity.UNKNOWN})


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the group controller."""
    mappers, namespace = EventMappers(deps.cached), deps.options.namespace
    (
        ControllerBuilder(manager, "group")
        .for_(Group, namespace=namespace)
        .watches(Node, mappers.to_groups(mappers.slot), namespace=namespace, in_informer_thread=True)
        .watches(NodeClaim, mappers.to_groups(mappers.slot_of_claim), namespace=namespace, in_informer_thread=True)
        .watches(CoreNode, mappers.to_groups(mappers.slots_of_node), in_informer_thread=True)
        .complete(ErrorReporter(deps, WithSavedSettings(deps, Group, GroupReconciler(deps)), deps.cached.groups.get))
    )
