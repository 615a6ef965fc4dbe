"""Everything that can change the record of a boot. `transitions` has the effect of each event."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.slot.boot.record import DevicePower, Failure, Outcome, ShutdownCause, Startup


@dataclass(frozen=True)
class Event:
    """Something that has happened at the time `at`, which is in whole seconds."""

    at: datetime


@dataclass(frozen=True)
class StartupSent(Event):
    """A startup is about to be sent.

    Attributes:
        startup: What to remember about it.
        is_repeat: It only repeats a harmless startup.
        is_new_request: A user has requested the machine since its last claim.
    """

    startup: Startup
    is_repeat: bool = False
    is_new_request: bool = False


@dataclass(frozen=True)
class StartupNotSent(Event):
    """The startup for the claim `claim_uid` has certainly sent no command."""

    claim_uid: str


class Answer(Enum):
    """The result of a startup Job that has succeeded."""

    ALREADY_ON = auto()
    WAS_OFF = auto()
    """A device that reports the power state has powered the machine on."""
    ACCEPTED = auto()
    """The command was sent, and the previous state is unknown."""


@dataclass(frozen=True)
class StartupAnswered(Event):
    """The Job of a startup has succeeded. `device` is `ON` if the answer "already on" is reliable."""

    answer: Answer
    device: DevicePower


@dataclass(frozen=True)
class BootFails(Event):
    """The startup's claim has failed, or its boot window has passed."""


@dataclass(frozen=True)
class NewBoot(Event):
    """The machine responds with a new boot.

    Attributes:
        id: See `Boot.id`.
        has_owner: The machine has `killIfCommands`.
        requester: Who makes a waking request that counts, other than the `wake` command, or "".
        waker: Who has run `wake`, or "" if that request does not count.
        is_for_connection: A client's connection is the only waking request that counts.
        has_no_record: The machine may have been running for a long time.
        is_shutdown_running: A shutdown Job has started, and its result is not recorded yet.
        keeps_command: The last power-off command can still take effect on this boot.
        boots_to_keep: The maximum length of `Boot.recent_boots`.
    """

    id: str
    has_owner: bool = False
    requester: str = ""
    waker: str = ""
    is_for_connection: bool = False
    has_no_record: bool = False
    is_shutdown_running: bool = False
    keeps_command: bool = False
    boots_to_keep: int = 1


@dataclass(frozen=True)
class Responds(Event):
    """The machine responds with the same boot."""

    has_owner: bool = False


@dataclass(frozen=True)
class GoesSilent(Event):
    """The machine does not respond.

    Attributes:
        since: When it stopped responding.
        was_in_use: Its activity check has recently reported use.
        last_request: Who requests it, or "".
        is_status_final: Kubernetes has noticed the power-off, so a later status of the Node is not outdated.
    """

    since: datetime
    was_in_use: bool = False
    last_request: str = ""
    is_status_final: bool = True


@dataclass(frozen=True)
class DeviceReports(Event):
    """The power device has answered, or cannot be asked."""

    power: DevicePower


@dataclass(frozen=True)
class CheckEnds(Event):
    """The activity check of a node without a heartbeat has ended."""

    has_answered: bool


@dataclass(frozen=True)
class ShutdownBegins(Event):
    """A drain begins or continues.

    Attributes:
        cause: Why.
        node_before: See `PowerOffCommand`.
        last_request: Who requested the machine last, or "" if it has no claim.
        idle_since: When that request ended.
        is_retry: An earlier Job was for the same claim.
    """

    cause: ShutdownCause
    node_before: str = ""
    last_request: str = ""
    idle_since: datetime | None = None
    is_retry: bool = False


@dataclass(frozen=True)
class ShutdownEnds(Event):
    """A shutdown Job has ended, or was lost. `PowerOffCommand` describes the fields."""

    outcome: Outcome
    error: str = ""
    failure: Failure | None = None
    node_before: str = ""
    last_heartbeat: str = ""
    is_stopping: bool = False


@dataclass(frozen=True)
class CommandExpires(Event):
    """The machine has kept running for so long that its power-off command can no longer take effect."""


@dataclass(frozen=True)
class WakeWhileUp(Event):
    """A user has run `wake` for a machine that is already on."""


@dataclass(frozen=True)
class HoldsEnd(Event):
    """A user, a power cut or an adoption ends the time for which a boot keeps the machine on."""

    cancels_reclaim: bool = False


@dataclass(frozen=True)
class Reclaimed(Event):
    """The machine has a reclaim."""


@dataclass(frozen=True)
class PowerCutChanges(Event):
    """A power cut interrupts the machine's claim, or the machine is up after it."""

    was_shed: bool
