"""A scriptable fake driver on virtual time."""

import pytest

from homelab_autoscaler.power.driver import ConnectError, DeviceState, Driver, DriverContext, StoppedError
from homelab_autoscaler.power.meter import PowerDraw


class VirtualClock:
    """A virtual clock that advances on each wait. The Job is asked to terminate at `end_at`."""

    def __init__(self):
        self.now = 0.0
        self.end_at = float("inf")

    def monotonic(self):
        return self.now

    def wait(self, seconds):
        self.now += seconds
        if self.now >= self.end_at:
            raise StoppedError


class FakeDriver(Driver):
    """A fake driver that records each command with its time.

    Attributes:
        command_log: The accepted commands as (command, time) pairs.
        delays: Seconds until each command takes effect. None means never.
        errors: The error that each command or read raises. A list is consumed one entry per call.
        scripted_reads: States that `read` returns before it returns the real state.
        draws: Watts while the machine runs, or None for no meter. Standby draws 2, an open relay 0.
        is_running: For a relay, whether the machine is running. None follows the relay.
    """

    def __init__(self, power=DeviceState.OFF):
        super().__init__(None, DriverContext((), VirtualClock()))
        self.power = power
        self.command_log = []
        self.delays = {"on": 2.0, "off": 2.0, "force_off": 0.0}
        self.errors = {}
        self.scripted_reads = []
        self.draws = None
        self.is_running = None
        self._next_change = None

    @property
    def time(self):
        return self.context.clock

    def read(self):
        self._fail("read")
        if self._next_change is not None:
            due_at, power = self._next_change
            if self.time.now >= due_at:
                self.power = power
                self._next_change = None
        return self.scripted_reads.pop(0) if self.scripted_reads else self.power

    def power_on(self):
        self._accept("on", DeviceState.ON)

    def power_off(self):
        self._accept("off", DeviceState.OFF)

    def force_off(self):
        self._accept("force_off", DeviceState.OFF)

    def watts(self):
        self._fail("watts")
        if self.draws is None:
            return super().watts()
        if callable(self.draws):
            return PowerDraw(self.draws(self.time.now))
        if self.read() is DeviceState.OFF:
            return PowerDraw(0.0)
        return PowerDraw(self.draws if self.is_running is not False else 2.0)

    def _accept(self, command, power):
        self._fail(command)
        self.command_log.append((command, self.time.now))
        after = self.delays[command]
        self._next_change = None if after is None else (self.time.now + after, power)

    def _fail(self, operation):
        error = self.errors.get(operation)
        if isinstance(error, list):
            error = error.pop(0) if error else None
        if error is not None:
            raise error

    def commands(self):
        return [command for command, _ in self.command_log]


@pytest.fixture
def device():
    return FakeDriver()


@pytest.fixture
def connect_error():
    return ConnectError("does not answer")
