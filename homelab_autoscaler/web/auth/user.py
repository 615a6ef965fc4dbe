"""A user of the web UI, and the cache of the API server's decisions about users."""

import threading
from dataclasses import asdict, replace
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_autoscaler.actions.access import Access, required_access
from homelab_autoscaler.runtime import ApiError, Client, ForbiddenError, TransportError
from homelab_autoscaler.runtime.client import NO_RETRY
from homelab_autoscaler.runtime.client.reviews import SelfSubjectAccessReview, SubjectAccessReview
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from contextlib import AbstractContextManager
    from datetime import datetime, tzinfo

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.actions.access import Action
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.runtime import Clock

_log = structlog.get_logger("homelab_autoscaler.web")

REVIEW_CACHE_SECONDS: Final = 10.0
"""Seconds for which the result of a review is cached, including a denial."""
_DECISION_CACHE_SIZE: Final = 4096
_REVIEW_TIMEOUT: Final = 10.0


class User:
    """The sender of a request. This base class can read everything and change nothing.

    The methods are thread-safe and can wait for the API server, so call them in a worker thread. They can be called
    after the request has ended. If the API server does not respond, the predicates return False.

    Attributes:
        name: The Kubernetes username, or "" without authentication.
        key: Equal for two users only if they have the same permissions.
        can_sign_out: Whether the user has signed in on the sign-in page.
    """

    name = ""
    key = ""
    can_sign_out = False

    def may_read(self, namespace: str) -> bool:  # noqa: ARG002 - subclasses use it
        """Return whether the web UI may show the objects of a namespace. An empty name means all namespaces."""
        return True

    def may_read_histories(self, namespace: str) -> bool:  # noqa: ARG002 - subclasses use it
        """Return whether the web UI may show the histories of a namespace. They name past pods, users and clients."""
        return True

    def may(self, action: Action, target: KubeObject, now: datetime) -> bool:
        """Return whether to offer an action. This enforces nothing, because each request of `actor` is authorized."""
        # A permission for all names covers every machine with one review.
        return all(
            self._is_allowed(replace(access, name="")) or self._is_allowed(access)
            for access in required_access(action, target, now)
        )

    def may_list_pods(self, namespace: str) -> bool:
        """Return whether the user may see the names of all pods in a namespace."""
        return self._is_allowed(Access("list", "", "pods", namespace))

    def actor(self, zone: tzinfo | None = None) -> AbstractContextManager[Actor]:  # noqa: ARG002 - subclasses use it
        """Return a context manager for an actor that can do only what this user may do.

        Raises:
            ApiError: The web UI is read-only, or the API server issued no credentials.
        """
        raise ForbiddenError(
            "this web UI is read-only, because it has no sign-in. Run `homelab-autoscaler dashboard`, or set the Helm "
            "value webUI.enabled=true",
            status=403,
        )

    def _is_allowed(self, access: Access) -> bool:  # noqa: ARG002 - subclasses use it
        return False


class _Decision(NamedTuple):
    allowed: bool
    expires_at: float


class Reviewer:
    """Asks the API server what users may do. It is thread-safe.

    A subject is the user part of a SubjectAccessReview's spec. An empty subject means the user of `client`. An access
    is a permission on a resource, or a nonResourceURL to get.

    Attributes:
        client: Sends the reviews. It does not retry, because a user is waiting.
    """

    def __init__(self, client: Client, clock: Clock) -> None:
        self.client = Client(client.config, clock, transport=client.transport, retry=NO_RETRY, timeout=_REVIEW_TIMEOUT)
        self._clock = clock
        self._lock = threading.Lock()
        self._decisions: LruTable[_Decision] = LruTable(_DECISION_CACHE_SIZE)
        self._paused_until = 0.0

    def review(self, subject: JsonObject, access: Access | str) -> bool:
        """Return the API server's current decision. Raises ApiError if the review fails."""
        if isinstance(access, str):
            body = {"spec": {**subject, "nonResourceAttributes": {"verb": "get", "path": access}}}
        else:
            body = {"spec": {**subject, "resourceAttributes": asdict(access)}}
        kind = SubjectAccessReview if subject else SelfSubjectAccessReview
        return self.client.create_json(kind, body, namespace=None).status.allowed

    def is_allowed(self, subject: JsonObject, access: Access | str) -> bool:
        """Return a recent decision, or False if the review fails."""
        key, now = (repr(subject), access), self._clock.monotonic()
        with self._lock:
            cached = self._decisions.get(key)
        if cached is not None and now < cached.expires_at:
            return cached.allowed
        if now < self._paused_until:
            return False
        try:
            allowed = self.review(subject, access)
        except ApiError as error:
            _log.warning("failed to review a web UI user's permission", error=str(error))
            allowed = False
            if isinstance(error, TransportError):  # Otherwise a page would wait for one timeout for each button.
                self._paused_until = self._clock.monotonic() + REVIEW_CACHE_SECONDS
        with self._lock:
            self._decisions.put(key, _Decision(allowed, now + REVIEW_CACHE_SECONDS))
        return allowed
