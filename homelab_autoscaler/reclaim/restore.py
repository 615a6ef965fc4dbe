"""Restores the slot and the node after the owner returns a reclaimed machine.

The machine stays on without a claim for the return grace period, because the owner may still be using it. The node
stays unschedulable until a claim needs it, but pods are no longer evicted from it. A node that is never powered off,
such as a control plane node, is uncordoned immediately.

A return can be repeated safely with the same start time (`since`). A later start time extends the grace period. The
grace period is written first, because the next reconcile of the slot could otherwise power off the machine while the
owner is using it.
"""

from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeReclaim, ReclaimSource
from homelab_autoscaler.lifecycle.node.patches import cleanup_patch, returning_patch
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.runtime import NotFoundError, patch_metadata
from homelab_autoscaler.slot.reclaim_request import return_grace_end

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client

_SAME_RETURN_WINDOW: Final = timedelta(minutes=1)
"""A retry within this time does not extend the grace period. That write would trigger the next retry immediately."""


def end_reclaim(client: Client, reclaim: NodeReclaim) -> None:
    """Delete the NodeReclaim, after recording on it that the operator and not a user has ended it.

    Raises:
        ConflictError: The NodeReclaim has changed since it was read.
    """
    with suppress(NotFoundError):
        if names.ANNOTATION_ENDED_BY_OPERATOR not in reclaim.metadata.annotations:
            patch_metadata(client, reclaim, {"annotations": {names.ANNOTATION_ENDED_BY_OPERATOR: "true"}})
        client.delete(NodeReclaim, reclaim.name, reclaim.namespace, uid=reclaim.uid)


def _return_annotations(snapshot: SlotSnapshot, since: datetime, grace: timedelta) -> dict[str, str]:
    """Return the annotations that the slot still needs for a return that started at `since`.

    There is no grace period if the machine is confirmed off, or if the operator ends a PowerButton reclaim. Nor does
    an automatic return start one during *off*, if its end would let that mode power off the owner's machine.
    """
    until, reclaim = format_time(since + grace), snapshot.reclaim
    already_set = snapshot.slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL) == until
    is_automatic = reclaim is not None and names.ANNOTATION_ENDED_BY_OPERATOR in reclaim.metadata.annotations
    is_from_button = reclaim is not None and reclaim.spec.source is ReclaimSource.POWER_BUTTON
    stays_with_owner = is_automatic and (is_from_button or (snapshot.keep_off and snapshot.is_left_to_owner))
    if already_set or stays_with_owner or snapshot.decision_input().off_confirmed:
        return {}
    return {names.ANNOTATION_RETURN_UNTIL: until}


class Restorer:
    """Lets returned machines rejoin their pool.

    Args:
        grace_seconds: How long a returned machine stays on without a claim.
    """

    def __init__(self, deps: Dependencies) -> None:
        self._client, self._node_writer, self._jobs = deps.client, deps.node_writer, deps.jobs
        self._grace = timedelta(seconds=deps.settings.return_grace)

    def restore(self, snapshot: SlotSnapshot, since: datetime) -> None:
        """Apply the remaining writes of a return that started at `since`.

        Raises:
            ApiError: A write failed, for example because the slot or the node has changed since it was read.
        """
        if annotations := _return_annotations(snapshot, since, self._grace):
            patch_metadata(self._client, snapshot.slot, {"annotations": annotations})
        for job in snapshot.unfinished_jobs(names.JOB_TYPE_RECLAIM):
            # This is the leave Job. It would otherwise remove the machine from the cluster right after its return.
            self._jobs.delete(job)
        if (node := snapshot.node) is not None:
            # A protected node is not powered off, so without a claim it would stay cordoned forever.
            patch = cleanup_patch(node) if self._node_writer.protection_reason(node) else returning_patch(node)
            self._node_writer.apply(node, patch)

    def clean_up_node(self, node: CoreNode) -> None:
        """Remove the operator's cordon and taints, and any reclaim request, from a node whose slot was deleted.

        Raises:
            ApiError: A write failed.
        """
        clear_request(self._client, self._node_writer.apply(node, cleanup_patch(node)))

    def finish_missed_return(self, snapshot: SlotSnapshot) -> bool:
        """Finish returning a machine whose NodeReclaim was force-deleted, or whose node has become protected.

        Such a machine is no longer reclaimed, but its node still has the reclaim taint.

        Returns:
            True if there was such a return. The slot may then have been patched and must be read again.
        """
        node = snapshot.node
        if snapshot.is_reclaimed or node is None:
            return False
        if not any(taint.key == names.TAINT_RECLAIMED for taint in node.spec.taints):
            return False
        if snapshot.namespace_conflict:
            return False  # The taint may belong to a reclaim of the other namespace's slot.
        until = return_grace_end(snapshot.slot)
        is_retry = until is not None and timedelta() <= snapshot.now + self._grace - until < _SAME_RETURN_WINDOW
        self.restore(snapshot, until - self._grace if until is not None and is_retry else snapshot.now)
        return True
