"""Finds the volumes that are attached to a Node that is being shut down.

A clean detach needs a running kubelet, so the power-off waits for volumes to detach. A volume that is still
attached afterwards is unavailable to other pods until Kubernetes force-detaches it, six minutes after the kubelet
stopped. The Node is kept that long, because the VolumeAttachments refer to it.
"""

from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final

from homelab_api.core import PersistentVolumeClaim, Pod, VolumeAttachment
from homelab_autoscaler.lifecycle.drain.eviction import OBJECT_NAME, list_unfinished_pods, needs_eviction
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.runtime.errors import suppress_denial

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_autoscaler.runtime import Client


_MAX_PVC_READS: Final = 100
"""A pod can name thousands of PVCs. The volumes of those that are not read are awaited until the wait times out."""


class VolumeReader:
    """Reads volume attachments from the API server on demand, without a cache."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def attached(self, node: CoreNode) -> list[str] | None:
        """Return the names of the volumes attached to the Node.

        VolumeAttachments have no field selector for the Node, so all of them are listed. If the list is denied, the
        result is None, so that the shutdown can continue. `ErrorReporter` reports the denial.
        """
        with suppress_denial():
            attachments = self._client.list(VolumeAttachment).items
            return sorted(attachment.volume for attachment in attachments if attachment.spec.node_name == node.name)
        return None

    def awaiting_detach(self, node: CoreNode) -> list[str]:
        """Return the attached volumes that should detach, leaving out those of pods that stay on the Node."""
        return self.unused(node, self.attached(node) or [])

    def unused(self, node: CoreNode, attached: list[str]) -> list[str]:
        """Return the volumes in `attached` that no pod that stays on the Node uses."""
        if not attached:
            return []
        pods, _ = list_unfinished_pods(self._client, node.name)  # The volumes of unread pods are awaited.
        # A pod is leaving only if the drain has to remove it and it is already terminating.
        staying_pods = [pod for pod in pods if not (pod.deleting and needs_eviction(pod))]
        in_use = set(self._volumes_of(staying_pods))
        return [volume for volume in attached if volume not in in_use]

    def _volumes_of(self, pods: Iterable[Pod]) -> Iterable[str]:
        """Yield the names of the pods' PersistentVolumes. Skip a PVC that is missing or may not be read."""
        claims = ((pod.namespace, name) for pod in pods for name in pod.pvc_names if OBJECT_NAME.fullmatch(name))
        for namespace, name in islice(claims, _MAX_PVC_READS):
            with suppress_denial(), suppress(NotFoundError):
                yield self._client.get(PersistentVolumeClaim, name, namespace).spec.volume_name
