"""The record of a machine's latest boot. Only `transitions` changes it."""

from dataclasses import KW_ONLY, dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final, Self, override

from homelab_api import names
from homelab_api.v2alpha1.power import delayed_stop_seconds
from homelab_autoscaler.slot.record import Count, Flag, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node

RESTART_WINDOW: Final = timedelta(minutes=10)
"""An outside boot within this time of the operator's power-off is a restart."""


class State(StrEnum):
    """What is known about a machine's power."""

    OFF = "Off"
    """It does not respond. The operator has powered it off, its device reports it off, or it was never seen."""
    STARTING = "Starting"
    """A startup was sent, and it does not respond yet."""
    UP = "Up"
    """It responds."""
    STOPPING = "Stopping"
    """It responds, but a power-off command may still take effect."""
    SILENT = "Silent"
    """It does not respond, and may be on."""
    NO_KUBELET = "NoKubelet"
    """Its kubelet has been silent for a boot window, but its activity check answers."""


class Origin(StrEnum):
    """Who has caused a boot."""

    OPERATOR = "Operator"
    """A request that wakes the machine, or the operator's startup."""
    WAKE = "Wake"
    """Only the `wake` command. This is an outside boot."""
    OUTSIDE = "Outside"
    """A person or the machine itself."""
    UNKNOWN = "Unknown"
    """The machine was running without a record. This has the effect of an outside boot, unless it is adopted."""


class Silence(StrEnum):
    """Why a machine does not respond, other than the operator's power-off."""

    UNEXPLAINED = "Unexplained"
    """It has stopped responding, or has not responded to a startup."""
    IN_USE = "InUse"
    """It has stopped responding while it was in use."""


class DevicePower(StrEnum):
    """What a power device reports about a machine that does not respond."""

    ON = "On"
    """The machine is on."""
    OFF = "Off"
    """The machine is off or asleep."""
    UNKNOWN = "Unknown"
    """It did not answer, or its answer proves nothing."""
    NOT_ASKED = "NotAsked"
    """There is no such device, or it cannot be asked now. It is asked as soon as that is possible."""


class Outcome(StrEnum):
    """What a shutdown Job has done to the machine."""

    NOT_SENT = "NotSent"
    """It certainly sent no command."""
    UNKNOWN = "Unknown"
    """It failed or was lost, and may have sent a command."""
    SENT = "Sent"
    """It succeeded."""
    ALREADY_OFF = "AlreadyOff"
    """It succeeded without a command, because the device reported that the machine was off or asleep."""


class Failure(StrEnum):
    """The failures of a shutdown Job that need their own handling."""

    INHIBITED = "Inhibited"
    """A systemd inhibitor or the activity check refused the command."""
    UNREACHABLE = "Unreachable"
    """The power driver got no response."""


class ShutdownCause(StrEnum):
    """Why the operator powers a machine off."""

    NOT_REQUESTED = "NotRequested"
    """Its last request has ended."""
    OFF = "Off"
    """Its mode is *off*."""
    FORCE = "Force"
    """A user has run `off --force`."""
    KILL_SWITCH = "KillSwitch"
    """The kill switch of its schedule is on."""
    POWER_CUT = "PowerCut"
    """A power cut shuts down its pool."""
    POWER_TEST = "PowerTest"
    """A power test is running."""


@dataclass(frozen=True)
class Startup:
    """The value of `Boot.startup`."""

    at: Time
    """When it was sent."""
    until: Time
    """A boot before this time is its result."""
    claim_uid: Text = ""
    """The claim that it was sent for. Absent once that claim's boot has failed."""
    requester: Text = ""
    """Who requested the machine."""
    is_wake: Flag = False
    """Only the `wake` command requested it."""
    job_name: Text = ""
    """Its Job. Absent once the Job's result has been read."""


@dataclass(frozen=True)
class PowerOffCommand:
    """The value of `Boot.command`."""

    outcome: Outcome = Outcome.NOT_SENT
    """`Sent`, `Unknown` or `AlreadyOff`. Absent if no command was sent. Such a Job keeps an earlier outcome."""
    _: KW_ONLY
    cause: ShutdownCause | None = None
    """Why the last drain began."""
    at: Time | None = None
    """When the Job with that outcome ended."""
    refused_at: Time | None = None
    """When the last Job ended, if it sent no command."""
    error: Text = ""
    """Why the last Job failed."""
    failure: Failure | None = None
    """`Inhibited` or `Unreachable`, if that was the cause."""
    failed_jobs: Count = 0
    """How many Jobs in a row have failed."""
    node_before: Text = ""
    """`<Node UID>/<time of its Ready condition>` before the command. A change can show a return from sleep."""
    last_heartbeat: Text = ""
    """The kubelet's last heartbeat when the power device confirmed the power-off. Absent without a confirmation."""
    is_repeated: Flag = False
    """The machine stayed on after an earlier Job had succeeded."""
    is_stopping: Flag = False
    """Kubernetes has not noticed the power-off yet, so the Node's status is outdated. A startup may follow at once."""

    @property
    def may_take_effect(self) -> bool:
        """Whether the machine may be off or about to go off, so that its node must get no pods."""
        return self.outcome is not Outcome.NOT_SENT

    @property
    def succeeded(self) -> bool:
        """Whether the Job has reported success."""
        return self.outcome in {Outcome.SENT, Outcome.ALREADY_OFF}

    @property
    def ended_at(self) -> datetime | None:
        """When the last Job ended, whatever its outcome."""
        return self.refused_at or self.at

    def delayed_stop_at(self, slot: Node, node: CoreNode | None) -> datetime | None:
        """Return until when the power device may still carry the command out, or None if there is no command."""
        architecture = node.metadata.labels.get(names.LABEL_ARCH, "") if node else ""
        return self.at and self.at + timedelta(seconds=delayed_stop_seconds(slot.spec.power, architecture))


@dataclass(frozen=True)
class Boot(RecordWithDefaults):
    """The machine's latest boot: its state, who caused it, what keeps it on, and how it ended."""

    annotation = f"{names.GROUP}/boot"
    operator_only = True

    state: State = State.OFF
    """What is known about the machine's power. The default is `Off`."""
    id: Text = ""
    """The Node's boot ID. For a machine with a probe, the time since which the probe succeeds."""
    since: Time | None = None
    """When the operator first saw this boot. Absent if it has never seen the machine running."""
    began_at: Time | None = None
    """When the startup for this boot was sent, or else `since`. An *off* from this time on applies to this boot."""
    origin: Origin | None = None
    """Who caused this boot."""
    woken_by: Text = ""
    """The user, pod, schedule or machine whose request caused it."""
    has_owner: Flag = False
    """The machine has had `killIfCommands` during this boot. That field disappears with a deleted schedule."""
    kept_since: Time | None = None
    """The start of the request that keeps the machine on for `keepFor`."""
    is_reclaim_due: Flag = False
    """The machine is reclaimed for its owner as soon as it has no claim."""
    has_grace: Flag = False
    """No user has ended the time for which the machine stays on after a boot."""
    restarts: Count = 0
    """How many boots in a row, from outside or for a connection, came within ten minutes of a power-off."""
    restarted_at: Time | None = None
    """The time of the last outside boot that `restarts` has counted. The wait after a restart begins then."""
    recent_boots: tuple[Time, ...] = ()
    """The times of the last boots, without reboots. A machine that boots often gets a longer idle timeout."""
    was_shed: Flag = False
    """A power cut has interrupted the machine's claim, and the machine has not been up on mains power since."""
    last_request: Text = ""
    """Who requested the machine last before it was drained or stopped responding."""
    idle_since: Time | None = None
    """When that request ended."""
    command: PowerOffCommand = PowerOffCommand()
    """The last power-off command. A new boot discards it, and so does a machine that has ignored it for long enough."""
    silent_since: Time | None = None
    """When the machine stopped responding."""
    silence: Silence | None = None
    """Why it does not respond. Absent while the machine responds, and after the operator's power-off."""
    failed_at: Time | None = None
    """When its last boot failed. A startup for a new request removes this."""
    device: DevicePower | None = None
    """The power device's last report since the machine stopped responding. Absent until it was asked."""
    device_at: Time | None = None
    """When the device answered, or since when its answer is needed."""
    checked_at: Time | None = None
    """When the activity check of the silent node last ended."""
    startup: Startup | None = None
    """The last startup, until the machine responds."""

    @classmethod
    @override
    def read(cls, obj: KubeObject | None) -> Self:
        """Return the record. If it is lost although a shutdown has begun in the past, a command may have been sent."""
        stored = obj.metadata.annotations if obj else {}
        if record := cls.parse(stored.get(cls.annotation, "")):
            return record
        is_lost = cls.annotation in stored or names.ANNOTATION_SHUTDOWN_SEQUENCE in stored
        return cls(command=PowerOffCommand(Outcome.UNKNOWN)) if is_lost else cls()

    @property
    def is_outside(self) -> bool:
        """Whether a person or the machine itself may have caused this boot."""
        return self.origin not in {None, Origin.OPERATOR}

    @property
    def has_failed_boot(self) -> bool:
        """Whether the machine has not responded to a startup, and no new request has started it since."""
        return self.failed_at is not None

    @property
    def is_shut_down(self) -> bool:
        """Whether a shutdown Job has succeeded, and neither a boot nor a startup has followed."""
        return self.command.succeeded and self.startup is None and self.silence is None

    @property
    def is_silent(self) -> bool:
        """Whether the machine does not respond, and may be on."""
        return self.state in {State.STARTING, State.SILENT}

    @property
    def is_reported_on(self) -> bool:
        """Whether the machine does not respond as usual, but its device or its activity check shows that it is on."""
        return self.state is State.NO_KUBELET or (self.state is State.SILENT and self.device is DevicePower.ON)

    @property
    def may_be_reported_on(self) -> bool:
        """Like `is_reported_on`, but also while the device has not answered yet."""
        return self.is_reported_on or (self.state is State.SILENT and self.device is None)

    def outstanding_startup(self, now: datetime) -> Startup | None:
        """Return the startup that can still cause a boot, or None."""
        return self.startup if self.startup and now < self.startup.until else None

    def awaited_startup(self, now: datetime) -> Startup | None:
        """Return the outstanding startup, unless its boot has failed or the machine was on already."""
        return self.outstanding_startup(now) if self.state is State.STARTING else None
