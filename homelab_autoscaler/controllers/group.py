"""The group controller: a pool at a glance. Everything that it writes is a report."""

from __future__ import annotations

from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.conditions import condition, merge_conditions
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, Group, GroupCondition, GroupHealth, Node, NodeClaim, PowerState
from homelab_autoscaler.claim.slot_lock import read_lock
from homelab_autoscaler.claim.standstill import Cause, standstill
from homelab_autoscaler.controllers.refused import group_place
from homelab_autoscaler.lifecycle import events, words
from homelab_autoscaler.lifecycle.node_marks import marked_by_drain
from homelab_autoscaler.lifecycle.pool import pool_claims, suspicion
from homelab_autoscaler.lifecycle.refusals import EVERYWHERE, standing
from homelab_autoscaler.lifecycle.scopes import INDEX_GROUP
from homelab_autoscaler.phase import power
from homelab_autoscaler.pool_policy import unknown_capacity
from homelab_autoscaler.runtime import ApiError, MergePatch, Result

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1.energy import Absence
    from homelab_autoscaler.claim.standstill import Standstill
    from homelab_autoscaler.lifecycle.refusals import Refusals
    from homelab_autoscaler.provider.contact import Contact
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder, Lister, Request
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)


class GroupReconciler:
    """Reconciles `Group`."""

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
        refusals: Refusals,
        absences: Callable[[Group], Sequence[Absence]],
        contact: Contact | None = None,
        unknown_taints: Callable[[Group], str] | None = None,
        watching: bool = False,
    ) -> None:
        self._watching = watching
        self._client = client
        self._clock = clock
        self._settings = settings
        self._events = recorder
        self._groups = groups
        self._slots = slots
        self._claims = claims
        self._nodes = nodes
        self._refusals = refusals
        self._absences = absences
        self._contact = contact
        self._unknown_taints = unknown_taints

    def reconcile(self, request: Request) -> Result:
        """Count, judge, record."""
        group = self._groups.get(request.name, request.namespace)
        if group is None:
            return Result()
        slots = self._slots.by_index(INDEX_GROUP, f"{group.namespace}/{group.name}")
        claims = pool_claims(slots, self._claims)
        try:
            if not self._watching and self._keep_finalizer(group, slots, claims):
                return Result()
        except ApiError as error:
            if not standing(error):
                raise
            log.warning("the finalizer of a Group is refused", group=group.name, error=str(error))
        now = self._clock.now()
        stands = standstill(group, now, watching=self._watching)
        self._record(group, slots, claims, stands)
        ends = (stands.until - now).total_seconds() if stands is not None and stands.until is not None else None
        idle = self._settings.idle_resync
        return Result(requeue_after=idle if ends is None else max(0.01, min(idle, ends)))

    def _record(
        self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim], stands: Standstill | None
    ) -> None:
        on = sum(
            bool(slot.spec.too_new) or words.speaks(self._nodes.get(slot.spec.kubernetes_node_name)) for slot in slots
        )
        target = len({claim.slot_name for claim in claims if claim.wants_machine})
        status: JsonObject = {
            "slots": len(slots),
            "on": on,
            "off": len(slots) - on,
            "target": target,
            "health": _health(slots, claims).value,
        }
        if away := self._absences(group):
            status["managerAway"] = [gap.to_json() for gap in away]
        before = group.status.target
        if before is not None and before != target:
            status["lastScaleAt"] = format_time(self._clock.now())
            status["lastScaleAction"] = f"{'up' if target > before else 'down'}: {before} → {target}"
        changes = [*self._conditions(group, slots, claims), *self._frozen(group, stands)]
        merged = merge_conditions(group.status.conditions, changes, self._clock.now())
        if merged != group.status.conditions:
            status["conditions"] = [entry.to_json() for entry in merged]
        if group.status.observed_generation != group.metadata.generation:
            status["observedGeneration"] = group.metadata.generation
        self._client.patch_status(group, status, resource_version=group.metadata.resource_version)

    def _conditions(self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim]) -> list[Condition]:
        empty = f'no slot carries the label {names.LABEL_GROUP}="{group.name}"'
        changes = [
            condition(GroupCondition.READY, bool(slots), "SlotsFound" if slots else "NoSlots", "" if slots else empty)
        ]
        unknown = unknown_capacity(group, slots)
        if unknown is not None:
            changes.append(condition(GroupCondition.NO_CAPACITY, True, "NotDeclared", unknown))
        elif any(entry.type == GroupCondition.NO_CAPACITY for entry in group.status.conditions):
            changes.append(condition(GroupCondition.NO_CAPACITY, False, "Declared", ""))
        found = suspicion(claims, self._settings)
        known = next((c for c in group.status.conditions if c.type == GroupCondition.POOL_SUSPECT), None)
        if found is not None:
            text = (
                f"{found.silent} of {found.ready} ready machines fell silent together: nothing is switched off for now"
            )
            changes.append(condition(GroupCondition.POOL_SUSPECT, True, "MassFailure", text))
            if known is None or known.status != "True":
                self._events.event(group, "Warning", GroupCondition.POOL_SUSPECT, text)
        elif known is not None:
            changes.append(condition(GroupCondition.POOL_SUSPECT, False, "Recovered", ""))
        called = self._contact.conditions(group.status.conditions) if self._contact is not None else []
        return [*changes, *called, *self._startup_taints(group), *self._refused(group)]

    def _startup_taints(self, group: Group) -> list[Condition]:
        kind = GroupCondition.STARTUP_TAINT_UNKNOWN
        text = self._unknown_taints(group) if self._unknown_taints else ""
        if text:
            return [condition(kind, True, "FlagMissing", text)]
        return [condition(kind, False, "NoneMissing") for entry in group.status.conditions if entry.type == kind]

    def _frozen(self, group: Group, stands: Standstill | None) -> list[Condition]:
        """Whether nothing of the pool is switched, until when, and why."""
        known = next((c for c in group.status.conditions if c.type == GroupCondition.FROZEN), None)
        if stands is not None:
            text = f"{stands.text}: no machine of the pool is switched, drained or cordoned, and claims wait"
            said = condition(GroupCondition.FROZEN, True, stands.cause, text)
            if known is None or known.status != "True" or known.message != said.message:
                self._events.event(
                    group,
                    "Warning" if stands.cause in {Cause.UNREADABLE, Cause.NEWER_SCHEMA} else "Normal",
                    events.FROZEN,
                    text,
                )
            return [said]
        if known is None or known.status != "True":
            return []
        text = "what is due goes on, and claims have all the time that was left to them"
        self._events.event(group, "Normal", events.THAWED, text)
        return [condition(GroupCondition.FROZEN, False, "Thawed", text)]

    def _refused(self, group: Group) -> list[Condition]:
        """What is refused to this Group's own passes, and what belongs to no slot: a list, a Secret."""
        known = next((c for c in group.status.conditions if c.type == GroupCondition.REFUSED), None)
        for place in (group_place(group.namespace, group.name), EVERYWHERE):
            found = self._refusals.of(place)
            if found:
                text = self._refusals.text(place)
                if known is None or known.status != "True" or known.reason != found[0].reason:
                    self._events.event(group, "Warning", events.REFUSED, text, dedupe=(text,))
                return [condition(GroupCondition.REFUSED, True, found[0].reason, text)]
        if known is not None and self._refusals.settled:
            return [condition(GroupCondition.REFUSED, False, "Accepted", "the API server takes our requests again")]
        return []

    def _keep_finalizer(self, group: Group, slots: Sequence[Node], claims: Sequence[NodeClaim]) -> bool:
        """A group stays readable while a machine of it may need its rules, and hangs on us no longer than that.

        Returns:
            True if there is nothing else to do: it was written, or it is being deleted.
        """
        carried = names.FINALIZER_GROUP in group.metadata.finalizers
        needed = any(claim.live or claim.committed for claim in claims) or any(map(self._at_work, slots))
        if carried and not needed:
            kept = [entry for entry in group.metadata.finalizers if entry != names.FINALIZER_GROUP]
            self._patch_finalizers(group, kept)
            return True
        if needed and not carried and not group.marked:
            self._patch_finalizers(group, [*group.metadata.finalizers, names.FINALIZER_GROUP])
            return True
        return group.marked

    def _at_work(self, slot: Node) -> bool:
        """Whether the slot's machine may be on, or something of ours is on its way with it."""
        node = self._nodes.get(slot.spec.kubernetes_node_name)
        remembered = names.FINALIZER_SLOT in slot.metadata.finalizers or read_lock(slot) is not None
        return remembered or power(node) is PowerState.ON or marked_by_drain(node)

    def _patch_finalizers(self, group: Group, finalizers: list[str]) -> None:
        metadata = {"resourceVersion": group.metadata.resource_version, "finalizers": finalizers or None}
        self._client.patch(Group, group.name, group.namespace, MergePatch({"metadata": metadata}))


def _health(slots: Sequence[Node], claims: Sequence[NodeClaim]) -> GroupHealth:
    """Healthy: every wanted machine is ready or on its way; degraded: some failed; offline: none of them is ready."""
    if not slots:
        return GroupHealth.UNKNOWN
    wanted = [claim for claim in claims if claim.wants_machine]
    failed = [claim for claim in claims if claim.phase is ClaimPhase.FAILED and claim.committed]
    if not wanted and not failed:
        return GroupHealth.HEALTHY
    if failed and not any(claim.phase is ClaimPhase.READY for claim in wanted):
        return GroupHealth.OFFLINE
    return GroupHealth.DEGRADED if failed else GroupHealth.HEALTHY
