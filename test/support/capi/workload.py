"""A virtual management cluster whose Cluster API machines join a second control plane.

Only the TLS connection and the watch are replaced. The operator's requests to a workload cluster go through its usual
transport with the server's name as a path prefix, so fault plans and request hooks apply to them too.
"""

import asyncio
import contextlib
from dataclasses import replace
from functools import partial
from unittest.mock import patch

import orjson
from virtual.cluster import NAMESPACE, InProcessTransport, run_sync

from capi.cluster import CapiCluster
from homelab_api import names
from homelab_api.core import Secret
from homelab_autoscaler.runtime import ApiError, Client, ClientConfig, NotFoundError, TransportError
from homelab_autoscaler.runtime.client import Reply
from homelab_autoscaler.schedule.backend.capi.workload import clusters, connection
from kube_sandbox.apimachinery import resources
from kube_sandbox.apiserver import ApiServer
from kube_sandbox.apiserver.request import ADMIN
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.cluster.simulators import SimulatorOptions

TOKEN = "first-secret-token"
_PROBE_SECONDS = 5


def kubeconfig(server="https://workload", cluster=None, **user):
    """Return a kubeconfig with `TOKEN`. `cluster` and `user` are further fields of these entries."""
    document = {
        "current-context": "main",
        "contexts": [{"name": "main", "context": {"cluster": "main", "user": "main"}}],
        "clusters": [{"name": "main", "cluster": {"server": server, **(cluster or {})}}],
        "users": [{"name": "main", "user": {"token": TOKEN, **user}}],
    }
    return orjson.dumps(document)


class _Transport:
    """Replaces `GuardedTransport`."""

    config = ClientConfig(host="https://virtual")

    def __init__(self, world, config, _clock):
        self._world, self._config = world, config
        self._management = world.operator.client

    def request(self, method, target, **options):
        if self._config.server in self._world.unreachable:
            raise TransportError("connection refused", sent=False)
        if self._config.token != self._world.valid_token:
            return Reply(401, {}, b"Unauthorized")
        return self._management.transport.request(
            method, self._config.server.removeprefix("https:/") + target, **options
        )

    def interrupt(self):
        pass

    close = interrupt


class WorkloadCapiCluster(CapiCluster):
    """The operator runs with `--workload-clusters`. The servers are https://management, https://workload and https://other.

    The last two share no objects with the first. All clusters that the machine does not join have a node with its name
    and provider ID, and a pod on that node.

    Attributes:
        unreachable: The addresses of the servers that refuse connections.
        valid_token: The token that all servers accept.
        connections: The operator's open connections.
    """

    def __init__(self, version="v1beta2", *, self_managed=False):
        self._self_managed = self_managed
        super().__init__(version, workload=lambda user: self.node_server.local(user, ("system:masters",)))
        self.assembly = replace(self.assembly, workload_clusters=True)
        self._workload = LocalControlPlane(ControlPlaneOptions(simulators=SimulatorOptions(host_node=False)), self.time)
        self._servers = {
            "management": self.plane.server,
            "workload": self._workload.server,
            "other": ApiServer(self.time),
        }
        self.unreachable = set()
        self.valid_token = TOKEN
        self.connections = []
        self._stack = contextlib.ExitStack()

    @property
    def node_server(self):
        return self.plane.server if self._self_managed else self._workload.server

    def __enter__(self):
        self._run(self._workload.start())
        super().__enter__()
        self._stack.enter_context(patch.object(connection, "GuardedTransport", partial(_Transport, self)))
        self._stack.enter_context(patch.object(clusters, "WorkloadConnection", self._connect))
        for name in ("workload", "other"):
            for namespace in (NAMESPACE, names.AGENT_NAMESPACE):
                self._create_in(self._servers[name], resources.NAMESPACES, {"metadata": {"name": namespace}})
        for server in self._bystanders:
            node = {"metadata": {"name": "web"}, "spec": {"providerID": f"simulated://{NAMESPACE}/web"}}
            self._create_in(server, resources.NODES, node)
            spec = {"nodeName": "web", "containers": [{"name": "c", "image": "app"}]}
            self._create_in(server, resources.PODS, {"metadata": {"name": "bystander"}, "spec": spec})
        self.store_kubeconfig(kubeconfig("https://management" if self._self_managed else "https://workload"))
        return self

    def __exit__(self, *error):
        self._stack.close()
        self.kill_operator()
        self._run(self._workload.close())
        super().__exit__(*error)
        assert error[0] is not None or not self.bystander_writes(), self.bystander_writes()

    @property
    def _bystanders(self):
        return [server for server in self._servers.values() if server is not self.node_server]

    def bystander_writes(self):
        """Return the operator's writes to nodes, pods and ConfigMaps of the clusters that the machine does not join."""
        return [
            f"{write.verb} {write.resource}/{write.name}"
            for server in self._bystanders
            for write in server.writes
            if write.user.endswith(":manager") and write.resource in {"nodes", "pods", "configmaps"}
        ]

    def client_of(self, name):
        """Return an administrator's client for the cluster `management`, `workload` or `other`."""
        transport = InProcessTransport(self._servers[name].handle, ADMIN, self.time, self.clock)
        return Client(_Transport.config, self.clock, transport=transport)

    @property
    def node_client(self):
        return self.client_of("management" if self._self_managed else "workload")

    def store_kubeconfig(self, content, name="home-kubeconfig", key="value"):
        """Create or replace a kubeconfig Secret."""
        with contextlib.suppress(NotFoundError):
            self.client.delete(Secret, name, NAMESPACE)
        self.client.create_json(Secret, {"metadata": {"name": name}, "data": Secret.encode({key: content})}, NAMESPACE)

    def _create_as_admin(self, resource, body):
        is_for_node = resource in (resources.PODS, resources.POD_DISRUPTION_BUDGETS)
        return self._create_in(self.node_server if is_for_node else self.plane.server, resource, body)

    @staticmethod
    def _create_in(server, resource, body):
        full = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        return run_sync(
            server.local().create(resources.path(resource, NAMESPACE if resource.namespaced else None), full)
        )

    def _handle(self, request):
        _, name, path = f"{request.path}/".split("/", 2)
        if name not in self._servers:
            return self.plane.server.handle(request)
        return self._servers[name].handle(replace(request, path=f"/{path.removesuffix('/')}"))

    def _connect(self, name, config, clock, write_check, on_change):
        world, operator = self, self.operator

        def notify(node_name):
            if world.operator is operator and opened in world.connections:
                on_change(node_name)
                world._changed.set()

        def on_write(write):
            if write.resource == "nodes" and config.server not in world.unreachable:
                notify(write.name)

        class Connection(connection.WorkloadConnection):
            def start(self):
                world.connections.append(self)
                world._servers[config.server.removeprefix("https://")].writes.subscribe(on_write)
                world._tasks.append(asyncio.ensure_future(self._probe_during_outages()))

            def close(self):
                world.connections.remove(self)
                super().close()

            async def _probe_during_outages(self):
                while world.operator is operator and self in world.connections:
                    if self.is_in_outage:
                        with contextlib.suppress(ApiError):
                            self.probe()
                    await world.time.sleep(_PROBE_SECONDS)

        opened = Connection(name, config, clock, write_check, notify)
        return opened
