"""The demo's container runtime, which keeps manifests from contacting real machines.

The only process that it starts is a power driver for the simulated BMC. Every other power Job acts directly on the
simulated machine with the name of its slot, and all other containers are simulated.
"""

import asyncio
from typing import TYPE_CHECKING, Any, Final, override

from homelab_api import names
from homelab_api.driver_catalog import reports_state
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.power.request import COMMAND, CONTAINER, PROBE_COMMAND, PowerAction, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode, PowerResult
from homelab_autoscaler.runtime.client.request import collection_path
from homelab_autoscaler.slot.job_identity import ENV_JOB_TYPE, ENV_SLOT
from homelab_autoscaler.slot.machine_addresses import canonical_host, hosts_of
from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects
from kube_sandbox.kubelet.runtime import ContainerExit, NotReadyYetError
from kube_sandbox.podrunner.runtime import ProcessRuntime

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.companion import MachineRoom
    from homelab_simulation.machines.machine import Machine
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.kubelet.runtime import RunningContainer

_WORK_SECONDS: Final = 120.0
"""How long a Job's container runs at real speed, unless its command is `sleep SECONDS`."""
_ACTIONS: Final = {
    names.JOB_TYPE_STARTUP: PowerAction.ON,
    names.JOB_TYPE_WAKE: PowerAction.ON,
    names.JOB_TYPE_SHUTDOWN: PowerAction.OFF,
}
_SIGTERM_EXIT_CODE: Final = 143


class IsolatedRuntime(ProcessRuntime):
    """Runs the pods of Jobs. See the module's description."""

    def __init__(self, room: MachineRoom, time_factor: float, *arguments: Any, **options: Any) -> None:
        """Create the runtime. The remaining arguments are those of `ProcessRuntime`."""
        super().__init__(*arguments, **options)
        self._room = room
        self._time_factor = time_factor

    @override
    async def prepare(self, pod: JsonObject) -> None:
        """Set up the pod's volumes. An NFS volume waits until its simulated server has booted."""
        if self._is_driver_for_bmc(pod):
            await super().prepare(pod)
        volumes = objects.spec(pod).get("volumes") or []
        if servers := {canonical_host(volume["nfs"]["server"]) for volume in volumes if "nfs" in volume}:
            for slot in map(Node.from_json, (await self._client.get(collection_path(Node.resource, None)))["items"]):
                machine = self._find_machine(slot.name)
                if servers & hosts_of(slot) and machine and machine.power is not Power.UP:
                    raise NotReadyYetError(f"the NFS server {slot.name} does not respond")

    @override
    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> RunningContainer:
        """Start one container."""
        if self._is_driver_for_bmc(pod):
            return await super().start(pod, container, attempt)
        return _Task(self._clock, self._simulate(pod, container))

    def _is_driver_for_bmc(self, pod: JsonObject) -> bool:
        spec, request = objects.spec(pod), _power_request(pod)
        containers = [*spec.get("initContainers", ()), *spec["containers"]]
        return (
            request is not None
            and not (request.check or request.machine_ports)
            and all((step.driver, step.address) == ("redfish", self._room.url) for step in request.steps)
            and all(tuple(container.get("command", ())) in {COMMAND, PROBE_COMMAND} for container in containers)
        )

    def _find_machine(self, name: str) -> Machine | None:
        return next((machine for machine in self._room.fleet if machine.name == name), None)

    async def _simulate(self, pod: JsonObject, container: JsonObject) -> tuple[int, str]:
        """Do the container's work, and return its exit code and termination message."""
        env = {entry["name"]: entry.get("value", "") for entry in container.get("env", ())}
        if ENV_SLOT not in env:
            is_job = (objects.controller_of(pod) or {}).get("kind") == "Job"
            await (self._clock.sleep(_run_seconds(container) / self._time_factor) if is_job else asyncio.Future())
            return 0, ""
        if container["name"] != CONTAINER:
            return 0, ""
        if (machine := self._find_machine(env[ENV_SLOT])) is None:
            message = f'the demo has no simulated machine "{env[ENV_SLOT]}", and does not contact real ones'
            return ExitCode.SETTING, PowerResult(message=message).serialize()
        if action := _ACTIONS.get(env[ENV_JOB_TYPE]):
            if machine.power is Power.STOPPING:
                await machine.wait_for(Power.OFF)
            machine.command(action.value, env["JOB_NAME"])
        request = _power_request(pod)
        return 0, (await self._result(machine, request)).serialize() if request else ""

    async def _result(self, machine: Machine, request: PowerRequest) -> PowerResult:
        if request.check and request.action is PowerAction.QUERY:
            if machine.power is Power.UP and machine.behaviour.use:
                return PowerResult(message=machine.behaviour.use, activity=Activity.IN_USE)
            activity = Activity.IDLE if machine.power is Power.UP else Activity.UNREACHABLE
            return PowerResult(message="the demo simulates the activity check", activity=activity)
        message = "the demo simulates the power device"
        if not any(reports_state(step.driver, step.settings) for step in request.steps):
            return PowerResult(message=message)
        while request.action is not PowerAction.QUERY and machine.is_on != (request.action is PowerAction.ON):
            await self._clock.sleep(1 / self._time_factor)  # Ends at the latest with the Job's deadline.
        return PowerResult(message=message, power_state=PowerAction.ON if machine.is_on else PowerAction.OFF)


def _power_request(pod: JsonObject) -> PowerRequest | None:
    text = objects.annotations(pod).get(names.ANNOTATION_POWER_REQUEST)
    return PowerRequest.from_json(text) if text else None


def _run_seconds(container: JsonObject) -> float:
    match container.get("command"):
        case ["sleep", str(seconds)] if seconds.isdecimal():
            return float(seconds)
        case _:
            return _WORK_SECONDS


class _Task:
    """A `RunningContainer` that runs a coroutine."""

    def __init__(self, clock: SandboxClock, work: Coroutine[None, None, tuple[int, str]]) -> None:
        self._clock = clock
        self._task = asyncio.create_task(work)

    async def wait(self) -> ContainerExit:
        await asyncio.wait([self._task])
        code, message = (_SIGTERM_EXIT_CODE, "") if self._task.cancelled() else self._task.result()
        return ContainerExit(int(code), self._clock.now(), message=message)

    async def stop(self, grace: float) -> None:
        del grace
        self._task.cancel()
        await self.wait()
