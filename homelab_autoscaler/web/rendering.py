"""The Jinja environment, with filters for numbers and times. All values are escaped."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

from aiohttp import web
from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from homelab_api.meta import format_time
from homelab_autoscaler.web import timeline
from homelab_autoscaler.web.access import DASHBOARD

if TYPE_CHECKING:
    from datetime import datetime

_UNKNOWN: Final = Markup('<span class="unknown">unknown</span>')


def render(template: str, macro: str, *values: object) -> Markup:
    """Render a macro of `templates/<template>.html` with `values` as its arguments."""
    html: Markup = getattr(_environment().get_template(f"{template}.html").module, macro)(*values)
    return html


def html_page(title: str, now: datetime, content: bytes, status: int = 200) -> web.Response:
    """Return a response with the common page header followed by `content`."""
    body = render("opening", "opening", title, now).encode() + content
    return web.Response(status=status, body=body, content_type="text/html", charset="utf-8")


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader(__package__),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    environment.globals.update(bands=timeline, home=DASHBOARD, address=_machine_url)
    environment.filters.update(number=_format_number, time=_time_element, stamp=format_time)
    return environment


def _machine_url(namespace: str, slot: str) -> str:
    return f"{DASHBOARD}/machines/{quote(namespace, safe='')}/{quote(slot, safe='')}"


def _format_number(value: float | None, digits: int = 0, unit: str | None = None) -> str:
    if value is None:
        return _UNKNOWN
    return f"{value:,.{digits}f}\N{NO-BREAK SPACE}{unit}" if unit else f"{value:,.{digits}f}"


def _time_element(at: datetime | None, style: str = "relative") -> Markup:
    """Return a <time> element in UTC. page.js converts it to the given style: "relative" or local "clock" time."""
    if at is None:
        return _UNKNOWN
    stamp = format_time(at)
    return Markup('<time class="%s" datetime="%s">%s %s UTC</time>') % (style, stamp, stamp[:10], stamp[11:16])
