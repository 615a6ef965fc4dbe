"""Requests a reclaim by annotating the agent's node, then waits until the manager has handled the request.

A request starts when a process on the machine matches one of the configured patterns. The request is *pending* until it
is written to the node, and then *open* until the manager clears the annotation.

A pending request survives an API outage of any length, even if the process exits in the meantime. Its timestamp is the
time of the match, so the manager sees a patch that is retried after a lost response as the same request.

All intervals use the monotonic clock. The wall clock may be wrong and is only used for timestamps.
"""

import logging
import os
import random
import threading
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_autoscaler.minimal_client import RequestError

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.minimal_client import MinimalClient
    from homelab_autoscaler.reclaim.agent.config import ConfigStore
    from homelab_autoscaler.reclaim.agent.procfs import Process

_LOG: Final = logging.getLogger("agent")
REQUEST_INTERVAL: Final = 10.0
"""Minimum seconds between two requests. Also the poll interval while a request is on the node."""
_IDLE_POLL_INTERVAL: Final = 60.0
"""Seconds between reads of the node while there is no request. The reads keep the connection open for a request."""
_MIN_BACKOFF: Final = 0.25
_MAX_BACKOFF: Final = 10.0
_MAX_QUEUED_EVENTS: Final = 20
_MAX_EVENT_NAME_PREFIX: Final = 200
"""Characters of the node's name in an event's name, which leaves room for a random suffix."""
_MAX_EVENT_MESSAGE_LENGTH: Final = 1024


@dataclass(frozen=True, slots=True)
class _PendingRequest:
    process: Process
    timestamp: str


class NodeEventQueue:
    """Queues Warning events for the node, about problems that users would not find in the agent's log."""

    def __init__(self) -> None:
        self._queue: deque[tuple[str, str]] = deque(maxlen=_MAX_QUEUED_EVENTS)
        self._reported: set[tuple[str, str]] = set()

    def add(self, reason: str, message: str) -> None:
        """Log a warning and queue it as an event. Each distinct warning is reported once per run of the agent."""
        if (reason, message) not in self._reported:
            self._reported.add((reason, message))
            self._queue.append((reason, message))
            _LOG.warning(message)

    def flush(self, api: MinimalClient, node: dict[str, Any], timestamp: str) -> None:
        """Send the queued events. A rejected event is dropped, but events stay queued if the server is unreachable."""
        while self._queue:
            reason, message = self._queue[0]
            metadata = node["metadata"]
            name_prefix = metadata["name"][:_MAX_EVENT_NAME_PREFIX]
            event = {
                "metadata": {"name": f"{name_prefix}.{os.urandom(8).hex()}", "namespace": "default"},
                "involvedObject": {
                    "apiVersion": "v1",
                    "kind": "Node",
                    "name": metadata["name"],
                    "uid": metadata["uid"],
                },
                "type": "Warning",
                "reason": reason,
                "message": message[:_MAX_EVENT_MESSAGE_LENGTH],
                "source": {"component": "reclaim-agent", "host": metadata["name"]},
                "firstTimestamp": timestamp,
                "lastTimestamp": timestamp,
                "count": 1,
            }
            try:
                api.create("/api/v1/namespaces/default/events", event)
            except RequestError as error:
                server_unreachable = not error.status
                if server_unreachable:
                    return
                _LOG.info("cannot create the event: %s", error)
            self._queue.popleft()


class NodeAnnotator:
    """Writes reclaim requests to one node.

    Args:
        node: Name of the node.
        machine_id: The host's machine ID. Requests are only written if the node reports the same ID.
        monotonic: Returns monotonic time in seconds.
        now: Returns the machine's wall-clock time.
        resume: Called to resume watching processes after a request was handled or dropped.
    """

    def __init__(
        self,
        api: MinimalClient,
        *,
        node: str,
        machine_id: str,
        config_store: ConfigStore,
        node_events: NodeEventQueue,
        monotonic: Callable[[], float],
        now: Callable[[], datetime],
        resume: Callable[[], None],
    ) -> None:
        self._api = api
        self._path = f"/api/v1/nodes/{node}"
        self._node = node
        self._machine_id = machine_id
        self._config_store = config_store
        self._node_events = node_events
        self._monotonic = monotonic
        self._now = now
        self._resume = resume
        self._wakeup = threading.Event()
        self._pending: _PendingRequest | None = None
        self._annotated_uid: str | None = None
        """The node's UID while the node has a reclaim request, otherwise None."""
        self._last_request_at = monotonic() - REQUEST_INTERVAL  # The first request does not have to wait.
        self._backoff = _MIN_BACKOFF
        self.requests_written = 0
        """Number of requests written so far."""

    @property
    def has_open_request(self) -> bool:
        """Whether the node has a reclaim request that the manager has not cleared yet."""
        return self._annotated_uid is not None

    def request_reclaim(self, process: Process) -> None:
        """Queue a reclaim request for a matching process, unless there is one already. Thread-safe."""
        if self._annotated_uid is None and self._pending is None:
            self._pending = _PendingRequest(process, _format_timestamp(self._now()))
        self._wakeup.set()

    def run(self, stop: threading.Event) -> None:
        """Process requests until `stop` is set."""
        while not stop.is_set():
            self._wakeup.clear()
            delay = self.step()
            self._wakeup.wait(delay)
        self._api.close()

    def wake(self) -> None:
        """Wake up `run`, for example so that it notices its stop event."""
        self._wakeup.set()

    def step(self) -> float:
        """Read the node and write the pending request, if there is one.

        Returns:
            Seconds until the next call is due, unless a new request arrives first.
        """
        cooldown = self._last_request_at + REQUEST_INTERVAL - self._monotonic()
        if self._pending is not None and self._annotated_uid is None and cooldown > 0:
            return cooldown
        try:
            delay = self._sync()
        except RequestError as error:
            return self._back_off(error)
        if self._backoff > _MIN_BACKOFF:
            _LOG.info("the API server is reachable again")
        self._backoff = _MIN_BACKOFF
        return delay

    def _sync(self) -> float:
        """Follow the open request or write the pending one, and send events. Return the seconds until the next read."""
        node = self._api.get(self._path)
        uid = node["metadata"]["uid"]
        annotations = node["metadata"].get("annotations") or {}
        if annotations.get(names.ANNOTATION_RECLAIM_REQUESTED) == "true":
            if self._annotated_uid != uid:
                _LOG.info("node %s has a reclaim request", self._node)
            self._annotated_uid = uid
            self._pending = None
        elif self._annotated_uid is not None:
            _LOG.info("the reclaim request on node %s was handled", self._node)
            self._annotated_uid = None
            self._resume()
        elif self._pending is not None:
            written = self._write_request(node, self._pending)
            if written:
                self._annotated_uid = uid
                self._pending = None
        self._node_events.flush(self._api, node, _format_timestamp(self._now()))
        return REQUEST_INTERVAL if self._annotated_uid is not None else _IDLE_POLL_INTERVAL

    def _write_request(self, node: dict[str, Any], pending: _PendingRequest) -> bool:
        """Write the request if the node is this machine and the process still matches. Return True if written."""
        node_info = (node.get("status") or {}).get("nodeInfo") or {}
        reported_id = str(node_info.get("machineID") or "").strip()
        if reported_id != self._machine_id:
            text = (
                f"the agent runs on the machine with ID {self._machine_id}, but node {self._node} reports machine ID "
                f"{reported_id or '?'}"
            )
            self._node_events.add(
                "ReclaimAgentWrongNode",
                f"{text}, so no reclaim is requested. Check the agent's --node-name",
            )
            return False  # The request stays pending, so the next read checks the ID again.
        pattern = self._config_store.refresh(self._api).match(pending.process)
        if pattern is None:
            _LOG.info("%s no longer matches any pattern", _describe(pending.process))
            self._pending = None
            self._resume()
            return False
        annotations = {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REASON: f"process-match: {pattern}",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: pending.timestamp,
        }
        # The UID makes the patch fail if the node was recreated, so that the new node is checked first.
        self._api.patch(self._path, {"metadata": {"uid": node["metadata"]["uid"], "annotations": annotations}})
        self._last_request_at = self._monotonic()
        self.requests_written += 1
        _LOG.info("requested a reclaim of this machine: %s matches %r", _describe(pending.process), pattern)
        return True

    def _back_off(self, error: RequestError) -> float:
        is_first_failure = self._backoff == _MIN_BACKOFF
        if is_first_failure:
            suffix = "; the request is kept" if self._pending else ""
            _LOG.warning("cannot read or update node %s%s: %s", self._node, suffix, error)
        delay = self._backoff
        self._backoff = min(delay * 2, _MAX_BACKOFF)
        return delay * random.uniform(0.75, 1.0)  # noqa: S311 - jitter, so that agents do not retry in sync


def _describe(process: Process) -> str:
    return f"{process.comm.decode(errors='replace')} (pid {process.pid})"


def _format_timestamp(time: datetime) -> str:
    """Format a time as RFC 3339 with microseconds, which keep two requests of one machine distinct."""
    return time.strftime("%Y-%m-%dT%H:%M:%S.%fZ")
