"""Records Warning events on the node for problems that users would not find in the agent's log."""

from __future__ import annotations

import logging
import os
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from homelab_autoscaler.reclaim.agent.client import AgentApiError

if TYPE_CHECKING:
    from homelab_autoscaler.reclaim.agent.client import AgentClient

_LOG: Final = logging.getLogger("agent")
_MAX_QUEUED: Final = 20


class NodeEventQueue:
    """Queues events until they can be sent to the API server."""

    def __init__(self) -> None:
        self._queue: deque[tuple[str, str]] = deque(maxlen=_MAX_QUEUED)
        self._reported: set[tuple[str, str]] = set()

    def add(self, reason: str, message: str) -> None:
        """Log a warning and queue it as an event. Each distinct warning is reported once per process."""
        if (reason, message) not in self._reported:
            self._reported.add((reason, message))
            self._queue.append((reason, message))
            _LOG.warning(message)

    def flush(self, api: AgentClient, node: dict[str, Any], timestamp: str) -> None:
        """Send the queued events. A denied event is dropped, but events stay queued if the server is unreachable."""
        while self._queue:
            reason, message = self._queue[0]
            metadata = node["metadata"]
            event = {
                "metadata": {"name": f"{metadata['name'][:200]}.{os.urandom(8).hex()}", "namespace": "default"},
                "involvedObject": {
                    "apiVersion": "v1",
                    "kind": "Node",
                    "name": metadata["name"],
                    "uid": metadata["uid"],
                },
                "type": "Warning",
                "reason": reason,
                "message": message[:1024],
                "source": {"component": "reclaim-agent", "host": metadata["name"]},
                "firstTimestamp": timestamp,
                "lastTimestamp": timestamp,
                "count": 1,
            }
            try:
                api.create("/api/v1/namespaces/default/events", event)
            except AgentApiError as error:
                if not error.status:
                    return
                _LOG.info("cannot create the event: %s", error)
            self._queue.popleft()
