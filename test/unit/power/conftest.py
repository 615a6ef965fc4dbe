"""A scriptable fake driver on virtual time."""

import pytest

from homelab_autoscaler.power.driver import ConnectError, Driver, DriverContext, PowerState, StoppedError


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
        follows: Seconds until each command takes effect. None means never.
        errors: The error that each command or read raises. A list is consumed one entry per call.
        told: States that `read` returns before it returns the real state.
        draws: Watts while the machine runs, or None for no meter. Standby draws 2, an open relay 0.
        runs: For a relay, whether the machine is running. None follows the relay.
    """

    def __init__(self, power=PowerState.OFF):
        super().__init__(None, DriverContext((), VirtualClock()))
        self.power = power
        self.ledger = []
        self.follows = {"on": 2.0, "off": 2.0, "cut": 0.0}
        self.errors = {}
        self.told = []
        self.draws = None
        self.runs = None
        self._next = None

    @property
    def time(self):
        return self.context.clock

    def read(self):
        self._fail("read")
        if self._next is not None and self.time.now >= self._next[0]:
            self.power, self._next = self._next[1], None
        return self.told.pop(0) if self.told else self.power

    def power_on(self):
        self._take("on", PowerState.ON)

    def power_off(self):
        self._take("off", PowerState.OFF)

    def force_off(self):
        self._take("cut", PowerState.OFF)

    def watts(self):
        self._fail("watts")
        if self.draws is None:
            return None
        if callable(self.draws):
            return self.draws(self.time.now)
        if self.read() is PowerState.OFF:
            return 0.0
        return self.draws if self.runs is not False else 2.0

    def _take(self, command, power):
        self._fail(command)
        self.ledger.append((command, self.time.now))
        after = self.follows[command]
        self._next = None if after is None else (self.time.now + after, power)

    def _fail(self, operation):
        errors = self.errors.get(operation)
        error = (errors.pop(0) if errors else None) if isinstance(errors, list) else errors
        if error is not None:
            raise error

    def commands(self):
        return [command for command, _ in self.ledger]


@pytest.fixture
def device():
    return FakeDriver()


@pytest.fixture
def connect_error():
    return ConnectError("does not answer")
