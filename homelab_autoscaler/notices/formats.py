"""A notice as each kind of receiver wants it."""

from __future__ import annotations

import html
from dataclasses import asdict
from enum import StrEnum
from typing import TYPE_CHECKING

import orjson

from homelab_api.meta import format_time

if TYPE_CHECKING:
    from homelab_autoscaler.notices.notice import Notice


class NoticeFormat(StrEnum):
    """What is posted."""

    JSON = "json"
    NTFY = "ntfy"
    SLACK = "slack"


def render(notice: Notice, form: NoticeFormat) -> tuple[dict[str, str], bytes]:
    """Headers and body of the POST."""
    if form is NoticeFormat.NTFY:
        headers = {"Content-Type": "text/plain; charset=utf-8", "Title": notice.title, "Tags": "warning"}
        return headers, notice.message.encode()
    if form is NoticeFormat.SLACK:
        # Messages quote devices and owners, whose `<!channel>` must stay text.
        body = {"text": html.escape(f"*{notice.title}*\n{notice.message}", quote=False)}
    else:
        body = {"apiVersion": "v1", **asdict(notice), "at": format_time(notice.at)}
    return {"Content-Type": "application/json"}, orjson.dumps(body)
