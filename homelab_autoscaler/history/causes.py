"""Names what has woken a machine and what keeps it on, from its slot alone."""

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import DisplayStatus
from homelab_api.v2alpha1.history import MAX_CAUSES, MAX_TEXT_LENGTH, Intent
from homelab_autoscaler.claim.sources import CONNECTION, DEPENDENCY, MANUAL, SCHEDULE
from homelab_autoscaler.demand.idle_claims import IDLE_TIMEOUT, MIN_SIZE, RELEASE_WAIT
from homelab_autoscaler.lifecycle.events import NODE_PROTECTED
from homelab_autoscaler.lifecycle.guards.apps import STOPPING_APPS
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.conditions import STILL_REQUESTED
from homelab_autoscaler.power.result import USE_ANSWERS
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, RequestStatus
    from homelab_api.v2alpha1.request import PowerOffDelay

ACTIVITY: Final = "activity"
"""The first word of a cause that the activity check has reported."""
_IDLE_DELAYS: Final = frozenset(
    {"JustBooted", "NeverClaimed", "AppsRestarted", STOPPING_APPS, STILL_REQUESTED, activity.CHECKING.reason}
)
"""The delays that every idle machine has on its way to a power-off."""
_USE_REPORTS: Final = (
    activity.USE_PREFIX,
    activity.RECENTLY_USED,
    activity.CHECKING.message,
    activity.MEASURING.message,
)
"""The messages about use, which `_describe_use` takes from the check's own answer."""
_LOAD: Final = re.compile(r"[0-9.]+(%| kB/s)(.*) \(activity\.conf: \S+ (\S+)\)")
"""A load that the activity check reports. Its value differs in each answer, but the limit does not."""


class Causes(NamedTuple):
    """What keeps a machine on, as in a `Stretch`."""

    names: tuple[str, ...] = ()
    intent: Intent | None = None


def describe_waker(slot: Node) -> str:
    """Return whose request caused the machine's latest boot, or "" if no request did."""
    woken_by, request = Boot.read(slot).woken_by, ConnectionRecord.read(slot).request
    # The startup does not wait for a slow lookup of the client's name.
    if request and woken_by == CONNECTION.describe(replace(request.connection, name="").describe()):
        return CONNECTION.describe(request.connection.describe())
    return sanitize_message(woken_by)


def find_causes(slot: Node, now: datetime) -> Causes:
    """Return what keeps the machine on: its owner, its requests, its use and whatever else delays its power-off."""
    status = slot.status
    if status.display_status is DisplayStatus.RECLAIMED:
        return Causes(("its owner, who reclaimed it",), Intent.USER)
    requests = [request for request in status.requests if not request.overruled_by]
    found = [*map(_describe_request, requests), *_describe_use(slot), *map(_describe_delay, status.power_off_delays)]
    names = dict.fromkeys(sanitize_message(name, MAX_TEXT_LENGTH) for name in found if name)
    return Causes(tuple(names)[:MAX_CAUSES], _find_intent(slot, requests, now))


def _describe_request(request: RequestStatus) -> str:
    """Return "" for a request that only waits for the idle timeout."""
    if request.requester == IDLE_TIMEOUT:
        blocker = re.fullmatch(rf"{RELEASE_WAIT} \((.*)\)", request.end)
        return _first_sentence(blocker[1]) if blocker and not blocker[1].startswith(_USE_REPORTS) else ""
    return "" if request.source == CONNECTION.call and not request.wakes else request.requester


def _describe_use(slot: Node) -> Iterator[str]:
    record = ActivityRecord.read(slot)
    if record.answer in USE_ANSWERS:
        for reason in record.message.split("; "):
            steady = _LOAD.sub(r"more than \3\1\2", reason)
            yield f"{ACTIVITY} ({steady})"


def _describe_delay(delay: PowerOffDelay) -> str:
    is_reported_elsewhere = delay.reason in _IDLE_DELAYS or delay.message.startswith(_USE_REPORTS)
    return "" if is_reported_elsewhere else _first_sentence(delay.message)


def _first_sentence(message: str) -> str:
    """Leave out the fix, which is outdated by the time that a user reads the history."""
    return message.partition(". ")[0].rstrip(".")


def _find_intent(slot: Node, requests: list[RequestStatus], now: datetime) -> Intent | None:
    sources = {request.source for request in requests}
    delays = {delay.reason for delay in slot.status.power_off_delays}
    if MANUAL.call in sources or FreezeCause.FROZEN in delays or find_keep_off(slot, now):
        return Intent.USER
    is_requested = not sources.isdisjoint({SCHEDULE.call, DEPENDENCY.call})
    is_in_min_size = any(request.requester.startswith(MIN_SIZE) for request in requests)
    is_never_off = not slot.spec.has_shutdown or NODE_PROTECTED in delays
    return Intent.CONFIGURATION if is_requested or is_in_min_size or is_never_off else None
