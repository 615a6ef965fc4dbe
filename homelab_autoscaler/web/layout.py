"""Wraps a page's content in the parts that differ for each request: the user, the CSRF token and the notice.

A notice is the result of an action. It is kept in the session between the POST request and the page that follows.
"""

import json
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

from aiohttp import web
from aiohttp_session import get_session

from homelab_api.meta import abbreviate
from homelab_autoscaler.web.auth import csrf_field, current_user
from homelab_autoscaler.web.rendering import render

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.web.visibility import RequestError

_NOTICE: Final = "notice"
"""The session key, and the query parameter that asks for the notice. A live update of a page must not consume it."""
_MAX_SESSION_LENGTH: Final = 2300
"""After encryption, the session and the other response headers must fit in 4 KiB."""
_NOTICE_LENGTHS: Final = (600, 300, 150, 60, 12)
"""Character limits for a notice's text and warning. The first limit at which the session fits in its cookie is used."""


class Notice(NamedTuple):
    """The result of an action."""

    text: str
    warning: str = ""


class Page(NamedTuple):
    """A page without its common header and footer."""

    title: str
    content: bytes
    status: HTTPStatus = HTTPStatus.OK


def error_page(error: RequestError) -> Page:
    """Return the page for a rejected request."""
    return Page(error.status.phrase, render("action", "error", error.status.phrase, str(error)).encode(), error.status)


async def redirect_with_notice(request: web.Request, path: str, notice: Notice) -> web.Response:
    """Return a redirect to a page, which then shows the notice."""
    session = await get_session(request)
    for limit in _NOTICE_LENGTHS:
        session[_NOTICE] = [abbreviate(notice.text, limit), abbreviate(notice.warning, limit)]
        if len(json.dumps(dict(session))) <= _MAX_SESSION_LENGTH:
            break
    return web.Response(status=HTTPStatus.SEE_OTHER, headers={"Location": f"{path}?{_NOTICE}"})


def has_notice(request: web.Request) -> bool:
    """Return whether the request follows the redirect after an action."""
    return _NOTICE in request.query and bool(current_user(request).name)


async def page_response(request: web.Request, page: Page, now: datetime) -> web.Response:
    """Return the complete page."""
    user, title, notice = current_user(request), page.title, None
    if has_notice(request) and (stored := (await get_session(request)).pop(_NOTICE, None)):
        notice = Notice(*stored)
        title = f"{'Saved' if notice.warning else 'Done'}: {title}"  # A screen reader announces the title first.
    opening = render("layout", "opening", title, now, user, csrf_field(request), notice)
    body = opening.encode() + page.content + render("layout", "closing", user, csrf_field(request)).encode()
    return web.Response(status=page.status, body=body, content_type="text/html", charset="utf-8")
