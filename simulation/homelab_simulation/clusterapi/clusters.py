"""The part of Cluster API's Cluster controller that deletes the Machines of a deleted Cluster.

The Cluster remains until no Machine is left, including Machines that are created during the deletion. A client that
keeps creating Machines therefore blocks the deletion forever. Paused Clusters are ignored.
"""

from typing import TYPE_CHECKING, Final, override

from homelab_simulation.clusterapi.providers import remove_finalizer
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.client import ignore_not_found
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from homelab_simulation.clusterapi.kinds import ClusterApiKinds
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

FINALIZER: Final = "cluster.cluster.x-k8s.io"


def cluster_key(machine: JsonObject) -> ObjectKey:
    """Return the key of the Cluster that a Machine belongs to."""
    return objects.namespace(machine), str(objects.spec(machine)["clusterName"])


class ClusterController(Controller[ObjectKey]):
    """Adds a finalizer to each Cluster. When a Cluster is deleted, deletes its Machines and then the finalizer."""

    component = "cluster-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet, kinds: ClusterApiKinds) -> None:
        super().__init__(client, clock, informers)
        self._kinds = kinds
        self._machines = self.informer(kinds.machine)
        self._machines.on_change(lambda old, new: self.queue.add(cluster_key(new or old or {})))
        self.informer(kinds.cluster).on_change(
            lambda _, new: self.queue.add(objects.key(new)) if new is not None else None
        )

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Add the finalizer to a Cluster, or advance its deletion."""
        target = resources.path(self._kinds.cluster, *key)
        cluster = await ignore_not_found(self.client.get(target))
        if cluster is None or objects.spec(cluster).get("paused"):
            return None
        finalizers = objects.finalizers(cluster)
        if not objects.is_deleting(cluster):
            if FINALIZER not in finalizers:
                metadata = {
                    "finalizers": [*finalizers, FINALIZER],
                    "resourceVersion": objects.metadata(cluster)["resourceVersion"],
                }
                await self.client.patch(target, {"metadata": metadata})
            return None
        remaining = [machine for machine in self._machines.items() if cluster_key(machine) == key]
        for machine in remaining:
            if not objects.is_deleting(machine):
                await ignore_not_found(self.client.delete(resources.path(self._kinds.machine, *objects.key(machine))))
        if not remaining:
            await remove_finalizer(self.client, target, FINALIZER)
        return None
