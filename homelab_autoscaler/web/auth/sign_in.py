"""Sign-in with a one-time code or a Kubernetes token. The token is then kept in the encrypted session cookie."""

import asyncio
import re
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, override
from urllib.parse import urlencode

import structlog
from aiohttp import web
from aiohttp_session import get_session, new_session
from wtforms import PasswordField
from wtforms.validators import Length, Regexp

from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.web.auth.base import TOKEN_PATTERN, Authenticator, bearer_token
from homelab_autoscaler.web.auth.csrf import CsrfForm, csrf_field
from homelab_autoscaler.web.auth.sessions import SESSION_SECONDS
from homelab_autoscaler.web.auth.tokens import TokenVerifier, run_in_turn
from homelab_autoscaler.web.sign_in_codes import Login, redeem_code
from homelab_autoscaler.web.urls import DASHBOARD, SIGN_IN, SIGN_OUT

if TYPE_CHECKING:
    from aiohttp_session import AbstractStorage

    from homelab_autoscaler.web.auth.tokens import ClusterAccess
    from homelab_autoscaler.web.auth.user import User

_log = structlog.get_logger("homelab_autoscaler.web")

MAX_TOKEN_LENGTH: Final = 2000
"""Browsers limit a cookie to 4 KiB, and nginx by default all response headers together. Encryption adds a third."""
_PAGE_PATH: Final = re.compile(DASHBOARD + r"(/[\w-][\w.-]{0,252}){0,4}", re.ASCII)
"""The paths that a sign-in may lead to."""


class _SignInForm(CsrfForm):
    token = PasswordField(
        filters=[lambda text: "".join((text or "").split())],  # Copying from a terminal can add line breaks.
        validators=[
            Length(
                max=MAX_TOKEN_LENGTH,
                message="The token has more than %(max)d characters, so it does not fit in a cookie. Use a "
                "ServiceAccount token, or sign in through a forward-auth proxy.",
            ),
            Regexp(f"{TOKEN_PATTERN}$", message="This is not a token. Paste the output of `kubectl create token`."),
        ],
    )


class SignInAuth(Authenticator):
    """Accepts the token of a session or of the Authorization header. Sends other browsers to the sign-in page."""

    def __init__(self, cluster: ClusterAccess, storage: AbstractStorage, namespace: str) -> None:
        self._client = cluster.reviewer.client
        self._namespace = namespace
        self._code_lock = asyncio.Lock()
        self._clock = cluster.clock
        self._storage = storage
        self._new_tokens = TokenVerifier(cluster)
        # Sessions have their own queue, so that a flood of invalid tokens does not lock out users who are signed in.
        self._session_tokens = TokenVerifier(cluster, can_sign_out=True)
        self.routes = [
            web.get(SIGN_IN, self._show_form),
            web.post(SIGN_IN, self._sign_in),
            web.post(SIGN_OUT, _sign_out),
        ]

    @override
    def session_storage(self, request: web.Request) -> AbstractStorage:
        """Return the storage that all requests share."""
        return self._storage

    @override
    async def authenticate(self, request: web.Request) -> User:
        """Return the user. An expired or revoked token ends its session."""
        if token := bearer_token(request):
            return await self._new_tokens.require_user(token)
        session = await get_session(request)
        if "token" in session:
            # Each change of the session renews its cookie, so the end is stored in the session.
            is_current = self._clock.now().timestamp() < session["expires"]
            if is_current and (user := await self._session_tokens.find_user(session["token"])):
                return user
            await _end_session(request)
        if "text/html" in request.headers.get("Accept", "") and not request.path.startswith("/api/"):
            is_deep_link = request.method == "GET" and request.path.startswith(f"{DASHBOARD}/")
            raise web.HTTPSeeOther(f"{SIGN_IN}?{urlencode({'next': request.path})}" if is_deep_link else SIGN_IN)
        return await self._new_tokens.require_user("")

    async def _show_form(self, request: web.Request) -> web.Response:
        return _page(request)

    async def _sign_in(self, request: web.Request) -> web.Response:
        data = await request.post()
        if "code" in data:
            return await self._sign_in_with_code(request, str(data["code"]))
        form = _SignInForm(request, data)
        if not form.token.validate(form):  # The middleware has checked the CSRF token.
            return _page(request, form.token.errors[0], HTTPStatus.BAD_REQUEST)
        login = Login(form.token.data or "", int(self._clock.now().timestamp()) + SESSION_SECONDS)
        rejected = "The cluster rejected this token. It may be incomplete or expired. Create a new one."
        return await self._start_session(request, login, self._new_tokens, rejected)

    async def _sign_in_with_code(self, request: web.Request, code: str) -> web.Response:
        # One at a time, so that guesses do not crowd out the controllers' API requests.
        login = await run_in_turn(self._code_lock, lambda: asyncio.to_thread(self._redeem, code))
        if login is None:
            return _page(request, "The code could not be checked. Try again.", HTTPStatus.SERVICE_UNAVAILABLE)
        rejected = "This code is wrong, expired or already used. Run the command again to get a new one."
        # The code is used up, so its token must not wait behind the tokens of anonymous clients.
        return await self._start_session(request, login, self._session_tokens, rejected)

    def _redeem(self, code: str) -> Login | None:
        """Return the code's login, which has no token if the code is invalid. Return None after an API error."""
        try:
            return redeem_code(self._client, self._namespace, code, self._clock.now()) or Login("", 0)
        except ApiError as error:
            _log.warning("failed to check a sign-in code for the web UI", error=type(error).__name__)
            return None

    async def _start_session(
        self, request: web.Request, login: Login, verifier: TokenVerifier, rejected: str
    ) -> web.Response:
        try:
            user = await verifier.find_user(login.token)
        except web.HTTPForbidden as rejection:
            return _page(request, rejection.text or "", rejection.status)
        if user is None:
            return _page(request, rejected, HTTPStatus.FORBIDDEN)
        session = await new_session(request)  # With a new CSRF token, in case an attacker knows the old one.
        session.update(token=login.token, expires=login.expires)
        _log.info("signed in to the web UI", user=user.name)
        target = request.query.get("next", "")
        raise web.HTTPSeeOther(target if _PAGE_PATH.fullmatch(target) else DASHBOARD)


async def _sign_out(request: web.Request) -> web.Response:
    await _end_session(request)
    raise web.HTTPSeeOther(SIGN_IN)


async def _end_session(request: web.Request) -> None:
    # The cookie is replaced. The library would delete it without the attribute Secure, which browsers ignore.
    await new_session(request)
    csrf_field(request)


def _page(request: web.Request, error: str = "", status: int = HTTPStatus.OK) -> web.Response:
    from homelab_autoscaler.web.rendering import render  # noqa: PLC0415 - saves memory if the UI is never opened

    html = render("sign_in", "page", csrf_field(request), error)
    return web.Response(status=status, text=html, content_type="text/html")
