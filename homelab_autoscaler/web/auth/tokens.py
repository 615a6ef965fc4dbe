"""Users who present a Kubernetes token. A TokenReview identifies them, and their actions are sent with that token."""

import asyncio
import hashlib
import re
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple, override

import structlog
from aiohttp import web

from homelab_api.v2alpha1 import Node, NodeHistory
from homelab_autoscaler.actions.access import Access
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import ApiError, Client, ForbiddenError
from homelab_autoscaler.runtime.client.reviews import TokenReview
from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.auth.user import REVIEW_CACHE_SECONDS, Reviewer, User
from homelab_autoscaler.web.urls import DASHBOARD

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator
    from datetime import tzinfo

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.runtime import Clock

_log = structlog.get_logger("homelab_autoscaler.web")

_NAMESPACE: Final = re.compile("[-a-z0-9]{0,63}")
_TOKEN_CACHE_SIZE: Final = 512
_REVIEW_LOCK_TIMEOUT: Final = 5.0
"""Seconds that a request waits for other reviews to finish."""


@dataclass(frozen=True, slots=True)
class ClusterAccess:
    """The operator's connection to the cluster. Its credentials are used for reviews, never for actions.

    Attributes:
        operator_name: The operator's own username, whose tokens are rejected.
    """

    reviewer: Reviewer
    clock: Clock
    operator_name: str

    def client_for(self, token: str) -> Client:
        """Return a new client whose only credential is `token`."""
        config = self.reviewer.client.config.with_token(token)
        return Client(config, self.clock, field_manager="homelab-autoscaler-web")

    def check_permissions(self) -> None:
        """Check that the operator may create both kinds of review.

        Raises:
            UnsafeAddressError: The operator lacks the RBAC permissions.
            ApiError: The API server did not respond.
        """
        try:
            # The results do not matter, only whether the API server accepts the requests.
            self.identify("invalid-token")
            self.reviewer.review({"user": "system:anonymous"}, DASHBOARD)
        except ForbiddenError as error:
            raise UnsafeAddressError(
                "the web UI needs permission to verify tokens when it listens on an address other than localhost "
                f"({error}). Set the Helm value `webUI.enabled=true`, or add the Kustomize component `web-ui`."
            ) from error

    def identify(self, token: str) -> JsonObject | None:
        """Return the subject of a token, as `Reviewer` takes it, or None if the token is invalid."""
        status = self.reviewer.client.create_json(TokenReview, {"spec": {"token": token}}, namespace=None).status
        if not status.authenticated:
            return None
        parts: JsonObject = {part: status.user[part] for part in ("uid", "groups", "extra") if part in status.user}
        return {"user": status.user.get("username", ""), **parts}


class ClusterUser(User):
    """A user of the operator's web UI.

    Args:
        cluster: Reviews the user's permissions.
        subject: The user's name and groups.
        connect: Returns a new client that can do only what the user may do.
        can_sign_out: See `User`.
    """

    def __init__(
        self, cluster: ClusterAccess, subject: JsonObject, connect: Callable[[], Client], *, can_sign_out: bool = False
    ) -> None:
        self.name, self.key, self.can_sign_out = subject["user"], repr(subject), can_sign_out
        self._cluster = cluster
        self._subject = subject
        self._connect = connect

    @override
    def may_read(self, namespace: str) -> bool:
        """Return whether the user may list slots in the namespace, or has the role for reading the whole web UI."""
        return self._may_list(Node, namespace)

    @override
    def may_read_histories(self, namespace: str) -> bool:
        """Return whether the user may list the namespace's histories, or has the role for reading the whole web UI."""
        return self._may_list(NodeHistory, namespace)

    def _may_list(self, kind: type[KubeObject], namespace: str) -> bool:
        access = Access("list", kind.resource.group, kind.resource.plural, namespace)
        # The name can come from a URL, and each decision is cached. Long names would fill the operator's memory.
        return self._is_allowed(DASHBOARD) or (bool(_NAMESPACE.fullmatch(namespace)) and self._is_allowed(access))

    @contextmanager
    @override
    def actor(self, zone: tzinfo | None = None) -> Iterator[Actor]:
        """Yield an actor with its own connections, and close them afterwards."""
        with closing(self._connect()) as client:
            yield Actor(client, self._cluster.clock, self.name, zone)

    @override
    def _is_allowed(self, access: Access | str) -> bool:
        return self._cluster.reviewer.is_allowed(self._subject, access)


async def run_in_turn[T](lock: asyncio.Lock, review: Callable[[], Awaitable[T]]) -> T | None:
    """Run a review while holding the lock. Return None if other reviews hold the lock for too long."""
    try:
        async with asyncio.timeout(_REVIEW_LOCK_TIMEOUT):
            await lock.acquire()
    except TimeoutError:
        return None
    # The review keeps the lock even if the client disconnects. Otherwise a client could start many at once.
    task = asyncio.ensure_future(review())
    task.add_done_callback(lambda _: lock.release())
    return await asyncio.shield(task)


class _TokenResult(NamedTuple):
    subject: JsonObject | None
    expires_at: float
    failed: bool = False


class TokenVerifier:
    """Finds the users of tokens. Use it on one event loop.

    Only one review runs at a time, so that requests with invalid tokens cannot crowd out the controllers' API
    requests. The cache holds hashes of tokens, never the tokens.
    """

    def __init__(self, cluster: ClusterAccess, *, can_sign_out: bool = False) -> None:
        self._cluster = cluster
        self._can_sign_out = can_sign_out
        self._review_lock = asyncio.Lock()
        self._cache: LruTable[_TokenResult] = LruTable(_TOKEN_CACHE_SIZE)

    async def find_user(self, token: str) -> User | None:
        """Return the user of a token, or None if the token is empty, invalid, expired or revoked.

        Raises:
            web.HTTPServiceUnavailable: The token could not be reviewed.
            web.HTTPForbidden: The token is the operator's, which the admission policies for users do not check.
        """
        if not token:
            return None
        key = hashlib.sha256(token.encode()).digest()
        result = self._cached(key) or await run_in_turn(self._review_lock, lambda: self._review_and_cache(key, token))
        if result is None or result.failed:
            raise web.HTTPServiceUnavailable(
                text="The token could not be verified because the API server did not respond. Try again later.\n",
                headers={"Retry-After": f"{REVIEW_CACHE_SECONDS:g}"},
            )
        if result.subject is None:
            return None
        cluster = self._cluster
        if result.subject["user"] == cluster.operator_name:
            raise web.HTTPForbidden(
                text="This is a token of the operator, which the web UI never acts with. Create another "
                "ServiceAccount, and use its token.\n"
            )
        return ClusterUser(cluster, result.subject, lambda: cluster.client_for(token), can_sign_out=self._can_sign_out)

    async def require_user(self, token: str) -> User:
        """Return the user of a token like `find_user`, but raise 401 if it has none."""
        user = await self.find_user(token)
        if user is None:
            raise web.HTTPUnauthorized(
                text="Unauthorized. Sign in, or send a valid Kubernetes token in the header "
                "`Authorization: Bearer TOKEN`.\n",
                headers={"WWW-Authenticate": "Bearer"},
            )
        return user

    async def _review_and_cache(self, key: bytes, token: str) -> _TokenResult:
        result = self._cached(key)  # Another request may have added the result while this one waited for the lock.
        if result is not None:
            return result
        expires_at = self._cluster.clock.monotonic() + REVIEW_CACHE_SECONDS
        try:
            result = _TokenResult(await asyncio.to_thread(self._cluster.identify, token), expires_at)
        except ApiError as error:
            # The error message is not logged, because it could contain the token.
            _log.warning("failed to review a web UI client's token", error=type(error).__name__)
            result = _TokenResult(None, expires_at, failed=True)
        self._cache.put(key, result)
        return result

    def _cached(self, key: bytes) -> _TokenResult | None:
        cached = self._cache.get(key)
        return cached if cached is not None and self._cluster.clock.monotonic() < cached.expires_at else None
