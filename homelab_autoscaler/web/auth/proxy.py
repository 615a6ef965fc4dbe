"""Users whom a forward-auth proxy has authenticated, for example with Authelia, Authentik or oauth2-proxy."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, override

from aiohttp import web

from homelab_autoscaler.web.auth.base import Authenticator, bearer_token, is_same_secret, single_header
from homelab_autoscaler.web.auth.delegation import DelegatedUser
from homelab_autoscaler.web.auth.tokens import TokenVerifier

if TYPE_CHECKING:
    from pathlib import Path

    from aiohttp_session import AbstractStorage

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.web.auth.tokens import ClusterAccess
    from homelab_autoscaler.web.auth.user import User

SECRET_HEADER: Final = "X-Homelab-Proxy-Secret"  # noqa: S105 - the name of a header
STREAM_SECONDS: Final = 300.0
"""A stream ends after this time, because only the proxy can tell whether the user is still signed in."""
_NAME_PREFIX: Final = "web:"
"""The prefix of the username and each group, so that the proxy cannot name an administrator or `system:masters`."""
_MIN_SECRET_LENGTH: Final = 32
_MAX_NAME_LENGTH: Final = 256
_PADDING: Final = " \t"
"""Stripping all Unicode spaces would turn "admin" with a trailing no-break space into the user "admin"."""
_STARTED_AT: Final = web.RequestKey("started_at", float)


@dataclass(frozen=True, slots=True)
class ProxyOptions:
    """How a proxy identifies itself and its users.

    Attributes:
        secret_file: Holds the value of `SECRET_HEADER`. It is read for each request, so it can be rotated.
        user_header: The header with the username.
        groups_header: The header with the groups, or "" to ignore groups.
    """

    secret_file: Path
    user_header: str
    groups_header: str

    def read_secret(self) -> str:
        """Return the shared secret.

        Raises:
            ValueError: The file is unreadable, or the secret is too weak.
        """
        try:
            secret = self.secret_file.read_bytes().strip()
        except OSError as error:
            raise ValueError(f"cannot read {self.secret_file}: {error.strerror}") from None
        if len(secret) < _MIN_SECRET_LENGTH or not secret.isascii():
            raise ValueError(
                f"the secret in {self.secret_file} must have at least {_MIN_SECRET_LENGTH} ASCII characters. Create "
                "one with `openssl rand -hex 32`"
            )
        return secret.decode()


class ProxyAuth(Authenticator):
    """Trusts the identity headers of requests that have the proxy's secret. Other requests need a bearer token.

    `namespace` is that of the ServiceAccount that acts for the proxy's users.
    """

    def __init__(self, cluster: ClusterAccess, storage: AbstractStorage, options: ProxyOptions, namespace: str) -> None:
        self._cluster = cluster
        self._storage = storage
        self._options = options
        self._namespace = namespace
        self._tokens = TokenVerifier(cluster)

    @override
    def session_storage(self, request: web.Request) -> AbstractStorage:
        """Return the storage that all requests share. A session holds no credentials in this mode."""
        return self._storage

    @override
    async def authenticate(self, request: web.Request) -> User:
        """Return the user that the proxy names, or the user of the bearer token if no user is named."""
        user_header = self._options.user_header
        if user_header not in request.headers and (token := bearer_token(request)):
            return await self._tokens.require_user(token)
        if not self._is_from_proxy(request):
            raise _unauthorized(f"Open the web UI through the proxy, which must send its secret in {SECRET_HEADER}")
        now = self._cluster.clock.monotonic()
        if now - request.setdefault(_STARTED_AT, now) > STREAM_SECONDS:
            raise _unauthorized("Send the request again")
        return DelegatedUser(self._cluster, self._namespace, self._read_subject(request))

    def _is_from_proxy(self, request: web.Request) -> bool:
        try:
            return is_same_secret(single_header(request, SECRET_HEADER), self._options.read_secret())
        except ValueError as error:
            raise web.HTTPServiceUnavailable(
                text=f"The proxy cannot be verified: {error}. Check the key `secret` of the Secret that the Helm value "
                "webUI.forwardAuth.secretName names.\n"
            ) from None

    def _read_subject(self, request: web.Request) -> JsonObject:
        options = self._options
        user = single_header(request, options.user_header).strip(_PADDING)
        group_lists = request.headers.getall(options.groups_header, [])
        # A proxy that appends to a client's header, instead of replacing it, repeats it or joins both with a comma.
        if not user or "," in user or len(group_lists) > 1:
            raise _unauthorized(
                f"The proxy must send one username in the header {options.user_header}, and no header twice. Check "
                "its configuration and the Helm value webUI.forwardAuth.userHeader"
            )
        separator = "|" if options.groups_header.lower() == "x-authentik-groups" else ","
        groups = [group.strip(_PADDING) for text in group_lists for group in text.split(separator)]
        user, *groups = (_NAME_PREFIX + name for name in (user, *groups) if name)
        for name in (user, *groups):
            if not name.isprintable() or len(name) > _MAX_NAME_LENGTH:
                raise web.HTTPForbidden(
                    text=f"The proxy sent the user or group {name[:_MAX_NAME_LENGTH]!a}. A name must be printable and "
                    f"have at most {_MAX_NAME_LENGTH} characters. Rename it in your identity provider.\n"
                )
        return {"user": user, "groups": [*groups, "system:authenticated"]}


def _unauthorized(fix: str) -> web.HTTPUnauthorized:
    return web.HTTPUnauthorized(text=f"Unauthorized. {fix}.\n", headers={"WWW-Authenticate": "Bearer"})
