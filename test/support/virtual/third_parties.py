"""Simulates other actors in the cluster: a cloud controller manager and another owner of a slot's lock."""

from typing import TYPE_CHECKING, Any

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import ApiError, MergePatch

if TYPE_CHECKING:
    from virtual.cluster import VirtualCluster

UNINITIALIZED_TAINT = {"key": names.TAINT_UNINITIALIZED, "value": "true", "effect": "NoSchedule"}
"""The taint that a kubelet with `--cloud-provider=external` registers with."""


class CloudController:
    """A cloud controller manager that sets a new Node's provider ID and removes its taint in one write.

    Args:
        cluster: The cluster to run in.
        after: Seconds until it initializes a new Node.

    Attributes:
        errors: The messages of the API errors that its writes caused.
    """

    def __init__(self, cluster: VirtualCluster, after: float = 20.0) -> None:
        self.errors: list[str] = []
        self._cluster = cluster
        self._after = after
        self._due: dict[str, float] = {}
        cluster.spawn(self._run())

    async def _run(self) -> None:
        while True:
            await self._cluster.time.sleep(1)
            for node in self._cluster.client.list(CoreNode).items:
                if any(taint.key == names.TAINT_UNINITIALIZED for taint in node.spec.taints):
                    due = self._due.setdefault(node.uid, self._cluster.seconds + self._after)
                    if self._cluster.seconds >= due:
                        self._initialize(node)

    def _initialize(self, node: CoreNode) -> None:
        others = [taint.to_json() for taint in node.spec.taints if taint.key != names.TAINT_UNINITIALIZED]
        spec: dict[str, Any] = {"providerID": f"cloud://zone-a/{node.name}", "taints": others or None}
        metadata = {"resourceVersion": node.metadata.resource_version}
        try:
            self._cluster.client.patch(CoreNode, node.name, None, MergePatch({"metadata": metadata, "spec": spec}))
        except ApiError as error:
            self.errors.append(error.message)


def add_foreign_lock(
    cluster: VirtualCluster, kind: str, seconds: float, owner: str = "somebody/99", *, lease: str = ""
) -> None:
    """Lock slot "m" for `seconds` as another owner. `lease` is the UID of that owner's Lease, if any."""
    lock_annotations: dict[str, str | None] = {
        names.ANNOTATION_LOCK: kind,
        names.ANNOTATION_LOCK_OWNER: owner,
        names.ANNOTATION_LOCK_TIMESTAMP: format_time(cluster.clock.now()),
        names.ANNOTATION_LOCK_TIMEOUT: f"{seconds}",
        names.ANNOTATION_LOCK_LEASE: f"{lease}/{owner}" if lease else None,
    }
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": lock_annotations}}))
