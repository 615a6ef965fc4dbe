"""An immutable view of one group as Cluster Autoscaler sees it: sizes, instances and free slots.

Sizes are derived from claims, never from the status of slots. See docs/design/provider.md.
"""

from dataclasses import dataclass
from enum import IntEnum
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import STARTUP_FAILURE_REASONS, ClaimPhase, PowerState, Reason
from homelab_autoscaler.claim.attempts import needs_summary, summarize_claim
from homelab_autoscaler.claim.availability import (
    IGNORED_WHILE_RUNNING,
    AvailabilityInput,
    find_obstacles,
    is_running_and_free,
)
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.claim.ranking import SlotRank, failure_period_end, slot_rank
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL_POWER_ON, is_background, source_of
from homelab_autoscaler.phase import has_lasting_cordon, observed_power
from homelab_autoscaler.slot.freeze import find_active_freeze

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.provider.state.objects import PoolObjects
    from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.freeze import ActiveFreeze

BOOT_FAILURE_REASONS: Final = STARTUP_FAILURE_REASONS | {
    Reason.ATTEMPT_LIMIT_EXCEEDED,
    Reason.INVALID_SLOT,
}
"""Reasons that mean the machine failed to boot. They are reported as errors of the instance."""
_RETRY_PAUSE_SHARE: Final = 1 / 6
"""The part of `wake_backoff` in which a failed machine is not offered. By default, the autoscaler's first backoff."""


class InstanceState(IntEnum):
    """The state of an instance. The values match the protobuf enum."""

    RUNNING = 1
    CREATING = 2
    DELETING = 3


class BootError(NamedTuple):
    """Why a boot failed. `code` is the reason in the claim's status."""

    code: str
    message: str


@dataclass(frozen=True, slots=True)
class Instance:
    """One machine as the autoscaler sees it.

    Attributes:
        id: The provider ID of its node. Until the node registers, a placeholder ID that is derived from the claim.
        state: RUNNING once the claim is ready, DELETING once it is being deleted. A failed boot stays CREATING.
        claim: The claim that this instance represents.
        slot: The claim's slot.
        error: Set if the boot failed.
    """

    id: str
    state: InstanceState
    claim: NodeClaim
    slot: Node
    error: BootError | None = None


@dataclass(frozen=True, slots=True)
class GroupView:
    """Everything that the provider reports about one group.

    Attributes:
        group: The Group.
        id: The autoscaler's ID of the group.
        objects: The objects from which this view was built.
        slots: The group's slots, sorted by name.
        target: The number of requested machines. It never exceeds the number of slots.
        instances: Active claims, and failed boots that the autoscaler has not acknowledged by deleting the instance.
        by_id: The instances by ID.
        free: The slots that can be claimed now, in order of preference.
        unavailable: Why a slot is not free, by slot name. Slots whose machine is already requested are left out.
        now: When the view was built.
        freeze: The freeze that currently stops power operations, if any.
        just_failed: How many free slots are left out of `max_size`, so that the autoscaler tries another group.
    """

    group: Group
    id: str
    objects: PoolObjects
    slots: Sequence[Node]
    target: int
    instances: Sequence[Instance]
    by_id: Mapping[str, Instance]
    free: Sequence[Node]
    unavailable: Mapping[str, str]
    now: datetime
    freeze: ActiveFreeze | None = None
    just_failed: int = 0

    @property
    def max_size(self) -> int:
        """The size that the group can currently reach, at most `spec.maxSize`.

        During a freeze it equals the target size. The autoscaler then requests nothing, drains nothing and does not
        give up on a pending request.
        """
        if self.freeze is not None:
            return self.target
        reachable = self.target + (0 if self.group.deleting else len(self.free) - self.just_failed)
        limit = self.group.spec.max_size
        return reachable if limit is None else max(min(limit, reachable), 0)

    @property
    def min_size(self) -> int:
        """`spec.minSize`, capped at `max_size`.

        During a freeze it equals the target size.
        """
        if self.freeze is not None:
            return self.target
        return max(0, min(self.group.spec.min_size, self.max_size))

    def has_registered_node(self, claim: NodeClaim) -> bool:
        """Return whether the claim's machine has a node that is Ready or at least as new as the claim.

        An older node that is not Ready is left over from an earlier boot.
        """
        node = self.objects.nodes.get(self.objects.node_name_of_claim(claim))
        return claim.phase is ClaimPhase.READY or is_node_ready_or_new(claim, node)

    def describe(self) -> str:
        """Return a one-line summary for the autoscaler's debug output."""
        parts = [f"{len(self.slots)} slots, {self.target} requested, {len(self.free)} free"]
        if self.just_failed:
            parts.append(f"{self.just_failed} not offered after a failed boot")
        if self.unavailable:
            parts.append(f"not free: {self.describe_unavailable()}")
        if self.group.deleting:
            parts.append("being deleted")
        if self.freeze is not None:
            parts.append(self.freeze.message)
        return "; ".join(parts)

    def describe_unavailable(self, limit: int = 5) -> str:
        """Return the reasons why slots cannot be claimed, for the first `limit` slots."""
        reasons = [f"{slot}: {reason}" for slot, reason in self.unavailable.items()]
        more = len(reasons) - limit
        return "; ".join(reasons[:limit]) + (f"; and {more} more" if more > 0 else "")


def build_view(
    objects: PoolObjects,
    group: Group,
    group_id: str,
    slots: Sequence[Node],
    *,
    now: datetime,
    settings: Settings,
    schedule_evaluator: SlotSchedules,
) -> GroupView:
    """Build the view of one group from its slots, which must be sorted by name.

    `schedule_evaluator` is needed because a slot is not free while its schedule's window is closed.
    """
    freeze = find_active_freeze(group, now)
    freeze_message = freeze.message if freeze else None
    unavailable: dict[str, str] = {}
    ranks: dict[str, SlotRank] = {}
    free: list[Node] = []
    just_failed = 0
    active_claims: list[tuple[Node, NodeClaim]] = []
    failed_boots: list[tuple[Node, NodeClaim]] = []
    for slot in slots:
        claims = objects.claims_of(slot.name, slot.namespace)
        # The autoscaler sees the machine of a background claim as a free slot.
        visible = [claim for claim in claims if not is_background(claim)]
        active_claims.extend((slot, claim) for claim in visible if claim.active)
        failed_boots.extend((slot, claim) for claim in visible if is_unacknowledged_boot_failure(claim))
        if any(claim.wants_machine for claim in visible):
            continue
        availability = objects.availability_input(slot, group)
        schedules = objects.schedules_of(slot)
        is_running = is_running_and_free(availability)
        reason = (
            _unavailable_reason(availability, schedules, now, settings, schedule_evaluator, is_running=is_running)
            or freeze_message
        )
        if reason is None:
            free.append(slot)
            current = _with_last_claim(slot, claims)
            ranks[slot.name] = slot_rank(current, availability.node, now, settings, is_running=is_running)
            retry_at = failure_period_end(current, now, settings.wake_backoff * _RETRY_PAUSE_SHARE)
            just_failed += retry_at is not None and not is_running
        else:
            unavailable[slot.name] = reason
    instances = _instances_by_id(objects, active_claims, failed_boots)
    return GroupView(
        group=group,
        id=group_id,
        objects=objects,
        slots=slots,
        # Count slots, not claims. If a slot has two claims, the claim controller is about to end one of them.
        target=len({claim.slot_name for _, claim in active_claims if claim.wants_machine}),
        instances=list(instances.values()),
        by_id=instances,
        free=sorted(free, key=lambda slot: ranks[slot.name]),
        unavailable=unavailable,
        now=now,
        freeze=freeze,
        just_failed=just_failed,
    )


def _with_last_claim(slot: Node, claims: Sequence[NodeClaim]) -> Node:
    """Return the slot with a current `status.lastClaim`. The autoscaler can call again before that is written."""
    for claim in claims:
        if needs_summary(claim, slot.status.last_claim):
            status = slot.status.model_copy(update={"last_claim": summarize_claim(claim, slot.status.last_claim)})
            slot = slot.model_copy(update={"status": status})
    return slot


def _instances_by_id(
    objects: PoolObjects,
    active_claims: Sequence[tuple[Node, NodeClaim]],
    failed_boots: Sequence[tuple[Node, NodeClaim]],
) -> dict[str, Instance]:
    """Return one instance for each active claim and for each failed boot."""
    instances: dict[str, Instance] = {}
    for slot, claim in active_claims:
        instance_id = _instance_id(objects, slot, claim)
        if instance_id in instances:  # Two slots name the same node, or one slot has two claims.
            instance_id = claim_provider_id(claim)
        instances[instance_id] = Instance(instance_id, _instance_state(claim), claim, slot)
    for slot, claim in failed_boots:
        instance_id = claim_provider_id(claim)
        if instance_id not in instances:
            error = BootError(code=str(claim.status.reason), message=_failure_text(slot, claim))
            instances[instance_id] = Instance(instance_id, InstanceState.CREATING, claim, slot, error)
    return instances


def _unavailable_reason(
    availability: AvailabilityInput,
    schedules: Sequence[ScheduledMachine],
    now: datetime,
    settings: Settings,
    schedule_evaluator: SlotSchedules,
    *,
    is_running: bool,
) -> str | None:
    """Return the first reason why the slot cannot be claimed, or None if it is free."""
    for obstacle in find_obstacles(availability, now, settings):
        if not (is_running and obstacle.kind in IGNORED_WHILE_RUNNING):
            return obstacle.message
    closed = schedule_evaluator.find_closed(availability.slot, schedules, now)
    return closed.message if closed is not None else None


def is_unacknowledged_boot_failure(claim: NodeClaim) -> bool:
    """Return whether the claim's boot failed and the autoscaler has not acknowledged that yet."""
    return (
        claim.phase is ClaimPhase.FAILED
        and claim.status.reason in BOOT_FAILURE_REASONS
        and names.ANNOTATION_FAILURE_ACKNOWLEDGED_AT not in claim.metadata.annotations
    )


def _instance_state(claim: NodeClaim) -> InstanceState:
    if claim.deleting:
        return InstanceState.DELETING
    return InstanceState.RUNNING if claim.phase is ClaimPhase.READY else InstanceState.CREATING


def _instance_id(objects: PoolObjects, slot: Node, claim: NodeClaim) -> str:
    """Return the node's provider ID, or a placeholder until there is one. The autoscaler compares IDs exactly.

    A node left over from an earlier boot is ignored until it is Ready. The autoscaler then sees an unregistered
    instance, as it does if there is no node.
    """
    node = objects.nodes.get(claim.status.node_name or slot.spec.kubernetes_node_name)
    if node is None or not node.spec.provider_id or not is_node_of_current_boot(claim, node):
        return claim_provider_id(claim)
    return node.spec.provider_id


def is_node_of_current_boot(claim: NodeClaim, node: CoreNode | None) -> bool:
    """Return whether the node belongs to this claim, and is not left over from an earlier boot.

    This is stricter than `is_node_ready_or_new` while the claim waits for its power-on. A node that is older
    than the claim then does not count even if it is Ready, because a node stays Ready for a while after its machine
    powers off.
    """
    if claim.phase is ClaimPhase.READY:
        return True
    awaits_power_on = claim.phase in {None, ClaimPhase.PENDING} and source_of(claim) not in {ADOPTION, MANUAL_POWER_ON}
    return is_registered_since_claim(claim, node) if awaits_power_on else is_node_ready_or_new(claim, node)


def is_reused_node_starting(claim: NodeClaim, node: CoreNode | None) -> bool:
    """Return whether the node is from an earlier boot and has not passed the readiness gate in this one.

    The autoscaler expects only young nodes to become ready. It would count this node as broken or full, and request a
    second machine for the same pods. A Ready node that waits for a user is not starting, because that can take days.
    """
    if node is None or claim.phase is ClaimPhase.READY or is_registered_since_claim(claim, node):
        return False
    if observed_power(node) is PowerState.OFF:
        return True
    return claim.phase is ClaimPhase.BOOTING and not has_lasting_cordon(node)


def is_node_ready_or_new(claim: NodeClaim, node: CoreNode | None) -> bool:
    """Return whether the node is Ready or at least as new as the claim. Any other counts as an earlier boot's."""
    return is_registered_since_claim(claim, node) or observed_power(node) is PowerState.ON


def is_registered_since_claim(claim: NodeClaim, node: CoreNode | None) -> bool:
    """Return whether the node is at least as new as the claim. Return True if either has no creation time."""
    if node is None:
        return False
    claim_created = claim.metadata.creation_timestamp
    node_created = node.metadata.creation_timestamp
    return claim_created is None or node_created is None or node_created >= claim_created


def _failure_text(slot: Node, claim: NodeClaim) -> str:
    detail = f": {claim.status.message}" if claim.status.message else ""
    return f"slot {slot.name}, claim {claim.name}: {claim.status.reason}{detail}"
