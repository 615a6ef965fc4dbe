"""The simulated kubelet, made of one worker per pod and a `NodeAgent` for registration and heartbeats."""

import asyncio
from typing import TYPE_CHECKING

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.framework.events import EventRecorder
from kube_sandbox.framework.informer import Informer
from kube_sandbox.kubelet.gate import Gate, GatedClient
from kube_sandbox.kubelet.node_agent import KubeletTimings, NodeAgent, NodeSpec
from kube_sandbox.kubelet.pod_worker import PodWorker, PodWorkerContext

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.kubelet.runtime import PodRuntime

log = structlog.get_logger(__name__)


class Kubelet:
    """A kubelet that runs until its task is cancelled.

    Cancelling it cleans up nothing in the API, as if the machine had lost power. `hang` pauses all its API traffic,
    including Lease renewals and status updates, until `resume` is called.
    """

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        node: NodeSpec,
        runtime: PodRuntime,
        timings: KubeletTimings | None = None,
        *,
        wall_clock: Callable[[], datetime] | None = None,
        boot_id: str = "",
    ) -> None:
        """Create a kubelet.

        Args:
            client: A client with the node's user name.
            clock: The sandbox clock.
            node: The Node to register.
            runtime: Runs the containers.
            timings: The kubelet's delays.
            wall_clock: Returns the machine's own time, which may be skewed. Defaults to the sandbox clock.
            boot_id: The boot ID to report, for a kubelet that restarts without a reboot. Defaults to a new one.
        """
        self._timings = timings or KubeletTimings()
        self._gate = Gate()
        gated_client = GatedClient(client, self._gate)  # Its requests wait while the kubelet is hung.
        self.agent = NodeAgent(gated_client, clock, node, self._timings, wall_clock=wall_clock, boot_id=boot_id)
        events = EventRecorder(gated_client, clock, "kubelet", node.name)
        self._worker_context = PodWorkerContext(gated_client, clock, runtime, self._timings, events, node.address)
        self._pods = Informer(
            gated_client,
            clock,
            resources.PODS,
            query={"fieldSelector": f"spec.nodeName={node.name}"},
        )
        self._pods.on_change(self._pod_changed)
        self._workers: dict[str, PodWorker] = {}  # By pod UID.
        self._task_group: asyncio.TaskGroup | None = None
        self._shutting_down = False

    async def run(self) -> None:
        """Register the node, then run until cancelled."""
        await self.agent.register()
        async with asyncio.TaskGroup() as group:
            self._task_group = group
            group.create_task(self.agent.run_lease_loop(), name=f"lease {self.agent.node.name}")
            group.create_task(self.agent.run_status_loop(), name=f"status {self.agent.node.name}")
            group.create_task(self._pods.run(), name=f"pods {self.agent.node.name}")

    def hang(self) -> None:
        """Pause all API traffic of the kubelet. Running containers are not affected."""
        self._gate.close()

    def resume(self) -> None:
        """Resume a hung kubelet."""
        self._gate.open()

    @property
    def hung(self) -> bool:
        """Whether the kubelet is hung."""
        return self._gate.closed

    async def shut_down(self) -> None:
        """Begin a graceful node shutdown: post Ready=False, stop all pods and start no new ones."""
        self._shutting_down = True
        self.agent.set_ready(ready=False, reason="KubeletNotReady", message="node is shutting down")
        await self.agent.post_status()
        for worker in self._workers.values():
            worker.stop_for_shutdown()

    def _pod_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        if new is None:
            worker = self._workers.get(objects.uid(old or {}))
            if worker is not None:
                worker.mark_deleted()
            return
        worker = self._workers.get(objects.uid(new))
        if worker is not None:
            worker.update(new)
            return
        if self._shutting_down:
            return
        assert self._task_group is not None, "pod events only arrive while the kubelet is running"
        worker = PodWorker(new, self._worker_context)
        self._workers[worker.uid] = worker
        self._task_group.create_task(self._run_worker(worker), name=f"pod {objects.namespace(new)}/{objects.name(new)}")

    async def _run_worker(self, worker: PodWorker) -> None:
        try:
            await worker.run()
        except Exception:
            # A failure in one pod worker must not stop the whole kubelet.
            log.exception("pod worker failed", node=self.agent.node.name, pod=worker.uid)
        finally:
            self._workers.pop(worker.uid, None)
