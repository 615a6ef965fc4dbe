"""Evicts or deletes the pods on a Node, in steps that do not block a reconcile for long.

DaemonSet pods, mirror pods and finished pods are skipped. `PodEvictor.step` respects PodDisruptionBudgets, and
`PodEvictor.force` does not. `policy.py` decides which one applies.

The ejection in a reclaim (`PodEvictor.eject`) deletes the pods immediately and ignores PodDisruptionBudgets.

A denied request affects only its own pod. The other pods are still tried.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import copy_context
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.partial import UNKNOWN_NAME
from homelab_autoscaler.runtime import ApiError, ConflictError, IncompleteListError, NotFoundError, TooManyRequestsError
from homelab_autoscaler.slot.empty_dirs import why_eviction_loses_data
from homelab_autoscaler.slot.ignored_pods import is_instance_manager

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.runtime import Client, Clock

_SHORT_GRACE_SECONDS: Final = 3.0
"""`eject` does not shorten the grace period of a terminating pod that has at most this many seconds left.

This is the one second that `eject` itself grants, plus an allowance for clock skew against the API server.
"""
_MAX_CONCURRENT_DELETES: Final = 48
"""High enough to send all deletes in one batch, and lower than the client's connection pool size.

A second batch would queue behind the cluster activity that the first one causes.
"""
OBJECT_NAME: Final = re.compile(r"[a-z0-9][-.a-z0-9]{0,252}")
"""A pod can refer to an owner or a PVC by any text, even one that cannot be part of a URL."""
_PROTECTED: Final = "the node is protected, so no pod is evicted"
_LAST_REPLICA: Final = ". Longhorn may have the only healthy replica of a volume on this node"
_STUCK_AFTER: Final = timedelta(seconds=10)
"""How long a pod must outlive its grace period before it is reported as stuck."""


@dataclass(frozen=True, slots=True)
class EvictionProgress:
    """The result of one eviction step.

    Attributes:
        blocking_pods: Sorted `namespace/name: reason` entries for users. Pods that are terminating normally are left
            out, so the list is stable between steps.
        all_denied: Eviction is persistently denied for every pod that is not yet terminating, so frequent retries are
            pointless.
    """

    blocking_pods: tuple[str, ...] = ()
    all_denied: bool = False


class _PodBlocker(NamedTuple):
    """The reason that a pod does not leave the Node, and whether that reason is a persistent API denial."""

    reason: str
    is_denied: bool = False


def needs_eviction(pod: Pod) -> bool:
    """Return whether a drain has to remove this pod."""
    if pod.ended or names.ANNOTATION_MIRROR_POD in pod.metadata.annotations:
        return False
    owner = pod.metadata.controller_owner()
    return owner is None or owner.kind != "DaemonSet"


def needs_ejection(pod: Pod) -> bool:
    """Return whether a reclaim has to remove this pod. Unlike a drain, it spares only built-in DaemonSets.

    A pod's author can name any owner. The garbage collector verifies only owners that it can look up, and it deletes
    the pod of a missing owner with the grace period that the author chose.
    """
    owner = pod.metadata.controller_owner()
    if owner is None or owner.kind != "DaemonSet" or pod.ended:
        return needs_eviction(pod)
    return pod.deleting or owner.api_version != "apps/v1" or not OBJECT_NAME.fullmatch(owner.name)


def unfinished_pods_selector(node_name: str) -> str:
    """Return the field selector for the Node's pods that have not finished."""
    # A standalone machine has no node name, and an empty one would select all unscheduled pods.
    return f"spec.nodeName={node_name or UNKNOWN_NAME},status.phase!=Succeeded,status.phase!=Failed"


def list_unfinished_pods(
    client: Client, node_name: str, *, resume: bool = False
) -> tuple[Sequence[Pod], IncompleteListError | None]:
    """Return the Node's unfinished pods, uncached. If they are only a part, also return the error that reports it.

    Only a caller that removes the pods may set `resume`, because the next such call skips them.
    """
    try:
        return client.list_bounded(Pod, unfinished_pods_selector(node_name), resume=resume).items, None
    except IncompleteListError as error:
        return error.items, error


def find_pods_with_data(client: Client, node_name: str, group: Group | None) -> dict[str, str]:
    """Return `why_eviction_loses_data` for the Node's pods that have such a reason, by UID. The read is uncached."""
    from homelab_api.core.scheduling import PodManifest  # noqa: PLC0415 - would slow down `status`

    try:
        pods = client.list_bounded(PodManifest, unfinished_pods_selector(node_name)).items
    except IncompleteListError as error:
        pods = list(error.items)
    return {pod.uid: reason for pod in pods if (reason := why_eviction_loses_data(pod, group))}


def has_pod_or_unknown(client: Client, node_name: str, matches: Callable[[Pod], bool]) -> bool:
    """Return whether an unfinished pod on the Node matches. True if the pods cannot be listed."""
    try:
        pods, incomplete = list_unfinished_pods(client, node_name)
    except ApiError:
        return True
    return incomplete is not None or any(map(matches, pods))


def is_node_empty(client: Client, node_name: str) -> bool:
    """Return whether a drain has no pod to remove. False if the pods cannot be listed."""
    return not has_pod_or_unknown(client, node_name, needs_eviction)


def is_overdue(pod: Pod, now: datetime) -> bool:
    """Return whether the pod is still terminating well after its grace period, so that it may never disappear."""
    grace_ends_at = pod.metadata.deletion_timestamp
    return grace_ends_at is not None and now >= grace_ends_at + _STUCK_AFTER


def _is_pdb_violation(error: ApiError) -> bool:
    """Return whether a 429 response comes from a PodDisruptionBudget and not from API server load shedding."""
    return isinstance(error, TooManyRequestsError) and (error.disruption_budget or "budget" in error.message.lower())


class PodEvictor:
    """Removes the pods from a Node.

    Args:
        step_seconds: The time limit of one call to `step`.
        is_protected: Returns whether the pods of the Node with this name must stay.
    """

    def __init__(self, client: Client, clock: Clock, step_seconds: float, is_protected: Callable[[str], bool]) -> None:
        self._is_protected = is_protected
        self._client = client
        self._clock = clock
        self._step_seconds = step_seconds

    def remaining_pods(
        self, node_name: str, must_go: Callable[[Pod], bool] = needs_eviction, *, resume: bool = False
    ) -> tuple[list[Pod], IncompleteListError | None]:
        """List the pods that still have to be removed, by default in a drain. See `list_unfinished_pods`."""
        pods, incomplete = list_unfinished_pods(self._client, node_name, resume=resume)
        return sorted(filter(must_go, pods), key=lambda pod: (pod.namespace, pod.name)), incomplete

    def find_pods_with_data(self, node_name: str, group: Group | None) -> dict[str, str]:
        """Return why evicting each of the Node's pods with data in an `emptyDir` would lose it, by UID."""
        return find_pods_with_data(self._client, node_name, group)

    def step(
        self, node_name: str, remaining: Sequence[Pod], started_at: datetime, kept: Mapping[str, str]
    ) -> EvictionProgress:
        """Evict as many pods as the time limit of one step allows.

        Args:
            node_name: The Node of the pods.
            remaining: The pods to evict. There is at least one.
            started_at: When the drain began.
            kept: The reason for each of those pods that must not be evicted, by UID.
        """
        if self._is_protected(node_name):
            return EvictionProgress(blocking_pods=(_PROTECTED,), all_denied=True)
        step_deadline = self._clock.monotonic() + self._step_seconds
        blockers: dict[str, _PodBlocker] = {}
        # Start at a different pod each time, so that pods blocked by a PodDisruptionBudget do not use up every step.
        step_number = int((self._clock.now() - started_at).total_seconds() / self._step_seconds)
        offset = step_number % len(remaining)
        for pod in [*remaining[offset:], *remaining[:offset]]:
            if self._clock.monotonic() >= step_deadline:
                break
            blocker = _PodBlocker(kept[pod.uid]) if pod.uid in kept else None
            if blocker := blocker or (self._check_terminating(pod) if pod.deleting else self._evict(pod)):
                blockers[f"{pod.namespace}/{pod.name}"] = blocker
        denied_count = sum(blocker.is_denied for blocker in blockers.values())
        return EvictionProgress(
            blocking_pods=tuple(sorted(f"{name}: {blocker.reason}" for name, blocker in blockers.items())),
            all_denied=0 < denied_count == sum(not pod.deleting for pod in remaining),
        )

    def eject(self, node: CoreNode, keep: Callable[[Pod], bool], force_after: timedelta) -> list[str]:
        """Delete all pods immediately for a reclaim, ignoring PodDisruptionBudgets.

        The deletes are sent concurrently with a grace period of one second. Pods that remain after `force_after` are
        force-deleted, but only if the Node is Ready. On any other Node their containers may still be running.

        Args:
            node: The Node, already cordoned.
            keep: Selects pods to keep, in addition to those that every reclaim skips.
            force_after: How long a pod may remain after its grace period has ended.

        Returns:
            The `namespace/name` of every pod that still existed, including terminating ones.

        Raises:
            IncompleteListError: Only a part of the pods was handled. Call this again for the next part.
        """
        remaining, incomplete = self.remaining_pods(
            node.name, lambda pod: needs_ejection(pod) and not keep(pod), resume=True
        )
        now = self._clock.now()
        deletions: list[tuple[Pod, int]] = []  # Each pod with its grace period in seconds.
        for pod in remaining:
            grace_ends_at = pod.metadata.deletion_timestamp
            # An earlier drain may have evicted the pod with its full grace period. A second delete shortens it.
            if grace_ends_at is None or (grace_ends_at - now).total_seconds() > _SHORT_GRACE_SECONDS:
                deletions.append((pod, 1))
            elif node.is_ready and now >= grace_ends_at + force_after:
                deletions.append((pod, 0))
        if deletions and not self._is_protected(node.name):
            self._delete_concurrently(deletions)
        if incomplete is not None:
            raise incomplete
        return [f"{pod.namespace}/{pod.name}" for pod in remaining]

    def _delete_concurrently(self, deletions: list[tuple[Pod, int]]) -> None:
        workers = min(_MAX_CONCURRENT_DELETES, len(deletions))
        with ThreadPoolExecutor(workers, thread_name_prefix="eject") as executor:
            # Threads do not inherit context variables, which attribute a denied request to this reconcile's slot.
            futures = [executor.submit(copy_context().run, self._delete, pod, grace) for pod, grace in deletions]
            for future in futures:
                future.result()

    def _delete(self, pod: Pod, grace: int | None = None) -> str:
        """Delete one pod. Return the message of an error response, or "", so that it does not affect the other pods."""
        try:
            with suppress(NotFoundError, ConflictError):  # The pod is gone, or a new pod has its name.
                self._client.delete(Pod, pod.name, pod.namespace, uid=pod.uid, grace_period=grace)
        except ApiError as error:
            if not error.status:  # There was no HTTP response.
                raise
            return error.message
        return ""

    def _evict(self, pod: Pod) -> _PodBlocker | None:
        """Request the pod's eviction. Return None if it was accepted or the pod is gone."""
        try:
            self._client.evict(pod)
        except NotFoundError, ConflictError:
            return None
        except ApiError as error:
            if _is_pdb_violation(error):
                cause = _LAST_REPLICA if is_instance_manager(pod) else ""
                return _PodBlocker(f"a PodDisruptionBudget blocks its eviction{cause}")
            return _PodBlocker(f"eviction failed: {error.message}", is_denied=error.refused)
        return None

    def _check_terminating(self, pod: Pod) -> _PodBlocker | None:
        """Return a blocker if a terminating pod is overdue, otherwise None."""
        grace_ends_at = pod.metadata.deletion_timestamp
        if grace_ends_at is None or not is_overdue(pod, self._clock.now()):
            return None
        finalizer_note = f" (finalizers: {', '.join(pod.metadata.finalizers)})" if pod.metadata.finalizers else ""
        return _PodBlocker(
            f"still terminating after its grace period ended at {format_time(grace_ends_at)}{finalizer_note}"
        )

    def force(self, node_name: str, remaining: Sequence[Pod]) -> list[str]:
        """Evict the pods, and delete those whose eviction fails. Return a `namespace/name: result` entry for each."""
        if remaining and self._is_protected(node_name):
            return [_PROTECTED]
        return [f"{pod.namespace}/{pod.name}: not evicted in time{self._force_out(pod)}" for pod in remaining]

    def _force_out(self, pod: Pod) -> str:
        """Evict or else delete one pod. Return a suffix for its entry.

        An error response affects only this pod. A connection error aborts the step, and the next step retries.
        """
        if pod.deleting:
            blocker = self._check_terminating(pod)
            return "" if blocker is None else f", {blocker.reason}"
        error = self._delete(pod) if self._evict(pod) else ""
        return error and f", and its deletion was denied: {error}"
