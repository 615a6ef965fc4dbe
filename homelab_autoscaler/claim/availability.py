"""What keeps a slot from being claimed now. Each obstacle is a sentence, because it ends up before people.

Source: model section 9 (IncreaseSize) and 13.10 (a spent streak).
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.claim import debt
from homelab_autoscaler.claim.attempts import exhausted
from homelab_autoscaler.claim.slot_debt import SlotDebt, owed_by_slot
from homelab_autoscaler.phase import power

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode, Job
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.settings import Settings


class Cause(StrEnum):
    """What kind of obstacle it is."""

    LEAVING = "leaving"
    HELD = "held"
    CLAIMED = "claimed"
    REHEARSED = "rehearsed"
    PAUSED = "paused"
    SHARED_NODE = "shared-node"
    TOO_NEW = "too-new"
    EXHAUSTED = "exhausted"
    ON = "on"
    SPEAKS = "speaks"
    JOB = "job"
    OWED = "owed"


@dataclass(frozen=True, slots=True)
class Obstacle:
    """Why a slot cannot be claimed now.

    Attributes:
        cause: for programs.
        text: for people; it reads after the slot's name and a colon.
    """

    cause: Cause
    text: str


@dataclass(frozen=True, slots=True)
class SlotFacts:
    """What is known about one slot when it is judged.

    Attributes:
        slot: the slot.
        claims: every claim that names it.
        jobs: its lifecycle Jobs.
        node: its machine's node, None if there is none.
        held: a NodeReclaim names it.
        rivals: other slots that name the same Kubernetes node.
    """

    slot: Node
    claims: Sequence[NodeClaim]
    jobs: Sequence[Job]
    node: CoreNode | None
    held: bool
    rivals: Sequence[str] = ()


def obstacles(facts: SlotFacts, now: datetime, settings: Settings) -> Iterator[Obstacle]:
    """Every obstacle, the plainest first, lazily: most slots that are not free have a claim."""
    slot = facts.slot
    if slot.marked:
        yield Obstacle(Cause.LEAVING, "it is being deleted")
    if facts.held:
        yield Obstacle(Cause.HELD, "its owner has the machine")
    yield from (Obstacle(Cause.CLAIMED, f"claim {claim.name} has it") for claim in facts.claims if claim.live)
    if names.ANNOTATION_REHEARSAL in slot.metadata.annotations:
        yield Obstacle(Cause.REHEARSED, "it is being rehearsed")
    if slot.spec.paused:
        yield Obstacle(Cause.PAUSED, "it is paused")
    if facts.rivals:
        yield Obstacle(Cause.SHARED_NODE, f"it names the same node as slot {', '.join(facts.rivals)}")
    if slot.spec.too_new:
        yield Obstacle(Cause.TOO_NEW, f"it counts as on ({slot.spec.too_new})")
    if exhausted(slot.status.last_claim, now, settings):
        yield Obstacle(Cause.EXHAUSTED, "its boots have failed too often")
    yield from _of_machine(facts)


def _of_machine(facts: SlotFacts) -> Iterator[Obstacle]:
    ready = facts.node.condition("Ready") if facts.node else None
    if power(facts.node) is PowerState.ON:
        yield Obstacle(Cause.ON, "its machine is still on")
    elif ready is not None and ready.status == "False":
        # Only a kubelet itself says False. Once it is silent, the node lifecycle controller says Unknown.
        yield Obstacle(Cause.SPEAKS, "its kubelet has not gone silent yet")
    if any(not job.finished for job in facts.jobs):
        yield Obstacle(Cause.JOB, "a lifecycle Job is under way")
    if any(in_debt(claim, facts) for claim in facts.claims):
        yield Obstacle(Cause.OWED, "its last shutdown is not proven")
    if owed_by_slot(facts.slot, facts.claims, facts.jobs) is not None:
        text = "its machine was asked to start, its claim is gone, and no shutdown is proven"
        yield Obstacle(Cause.OWED, text)


def in_debt(claim: NodeClaim, facts: SlotFacts) -> bool:
    """Whether the claim may have switched its machine on and nothing has proven that it is off again."""
    ready = facts.node.condition("Ready") if facts.node else None
    silent = ready is not None and ready.status == "Unknown" and ready.reason == "NodeStatusUnknown"
    return debt.in_debt(claim, facts.jobs, gone_silent=silent, record=SlotDebt.read(facts.slot))
