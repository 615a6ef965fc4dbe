"""The interface of a power driver, and the context and errors of the Job that runs it (a "power Job").

A driver only reads the power state and sends commands. Retries, forced power-off and confirmation are implemented once
for all drivers in `switching`.
"""

import socket
from abc import ABC, abstractmethod
from contextlib import contextmanager, suppress
from enum import StrEnum
from typing import TYPE_CHECKING, Any, ClassVar, Final, Protocol

from homelab_autoscaler.power.meter import MeterVerdict
from homelab_autoscaler.power.redaction import Redactor
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.transcript import Transcript
from homelab_autoscaler.util import own_traffic

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from datetime import datetime
    from pathlib import Path

    from homelab_api.meta import KubeModel
    from homelab_autoscaler.power.meter import PowerDraw
    from homelab_autoscaler.power.result import Activity
    from homelab_autoscaler.power.timetable import Timetable

_REQUEST_SHARE: Final = 0.75
"""The part of the remaining time that one request may take. The rest is for reading the state if it gets no reply."""
_MIN_REQUEST_TIMEOUT: Final = 2.0
_QUERY_SHARE: Final = 0.4
"""The part of `request_timeout` that `query_timeout` allows."""
_DEFAULT_TIMEOUT: Final = 60.0
"""Seconds for a driver that is used without a `PowerSwitcher`, which sets the deadline."""


class DeviceState(StrEnum):
    """A machine's power state as reported by its device."""

    ON = "on"
    OFF = "off"
    PAUSED = "paused"
    """The machine has power but does not run, for example a paused guest. It is neither on nor off."""
    POWERING_ON = "powering on"
    POWERING_OFF = "powering off"
    NO_RESPONSE = "no response"
    """The driver contacts the machine itself instead of a separate device, and the machine did not respond."""
    UNKNOWN = "unknown"
    """The device does not know the state right now, or its answer is not understood."""
    NOT_REPORTED = "not reported"
    """The device can never report the state with these settings, so waiting does not help."""


class PowerError(Exception):
    """A power operation failed.

    The message is one line with the cause and the fix. It contains no Secret value, and a device's text only as the
    result of `DriverContext.quote`.

    Attributes:
        device_text: The device's unfiltered explanation, by which a driver can recognize an error. Never show it.
    """

    code: ClassVar[ExitCode]

    def __init__(self, message: str, device_text: str = "") -> None:
        super().__init__(message)
        self.device_text = device_text


class SettingError(PowerError):
    """The slot's settings are invalid. No command was sent."""

    code = ExitCode.SETTING


class NoMeterError(SettingError):
    """The device has no power meter, or the slot does not name one."""


class CredentialsError(PowerError):
    """The device rejected the credentials, or its certificate or host key is not trusted. No command was sent."""

    code = ExitCode.CREDENTIALS


class HostKeyError(CredentialsError):
    """An SSH server does not have the expected host key. It may be another device."""


class ConnectError(PowerError):
    """The device did not respond."""

    code = ExitCode.CONNECTION


class NoConnectionError(ConnectError):
    """The host did not accept a TCP connection."""


class CommandRejectedError(PowerError):
    """The device received the command and rejected it."""

    code = ExitCode.REJECTED


class NotSupportedError(CommandRejectedError):
    """The device does not support the command. With the `hardIfNoSoft` setting, only this error forces power off."""


class InhibitedError(CommandRejectedError):
    """The operating system refused the shutdown, because a program holds an inhibitor."""

    code = ExitCode.INHIBITED


class BusyError(CommandRejectedError):
    """The device is busy. The request is repeated while the Job has time."""


class DeviceUnavailableError(BusyError):
    """Like `BusyError`, but the answer does not prove that the command had no effect. A proxy may have sent it."""


class UnconfirmedError(PowerError):
    """A command may have been delivered, but its effect could not be confirmed."""

    code = ExitCode.UNCONFIRMED


class CommandFailedError(UnconfirmedError):
    """The device started the command and reported a failure. The power state is unknown, and waiting will not help."""


class UnreachableError(PowerError):
    """The machine did not respond to any attempt. This does not prove that it is off."""

    code = ExitCode.UNREACHABLE


class StoppedError(Exception):
    """The Job was asked to terminate, so no further command may be sent."""


class NotIdleError(StoppedError):
    """The activity check forbids any further command. The message is that of its answer."""


class CommandGuard(Protocol):
    """Decides whether a power-off command may be sent."""

    def require_idle(self, *, is_shutting_down: bool) -> None:
        """Raise `NotIdleError` if it may not. `is_shutting_down` is true if an earlier command may have had effect."""


class DriverClock(Protocol):
    """The clock of a power Job. Its waits end when the Job is asked to terminate."""

    def monotonic(self) -> float:
        """Return monotonic time in seconds."""

    def wait(self, seconds: float) -> None:
        """Sleep for `seconds`.

        Raises:
            StoppedError: The Job was asked to terminate.
        """


class DriverContext:
    """The Secrets, the clock and the progress that the drivers of one Job share.

    Args:
        secrets: One directory per mounted Secret, named after the Secret.
        clock: The Job's clock.
        job_name: Sent to devices that log their clients.

    Attributes:
        deadline: The monotonic time by which the current step must have a result.
        quiet_until: The monotonic time before which the step's device asked not to be contacted.
        login_secret: The name of the Secret with the login of the current step, or None.
        command_sent: Whether a command may have reached a device.
        is_shutdown: Whether the Job powers the machine off.
        overrides_use: Whether the shutdown ignores logins and inhibitors.
        is_ssh_probed: See `PowerRequest`.
        changed_nothing: Whether a power-on or power-off succeeded without sending a command.
        was_stopped: Whether the Job was asked to terminate before the driver had finished.
        reported_state: The power state that the last device reported.
        probe_incomplete: Whether a probe had to leave something unchecked.
        transcript: Drivers record here what they send and receive. It removes secrets itself.
        no_answer, mac_address, watts, watt_hours, activity, timetable, script_lacks_timetable: See `PowerResult`.
        wrong_host_key, trusted_until: See `PowerResult`.
        idle_guard: The activity check of a shutdown, or None.
        meter_verdict: Which meters this Job has verified, and whether it found one unreliable.
        addresses: The IP address at which `connect` has reached each host.
    """

    def __init__(self, secrets: Iterable[Path], clock: DriverClock, job_name: str = "") -> None:
        self._secrets = {path.name: path for path in secrets}
        self.job_name = job_name
        self.clock = clock
        self.deadline = clock.monotonic() + _DEFAULT_TIMEOUT
        self.quiet_until = 0.0
        self.login_secret: str | None = None
        self.command_sent = False
        self._command_delivered = False
        self.is_shutdown = False
        self.overrides_use = False
        self.is_ssh_probed = False
        self._may_be_shutting_down = False
        self.changed_nothing = False
        self.was_stopped = False
        self.reported_state = DeviceState.UNKNOWN
        self.probe_incomplete = False
        self.no_answer = False
        self.mac_address = ""
        self.watts: float | None = None
        self.watt_hours: float | None = None
        self.activity: Activity | None = None
        self.timetable: Timetable | None = None
        self.script_lacks_timetable = False
        self.wrong_host_key = False
        self.trusted_until: dict[str, datetime] = {}
        self.idle_guard: CommandGuard | None = None
        self._is_sending = self._sent_before = False
        self.meter_verdict = MeterVerdict()
        self.addresses: dict[str, str] = {}
        self._redactor = Redactor()
        for path in (path for folder in self._secrets.values() for path in folder.glob("*") if path.is_file()):
            with suppress(OSError):  # No driver can read that value either.
                self._redactor.add_secret(path.name, path.read_bytes())
        self.transcript = Transcript(self._redactor, clock.monotonic)

    def connect(self, host: str, port: int, timeout: float, *, half_open: bool = False) -> socket.socket:
        """Open a TCP connection, always to the address at which the host first answered. Raises OSError.

        A router may forget a machine's name as soon as the machine begins to shut down.
        """
        connection = own_traffic.connect((self.addresses.get(host, host), port), timeout, half_open=half_open)
        with suppress(OSError):  # The host has already reset the connection.
            self.addresses[host] = socket.getnameinfo(connection.getpeername(), socket.NI_NUMERICHOST)[0]
        return connection

    def quote(self, *texts: str, are_ids: bool = False, has_names: bool = False) -> str:
        """Return a device's explanation without secrets, as ` (first text; second text)`, or "" if it has none."""
        return self._redactor.quote(*texts, are_ids=are_ids, has_names=has_names)

    def login_fix(self, also_check: str) -> str:
        """Return the fix for a rejected login. `also_check` names what else can cause it on this device."""
        if self.login_secret is None:
            return "Put the login in a Secret, and set secretName"
        return f'Check Secret "{self.login_secret}" and {also_check}'

    def request_timeout(self) -> float:
        """Return the seconds that a driver may wait for the next answer of its device. Call it for each request."""
        return max(_MIN_REQUEST_TIMEOUT, (self.deadline - self.clock.monotonic()) * _REQUEST_SHARE)

    def query_timeout(self) -> float:
        """Like `request_timeout`, but shorter, for protocols in which a missing device looks the same as a slow one."""
        return self.request_timeout() * _QUERY_SHARE

    def secret(self, name: str, key: str) -> str:
        """Return a value of a Secret that is one line of text. Raises the errors of `parse_secret`."""
        return self.parse_secret(name, key, _single_line, "one line without control characters")

    def optional_secret(self, name: str, key: str) -> str | None:
        """Return the same as `secret`, or None if the key is missing or its value is blank."""
        return self.secret(name, key) if self.has_secret(name, key) else None

    def header_secret(self, name: str, key: str) -> str:
        """Return a value of a Secret for an HTTP header, without surrounding spaces."""
        return self.parse_secret(name, key, _header_value, "one line of ASCII characters")

    def parse_secret[T](self, name: str, key: str, parse: Callable[[str], T], expected: str) -> T:
        """Return a parsed value of a Secret.

        Args:
            name: The Secret's name.
            key: The key in the Secret.
            parse: Receives the text without trailing newlines, and raises any exception if the text is malformed.
            expected: Completes the message "... is not", for example "a PEM certificate".

        Raises:
            SettingError: The value is missing, blank, not UTF-8 or malformed. The message never contains the value.
        """
        try:  # Some editors start a file with a byte order mark.
            text = self.parse_secret_bytes(name, key, bytes, expected).decode("utf-8-sig").rstrip("\r\n")
        except UnicodeDecodeError:
            raise SettingError(f'{key} of Secret "{name}" is not UTF-8 text. Correct the value') from None
        return _parse_value(f'{key} of Secret "{name}"', text, parse, expected)

    def parse_secret_bytes[T](self, name: str, key: str, parse: Callable[[bytes], T], expected: str) -> T:
        """Return the same as `parse_secret`, for a parser that decodes the value itself."""
        data = self._read_secret(name, key)
        if data is None:
            raise self._missing_key_error(name, key)
        return _parse_value(f'{key} of Secret "{name}"', data, parse, expected)

    def has_secret(self, name: str, key: str) -> bool:
        """Return whether a Secret has a value for the key that is not blank."""
        return bool((self._read_secret(name, key) or b"").strip())

    def secret_keys(self, name: str) -> list[str]:
        """Return the keys of a Secret, in alphabetical order."""
        files = self._secrets[name].glob("*") if name in self._secrets else ()
        return sorted(path.name for path in files if path.is_file())

    def _read_secret(self, name: str, key: str) -> bytes | None:
        if name not in self._secrets or not (self._secrets[name] / key).is_file():
            return None
        value = (self._secrets[name] / key).read_bytes()
        self._redactor.add_secret(key, value)  # The kubelet may have updated the Secret since the Job started.
        return value

    def _missing_key_error(self, name: str, key: str) -> SettingError:
        if present := self.secret_keys(name):
            return SettingError(f'Secret "{name}" has no key "{key}", only {", ".join(present)}. Add the key')
        # A probe mounts a missing Secret as an empty directory.
        return SettingError(
            f'Secret "{name}" does not exist or is empty. Create it in the namespace of the slot, with the key "{key}"'
        )

    def raise_if_stopped(self) -> None:
        """Raise `StoppedError` if the Job was asked to terminate."""
        self.clock.wait(0)

    def before_send(self) -> None:
        """Like `raise_if_stopped`, but also repeat an outdated activity check. Call it between login and command."""
        if self.idle_guard and self._is_sending:
            self.idle_guard.require_idle(is_shutting_down=self._sent_before)
        self.raise_if_stopped()

    def mark_command_delivered(self) -> None:
        """Record that the command was sent, so a later `SettingError` or `ConnectError` becomes `UnconfirmedError`."""
        self._command_delivered = True

    def mark_possible_shutdown(self) -> None:
        """In a shutdown Job, record that the machine may go down whatever error follows. Retries are not affected."""
        if self.is_shutdown:
            self.command_sent = self._may_be_shutting_down = True

    @contextmanager
    def sending_command(self) -> Iterator[None]:
        """Set `command_sent` for the command that the `with` block sends, unless an error proves that it had no effect.

        Raises:
            StoppedError: The Job was asked to terminate, so the command must not be sent.
            UnconfirmedError: The command may have had an effect. This replaces any unexpected exception.
        """
        sent_before = self.command_sent
        self.command_sent, self._command_delivered = True, False
        try:
            # Check only after setting `command_sent`, so that the watchdog cannot report a sent command as unsent.
            self.raise_if_stopped()
        except StoppedError:
            self.command_sent = sent_before
            raise
        self._is_sending, self._sent_before = True, sent_before
        try:
            yield
        except NotIdleError:
            self.command_sent = sent_before or self._command_delivered or self._may_be_shutting_down
            raise
        except StoppedError, UnconfirmedError, DeviceUnavailableError:
            raise
        except PowerError as error:
            if self._command_delivered and isinstance(error, SettingError | ConnectError):
                raise UnconfirmedError(str(error)) from error
            self.command_sent = sent_before or self._may_be_shutting_down
            raise
        except Exception as error:
            raise UnconfirmedError(f"the command ended with an unexpected {type(error).__name__}") from error
        finally:
            self._is_sending = False


def _parse_value[V: (str, bytes), T](subject: str, value: V, parse: Callable[[V], T], expected: str) -> T:
    if not value.strip():
        raise SettingError(f"{subject} is empty. Correct the value")
    with suppress(Exception):  # The text of the exception may contain the value.
        return parse(value)
    raise SettingError(f"{subject} is not {expected}. Correct the value")


def _single_line(text: str) -> str:
    if any(character < " " or character == "\x7f" for character in text):
        raise ValueError
    return text


def _header_value(text: str) -> str:
    return _single_line(text.strip()).encode("ascii").decode()


class Driver(ABC):
    """Controls one device for the duration of one Job.

    A driver raises `ConnectError` if a request did not reach the device, and another `PowerError` if it knows the
    cause. Once a command was sent, only an explicit rejection is a `CommandRejectedError` or a `CredentialsError`. Any
    other result is an `UnconfirmedError`. No wait for an answer is longer than `context.request_timeout()`.

    Args:
        settings: The driver's settings from the slot, already validated by the API server.
        context: The Job's Secrets and clock.
    """

    model: ClassVar[type[KubeModel]]
    """The model of the driver's settings, from `homelab_api.drivers`."""
    no_response_means_off: ClassVar[bool] = False
    """True if the driver contacts the machine itself. No response after an accepted shutdown then means off."""
    unknown_state_reason = "the device does not know the power state"
    """Tells the user why `read` last returned UNKNOWN."""

    def __init__(self, settings: Any, context: DriverContext) -> None:  # Each driver declares its own settings model.
        self.context = context
        del settings  # Only subclasses use it.

    @abstractmethod
    def read(self) -> DeviceState:
        """Return the power state that the device currently reports.

        Raises:
            CommandFailedError: The device reports that the last command failed. This is raised only once.
        """

    def power_on(self) -> None:
        """Send the power-on command. Return when the device has accepted it.

        Raises:
            UnconfirmedError: The device may have accepted the command. The caller polls to find out.
            CommandFailedError: The device started the command and it failed.
        """
        raise SettingError("this driver cannot power on a machine. Use another driver in spec.power.startup")

    def power_off(self) -> None:
        """Request a graceful shutdown. A relay removes power instead.

        Raises:
            NotSupportedError: The device cannot request a graceful shutdown.
        """
        raise SettingError("this driver cannot power off a machine. Use another driver in spec.power.shutdown")

    def force_off(self) -> None:
        """Remove power without shutting down the operating system."""
        raise NotSupportedError("this driver cannot force power off")

    def is_toggle(self, command: Callable[[], None]) -> bool:  # noqa: ARG002 - for subclasses
        """Return whether a command, such as `self.power_off`, reverses the power state as a button does.

        A toggle is sent only in a settled state, and never again if it may have arrived. This is called after `read`.
        """
        return False

    def watts(self) -> PowerDraw | None:
        """Return the meter's latest value, or None if the meter has no value right now.

        Raises:
            NoMeterError: There is no meter. Never return a placeholder, such as 0 W, instead.
        """
        raise NoMeterError("the device has no power meter")

    def watt_hours(self) -> float | None:
        """Return the meter's total energy, or None if the device does not count it."""
        return None

    def check(self, state: DeviceState) -> str:
        """Finish a probe after `read` returned `state`, and return its message. This must not change the power state.

        A driver that has to leave something unchecked sets `context.probe_incomplete`.

        Raises:
            PowerError: A power command would fail.
        """
        if state is DeviceState.UNKNOWN:  # For any other device, the probe has failed before.
            return "the relay is on, but no meter shows whether the machine runs"
        if state is DeviceState.NOT_REPORTED:
            return "the device responds, but cannot report whether the machine is on"
        return f"the machine is {state}"

    def explain_unknown_state(self) -> str:
        """Return the explanation for the user when `read` returns NOT_REPORTED."""
        return "this driver cannot confirm the result"

    def close(self) -> None:  # noqa: B027 - overriding is optional
        """Close connections and sessions. This is called after success and after failure."""
