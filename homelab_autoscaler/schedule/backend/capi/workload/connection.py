"""The connection to one workload cluster, with a watch of its nodes and a circuit breaker.

Nodes are not cached. A reconcile reads its node from the API server, so it never acts on the state from before an
outage. The watch only triggers reconciles.
"""

import random
import threading
from contextlib import closing
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.api_errors import observe_response
from homelab_autoscaler.runtime import ApiError, Client, NotFoundError, StopSignal, TransportError, deadline
from homelab_autoscaler.runtime.cache.backoff import Backoff, BackoffOptions
from homelab_autoscaler.runtime.cache.listwatch import ApiListWatch
from homelab_autoscaler.runtime.client import RetryPolicy
from homelab_autoscaler.runtime.errors import UnauthorizedError, UnreadableError
from homelab_autoscaler.schedule.backend.capi.workload.transport import GuardedTransport

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.runtime.client import RequestInfo
    from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import Kubeconfig

log = structlog.get_logger(__name__)

_TIMEOUT: Final = 10.0
"""Seconds after which a cluster that does not respond is unreachable."""
_RETRY: Final = RetryPolicy(attempts=2, total=2.0)
_RECONNECT: Final = BackoffOptions(cap=10.0, jitter=0.1)
_WATCH_SECONDS: Final = 300
_PAUSE_PER_EVENT: Final = 0.01
"""Limits the CPU time that a flood of watch events can use."""
_MAX_UID_LENGTH: Final = 64
_PLACEHOLDER_NODE_NAME: Final = "homelab-autoscaler-reachability-check"


class WorkloadConnection:
    """A client for a workload cluster. After the cluster has failed to respond, requests fail without being sent.

    Only a background thread tries again, so an unreachable cluster does not keep a controller's worker waiting.

    Args:
        name: Identifies the cluster in logs.
        write_check: Raises an exception if this process is not the leader and so may not write.
        on_change: Called in the background thread with the name of a changed node, or None if any may have changed.

    Raises:
        KubeconfigError: A certificate or the key is invalid.
    """

    def __init__(
        self,
        name: str,
        kubeconfig: Kubeconfig,
        clock: Clock,
        write_check: Callable[[], None],
        on_change: Callable[[str | None], None],
    ) -> None:
        self.kubeconfig = kubeconfig
        self._name = name
        self._clock = clock
        self._on_change = on_change
        self._transport = GuardedTransport(kubeconfig, clock)
        self._nodes = ApiListWatch(self._transport, clock, CoreNode, list_timeout=_TIMEOUT)
        self._closed = StopSignal()
        self._outage = ""  # Why the cluster is unreachable, or "" if requests are sent.
        self.client = Client(
            self._transport.config,
            clock,
            transport=self._transport,
            field_manager=names.FIELD_MANAGER,
            retry=_RETRY,
            timeout=_TIMEOUT,
            write_check=write_check,
        )
        self.client.before_request(self._fail_during_outage)
        self.client.on_response(self._observe_response)

    def start(self) -> None:
        """Start the background thread. It is never joined, because a connection attempt cannot be interrupted."""
        threading.Thread(target=self._run, name=f"workload-cluster/{self._name}", daemon=True).start()

    def close(self) -> None:
        """End the watch and all requests."""
        self._closed.set()
        self.client.close()

    def get_node(self, name: str) -> CoreNode | None:
        """Return a node, or None if it does not exist.

        Raises:
            ApiError: The request failed, or the response is not that node.
        """
        try:
            with deadline.time_limit(self._clock, _TIMEOUT):
                node = self.client.get(CoreNode, name)
        except NotFoundError:
            return None
        # The name and UID go into the status, so a value that the CRD rejects would block every status update.
        if node.name != name or not 0 < len(node.uid) <= _MAX_UID_LENGTH:
            raise UnreadableError(f"the response is not node {name}")
        return node

    def describe(self, error: ApiError) -> str:
        """Return the cause of an error and its fix. The text is the same for each retry, and quotes no response."""
        return self._outage or _describe(error)

    def check_reachable(self) -> None:
        """Check that the cluster responds. Use it for a machine that has no node yet.

        Raises:
            ApiError: The request failed.
        """
        self.get_node(_PLACEHOLDER_NODE_NAME)

    @property
    def is_closed(self) -> bool:
        """Whether the connection was closed, for example because the manager is stopping."""
        return self._closed.is_set()

    @property
    def is_in_outage(self) -> bool:
        """Whether requests fail without being sent."""
        return bool(self._outage)

    def probe(self) -> str:
        """Find out whether the cluster is reachable, and return the resourceVersion from which to watch its nodes.

        Raises:
            ApiError: The request failed.
        """
        try:
            with deadline.time_limit(self._clock, _TIMEOUT):
                version = self._nodes.list(resource_version="", limit=1, continue_token="").resource_version
        except ApiError as error:
            if not self._record_outage(error):
                self._outage = ""
            raise
        else:
            self._outage = ""
            return version
        finally:
            self._on_change(None)

    def _run(self) -> None:
        backoff = Backoff(self._clock, random.Random(), _RECONNECT)  # noqa: S311 - only used for jitter
        while not self.is_closed:
            try:
                self._watch(self.probe())
            except Exception as error:  # noqa: BLE001 - a bad response must not end the loop
                if not (self.is_in_outage or self._closed.is_set()):
                    cause = error.reason if isinstance(error, ApiError) else type(error).__name__
                    log.warning("cannot watch the nodes of a workload cluster", secret=self._name, cause=cause)
            backoff.wait(self._closed)

    def _watch(self, version: str) -> None:
        with (
            deadline.time_limit(self._clock, _WATCH_SECONDS + _TIMEOUT),
            closing(
                self._nodes.watch(resource_version=version, timeout_seconds=_WATCH_SECONDS, initial_events=False)
            ) as watch,
        ):
            if self._outage or self.is_closed:  # An outage or close before this watch began did not interrupt it.
                return
            for event in watch:
                if event.type == "ERROR":
                    return
                self._on_change(str(event.object.get("metadata", {}).get("name")))
                self._clock.sleep(_PAUSE_PER_EVENT, self._closed)

    def _fail_during_outage(self, _request: RequestInfo, _body: object) -> None:
        if self._outage:
            raise TransportError(f"the workload cluster is unreachable: {self._outage}", sent=False)

    def _observe_response(self, request: RequestInfo, error: ApiError | None) -> None:
        if error is None:
            return
        if token := self.kubeconfig.token:  # The server's message may be shown in a condition or an event.
            error.message = error.message.replace(token, "[token]")
        if not error.refused:  # The backend reports denials itself.
            observe_response(request, error)
        if self._record_outage(error):
            self._transport.interrupt()  # Ends the watch, so that the background thread starts to probe.

    def _record_outage(self, error: ApiError) -> bool:
        """Stop sending requests if the error affects all of them. Return whether it does."""
        if not isinstance(error, TransportError | UnauthorizedError) or self.is_closed:
            return False
        if not self._outage:
            detail = error.message if isinstance(error, TransportError) else "HTTP 401"
            log.warning("workload cluster is unreachable", secret=self._name, error=detail)
        self._outage = _describe(error)
        return True


def _describe(error: ApiError) -> str:
    if isinstance(error, UnauthorizedError):
        return "its API server rejects the credentials. Put a valid kubeconfig in the Secret"
    if error.status == 403:
        return "the kubeconfig's user is not allowed to get nodes. Grant that permission"
    if error.status:
        return f"its API server responds with HTTP {error.status}. Check that server"
    if "CERTIFICATE_VERIFY_FAILED" in error.message:
        return "the certificate of its API server is not valid. Check server and certificate-authority-data"
    return "its API server sends no valid response. Check that server, and that the operator's pod can connect to it"
