"""Draining a node: evict what runs there, in steps that never block a pass for long.

DaemonSet pods, mirror pods and finished pods are left alone: they do not keep a machine from going off. Disruption
budgets are respected until the group's drain limit; then the rest is deleted, or the shutdown proceeds over it, as the
group says. Guarantee: a refusal bounds the pod that it concerns. Every pod is tried, and the limit holds whatever is
refused. Source: model section 6 (Shutdown).
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, TooManyRequestsError

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Drain
    from homelab_autoscaler.runtime import Client, Clock

_ENDS_SOON: Final = 3.0
"""Seconds: the one that an ejected pod gets, and what our reading of the server's clock may be off."""
_SIDE_BY_SIDE: Final = 48
"""Deletes that are under way at once: a second wave would wait behind all that the first sets off in the cluster.

Fewer than the connections that the client keeps.
"""
_HANGS_AFTER: Final = timedelta(seconds=10)
"""By how much a pod must have outstayed its own grace before it is named as one that does not go."""


@dataclass(frozen=True, slots=True)
class DrainProgress:
    """Where a drain stands.

    Attributes:
        done: nothing more is waited for.
        waiting: `namespace/name: why` of pods that do not go, sorted, for people. Those that are on their way are not
            among them, so it stays the same from step to step.
        forced: the limit was passed with pods left.
        barred: what is left and not on its way are pods whose eviction is refused for good: nothing is won by asking
            each second.
    """

    done: bool
    waiting: tuple[str, ...] = ()
    forced: bool = False
    barred: bool = False


def keeps_node_busy(pod: Pod) -> bool:
    """Whether a drain has to see this pod off."""
    if pod.status.phase in {"Succeeded", "Failed"} or names.ANNOTATION_MIRROR_POD in pod.metadata.annotations:
        return False
    owner = pod.metadata.controller_owner()
    return owner is None or owner.kind != "DaemonSet"


def _is_budget(error: ApiError) -> bool:
    """Whether a disruption budget said no, and not a server that sheds load: both answer 429."""
    if not isinstance(error, TooManyRequestsError):
        return False
    return error.disruption_budget or "budget" in error.message.lower()


class Drainer:
    """Runs drains, one step at a time."""

    def __init__(self, client: Client, clock: Clock, pass_limit: float) -> None:
        self._client = client
        self._clock = clock
        self._pass_limit = pass_limit

    def left(self, node: CoreNode) -> list[Pod]:
        """What a drain has still to see off, asked of the API server."""
        pods = self._client.list(Pod, field_selector=f"spec.nodeName={node.name}").items
        return sorted((pod for pod in pods if keeps_node_busy(pod)), key=lambda pod: (pod.namespace, pod.name))

    def step(self, node: CoreNode, started_at: datetime, limits: Drain) -> DrainProgress:
        """Evict what is there, as far as one pass may take.

        Args:
            node: the node, cordoned and tainted already.
            started_at: when the drain began; the limit counts from here.
            limits: of the group.
        """
        left = self.left(node)
        if not left:
            return DrainProgress(done=True)
        if self._clock.now() >= started_at + limits.timeout:
            return self._give_up(left, force=limits.force)
        until = self._clock.monotonic() + self._pass_limit
        refused = []
        barred = 0
        # Each step begins elsewhere: pods that a budget keeps must not use up every step's time before the others.
        turn = int((self._clock.now() - started_at).total_seconds() / self._pass_limit) % len(left)
        for pod in [*left[turn:], *left[:turn]]:
            if self._clock.monotonic() >= until:
                break
            why, lasts = (self._hangs(pod), False) if pod.marked else self._evict(pod)
            if why:
                refused.append(f"{pod.namespace}/{pod.name}: {why}")
            barred += lasts
        leaving = sum(pod.marked for pod in left)
        lasting = 0 < barred == len(left) - leaving
        return DrainProgress(done=False, waiting=tuple(sorted(refused)), barred=lasting)

    def eject(self, node: CoreNode, spared: Callable[[Pod], bool], force_after: timedelta) -> list[str]:
        """Delete every pod at once: the machine's owner waits. Budgets are not asked.

        All deletes are sent side by side, with a grace of one second. What is still there after `force_after` goes with
        none, but only from a node that is Ready: of a silent one nobody knows whether the container still runs.

        Args:
            node: the node, cordoned already.
            spared: pods that stay, beside those that no drain touches.
            force_after: how long a pod may outstay its own end.

        Returns:
            Names of what is left, also of what is on its way.
        """
        left = [pod for pod in self.left(node) if not spared(pod)]
        ready = node.condition("Ready")
        now, may_force = self._clock.now(), ready is not None and ready.status == "True"
        due: list[tuple[Pod, int]] = []
        for pod in left:
            ends = pod.metadata.deletion_timestamp
            # A drain may have evicted it with all of its own grace; a second delete shortens that.
            if ends is None or (ends - now).total_seconds() > _ENDS_SOON:
                due.append((pod, 1))
            elif may_force and now >= ends + force_after:
                due.append((pod, 0))
        if due:
            with ThreadPoolExecutor(min(_SIDE_BY_SIDE, len(due)), thread_name_prefix="eject") as threads:
                # Each in a copy of this context: what is refused is told where this pass belongs.
                sent = [threads.submit(copy_context().run, self._remove, pod, grace) for pod, grace in due]
                for one in sent:
                    one.result()
        return [f"{pod.namespace}/{pod.name}" for pod in left]

    def _remove(self, pod: Pod, grace: int) -> None:
        """Delete one pod; a refusal bounds this pod alone."""
        try:
            self._client.delete(Pod, pod.name, pod.namespace, uid=pod.uid, grace_period=grace)
        except (NotFoundError, ConflictError):
            return
        except ApiError as error:
            if not error.status:
                raise

    def _evict(self, pod: Pod) -> tuple[str, bool]:
        """Ask for the eviction; why it was refused, "" if it was not, and whether that lasts."""
        try:
            self._client.evict(pod)
        except (NotFoundError, ConflictError):
            return "", False
        except ApiError as error:
            if _is_budget(error):
                return "a disruption budget does not allow its eviction yet", False
            return f"its eviction failed: {error.message}", error.refused
        return "", False

    def _hangs(self, pod: Pod) -> str:
        """Why a pod that is being deleted is still there; "" while its own grace lasts."""
        end = pod.metadata.deletion_timestamp
        if end is None or self._clock.now() < end + _HANGS_AFTER:
            return ""
        held = f", held by finalizers {', '.join(pod.metadata.finalizers)}" if pod.metadata.finalizers else ""
        return f"it should have ended by {format_time(end)}{held}"

    def _give_up(self, left: list[Pod], *, force: bool) -> DrainProgress:
        """Past the limit nothing is waited for; what stays is named, with the reason."""
        named = [
            f"{pod.namespace}/{pod.name}: past the drain limit{self._delete(pod) if force else ''}" for pod in left
        ]
        return DrainProgress(done=True, waiting=tuple(named), forced=True)

    def _delete(self, pod: Pod) -> str:
        """Delete a pod that outstayed the limit; what to add about it.

        An answer that refuses bounds this pod alone. No answer at all ends the step: the next one tries again.
        """
        if pod.marked:
            return f", {why}" if (why := self._hangs(pod)) else ""
        try:
            self._client.delete(Pod, pod.name, pod.namespace, uid=pod.uid)
        except (NotFoundError, ConflictError):
            return ""
        except ApiError as error:
            if not error.status:
                raise
            return f", and its deletion was refused: {error.message}"
        return ""
