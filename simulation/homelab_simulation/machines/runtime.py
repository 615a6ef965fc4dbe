"""The container runtime of a simulated machine. Job pods run as local processes, and all other pods are simulated.

A Job's pod may be scheduled onto a machine. Its command must really run, and must die when the machine loses power.
This lets tests detect a shutdown Job that runs on the machine it shuts down. Other pods are simulated because their
images are not available. So is a Job's pod that has a simulated run time.
"""

from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects
from kube_sandbox.kubelet.runtime import RUN_SECONDS

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from kube_sandbox.kubelet.runtime import PodRuntime, RunningContainer, SimulatedRuntime
    from kube_sandbox.podrunner.runtime import ProcessRuntime


class MachineRuntime:
    """A `PodRuntime` that delegates each pod to the process runtime or to the simulated one."""

    def __init__(self, simulated: SimulatedRuntime, processes: ProcessRuntime | None) -> None:
        """Create the runtime. If `processes` is None, all pods are simulated."""
        self._simulated = simulated
        self._processes = processes

    def _runtime_for(self, pod: JsonObject) -> PodRuntime:
        owner = objects.controller_of(pod)
        is_job_pod = owner is not None and owner.get("kind") == "Job"
        if self._processes is not None and is_job_pod and RUN_SECONDS not in objects.annotations(pod):
            return self._processes
        return self._simulated

    async def prepare(self, pod: JsonObject) -> None:
        """Set up the pod's volumes."""
        await self._runtime_for(pod).prepare(pod)

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> RunningContainer:
        """Start one container."""
        return await self._runtime_for(pod).start(pod, container, attempt)

    def ready_delay(self, pod: JsonObject) -> float | None:
        """Return the seconds until a started container becomes ready, or None for never."""
        return self._runtime_for(pod).ready_delay(pod)

    async def forget(self, pod: JsonObject) -> None:
        """Clean up after a deleted pod."""
        await self._runtime_for(pod).forget(pod)

    def kill(self) -> None:
        """Kill all processes, as a power loss does."""
        if self._processes is not None:
            self._processes.kill()
