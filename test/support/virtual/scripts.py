"""The node that runs lifecycle Jobs, on virtual time: what a power script does is data."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from homelab_autoscaler.claim.job_identity import ENV_SLOT
from kube_sandbox.kubelet.runtime import Exit, NotReadyYetError, StartError
from virtual.drivers import DriverRun, order_of

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.room import MachineRoom
    from kube_sandbox.clock import SandboxClock


@dataclass(frozen=True)
class Script:
    """What happens when a lifecycle Job's container runs.

    Attributes:
        seconds: until it ends.
        sends: how often it sends its power command, at its start.
        code: exit code; None: 0 if the machine acknowledged, else 1.
        hangs: it never ends by itself, and does not hear SIGTERM.
        image_missing: the container never starts.
        trouble: what the kubelet meets when it prepares the pod, or starts the container.
        says: its termination message; one who speaks hears SIGTERM, and ends with its own code.
        killed_after: of a power driver that runs as it is: how many waits and requests it lives for.
    """

    seconds: float = 0.5
    sends: int = 1
    code: int | None = None
    hangs: bool = False
    image_missing: bool = False
    trouble: NotReadyYetError | StartError | None = None
    says: str = ""
    killed_after: int | None = None


class ScriptRuntime:
    """A PodRuntime for pods whose command is `["on" or "off", machine]`, and for those of power drivers.

    A driver's pod runs the product's own driver against the machine's BMC, unless a script says what becomes of it.

    Attributes:
        scripts: (command, machine) to what its script does, for those that do not simply obey.
        runs: (command, machine, Job) of every container that was started.
    """

    def __init__(self, clock: SandboxClock, room: MachineRoom) -> None:
        self._clock = clock
        self._room = room
        self._fleet = room.fleet
        self.scripts: dict[tuple[str, str], Script] = {}
        self.runs: list[tuple[str, str, str]] = []
        self.tasks: list[asyncio.Task[None]] = []

    async def prepare(self, pod: JsonObject) -> None:
        command, machine = _asked(pod)
        while self.scripts.get((command, machine), Script()).image_missing:
            raise NotReadyYetError("no such image", waiting="ImagePullBackOff")
        if isinstance(trouble := self.scripts.get((command, machine), Script()).trouble, NotReadyYetError):
            raise trouble

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> Any:
        del attempt, container
        command, machine = _asked(pod)
        if isinstance(trouble := self.scripts.get((command, machine), Script()).trouble, StartError):
            raise trouble
        job = pod["metadata"]["ownerReferences"][0]["name"]
        self.runs.append((command, machine, job))
        order, script = order_of(pod), self.scripts.get((command, machine))
        if order is not None and (script is None or script.killed_after is not None):
            driven = DriverRun(self._clock, order, job, self._bmc, script.killed_after if script else None)
            self.tasks.append(driven.timer)
            return driven
        script = script or Script()
        acknowledged = True
        for _ in range(script.sends):
            acknowledged = self._fleet[machine].command(command, job).acknowledged
        code = script.code if script.code is not None else int(not acknowledged)
        run = _Run(self._clock, script, code)
        if run.timer is not None:
            self.tasks.append(run.timer)
        return run

    def _bmc(self) -> Any:
        return self._room.bmc.app

    def ready_delay(self, pod: JsonObject) -> float | None:
        del pod
        return 0.0

    async def forget(self, pod: JsonObject) -> None:
        del pod


def _asked(pod: JsonObject) -> tuple[str, str]:
    """The command, and the machine that it is for."""
    container = pod["spec"]["containers"][0]
    order = order_of(pod)
    if order is None:
        command, machine = container["command"]
        return command, machine
    said = {entry["name"]: entry.get("value") for entry in container["env"]}
    return order.way.value, said[ENV_SLOT]


class _Run:
    def __init__(self, clock: SandboxClock, script: Script, code: int) -> None:
        self._clock = clock
        self._script = script
        self._code = code if script.says else 137
        self._exit: asyncio.Future[Exit] = asyncio.get_running_loop().create_future()
        self.timer: asyncio.Task[None] | None = None
        if not script.hangs:
            self.timer = asyncio.get_running_loop().create_task(self._end(script.seconds, code))

    async def _end(self, seconds: float, code: int) -> None:
        await self._clock.sleep(seconds)
        if not self._exit.done():
            self._exit.set_result(Exit(code, self._clock.now(), message=self._script.says))

    async def wait(self) -> Exit:
        return await asyncio.shield(self._exit)

    async def stop(self, grace: float) -> None:
        if self._script.hangs:
            await self._clock.sleep(grace)
        if self.timer is not None:
            self.timer.cancel()
        if not self._exit.done():
            self._exit.set_result(Exit(self._code, self._clock.now(), message=self._script.says))
