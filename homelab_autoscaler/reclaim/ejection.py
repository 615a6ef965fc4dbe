"""Clearing a machine for its owner, as fast as the API server takes it.

Every write of a step is made in one go and waits for nothing: power Jobs, the agent's marks, cordon, pods, claims,
schedules. Only then the outcomes are followed, each for half a minute at most; after that it is told what is left, and
the machine is its owner's all the same. Guarantee: each step can be repeated, whoever made the one before.
Never: a power command, a process of the owner's, another node.
Source: finos/5-spot, emergency reclaim, "Sequence of operations".
"""

from __future__ import annotations

import threading
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.v2alpha1 import Reason, ReclaimCondition, ReclaimSource
from homelab_autoscaler.lifecycle.node_marks import reclaim_patch

if TYPE_CHECKING:
    from datetime import timedelta

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import NodeReclaim
    from homelab_autoscaler.claim.recorder import ClaimRecorder
    from homelab_autoscaler.lifecycle.drain import Drainer
    from homelab_autoscaler.lifecycle.jobs import Jobs
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.lifecycle.volumes import Volumes
    from homelab_autoscaler.reclaim.flip import Flip
    from homelab_autoscaler.reclaim.projection import Projection
    from homelab_autoscaler.reclaim.protection import Protection
    from homelab_autoscaler.runtime import Clock

FOLLOWED: Final = 30.0
"""Seconds for which outcomes are waited for."""
_NAMED: Final = 5


@dataclass(frozen=True, slots=True)
class Cleared:
    """Where an ejection stands.

    Attributes:
        over: nothing is waited for any more.
        conditions: what came of each part.
    """

    over: bool
    conditions: tuple[Condition, ...]


class Ejection:
    """Clears machines of slots.

    Args:
        protection: tells the manager's own pod, which goes last.
        force_after: how long a pod may outstay its end.
    """

    def __init__(
        self,
        *,
        clock: Clock,
        jobs: Jobs,
        marks: NodeMarks,
        drainer: Drainer,
        claims: ClaimRecorder,
        flip: Flip,
        projection: Projection,
        protection: Protection,
        volumes: Volumes,
        force_after: timedelta,
    ) -> None:
        self._clock = clock
        self._jobs = jobs
        self._marks = marks
        self._drainer = drainer
        self._claims = claims
        self._flip = flip
        self._projection = projection
        self._protection = protection
        self._volumes = volumes
        self._force_after = force_after
        self._lock = threading.Lock()
        self._begun: dict[str, float] = {}

    def step(self, scope: SlotScope, reclaim: NodeReclaim, request: str) -> Cleared:
        """Send what is still to be sent, and look what came of it.

        Args:
            scope: the slot; its machine is held.
            reclaim: by which it is.
            request: what tells this request from others.

        Raises:
            ConflictError: node, claim or schedule changed since it was read; the next step decides anew.
            ApiError: the API server does not answer.
        """
        reason = reclaim.spec.reason or "no reason given"
        self.end_jobs(scope)
        left = self._clear_node(scope)
        for claim in scope.claims:
            if claim.live:
                self._claims.fail(claim, Reason.EMERGENCY_RECLAIM, f"the machine went back to its owner: {reason}")
        if reclaim.spec.source is not ReclaimSource.POWER_BUTTON and not reclaim.marked:
            # Whoever gave the machine back meanwhile has enabled its schedule, and that is to stay so.
            for machine in scope.schedules:
                self._flip.off(machine, request, reason)
        running = self._jobs.stop_strays(scope.slot)
        late = self._late(reclaim.uid)
        if scope.node is not None and (late or not left):
            # A pod that moved cannot start while its volume is attached here. Asked last: it lists the whole cluster's.
            left += [f"the VolumeAttachment of {volume}" for volume in self._volumes.leaving(scope.node)]
        return Cleared(
            over=late or not (running or left),
            conditions=(
                _told(ReclaimCondition.JOBS_STOPPED, ["a pod of a power Job"] if running else [], late),
                condition(ReclaimCondition.CORDONED, scope.node is not None, "Cordoned" if scope.node else "NoNode"),
                _told(ReclaimCondition.PODS_GONE, left, late),
            ),
        )

    def end_jobs(self, scope: SlotScope) -> None:
        """Delete the Jobs that would switch the machine: also one that a pass made which began before the reclaim."""
        for job in scope.unfinished(names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN):
            self._jobs.delete(job)

    def keep(self, scope: SlotScope, *, recorded: bool) -> None:
        """Keep a held machine clear: a new node object, or a hand, may have opened it again.

        Args:
            scope: the slot.
            recorded: the slot says that the ejection is over, so that the manager's own pod may go too.
        """
        if scope.node is None:
            return
        node, _ = self._marks.attempt(scope.node, reclaim_patch(scope.node, "NoExecute"))
        self._drainer.eject(node, lambda pod: not recorded and self._protection.goes_last(pod), self._force_after)

    def forget(self, reclaim: NodeReclaim) -> None:
        """The ejection is over."""
        with self._lock:
            self._begun.pop(reclaim.uid, None)

    def _clear_node(self, scope: SlotScope) -> list[str]:
        if scope.node is None:
            return []
        self._projection.bring(scope.node, ())
        node, _ = self._marks.attempt(scope.node, reclaim_patch(scope.node, "NoSchedule"))
        return self._drainer.eject(node, self._protection.goes_last, self._force_after)

    def _late(self, uid: str) -> bool:
        """Whether the outcomes were followed for long enough; by this process, so that a new leader tries as well."""
        now = self._clock.monotonic()
        with self._lock:
            return now - self._begun.setdefault(uid, now) >= FOLLOWED


def _told(kind: ReclaimCondition, left: list[str], late: bool) -> Condition:  # noqa: FBT001 - one caller, one meaning
    if not left:
        return condition(kind, True, "Gone")
    more = len(left) - _NAMED
    text = ", ".join(left[:_NAMED]) + (f" and {more} more" if more > 0 else "")
    return condition(kind, False, "GivenUp" if late else "Leaving", f"still there: {text}")
