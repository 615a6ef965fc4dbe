"""The Group controller: summarizes a pool in the Group's status and manages the Group's finalizer."""

from __future__ import annotations

from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.conditions import merge_conditions, new_condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, Group, GroupCondition, GroupHealth, Node, NodeClaim, PowerState
from homelab_autoscaler.controllers.api_denials import group_denial_key
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, is_persistent_error
from homelab_autoscaler.lifecycle.node.patches import has_drain_changes
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.shutdown.mass_failure import detect_mass_failure, pool_claims
from homelab_autoscaler.lifecycle.snapshot_readers import INDEX_GROUP
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.pool_policy import missing_capacity_message
from homelab_autoscaler.runtime import ApiError, MergePatch, Result
from homelab_autoscaler.slot.freeze import FreezeCause, find_active_freeze
from homelab_autoscaler.slot.lock import read_lock

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1.energy import ManagerOutage
    from homelab_autoscaler.lifecycle.api_denials import ApiDenials
    from homelab_autoscaler.provider.autoscaler_status import AutoscalerHeartbeat
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.freeze import ActiveFreeze

log = structlog.get_logger(__name__)


class GroupReconciler:
    """Reconciles Groups."""

    def __init__(
        self,
        *,
        client: Client,
        clock: Clock,
        settings: Settings,
        recorder: EventRecorder,
        groups: Lister[Group],
        slots: Lister[Node],
        claims: Lister[NodeClaim],
        nodes: Lister[CoreNode],
        denials: ApiDenials,
        absences: Callable[[Group], Sequence[ManagerOutage]],
        contact: AutoscalerHeartbeat | None = None,
        unknown_taints: Callable[[Group], str] | None = None,
        dry_run: bool = False,
    ) -> None:
        self._dry_run = dry_run
        self._client = client
        self._clock = clock
        self._settings = settings
        self._events = recorder
        self._groups = groups
        self._slots = slots
        self._claims = claims
        self._nodes = nodes
        self._denials = denials
        self._absences = absences
        self._contact = contact
        self._unknown_taints = unknown_taints

    def reconcile(self, request: Request) -> Result:
        """Update the Group's finalizer and status."""
        group = self._groups.get(request.name, request.namespace)
        if group is None:
            return Result()
        slots = self._slots.by_index(INDEX_GROUP, f"{group.namespace}/{group.name}")
        claims = pool_claims(slots, self._claims)
        try:
            if not self._dry_run and self._sync_finalizer(group, slots, claims):
                return Result()
        except ApiError as error:
            if not is_persistent_error(error):
                raise
            log.warning("API server denied the finalizer update of a Group", group=group.name, error=str(error))
        now = self._clock.now()
        active_freeze = find_active_freeze(group, now, dry_run=self._dry_run)
        self._update_status(group, slots, claims, active_freeze)
        freeze_seconds = (
            (active_freeze.until - now).total_seconds()
            if active_freeze is not None and active_freeze.until is not None
            else None
        )
        resync = self._settings.idle_resync
        return Result(requeue_after=resync if freeze_seconds is None else max(0.01, min(resync, freeze_seconds)))

    def _update_status(
        self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim], active_freeze: ActiveFreeze | None
    ) -> None:
        powered_on = sum(
            bool(slot.spec.unsupported_reason)
            or wording.kubelet_reports_status(self._nodes.get(slot.spec.kubernetes_node_name))
            for slot in slots
        )
        target = len({claim.slot_name for claim in claims if claim.wants_machine})
        status: JsonObject = {
            "slots": len(slots),
            "on": powered_on,
            "off": len(slots) - powered_on,
            "target": target,
            "health": _pool_health(slots, claims).value,
        }
        if absences := self._absences(group):
            status["managerAway"] = [gap.to_json() for gap in absences]
        previous_target = group.status.target
        if previous_target is not None and previous_target != target:
            status["lastScaleAt"] = format_time(self._clock.now())
            status["lastScaleAction"] = f"{'up' if target > previous_target else 'down'}: {previous_target} → {target}"
        changes = [*self._pool_conditions(group, slots, claims), *self._freeze_conditions(group, active_freeze)]
        merged = merge_conditions(group.status.conditions, changes, self._clock.now())
        if merged != group.status.conditions:
            status["conditions"] = [entry.to_json() for entry in merged]
        if group.status.observed_generation != group.metadata.generation:
            status["observedGeneration"] = group.metadata.generation
        self._client.patch_status(group, status, resource_version=group.metadata.resource_version)

    def _pool_conditions(self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim]) -> list[Condition]:
        no_slots_message = f'no slot carries the label {names.LABEL_GROUP}="{group.name}"'
        changes = [
            new_condition(
                GroupCondition.READY,
                bool(slots),
                "SlotsFound" if slots else "NoSlots",
                "" if slots else no_slots_message,
            )
        ]
        capacity_warning = missing_capacity_message(group, slots)
        if capacity_warning is not None:
            changes.append(new_condition(GroupCondition.NO_CAPACITY, True, "NotDeclared", capacity_warning))
        elif any(entry.type == GroupCondition.NO_CAPACITY for entry in group.status.conditions):
            changes.append(new_condition(GroupCondition.NO_CAPACITY, False, "Declared", ""))
        suspected = detect_mass_failure(claims, self._settings)
        existing = next((c for c in group.status.conditions if c.type == GroupCondition.POOL_SUSPECT), None)
        if suspected is not None:
            message = (
                f"{suspected.lost_count} of {suspected.ready_count} ready machines fell silent together: nothing is "
                "switched off for now"
            )
            changes.append(new_condition(GroupCondition.POOL_SUSPECT, True, "MassFailure", message))
            if existing is None or existing.status != "True":
                self._events.event(group, "Warning", GroupCondition.POOL_SUSPECT, message)
        elif existing is not None:
            changes.append(new_condition(GroupCondition.POOL_SUSPECT, False, "Recovered", ""))
        autoscaler_conditions = self._contact.conditions(group.status.conditions) if self._contact is not None else []
        return [
            *changes,
            *autoscaler_conditions,
            *self._startup_taint_conditions(group),
            *self._denial_conditions(group),
        ]

    def _startup_taint_conditions(self, group: Group) -> list[Condition]:
        condition_type = GroupCondition.STARTUP_TAINT_UNKNOWN
        message = self._unknown_taints(group) if self._unknown_taints else ""
        if message:
            return [new_condition(condition_type, True, "FlagMissing", message)]
        return [
            new_condition(condition_type, False, "NoneMissing")
            for entry in group.status.conditions
            if entry.type == condition_type
        ]

    def _freeze_conditions(self, group: Group, active_freeze: ActiveFreeze | None) -> list[Condition]:
        """Return the Frozen condition, and publish an event when a freeze starts, changes or ends."""
        existing = next((c for c in group.status.conditions if c.type == GroupCondition.FROZEN), None)
        if active_freeze is not None:
            message = (
                f"{active_freeze.message}: no machine of the pool is switched, drained or cordoned, and claims wait"
            )
            frozen = new_condition(GroupCondition.FROZEN, True, active_freeze.cause, message)
            if existing is None or existing.status != "True" or existing.message != frozen.message:
                self._events.event(
                    group,
                    "Warning"
                    if active_freeze.cause in {FreezeCause.UNREADABLE, FreezeCause.NEWER_SCHEMA}
                    else "Normal",
                    events.FROZEN,
                    message,
                )
            return [frozen]
        if existing is None or existing.status != "True":
            return []
        message = "what is due goes on, and claims have all the time that was left to them"
        self._events.event(group, "Normal", events.THAWED, message)
        return [new_condition(GroupCondition.FROZEN, False, "Thawed", message)]

    def _denial_conditions(self, group: Group) -> list[Condition]:
        """Return the Refused condition for denied requests that concern this Group or no particular slot."""
        existing = next((c for c in group.status.conditions if c.type == GroupCondition.REFUSED), None)
        for key in (group_denial_key(group.namespace, group.name), GLOBAL_KEY):
            denials = self._denials.for_slot(key)
            if denials:
                message = self._denials.summary(key)
                if existing is None or existing.status != "True" or existing.reason != denials[0].reason:
                    self._events.event(group, "Warning", events.REFUSED, message, dedupe=(message,))
                return [new_condition(GroupCondition.REFUSED, True, denials[0].reason, message)]
        if existing is not None and self._denials.is_warmed_up:
            return [new_condition(GroupCondition.REFUSED, False, "Accepted", "the API server takes our requests again")]
        return []

    def _sync_finalizer(self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim]) -> bool:
        """Keep the finalizer only while a machine of the pool may still need the Group's settings.

        Returns:
            True if the reconcile should stop, because the Group was patched or is being deleted.
        """
        has_finalizer = names.FINALIZER_GROUP in group.metadata.finalizers
        needed = any(claim.active or claim.committed for claim in claims) or any(map(self._is_in_use, slots))
        if has_finalizer and not needed:
            remaining = [entry for entry in group.metadata.finalizers if entry != names.FINALIZER_GROUP]
            self._patch_finalizers(group, remaining)
            return True
        if needed and not has_finalizer and not group.deleting:
            self._patch_finalizers(group, [*group.metadata.finalizers, names.FINALIZER_GROUP])
            return True
        return group.deleting

    def _is_in_use(self, slot: Node) -> bool:
        """Return whether the slot's machine may be on or has an operation in progress."""
        node = self._nodes.get(slot.spec.kubernetes_node_name)
        has_finalizer_or_lock = names.FINALIZER_SLOT in slot.metadata.finalizers or read_lock(slot) is not None
        return has_finalizer_or_lock or observed_power(node) is PowerState.ON or has_drain_changes(node)

    def _patch_finalizers(self, group: Group, finalizers: list[str]) -> None:
        metadata = {"resourceVersion": group.metadata.resource_version, "finalizers": finalizers or None}
        self._client.patch(Group, group.name, group.namespace, MergePatch({"metadata": metadata}))


def _pool_health(slots: Sequence[Node], claims: Sequence[NodeClaim]) -> GroupHealth:
    """Return the pool's health, based on failed claims whose machine is not yet confirmed off.

    The pool is healthy without such claims. With any, it is degraded if another claim is ready, and otherwise offline.
    """
    if not slots:
        return GroupHealth.UNKNOWN
    requesting = [claim for claim in claims if claim.wants_machine]
    failed = [claim for claim in claims if claim.phase is ClaimPhase.FAILED and claim.committed]
    if not requesting and not failed:
        return GroupHealth.HEALTHY
    if failed and not any(claim.phase is ClaimPhase.READY for claim in requesting):
        return GroupHealth.OFFLINE
    return GroupHealth.DEGRADED if failed else GroupHealth.HEALTHY
