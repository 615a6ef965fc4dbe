"""Driver: what a device has to know so that a machine can be switched through it, and the words for what goes wrong.

A driver asks and tells, and waits for nothing: when to ask again, when to cut and what proves the end is decided in
`switching`, the same for all.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import contextmanager
from enum import IntEnum, StrEnum
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from homelab_autoscaler.power.meter import Reading
from homelab_autoscaler.power.redaction import Redactor

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from homelab_api.meta import KubeModel


class Says(StrEnum):
    """What is known of the machine's power when its device was asked."""

    ON = "on"
    OFF = "off"
    SILENT = "silent"
    """Nobody answers where the machine itself would."""
    UNKNOWN = "unknown"
    """The device has no way to tell, or does not know."""


class Exit(IntEnum):
    """How a Job that runs drivers ends. The law reads these codes; see the table in docs/power/ends.md."""

    DONE = 0
    SETTING = 10
    CREDENTIALS = 11
    CONNECTION = 12
    REFUSED = 13
    UNPROVEN = 14
    NOBODY = 15


class PowerError(Exception):
    """Switching failed. The text is one line for people: the cause, then the fix; no secret is in it."""

    code: ClassVar[Exit]


class SettingError(PowerError):
    """The slot says something that cannot be. Nothing was sent."""

    code = Exit.SETTING


class CredentialsError(PowerError):
    """The device does not take our credentials, or we do not take its own. Nothing was sent."""

    code = Exit.CREDENTIALS


class ConnectError(PowerError):
    """The device does not answer."""

    code = Exit.CONNECTION


class RefusedError(PowerError):
    """The device understood the command and does not carry it out."""

    code = Exit.REFUSED


class NotSupportedError(RefusedError):
    """The device has no such command: only that leads from asking to cutting, where the slot allows it."""


class BusyError(RefusedError):
    """The device still does something else; the same command may be taken in a moment."""


class UnprovenError(PowerError):
    """A command was sent, and nothing shows that the machine followed."""

    code = Exit.UNPROVEN


class FailedError(UnprovenError):
    """The device began, and says that it failed. How far it came is not known; waiting does not help."""


class NobodyError(PowerError):
    """Nobody answered, from the first try to the last. That is no proof of anything."""

    code = Exit.NOBODY


class StoppedError(Exception):
    """The Job was asked to end: no further command is sent, the machine is somebody's who wants it."""


class Clock(Protocol):
    """Time for a Job that waits."""

    def monotonic(self) -> float:
        """Seconds since some instant."""

    def wait(self, seconds: float) -> None:
        """Let time pass.

        Raises:
            StoppedError: the Job was asked to end.
        """


class Tools:
    """What the Job gives to a driver.

    Args:
        secrets: directories, each called like the Secret that it holds.
        clock: the Job's.
        sender: the Job's name, for devices that keep a log of who asked.

    Attributes:
        sent: whether a command may have reached a device.
        shown: what the last device that was asked showed of the machine.
        meter: what its meter showed afterwards.
        redactor: knows every Secret value that was read. Shorten text from a device only with its `excerpt`.
    """

    def __init__(self, secrets: Iterable[Path], clock: Clock, sender: str = "") -> None:
        self._secrets = {path.name: path for path in secrets}
        self.sender = sender
        self.clock = clock
        self.sent = False
        self.shown = Says.UNKNOWN
        self.meter = Reading()
        self.redactor = Redactor()

    def secret(self, name: str, key: str) -> str:
        """A value of a Secret, without the line feed that editors put at its end.

        Raises:
            SettingError: the Secret has no such key.
        """
        found = self.optional_secret(name, key)
        if found is None:
            directory = self._secrets.get(name)
            present = sorted(path.name for path in directory.iterdir() if path.is_file()) if directory else []
            known = f"it has {', '.join(present)}" if present else "it is empty"
            raise SettingError(f'Secret "{name}" has no key "{key}" ({known}): add it')
        return found

    def optional_secret(self, name: str, key: str) -> str | None:
        """As `secret`; None if the key is not there."""
        if name not in self._secrets or not (path := self._secrets[name] / key).is_file():
            return None
        value = path.read_text(encoding="utf-8").rstrip("\r\n")
        self.redactor.add(value)
        return value

    def secret_file(self, name: str, key: str) -> Path:
        """Where a value of a Secret lies, for libraries that read files; raises as `secret`."""
        self.secret(name, key)
        return self._secrets[name] / key

    @contextmanager
    def command(self) -> Iterator[None]:
        """Around every command that can change the machine's power, and around nothing else.

        Raises:
            StoppedError: the Job was asked to end; the command must not leave.
        """
        self.clock.wait(0)
        before, self.sent = self.sent, True
        try:
            yield
        except (SettingError, CredentialsError, ConnectError, RefusedError):
            # The device, or the way to it, says that this command did nothing.
            self.sent = before
            raise


class Driver(ABC):
    """One device, for the time of one Job.

    A driver raises `ConnectError` when nothing arrived, and what else `PowerError` has for what it knows. Any other
    exception counts as "sent, not proven" once a command was sent.

    Args:
        settings: what the slot says, checked by the API server.
        tools: of the Job.
    """

    model: ClassVar[type[KubeModel]]
    """The shape of its settings, in `homelab_api.drivers`."""
    silence_proves: ClassVar[bool] = False
    """Whether the machine itself is asked: after an accepted command its silence means off."""
    relay: ClassVar[bool] = False
    """Whether it stands between the machine and the mains: it cuts, and says nothing of the system behind it."""

    def __init__(self, settings: Any, tools: Tools) -> None:  # Any: each driver declares its own model
        self.tools = tools
        del settings

    @abstractmethod
    def read(self) -> Says:
        """What the device says of the machine now.

        Raises:
            FailedError: the device says that the last command came to nothing. Said once.
        """

    def switch_on(self) -> None:
        """Ask for power. Returns when the device took the command.

        Raises:
            UnprovenError: it may have taken it; looking will tell.
            FailedError: it began, and failed.
        """
        raise SettingError("this device cannot switch a machine on: use another driver under power.startup")

    def switch_off(self) -> None:
        """Ask the system to go, or cut it where the device knows nothing else.

        Raises:
            NotSupportedError: the device cannot ask.
        """
        raise SettingError("this device cannot switch a machine off: use another driver under power.shutdown")

    def cut(self) -> None:
        """Take the power away from a running system."""
        raise NotSupportedError("this device cannot cut a machine")

    def watts(self) -> float | None:
        """What the machine draws; None if the device has no meter."""
        return None

    def watt_hours(self) -> float | None:
        """The total of its meter; None if it keeps none."""
        return None

    def answer(self, says: Says) -> str:
        """What a Job that only asks tells people."""
        return f"the machine is {says}, as its device says"

    def unseen(self) -> str:
        """Why `read` knows nothing, for people."""
        return "this kind of device has no way to show it"

    def close(self) -> None:  # noqa: B027 - most have nothing to close
        """End sessions. Called at every end that the process survives."""
