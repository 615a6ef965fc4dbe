"""The Jinja environment, and the functions that templates use to show numbers, times and timelines.

All values are escaped. A timeline is an SVG bar of a machine's display statuses. Time runs from left to right and ends
now. A span is one period that the machine spent in one status.
"""

from dataclasses import replace
from datetime import timedelta
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple
from urllib.parse import quote

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import DisplayStatus
from homelab_autoscaler.claim.wording import describe_reason, describe_state
from homelab_autoscaler.util.user_names import display_name
from homelab_autoscaler.views.history import DAY
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.views.times import format_time_span
from homelab_autoscaler.web.messages import format_utc, message_html, time_element
from homelab_autoscaler.web.plain_words import plain_words
from homelab_autoscaler.web.urls import DASHBOARD, SIGN_OUT

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_autoscaler.views.models import Span

_UNKNOWN: Final = Markup('<span class="unknown">unknown</span>')
_TIMELINE_WIDTH: Final = 1440
"""In SVG units. In a timeline that shows a day, one unit is one minute."""
_MIN_SPAN_WIDTH: Final = 6
"""In SVG units. Keeps a one-minute boot visible."""
_CURRENT_WIDTH: Final = 30
"""In SVG units. The current status continues this far past now, because a widened span may cover its start."""
_RECENT_PERIOD: Final = timedelta(minutes=10)
"""The period of the enlarged timeline, which zooms in on the most recent statuses."""
_DRAWN_ON_TOP: Final = (DisplayStatus.PROBLEM, DisplayStatus.STOPPING, DisplayStatus.STARTING)
_DRAWING_ORDER: Final = (*(status for status in DisplayStatus if status not in _DRAWN_ON_TOP), *_DRAWN_ON_TOP)
"""From bottom to top. Short spans are widened and overlap their neighbors, so the short statuses go on top."""


def render(template: str, macro: str, *values: object) -> Markup:
    """Render a macro of `templates/<template>.html` with `values` as its arguments."""
    html: Markup = getattr(_environment().get_template(f"{template}.html").module, macro)(*values)
    return html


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
    environment.globals.update(
        DAY=DAY,
        STATUSES=tuple(DisplayStatus),
        RECENT_PERIOD=_RECENT_PERIOD,
        TIMELINE_WIDTH=_TIMELINE_WIDTH + _CURRENT_WIDTH,
        describe_reason=describe_reason,
        describe_state=describe_state,
        home=DASHBOARD,
        sign_out_url=SIGN_OUT,
        machine_url=machine_url,
        timeline_paths=timeline_paths,
        recent_spans=_recent_spans,
        widest_first=_widest_first,
        describe_timeline=_describe_timeline,
    )
    environment.filters.update(
        number=_format_number,
        time=_time_element,
        stamp=format_time,
        utc=format_utc,
        message=_message,
        plain=_plain_message,
        plain_words=plain_words,
        display_name=display_name,
        sentence=sentence,
    )
    return environment


def machine_url(namespace: str, slot: str) -> str:
    """Return the path of a machine's page."""
    return f"{DASHBOARD}/machines/{quote(namespace, safe='')}/{quote(slot, safe='')}"


def _format_number(value: float | None, digits: int = 0, unit: str | None = None) -> str:
    if value is None:
        return _UNKNOWN
    return f"{value:,.{digits}f}\N{NO-BREAK SPACE}{unit}" if unit else f"{value:,.{digits}f}"


def _time_element(at: datetime | None, style: str = "relative") -> Markup:
    return _UNKNOWN if at is None else time_element(at, style)


def _message(text: str | None) -> Markup:
    return message_html(text or "")


def _plain_message(text: str | None) -> Markup:
    return message_html(plain_words(text or ""))


class _Extent(NamedTuple):
    """The position of a span on the timeline, in SVG units."""

    left: int
    width: int

    @property
    def path(self) -> str:
        return f"M{self.left} 0h{self.width}v1H{self.left}z"


def _extent(span: Span, now: datetime, period: timedelta) -> _Extent:
    def position(at: datetime) -> int:
        distance_from_now = int(_TIMELINE_WIDTH * ((now - at) / period))
        return _TIMELINE_WIDTH - max(0, distance_from_now)

    left = min(max(0, position(span.start)), _TIMELINE_WIDTH - _MIN_SPAN_WIDTH)
    right = position(span.end or now)
    return _Extent(left, max(_MIN_SPAN_WIDTH, right - left))


def timeline_paths(spans: Iterable[Span], now: datetime, period: timedelta = DAY) -> list[tuple[str, str]]:
    """Return (status, SVG path) pairs in drawing order. Each span is a rectangle of height 1.

    There is one pair per status. A last pair adds the current status at the right edge.
    """
    path_by_status: dict[str, str] = dict.fromkeys(_DRAWING_ORDER, "")
    current: list[tuple[str, str]] = []
    for span in spans:
        path_by_status[span.status] += _extent(span, now, period).path
        if span.end is None:
            current = [(span.status, _Extent(_TIMELINE_WIDTH, _CURRENT_WIDTH).path)]
    return [(status, path) for status, path in path_by_status.items() if path] + current


def _recent_spans(spans: Iterable[Span], now: datetime) -> list[Span]:
    """Return the spans clipped to the period of the enlarged timeline."""
    cutoff = now - _RECENT_PERIOD
    return [replace(span, start=max(span.start, cutoff)) for span in spans if span.end is None or span.end > cutoff]


def _widest_first(spans: Iterable[Span], now: datetime, period: timedelta) -> list[tuple[Span, _Extent]]:
    """Return each span with its extent, widest first, so that narrow spans are on top and can be hovered over."""
    placed = [(span, _extent(span, now, period)) for span in spans]
    return sorted(placed, key=lambda pair: -pair[1].width)


def _describe_timeline(spans: Iterable[Span], now: datetime) -> str:
    """Return the total time in each status, as text for screen readers."""
    minutes_by_status: dict[str, float] = {}
    for span in spans:
        seconds = max(0, ((span.end or now) - span.start).total_seconds())
        minutes_by_status[span.status] = minutes_by_status.get(span.status, 0) + seconds / 60
    descriptions = [
        f"{status} {format_time_span(timedelta(minutes=minutes))}" for status, minutes in minutes_by_status.items()
    ]
    return ", ".join(descriptions) or "no history"
