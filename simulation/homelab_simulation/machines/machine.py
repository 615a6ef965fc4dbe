"""One simulated machine: its power state, its response to power commands, and its kubelet.

Power commands arrive through a simulated BMC (baseboard management controller). The ledger is a log of these commands
that tests assert on. The machine's delays and faults are the fields of `Behaviour` in `spec.py`.
"""

import asyncio
import contextlib
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.meta import JsonObject, format_time
from homelab_simulation.machines.runtime import MachineRuntime
from homelab_simulation.machines.spec import Behaviour, Firmware, MachineSpec, Power
from kube_sandbox.apimachinery import resources, taints
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.kubelet.kubelet import Kubelet
from kube_sandbox.kubelet.runtime import SimulatedRuntime

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from homelab_simulation.machines.ledger import PowerLedger
    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.kubelet.node_agent import KubeletTimings
    from kube_sandbox.podrunner.runtime import ProcessRuntime

log = structlog.get_logger(__name__)

MANUAL_SENDER: Final = "hand"
"""The sender recorded in the ledger when a person presses the power button."""


@dataclass(frozen=True, slots=True)
class MachineContext:
    """The dependencies that all machines share.

    Attributes:
        clock: The sandbox clock.
        ledger: Records power commands.
        client: Returns an API client for a user name.
        timings: The kubelets' delays.
        factor: The sandbox's time factor, by which simulated delays are divided.
        processes: Given a node's client and name, returns the runtime that runs its Job pods as local processes. If
            `processes` is None, Job pods are simulated like all others.
    """

    clock: SandboxClock
    ledger: PowerLedger
    client: Callable[[str], ApiClient]
    timings: KubeletTimings
    factor: float = 1.0
    processes: Callable[[ApiClient, str], ProcessRuntime] | None = None


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The outcome of a power command.

    Attributes:
        result: The ledger entry. `accepted` starts a transition. `unchanged` means that the machine is already in or
            moving to that state. `ignored` (success is reported) and `refused` are simulated firmware faults.
        acknowledged: Whether the sender receives a success response.
    """

    result: str
    acknowledged: bool


class Machine:
    """A simulated physical machine with firmware, an operating system and a kubelet.

    `power` is the actual power state, regardless of what the cluster reports. Use a machine only from the event loop's
    thread.
    """

    def __init__(self, spec: MachineSpec, context: MachineContext) -> None:
        """Create a machine that is off. `start` boots it if `spec.initially_on` is set."""
        self.spec = spec
        self.behaviour: Behaviour = spec.behaviour
        self._context = context
        self._power = Power.OFF
        self._history: list[tuple[datetime, Power]] = []
        self._listeners: list[Callable[[Machine], None]] = []
        self._power_changed = asyncio.Event()
        self._transition: asyncio.Task[None] | None = None  # The boot or shutdown in progress.
        self._pending_command: str | None = None  # `on` or `off`: the command that `_transition` executes.
        self._os_task: asyncio.Task[None] | None = None  # Runs the kubelet.
        self._kubelet: Kubelet | None = None
        self._suspended = False  # Suspended to RAM: the power is off, but the paused kubelet is kept.
        self._runtime: MachineRuntime | None = None

    @property
    def name(self) -> str:
        """The machine's name in the BMC API."""
        return self.spec.name

    @property
    def power(self) -> Power:
        """The actual power state."""
        return self._power

    @property
    def is_on(self) -> bool:
        """Whether the machine draws power."""
        return self._power is not Power.OFF

    @property
    def is_suspended(self) -> bool:
        """Whether the machine is suspended to RAM or is resuming, so that it keeps its boot ID."""
        return self._suspended

    @property
    def kubelet(self) -> Kubelet | None:
        """The running kubelet, or None if there is none or the machine is suspended."""
        return None if self._suspended else self._kubelet

    @property
    def history(self) -> list[tuple[datetime, Power]]:
        """Every change of power state with its time, oldest first."""
        return list(self._history)

    def on_change(self, listener: Callable[[Machine], None]) -> None:
        """Register a listener that is called after each change of power state."""
        self._listeners.append(listener)

    async def wait_for(self, power: Power) -> None:
        """Wait until the machine is in the given power state."""
        while self._power is not power:
            self._power_changed.clear()
            await self._power_changed.wait()

    def start(self) -> None:
        """Boot the machine if `spec.initially_on` is set."""
        if self.spec.initially_on and not self.is_on:
            self._set_power(Power.BOOTING)
            self._start_transition("on", self._boot())

    def command(self, command: str, sender: str) -> CommandResult:
        """Handle a power command from the BMC and record it in the ledger, whatever its result.

        Args:
            command: `on` or `off`.
            sender: The name to record as the sender.

        Raises:
            ValueError: The command is unknown. It is not recorded.
        """
        if command not in ("on", "off"):
            raise ValueError(f'unknown power command "{command}": send "on" or "off"')
        result = self._apply_command(command)
        self._context.ledger.write(self.name, command, sender, result.result)
        log.info("power command", machine=self.name, command=command, sender=sender, result=result.result)
        return result

    async def wait_reply_delay(self) -> None:
        """Wait for the BMC's configured response delay."""
        await self._context.clock.sleep(self.behaviour.reply_delay)

    def _apply_command(self, command: str) -> CommandResult:
        firmware = self.behaviour.power_on if command == "on" else self.behaviour.power_off
        if firmware is Firmware.REFUSE:
            return CommandResult("refused", acknowledged=False)
        if firmware is Firmware.LIE:  # Reports success but does nothing.
            return CommandResult("ignored", acknowledged=True)
        acknowledged = firmware is not Firmware.LATE  # LATE executes the command, but its response is lost.
        if self._pending_command == command or self._is_in_commanded_state(command):
            return CommandResult("unchanged", acknowledged)
        self._start_transition(command, self._power_on() if command == "on" else self._power_off())
        return CommandResult("accepted", acknowledged)

    def _is_in_commanded_state(self, command: str) -> bool:
        """Return whether the machine is already in the commanded state, so that the command has no effect."""
        if command == "on" and self._power is Power.STOPPING:
            return True  # The machine still has power, so the command does nothing and the shutdown continues.
        return self._pending_command is None and self.is_on == (command == "on")

    def press_button(self) -> CommandResult:
        """Simulate a press of the power button, which toggles the power."""
        return self.command("off" if self.is_on else "on", MANUAL_SENDER)

    def cut_power(self) -> None:
        """Simulate a power loss. The machine turns off immediately, without notifying the cluster."""
        self._halt()
        self._set_power(Power.OFF)

    def crash(self) -> None:
        """Simulate a kernel panic. The machine stays powered on, but its kubelet and pods stop."""
        if self.is_on:
            self._halt()
            self._set_power(Power.CRASHED)

    def reboot(self) -> None:
        """Simulate a reboot. The kubelet stops and starts again after the boot time."""
        if self.is_on:
            self._halt()
            self._set_power(Power.BOOTING)
            self._start_transition("on", self._boot())

    def set_behaviour(self, behaviour: Behaviour) -> None:
        """Replace the machine's behaviour. A delay that is already running keeps its original length."""
        self.behaviour = behaviour
        if self._kubelet is not None and not self._suspended:
            # A kubelet that cannot join is simulated as one that hangs before it registers its node.
            if behaviour.kubelet_hung or (behaviour.join_refused and not self._kubelet.agent.registered):
                self._kubelet.hang()
            else:
                self._kubelet.resume()

    async def close(self) -> None:
        """Stop the simulation without recording a change of power state."""
        tasks = [task for task in (self._transition, self._os_task) if task is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._clear_runtime_state()

    def _start_transition(self, command: str, transition: Coroutine[None, None, None]) -> None:
        """Run a change of power state in the background, and cancel the change that is in progress."""
        if self._transition is not None:
            self._transition.cancel()
        self._pending_command = command
        task = asyncio.get_running_loop().create_task(transition, name=f"{self.name} {command}")
        self._transition = task
        task.add_done_callback(self._transition_done)

    def _transition_done(self, task: asyncio.Task[None]) -> None:
        if task is self._transition:
            self._transition = None
            self._pending_command = None
        if not task.cancelled() and task.exception() is not None:
            log.error("power transition failed", machine=self.name, error=repr(task.exception()))

    def _halt(self) -> None:
        """Abruptly stop any transition and everything that runs on the machine."""
        for task in (self._transition, self._os_task):
            if task is not None:
                task.cancel()
        self._transition = self._os_task = None
        self._pending_command = None
        self._clear_runtime_state()

    def _clear_runtime_state(self) -> None:
        """Drop the kubelet and kill the pods' processes."""
        self._kubelet = None
        self._suspended = False
        if self._runtime is not None:
            self._runtime.kill()
            self._runtime = None

    async def _power_on(self) -> None:
        await self._context.clock.sleep(self.behaviour.firmware_delay)
        if self._power is Power.UP:
            return  # Still up, because this `on` cancelled an `off` that had not taken effect yet.
        if self._suspended:
            await self._resume()
            return
        await self._boot()

    async def _resume(self) -> None:
        """Resume from suspend-to-RAM, with the same boot ID. The kubelet restarts only if `restarts_kubelet` is set."""
        self._set_power(Power.BOOTING)
        await self._context.clock.sleep(self.behaviour.boot_seconds)
        if self.behaviour.dead:
            return  # A dead machine draws power but stays in BOOTING.
        self._suspended = False
        if self.behaviour.restarts_kubelet:
            boot_id = self._kubelet.agent.boot_id if self._kubelet is not None else ""
            self._stop_os()
            self._start_os(boot_id)
        elif self._kubelet is not None and not self.behaviour.kubelet_hung:
            self._kubelet.resume()
        self._set_power(Power.UP)

    async def _boot(self) -> None:
        self._set_power(Power.BOOTING)
        await self._context.clock.sleep(self.behaviour.boot_seconds)
        if self.behaviour.dead:
            return  # A dead machine draws power but stays in BOOTING.
        self._start_os()
        self._set_power(Power.UP)

    async def _power_off(self) -> None:
        await self._context.clock.sleep(self.behaviour.firmware_delay)
        # A machine that is still resuming has not left its suspend yet, so it stays suspended.
        suspends = self._suspended or (self.behaviour.suspends and self._kubelet is not None)
        if self._power is Power.UP:
            self._set_power(Power.STOPPING)
            announces = self.behaviour.announce_shutdown and not suspends
            if announces and self._kubelet is not None and not self._kubelet.hung:
                with contextlib.suppress(ApiStatusError, OSError):
                    await self._kubelet.shut_down()
            await self._context.clock.sleep(self.behaviour.stop_seconds)
        if suspends and self._kubelet is not None:
            self._kubelet.hang()
            self._suspended = True
        else:
            self._stop_os()
        self._set_power(Power.OFF)

    def _stop_os(self) -> None:
        if self._os_task is not None:
            self._os_task.cancel()
            self._os_task = None
        self._clear_runtime_state()

    def _start_os(self, boot_id: str = "") -> None:
        context = self._context
        node = self.spec.node_spec
        behaviour = self.behaviour
        tainted_node = replace(node, taints=(*node.taints, *behaviour.startup_taints))
        simulated = SimulatedRuntime(context.clock, default_delay=1.0 / context.factor)
        client = context.client(f"system:node:{node.name}")
        processes = context.processes(client, node.name) if context.processes is not None else None
        self._runtime = MachineRuntime(simulated, processes)
        kubelet = Kubelet(
            client,
            context.clock,
            tainted_node,
            self._runtime,
            context.timings,
            wall_clock=self._wall_clock,
            boot_id=boot_id,
        )
        if behaviour.kubelet_hung or behaviour.join_refused:
            kubelet.hang()
        self._kubelet = kubelet
        self._os_task = asyncio.get_running_loop().create_task(
            self._run_os(kubelet, behaviour.startup_taints), name=f"{self.name} system"
        )

    async def _run_os(self, kubelet: Kubelet, startup_taints: tuple[JsonObject, ...]) -> None:
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(kubelet.run())
                if startup_taints:
                    group.create_task(self._clear_startup_taints(kubelet, startup_taints))
        except* Exception:
            log.exception("simulated operating system failed", machine=self.name)

    async def _clear_startup_taints(self, kubelet: Kubelet, startup_taints: tuple[JsonObject, ...]) -> None:
        """Remove the startup taints after the node is ready, as the agent of a network plugin does."""
        await kubelet.agent.became_ready.wait()
        while self.behaviour.startup_taints_clear is None:  # None means never, until a test changes the behaviour.
            await self._context.clock.sleep(1.0 / self._context.factor)
        await self._context.clock.sleep(self.behaviour.startup_taints_clear)
        client = self._context.client(f"sandbox:node-agent:{self.name}")
        target = resources.path(resources.NODES, name=kubelet.agent.node.name)
        cleared = {(taint["key"], taint["effect"]) for taint in startup_taints}
        while True:  # Retry until the patch succeeds.
            with contextlib.suppress(ApiStatusError, OSError):
                node = await client.get(target)
                remaining = [item for item in taints.taints_of(node) if (item["key"], item["effect"]) not in cleared]
                version = node["metadata"]["resourceVersion"]
                body = {"metadata": {"resourceVersion": version}, "spec": {"taints": remaining or None}}
                await client.patch(target, body, MERGE_PATCH)
                return
            await self._context.clock.sleep(0.5 / self._context.factor)

    def _wall_clock(self) -> datetime:
        return self._context.clock.now() + timedelta(seconds=self.behaviour.clock_skew)

    def _set_power(self, power: Power) -> None:
        if power is self._power:
            return
        self._power = power
        self._history.append((self._context.clock.now(), power))
        self._power_changed.set()
        for listener in self._listeners:
            listener(self)

    def to_json(self) -> JsonObject:
        """Return the machine as the BMC API serves it."""
        return {
            "name": self.name,
            "node": self.spec.node_spec.name,
            "power": self._power.value,
            "on": self.is_on,
            "behaviour": self.behaviour.to_json(),
            "history": [{"time": format_time(when), "power": power.value} for when, power in self._history],
        }
