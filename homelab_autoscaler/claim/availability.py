"""Determine whether a slot can be claimed, and if not, why."""

from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.claim.attempts import exhausted_until, is_exhausted
from homelab_autoscaler.claim.sources import is_background
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.phase import has_lasting_cordon
from homelab_autoscaler.phase.observation import Observation, observe
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.freeze import FreezeCause, find_machine_freeze
from homelab_autoscaler.slot.power_cut import find_power_cut, unclaimed_since_resume
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode, Job
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict


class ObstacleKind(Enum):
    """The kinds of reason why a slot cannot be claimed."""

    DELETING = auto()
    RECLAIMED = auto()
    KEPT_OFF = auto()
    POWER_CUT = auto()
    CLAIMED = auto()
    POWER_CYCLE_TEST = auto()
    SHARED_NODE = auto()
    SHARED_DEVICE = auto()
    GROUP_CONFLICT = auto()
    NEWER_SCHEMA = auto()
    """The slot cannot be parsed, for example because it uses a driver of a newer version of the operator."""
    EXHAUSTED = auto()
    HOST_UNAVAILABLE = auto()
    CORDONED = auto()
    ON = auto()
    KUBELET_ALIVE = auto()
    POWER_ACTION_RUNNING = auto()


ENDED_BY_SHUTDOWN: Final = frozenset(
    {
        ObstacleKind.CLAIMED,
        ObstacleKind.ON,
        ObstacleKind.KUBELET_ALIVE,
        ObstacleKind.POWER_ACTION_RUNNING,
    }
)
"""The obstacles that disappear when a shutdown succeeds."""
IGNORED_WHILE_RUNNING: Final = frozenset({ObstacleKind.CLAIMED, ObstacleKind.ON})
"""The obstacles that do not apply to a machine that `is_running_and_free`."""


@dataclass(frozen=True, slots=True)
class Obstacle:
    """One reason why a slot cannot be claimed now.

    Attributes:
        kind: The machine-readable reason.
        message: The text for users. It is shown after the slot's name and a colon.
        until: When the obstacle ends without a change of any object, or None. Check again at that time.
    """

    kind: ObstacleKind
    message: str
    until: datetime | None = None


@dataclass(frozen=True)
class AvailabilityInput:
    """The objects that determine whether a slot can be claimed.

    Attributes:
        slot: The slot.
        claims: All claims that name the slot.
        jobs: The slot's lifecycle Jobs.
        node: The machine's Kubernetes node, or None if it is not registered.
        reclaimed: The machine's owner has reclaimed it.
        conflicting_slots: The names of other slots with the same `kubernetesNodeName`.
        group: The slot's pool. Without it, only the slot's status tells whether the node is kept.
        lost_device: The conflict in which another slot keeps one of this slot's power devices, if there is one.
    """

    slot: Node
    claims: Sequence[NodeClaim]
    jobs: Sequence[Job]
    node: CoreNode | None
    reclaimed: bool
    conflicting_slots: Sequence[str] = ()
    group: Group | None = None
    lost_device: DeviceConflict | None = None

    @cached_property
    def observation(self) -> Observation:
        """Whether the machine is up and usable, without a read of its kubelet's Lease."""
        return observe(self.slot, self.node, self.group)


def find_obstacles(inputs: AvailabilityInput, now: datetime, settings: Settings) -> Iterator[Obstacle]:
    """Yield every reason why the slot cannot be claimed, the most obvious first.

    A caller that needs only the first reason skips the later checks. Most unavailable slots simply have a claim.
    """
    slot = inputs.slot
    if slot.deleting:
        yield Obstacle(ObstacleKind.DELETING, "it is being deleted")
    if inputs.reclaimed:
        yield Obstacle(ObstacleKind.RECLAIMED, "it is reclaimed by its owner")
    if keep_off := find_keep_off(slot, now):
        yield Obstacle(ObstacleKind.KEPT_OFF, f"it is {keep_off.describe()}", keep_off.until)
    elif freeze := find_machine_freeze(slot, inputs.claims):
        problem = "is paused" if freeze.cause is FreezeCause.PAUSED else "has an unreadable record"
        yield Obstacle(ObstacleKind.KEPT_OFF, f"it {problem}. Run `homelab-autoscaler explain {slot.name}`")
    yield from _power_cut_obstacles(inputs)
    yield from (
        Obstacle(ObstacleKind.CLAIMED, f"it is in use by claim {claim.name}") for claim in inputs.claims if claim.active
    )
    if is_under_test(slot):
        yield Obstacle(ObstacleKind.POWER_CYCLE_TEST, "a power test is running")
    yield from _spec_obstacles(inputs)
    # The attempt limit applies to boots, so a machine that is already usable can be claimed.
    if is_exhausted(slot.status.last_claim, now, settings) and inputs.observation.gate_blocker:
        until = exhausted_until(slot.status.last_claim, settings)
        yield Obstacle(ObstacleKind.EXHAUSTED, "too many of its boots failed in a row", until)
    if problem := reported_host_problem(slot):
        yield Obstacle(ObstacleKind.HOST_UNAVAILABLE, problem)
    yield from _power_obstacles(inputs)


def _spec_obstacles(inputs: AvailabilityInput) -> Iterator[Obstacle]:
    slot = inputs.slot
    if inputs.conflicting_slots:
        yield Obstacle(
            ObstacleKind.SHARED_NODE, f"it has the same node name as slot {', '.join(inputs.conflicting_slots)}"
        )
    if slot.group_conflict:
        yield Obstacle(ObstacleKind.GROUP_CONFLICT, "its two group labels name different pools")
    if inputs.lost_device:
        yield Obstacle(ObstacleKind.SHARED_DEVICE, f"its {inputs.lost_device.problem}")
    if slot.spec.unsupported_reason:
        yield Obstacle(ObstacleKind.NEWER_SCHEMA, f"its spec cannot be read ({slot.spec.unsupported_reason})")


def _power_cut_obstacles(inputs: AvailabilityInput) -> Iterator[Obstacle]:
    # Until the pool is shed, a running machine can still be claimed.
    if (cut := find_power_cut(inputs.group)) and (cut.forbids_claims or inputs.observation.power is PowerState.OFF):
        yield Obstacle(ObstacleKind.POWER_CUT, cut.message)


def is_running_and_free(inputs: AvailabilityInput) -> bool:
    """Return whether a new request can have the machine without another boot, and no workload requests it now."""
    if inputs.group is None or inputs.observation.gate_blocker:
        return inputs.group is not None and _is_booting_in_background(inputs)
    if live := next((claim for claim in inputs.claims if claim.wants_machine), None):
        return is_background(live)
    take_back = TakeBack(inputs.slot, inputs.claims)
    has_resumed = not take_back.released_uid and unclaimed_since_resume(inputs.slot, inputs.group, inputs.claims)
    return bool(has_resumed) or (take_back.is_possible and not take_back.awaits_next_boot)


def _is_booting_in_background(inputs: AvailabilityInput) -> bool:
    """Return whether the machine is booting for a rollout or a maintenance wake, and will then accept pods."""
    is_booting = any(claim.is_starting_up and is_background(claim) for claim in inputs.claims)
    return is_booting and not (inputs.node and has_lasting_cordon(inputs.node))


def _power_obstacles(inputs: AvailabilityInput) -> Iterator[Obstacle]:
    if _is_booting_in_background(inputs):
        return  # A new request shares that boot.
    observation = inputs.observation
    if observation.power is PowerState.ON:
        yield Obstacle(ObstacleKind.ON, "its machine is still on")
    elif observation.is_running:
        yield Obstacle(ObstacleKind.KUBELET_ALIVE, "its kubelet is still sending heartbeats")
    elif cordon := find_cordon_obstacle(inputs.slot, inputs.group, inputs.node):
        yield cordon
    if any(not job.finished for job in inputs.jobs):
        yield Obstacle(ObstacleKind.POWER_ACTION_RUNNING, "one of its Jobs is still running")


def find_cordon_obstacle(slot: Node, group: Group | None, node: CoreNode | None) -> Obstacle | None:
    """Return an obstacle if a foreign cordon would outlast the boot, so that the machine could not accept pods."""
    if node is None or not has_lasting_cordon(node) or not slot.keeps_node(group):
        return None
    message = f"its node is cordoned. To use the machine, run `kubectl uncordon {node.name}`"
    return Obstacle(ObstacleKind.CORDONED, message)
