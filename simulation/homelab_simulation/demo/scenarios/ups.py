"""The UPS demo scenario. Two pools are powered off in order during a power cut, and return in the opposite order.

The NUT server is a stand-in that runs in this process. The operator reads it as it reads a real one.
"""

from typing import TYPE_CHECKING, Final, override

from rich.console import Group as Lines
from rich.text import Text

from homelab_api.core import Secret
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, PowerState, SlotPhase, UpsState
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_on
from homelab_simulation.demo import pool
from homelab_simulation.demo.scenarios.base import TIMEOUT_MARGIN, Scenario, ScenarioOptions
from homelab_simulation.demo.summary import power_commands_section, timeline
from homelab_simulation.nut import SimulatedNutServer

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioResult
    from homelab_simulation.demo.screen import Screen

_COMPUTE: Final = "compute"
_STORAGE: Final = "storage"
_POOL_SIZES: Final = {_COMPUTE: 2, _STORAGE: 1}
_TURNED_ON: Final = {name: pool.slot_name(1, name) for name in _POOL_SIZES}
"""The machine of each pool whose mode is on."""
_STEP_SECONDS: Final = 900.0
"""The longest time that a step may take, before applying the time factor."""


class UpsScenario(Scenario):
    """Plays a flicker, a power cut and the recovery."""

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        self._ups = SimulatedNutServer()
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=pool.machines(pool.slot_name(number, name) for name, number in _slot_numbers()),
            manager_flags=("--grpc-address=", f"--ups-server={self._ups.address}"),
        )

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Power on one machine of each pool, cut the power, and restore it."""
        with self._ups:
            self._create_objects(client, endpoints)
            self._flicker(client)
            self._cut_power(client)
            self._restore_power(client)

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the timeline of each machine and the power commands that the machines received."""
        return Lines(
            Text("Timeline per machine", "bold"),
            timeline(outcome.snapshot.slots),
            power_commands_section(outcome.endpoints),
        )

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for exploring the pools."""
        del outcome
        return (
            "homelab-autoscaler ups status   # The simulated UPS has stopped, which changes no machine",
            "kubectl events --for group/compute",
            f"homelab-autoscaler explain {_TURNED_ON[_COMPUTE]}",
        )

    def _create_objects(self, client: Client, endpoints: SandboxEndpoints) -> None:
        self._screen.step("Adding two pools that share a simulated UPS")
        factor = self._options.time_factor
        self._screen.info("compute powers off after 2 minutes on battery, and returns at 80% charge.")
        self._screen.info("storage powers off below 40% charge, and returns after 1 minute on mains.")
        thresholds: dict[str, dict[str, object]] = {
            _COMPUTE: {"shedAfter": pool.format_duration(120 / factor), "resumeAboveCharge": 80},
            _STORAGE: {"shedAfter": "1h", "shedBelowCharge": 40},
        }
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        for name, size in _POOL_SIZES.items():
            group = pool.group(size, factor, name)
            group["spec"]["ups"] = {
                "nut": {"address": self._ups.address, "name": self._ups.name},
                "drainTimeout": pool.format_duration(30 / factor),
                "resumeAfter": pool.format_duration(60 / factor),
                **thresholds[name],
            }
            client.create_json(Group, group, pool.NAMESPACE)
        for name, number in _slot_numbers():
            client.create_json(Node, pool.slot(number, endpoints.bmc, name), pool.NAMESPACE)
        self._wait_until(
            client, lambda snapshot: all(_is_off(snapshot, name) for name in _POOL_SIZES), "the machines were not Off"
        )
        self._screen.step(f"$ homelab-autoscaler on {' '.join(_TURNED_ON.values())}")
        for machine in _TURNED_ON.values():
            set_on(Actor(client, self._clock), client.get(Node, machine, pool.NAMESPACE), None)
        for name in _POOL_SIZES:
            self._wait_until_ready(client, name)

    def _flicker(self, client: Client) -> None:
        self._set_ups("OB DISCHRG", 99, "The power flickers")
        self._wait_for_state(client, UpsState.ON_BATTERY)
        self._ups.set("OL", 100)
        self._wait_for_state(client, UpsState.MAINS)
        self._screen.info("Mains power is back in time. No machine was powered off.")

    def _cut_power(self, client: Client) -> None:
        self._set_ups("OB DISCHRG", 95, "The power fails. The countdown for compute begins")
        self._wait_until(client, lambda snapshot: _is_off(snapshot, _COMPUTE), "compute was not powered off")
        self._screen.info("compute is off. storage keeps running on battery.")
        self._set_ups("OB DISCHRG", 35, "The battery runs down. Now storage is powered off")
        self._wait_until(client, lambda snapshot: _is_off(snapshot, _STORAGE), "storage was not powered off")
        self._screen.info("Both machines were shut down cleanly. compute-1 and storage-1 keep the mode on.")

    def _restore_power(self, client: Client) -> None:
        self._set_ups("OL CHRG", 36, "The power is back. storage returns first, after a minute of stable power")
        self._wait_until_ready(client, _STORAGE)
        self._set_ups("OL CHRG", 80, "The battery has recharged. Now compute returns")
        self._wait_until_ready(client, _COMPUTE)
        self._screen.step("Both machines are on again. compute-2 had no request, so it stayed off")

    def _set_ups(self, status: str, charge: int, heading: str) -> None:
        self._screen.step(heading)
        self._screen.info(f"UPS: {'on battery' if 'OB' in status else 'on mains'}, {charge}% charge")
        self._ups.set(status, charge)

    def _wait_for_state(self, client: Client, state: UpsState) -> None:
        self._wait_until(
            client,
            lambda snapshot: all(group.status.ups and group.status.ups.state is state for group in snapshot.groups),
            f"the pools did not reach the state {state}",
        )

    def _wait_until_ready(self, client: Client, pool_name: str) -> None:
        machine = _TURNED_ON[pool_name]
        self._wait_until(
            client,
            lambda snapshot: (
                any(slot.name == machine and slot.status.phase is SlotPhase.READY for slot in snapshot.slots)
                and any(entry.slot_name == machine and entry.phase is ClaimPhase.READY for entry in snapshot.claims)
            ),
            f"{machine} did not become ready",
        )

    def _wait_until(self, client: Client, condition: Callable[[PoolSnapshot], bool], failure_message: str) -> None:
        seconds = _STEP_SECONDS / self._options.time_factor + TIMEOUT_MARGIN
        self._wait_for_snapshot(client, condition, failure_message, seconds)


def _slot_numbers() -> list[tuple[str, int]]:
    return [(name, number) for name, size in _POOL_SIZES.items() for number in range(1, size + 1)]


def _is_off(snapshot: PoolSnapshot, pool_name: str) -> bool:
    return all(
        slot.status.phase is SlotPhase.OFF and slot.status.power_state is PowerState.OFF
        for slot in snapshot.slots
        if slot.group == pool_name
    )
