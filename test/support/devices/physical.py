"""A physical model of one machine behind a relay with a meter, for running whole power Jobs on virtual time.

The model knows when the operating system really runs, so a test can tell whether removing power lost data.
"""

import io
import math
from dataclasses import dataclass
from unittest.mock import patch

from homelab_api.drivers import Plug, Redfish, Ssh
from homelab_autoscaler.power import evidence, run
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import MeterVerdict, PowerDraw
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import PowerResult

RUNNING_WATTS, STANDBY_WATTS, THRESHOLD = 60.0, 2.0, 8
FIRMWARE_SECONDS = 20
"""For this long after it starts, a machine has no network and no data to lose."""
SSH = DriverStep("ssh", {"host": "machine", "secretName": "ssh", "hostKey": "ssh-ed25519 AAAAAAAAAAAA"})
OTHER_HOST = DriverStep("ssh", {**SSH.settings, "host": "other", "otherHost": True, "command": "stop"})
METERED = DriverStep("plug", {"kind": "shelly", "address": "http://plug", "idleBelowWatts": THRESHOLD})
CUT_RUNNING = DriverStep("plug", {"kind": "shelly", "address": "http://plug", "cutRunning": True})
HARD_IF_NO_SOFT = DriverStep("redfish", {"address": "http://bmc", "secretName": "bmc", "hardIfNoSoft": True})
_COMMAND_ERRORS = {"rejected": CommandRejectedError, "failed": CommandFailedError, "lost": UnconfirmedError}


@dataclass(frozen=True)
class Machine:
    """How a machine behaves. Times are seconds after the shutdown command, and infinity means never.

    Attributes:
        started_at: When the machine is started by its user. The Job starts at 0.
        command: "accepted", or a key of `_COMMAND_ERRORS` for a shutdown command that has no effect.
        reachable: Whether the Job's packets reach the machine.
    """

    started_at: float = -1000
    command: str = "accepted"
    sshd_stops: float = 1
    network_stops: float = 5
    halts: float = 15
    reboots: bool = False
    reachable: bool = True


@dataclass(frozen=True)
class Meter:
    """How a meter behaves.

    Attributes:
        fault: One of the cases in `World._value`, or "missing", "frozen" or "delayed". "" is a healthy meter.
        since: When the fault begins.
        value: What a stuck or noisy meter reports.
        interval: Seconds between two stored reports, or 0 for a meter that measures on request.
        phase: The time of one report, as a fraction of the interval.
    """

    fault: str = ""
    since: float = -math.inf
    value: float = 0.0
    interval: float = 0
    phase: float = 0.0


@dataclass
class World:
    """The machine, its relay and the Job's clock.

    Attributes:
        failed_attempts: How many commands to turn the relay off fail before one arrives.
        cuts: When power was removed.
        lost_data: Whether the operating system was running at one of those times.
    """

    machine: Machine = Machine()
    meter: Meter = Meter()
    relay_on: bool = True
    failed_attempts: int = 0

    def __post_init__(self):
        self.now = 0.0
        self.cuts = []
        self.lost_data = False
        self._shutdown_at = math.inf
        self._switches = [(-math.inf, self.relay_on)]
        self._reads = 0

    def monotonic(self):
        return self.now

    def wait(self, seconds):
        self.now += seconds

    def run(self, action, *steps, verified=False, sees_ssh_port=True, timeout=300, **fields):
        """Run a Job. Return its exit code, its message for users, and the verdict that the operator reads."""
        ports = (SSH.machine_port,) if action is PowerAction.ON and sees_ssh_port else ()
        request = PowerRequest(
            action,
            steps,
            timeout,
            verified_meters=(METERED.meter_id,) if verified else (),
            machine_ports=ports,
            **fields,
        )
        context = DriverContext((), self)
        drivers = {"ssh": _SshDriver, "plug": _PlugDriver, "redfish": _BmcDriver}
        with (
            patch.object(run, "driver_class", lambda name, _settings: drivers[name]),
            patch.object(evidence.own_traffic, "connect", self._connect),
        ):
            code, text = run.execute_request(request, context)
        result = PowerResult.parse(run.build_result(code, text, context).serialize())
        verdict = MeterVerdict(
            set() if result.meter_unreliable else set(result.verified_meters), result.meter_unreliable
        )
        return code, result.describe(code), verdict

    def _connect(self, *_, **__):
        state = self.network_state()
        if state is not DeviceState.ON:
            raise TimeoutError if state is DeviceState.NO_RESPONSE else ConnectionRefusedError
        return io.BytesIO()

    def uptime(self, at):
        """Return for how long the machine has been running at a time, or None if it is off."""
        switched_at, has_power = next(entry for entry in reversed(self._switches) if entry[0] <= at)
        started_at = switched_at if math.isfinite(switched_at) else self.machine.started_at
        halted_at = self._shutdown_at + self.machine.halts
        if started_at <= self._shutdown_at and halted_at <= at:
            started_at = halted_at if self.machine.reboots else math.inf
        return at - started_at if has_power and started_at <= at else None

    def network_state(self):
        uptime, elapsed = self.uptime(self.now), self.now - self._shutdown_at
        if uptime is None or uptime < FIRMWARE_SECONDS or not self.machine.reachable:
            return DeviceState.NO_RESPONSE
        if elapsed < self.machine.sshd_stops or uptime < elapsed:
            return DeviceState.ON
        return DeviceState.POWERING_OFF if elapsed < self.machine.network_stops else DeviceState.NO_RESPONSE

    def shut_down(self):
        if self.machine.command in _COMMAND_ERRORS:
            raise _COMMAND_ERRORS[self.machine.command]("the command did not run")
        self._shutdown_at = min(self._shutdown_at, self.now)

    def switch(self, *, on):
        if not on and self.failed_attempts:
            self.failed_attempts -= 1
            self.now += 5
            raise ConnectError("no response")
        if not on:
            self.cuts.append(self.now)
            self.lost_data |= (self.uptime(self.now) or 0) >= FIRMWARE_SECONDS
        if on != self.relay_on:
            self._switches.append((self.now, on))
        self.relay_on = on

    def draw(self):
        meter, at = self.meter, self.now
        self._reads += 1
        if meter.fault == "frozen":
            at = min(at, max(meter.since, -600))
        elif meter.fault == "delayed":
            at -= 100
        number = self._reads
        if meter.interval:
            number = math.floor(at / meter.interval - meter.phase)
            at = (number + meter.phase) * meter.interval
        watts = self._value(at, number)
        is_stored = meter.interval or at < self.now
        return None if watts is None else PowerDraw(watts, self.now - at, str(at) if is_stored else None)

    def _value(self, at, number):
        has_power = next(on for switched_at, on in reversed(self._switches) if switched_at <= at)
        watts = RUNNING_WATTS if self.uptime(at) is not None else STANDBY_WATTS * has_power
        faulty_values = {
            "stuck": self.meter.value,
            "noisy": self.meter.value if number % (2 if self.meter.interval else 4) else watts,
            "negative": -watts - 1,
            "no value": None,
            "no value while off": watts if has_power else None,
            "kilowatts": watts / 1000,
            "other outlet": RUNNING_WATTS if at < self.meter.since + 20 else self.meter.value,
        }
        if self.meter.fault == "frozen" and at + max(self.meter.interval, 1) > self.meter.since:
            return self.meter.value  # The last report of a failing sensor is wrong too.
        return faulty_values.get(self.meter.fault, watts) if at >= self.meter.since else watts


class _ModelDriver(Driver):
    def __init__(self, settings, context):
        super().__init__(settings, context)
        self.settings, self.world = settings, context.clock


class _SshDriver(_ModelDriver):
    model = Ssh
    no_response_means_off = True

    def read(self):
        return DeviceState.NOT_REPORTED if self.settings.other_host else self.world.network_state()

    def power_off(self):
        self.world.shut_down()


class _PlugDriver(_ModelDriver):
    model = Plug

    def read(self):
        return DeviceState.ON if self.world.relay_on else DeviceState.OFF

    def power_on(self):
        self.world.switch(on=True)

    def power_off(self):
        self.world.switch(on=False)

    def watts(self):
        return super().watts() if self.world.meter.fault == "missing" else self.world.draw()


class _BmcDriver(_ModelDriver):
    """A BMC without a graceful shutdown."""

    model = Redfish

    def read(self):
        return DeviceState.OFF if self.world.uptime(self.world.now) is None else DeviceState.ON

    def power_off(self):
        raise NotSupportedError("no graceful shutdown")

    def force_off(self):
        self.world.switch(on=False)
