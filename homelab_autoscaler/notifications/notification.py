"""Defines which events cause a notification, which notifications are duplicates, and their HTTP format."""

import html
from collections import Counter
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

import orjson

from homelab_api.fivespot.v1beta1 import MachineReason
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import GroupCondition, SlotCondition
from homelab_autoscaler.claim.lookup import related_slot_name
from homelab_autoscaler.claim.status import WARNING_CONDITIONS
from homelab_autoscaler.demand import events as demand
from homelab_autoscaler.history.events import NOT_SLEEPING
from homelab_autoscaler.lifecycle.events import (
    CERTIFICATE_EXPIRING,
    FREQUENT_WAKES,
    MACHINE_RECLAIMED,
    POWER_KNOWN,
    POWER_MISMATCH,
    TASK_MISSED,
)
from homelab_autoscaler.ups import events as ups

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder import RecordedEvent

_HOUR: Final = 3600.0
DEDUPE_SECONDS_BY_REASON: Final[dict[str, float]] = {
    **dict.fromkeys((*WARNING_CONDITIONS, POWER_MISMATCH), 6 * _HOUR),
    **dict.fromkeys((SlotCondition.POWERS_ON_BY_ITSELF, FREQUENT_WAKES, TASK_MISSED), 24 * _HOUR),
    # A warning and its all-clear alternate, at most once in a boot window.
    **dict.fromkeys((SlotCondition.POWER_UNKNOWN, POWER_KNOWN), _HOUR / 6),
    GroupCondition.MASS_FAILURE: _HOUR,
    MACHINE_RECLAIMED: _HOUR / 6,
    NOT_SLEEPING: _HOUR,  # The history controller does not repeat it.
    CERTIFICATE_EXPIRING: 12 * _HOUR,
    # Each change of state has one event. A long period would hide a second power cut.
    **dict.fromkeys((ups.ON_BATTERY, ups.SHEDDING, ups.POWER_RESTORED, ups.RESUMED, ups.BLOCKED), 60.0),
    ups.UNREACHABLE: _HOUR,
    **dict.fromkeys((SlotCondition.MAINTENANCE_BOOT_FAILED, demand.WAKE_BACKOFF, demand.NOT_READY), 6 * _HOUR),
}
"""The event reasons that cause a notification, each with the seconds for which duplicates are suppressed."""
_MAX_SUMMARY_TITLES: Final = 10


@dataclass(frozen=True, slots=True)
class Notification:
    """A message for the user. The field names are the keys of the JSON format.

    `kind`, `namespace` and `name` identify the event's object. They are None in a summary.
    """

    at: datetime
    reason: str
    title: str
    message: str
    kind: str | None = None
    namespace: str | None = None
    name: str | None = None
    slot: str | None = None

    @property
    def dedupe_key(self) -> str:
        """The key that identifies duplicates.

        The title contains the reason and the slot, so the same event on a slot and on its claim counts once. A
        warning about one expiring certificate can be recorded on several Groups, so its key is the message. So is that
        of a warning about one of a machine's clients or tasks.
        """
        return self.message if self.reason in {CERTIFICATE_EXPIRING, FREQUENT_WAKES, TASK_MISSED} else self.title


def notification_for_event(obj: KubeObject, event: RecordedEvent) -> Notification | None:
    """Return the notification for an event, or None if its reason does not cause one."""
    slot_name = related_slot_name(obj)
    reason = event.reason
    if reason == MachineReason.RECLAIM_DISABLED_SCHEDULE and slot_name is None:
        # A Cluster API machine has no slot to record MACHINE_RECLAIMED on, so this event takes its place.
        reason = MACHINE_RECLAIMED
    if reason not in DEDUPE_SECONDS_BY_REASON:
        return None
    title = f"{reason}: {obj.namespace}/{slot_name or obj.name}"
    return Notification(event.at, reason, title, event.message, obj.resource.kind, obj.namespace, obj.name, slot_name)


def summarize(notifications: Sequence[Notification]) -> Notification:
    """Combine notifications into one that has a count per reason and the first ten titles."""
    count_by_reason = Counter(notification.reason for notification in notifications)
    counts = ", ".join(f"{count} {reason}" for reason, count in count_by_reason.items())
    lines = [notification.title for notification in notifications[:_MAX_SUMMARY_TITLES]]
    if len(notifications) > _MAX_SUMMARY_TITLES:
        lines.append(
            f"and {len(notifications) - _MAX_SUMMARY_TITLES} more. Run `homelab-autoscaler status` for details"
        )
    return Notification(at=notifications[-1].at, reason="Summary", title=f"Summary: {counts}", message="\n".join(lines))


class NotificationFormat(StrEnum):
    """The format of the request body."""

    JSON = "json"
    NTFY = "ntfy"
    SLACK = "slack"


def render_request(notification: Notification, body_format: NotificationFormat) -> tuple[dict[str, str], bytes]:
    """Return the headers and body of the POST request."""
    if body_format is NotificationFormat.NTFY:
        headers = {"Content-Type": "text/plain; charset=utf-8", "Title": notification.title, "Tags": "warning"}
        return headers, notification.message.encode()
    if body_format is NotificationFormat.SLACK:
        body = {"text": f"*{notification.title}*\n{_as_code_block(notification.message)}"}
    else:
        body = {"apiVersion": "v1", **asdict(notification), "at": format_time(notification.at)}
    return {"Content-Type": "application/json"}, orjson.dumps(body)


def _as_code_block(message: str) -> str:
    """Return a message in which Slack, and the chat servers that accept its format, find no markup or mention.

    Messages quote text from users and devices. Mattermost ignores Slack's option to turn formatting off.
    """
    inert = message.replace("`", "'").replace("@", "\N{FULLWIDTH COMMERCIAL AT}")
    return f"```\n{html.escape(inert, quote=False)}\n```"
