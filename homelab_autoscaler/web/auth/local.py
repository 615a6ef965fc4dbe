"""The two modes for a loopback address: read-only without a login, and the kubeconfig behind a secret."""

import asyncio
import os
import secrets
import sys
from contextlib import nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, override

from aiohttp import web
from aiohttp_session import get_session, new_session

from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.web.auth.base import Authenticator, bearer_token, is_same_secret
from homelab_autoscaler.web.auth.sessions import CookieStorage
from homelab_autoscaler.web.auth.user import Reviewer, User
from homelab_autoscaler.web.urls import DASHBOARD

if TYPE_CHECKING:
    from contextlib import AbstractContextManager
    from datetime import tzinfo

    from homelab_autoscaler.actions.access import Access
    from homelab_autoscaler.runtime import Client, Clock

SOCKET_TABLES: Final = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_SESSION_OWNER: Final = "owner"
_CONNECTION_OWNER: Final = web.RequestKey("connection_owner", str)


class ReadOnlyAuth(Authenticator):
    """Lets every local client read, and none act."""

    loopback_only = True

    @override
    async def authenticate(self, request: web.Request) -> User:
        """Return the anonymous user."""
        return User()

    @override
    def session_storage(self, request: web.Request) -> None:
        """Return None, so that no cookie is set."""
        return


class _KubeconfigUser(User):
    """Reads everything, because the data was listed with this user's credentials."""

    def __init__(self, client: Client, clock: Clock) -> None:
        self.name = self.key = client.create_json(SelfSubjectReview, {}, namespace=None).status.user_info.username
        self._actor = Actor(client, clock, self.name)
        self._reviewer = Reviewer(client, clock)

    @override
    def actor(self, zone: tzinfo | None = None) -> AbstractContextManager[Actor]:
        return nullcontext(replace(self._actor, zone=zone))

    @override
    def _is_allowed(self, access: Access) -> bool:
        return self._reviewer.is_allowed({}, access)


class KubeconfigAuth(Authenticator):
    """Acts as the user of `client` for requests that know a random secret.

    A browser opens `start_path`, which exchanges the secret for a cookie. A program sends it as a bearer token.

    Browsers send a cookie to every port of localhost, so a server of another local user could receive it. On Linux,
    a session therefore works only for the operating system user who started it. Other users can also see the secret in
    the browser's command line, so it works only for this process's user and for the first user who presents it.

    Raises:
        ApiError: The API server did not return the user's name.
    """

    loopback_only = True

    def __init__(self, client: Client, clock: Clock) -> None:
        self.secret = secrets.token_urlsafe(24)
        self.start_path = f"{DASHBOARD}?secret={self.secret}"
        self._session_key = secrets.token_bytes(32)
        self._user = _KubeconfigUser(client, clock)
        self._first_owner: str | None = None

    @override
    def session_storage(self, request: web.Request) -> CookieStorage:
        """Return a storage whose cookie name has the port, so that several dashboards can run at once."""
        port = request.get_extra_info("sockname", ("", 0))[1]
        # Without Secure, because Safari rejects such a cookie from http://localhost.
        return CookieStorage(self._session_key, cookie_name=f"homelab-session-{port}", samesite="Lax")

    @override
    async def authenticate(self, request: web.Request) -> User:
        """Return the kubeconfig's user, or redirect to a URL without the secret."""
        if _CONNECTION_OWNER not in request:
            request[_CONNECTION_OWNER] = await asyncio.to_thread(_connection_owner, request)
        if self._accept_secret(bearer_token(request), request[_CONNECTION_OWNER]):
            return self._user
        has_session = (await get_session(request)).get(_SESSION_OWNER) == request[_CONNECTION_OWNER]
        if self._accept_secret(request.query.get("secret", ""), request[_CONNECTION_OWNER]):
            if not has_session:
                (await new_session(request))[_SESSION_OWNER] = request[_CONNECTION_OWNER]
            raise web.HTTPSeeOther(DASHBOARD)
        if not has_session:
            raise web.HTTPUnauthorized(
                text="Open the complete URL that `homelab-autoscaler dashboard` printed. It changes with each run, and "
                "works for only one user of this computer. "
                "Programs send its secret in the header `Authorization: Bearer SECRET`.\n",
                headers={"WWW-Authenticate": "Bearer"},
            )
        return self._user

    def _accept_secret(self, presented: str, owner: str) -> bool:
        if not is_same_secret(presented, self.secret):
            return False
        if self._first_owner is None:  # It can differ from this process's user, for example with sudo or in WSL.
            self._first_owner = owner
        return owner == self._first_owner or (sys.platform == "linux" and owner == str(os.getuid()))


def _connection_owner(request: web.Request) -> str:
    """Return the user ID that owns the client's end of a loopback connection, or "" if it is not known.

    The format of the tables is described in https://docs.kernel.org/networking/proc_net_tcp.html.
    """
    ports = [f":{request.get_extra_info(end, ('', 0))[1]:04X}" for end in ("peername", "sockname")]
    owners = set()
    for table in SOCKET_TABLES:
        with suppress(OSError):
            for line in table.read_text().splitlines()[1:]:
                _, local, remote, _, _, _, _, user_id, _, inode, *_ = line.split()
                # A closed socket has no inode, and is listed as root's.
                if [local[-5:], remote[-5:]] == ports and inode != "0":
                    owners.add(user_id)
    return ",".join(sorted(owners))
