"""Converts messages and times to HTML, so that a page shows all times in one zone and one format.

Messages are plain text, because conditions, events and the CLI share them. This module finds the RFC 3339 times and
the commands in them. It writes each time in UTC, and web-ui.js converts it to the browser's time zone.
"""

import re
from contextlib import suppress
from datetime import datetime

from markupsafe import Markup, escape

from homelab_api.meta import format_time
from homelab_autoscaler.util.local_time import TIMESTAMP_OR_CODE


def format_utc(at: datetime) -> str:
    """Format a time like `2026-12-24 18:00 UTC`."""
    date, _, time_of_day = format_time(at).partition("T")
    return f"{date} {time_of_day[: len('HH:MM')]} UTC"


def time_element(at: datetime, style: str) -> Markup:
    """Return a <time> element. web-ui.js shows it in the given style: "relative", "clock", "deadline" or "due"."""
    text = f"by {format_utc(at)}" if style == "deadline" else format_utc(at)
    return Markup('<time class="%s" datetime="%s">%s</time>') % (style, format_time(at), text)


def message_html(message: str) -> Markup:
    """Escape an untrusted message, and mark up its timestamps and its text in backticks."""
    parts, position = [], 0
    for match in TIMESTAMP_OR_CODE.finditer(message):
        parts += [escape(message[position : match.start()]), _match_html(match)]
        position = match.end()
    return Markup().join([*parts, message[position:]])


def _match_html(match: re.Match[str]) -> Markup:
    if match["code"]:
        return Markup("<code>%s</code>") % match["code"]
    with suppress(ValueError):  # The date is invalid.
        return time_element(datetime.fromisoformat(match["timestamp"]), "clock")
    return escape(match[0])
