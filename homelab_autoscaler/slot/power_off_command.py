"""The record of the last power-off command for the machine's current boot. See docs/design/boots.md."""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Self

from homelab_api import names
from homelab_api.v2alpha1.power import delayed_stop_seconds
from homelab_autoscaler.slot.record import Flag, Record, Text, Time

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node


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


@dataclass(frozen=True)
class PowerOffCommand(Record):
    """The last power-off command. A new boot discards it, and so does a machine that has ignored it for long enough."""

    annotation = f"{names.GROUP}/power-off-command"
    operator_only = True

    outcome: Outcome = Outcome.NOT_SENT
    """`Sent`, `Unknown` or `AlreadyOff`. Absent if no command was sent, which never replaces an earlier outcome."""
    at: Time | None = None
    """When the Job with that outcome ended."""
    refused_at: Time | None = None
    """When the last Job ended, if it sent no command."""
    error: Text = ""
    """Why the last Job failed."""
    failure: Failure | None = None
    """`Inhibited` or `Unreachable`, if that was the cause."""
    node_before: Text = ""
    """`<Node UID>/<time of its Ready condition>` before the command. A change can show a return from sleep."""
    last_heartbeat: Text = ""
    """The kubelet's last heartbeat when the power device confirmed the power-off. Absent without a confirmation."""
    is_repeated: Flag = False
    """The machine stayed on after an earlier Job had succeeded."""
    is_stopping: Flag = False
    """A startup may follow at once, although Kubernetes has not noticed the power-off yet."""

    @classmethod
    def read(cls, obj: KubeObject | None) -> Self:
        """Return the record. If it is lost although a shutdown has begun in the past, the outcome is unknown."""
        keys = {cls.annotation, names.ANNOTATION_SHUTDOWN_SEQUENCE}
        is_expected = obj is not None and not keys.isdisjoint(obj.metadata.annotations)
        return super().read(obj) or cls(Outcome.UNKNOWN if is_expected else Outcome.NOT_SENT)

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

    def after_job(self, outcome: Outcome, at: datetime, error: str, failure: Failure | None = None) -> PowerOffCommand:
        """Return the record after a Job that ended at this time."""
        if outcome is Outcome.NOT_SENT:
            return replace(self, refused_at=at, error=error, failure=failure)
        if outcome is Outcome.ALREADY_OFF and self.may_take_effect and self.outcome is not outcome:
            outcome = Outcome.SENT  # The earlier command has taken effect.
        kept = PowerOffCommand(node_before=self.node_before, is_repeated=self.is_repeated or self.succeeded)
        return replace(kept, outcome=outcome, at=at, error=error, failure=failure)
