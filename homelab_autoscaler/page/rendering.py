"""Templates, and how they write numbers, instants and addresses. Everything is escaped."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

from aiohttp import web
from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from homelab_api.meta import format_time
from homelab_autoscaler.page import bands
from homelab_autoscaler.page.access import DASHBOARD

if TYPE_CHECKING:
    from datetime import datetime

_UNKNOWN: Final = Markup('<span class="unknown">unknown</span>')


def render(template: str, macro: str, *values: object) -> Markup:
    """What a macro of `templates/<template>.html` makes of the values."""
    made: Markup = getattr(_environment().get_template(f"{template}.html").module, macro)(*values)
    return made


def html_page(title: str, now: datetime, content: bytes, status: int = 200) -> web.Response:
    """Return a response with the common page header followed by `content`."""
    body = render("opening", "opening", title, now).encode() + content
    return web.Response(status=status, body=body, content_type="text/html", charset="utf-8")


@cache
def _environment() -> Environment:
    made = Environment(
        loader=PackageLoader(__package__),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    made.globals.update(bands=bands, home=DASHBOARD, address=_address)
    made.filters.update(number=_number, time=_time, stamp=format_time)
    return made


def _address(namespace: str, slot: str) -> str:
    return f"{DASHBOARD}/machines/{quote(namespace, safe='')}/{quote(slot, safe='')}"


def _number(value: float | None, digits: int = 0, unit: str | None = None) -> str:
    if value is None:
        return _UNKNOWN
    return f"{value:,.{digits}f}\N{NO-BREAK SPACE}{unit}" if unit else f"{value:,.{digits}f}"


def _time(at: datetime | None, shown: str = "relative") -> Markup:
    """In UTC; the reader's script makes it `relative` to now, or a time of their `clock`."""
    if at is None:
        return _UNKNOWN
    stamp = format_time(at)
    return Markup('<time class="%s" datetime="%s">%s %s UTC</time>') % (shown, stamp, stamp[:10], stamp[11:16])
