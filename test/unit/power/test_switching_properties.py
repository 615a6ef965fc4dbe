"""Whole power Jobs against devices that answer from a random script. The model knows the machine's real state."""

import math
from dataclasses import dataclass, field
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from homelab_api.drivers import GracefulShutdownSettings
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    DeviceUnavailableError,
    Driver,
    DriverContext,
    StoppedError,
    UnconfirmedError,
)
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import NOTHING_SENT_CODES, ExitCode

ON, OFF = DeviceState.ON, DeviceState.OFF
RESULT_OF = {DeviceState.POWERING_ON: ON, DeviceState.POWERING_OFF: OFF}
TIMEOUT, RETRY_AFTER, SLOW_ANSWER = 600, 7.0, 25.0
READ_FAULTS = [None, None, "wrong", "unknown", "slow", BusyError, ConnectError, ValueError]
UNKNOWN_RESULTS = [UnconfirmedError, DeviceUnavailableError, ValueError]
REFUSALS = [BusyError, CommandRejectedError]


@dataclass
class Script:
    """What a device does. When a list is used up, the device answers correctly.

    Attributes:
        transition: Seconds that a change of the power state takes. A forced power-off takes none.
        commands: For each command, whether it is executed, and the error that it ends with.
    """

    action: PowerAction
    state: DeviceState
    transition: float
    shows_transitions: bool
    has_button: bool
    hard_after: int | None
    stop_at: float
    reads: list
    commands: list


@dataclass
class Clock:
    stop_at: float
    now: float = 0.0

    def monotonic(self):
        return self.now

    def wait(self, seconds):
        self.now += seconds
        if self.now >= self.stop_at:
            raise StoppedError


@dataclass
class ScriptedDevice(Driver):
    model = GracefulShutdownSettings
    script: Script
    context: DriverContext
    executed: list = field(default_factory=list)
    violations: list = field(default_factory=list)
    changed_at: float = 0.0
    was_wrong: bool = False
    has_unknown_result: bool = False

    def __post_init__(self):
        self._state = self.script.state
        self._reads, self._commands = iter(self.script.reads), iter(self.script.commands)

    def __call__(self, *_):
        return self

    @property
    def state(self):
        is_finished = self.context.clock.now >= self.changed_at + self.script.transition
        return RESULT_OF.get(self._state, self._state) if is_finished else self._state

    def read(self):
        self._require(self.context.clock.now >= self.context.quiet_until, "read before Retry-After")
        fault = next(self._reads, None)
        if isinstance(fault, type):
            self._fail(fault)
        self.context.clock.now += SLOW_ANSWER if fault == "slow" else 0
        state = self.state
        if state in RESULT_OF and not self.script.shows_transitions:
            state = OFF if RESULT_OF[state] is ON else ON
        self.was_wrong = fault == "wrong" and not self.was_wrong  # Never twice in a row.
        if self.was_wrong:
            return OFF if state is ON else ON
        return DeviceState.UNKNOWN if fault == "unknown" else state

    def is_toggle(self, command):
        return self.script.has_button and command != self.force_off

    def power_on(self):
        self._command("on", DeviceState.POWERING_ON)

    def power_off(self):
        self._command("off", DeviceState.POWERING_OFF)

    def force_off(self):
        self._command("force", OFF)

    def _command(self, name, state):
        now = self.context.clock.now
        self._require(
            self.context.quiet_until <= now < self.script.stop_at, "command before Retry-After or after SIGTERM"
        )
        is_press = self.script.has_button and name != "force"
        self._require(not (is_press and self.has_unknown_result), "the button was pressed again")
        is_executed, error = next(self._commands, (True, None))
        self.has_unknown_result |= error in UNKNOWN_RESULTS
        if is_executed:
            self.executed.append((name, now, error))
            if is_press and self.state in {ON, OFF}:
                state = DeviceState.POWERING_OFF if self.state is ON else DeviceState.POWERING_ON
            if name == "force" or self.state not in {*RESULT_OF, RESULT_OF[state]}:
                self._state, self.changed_at = state, now
        if error:
            self._fail(error)

    def _require(self, condition, problem):
        """Record a violation, because the switcher would catch an AssertionError."""
        self.violations += [] if condition else [problem]

    def _fail(self, kind):
        error = kind("scripted")
        if isinstance(error, BusyError):
            self.context.quiet_until = self.context.clock.now + RETRY_AFTER
        raise error


def scripts(**changes):
    outcomes = [(True, None), (False, ConnectError)]
    outcomes += [(is_executed, error) for error in UNKNOWN_RESULTS + REFUSALS for is_executed in (False, True)]
    fields = {
        "action": st.sampled_from([PowerAction.ON, PowerAction.OFF]),
        "state": st.sampled_from([ON, OFF, DeviceState.PAUSED, *RESULT_OF]),
        "transition": st.sampled_from([0, 2, 40, math.inf]),
        "shows_transitions": st.booleans(),
        "has_button": st.booleans(),
        "hard_after": st.sampled_from([None, 30]),
        "stop_at": st.sampled_from([math.inf, math.inf, 1, 10, 35]),
        "reads": st.lists(st.sampled_from(READ_FAULTS), max_size=12),
        "commands": st.lists(st.sampled_from(outcomes), max_size=3),
    }
    # No driver can know of a transition that began before the Job and that the device does not show.
    return st.builds(Script, **fields | changes).filter(lambda s: s.shows_transitions or s.state not in RESULT_OF)


def run_job(script):
    device = ScriptedDevice(script, DriverContext((), Clock(script.stop_at)))
    step = DriverStep("redfish", {"hardAfterSeconds": script.hard_after})
    with patch.object(run, "driver_class", lambda *_: device):
        try:
            code, _ = run.execute_request(PowerRequest(script.action, (step,), TIMEOUT), device.context)
        except ValueError:  # The entry point of the Job reports an unexpected error in this way.
            code = ExitCode.UNCONFIRMED if device.context.command_sent else ExitCode.SETTING
    assert device.violations == []
    return code, device


def check_safety(script):
    code, device = run_job(script)
    assert device.context.clock.now <= TIMEOUT
    if code is ExitCode.DONE:
        assert device.state == script.action.value
    if code in NOTHING_SENT_CODES or device.context.changed_nothing:
        assert all(error in REFUSALS for *_, error in device.executed)
    shutdowns = [time for name, time, _ in device.executed if name == "off"]
    shutdowns += [0] if script.state is DeviceState.POWERING_OFF else []
    for name, time, _ in device.executed:
        if name == "force":
            assert script.action is PowerAction.OFF
            assert time >= min(shutdowns) + script.hard_after


def check_liveness(script):
    code, device = run_job(script)
    assert (code, device.state) == (ExitCode.DONE, script.action.value)


TEMPORARY_FAULTS = {
    "has_button": st.just(value=False),
    "stop_at": st.just(math.inf),
    "reads": st.lists(st.sampled_from([fault for fault in READ_FAULTS if fault is not ValueError]), max_size=12),
    "commands": st.lists(st.tuples(st.booleans(), st.sampled_from([*UNKNOWN_RESULTS, BusyError])), max_size=3),
}
WORKING = scripts(**TEMPORARY_FAULTS, transition=st.sampled_from([0, 2, 40]))
HUNG = scripts(
    **TEMPORARY_FAULTS,
    transition=st.just(math.inf),
    action=st.just(PowerAction.OFF),
    state=st.sampled_from([ON, DeviceState.POWERING_OFF]),
    hard_after=st.just(30),
)


@pytest.mark.slow
@pytest.mark.parametrize("examples", [100, pytest.param(1000, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize(
    ("check", "strategy"),
    [(check_safety, scripts()), (check_liveness, WORKING), (check_liveness, HUNG)],
    ids=["any device is safe", "temporary faults end in success", "a hung shutdown is forced"],
)
def test_job_against_a_scripted_device(check, strategy, examples):
    settings(max_examples=examples, deadline=None, derandomize=True)(given(strategy)(check))()
