"""Runs the simulated Cluster API as a companion: an add-on that starts and stops with a sandbox cluster."""

import asyncio
from typing import TYPE_CHECKING, Any, Final

import structlog

from homelab_simulation.clusterapi.clusters import ClusterController
from homelab_simulation.clusterapi.kinds import VERSIONS, ClusterApiKinds
from homelab_simulation.clusterapi.machines import MachineController
from homelab_simulation.clusterapi.providers import BootstrapController, ChassisController
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import APPLY_PATCH
from kube_sandbox.framework.informer import InformerSet

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Mapping

    from kube_sandbox.client import ApiClient
    from kube_sandbox.cluster.companions import CompanionContext

log = structlog.get_logger(__name__)

USER: Final = "system:serviceaccount:capi-system:capi-manager"
"""The user name of the Cluster and Machine controllers."""
_POLL_INTERVAL: Final = 0.05


class ClusterApi:
    """A `Companion` that installs the Cluster API CRDs and runs their controllers.

    Attributes:
        kinds: The API resources of the selected version.
    """

    def __init__(self, version: str = "v1beta2", workload: Callable[[str], ApiClient] | None = None) -> None:
        """Select the API version. Nothing runs until the cluster starts.

        Args:
            version: The API version.
            workload: Given a user name, returns a client for the cluster that all machines join. With None, they join
                the cluster in which Cluster API runs.

        Raises:
            ValueError: The version is not supported.
        """
        if version not in VERSIONS:
            raise ValueError(f'unsupported Cluster API version "{version}". Use {" or ".join(VERSIONS)}')
        self.kinds = ClusterApiKinds(version)
        self._workload = workload
        self._tasks: list[asyncio.Task[None]] = []
        self._chassis_controller: ChassisController | None = None
        """The infrastructure provider, which runs a simulated machine for each SimulatedChassis object."""

    async def start(self, cluster: CompanionContext) -> Mapping[str, str]:
        """Install the CRDs and start the controllers. Return no environment variables for pods."""
        client = cluster.client(USER)
        await self._install_crds(client)
        informers = InformerSet(client, cluster.clock)
        shared_args = (cluster.clock, informers, self.kinds)
        node_client_for = self._workload or cluster.client
        node_client = node_client_for(USER)
        node_informers = InformerSet(node_client, cluster.clock)
        provider = cluster.client(f"system:serviceaccount:capi-system:{ChassisController.component}")
        self._chassis_controller = ChassisController(
            provider, *shared_args, cluster.timings, client_for=node_client_for
        )
        controllers: tuple[Any, ...] = (
            ClusterController(client, *shared_args),
            MachineController(
                client, *shared_args, cluster.timings.factor, node_client=node_client, nodes=node_informers
            ),
            BootstrapController(cluster.client("system:serviceaccount:capi-system:simulated-bootstrap"), *shared_args),
            self._chassis_controller,
        )
        for controller in controllers:
            self._spawn(controller.component, controller.run, cluster)
        self._spawn("informers of Cluster API", informers.run, cluster)
        self._spawn("node informer of Cluster API", node_informers.run, cluster)
        return {}

    async def close(self) -> None:
        """Stop the controllers and the simulated machines."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._tasks.clear()
        if self._chassis_controller is not None:
            await self._chassis_controller.close()
            self._chassis_controller = None

    async def _install_crds(self, client: ApiClient) -> None:
        """Apply the CRDs and wait until they are served."""
        for body in self.kinds.definitions():
            target = resources.path(resources.CRDS, name=objects.name(body))
            await client.patch(target, body, APPLY_PATCH, fieldManager="cluster-api", force=True)
        for resource in (self.kinds.cluster, self.kinds.machine, self.kinds.bootstrap, self.kinds.chassis):
            await _wait_until_served(client, resources.path(resource))

    def _spawn(self, name: str, work: Callable[[], Coroutine[None, None, None]], cluster: CompanionContext) -> None:
        """Run `work` in a background task, and restart it whenever it returns or fails."""

        async def keep_running() -> None:
            while True:
                try:
                    await work()
                except Exception:
                    log.exception("Cluster API component failed", component=name)
                await cluster.clock.sleep(1.0)

        self._tasks.append(asyncio.get_running_loop().create_task(keep_running(), name=name))


async def _wait_until_served(client: ApiClient, path: str) -> None:
    """Wait until the API server serves a collection."""
    while True:
        try:
            await client.list(path, limit=1)
        except ApiStatusError as error:
            if error.code not in (404, 503):
                raise
        else:
            return
        # Sleep in real time, because the API server needs real time and the cluster's clock may be stopped.
        await asyncio.sleep(_POLL_INTERVAL)
