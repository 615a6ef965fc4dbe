"""The interface of the authentication modes, and the header parsing that they share."""

import hmac
import re
from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

    from aiohttp import web
    from aiohttp_session import AbstractStorage

    from homelab_autoscaler.web.auth.user import User

TOKEN_PATTERN: Final = r"[!-+\--~]+"  # noqa: S105 - not a password
"""A token is printable ASCII without spaces or commas."""
_BEARER: Final = re.compile(f"bearer +({TOKEN_PATTERN}) *", re.IGNORECASE)


class UnsafeAddressError(ValueError):
    """The web UI cannot be served safely at this address. The message gives the fix."""


class Authenticator(ABC):
    """Finds the user of a request.

    Attributes:
        loopback_only: Whether this mode is safe only on a loopback address. The Host header is then checked too.
        routes: Additional routes, which need no authentication.
    """

    loopback_only = False
    routes: Sequence[web.RouteDef] = ()

    @abstractmethod
    async def authenticate(self, request: web.Request) -> User:
        """Return the user. A stream calls this again before each write.

        Raises:
            web.HTTPException: The response for a request without valid credentials.
        """

    @abstractmethod
    def session_storage(self, request: web.Request) -> AbstractStorage | None:
        """Return the storage of the request's session, or None if this mode has no sessions."""


def single_header(request: web.Request, name: str) -> str:
    """Return the value of a header, or "" if the header is missing or repeated."""
    values = request.headers.getall(name, [])
    return values[0] if len(values) == 1 else ""


def bearer_token(request: web.Request) -> str:
    """Return the token in the Authorization header, or ""."""
    bearer = _BEARER.fullmatch(single_header(request, "Authorization"))
    return bearer[1] if bearer else ""


def is_same_secret(presented: str, secret: str) -> bool:
    """Compare in constant time. `presented` can be any text."""
    return hmac.compare_digest(presented.encode(errors="replace"), secret.encode())
