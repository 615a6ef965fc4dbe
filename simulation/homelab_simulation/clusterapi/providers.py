"""The bootstrap and infrastructure controllers of a simulated Cluster API provider.

SimulatedBootstrap is the provider's bootstrap config, like KubeadmConfig. SimulatedChassis is its infrastructure
machine, like AWSMachine.
"""

import asyncio
from typing import TYPE_CHECKING, Any, Final, override

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.client import ignore_not_found
from kube_sandbox.framework.controller import Controller
from kube_sandbox.kubelet.kubelet import Kubelet
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import SimulatedRuntime

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_simulation.clusterapi.kinds import ClusterApiKinds
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.cluster.timings import Timings
    from kube_sandbox.framework.informer import InformerSet

_FINALIZER: Final = "simulatedchassis.infrastructure.cluster.x-k8s.io"
_BOOT_SECONDS: Final = 30
_STOP_SECONDS: Final = 2


def owning_machine(obj: JsonObject) -> ObjectKey | None:
    """Return the key of the Machine that controls an object, or None."""
    owner = objects.controller_of(obj)
    return (objects.namespace(obj), str(owner["name"])) if owner and owner.get("kind") == "Machine" else None


class BootstrapController(Controller[ObjectKey]):
    """Marks a SimulatedBootstrap as ready as soon as a Machine owns it."""

    component = "simulated-bootstrap-controller"

    def __init__(self, client: ApiClient, clock: SandboxClock, informers: InformerSet, kinds: ClusterApiKinds) -> None:
        super().__init__(client, clock, informers)
        self._kinds = kinds
        self._bootstraps = self.informer(kinds.bootstrap)
        self._bootstraps.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Report in the status that the bootstrap data is available."""
        bootstrap = self._bootstraps.get(key)
        if bootstrap is None or owning_machine(bootstrap) is None or objects.status(bootstrap).get("dataSecretName"):
            return None
        ready: JsonObject = (
            {"ready": True} if self._kinds.is_v1beta1 else {"initialization": {"dataSecretCreated": True}}
        )
        body = {"status": {"dataSecretName": objects.name(bootstrap), **ready}}
        await self.client.patch(resources.path(self._kinds.bootstrap, *key, sub="status"), body)
        return None


class ChassisController(Controller[ObjectKey]):
    """Boots a simulated machine with a kubelet for each SimulatedChassis, and stops it on deletion.

    `spec.fault` injects a failure:

    * `Fails` reports a failure in the status and does not boot.
    * `Hangs` never boots.
    * `NoNode` boots without a kubelet.
    * `NeverStops` keeps the finalizer until the fault is removed.
    * `NeedsOwner` keeps the finalizer unless a Machine owns the object.
    """

    component = "simulated-chassis-controller"

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        informers: InformerSet,
        kinds: ClusterApiKinds,
        timings: Timings,
        *,
        client_for: Callable[[str], ApiClient],
    ) -> None:
        """Create the controller. `client_for` returns the client of a kubelet, given its user name."""
        super().__init__(client, clock, informers)
        self._client_for = client_for
        self._kinds = kinds
        self._timings = timings
        self._kubelet_tasks: dict[str, asyncio.Task[None]] = {}
        self._chassis = self.informer(kinds.chassis)
        self._machines = self.informer(kinds.machine)
        self._chassis.on_change(self._chassis_changed)
        # This assumes that a Machine has the same name as its SimulatedChassis.
        self._machines.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)

    def _chassis_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        if new is not None:
            self.queue.add(objects.key(new))
        elif old is not None:
            self._stop_kubelet(objects.uid(old))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Advance the boot or deletion of one machine."""
        chassis = self._chassis.get(key)
        if chassis is None:
            return None
        if objects.is_deleting(chassis):
            return await self._reconcile_delete(chassis)
        if _FINALIZER not in objects.finalizers(chassis):
            metadata = {
                "finalizers": [*objects.finalizers(chassis), _FINALIZER],
                "resourceVersion": objects.metadata(chassis)["resourceVersion"],
            }
            self._chassis.observe(await self._patch(key, {"metadata": metadata}))
            return None  # The change queues the chassis again.
        owner = owning_machine(chassis)
        machine = self._machines.get(owner) if owner is not None else None
        if machine is None or not (objects.spec(machine).get("bootstrap") or {}).get("dataSecretName"):
            return None  # A machine can only boot after its bootstrap data is available.
        return await self._boot(chassis)

    async def _boot(self, chassis: JsonObject) -> float | None:
        """Start the kubelet `bootSeconds` after the chassis was created. Until then, return the seconds that remain."""
        key, spec = objects.key(chassis), objects.spec(chassis)
        match spec.get("fault"):
            case "Fails":
                failure = {"failureReason": "CreateError", "failureMessage": "the chassis does not respond"}
                await self._patch(key, {"status": failure}, sub="status")
                return None
            case "Hangs":
                return None
        created_at = objects.parse_time(objects.metadata(chassis).get("creationTimestamp"))
        elapsed = 0.0 if created_at is None else (self.clock.now() - created_at).total_seconds()
        remaining = spec.get("bootSeconds", _BOOT_SECONDS) / self._timings.factor - elapsed
        if remaining > 0:
            return float(remaining)
        # The provider ID is stable, so a recreated machine matches a Node left over from an earlier one.
        namespace, name = key
        provider_id = f"simulated://{namespace}/{name}"
        if spec.get("fault") != "NoNode" and objects.uid(chassis) not in self._kubelet_tasks:
            kubelet = self._new_kubelet(NodeSpec(name, provider_id=provider_id))
            task = asyncio.get_running_loop().create_task(kubelet.run(), name=f"kubelet {name}")
            self._kubelet_tasks[objects.uid(chassis)] = task
        if spec.get("providerID") != provider_id:
            await self._patch(key, {"spec": {"providerID": provider_id}})
        ready: JsonObject = {"ready": True} if self._kinds.is_v1beta1 else {"initialization": {"provisioned": True}}
        await self._patch(key, {"status": ready}, sub="status")
        return None

    async def _reconcile_delete(self, chassis: JsonObject) -> float | None:
        """Stop the kubelet after `stopSeconds` and remove the finalizer. Power state is not modeled here."""
        if _FINALIZER not in objects.finalizers(chassis) or objects.spec(chassis).get("fault") == "NeverStops":
            return None
        if objects.spec(chassis).get("fault") == "NeedsOwner" and owning_machine(chassis) is None:
            return None
        deleted_at = objects.parse_time(objects.metadata(chassis)["deletionTimestamp"])
        waited = 0.0 if deleted_at is None else (self.clock.now() - deleted_at).total_seconds()
        remaining = objects.spec(chassis).get("stopSeconds", _STOP_SECONDS) / self._timings.factor - waited
        if remaining > 0:
            return float(remaining)
        self._stop_kubelet(objects.uid(chassis))
        await remove_finalizer(self.client, resources.path(self._kinds.chassis, *objects.key(chassis)), _FINALIZER)
        return None

    def _new_kubelet(self, node: NodeSpec) -> Kubelet:
        client = self._client_for(f"system:node:{node.name}")
        return Kubelet(
            client,
            self.clock,
            node,
            SimulatedRuntime(self.clock, default_delay=1.0 / self._timings.factor),
            self._timings.kubelet,
        )

    def _stop_kubelet(self, uid: str) -> None:
        task = self._kubelet_tasks.pop(uid, None)
        if task is not None:
            task.cancel()

    async def _patch(self, key: ObjectKey, body: Any, sub: str | None = None) -> JsonObject:
        """Patch a SimulatedChassis, or its subresource `sub`."""
        return await self.client.patch(resources.path(self._kinds.chassis, *key, sub=sub), body)

    async def close(self) -> None:
        """Stop the kubelets of all machines."""
        tasks = list(self._kubelet_tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._kubelet_tasks.clear()


async def remove_finalizer(client: ApiClient, target: str, finalizer: str) -> None:
    """Remove a finalizer from the latest version of an object.

    Raises:
        ApiStatusError: With code 409 if the object changed concurrently. The caller should retry.
    """
    live = await ignore_not_found(client.get(target))
    if live is None or finalizer not in objects.finalizers(live):
        return
    remaining = [entry for entry in objects.finalizers(live) if entry != finalizer]
    version = objects.metadata(live)["resourceVersion"]
    await ignore_not_found(client.patch(target, {"metadata": {"finalizers": remaining, "resourceVersion": version}}))
