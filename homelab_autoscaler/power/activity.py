"""Runs a slot's activity check, which asks the machine whether it is in use.

This code runs in the pod of a Job. The answer is untrusted. See docs/design/power-drivers.md.
"""

import copy
import math
from contextlib import closing, contextmanager
from functools import partial
from textwrap import shorten
from typing import TYPE_CHECKING, Final, NamedTuple

from pydantic import ValidationError

from homelab_api.addresses import invalid_addresses
from homelab_api.drivers import Http, HttpCheck, Ssh, SshCheck
from homelab_autoscaler.formats.from_1.activity_check import convert_answer, lacks_counters
from homelab_autoscaler.power.driver import (
    ConnectError,
    HostKeyError,
    NoConnectionError,
    NotIdleError,
    PowerError,
    SettingError,
    StoppedError,
)
from homelab_autoscaler.power.replies import decode_json, json_text
from homelab_autoscaler.power.result import FAILED_ANSWERS, USE_ANSWERS, Activity
from homelab_autoscaler.power.timetable import parse_timetable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_autoscaler.power.driver import DriverContext
    from homelab_autoscaler.power.request import CheckRequest
    from homelab_autoscaler.power.ssh_commands import CommandOutput

SCRIPT_PATH: Final = "/usr/local/sbin/homelab-activity-check"
MAX_REASON_LENGTH: Final = 200
MEASURING_TEXT: Final = "measuring its network, disk and CPU load for two minutes"
TIMEOUT: Final = 60.0
"""Seconds for one check, including the login."""
_FORCED_TIMEOUT: Final = 30.0
"""Seconds for which a forced shutdown waits for an answer."""
_MAX_IDLE_AGE: Final = 2.0
"""Seconds for which an answer allows a power-off command."""
_MAX_NO_ANSWER_AGE: Final = 8.0
"""The same for a machine that need not answer. It is longer, because each attempt delays the command."""
_SHUTTING_DOWN_TIMEOUT: Final = 15.0
"""Seconds for a check of a machine that may hang in its shutdown, in addition to what an answer has taken before."""
_RECONNECT_PERIOD: Final = 6.0
"""Seconds for which a connection is retried. Some network plugins block the traffic of a pod that has just started."""
_RECONNECT_PAUSE: Final = 2.0
_INIT_FIX: Final = "Run `homelab-autoscaler init` and its script again, to install the check and its sudo rule"
_NO_LOAD_TEXT: Final = "its installed check cannot measure network, disk and CPU load"


class Answer(NamedTuple):
    """The result of a check. `message` has the reason for use, the problem and its fix, or a limit of "idle"."""

    activity: Activity
    message: str = ""


class IdleGuard:
    """Stops a shutdown Job's commands while the machine is in use.

    Attributes:
        is_reported_off: The device of an earlier step has reported that the machine is off.
    """

    def __init__(self, check: CheckRequest, context: DriverContext) -> None:
        self._check = check
        self._context = context
        self._allowed_until = -math.inf
        self._last_check_seconds = 0.0
        self.is_reported_off = False

    def require_idle(self, *, is_shutting_down: bool) -> None:
        """Raise `NotIdleError` unless a fresh answer allows a command.

        A machine that is off or shutting down cannot answer, so a failed check does not stop the command then.
        """
        check, context, asked_at = self._check, self._context, self._context.clock.monotonic()
        if asked_at <= self._allowed_until:
            return
        no_answer_age = _MAX_NO_ANSWER_AGE
        if is_shutting_down or self.is_reported_off:
            timeout = min(_SHUTTING_DOWN_TIMEOUT + self._last_check_seconds, context.query_timeout())
            answer = _ask_once(check, context, asked_at + timeout)
            is_allowed = answer.activity not in ({Activity.GUEST} if check.is_forced else USE_ANSWERS)
        elif check.is_forced:
            answer = ask(check, context, asked_at + min(_FORCED_TIMEOUT, context.request_timeout()))
            has_failed = answer.activity in FAILED_ANSWERS
            is_allowed = not (answer.activity is Activity.GUEST or (has_failed and check.is_host))
            no_answer_age = math.inf  # Later commands do not wait for the check again.
        else:
            answer = ask(check, context, asked_at + context.request_timeout())
            self._last_check_seconds = context.clock.monotonic() - asked_at
            is_allowed = answer.activity is Activity.IDLE
        context.activity = None if is_allowed else answer.activity
        if not is_allowed:
            raise NotIdleError(answer.message)
        max_age = no_answer_age if answer.activity in FAILED_ANSWERS else _MAX_IDLE_AGE
        self._allowed_until = context.clock.monotonic() + max_age


def ask(check: CheckRequest, context: DriverContext, deadline: float) -> Answer:
    """Run the check until `deadline`, a monotonic time. Every failure except `StoppedError` becomes an answer."""
    context.activity = Activity.UNKNOWN  # The watchdog may end the Job during the check.
    clock = context.clock
    retry_until = min(clock.monotonic() + _RECONNECT_PERIOD, deadline - _RECONNECT_PERIOD)
    while True:
        answer = _ask_once(check, context, deadline)
        if answer.activity is not Activity.UNREACHABLE or clock.monotonic() >= retry_until:
            return answer
        clock.wait(_RECONNECT_PAUSE)


def _ask_once(check: CheckRequest, job_context: DriverContext, deadline: float) -> Answer:
    step, path = check.step, f"spec.activityCheck.{check.step.driver}"
    for field, problem in check.conflicts():
        return Answer(Activity.UNKNOWN, f"{field}: {problem}")
    for address in invalid_addresses(step.driver, step.settings):
        return Answer(Activity.UNKNOWN, f"{path}.{address}")
    context = copy.copy(job_context)  # The check interrupts a driver, whose state must not change.
    context.idle_guard, context.quiet_until, context.login_secret = None, 0.0, step.settings.get("secretName")
    context.deadline = min(deadline, context.clock.monotonic() + TIMEOUT)
    try:
        answer = {"ssh": _ask_over_ssh, "http": _ask_over_http}[step.driver](check, context)
    except StoppedError:
        raise
    except PowerError as error:
        job_context.wrong_host_key = isinstance(error, HostKeyError)
        activity = Activity.UNREACHABLE if isinstance(error, NoConnectionError) else Activity.UNKNOWN
        return Answer(activity, f"{path}: {error}")
    except ValidationError as error:
        first = error.errors()[0]
        return Answer(Activity.UNKNOWN, f"{'.'.join([path, *map(str, first['loc'])])}: {first['msg']}")
    except Exception as error:  # noqa: BLE001 - its text may contain a secret
        problem = f"the check failed with an unexpected {type(error).__name__}"
        return Answer(Activity.UNKNOWN, f"{path}: {problem}. Check its settings, and report a bug if they are correct")
    if not job_context.command_sent:  # A machine that is shutting down may list too few tasks.
        job_context.timetable, job_context.script_lacks_timetable = context.timetable, context.script_lacks_timetable
    # Only the installed script is known to tell guests from other use.
    may_be_guest = check.is_host and (step.driver != "ssh" or step.settings.get("command"))
    return answer._replace(activity=Activity.GUEST) if answer.activity is Activity.IN_USE and may_be_guest else answer


@contextmanager
def open_ssh(
    settings: SshCheck, check: CheckRequest, context: DriverContext
) -> Iterator[Callable[[str, str], CommandOutput]]:
    """Yield a function that runs a command with a standard input, unless the check's key belongs to the shutdown.

    Raises:
        NoConnectionError: The host accepts no connection.
        PowerError: The command did not run, or did not end.
    """
    from homelab_autoscaler.power.drivers.ssh import SshDriver  # noqa: PLC0415 - asyncssh is large

    with closing(SshDriver(Ssh.model_validate(settings.model_dump(by_alias=True)), context)) as driver:
        for name in check.shutdown_secrets():
            if driver.shares_key_with(name, is_of_script=name in check.script_secrets):
                raise SettingError(
                    f'Secret "{settings.secret_name}" has the same key as the shutdown\'s Secret "{name}", so the '
                    "check could power the machine off. Create a separate key for the check"
                )
        yield driver.query


def _ask_over_ssh(check: CheckRequest, context: DriverContext) -> Answer:
    settings = SshCheck.model_validate(check.step.settings)
    sudo = "" if settings.user == "root" else "sudo -n "
    options = (" --sleep" if check.sleeps else "") + (" --ignore-logins" if check.ignores_logins else "")
    command = settings.command or f"{sudo}{SCRIPT_PATH}{options}"
    uses_counters = False if check.is_forced else check.uses_counters  # Either option also reveals an old script.
    counters = "" if settings.command else {True: " --counters", False: " --no-counters", None: ""}[uses_counters]
    # The key and the sudo rule allow only fixed arguments. Older scripts do not read their input.
    clients = "" if settings.command else "".join(f"ignore-client {address}\n" for address in check.ignored_clients)
    with open_ssh(settings, check, context) as run:
        output = run(command + counters, clients)
        is_old = bool(counters) and (output.is_refused_by_key or output.is_refused or lacks_counters(output.stdout))
        if is_old:
            output = run(command, "")
    line, *later_lines = (text.strip() for text in output.stdout.decode("utf-8", "replace").split("\n"))
    if counters:
        context.timetable = parse_timetable(later_lines, partial(_clean, context=context))
    answer = _parse(convert_answer(line, is_old_script=is_old, is_host=check.is_host), context)
    if is_old and answer == Answer(Activity.IDLE):
        answer = Answer(Activity.IDLE, _NO_LOAD_TEXT)
    if answer and (output.status == 0 or answer.activity is Activity.UNKNOWN):
        if counters and answer.activity is not Activity.UNKNOWN:
            context.script_lacks_timetable = context.timetable is None
        return answer
    if output.status == 0:
        raise SettingError(
            f'the first line from {settings.host} is neither "idle" nor "in use: REASON". Check the command, and that '
            f"the shell of {settings.user} prints nothing at login"
        )
    ending = "returned no exit code" if output.status is None else f"exited with code {output.status}"
    fix = "Make it print its answer and exit with code 0" if settings.command else _INIT_FIX
    raise SettingError(
        f"the command on {settings.host} {ending}{context.quote(*output.stderr.splitlines()[-2:])}. {fix}"
    )


def _ask_over_http(check: CheckRequest, context: DriverContext) -> Answer:
    from homelab_autoscaler.power.drivers.http import HttpDriver, select_value  # noqa: PLC0415 - requests is large

    settings = HttpCheck.model_validate(check.step.settings)
    with closing(HttpDriver(Http.model_validate(check.step.settings), context)) as driver:
        try:
            body = driver.fetch("request", settings.request)
        except NoConnectionError:
            raise
        except ConnectError:
            raise SettingError(
                f"the response of {settings.address} is late, incomplete or too large. Check request.path and the "
                "server's log"
            ) from None
    value = select_value(body, settings.request)
    if value.casefold() in map(str.casefold, settings.in_use_values):
        field = settings.reason_field
        return _in_use(json_text(decode_json(body), *field.split(".")) if field else "", context)
    if value.casefold() in map(str.casefold, settings.idle_values):
        return Answer(Activity.IDLE)
    quoted = context.quote(value) if value.isalnum() else ""  # A whole document may contain the server's passwords.
    raise SettingError(
        f"the value in the response{quoted} is in neither inUseValues nor idleValues. Check those lists, request.field "
        "and request.pattern"
    )


def _parse(line: str, context: DriverContext) -> Answer | None:
    """Return the answer in the first line of a command's output, or None."""
    label, _, text = line.partition(":")
    if label == "guest":
        return _in_use(text, context)._replace(activity=Activity.GUEST)
    if label == "in use":
        return _in_use(text, context)
    if label == "measuring":
        return Answer(Activity.MEASURING, MEASURING_TEXT)
    if label == "unknown" and (problem := _clean(text, context)):
        return Answer(Activity.UNKNOWN, problem)
    return Answer(Activity.IDLE) if line == "idle" else None


def _in_use(reason: str, context: DriverContext) -> Answer:
    text = shorten(_clean(reason, context), MAX_REASON_LENGTH, placeholder=" ...")
    return Answer(Activity.IN_USE, text or "the activity check reports use")


def _clean(text: str, context: DriverContext) -> str:
    """Return one line of ordinary words, without markup, control characters and secrets."""
    return context.quote(*text.split("; "), has_names=True).removeprefix(" (").removesuffix(")")
