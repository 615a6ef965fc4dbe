"""Cluster API's Machine controller, as seen by a client that creates and deletes Machines.

On creation, the Machine adopts its bootstrap and infrastructure objects and waits for both. It then waits for a node
with its provider ID. The infrastructure object is a SimulatedChassis, which the code calls `chassis`.

On deletion, these steps run in order: wait for pre-drain hooks, drain the node, wait for volumes to detach, wait for
pre-terminate hooks, then delete the infrastructure object, the bootstrap object and the node. The Machine's timeouts
limit the drain and the detach. A timeout that is 0 or unset means no limit.

A Machine that is paused, or whose Cluster is missing or paused, is not reconciled, even when it is being deleted. If
the Cluster has no `controlPlaneRef` or is being deleted, the first three steps are skipped and the node is not deleted.

Not simulated: control planes made of Machines, MachineDrainRules, version conversion and health checks.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, override

from homelab_api.meta import parse_duration
from homelab_simulation.clusterapi.clusters import cluster_key
from homelab_simulation.clusterapi.drain import drain, volume_attachments
from homelab_simulation.clusterapi.providers import owning_machine, remove_finalizer
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.objects import ObjectKey
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import ignore_not_found
from kube_sandbox.framework.controller import Controller

if TYPE_CHECKING:
    from homelab_simulation.clusterapi.kinds import ClusterApiKinds
    from kube_sandbox.apimachinery.types import JsonObject, ResourceInfo
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.informer import InformerSet

FINALIZER: Final = "machine.cluster.x-k8s.io"
SKIP_DRAIN: Final = "machine.cluster.x-k8s.io/exclude-node-draining"
SKIP_DETACH: Final = "machine.cluster.x-k8s.io/exclude-wait-for-node-volume-detach"
_CLUSTER_NAME_LABEL: Final = "cluster.x-k8s.io/cluster-name"
_PAUSED: Final = "cluster.x-k8s.io/paused"
_REQUEUE_SECONDS: Final = 20.0
"""Seconds between retries of an unfinished step, such as a drain or a volume detach check."""


class MachineController(Controller[ObjectKey]):
    """Provisions and deletes Machines."""

    component = "machine-controller"

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        informers: InformerSet,
        kinds: ClusterApiKinds,
        speedup: float,
        *,
        node_client: ApiClient,
        nodes: InformerSet,
    ) -> None:
        """Create the controller. `speedup` is how many times faster than real time the simulation runs.

        `node_client` and `nodes` are for the cluster that the machines join.
        """
        super().__init__(client, clock, informers)
        self._kinds = kinds
        self._requeue_seconds = _REQUEUE_SECONDS / speedup
        self._machines = self.informer(kinds.machine)
        self._node_client = node_client
        self._nodes = nodes.get(resources.NODES)
        self.informer(kinds.cluster).on_change(lambda old, new: self._cluster_changed(new or old))
        self._machines.on_change(lambda _, new: self.queue.add(objects.key(new)) if new is not None else None)
        for resource in (kinds.bootstrap, kinds.chassis):
            self.informer(resource).on_change(self._provider_object_changed)
        self._nodes.on_change(lambda _, new: self._node_changed(new))

    def _provider_object_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        """Queue the Machine of a bootstrap or infrastructure object."""
        obj = new or old or {}
        # An object that is not adopted yet is assumed to have the same name as its Machine.
        self.queue.add(owning_machine(obj) or objects.key(obj))

    def _cluster_changed(self, cluster: JsonObject | None) -> None:
        for machine in self._machines.items():
            if cluster is not None and cluster_key(machine) == objects.key(cluster):
                self.queue.add(objects.key(machine))

    def _node_changed(self, node: JsonObject | None) -> None:
        provider_id = objects.spec(node).get("providerID") if node is not None else None
        if not provider_id:
            return
        for machine in self._machines.items():
            if objects.spec(machine).get("providerID") == provider_id:
                self.queue.add(objects.key(machine))

    @override
    async def sync(self, key: ObjectKey) -> float | None:
        """Advance the provisioning or deletion of one Machine."""
        machine = await ignore_not_found(self.client.get(resources.path(self._kinds.machine, *key)))
        if machine is None:
            return None
        cluster = await ignore_not_found(self.client.get(resources.path(self._kinds.cluster, *cluster_key(machine))))
        if cluster is None or objects.spec(cluster).get("paused") or _PAUSED in objects.annotations(machine):
            return None
        if objects.is_deleting(machine):
            if FINALIZER not in objects.finalizers(machine):
                return None
            has_control_plane = bool(objects.spec(cluster).get("controlPlaneRef")) and not objects.is_deleting(cluster)
            return await self._reconcile_delete(machine, has_control_plane=has_control_plane)
        return await self._reconcile_normal(machine)

    async def _reconcile_normal(self, machine: JsonObject) -> float | None:
        """Provision a Machine: adopt its bootstrap and infrastructure objects and copy what they report."""
        spec = objects.spec(machine)
        labels = {_CLUSTER_NAME_LABEL: spec["clusterName"]}
        is_labeled = objects.labels(machine).get(_CLUSTER_NAME_LABEL) == spec["clusterName"]
        if FINALIZER not in objects.finalizers(machine) or not is_labeled:
            metadata = {
                "finalizers": [*(entry for entry in objects.finalizers(machine) if entry != FINALIZER), FINALIZER],
                "labels": labels,
                "resourceVersion": objects.metadata(machine)["resourceVersion"],
            }
            machine = await self._patch(machine, {"metadata": metadata})
        bootstrap = await self._adopt(machine, self._kinds.bootstrap, spec["bootstrap"].get("configRef"))
        chassis = await self._adopt(machine, self._kinds.chassis, spec["infrastructureRef"])
        if bootstrap is None or chassis is None:
            await self._patch_status(machine, {"phase": "Pending"})
            return self._requeue_seconds
        spec_patch: JsonObject = {}
        secret_name = objects.status(bootstrap).get("dataSecretName")
        if secret_name and spec["bootstrap"].get("dataSecretName") != secret_name:
            spec_patch["bootstrap"] = {"dataSecretName": secret_name}
        provider_id = objects.spec(chassis).get("providerID")
        if provider_id and spec.get("providerID") != provider_id:
            spec_patch["providerID"] = provider_id
        if spec_patch:
            machine = await self._patch(machine, {"spec": spec_patch})
        await self._patch_status(machine, self._status(chassis, secret_name, provider_id))
        return None

    def _status(self, chassis: JsonObject, secret_name: str | None, provider_id: str | None) -> JsonObject:
        chassis_status = objects.status(chassis)
        failure = _failure_fields(chassis)
        provisioned = bool(
            chassis_status.get("ready") or (chassis_status.get("initialization") or {}).get("provisioned")
        )
        nodes = self._nodes.where(
            lambda node: bool(provider_id) and objects.spec(node).get("providerID") == provider_id
        )
        node = nodes[0] if nodes else None
        if failure and self._kinds.is_v1beta1:
            phase = "Failed"  # v1beta2 no longer uses this phase.
        elif node is not None:
            phase = "Running"
        elif provisioned:
            phase = "Provisioned"
        elif secret_name:
            phase = "Provisioning"
        else:
            phase = "Pending"
        status: JsonObject = {"phase": phase}
        if self._kinds.is_v1beta1:
            status |= {"bootstrapReady": bool(secret_name), "infrastructureReady": provisioned, **failure}
        else:
            status["initialization"] = {
                "bootstrapDataSecretCreated": bool(secret_name),
                "infrastructureProvisioned": provisioned,
            }
            if failure:
                status["deprecated"] = {"v1beta1": failure}
        if node is not None:
            status["nodeRef"] = self._node_ref(node)
        return status

    def _node_ref(self, node: JsonObject) -> JsonObject:
        if self._kinds.is_v1beta1:
            return {"apiVersion": "v1", "kind": "Node", "name": objects.name(node), "uid": objects.uid(node)}
        return {"name": objects.name(node)}

    async def _adopt(
        self, machine: JsonObject, resource: ResourceInfo, reference: JsonObject | None
    ) -> JsonObject | None:
        """Adopt and return the referenced object. Return None if it is missing or has another controller."""
        if reference is None or reference.get("kind") != resource.kind:
            return None
        target = resources.path(resource, objects.namespace(machine), reference["name"])
        obj = await ignore_not_found(self.client.get(target))
        if obj is None:
            return None
        owner = objects.controller_of(obj)
        if owner is not None:
            return obj if owner["uid"] == objects.uid(machine) else None
        owner_reference = {
            "apiVersion": self._kinds.machine.api_version,
            "kind": "Machine",
            "name": objects.name(machine),
            "uid": objects.uid(machine),
            "controller": True,
            "blockOwnerDeletion": True,
        }
        metadata = {
            "ownerReferences": [*objects.owners(obj), owner_reference],
            "resourceVersion": objects.metadata(obj)["resourceVersion"],
        }
        return await self.client.patch(target, {"metadata": metadata})

    async def _reconcile_delete(self, machine: JsonObject, *, has_control_plane: bool) -> float | None:
        """Run the deletion steps as far as possible. Return the seconds until the next try, or None when done."""
        node_name = (objects.status(machine).get("nodeRef") or {}).get("name") if has_control_plane else None
        if (
            node_name
            and await ignore_not_found(self._node_client.get(resources.path(resources.NODES, name=node_name))) is None
        ):
            node_name = None
        pending = await self._drain_and_detach(machine, node_name) if node_name else None
        if pending is not None:
            await self._set_deleting_condition(machine, pending)
            return self._requeue_seconds
        if hooks := _describe_hooks(machine, "pre-terminate"):
            await self._set_deleting_condition(machine, hooks, reason="WaitingForPreTerminateHook")
            return None
        spec = objects.spec(machine)
        references = (
            (self._kinds.chassis, spec["infrastructureRef"]),
            (self._kinds.bootstrap, spec["bootstrap"].get("configRef")),
        )
        for resource, reference in references:
            if reference is not None and not await self._ensure_deleted(machine, resource, reference):
                await self._set_deleting_condition(machine, f"{resource.kind} {reference['name']} is being deleted")
                return self._requeue_seconds
        if node_name:
            await ignore_not_found(self._node_client.delete(resources.path(resources.NODES, name=node_name)))
        await remove_finalizer(self.client, resources.path(self._kinds.machine, *objects.key(machine)), FINALIZER)
        return None

    async def _drain_and_detach(self, machine: JsonObject, node_name: str) -> str | None:
        """Drain the node and check its volumes. Return a message about what is pending, or None when done."""
        if hooks := _describe_hooks(machine, "pre-drain"):
            return hooks
        machine_annotations = objects.annotations(machine)
        if SKIP_DRAIN not in machine_annotations and not await self._start_or_check_timeout(
            machine, timeout_field="nodeDrainTimeout", start_field="nodeDrainStartTime"
        ):
            remaining = await drain(self._node_client, node_name)
            if remaining:
                return f"drain of node {node_name} is not completed: {', '.join(remaining)}"
        if SKIP_DETACH not in machine_annotations and not await self._start_or_check_timeout(
            machine, timeout_field="nodeVolumeDetachTimeout", start_field="waitForNodeVolumeDetachStartTime"
        ):
            volumes = await volume_attachments(self._node_client, node_name)
            if volumes:
                return f"volumes are attached to node {node_name}: {', '.join(volumes)}"
        return None

    async def _start_or_check_timeout(self, machine: JsonObject, timeout_field: str, start_field: str) -> bool:
        """Write a deletion step's start time to the status if it is missing. Return whether the step has timed out."""
        timestamp = (objects.status(machine).get("deletion") or {}).get(start_field)
        started_at = objects.parse_time(timestamp)
        if started_at is None:
            await self._patch_status(machine, {"deletion": {start_field: objects.format_time(self.clock.now())}})
            return False
        timeout = self._timeout(machine, timeout_field)
        return bool(timeout) and self.clock.now() >= started_at + timeout

    def _timeout(self, machine: JsonObject, name: str) -> timedelta:
        """Return a deletion timeout by its v1beta1 field name, or zero if it is unset."""
        spec = objects.spec(machine)
        if self._kinds.is_v1beta1:
            return parse_duration(spec.get(name) or "0s")
        return timedelta(seconds=(spec.get("deletion") or {}).get(f"{name}Seconds") or 0)

    async def _ensure_deleted(self, machine: JsonObject, resource: ResourceInfo, reference: JsonObject) -> bool:
        """Delete the referenced object if the Machine owns it. Return True once there is nothing to wait for."""
        target = resources.path(resource, objects.namespace(machine), reference["name"])
        obj = await ignore_not_found(self.client.get(target))
        if obj is None or owning_machine(obj) != objects.key(machine):
            return True
        if not objects.is_deleting(obj):
            await ignore_not_found(self.client.delete(target, {"preconditions": {"uid": objects.uid(obj)}}))
        return await ignore_not_found(self.client.get(target)) is None

    async def _set_deleting_condition(self, machine: JsonObject, text: str, reason: str = "Deleting") -> None:
        status: JsonObject = {"conditions": [{"type": "Deleting", "status": "True", "reason": reason, "message": text}]}
        if self._kinds.is_v1beta1:
            hook = {"type": "PreTerminateDeleteHookSucceeded", "status": "False"}
            status = {"v1beta2": status, "conditions": [hook] if reason == "WaitingForPreTerminateHook" else []}
        await self._patch_status(machine, {"phase": "Deleting", **status})

    async def _patch(self, machine: JsonObject, body: JsonObject) -> JsonObject:
        return await self.client.patch(resources.path(self._kinds.machine, *objects.key(machine)), body)

    async def _patch_status(self, machine: JsonObject, status: JsonObject) -> None:
        target = resources.path(self._kinds.machine, *objects.key(machine), sub="status")
        try:
            await self.client.patch(target, {"status": status})
        except ApiStatusError as error:
            if error.code != 404:
                raise


def _describe_hooks(machine: JsonObject, stage: str) -> str:
    prefix = f"{stage}.delete.hook.machine.cluster.x-k8s.io"
    hooks = sorted(key for key in objects.annotations(machine) if key.startswith(prefix))
    return f"waiting for the hooks {', '.join(hooks)}" if hooks else ""


def _failure_fields(chassis: JsonObject) -> JsonObject:
    """Return the `failureReason` and `failureMessage` that a Machine copies from its infrastructure object."""
    status = objects.status(chassis)
    failure = {key: status[key] for key in ("failureReason", "failureMessage") if status.get(key)}
    if "failureMessage" in failure:
        source = f'{chassis["apiVersion"]}, Kind={chassis["kind"]} with name "{objects.name(chassis)}"'
        failure["failureMessage"] = f"Failure detected from referenced resource {source}: {status['failureMessage']}"
    return failure
