"""A pod runtime for lifecycle Jobs on virtual time. Power scripts are described by data instead of executed."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from homelab_autoscaler.power.request import CHECK_CONTAINER, ENV_REQUEST, PowerRequest
from homelab_autoscaler.power.timetable import Timetable
from homelab_autoscaler.slot.job_identity import ENV_SLOT
from kube_sandbox.kubelet.runtime import ContainerExit, NotReadyYetError, StartError
from virtual.activity import NO_ANSWER, WRONG_HOST_KEY, Counters, MachineUse, open_files_answer, timetable_lines
from virtual.drivers import SIGKILL_EXIT_CODE, DriverRun, power_request_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.power.result import PowerResult
    from homelab_simulation.machines.companion import MachineRoom
    from kube_sandbox.clock import SandboxClock


@dataclass(frozen=True)
class PowerScript:
    """The simulated behaviour of a lifecycle Job's container.

    Attributes:
        seconds: How long it runs.
        commands_sent: How many times it sends its power command when it starts.
        code: Its exit code. None means 0 if the machine acknowledged the command, otherwise 1.
        hangs: It never exits and ignores SIGTERM.
        image_missing: It never starts because of ImagePullBackOff.
        kubelet_error: An error that the kubelet gets when it prepares the pod or starts the container.
        result: What a power driver reports. If set, it exits with its own code instead of 137 when stopped.
    """

    seconds: float = 0.5
    commands_sent: int = 1
    code: int | None = None
    hangs: bool = False
    image_missing: bool = False
    kubelet_error: NotReadyYetError | StartError | None = None
    result: PowerResult | None = None


class ScriptRuntime:
    """A `PodRuntime` for driver pods and for pods whose command is `["on", machine]` or `["off", machine]`.

    A driver pod runs the real driver against the simulated BMC, unless a script overrides its behaviour.

    Attributes:
        scripts: Behaviour overrides by (command, machine). Other scripts send their command once.
        runs: (command, machine, Job name) of every container that was started.
        use: What answers the activity check of each machine.
        counters: What measures a machine's load. Without an entry, the check needs no two minutes to report idle.
            Otherwise, that wait would satisfy tests which expect a machine to stay on for another reason.
        open_files: Returns the addresses of the clients that only hold a file open on a machine.
        timetables: What the check of a standalone machine reports. None is a script that is too old for that.
        wrong_host_keys: The machines at whose address an SSH server has another host key.
        latest: The container that was started last.
    """

    def __init__(self, clock: SandboxClock, room: MachineRoom) -> None:
        self._clock = clock
        self._room = room
        self._fleet = room.fleet
        self.scripts: dict[tuple[str, str], PowerScript] = {}
        self.runs: list[tuple[str, str, str]] = []
        self.use: dict[str, Any] = defaultdict(MachineUse)
        self.counters: dict[str, Counters] = {}
        self.open_files: dict[str, Callable[[], Iterable[str]]] = {}
        self.timetables: dict[str, Timetable | None] = defaultdict(Timetable)
        self.wrong_host_keys: set[str] = set()
        self.latest: Any = None
        self.tasks: list[asyncio.Task[None]] = []

    async def prepare(self, pod: JsonObject) -> None:
        script = self.scripts.get(_command_and_machine(pod), PowerScript())
        if isinstance(script.kubelet_error, NotReadyYetError):
            raise script.kubelet_error

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> Any:
        del attempt
        command, machine = _command_and_machine(pod)
        override = self.scripts.get((command, machine))
        script = override or PowerScript()
        job = pod["metadata"]["ownerReferences"][0]["name"]
        if container["name"] == CHECK_CONTAINER:
            text = next(entry["value"] for entry in container["env"] if entry["name"] == ENV_REQUEST)
            return self._run_driver(PowerRequest.from_json(text), job, machine)
        if script.image_missing:
            raise NotReadyYetError("no such image", waiting="ImagePullBackOff")
        if container["name"] == "before":
            return _ScriptRun(self._clock, PowerScript(), 0)
        if isinstance(script.kubelet_error, StartError):
            raise script.kubelet_error
        self.runs.append((command, machine, job))
        power_request = power_request_of(pod)
        if power_request is not None and override is None:
            return self._run_driver(power_request, job, machine)
        acknowledged = True
        for _ in range(script.commands_sent):
            acknowledged = self._fleet[machine].command(command, job).acknowledged
        code = script.code if script.code is not None else int(not acknowledged)
        run = self.latest = _ScriptRun(self._clock, script, code)
        if run.timer is not None:
            self.tasks.append(run.timer)
        return run

    def _run_driver(self, request: PowerRequest, job: str, machine: str) -> DriverRun:
        check = partial(self._check, machine)
        run = self.latest = DriverRun(self._clock, request, job, self._bmc, check=check)
        self.tasks.append(run.timer)
        return run

    def _check(self, machine: str, command: str, stdin: str) -> str | None:
        if machine in self.wrong_host_keys:
            return WRONG_HOST_KEY
        answer = self.use[machine].answer(command) if self._fleet[machine].power == "up" else None
        if answer in {None, NO_ANSWER}:
            return answer
        if answer == "idle" and machine in self.open_files:
            answer = open_files_answer(self.open_files[machine](), stdin)
        if "--counters" in command and machine in self.counters:
            load = self.counters[machine].answer(len(self._fleet[machine].history), self._clock.monotonic())
            answer = load if answer == "idle" else answer
        timetable = self.timetables[machine]
        return answer if timetable is None or "counters" not in command else f"{answer}\n{timetable_lines(timetable)}"

    def _bmc(self) -> Any:
        return self._room.bmc.app

    def ready_delay(self, pod: JsonObject) -> float | None:
        del pod
        return 0.0

    async def forget(self, pod: JsonObject) -> None:
        del pod


def _command_and_machine(pod: JsonObject) -> tuple[str, str]:
    """Return the pod's power command and target machine."""
    container = pod["spec"]["containers"][0]
    power_request = power_request_of(pod)
    if power_request is None:
        command, machine = container["command"]
        return command, machine
    env = {entry["name"]: entry.get("value") for entry in container["env"]}
    return power_request.action.value, env[ENV_SLOT]


class _ScriptRun:
    def __init__(self, clock: SandboxClock, script: PowerScript, code: int) -> None:
        self._clock = clock
        self._script = script
        self._stop_code = code if script.result else SIGKILL_EXIT_CODE
        self._message = script.result.serialize() if script.result else ""
        self._exit: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        self.timer: asyncio.Task[None] | None = None
        if not script.hangs:
            self.timer = asyncio.get_running_loop().create_task(self._exit_after(script.seconds, code))

    async def _exit_after(self, seconds: float, code: int) -> None:
        await self._clock.sleep(seconds)
        if not self._exit.done():
            self._exit.set_result(ContainerExit(code, self._clock.now(), message=self._message))

    async def wait(self) -> ContainerExit:
        return await asyncio.shield(self._exit)

    async def stop(self, grace: float) -> None:
        if self._script.hangs:
            await self._clock.sleep(grace)
        self.end(ContainerExit(self._stop_code, self._clock.now(), message=self._message))

    def end(self, result: ContainerExit) -> None:
        if self.timer is not None:
            self.timer.cancel()
        if not self._exit.done():
            self._exit.set_result(result)
