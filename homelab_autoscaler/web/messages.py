"""Converts messages and times to HTML, so that a page shows all times in one zone and one format.

Messages are plain text, because conditions, events and the CLI share them. This module finds the times and the commands
in that text. It writes each time in UTC, and web-ui.js converts it to the browser's time zone.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from markupsafe import Markup, escape

from homelab_api.meta import format_time
from homelab_autoscaler.slot.freeze import UNFREEZE_HINT

if TYPE_CHECKING:
    from collections.abc import Collection
    from datetime import tzinfo

_UNFREEZE_SENTENCE: Final = re.compile(rf"\. {re.escape(UNFREEZE_HINT)} `[^`]+`")
_MARKED_UP: Final = re.compile(
    r"`(?P<code>[^`]+)`"
    # A timestamp in quotes or after an equals sign is a value that the user may need to copy.
    r'|(?<![\w"=])(?P<timestamp>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?Z)'
    r"|\b(?P<weekday>[A-Z][a-z]{2}) (?P<local>\d\d? [A-Z][a-z]{2} \d\d:\d\d) (?P<zone>[A-Z][A-Za-z]{2,4}|[+-]\d{2,4})\b"
)
_YEARS_AROUND: Final = range(-2, 3)
"""A date falls on a different weekday in each of five consecutive years, so the weekday identifies the year."""


def format_utc(at: datetime) -> str:
    """Format a time like `2026-12-24 18:00 UTC`."""
    date, _, time_of_day = format_time(at).partition("T")
    return f"{date} {time_of_day[: len('HH:MM')]} UTC"


def time_element(at: datetime, style: str) -> Markup:
    """Return a <time> element. web-ui.js shows it in the given style: "relative", "clock" or "deadline"."""
    text = f"by {format_utc(at)}" if style == "deadline" else format_utc(at)
    return Markup('<time class="%s" datetime="%s">%s</time>') % (style, format_time(at), text)


def message_html(message: str, zones: Collection[tzinfo] = ()) -> Markup:
    """Escape a message, and mark up its times and its text in backticks.

    Args:
        message: Untrusted text.
        zones: The time zones of the schedules. A time like `Thu 24 Dec 18:00 CET` is converted only if it is in one of
            these or in UTC, because an abbreviation such as CST does not identify a zone.
    """
    text = _UNFREEZE_SENTENCE.sub("", message)  # The pool's menu has a button for it.
    parts, position = [], 0
    for match in _MARKED_UP.finditer(text):
        parts += [escape(text[position : match.start()]), _match_html(match, zones)]
        position = match.end()
    return Markup().join([*parts, text[position:]])


def _match_html(match: re.Match[str], zones: Collection[tzinfo]) -> Markup:
    if match["code"]:
        return Markup("<code>%s</code>") % match["code"]
    with suppress(ValueError):  # The date is invalid, or it does not stand for exactly one time.
        (at,) = {datetime.fromisoformat(match["timestamp"])} if match["timestamp"] else _possible_times(match, zones)
        return time_element(at, "clock")
    return escape(match[0])


def _possible_times(match: re.Match[str], zones: Collection[tzinfo]) -> set[datetime]:
    """Return the times that a text like `Thu 24 Dec 18:00 CET` can stand for."""
    times, this_year = set(), datetime.now(UTC).year
    for offset in _YEARS_AROUND:
        with suppress(ValueError):  # Most years have no 29 February.
            day = datetime.strptime(f"{match['local']} {this_year + offset}", "%d %b %H:%M %Y").replace(tzinfo=UTC)
            local_times = (day.replace(tzinfo=zone, fold=fold) for zone in (UTC, *zones) for fold in (0, 1))
            expected = (match["weekday"], match["zone"])
            times |= {at.astimezone(UTC) for at in local_times if (f"{at:%a}", at.tzname()) == expected}
    return times
