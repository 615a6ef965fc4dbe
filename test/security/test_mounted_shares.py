"""The volume rule, with a real API server, a real probe and the operator's real role. Nothing is really mounted."""

import socket

import pytest
from nas_volumes import nas_volumes
from virtual.pending_pods import create_pending_pod

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim, Pod
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_off
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.security, pytest.mark.exhaustive, pytest.mark.timeout(300)]

HOST = "127.0.0.77"


def test_volumes_wake_a_machine_and_block_its_power_off(cluster, pool):
    cluster.start_operator(f"--allowed-probe={HOST}")
    client, tenant = cluster.client, cluster.tenant("share-tenant").name
    client.create_json(Group, {"metadata": {"name": "shares"}, "spec": {"wakeOnDemand": {}}}, pool.namespace)
    worker = cluster.add_machine(pool, "share-client", slot={"shutdown": "fails"})
    claim, node = pool.create_claim(worker), f"node-{worker}"
    pool.until("the worker is ready", lambda: pool.phase(claim) == "ready")
    access, size = {"accessModes": ["ReadWriteMany"]}, {"storage": "1Gi"}
    sources = nas_volumes("nas.lan")
    volumes = {"inline-nfs": {"nfs": {"server": HOST, "path": "/backup"}}, "inline-iscsi": sources["in-tree iscsi"]}
    for kind, source in sources.items():
        name = kind.lower().replace(" ", "-")
        metadata, request = {"metadata": {"name": name}}, {"volumeName": name, "resources": {"requests": size}}
        client.create_json(PersistentVolume, metadata | {"spec": access | {"capacity": size} | source}, None)
        client.create_json(PersistentVolumeClaim, metadata | {"spec": access | request}, tenant)
        volumes[name] = {"persistentVolumeClaim": {"claimName": name}}

    with socket.socket() as service:
        service.bind((HOST, 0))
        probe = {"tcpSocket": {"host": HOST, "port": service.getsockname()[1]}, "aliases": ["nas.lan"]}
        nas = cluster.add_machine(pool, "nas", slot={"kubernetesNodeName": None, "probe": probe}, join_refused=True)
        client.patch(Node, nas, pool.namespace, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "shares"}}}))
        for name, volume in sorted(volumes.items()):
            create_pending_pod(client, name, tenant, cpu="0", nodeName=node, volumes=[{"name": "data", **volume}])
        pool.until("the machine is woken", lambda: cluster.commands(nas) == ["on"])
        service.listen(1024)
        pool.until("the machine is ready", lambda: pool.slot(nas).status.display_status == "On")

        # The worker's kubelet hangs and its shutdown fails, so the pods keep running after its claim has ended.
        cluster.set_behaviour(worker, kubelet_hung=True)
        pool.until("the heartbeat is missing", lambda: pool.node(node).status_unknown)
        pool.delete_claim(claim)
        pool.until("the claim is gone", lambda: all(other.slot_name != worker for other in pool.claims()))

        set_off(Actor(client, pool.clock), pool.slot(nas), None)
        for name in sorted(volumes):
            pool.until("the pod blocks", lambda name=name: f"{name} mounts" in str(pool.slot(nas).status.conditions))
            assert cluster.commands(nas) == ["on"]
            client.delete(Pod, name, tenant, grace_period=0)
        pool.until("the machine is powered off", lambda: cluster.commands(nas) == ["on", "off"])
    for name in (nas, worker):
        client.delete(Node, name, pool.namespace)
    pool.until("the slots are gone", lambda: all(slot.name not in {nas, worker} for slot in client.list(Node).items))
    client.delete(CoreNode, node, None)
    client.delete(Group, "shares", pool.namespace)
