"""Connects the real power drivers to the simulated machines. Only their transports are replaced.

The replacements run in the driver's thread while the event loop waits. See `virtual.drivers`.
"""

import contextlib
import threading
from functools import partial
from ipaddress import IPv4Interface
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from unittest import mock

import asyncssh
from harness.record import PowerCommand

from homelab_autoscaler.power.driver import ConnectError, CredentialsError, NoConnectionError
from homelab_autoscaler.power.drivers import ipmi, proxmox, wake_on_lan
from homelab_autoscaler.power.run import execute_request
from homelab_autoscaler.power.transport.network import NetworkInterface
from homelab_simulation.machines.spec import Power
from virtual import drivers
from virtual.combinations.household.computer import Fault

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.power.driver import DriverContext
    from homelab_autoscaler.power.request import PowerRequest
    from virtual.combinations.household.person import Household

_INTERFACE: Final = NetworkInterface(2, "eth0", "", flags=0x1043, addresses=(IPv4Interface("192.0.2.2/24"),))
_DENIAL: Final = b"Call to PowerOff failed: Access denied"
_INHIBITORS: Final = b'{"type":"a(ssssuu)","data":[[["shutdown","APT","APT is installing","block",0,812]]]}'
_IPMI_POWER_DOWN: Final = 0
_IPMI_POWER_UP: Final = 1
_PROXMOX_TASK: Final = "UPID:pve:1:qmshutdown"
_SSH_DOWN_SECONDS: Final = 60
"""Long enough for an SSH shutdown Job to succeed."""
_LATE_SECONDS: Final = 480
"""Longer than a shutdown Job waits."""


class Network(threading.local):
    """What one driver can reach. Each driver's thread has its own attributes."""

    def __init__(self, household: Household) -> None:
        self._household = household
        self._cluster = household.cluster
        self._sent = False
        self._ssh_down_until = 0.0
        self._unused_packet: PowerCommand | None = None

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        proxmox_api = SimpleNamespace(
            get=partial(self._call_proxmox, "GET"), request=self._call_proxmox, close=lambda: None
        )
        with (
            mock.patch.object(drivers, "execute_request", self._run_driver),
            mock.patch("homelab_autoscaler.util.own_traffic.connect", self._connect),
            mock.patch.multiple(asyncssh, connect=self._log_in, import_private_key=mock.Mock()),
            mock.patch.multiple(wake_on_lan, list_interfaces=lambda: [_INTERFACE], lookup_mac=self._lookup_mac),
            mock.patch.object(wake_on_lan.WakeOnLanDriver, "_send", self._send_packet),
            mock.patch.object(ipmi, "_user", str.encode),
            mock.patch.object(ipmi.IpmiDriver, "_send", self._send_ipmi),
            mock.patch.object(proxmox, "DeviceClient", return_value=proxmox_api),
        ):
            yield

    def _run_driver(self, request: PowerRequest, context: DriverContext) -> Any:
        self._clock, self._job = context.clock, context.job_name
        self._action = action = request.action.value
        self._clock.request("wait", 0)  # Until its first call, the thread runs at the same time as the event loop.
        candidates = (each for each in self._household.machines if self._job.startswith(each.name))
        self._computer = computer = max(candidates, key=lambda each: len(each.name))
        computer.drivers[action] = self._started_at = self._cluster.seconds
        if action == "off":
            computer.shutdown_times.append(self._started_at)
            computer.extend_force()
        try:
            code, text = execute_request(request, context)
        except _JobKilled:
            code, text = drivers.SIGKILL_EXIT_CODE, "killed"
        computer.drivers.pop(action, None)
        if action == "off":
            self._on_shutdown_end(has_failed=bool(code), was_stopped=context.was_stopped)
        elif action == "on" and code and not context.was_stopped:
            computer.startup_failed_at = self._cluster.seconds
        if self._unused_packet is not None:
            self._cluster.record.add(self._unused_packet)
        if code:
            self._household.note(f"    job {self._job} exits with code {code:d}: {text[:70]}")
        return code, text

    def _on_shutdown_end(self, *, has_failed: bool, was_stopped: bool) -> None:
        computer, now = self._computer, self._cluster.seconds
        computer.is_watched = False
        computer.extend_force()
        has_succeeded = not has_failed and not computer.machine.is_on
        computer.has_faked_shutdown |= not has_failed and computer.is_up and not computer.has_power_off
        if has_succeeded:
            computer.end_force()
        else:
            computer.shutdown_failed_at = now
        # A stopped Job is deleted together with its result, so it may have sent a command.
        if was_stopped or (self._sent and (not has_succeeded or computer.machine.is_suspended)):
            computer.unproven_at = now

    def _answers(self) -> bool:
        return self._computer.plugged_in and self._computer.machine.power in {Power.UP, Power.STOPPING}

    def _connect(self, address: tuple[str, int], timeout: float, **_: object) -> Any:
        is_ssh_down = self._computer.fault is Fault.CONNECTION or self._cluster.seconds < self._ssh_down_until
        if not self._answers() or (is_ssh_down and address[1] == 22):
            self._clock.request("wait", timeout)
            raise TimeoutError
        if not self._computer.is_up:
            raise ConnectionRefusedError
        return SimpleNamespace(close=lambda: None, getpeername=lambda: address)

    def _lookup_mac(self, *_: object) -> str | None:
        self._clock.wait(1)
        return self._computer.slot["power"]["startup"]["wakeOnLan"]["mac"] if self._answers() else None

    async def _log_in(self, *_: object, **__: object) -> Any:
        if self._computer.fault is Fault.LOGIN:
            raise asyncssh.HostKeyNotVerifiable("the host key is not trusted")
        return SimpleNamespace(
            is_closed=lambda: not self._computer.is_reachable or self._cluster.seconds < self._ssh_down_until,
            abort=lambda: None,
            create_session=self._run_command,
        )

    async def _run_command(self, create_session: Any, command: str, **__: object) -> Any:
        session = create_session()
        self._receive_power_off()
        if "--ignore-inhibitors" in command:
            self._computer.inhibited_until = 0
        if self._is_inhibited():
            self._household.counts["refusals"] += 1
            session.data_received(_INHIBITORS, None)
            session.data_received(_DENIAL, asyncssh.EXTENDED_DATA_STDERR)
            status = 1
        else:
            self._power_off()
            status = None if self._computer.fault in {Fault.LOST, Fault.LATE} else 0
        return mock.Mock(wait_closed=mock.AsyncMock(), get_exit_status=lambda: status), session

    def _send_packet(self, _route: object) -> None:
        """Record one packet of each Job, because the monitors allow each Job one command."""
        computer = self._computer
        if computer.plugged_in and not computer.machine.is_on:
            self._power_on()
        elif not self._sent:
            result = "unchanged" if computer.plugged_in else "ignored"
            self._unused_packet = PowerCommand(self._cluster.time.now(), computer.name, "on", self._job, result)
            self._sent = True
            if computer.is_booting:
                self._household.judges[computer.name].on_startup_during_boot()

    def _send_ipmi(self, _command: int, data: list[int]) -> dict[str, Any]:
        """Act as a BMC that has its own network cable."""
        computer = self._computer
        if computer.fault is Fault.LOGIN:
            raise CredentialsError("the BMC rejected the login")
        if computer.fault is Fault.CONNECTION:
            raise ConnectError("the BMC does not respond")
        if data == [_IPMI_POWER_UP]:
            self._power_on()
        elif data:
            self._receive_power_off()
            self._power_off(is_hard=data == [_IPMI_POWER_DOWN])
        else:
            self._count_query()
        return {"data": [int(computer.machine.is_on)]}

    def _call_proxmox(self, method: str, path: str, **_: object) -> dict[str, Any]:
        """Act as the API of the guest's host."""
        computer = self._computer
        if not computer.host.is_reachable or computer.fault is Fault.CONNECTION:
            raise NoConnectionError("the host does not respond")
        if computer.fault is Fault.LOGIN:
            raise CredentialsError("the host rejected the token")
        if "/cluster/resources" in path:
            return {"data": [{"vmid": computer.slot["power"]["proxmox"]["vmid"], "node": "pve"}]}
        if "/tasks/" in path:  # The guest has no HA, so Proxmox sends no stop after the task has ended.
            return {"data": {"status": "running" if computer.machine.is_on else "stopped", "exitstatus": "OK"}}
        if method == "GET":
            self._count_query()
            return {"data": {"status": "running" if computer.machine.is_on else "stopped"}}
        if path.endswith("/start"):
            self._power_on()
            return {}
        self._receive_power_off()
        self._power_off(is_hard=path.endswith("/stop"))
        return {"data": _PROXMOX_TASK}

    def _is_inhibited(self) -> bool:
        return self._cluster.seconds < self._computer.inhibited_until

    def _count_query(self) -> None:
        if self._computer.machine.is_on and not self._computer.has_heartbeat and self._action == "query":
            self._household.counts["silent machines reported on"] += 1

    def _power_on(self) -> None:
        computer = self._computer
        self._sent, self._unused_packet = True, None
        if not computer.machine.is_on:
            self._household.on_power_on_command(computer, self._started_at)
            computer.power_on_at = self._cluster.seconds
            computer.was_shut_down = False
            computer.ordered_off = False
        self._clock.request("call", partial(computer.power_on, self._job))
        if computer.kill_startup:
            computer.kill_startup = False
            self._household.counts["killed startup Jobs"] += 1
            raise _JobKilled

    def _receive_power_off(self) -> None:
        computer = self._computer
        self._household.judges[computer.name].on_power_off_command()
        computer.power_off_at = self._cluster.seconds
        if computer.is_in_use():
            self._household.counts["power-offs in use"] += 1

    def _power_off(self, *, is_hard: bool = False) -> None:
        """A hard power-off removes the power. Any other is like a short press of the power button."""
        computer = self._computer
        self._sent = computer.is_watched = True
        if computer.has_power_off or computer.is_stopping or not computer.machine.is_on:
            return
        needs_hard_power_off = computer.is_hung or self._is_inhibited()
        if computer.fault in {Fault.IGNORED, Fault.LOST} or (needs_hard_power_off and not is_hard):
            behaviour = {"power_off": "lie"}
            self._household.counts["ignored shutdowns"] += 1
            if computer.fault is Fault.IGNORED:
                self._ssh_down_until = self._cluster.seconds + _SSH_DOWN_SECONDS
        else:
            computer.has_power_off = True
            # The operator expects a command to take effect within ten minutes, so a late shutdown is not also slow.
            is_late = computer.fault is Fault.LATE and computer.is_up
            behaviour = {"firmware_delay": _LATE_SECONDS, "stop_seconds": 5} if is_late else {}
        self._clock.request("call", partial(computer.command, "off", self._job, **behaviour))


class _JobKilled(BaseException):
    """Simulates SIGKILL. It is a BaseException so that the driver does not catch it."""
