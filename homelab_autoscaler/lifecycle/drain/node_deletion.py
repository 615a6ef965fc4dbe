"""Deletes the Kubernetes Node of a machine that is confirmed off.

The deletion waits for attached volumes, which refer to the Node. That wait times out. An event reports anything that is
left behind.
"""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.node.memory import remember_node
from homelab_autoscaler.runtime import ApiError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.drain.volumes import VolumeReader
    from homelab_autoscaler.lifecycle.node.retention import NodeRetention
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.settings import Settings


class NodeDeleter:
    """Deletes the Nodes of machines that are confirmed off."""

    def __init__(
        self,
        client: Client,
        *,
        nodes: NodeWriter,
        retention: NodeRetention,
        volumes: VolumeReader,
        recorder: EventRecorder,
        settings: Settings,
    ) -> None:
        self._client = client
        self._nodes = nodes
        self.retention = retention
        self._volumes = volumes
        self._recorder = recorder
        self._settings = settings

    def delete_or_wait(self, snapshot: SlotSnapshot, off_since: datetime | None) -> datetime | None:
        """Delete the slot's Node, unless `NodeRetention` keeps it.

        Args:
            snapshot: The slot's snapshot. The machine is confirmed off.
            off_since: When the machine went off. The wait for volumes ends `node_detach_wait` seconds later. If None,
                there is no wait.

        Returns:
            When to requeue, or None if there is nothing more to wait for. The Node may still exist.

        Raises:
            ConflictError: The Node changed since it was read. The machine may be running again.
        """
        node = snapshot.node
        if node is None or node.deleting or not self.retention.may_delete(snapshot, node):
            return None
        deadline = snapshot.now if off_since is None else off_since + timedelta(seconds=self._settings.node_detach_wait)
        if attached := self._volumes.attached(node):
            message = (
                f"volumes are still attached to node {node.name}: {', '.join(attached)}. The Node object is deleted "
                f"when they detach, or at {format_time(deadline)}"
            )
            self._recorder.event(snapshot.slot, "Warning", events.VOLUMES_ATTACHED, message)
            if snapshot.now < deadline:
                return min(deadline, snapshot.now + timedelta(seconds=self._settings.retry_interval))
        try:
            remember_node(self._client, self._recorder, snapshot)
            self._nodes.delete(node)
        except ApiError as error:
            if not error.refused:
                raise
            message = f"cannot delete node {node.name}: {error.message}. Run `kubectl delete node {node.name}`"
            self._recorder.event(snapshot.slot, "Warning", events.NODE_DELETION_DENIED, message)
        return None
