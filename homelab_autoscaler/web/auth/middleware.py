"""The one place where every request of the web UI is authenticated and every write is checked for forgery."""

import logging
import re
from typing import TYPE_CHECKING, Final

from aiohttp import web
from aiohttp_session import get_session, session_middleware

from homelab_autoscaler.web.auth.base import Authenticator, single_header
from homelab_autoscaler.web.auth.csrf import check_body, check_origin, csrf_field
from homelab_autoscaler.web.auth.user import User
from homelab_autoscaler.web.urls import DASHBOARD, STATIC

if TYPE_CHECKING:
    from aiohttp.typedefs import Handler

AUTHENTICATOR: Final[web.AppKey[Authenticator]] = web.AppKey("authenticator")
_USER: Final = web.RequestKey("user", User)
_LOOPBACK_HOST: Final = re.compile(r"(localhost|127\.0\.0\.1|\[::1\])(:[0-9]{1,5})?", re.IGNORECASE)

# This logger warns about each invalid cookie, so any client could fill the log.
logging.getLogger("aiohttp_session").disabled = True


def current_user(request: web.Request) -> User:
    """Return the user of a request."""
    return request[_USER]


async def is_authorized(request: web.Request) -> bool:
    """Authenticate the request again, and return whether that succeeds and gives the same user.

    An event stream calls this before it sends each event, so that it ends when a token expires or is revoked.
    """
    try:
        user = await request.app[AUTHENTICATOR].authenticate(request)
    except web.HTTPException:
        return False
    return user.key == current_user(request).key


@web.middleware
async def authorize(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Reject the request, or call the handler with the user and the session in place."""
    authenticator = request.app[AUTHENTICATOR]
    if authenticator.loopback_only and not _LOOPBACK_HOST.fullmatch(single_header(request, "Host")):
        # This prevents DNS rebinding.
        raise web.HTTPMisdirectedRequest(text="Invalid Host header. Use localhost, 127.0.0.1 or [::1].\n")
    resource = request.match_info.route.resource
    route = resource.canonical if resource else None
    if route == STATIC:
        return await handler(request)
    is_write = route is not None and request.method not in {"GET", "HEAD"}
    if is_write:
        check_origin(request)
    storage = authenticator.session_storage(request)

    async def check_and_handle(_: web.Request) -> web.StreamResponse:
        if storage is not None:
            await get_session(request)
        if not any(route == public.path for public in authenticator.routes):
            request[_USER] = await authenticator.authenticate(request)
        if is_write:
            await check_body(request)
        elif request.path.startswith(DASHBOARD):
            csrf_field(request)  # Starts the session with the page, because a stream cannot set the cookie.
        return await handler(request)

    if storage is None:
        return await check_and_handle(request)
    return await session_middleware(storage)(request, check_and_handle)
