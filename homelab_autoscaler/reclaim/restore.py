"""Restores the slot and the node after the owner returns a reclaimed machine.

The machine stays on without a claim for the return grace period, because the owner may still be using it. The node
stays unschedulable until a claim needs it, but pods are no longer evicted from it.

A return can be repeated safely with the same start time (`since`). A later start time extends the grace period. The
grace period is written first, because the next reconcile of the slot could otherwise power off the machine while the
owner is using it.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.node.patches import cleanup_patch, returning_patch
from homelab_autoscaler.reclaim.request import clear_request
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_autoscaler.lifecycle.jobs.client import JobClient
    from homelab_autoscaler.lifecycle.node.patches import NodeWriter
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client


class Restorer:
    """Lets returned machines rejoin their pool.

    Args:
        grace_seconds: How long a returned machine stays on without a claim.
    """

    def __init__(self, client: Client, node_writer: NodeWriter, jobs: JobClient, grace_seconds: float) -> None:
        self._client = client
        self._node_writer = node_writer
        self._jobs = jobs
        self._grace = timedelta(seconds=grace_seconds)

    def restore(self, snapshot: SlotSnapshot, since: datetime) -> None:
        """Apply the remaining writes of a return that started at `since`.

        A machine that is confirmed off gets no return grace period, because its owner is not using it.

        Raises:
            ConflictError: The slot has changed since it was read.
        """
        until = format_time(since + self._grace)
        already_set = snapshot.slot.metadata.annotations.get(names.ANNOTATION_RETURN_UNTIL) == until
        if not already_set and not snapshot.decision_input().off_confirmed:
            metadata = {
                "resourceVersion": snapshot.slot.metadata.resource_version,
                "annotations": {names.ANNOTATION_RETURN_UNTIL: until},
            }
            self._client.patch(Node, snapshot.slot.name, snapshot.slot.namespace, MergePatch({"metadata": metadata}))
        for job in snapshot.unfinished_jobs(names.JOB_TYPE_RECLAIM):
            # This is the leave Job. It would otherwise remove the machine from the cluster right after its return.
            self._jobs.delete(job)
        if snapshot.node is not None:
            # If the patch is rejected, the reclaim taint stays on the node, so `finish_missed_return` tries again.
            self._node_writer.try_apply(snapshot.node, returning_patch(snapshot.node))

    def clean_up_node(self, node: CoreNode) -> None:
        """Remove the operator's cordon and taints, and any reclaim request, from a node whose slot was deleted."""
        # A rejected patch is ignored and not retried. The cordon and taints then stay on the node.
        node, _ = self._node_writer.try_apply(node, cleanup_patch(node))
        clear_request(self._client, node)

    def finish_missed_return(self, snapshot: SlotSnapshot) -> bool:
        """Finish returning a machine whose NodeReclaim was force-deleted.

        Such a machine is no longer reclaimed, but its node still has the reclaim taint.

        Returns:
            True if there was such a return. The slot may then have been patched and must be read again.
        """
        node = snapshot.node
        if snapshot.is_reclaimed or node is None:
            return False
        if not any(taint.key == names.TAINT_RECLAIMED for taint in node.spec.taints):
            return False
        self.restore(snapshot, snapshot.now)
        return True
