"""Clearing a node before its machine goes off: nothing new may land there, and what runs there is seen off.

The same question is asked twice: by each step of the drain, which does what is missing, and by the second read just
before the power command, which only asks. Guarantee: a machine with a living kubelet is not switched off before its
node is closed and empty, or the drain limit of its claim, else of its group, has passed. The limit counts from an
instant that stands on the slot, so it comes whatever is refused, and whatever hands do to the node. Non-guarantee: a
pod that is bound to the node past the scheduler between that question and the power-off goes down with the machine.
Source: model section 6 (Shutdown).
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import condition
from homelab_api.control_plane import control_plane_marker
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.node_marks import (
    closed,
    drain_patches,
    drain_started_at,
    reopened,
)
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Drain
    from homelab_autoscaler.lifecycle.drain import Drainer, DrainProgress
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.volumes import Volumes
    from homelab_autoscaler.runtime import EventRecorder
    from homelab_autoscaler.settings import Settings

_NAMED_PODS: Final = 3
"""How many pods a message names."""


@dataclass(frozen=True, slots=True)
class Uncleared:
    """Why the machine may not go off yet.

    Attributes:
        again_at: when the next step is due.
        conditions: of the slot: what is waited for, and what ends the wait.
        detaching_since: when the wait for volumes began, to be kept on the slot.
    """

    again_at: datetime
    conditions: tuple[Condition, ...] = ()
    detaching_since: datetime | None = None


def drain_since(scope: SlotScope) -> datetime | None:
    """Since when the slot's owner, or the slot itself, is drained for; None if no drain has begun.

    The instant on the slot counts. The taint is for a drain that began before there was one.
    """
    ledger = ShutdownLedger.read(scope.slot)
    if ledger.asker != (scope.owner.uid if scope.owner else ""):
        return None
    since = ledger.drain_since
    if since is None and ledger.job_name and scope.node is not None:
        since = drain_started_at(scope.node)
    return since if since is not None and since <= scope.now else None


def drain_limit(scope: SlotScope) -> timedelta | None:
    """How long pods may take to leave where the owning claim has a limit of its own; None where the pool's counts.

    Whoever ends a claim may set one, and somebody more urgent may follow. So once the drain has begun, the one that it
    goes by is kept on the slot, and only a shorter one takes its place.
    """
    own = scope.owner.spec.drain_timeout if scope.owner else None
    if drain_since(scope) is None:
        return own
    kept = scope.ledger.drain_limit
    goes_by = scope.group.spec.drain.timeout if kept is None and scope.group else kept
    return own if own is not None and (goes_by is None or own <= goes_by) else kept


def drain_rules(scope: SlotScope) -> Drain | None:
    """How the slot's machine is drained: as its pool says, within the limit of the claim; None without a pool."""
    if scope.group is None:
        return None
    rules, limit = scope.group.spec.drain, drain_limit(scope)
    return rules if limit is None else rules.model_copy(update={"timeout": limit})


class NodeClearing:
    """Clears nodes, one step at a time.

    Args:
        own_node: the Kubernetes node that runs this manager; "" if that is not known.
    """

    def __init__(
        self,
        marks: NodeMarks,
        drainer: Drainer,
        volumes: Volumes,
        recorder: EventRecorder,
        settings: Settings,
        *,
        own_node: str = "",
    ) -> None:
        self._marks = marks
        self._drainer = drainer
        self._volumes = volumes
        self._events = recorder
        self._settings = settings
        self._own_node = own_node

    def protected(self, scope: SlotScope) -> str:
        """Why the machine must not be switched off at all; "" if it may be."""
        node = scope.node
        if node is None or scope.slot.spec.allow_control_plane:
            return ""
        if marker := control_plane_marker(node):
            return f"node {node.name} has a control-plane role ({marker}): set spec.allowControlPlane to power it off"
        if self._own_node and node.name == self._own_node:
            return f"node {node.name} runs this manager: move the manager, or set spec.allowControlPlane"
        return ""

    def objection(self, scope: SlotScope) -> str:
        """The drain's own question, with facts read just now: what is left to do; "" if the machine may go off."""
        node, limits, since = scope.node, drain_rules(scope), drain_since(scope)
        if not scope.drain_due or node is None or limits is None:
            return ""
        if since is not None and scope.now >= since + limits.timeout:
            return ""
        if not closed(node):
            return f"node {node.name} is not cordoned"
        left = self._drainer.left(node)
        return f"on node {node.name} runs {_some([f'{pod.namespace}/{pod.name}' for pod in left])}" if left else ""

    def step(self, scope: SlotScope, since: datetime | None, *, told: bool = False) -> Uncleared | None:
        """Close the node and see off what runs there; None when its machine may go off.

        Args:
            scope: of the pass.
            since: when the drain began.
            told: an earlier step came to this end already, and has said what it left.

        Raises:
            ConflictError: the node changed since it was read; the next step decides anew.
        """
        node, limits = scope.node, drain_rules(scope)
        if not scope.drain_due or node is None or limits is None:
            return None
        since = since or scope.now
        ends = since + limits.timeout
        node, refusal = self._close(scope, node, since)
        if not closed(node) and scope.now < ends:
            # What is evicted from an open node comes back to it.
            return self._not_closed(scope, node, refusal, limits, ends)
        try:
            progress = self._drainer.step(node, since, limits)
        except ApiError as error:
            if not error.refused:
                raise
            return self._unseen(scope, node, error, ends, told=told)
        still_open = "" if closed(node) or refusal is None else f"it could not be cordoned: {refusal.message}"
        graced = progress.forced and _has_grace(scope, limits)
        if (progress.forced or still_open) and not told:
            named = "; ".join(part for part in (still_open, _some(progress.waiting, "; ")) if part)
            once = (format_time(since),) if graced else None
            self._events.event(scope.slot, "Warning", events.DRAIN_FORCED, f"node {node.name}: {named}", dedupe=once)
        if graced and not told and scope.now < ends + timedelta(seconds=self._settings.forced_pod_wait):
            return Uncleared(scope.now + timedelta(seconds=self._settings.drain_pass))
        if progress.done:
            return None
        pause = self._settings.finalizer_poll if progress.barred else self._settings.drain_pass
        return Uncleared(min(scope.now + timedelta(seconds=pause), ends), _blocked(progress, limits, ends))

    def detached(self, scope: SlotScope, since: datetime | None) -> Uncleared | None:
        """Wait for the volumes of the pods that left: only a kubelet that lives lets them go. None when that is over.

        A claim that ends without waiting for pods does not wait for their volumes either.

        Args:
            scope: of the pass; its node is cleared.
            since: when this wait began; None if it did not.
        """
        node = scope.node
        if node is None or not scope.drain_due or drain_limit(scope) == timedelta():
            return None
        attached = self._volumes.leaving(node)
        if not attached:
            return None
        since = since if since is not None and since <= scope.now else scope.now.replace(microsecond=0)
        until = since + timedelta(seconds=self._settings.detach_wait)
        named = f"volumes are attached to node {node.name} whose pods have left: {_some(attached)}"
        if scope.now >= until:
            text = f"{named}; the machine is switched off with them"
            self._events.event(scope.slot, "Warning", events.VOLUMES_ATTACHED, text)
            return None
        text = f"{named}; waited for until {format_time(until)}, then the machine is switched off with them"
        entry = condition(SlotCondition.DRAIN_BLOCKED, True, events.VOLUMES_ATTACHED, text)
        pause = timedelta(seconds=min(self._settings.drain_pass * 5, self._settings.finalizer_poll))
        return Uncleared(min(until, scope.now + pause), (entry,), since)

    # --- the cordon ---------------------------------------------------------------------------------------------

    def _close(self, scope: SlotScope, node: CoreNode, since: datetime) -> tuple[CoreNode, ApiError | None]:
        """Cordon and taint; where both together are refused, each of the two: one of them is enough."""
        again = reopened(node)
        refusal: ApiError | None = None
        for patch in drain_patches(node, since):
            node, error = self._marks.attempt(node, patch)
            if error is None:
                if again and node.spec.unschedulable:
                    text = f"somebody uncordoned node {node.name} while it is drained: cordoned again"
                    self._events.event(scope.slot, "Warning", events.CORDON_RESTORED, text)
                return node, None if refusal is None or closed(node) else refusal
            refusal = refusal or error
            if not error.refused:
                break
        return node, refusal

    def _not_closed(
        self, scope: SlotScope, node: CoreNode, refusal: ApiError | None, limits: Drain, ends: datetime
    ) -> Uncleared:
        why = refusal.message if refusal else "its cordon did not hold"
        text = f"node {node.name} cannot be cordoned: {why}. It is tried until {format_time(ends)}: {_end_of(limits)}"
        entry = condition(SlotCondition.DRAIN_BLOCKED, True, events.CORDON_REFUSED, text)
        self._events.event(scope.slot, "Warning", events.CORDON_REFUSED, text)
        lasts = refusal is not None and refusal.refused
        pause = self._settings.finalizer_poll if lasts else self._settings.drain_pass
        return Uncleared(min(ends, scope.now + timedelta(seconds=pause)), (entry,))

    def _unseen(
        self, scope: SlotScope, node: CoreNode, refusal: ApiError, ends: datetime, *, told: bool
    ) -> Uncleared | None:
        """What runs there cannot be asked: waited for like pods that do not go, and no longer than they."""
        text = f"the pods on node {node.name} cannot be listed: {refusal.message}"
        if scope.now >= ends:
            if not told:
                text = f"{text}; the machine is switched off with what is left there"
                self._events.event(scope.slot, "Warning", events.DRAIN_FORCED, text)
            return None
        text = (
            f"{text}. It is tried until {format_time(ends)}: then the machine is switched off with what is left there"
        )
        entry = condition(SlotCondition.DRAIN_BLOCKED, True, "PodsNotEvicted", text)
        return Uncleared(min(ends, scope.now + timedelta(seconds=self._settings.finalizer_poll)), (entry,))


def _has_grace(scope: SlotScope, limits: Drain) -> bool:
    """Whether pods that were deleted at the limit are waited for: a device may take their power within a second."""
    return scope.slot.spec.shutdown_pod_spec is None and limits.force and bool(limits.timeout)


def _some(entries: list[str] | tuple[str, ...], between: str = ", ") -> str:
    """The first few, and how many more there are."""
    more = len(entries) - _NAMED_PODS
    return between.join(entries[:_NAMED_PODS]) + (f" and {more} more" if more > 0 else "")


def _end_of(limits: Drain) -> str:
    """What happens at the limit, as a rule that is true whatever is refused by then."""
    if limits.force:
        return "then what is left there is deleted, as far as the API server allows, and the machine is switched off"
    return "then the machine is switched off with what is left there"


def _blocked(progress: DrainProgress, limits: Drain, ends: datetime) -> tuple[Condition, ...]:
    """What keeps a drain from ending, and what ends it: nobody should have to guess at a machine that only drains."""
    if not progress.waiting:
        return ()
    text = f"{_some(progress.waiting, '; ')}: waited for until {format_time(ends)}; {_end_of(limits)}"
    return (condition(SlotCondition.DRAIN_BLOCKED, True, "PodsNotEvicted", text),)
