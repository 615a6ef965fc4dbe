"""The entry point of a power Job: `homelab-autoscaler power run`.

The Job runs the steps of a `PowerRequest`, each with one power driver. The process exits with an `ExitCode` and writes
a `PowerResult` as the container's termination message. If the process is killed, it reports nothing, although it may
have sent a power command.
"""

import mmap
import os
import threading
import time
import traceback
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from pydantic import ValidationError

from homelab_api.addresses import invalid_addresses
from homelab_api.driver_catalog import is_relay
from homelab_autoscaler.power.activity import IdleGuard, ask
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    DeviceState,
    DriverContext,
    NotIdleError,
    PowerError,
    SettingError,
    StoppedError,
    UnconfirmedError,
    UnreachableError,
)
from homelab_autoscaler.power.drivers import driver_class
from homelab_autoscaler.power.evidence import (
    MAX_REPORT_INTERVAL,
    UNRELIABLE_METER,
    UNVERIFIED_METER,
    Evidence,
    ForceOffPolicy,
)
from homelab_autoscaler.power.meter import plausible_watts
from homelab_autoscaler.power.relay import RelaySwitcher
from homelab_autoscaler.power.request import (
    ENV_MESSAGE_PATH,
    ENV_REQUEST,
    ENV_SECRET_DIRS,
    ENV_UNSUSPEND_TOKEN,
    PowerAction,
    PowerRequest,
)
from homelab_autoscaler.power.result import ExitCode, OnOrOff, PowerResult
from homelab_autoscaler.power.switching import PowerSwitcher
from homelab_autoscaler.util.signals import on_termination

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from typing import TextIO

    from homelab_autoscaler.power.driver import Driver
    from homelab_autoscaler.power.request import DriverStep

_REPORT_MARGIN: Final = 10.0
"""Seconds before the Job's timeout by which the drivers must finish, to leave time to report the result."""
_STEP_RESERVE: Final = 60.0
"""Seconds that a step leaves for each step after it. A relay needs this to let the machine finish."""
_METER_MARGIN: Final = 45.0
"""The power meter is read only if this many seconds remain, so that a hanging meter cannot fail a finished step."""
_METER_TIMEOUT: Final = 20.0
_STOP_GRACE: Final = 0.5
"""Seconds for the drivers to log out after SIGTERM. The kubelet kills the process after one second."""
_MAX_MEMORY_GROWTH: Final = 72 * 2**20
"""Bytes that the drivers may add to about 30 MiB at the start. The container's limit is 128 MiB."""
_WATCHDOG_INTERVAL: Final = 0.05


class JobClock:
    """A real-time `DriverClock` whose waits end when the Job is asked to terminate."""

    def __init__(self) -> None:
        self._terminating = threading.Event()

    def terminate(self) -> None:
        """End the current wait and all later ones."""
        self._terminating.set()

    @property
    def is_terminating(self) -> bool:
        """Whether the Job was asked to terminate."""
        return self._terminating.is_set()

    def monotonic(self) -> float:
        """Return monotonic time in seconds."""
        return time.monotonic()

    def wait(self, seconds: float) -> None:
        """Sleep for `seconds`. Raise `StoppedError` if the Job is asked to terminate."""
        if self._terminating.wait(seconds):
            raise StoppedError


def execute_request(request: PowerRequest, context: DriverContext) -> tuple[ExitCode, str]:
    """Run the steps of a request in order.

    Returns:
        The exit code and a message for the user.
    """
    deadline = context.clock.monotonic() + request.timeout_seconds - _REPORT_MARGIN
    run_steps = _probe if request.action is PowerAction.QUERY else _change_power
    context.is_shutdown = request.action is PowerAction.OFF
    context.overrides_use = request.overrides_use
    context.is_ssh_probed = request.is_ssh_probed
    own_ports = (port for step in request.steps if (port := step.machine_port))
    evidence = Evidence(
        context, request.verified_meters, {*request.machine_ports, *own_ports}, keep_relay_on=request.keep_relay_on
    )
    try:
        text = run_steps(request, context, evidence, deadline)
    except NotIdleError as error:
        return ExitCode.UNCONFIRMED if context.command_sent else ExitCode.INHIBITED, str(error)
    except StoppedError:
        return _stopped_result(context)
    except PowerError as error:
        if context.command_sent:
            # An earlier step may have changed the power state, whatever the error of this step is.
            return ExitCode.UNCONFIRMED, str(error)
        return error.code, str(error)
    context.changed_nothing = request.action in {PowerAction.ON, PowerAction.OFF} and not context.command_sent
    return ExitCode.DONE, text


def _stopped_result(context: DriverContext) -> tuple[ExitCode, str]:
    context.was_stopped, context.activity = True, None
    if context.command_sent:
        return ExitCode.UNCONFIRMED, "the Job was stopped after it sent a command, so the result is unknown"
    return ExitCode.REJECTED, "the Job was stopped before it sent a command"


def _change_power(request: PowerRequest, context: DriverContext, evidence: Evidence, deadline: float) -> str:
    """Power the machine on or off, and return the message of the last step."""
    check = request.check if context.is_shutdown else None
    context.idle_guard = guard = IdleGuard(check, context) if check else None
    if guard and not request.steps:
        context.deadline = deadline
        guard.require_idle(is_shutting_down=False)
        return "the activity check allows the shutdown"
    _measure_before_shutdown(request.steps, context, evidence, deadline)
    *earlier_steps, last_step = request.steps
    for number, step in enumerate(earlier_steps, start=1):
        later_steps = request.steps[number:]
        time_left = deadline - context.clock.monotonic()
        reserve = min(
            step.then_wait_seconds + _time_needed(later_steps),
            time_left - min(_STEP_RESERVE, time_left / (len(later_steps) + 1)),
        )
        succeeded = True
        try:
            _run_step(request.action, step, context, evidence, deadline - reserve)
        except CommandFailedError:
            raise  # Like a rejection, this must not be followed by a step that removes power.
        except UnconfirmedError, UnreachableError:
            succeeded = False  # Only the last step has to confirm the result.
        if not is_relay(step.driver, step.settings):
            evidence.end_step(step.driver, succeeded=succeeded)
            if guard and succeeded:
                guard.is_reported_off = context.reported_state is DeviceState.OFF
        context.clock.wait(step.then_wait_seconds)
    return _run_step(request.action, last_step, context, evidence, deadline)


def _time_needed(steps: Sequence[DriverStep]) -> float:
    """Return the seconds to leave for steps. A step that forces power off first waits for the graceful shutdown."""
    waits = sum(step.then_wait_seconds for step in steps[:-1])
    return waits + sum(_STEP_RESERVE + int(step.settings.get("hardAfterSeconds") or 0) for step in steps)


def _measure_before_shutdown(
    steps: Sequence[DriverStep], context: DriverContext, evidence: Evidence, deadline: float
) -> None:
    """Read the meters of a sequence's later steps while the machine still runs, to verify them."""
    for step in steps[1:]:
        if not step.meter_id:
            continue
        now = context.clock.monotonic()
        seconds = max(_METER_TIMEOUT, min(MAX_REPORT_INTERVAL, deadline - now - _time_needed(steps)))
        try:
            with _open_driver(step, context) as (driver, policy):
                RelaySwitcher(driver, now + seconds, evidence).measure_before_shutdown(policy)
        except StoppedError:
            raise
        except Exception:  # noqa: BLE001, S112 - the graceful shutdown still runs, and the step reports the error later
            continue


def _probe(request: PowerRequest, context: DriverContext, evidence: Evidence, deadline: float) -> str:
    """Check every step and return their messages. A machine that does not respond does not stop the later steps.

    Raises:
        UnreachableError: The machine did not respond, and no device reports that it is off.
    """
    if request.check:
        context.transcript.start_step(request.check.step.driver, request.check.step.settings)
        context.activity, message = ask(request.check, context, deadline)
        return message
    messages = []
    unreachable = None
    for step in request.steps:
        context.transcript.start_step(step.driver, step.settings)
        try:
            messages.append(_run_step(PowerAction.QUERY, step, context, evidence, deadline))
        except UnreachableError as error:
            unreachable = error
            context.probe_incomplete = True
            messages.append(f"{step.driver}: no response")
    if context.meter_verdict.unreliable:
        raise SettingError(UNRELIABLE_METER)
    if unreachable is not None and context.reported_state is not DeviceState.OFF:
        raise unreachable
    if evidence.has_unverified_low_reading:
        context.probe_incomplete = True
        messages.append(UNVERIFIED_METER)
    return "; ".join(dict.fromkeys(messages))


def _run_step(
    action: PowerAction, step: DriverStep, context: DriverContext, evidence: Evidence, deadline: float
) -> str:
    """Perform the action with the step's driver. Return a message for the user, prefixed with the driver's name."""
    with _open_driver(step, context) as (driver, policy):
        switcher_type = RelaySwitcher if is_relay(step.driver, step.settings) else PowerSwitcher
        switcher = switcher_type(driver, deadline, evidence)
        context.reported_state, text = _perform_action(action, driver, switcher, policy)
        if context.clock.monotonic() + _METER_MARGIN < deadline:
            context.deadline = context.clock.monotonic() + _METER_TIMEOUT
            with suppress(Exception):  # A meter failure must not fail a successful operation.
                watts = plausible_watts(driver.watts()) if action is PowerAction.QUERY else None
                context.watts, context.watt_hours = watts, driver.watt_hours()
    return f"{step.driver}: {text}"


@contextmanager
def _open_driver(step: DriverStep, context: DriverContext) -> Iterator[tuple[Driver, ForceOffPolicy]]:
    """Provide the step's driver and policy, and prefix errors with the driver's name."""
    driver_type = driver_class(step.driver, step.settings)
    try:
        settings = driver_type.model.model_validate(step.settings)
    except ValidationError as error:
        first_error = error.errors()[0]
        field_path = ".".join(str(part) for part in first_error["loc"])
        raise SettingError(f"{step.driver}.{field_path}: {first_error['msg']}") from error
    invalid = list(invalid_addresses(step.driver, step.settings))
    has_usable_endpoint = len(invalid) < len(step.settings.get("endpoints", ()))
    for address in invalid:
        if address.field != "endpoints" or not has_usable_endpoint:
            raise SettingError(f"{step.driver}.{address}")
    # Each driver's settings have only some of these fields.
    policy = ForceOffPolicy(
        after_seconds=getattr(settings, "hard_after_seconds", None),
        if_unsupported=getattr(settings, "hard_if_no_soft", False),
        idle_below_watts=getattr(settings, "idle_below_watts", None),
        while_running=getattr(settings, "cut_running", False),
        meter_id=step.meter_id,
    )
    context.login_secret = step.settings.get("secretName")
    driver: Driver | None = None
    try:
        driver = driver_type(settings, context)
        yield driver, policy
    except PowerError as error:
        raise type(error)(f"{step.driver}: {error}") from error
    finally:
        if driver is not None:
            with suppress(Exception):  # A failed logout does not change the result.
                driver.close()


def _perform_action(
    action: PowerAction, driver: Driver, switcher: PowerSwitcher, policy: ForceOffPolicy
) -> tuple[DeviceState, str]:
    """Perform the action. Return the confirmed power state and a message for the user."""
    if action is PowerAction.QUERY:
        state = switcher.read_state(policy)
        if state is DeviceState.NO_RESPONSE:
            raise UnreachableError(
                "the machine does not respond, so the login was not checked. If the machine is on, check its address "
                "and the Helm value networkPolicy.jobEgress"
            )
        return state, driver.check(state)
    text = switcher.power_on(policy) if action is PowerAction.ON else switcher.power_off(policy)
    if not switcher.confirmed:
        return DeviceState.UNKNOWN, text
    return DeviceState(action.value), text


def build_result(code: ExitCode, text: str, context: DriverContext) -> PowerResult:
    """Return what the Job reports, given the return values of `execute_request`."""
    states: dict[DeviceState, OnOrOff] = {DeviceState.ON: PowerAction.ON, DeviceState.OFF: PowerAction.OFF}
    return PowerResult(
        message=text,
        power_state=states.get(context.reported_state) if code is ExitCode.DONE else None,
        unchanged=context.changed_nothing,
        stopped=context.was_stopped,
        probe_incomplete=context.probe_incomplete,
        no_answer=context.no_answer,
        mac_address=context.mac_address,
        watts=context.watts,
        watt_hours=context.watt_hours,
        verified_meters=tuple(sorted(context.meter_verdict.verified)),
        meter_unreliable=context.meter_verdict.unreliable,
        activity=context.activity,
        timetable=context.timetable,
        script_lacks_timetable=context.script_lacks_timetable,
        wrong_host_key=context.wrong_host_key,
        trusted_until=context.trusted_until,
    )


def detach_log() -> TextIO:
    """Discard everything that is written to stdout and stderr from now on, and return a stream to the real stdout.

    Libraries put a device's data into log lines and tracebacks. They also write from C code, from other threads and
    during interpreter exit, so the file descriptors themselves are redirected and never restored.
    """
    log = os.fdopen(os.dup(1), "w", encoding="utf-8")
    null = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null, 1)
    os.dup2(null, 2)
    return log


def main(environment: Mapping[str, str], log: TextIO, *, query_only: bool = False) -> int:
    """Run the request in the Job's environment and return the exit code.

    Args:
        environment: The process's environment variables.
        log: Receives the result as a sentence, and the transcript if the request asks for one.
        query_only: Allow only a query of the power state, as for a probe. Any other Job needs the token in
            `ENV_UNSUSPEND_TOKEN`, which shows that the operator unsuspended it.
    """
    clock = JobClock()
    on_termination(clock.terminate)
    secret_dirs = [Path(path) for path in environment.get(ENV_SECRET_DIRS, "").split(":") if path]
    context = DriverContext(secret_dirs, clock, environment.get("JOB_NAME", ""))
    report = partial(_report, context, log, environment.get(ENV_MESSAGE_PATH, ""))
    if not query_only and not environment.get(ENV_UNSUSPEND_TOKEN):
        text = "this Job was not started by the operator, so no command was sent. Use `homelab-autoscaler on`"
        return report(ExitCode.SETTING, text)
    try:
        request = PowerRequest.from_json(environment.get(ENV_REQUEST, ""))
    except ValueError as error:
        return report(ExitCode.SETTING, str(error))
    if query_only and request.action is not PowerAction.QUERY:
        return report(ExitCode.SETTING, "a probe cannot change the power state, so no command was sent")
    if request.debug and query_only:
        context.transcript.start(log)
    # The watchdog fires after the drivers' deadline and before the Job's timeout.
    deadline, finished = time.monotonic() + request.timeout_seconds - _REPORT_MARGIN / 2, threading.Event()
    watchdog = threading.Thread(target=_watchdog, args=(clock, context, report, deadline, finished), daemon=True)
    watchdog.start()
    try:
        code, text = execute_request(request, context)
    except Exception as error:  # noqa: BLE001 - the Job must always report whether it sent a command
        code = ExitCode.UNCONFIRMED if context.command_sent else ExitCode.SETTING
        text = f"the driver failed with an unexpected {type(error).__name__}"
        frames = traceback.extract_tb(error.__traceback__)
        context.transcript.note("raised at", data=[f"{Path(at.filename).name}:{at.lineno}" for at in reversed(frames)])
    finished.set()
    watchdog.join(_STOP_GRACE)  # It may be reporting already.
    return report(code, text)


def _watchdog(
    clock: JobClock,
    context: DriverContext,
    report: Callable[[ExitCode, str], int],
    deadline: float,
    finished: threading.Event,
) -> None:
    """Report and exit before SIGKILL, the Job's timeout or its memory limit ends the process without a message.

    A driver does not notice SIGTERM while it waits for an answer. Each reply has a size limit, but some libraries queue
    any number of small packets.
    """
    memory_limit = _resident_bytes() + _MAX_MEMORY_GROWTH
    while not finished.wait(_WATCHDOG_INTERVAL):
        if clock.is_terminating and not finished.wait(_STOP_GRACE):
            os._exit(report(*_stopped_result(context)))
        is_late = time.monotonic() >= deadline
        if is_late or _resident_bytes() > memory_limit:
            clock.terminate()  # No command may be sent after the report.
            problem = "the device timed out" if is_late else "the device sent too much data"
            if context.command_sent:
                os._exit(report(ExitCode.UNCONFIRMED, f"{problem} after a command was sent"))
            os._exit(report(ExitCode.CONNECTION, f"{problem} before a command was sent"))


def _resident_bytes() -> int:
    """Return the memory that this process uses, or 0 on a system other than Linux."""
    try:
        return int(Path("/proc/self/statm").read_bytes().split()[1]) * mmap.PAGESIZE
    except OSError:
        return 0


def _report(context: DriverContext, log: TextIO, message_path: str, code: ExitCode, text: str) -> int:
    """Write the result to the log and to the termination message file. Return the exit code."""
    result = build_result(code, text, context)
    context.transcript.stop()
    log.write(f"{result.describe(code)}\n")
    log.flush()
    if message_path:
        Path(message_path).write_text(result.serialize(), encoding="utf-8")
    return int(code)
