"""Who may see the page: on loopback whoever calls it by that name, beyond it whom the API server allows."""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import structlog
from aiohttp import web

from homelab_autoscaler.runtime import ApiError, ForbiddenError
from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.runtime.reviews import SubjectAccessReview, TokenReview

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client, Clock

_log = structlog.get_logger("homelab_autoscaler.page")

DASHBOARD: Final = "/dashboard"
_API: Final = "/api/v1/"
_SUMMARY: Final = "/api/v1/summary"
REMEMBERED: Final = 10.0
"""Seconds for which an answer of the API server holds, a refusal too."""
_ANSWERS: Final = 512
_TURN: Final = 5.0
"""Seconds that a request waits for its turn to be reviewed."""
_LOCAL: Final = re.compile(r"(localhost|127\.0\.0\.1|\[::1\])(:[0-9]{1,5})?", re.IGNORECASE)
_BEARER: Final = re.compile(r"bearer +([!-+\--~]+) *", re.IGNORECASE)

Rejection = Callable[[], web.HTTPException]
"""Creates the error response. An aiohttp response can be sent only once, so the cache holds this factory."""
AccessCheck = Callable[[web.Request], Awaitable[Rejection | None]]
ACCESS_CHECK: Final[web.AppKey[AccessCheck]] = web.AppKey("access_check")

_UNAUTHENTICATED: Final = partial(
    web.HTTPUnauthorized,
    text="send a token that the cluster knows, as `Authorization: Bearer TOKEN`\n",
    headers={"WWW-Authenticate": "Bearer"},
)
_REVIEW_FAILED: Final = partial(
    web.HTTPServiceUnavailable,
    text="the API server could not be asked who you are\n",
    headers={"Retry-After": f"{REMEMBERED:g}"},
)


class AddressRefusedError(ValueError):
    """The page cannot be served safely at this address; the text says what to do."""


async def is_authorized(request: web.Request) -> bool:
    """Return whether the request still passes its server's access check. Streams call this before each write."""
    return await request.app[ACCESS_CHECK](request) is None


async def check_host(request: web.Request) -> Rejection | None:
    """Reject the request with 421 unless its Host header is a loopback name. This prevents DNS rebinding."""
    if _LOCAL.fullmatch(",".join(request.headers.getall("Host", ()))):
        return None
    return partial(web.HTTPMisdirectedRequest, text="this page answers to localhost, 127.0.0.1 and [::1] alone\n")


class TokenAccess:
    """Lets the API server decide: whose token it is, and whether they may `get` the path.

    One question is under way at a time, so that strangers with made-up tokens cannot crowd out the controllers. Only
    digests of tokens are kept.
    """

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._turn = asyncio.Lock()
        self._answers: LruTable[tuple[float, Rejection | None]] = LruTable(_ANSWERS)

    def check_rights(self) -> None:
        """Try both questions.

        Raises:
            AddressRefusedError: this process may not ask them.
            ApiError: the API server does not answer.
        """
        try:
            self._user("nobody")
            self._allowed({"username": "system:anonymous"}, DASHBOARD)
        except ForbiddenError as error:
            raise AddressRefusedError(
                "beyond loopback every reader's token is checked, and the manager may not do that: add the component "
                f"config/components/page, or listen on localhost ({error})"
            ) from error

    async def check(self, request: web.Request) -> Rejection | None:
        """Return None to allow the request. Reject it with 401 or 403, or with 503 if the review fails."""
        bearer = _BEARER.fullmatch(",".join(request.headers.getall("Authorization", ())))
        if bearer is None:
            return _UNAUTHENTICATED
        paths = _needed(request.path)
        key = hashlib.sha256(repr((bearer[1], paths)).encode()).digest()
        if known := self._known(key):
            return known[1]
        try:
            async with asyncio.timeout(_TURN):
                await self._turn.acquire()
        except TimeoutError:
            return _REVIEW_FAILED
        # The review keeps the lock even if the client disconnects. Otherwise a client could start many at once.
        review = asyncio.create_task(self._review_and_cache(key, bearer[1], paths))
        review.add_done_callback(lambda _: self._turn.release())
        return await asyncio.shield(review)

    async def _review_and_cache(self, key: bytes, token: str, paths: tuple[str, ...]) -> Rejection | None:
        known = self._known(key)
        if known is None:
            known = self._clock.monotonic() + REMEMBERED, await asyncio.to_thread(self._review, token, paths)
            self._answers.put(key, known)
        return known[1]

    def _known(self, key: bytes) -> tuple[float, Rejection | None] | None:
        known = self._answers.get(key)
        return known if known and self._clock.monotonic() < known[0] else None

    def _review(self, token: str, paths: tuple[str, ...]) -> Rejection | None:
        try:
            user = self._user(token)
            if user is None:
                return _UNAUTHENTICATED
            for path in paths:
                if not self._allowed(user, path):
                    text = f'"{user.get("username")}" may not get the nonResourceURL {path[:200]}'
                    return partial(
                        web.HTTPForbidden, text=f"{text}: bind the ClusterRole homelab-autoscaler-page-reader\n"
                    )
        except ApiError as error:
            # Its text could repeat what was sent.
            _log.warning("a reader of the page could not be checked", error=type(error).__name__)
            return _REVIEW_FAILED
        return None

    def _user(self, token: str) -> JsonObject | None:
        status = self._client.create_json(TokenReview, {"spec": {"token": token}}, None).status
        return status.user if status.authenticated else None

    def _allowed(self, user: JsonObject, path: str) -> bool:
        spec: JsonObject = {
            "user": user.get("username", ""),
            **{part: user[part] for part in ("uid", "groups", "extra") if part in user},
            "nonResourceAttributes": {"verb": "get", "path": path},
        }
        return self._client.create_json(SubjectAccessReview, {"spec": spec}, None).status.allowed


def _needed(path: str) -> tuple[str, ...]:
    # Kubernetes lets every account get `/api/*` (system:discovery), so that right alone must not show a name.
    if path.rstrip("/") == _SUMMARY:
        return (_SUMMARY,)
    return (DASHBOARD, path) if path.startswith(_API) else (DASHBOARD,)
