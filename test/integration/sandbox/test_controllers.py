"""Tests of the simulated garbage collector and the namespace, PDB and workload controllers."""

import asyncio

import pytest

from kube_sandbox.apimachinery import objects
from kube_sandbox.apimachinery.resources import (
    CONFIG_MAPS,
    CRDS,
    NAMESPACES,
    POD_DISRUPTION_BUDGETS,
    PODS,
    SECRETS,
    path,
)
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.controllers.replicas import DEPLOYMENTS, REPLICA_SETS
from kube_sandbox.kubelet.kubelet import Kubelet
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import READY_SECONDS, SimulatedRuntime
from kube_sandbox.testing.world import World, run_scenario

FINALIZER = "example.dev/hold"


def run(scenario, *nodes):
    simulators = SimulatorOptions(nodes=tuple(map(NodeSpec, nodes)), host_node=False)
    run_scenario(scenario, World(ControlPlaneOptions(simulators=simulators)))


def reference(owner, **more):
    meta = owner["metadata"]
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": meta["name"],
        "uid": meta["uid"],
        **more,
    }


async def config_map(world, name, *owners, namespace="default", finalizers=(), **more):
    references = [reference(owner, **more) for owner in owners]
    meta = {"name": name, "ownerReferences": references, "finalizers": list(finalizers)}
    return await world.create(CONFIG_MAPS, {"metadata": meta}, namespace)


async def get_or_none(world, resource, name, namespace="default"):
    answer = await world.admin.request("GET", path(resource, namespace, name))
    return answer.json() if answer.status == 200 else None


async def wait_until_gone(world, resource, name, namespace="default", within=10):
    async def check():
        return await get_or_none(world, resource, name, namespace) is None

    await world.eventually(check, f"{resource.kind} {name} is gone", within=within)


async def delete(world, resource, name, policy="Background", namespace="default"):
    await world.admin.delete(path(resource, namespace, name), {"propagationPolicy": policy})


async def remove_finalizers(world, resource, name, namespace="default"):
    await world.admin.patch(path(resource, namespace, name), {"metadata": {"finalizers": None}})


def test_deleting_owner_cascades_to_all_dependents():
    async def scenario(world):
        owner = await config_map(world, "owner")
        kid = await config_map(world, "kid", owner)
        await world.create(SECRETS, {"metadata": {"name": "grandkid", "ownerReferences": [reference(kid)]}})
        await delete(world, CONFIG_MAPS, "owner")
        await wait_until_gone(world, CONFIG_MAPS, "kid")
        await wait_until_gone(world, SECRETS, "grandkid")

    run(scenario)


def test_dependent_is_kept_until_both_owners_are_deleted():
    async def scenario(world):
        one, two = await config_map(world, "one"), await config_map(world, "two")
        await config_map(world, "kid", one, two)
        await delete(world, CONFIG_MAPS, "one")

        async def dropped():
            kid = await get_or_none(world, CONFIG_MAPS, "kid")
            return [owner["name"] for owner in kid["metadata"]["ownerReferences"]] == ["two"]

        await world.eventually(dropped, "the dead reference is dropped")
        await world.advance(60)
        assert await get_or_none(world, CONFIG_MAPS, "kid")
        await delete(world, CONFIG_MAPS, "two")
        await wait_until_gone(world, CONFIG_MAPS, "kid")

    run(scenario)


def test_recreated_owner_does_not_keep_old_dependents():
    async def scenario(world):
        owner = await config_map(world, "owner")
        await config_map(world, "kid", owner)
        await delete(world, CONFIG_MAPS, "owner")
        await config_map(world, "owner")
        await wait_until_gone(world, CONFIG_MAPS, "kid")
        assert await get_or_none(world, CONFIG_MAPS, "owner")

    run(scenario)


def test_foreground_deletion_waits_for_blocking_dependents():
    async def scenario(world):
        owner = await config_map(world, "owner")
        await config_map(world, "kid", owner, finalizers=[FINALIZER], blockOwnerDeletion=True)
        await delete(world, CONFIG_MAPS, "owner", "Foreground")

        async def is_deleting():
            return "deletionTimestamp" in (await get_or_none(world, CONFIG_MAPS, "kid"))["metadata"]

        await world.eventually(is_deleting, "the dependent is being deleted")
        await world.advance(60)
        assert (await get_or_none(world, CONFIG_MAPS, "owner"))["metadata"]["finalizers"] == ["foregroundDeletion"]
        await remove_finalizers(world, CONFIG_MAPS, "kid")
        await wait_until_gone(world, CONFIG_MAPS, "owner")
        assert await get_or_none(world, CONFIG_MAPS, "kid") is None

    run(scenario)


def test_orphan_deletion_keeps_dependents():
    async def scenario(world):
        owner = await config_map(world, "owner")
        await config_map(world, "kid", owner)
        await delete(world, CONFIG_MAPS, "owner", "Orphan")
        await wait_until_gone(world, CONFIG_MAPS, "owner")
        await world.advance(60)
        assert "ownerReferences" not in (await get_or_none(world, CONFIG_MAPS, "kid"))["metadata"]

    run(scenario)


def test_dependent_of_unknown_kind_is_kept():
    async def scenario(world):
        unknown_owner = {"apiVersion": "example.dev/v1", "kind": "Thing", "metadata": {"name": "t", "uid": "u-1"}}
        await config_map(world, "kid", unknown_owner)
        await world.advance(120)
        assert await get_or_none(world, CONFIG_MAPS, "kid")

    run(scenario)


def test_custom_resources_of_new_crd_are_garbage_collected():
    names = {"plural": "things", "singular": "thing", "kind": "Thing", "listKind": "ThingList"}
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    definition = {
        "metadata": {"name": "things.example.dev"},
        "spec": {"group": "example.dev", "scope": "Namespaced", "names": names, "versions": [version]},
    }

    async def scenario(world):
        await world.create(CRDS, definition)
        things = "/apis/example.dev/v1/namespaces/default/things"

        async def served():
            return (await world.admin.request("GET", things)).status == 200

        await world.eventually(served, "the kind is served")
        body = {"apiVersion": "example.dev/v1", "kind": "Thing", "metadata": {"name": "owner"}}
        owner = await world.admin.create(things, body)
        meta = {"name": "kid", "ownerReferences": [reference(owner)]}
        kid = await world.admin.create(things, {**body, "metadata": meta})
        await config_map(world, "grandkid", kid)
        await world.advance(1)
        await world.admin.delete(f"{things}/owner", {"propagationPolicy": "Background"})
        await wait_until_gone(world, CONFIG_MAPS, "grandkid")
        assert (await world.admin.list(things))["items"] == []

    run(scenario)


def test_namespace_deletion_removes_contents_first():
    async def scenario(world):
        await world.create(NAMESPACES, {"metadata": {"name": "doomed"}}, None)
        await config_map(world, "a", namespace="doomed")
        await config_map(world, "held", namespace="doomed", finalizers=[FINALIZER])
        await world.admin.delete(path(NAMESPACES, name="doomed"))
        await wait_until_gone(world, CONFIG_MAPS, "a", "doomed")

        async def namespace_conditions():
            namespace = await world.admin.get(path(NAMESPACES, name="doomed"))
            return {item["type"]: item for item in namespace["status"].get("conditions", [])}

        conditions = await world.eventually(namespace_conditions, "the namespace reports what blocks its deletion")
        assert f"{FINALIZER} in 1 resource instances" in conditions["NamespaceFinalizersRemaining"]["message"]
        assert "configmaps has 1 resource instances" in conditions["NamespaceContentRemaining"]["message"]
        await remove_finalizers(world, CONFIG_MAPS, "held", "doomed")
        await wait_until_gone(world, NAMESPACES, "doomed", None)
        await world.create(NAMESPACES, {"metadata": {"name": "doomed"}}, None)
        await config_map(world, "a", namespace="doomed")

    run(scenario)


def deployment(replicas, image="x", name="web"):
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": image}]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return {"metadata": {"name": name}, "spec": spec}


async def wait_until_available(world, count):
    async def check():
        status = (await world.get(DEPLOYMENTS, "web"))["status"]
        pods = [pod for pod in await world.items(PODS) if "deletionTimestamp" not in pod["metadata"]]
        return status.get("availableReplicas", 0) == count and len(pods) == count

    await world.eventually(check, f"{count} replicas are available", within=120)


def test_deployment_handles_pod_deletion_scaling_and_rollout():
    async def scenario(world):
        await world.create(DEPLOYMENTS, deployment(2))
        await wait_until_available(world, 2)
        first = (await world.items(PODS))[0]["metadata"]["name"]
        await world.admin.delete(path(PODS, "default", first))
        await wait_until_available(world, 2)
        assert await get_or_none(world, PODS, first) is None
        await world.admin.patch(path(DEPLOYMENTS, "default", "web", "scale"), {"spec": {"replicas": 1}})
        await wait_until_available(world, 1)
        image = [{"name": "c", "image": "y"}]
        await world.admin.patch(
            path(DEPLOYMENTS, "default", "web"), {"spec": {"template": {"spec": {"containers": image}}}}
        )

        async def runs_new_image():
            pods = await world.items(PODS)
            return [pod["spec"]["containers"][0]["image"] for pod in pods] == ["y"]

        await world.eventually(runs_new_image, "the pod runs the new image", within=120)
        assert len(await world.items(REPLICA_SETS)) == 2
        await delete(world, DEPLOYMENTS, "web")

        async def empty():
            return not await world.items(PODS) and not await world.items(REPLICA_SETS)

        await world.eventually(empty, "everything is gone", within=60)

    run(scenario, "n1")


def test_force_deleting_pod_stops_its_containers():
    async def scenario(world):
        spec = {"nodeName": "n1", "containers": [{"name": "c", "image": "x"}]}
        await world.create(PODS, {"metadata": {"name": "p"}, "spec": spec})

        async def running():
            return (await world.get(PODS, "p"))["status"]["phase"] == "Running"

        await world.eventually(running, "the pod runs")
        await world.admin.delete(path(PODS, "default", "p"), {"gracePeriodSeconds": 0})
        assert await get_or_none(world, PODS, "p") is None

        def ended():
            return "pod default/p" not in {task.get_name() for task in asyncio.all_tasks()}

        assert not ended()
        await world.eventually(ended, "the kubelet has nothing more to do for it", within=5)

    run(scenario, "n1")


async def evict(world, name):
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": "default"}}
    return await world.admin.request("POST", path(PODS, "default", name, "eviction"), body=body)


@pytest.mark.exhaustive
def test_pdb_blocks_eviction_until_replacement_is_ready():
    async def scenario(world):
        await world.create(DEPLOYMENTS, deployment(2))
        pdb = {"metadata": {"name": "b"}, "spec": {"minAvailable": 2, "selector": {"matchLabels": {"app": "web"}}}}
        await world.create(POD_DISRUPTION_BUDGETS, pdb)
        await wait_until_available(world, 2)
        names = [pod["metadata"]["name"] for pod in await world.items(PODS)]
        assert (await evict(world, names[0])).status == 429
        await world.admin.patch(path(POD_DISRUPTION_BUDGETS, "default", "b"), {"spec": {"minAvailable": 1}})

        async def allowed():
            return (await world.get(POD_DISRUPTION_BUDGETS, "b"))["status"]["disruptionsAllowed"] == 1

        await world.eventually(allowed, "one disruption is allowed")
        assert (await evict(world, names[0])).status == 201
        assert (await evict(world, names[1])).status == 429
        await wait_until_gone(world, PODS, names[0])
        await wait_until_available(world, 2)
        await world.eventually(allowed, "one disruption is allowed again")
        assert (await evict(world, names[1])).status == 201

    run(scenario, "n1", "n2")


def test_kubelet_makes_only_healthy_pods_ready_again_after_its_node_was_not_ready():
    async def scenario(world):
        async def readiness():
            conditions = {objects.name(pod): objects.condition(pod, "Ready") for pod in await world.items(PODS)}
            return {name: (entry["status"], entry.get("reason")) for name, entry in conditions.items()}

        kubelet = Kubelet(world.admin, world.clock, NodeSpec("n1"), SimulatedRuntime(world.clock))
        async with asyncio.TaskGroup() as group:
            running = group.create_task(kubelet.run())
            for name, seconds in (("healthy", "1"), ("broken", "-1")):
                spec = {"nodeName": "n1", "containers": [{"name": "c", "image": "x"}]}
                metadata = {"name": name, "annotations": {READY_SECONDS: seconds}}
                await world.create(PODS, {"metadata": metadata, "spec": spec})
            await world.advance(10)
            kubelet.hang()
            await world.advance(60)
            assert (await readiness())["healthy"] == ("False", "NodeNotReady")

            kubelet.resume()
            await world.advance(10)

            assert await readiness() == {"healthy": ("True", None), "broken": ("False", "ContainersNotReady")}
            running.cancel()

    run(scenario)
