"""Protection against cross-site request forgery (CSRF).

Every write must pass two independent checks. The browser must not report another origin. The body must be a form with
the session's CSRF token, or JSON, which a browser sends to another origin only after a CORS preflight request.
"""

import asyncio
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web
from aiohttp_session import SESSION_KEY
from markupsafe import Markup
from wtforms import Form
from wtforms.csrf.session import SessionCSRF

from homelab_autoscaler.runtime.http.accept import CLIENT_TIMEOUT
from homelab_autoscaler.web.auth.base import bearer_token
from homelab_autoscaler.web.urls import API

if TYPE_CHECKING:
    from collections.abc import Mapping

MAX_BODY_BYTES: Final = 16 * 1024
_FORM: Final = "application/x-www-form-urlencoded"


class _FormData(dict[str, Any]):
    """Adapts aiohttp's form data to WTForms. No field has several values."""

    def getlist(self, name: str) -> list[Any]:
        return [self[name]] if name in self else []


class CsrfForm(Form):
    """A form with the CSRF token of the request's session. Without a session, it has no such field."""

    class Meta:
        """The settings of WTForms."""

        csrf_class = SessionCSRF
        csrf_secret = b""  # The token is derived from a random value in the encrypted session, so no key is needed.
        csrf_time_limit = None  # A phone keeps a page open for days. The token ends with its session.

    def __init__(self, request: web.Request, data: Mapping[str, Any] | None = None) -> None:
        session = request.get(SESSION_KEY)
        meta = {"csrf": session is not None, "csrf_context": session}
        super().__init__(None if data is None else _FormData(data), meta=meta)


def csrf_field(request: web.Request) -> Markup:
    """Return the hidden input that every form needs. It is constant during a session, and empty without one."""
    form = CsrfForm(request)
    return form["csrf_token"](id=False) if "csrf_token" in form else Markup()


def check_origin(request: web.Request) -> None:
    """Reject a request from a page of another origin, including another port or subdomain, with 403.

    Browsers send `Sec-Fetch-Site` only over HTTPS and to localhost. Other programs send neither header.
    """
    site, origin = request.headers.get("Sec-Fetch-Site"), request.headers.get("Origin")
    if site is not None:
        is_own = site == "same-origin"
    else:
        is_own = origin in {None, f"https://{request.host}", f"http://{request.host}"}
    if not is_own:
        raise web.HTTPForbidden(text="Nothing was changed, because another site sent this request.\n")


async def check_body(request: web.Request) -> None:
    """Read the body of a write, and reject it unless it is JSON or a page's form with a valid CSRF token."""
    try:
        async with asyncio.timeout(CLIENT_TIMEOUT):
            body = await request.read()
    except TimeoutError:
        raise web.HTTPRequestTimeout(text="The request body did not arrive in time. Try again.\n") from None
    except web.HTTPRequestEntityTooLarge:
        text = f"The request is too long. Send at most {MAX_BODY_BYTES} bytes.\n"
        raise web.HTTPRequestEntityTooLarge(MAX_BODY_BYTES, text=text) from None
    is_from_program = bearer_token(request) and "Origin" not in request.headers
    if request.content_type == "application/json" or (is_from_program and not body):
        return
    if request.content_type != _FORM or request.path.startswith(API):
        raise web.HTTPUnsupportedMediaType(text="Set the header `Content-Type: application/json`.\n")
    # aiohttp would use any Python codec. Some are slow, and some return text that cannot be encoded again.
    if (request.charset or "utf-8").lower() != "utf-8":
        raise web.HTTPUnsupportedMediaType(text="The form has another charset than UTF-8. Send it as UTF-8.\n")
    try:
        data = await request.post()
    except ValueError:
        raise web.HTTPBadRequest(text="The form is not valid UTF-8.\n") from None
    if not CsrfForm(request, data).validate():
        raise web.HTTPForbidden(
            text="Nothing was changed, because the form has no valid CSRF token. Reload the page and try again. The "
            "browser must accept cookies, which requires HTTPS unless you use the `dashboard` command.\n"
        )
