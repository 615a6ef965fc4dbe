"""One look at a pool: the objects that a person wants to see together, and what they say about each slot.

Everything here is for people. Texts are made from reports (status, conditions, Jobs, pods) and nothing acts on them.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, TypeVar

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Call, ClaimPhase, Group, GroupCondition, Node, NodeClaim, SlotPhase
from homelab_autoscaler.claim.job_identity import job_type, slot_name
from homelab_autoscaler.claim.slot_lock import read_lock
from homelab_autoscaler.claim.standstill import Cause
from homelab_autoscaler.lifecycle import words
from homelab_autoscaler.lifecycle.scopes import slot_of_machine
from homelab_autoscaler.phase import owning_claim, unusable
from homelab_autoscaler.runtime import KindNotServedError
from homelab_autoscaler.schedule.of_slot import SlotHours
from homelab_autoscaler.schedule.reading import Readings

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.runtime import Client, Clock

T = TypeVar("T", bound=KubeObject)
_LONG_AGO = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class Snapshot:
    """Objects as of about one moment; the lists are not from one resourceVersion, so that they may disagree a little.

    Attributes:
        pods: of every namespace, since any may run on a machine.
        at: when it was taken, by the server's clock.
    """

    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    jobs: tuple[Job, ...] = ()
    pods: tuple[Pod, ...] = ()
    schedules: tuple[ScheduledMachine, ...] = ()
    at: datetime = _LONG_AGO


@dataclass(frozen=True, slots=True)
class SlotView:
    """A row of the table.

    Attributes:
        power: what is known of the machine, in the words of `lifecycle.words`; "" of a slot that was not looked at.
        claim: name of the live claim that owns the slot, "" if there is none.
        withdrawn: that claim is being withdrawn.
        since: when the phase last changed, None if never reported.
        why: the reason for the present phase, or what it waits for, in words.
    """

    slot: str
    group: str
    phase: str
    power: str
    claim: str
    withdrawn: bool
    since: datetime | None
    why: str


def take(client: Client, namespace: str | None, clock: Clock | None = None) -> Snapshot:
    """Read everything now, uncached.

    Args:
        client: to read with.
        namespace: the pools'; None for all.
        clock: the server's, as far as it is known; None for this computer's.

    Raises:
        ApiError: the server refused or did not answer.
    """
    return Snapshot(
        groups=tuple(client.list(Group, namespace).items),
        slots=tuple(client.list(Node, namespace).items),
        claims=tuple(client.list(NodeClaim, namespace).items),
        nodes=tuple(client.list(CoreNode).items),
        jobs=tuple(client.list(Job, namespace).items),
        pods=tuple(client.list(Pod).items),
        schedules=_known(client, ScheduledMachine, namespace),
        at=clock.now() if clock is not None else datetime.now(UTC),
    )


def take_what_is_left(client: Client, namespace: str | None) -> Snapshot:
    """What can still be read of a pool that is being taken away: a kind that the server does not know is empty.

    Pods are not read.

    Raises:
        ApiError: the server refused or did not answer.
    """
    return Snapshot(
        groups=_known(client, Group, namespace),
        slots=_known(client, Node, namespace),
        claims=_known(client, NodeClaim, namespace),
        nodes=tuple(client.list(CoreNode).items),
        jobs=_known(client, Job, namespace),
    )


def _known(client: Client, kind: type[T], namespace: str | None) -> tuple[T, ...]:
    """The objects of a kind; none where the server does not know it."""
    try:
        return tuple(client.list(kind, namespace).items)
    except KindNotServedError:
        return ()


def slot_views(snapshot: Snapshot) -> list[SlotView]:
    """One row per slot, by group and name."""
    ordered = sorted(snapshot.slots, key=lambda slot: (slot.namespace, slot.group, slot.name))
    return [_view(slot, snapshot) for slot in ordered]


def only_watched(group: Group | None) -> bool:
    """Whether the pool's manager said last that it only watches."""
    said = group.status.conditions if group is not None else ()
    found = next((entry for entry in said if entry.type == GroupCondition.FROZEN), None)
    return found is not None and found.status == "True" and found.reason == Cause.WATCHING


def live_claim(slot: Node, claims: Iterable[NodeClaim]) -> NodeClaim | None:
    """The live claim that owns the slot, or None."""
    own = [claim for claim in claims if claim.slot_name == slot.name and claim.namespace == slot.namespace]
    owner = owning_claim(own)
    return owner if owner is not None and owner.live else None


def _view(slot: Node, snapshot: Snapshot) -> SlotView:
    claim = live_claim(slot, snapshot.claims)
    status = slot.status
    return SlotView(
        slot=slot.name,
        group=slot.group,
        phase=status.phase or "",
        power=_power(slot, claim, snapshot),
        claim=claim.name if claim else "",
        withdrawn=claim is not None and claim.marked,
        since=status.last_transition_time,
        why=_why(slot, claim, snapshot),
    )


def _power(slot: Node, claim: NodeClaim | None, snapshot: Snapshot) -> str:
    if slot.status.phase is None:
        return ""
    node = next((node for node in snapshot.nodes if node.name == _node_name(slot, claim)), None)
    return words.of_node(node, switched_off=claim is None and words.switched_off(slot))


def _why(slot: Node, claim: NodeClaim | None, snapshot: Snapshot) -> str:  # noqa: PLR0911 - one per phase
    trouble = _trouble(slot, claim)
    if trouble:
        return trouble
    node = next((node for node in snapshot.nodes if node.name == _node_name(slot, claim)), None)
    jobs = [job for job in snapshot.jobs if _is_of(job, slot) and not job.finished]
    match slot.status.phase:
        case None:
            return "not looked at yet: does a manager run?"
        case SlotPhase.OFF:
            return _why_off(slot, snapshot)
        case SlotPhase.PENDING:
            return f"asked for by {_asker(claim)}"
        case SlotPhase.BOOTING:
            return _why_booting(slot, node, jobs, snapshot)
        case SlotPhase.READY:
            return f"asked for by {_asker(claim)}, {_count(_guests(node, snapshot), 'pod')}"
        case SlotPhase.DRAINING:
            return _why_draining(node, jobs, snapshot)
        case SlotPhase.RECLAIMED:
            return "in its owner's hands"


_SERIOUS = (
    "UnknownGroup",
    "InvalidSlot",
    "NeedsHuman",
    "PowerUnknown",
    "PowerFlapping",
    "Exhausted",
    "Protected",
    "WrongMachine",
    "Locked",
    "Waiting",
)


def _trouble(slot: Node, claim: NodeClaim | None) -> str:
    conditions = [*slot.status.conditions, *(claim.status.conditions if claim else ())]
    for kind in _SERIOUS:
        found = next((entry for entry in conditions if entry.type == kind and entry.status == "True"), None)
        if found is not None:
            return f"{kind}: {found.message or found.reason}"
    return ""


def _why_off(slot: Node, snapshot: Snapshot) -> str:
    if slot.spec.paused:
        return "paused: no claims are offered"
    own = [machine for machine in snapshot.schedules if f"{slot.namespace}/{slot.name}" in slot_of_machine(machine)]
    closed = SlotHours(Readings()).closed(own, snapshot.at)
    if closed is not None:
        return f"not offered: {closed.text}"
    lock = read_lock(slot)
    if lock is not None:
        return f"offered last: locked for {lock.described()}"
    last = slot.status.last_claim
    if last is None:
        return "never used"
    return f"last claim {last.phase}{f' ({last.reason})' if last.reason else ''}"


def _why_booting(slot: Node, node: CoreNode | None, jobs: list[Job], snapshot: Snapshot) -> str:
    if jobs:
        return f"{_kind(jobs[0])} Job {'waits for its release' if jobs[0].suspended else 'runs'}"
    group = next((group for group in snapshot.groups if group.name == slot.group), None)
    taints = group.spec.node_readiness_taints if group else ()
    return unusable(node, taints) or "the node is usable; the claim is about to be ready"


def _why_draining(node: CoreNode | None, jobs: list[Job], snapshot: Snapshot) -> str:
    if jobs:
        return f"{_kind(jobs[0])} Job {'waits for its release' if jobs[0].suspended else 'runs'}"
    guests = _guests(node, snapshot)
    if guests:
        return f"nobody wants it; {_count(guests, 'pod')} to leave"
    return "nobody wants it; waits until the machine is surely off"


def _asker(claim: NodeClaim | None) -> str:
    if claim is None:
        return "nobody any more"
    until = claim.spec.expires_at
    return {
        Call.INCREASE_SIZE: "the autoscaler",
        Call.MANUAL: f"hand until {until:%a %d %b %H:%M} UTC" if until else "hand",
        Call.SCHEDULE: "a schedule",
        Call.ADOPT: "adoption (it was on)",
    }[claim.spec.call]


def _kind(job: Job) -> str:
    return job_type(job) or "lifecycle"


def _is_of(job: Job, slot: Node) -> bool:
    return (job.namespace, slot_name(job)) == (slot.namespace, slot.name)


def _node_name(slot: Node, claim: NodeClaim | None) -> str:
    return (claim.status.node_name if claim else "") or slot.spec.kubernetes_node_name


def _guests(node: CoreNode | None, snapshot: Snapshot) -> int:
    """Pods on the node that are not over yet; pods of DaemonSets belong to the machine and do not count."""
    if node is None:
        return 0
    return sum(
        pod.spec.node_name == node.name
        and pod.status.phase not in ("Succeeded", "Failed")
        and all(owner.kind != "DaemonSet" for owner in pod.metadata.owner_references)
        for pod in snapshot.pods
    )


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"


def counts(snapshot: Snapshot) -> dict[ClaimPhase, int]:
    """How many claims are in each phase."""
    return {phase: sum(claim.phase is phase for claim in snapshot.claims) for phase in ClaimPhase}
