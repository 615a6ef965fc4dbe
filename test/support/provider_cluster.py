"""Runs the gRPC provider as the manager does, with a real client and informers against an API server."""

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING

import grpc

from homelab_api import names
from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.controllers.setup import register_informers
from homelab_autoscaler.provider.server import SERVICE, ProviderOptions, ProviderServer
from homelab_autoscaler.runtime.cache import Cache
from homelab_autoscaler.runtime.client import Client
from homelab_autoscaler.runtime.client.config import load_config
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from pathlib import Path

POD = {"image": "busybox"}


class ProviderCluster:
    """A pool on an API server that has our CRDs. The `admin` client stands in for users and controllers."""

    def __init__(self, kubeconfig: Path, pool: str, system: str) -> None:
        """Use two existing namespaces: `pool` for the pool's objects and `system` for the provider's Secrets."""
        self.kubeconfig = kubeconfig
        self.pool = pool
        self.system = system
        self.admin = Client(load_config(str(kubeconfig)), SystemClock())

    def group(self, name="lab", slots=0, **spec):
        spec = {"adoptRunningMachines": False, **spec}
        self.admin.create(Group.from_json({"metadata": {"name": name, "namespace": self.pool}, "spec": spec}))
        for number in range(slots):
            self.slot(f"{name}-{number}", name)

    def slot(self, name, group="lab", **spec):
        body = {
            "metadata": {"name": name, "namespace": self.pool, "labels": {names.LABEL_GROUP: group}},
            "spec": {"kubernetesNodeName": name, "startupPodSpec": POD, "shutdownPodSpec": POD, **spec},
        }
        return self.admin.create(Node.from_json(body))

    def claims(self):
        return self.admin.list(NodeClaim, self.pool).items

    def commit(self, claim, phase="booting"):
        """Add the finalizer and set the phase, as the claim controller does when a startup begins."""
        finalizer = MergePatch({"metadata": {"finalizers": [names.FINALIZER_MACHINE]}})
        claim = self.admin.patch(NodeClaim, claim.name, self.pool, finalizer)
        return self.admin.patch_status(claim, {"phase": phase, "nodeName": claim.slot_name})

    @contextmanager
    def provider(self):
        """Run a provider with its own client and cache, and yield an mTLS client for it."""
        clock = SystemClock()
        client = Client(load_config(str(self.kubeconfig)), clock, field_manager=names.FIELD_MANAGER)
        cache = Cache(client.transport, clock)
        register_informers(cache, self.pool, self.pool)
        options = ProviderOptions(address="127.0.0.1:0", secrets_namespace=self.system)
        server = ProviderServer(client, cache, clock, Settings(), None, self.pool, options)
        stop = StopSignal()
        threads = [threading.Thread(target=runnable.run, args=(stop,), daemon=True) for runnable in (cache, server)]
        for thread in threads:
            thread.start()
        try:
            assert cache.wait_for_sync(stop, 90)
            assert server.wait_serving(90)
            secret = self.admin.get(Secret, f"{SERVICE}-client", self.system)
            credentials = grpc.ssl_channel_credentials(
                secret.decode_entry("ca.crt"), secret.decode_entry("tls.key"), secret.decode_entry("tls.crt")
            )
            with grpc.secure_channel(f"127.0.0.1:{server.port}", credentials) as channel:
                yield ProviderClient(server, pb_grpc.CloudProviderStub(channel), secret)
        finally:
            stop.set()
            for thread in threads:
                thread.join(30)
            client.close()


class ProviderClient:
    """Calls a running provider as Cluster Autoscaler does."""

    def __init__(self, server, stub, secret):
        self.server = server
        self.stub = stub
        self.secret = secret

    def target(self, group="lab"):
        return self.stub.NodeGroupTargetSize(pb.NodeGroupTargetSizeRequest(id=group), timeout=5).targetSize

    def increase(self, delta, group="lab"):
        self.stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id=group, delta=delta), timeout=5)

    def decrease(self, delta, group="lab"):
        self.stub.NodeGroupDecreaseTargetSize(pb.NodeGroupDecreaseTargetSizeRequest(id=group, delta=delta), timeout=5)

    def delete(self, *ids, group="lab"):
        nodes = [pb.ExternalGrpcNode(name=provider_id, providerID=provider_id) for provider_id in ids]
        self.stub.NodeGroupDeleteNodes(pb.NodeGroupDeleteNodesRequest(id=group, nodes=nodes), timeout=5)

    def instances(self, group="lab"):
        return list(self.stub.NodeGroupNodes(pb.NodeGroupNodesRequest(id=group), timeout=5).instances)
