"""Who may see the page: on loopback whoever calls it by that name, beyond it whom the API server allows."""

from __future__ import annotations

import hashlib
import re
import threading
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.runtime import ApiError, ForbiddenError
from homelab_autoscaler.runtime.http import plain
from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.runtime.reviews import SubjectAccessReview, TokenReview

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.runtime.http import Request, Response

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
_BEARER: Final = re.compile(r"bearer +([!-+\--~]{1,16384}) *", re.IGNORECASE)
_UNKNOWN: Final = plain(
    HTTPStatus.UNAUTHORIZED,
    "send a token that the cluster knows, as `Authorization: Bearer TOKEN`",
    {"WWW-Authenticate": "Bearer"},
)
_NOT_ASKED: Final = plain(
    HTTPStatus.SERVICE_UNAVAILABLE, "the API server could not be asked who you are", {"Retry-After": f"{REMEMBERED:g}"}
)


class AddressRefusedError(ValueError):
    """The page cannot be served safely at this address; the text says what to do."""


def foreign_host(request: Request) -> Response | None:
    """421 unless the request names this machine: any web site can make its own name resolve to 127.0.0.1."""
    if _LOCAL.fullmatch(request.headers.get("host", "")):
        return None
    return plain(HTTPStatus.MISDIRECTED_REQUEST, "this page answers to localhost, 127.0.0.1 and [::1] alone")


class TokenAccess:
    """Lets the API server decide: whose token it is, and whether they may `get` the path.

    One question is under way at a time, so that strangers with made-up tokens cannot crowd out the controllers. Only
    digests of tokens are kept.
    """

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._lock = threading.Lock()
        self._turn = threading.Lock()
        self._answers: LruTable[tuple[float, Response | None]] = LruTable(_ANSWERS)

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

    def refusal(self, request: Request) -> Response | None:
        """401, 403, or 503 when the API server cannot be asked; None lets the request in."""
        bearer = _BEARER.fullmatch(request.headers.get("authorization", ""))
        if bearer is None:
            return _UNKNOWN
        paths = _needed(request.path)
        key = hashlib.sha256(repr((bearer[1], paths)).encode()).digest()
        if known := self._known(key):
            return known[1]
        if not self._turn.acquire(timeout=_TURN):
            return _NOT_ASKED
        try:
            known = self._known(key) or (self._clock.monotonic() + REMEMBERED, self._review(bearer[1], paths))
            with self._lock:
                self._answers.put(key, known)
        finally:
            self._turn.release()
        return known[1]

    def _known(self, key: bytes) -> tuple[float, Response | None] | None:
        with self._lock:
            known = self._answers.get(key)
        return known if known and self._clock.monotonic() < known[0] else None

    def _review(self, token: str, paths: tuple[str, ...]) -> Response | None:
        try:
            user = self._user(token)
            if user is None:
                return _UNKNOWN
            for path in paths:
                if not self._allowed(user, path):
                    text = f'"{user.get("username")}" may not get the nonResourceURL {path[:200]}'
                    return plain(HTTPStatus.FORBIDDEN, f"{text}: bind the ClusterRole homelab-autoscaler-page-reader")
        except ApiError as error:
            # Its text could repeat what was sent.
            _log.warning("a reader of the page could not be checked", error=type(error).__name__)
            return _NOT_ASKED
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
