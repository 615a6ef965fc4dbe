"""Runs the cluster components around an API server: controllers, scheduler, kubelets and companions.

A companion simulates something outside Kubernetes, such as physical machines.

The components only need API clients, so they work with both the embedded server and a real kube-apiserver. Set
`controllers=False` for a cluster that already runs the real controllers.
"""

import asyncio
import shutil
import tempfile
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import structlog

from kube_sandbox.client import HttpClient
from kube_sandbox.clock import SystemSandboxClock
from kube_sandbox.cluster.companions import CompanionContext
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.controllers.daemon_set import DaemonSetController
from kube_sandbox.controllers.disruption import DisruptionController
from kube_sandbox.controllers.garbage_collector import GarbageCollector
from kube_sandbox.controllers.job import JobController
from kube_sandbox.controllers.namespace import NamespaceController
from kube_sandbox.controllers.node_lifecycle import NodeLifecycleController
from kube_sandbox.controllers.pod_gc import PodGarbageCollector
from kube_sandbox.controllers.replicas import DeploymentController, ReplicaSetController
from kube_sandbox.controllers.taint_eviction import TaintEvictionController
from kube_sandbox.controllers.ttl import TtlController
from kube_sandbox.framework.informer import InformerSet
from kube_sandbox.kubelet.kubelet import Kubelet
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import SimulatedRuntime
from kube_sandbox.podrunner.logs import LogStore
from kube_sandbox.podrunner.runtime import ProcessRuntime
from kube_sandbox.scheduling.scheduler import Scheduler

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.cluster.companions import Companion
    from kube_sandbox.framework.controller import Controller

log = structlog.get_logger(__name__)

HOST_NODE: Final = "sandbox-host"
CONTROL_PLANE_ROLE: Final = "node-role.kubernetes.io/control-plane"


@dataclass(frozen=True)
class SimulatorOptions:
    """Selects the components that run around the API server.

    Attributes:
        timings: The delays of the simulated cluster.
        controllers: Run the built-in controllers. Disable this if real ones run, or if a test acts in their place.
        scheduler: Run the simulated scheduler.
        host_node: Run the node that executes pods as local processes.
        nodes: Nodes with simulated pods, which start, become ready and stop without running any command.
        companions: Additional services that start and stop with the cluster.
        process_runtime: Creates the runtime for the pods that run as local processes.
    """

    timings: Timings = field(default_factory=Timings)
    controllers: bool = True
    scheduler: bool = True
    host_node: bool = True
    nodes: tuple[NodeSpec, ...] = ()
    companions: tuple[Companion, ...] = ()
    process_runtime: Callable[..., ProcessRuntime] = ProcessRuntime


class Simulators:
    """Runs the selected components on the current event loop, from `start` to `close`.

    `close` leaves no task or process behind.
    """

    def __init__(self, client_for: Callable[[str], ApiClient], clock: SandboxClock, options: SimulatorOptions) -> None:
        """Create the simulators without starting them.

        Args:
            client_for: Returns a client for a user name, so that each write can be attributed to its component.
            clock: The sandbox clock.
            options: The components to run.
        """
        self._client_for = client_for
        self._clock = clock
        self._options = options
        self._tasks: list[asyncio.Task[None]] = []
        self._root: Path | None = None
        self._logs: LogStore | None = None
        self._runtimes: list[ProcessRuntime] = []
        # Environment variables that the companions add to every pod that runs as a local process.
        self._environment: dict[str, str] = {}

    def _new_process_runtime(self, client: ApiClient, node: str) -> ProcessRuntime:
        """Create a runtime that runs pods as local processes, for one boot of a node."""
        assert self._root is not None, "call start() first"
        root = self._root / "nodes" / f"{node}-{len(self._runtimes)}"
        runtime = self._options.process_runtime(client, self._clock, root, self.logs, environment=self._environment)
        self._runtimes.append(runtime)
        return runtime

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of the nodes that the simulators register, excluding those of companions."""
        return (*([HOST_NODE] if self._options.host_node else []), *(node.name for node in self._options.nodes))

    @property
    def logs(self) -> LogStore:
        """The logs of pods that ran as local processes. Available after `start`."""
        assert self._logs is not None, "call start() first"
        return self._logs

    async def start(self) -> None:
        """Start the companions, then all other components.

        Raises:
            OSError: A companion's port is in use.
        """
        self._root = Path(tempfile.mkdtemp(prefix="kube-sandbox-"))
        self._logs = LogStore(self._root / "logs", self._clock.now)
        context = CompanionContext(self._client_for, self._clock, self._options.timings, self._new_process_runtime)
        for companion in self._options.companions:
            self._environment.update(await companion.start(context))
        informers = InformerSet(self._client_for("system:kube-controller-manager"), self._clock)
        if self._options.controllers:
            for controller in self._build_controllers(informers):
                self._spawn(controller.component, controller.run)
        if self._options.scheduler:
            scheduler = Scheduler(self._client_for("system:kube-scheduler"), self._clock, informers)
            self._spawn(scheduler.component, scheduler.run)
        self._spawn("informers", informers.run)
        if self._options.host_node:
            self._spawn("host node", self._host_kubelet().run)
        for node in self._options.nodes:
            self._spawn(f"node {node.name}", self._simulated_kubelet(node).run)

    def _build_controllers(self, informers: InformerSet) -> tuple[Controller[Any], ...]:
        timings = self._options.timings

        def client(name: str) -> ApiClient:
            return self._client_for(f"system:serviceaccount:kube-system:{name}")

        shared = (self._clock, informers)
        return (
            GarbageCollector(client("generic-garbage-collector"), *shared),
            NamespaceController(client("namespace-controller"), *shared, retry=timings.namespace_retry),
            JobController(client("job-controller"), *shared),
            TtlController(client("ttl-after-finished-controller"), *shared),
            NodeLifecycleController(
                client("node-controller"),
                *shared,
                grace=timings.node_grace,
                startup_grace=timings.node_startup_grace,
            ),
            TaintEvictionController(client("taint-eviction-controller"), *shared),
            PodGarbageCollector(client("pod-garbage-collector"), *shared, quarantine=timings.pod_gc_quarantine),
            DisruptionController(client("disruption-controller"), *shared),
            ReplicaSetController(client("replicaset-controller"), *shared),
            DeploymentController(client("deployment-controller"), *shared),
            DaemonSetController(client("daemon-set-controller"), *shared),
        )

    def _host_kubelet(self) -> Kubelet:
        client = self._client_for(f"system:node:{HOST_NODE}")
        node = NodeSpec(
            HOST_NODE,
            labels={CONTROL_PLANE_ROLE: ""},
            taints=({"key": CONTROL_PLANE_ROLE, "effect": "NoSchedule"},),
            provider_id=f"sandbox://{HOST_NODE}",
        )
        timings = replace(self._options.timings.kubelet, ready_after=0.0)
        return Kubelet(client, self._clock, node, self._new_process_runtime(client, HOST_NODE), timings)

    def _simulated_kubelet(self, node: NodeSpec) -> Kubelet:
        client = self._client_for(f"system:node:{node.name}")
        runtime = SimulatedRuntime(self._clock, default_delay=1.0 / self._options.timings.factor)
        return Kubelet(client, self._clock, node, runtime, self._options.timings.kubelet)

    def _spawn(self, name: str, work: Callable[[], Coroutine[None, None, None]]) -> None:
        self._tasks.append(asyncio.get_running_loop().create_task(self._keep_running(name, work), name=name))

    async def _keep_running(self, name: str, work: Callable[[], Coroutine[None, None, None]]) -> None:
        """Run a component and restart it if it exits, so that one bug does not stall the whole cluster."""
        while True:
            try:
                await work()
            except Exception:
                log.exception("sandbox component failed", component=name)
            await self._clock.sleep(1.0)

    async def close(self) -> None:
        """Stop the companions and all other components, and remove temporary files."""
        for companion in reversed(self._options.companions):
            await companion.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._tasks.clear()
        for runtime in self._runtimes:
            await runtime.close()
        if self._root is not None:
            shutil.rmtree(self._root, ignore_errors=True)


class AttachedSimulators:
    """Runs the simulators against an existing API server over HTTP. All components share one kubeconfig.

    Set `controllers=False` if the cluster runs the real controllers. `kubectl logs` does not work here, because the API
    server fetches logs from the kubelets and the simulated ones have no port.
    """

    def __init__(self, kubeconfig: JsonObject, options: SimulatorOptions) -> None:
        """Create simulators for the cluster of the kubeconfig's current context."""
        self._kubeconfig = kubeconfig
        self._clients: dict[str, HttpClient] = {}
        self.simulators = Simulators(self._client_for, SystemSandboxClock(), options)

    def _client_for(self, user: str) -> HttpClient:
        """Return a separate client for each user name. All of them authenticate as the kubeconfig's user."""
        if user not in self._clients:
            self._clients[user] = HttpClient.from_kubeconfig(self._kubeconfig)
        return self._clients[user]

    async def __aenter__(self) -> Simulators:
        """Start the simulators.

        Raises:
            OSError: A companion's port is in use.
            ValueError: The kubeconfig is incomplete.
        """
        async with AsyncExitStack() as stack:
            stack.push_async_callback(self._close)
            await self.simulators.start()
            stack.pop_all()  # The start succeeded, so cancel the cleanup.
        return self.simulators

    async def __aexit__(self, *_: object) -> None:
        await self._close()

    async def _close(self) -> None:
        await self.simulators.close()
        await asyncio.gather(*(client.close() for client in self._clients.values()))
