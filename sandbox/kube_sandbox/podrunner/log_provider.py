"""Provides container logs to the API server's `log` subresource, for `kubectl logs`."""

from datetime import timedelta
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects
from kube_sandbox.podrunner.logs import LogQuery, LogStore

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock


class PodLogs:
    """Serves the logs of pods that ran as local processes. A simulated pod gets a one-line notice instead."""

    def __init__(self, store: LogStore, clock: SandboxClock) -> None:
        """Create the provider. The clock is used to evaluate `sinceSeconds`."""
        self._store = store
        self._clock = clock

    async def __call__(self, pod: JsonObject, container: str, query: Mapping[str, str]) -> AsyncIterator[bytes]:
        """Return an iterator over a container's log lines.

        Args:
            pod: The pod.
            container: The container's name.
            query: The request parameters. follow, tailLines, sinceSeconds, sinceTime, timestamps, limitBytes and
                previous are supported. Others are ignored.
        """
        statuses = objects.status(pod).get("containerStatuses") or []
        is_running = any("running" in (entry.get("state") or {}) for entry in statuses)
        # A running pod without a log file has no local process, so it is simulated.
        if is_running and not self._store.attempts(objects.uid(pod), container):
            return _one_line("[this pod is simulated and has no output]\n")
        return self._store.read(objects.uid(pod), container, self.parse(query))

    def parse(self, query: Mapping[str, str]) -> LogQuery:
        """Parse the query parameters of a log request."""
        since = objects.parse_time(query.get("sinceTime"))
        seconds = _int_parameter(query, "sinceSeconds")
        if seconds is not None:
            since = self._clock.now() - timedelta(seconds=seconds)
        return LogQuery(
            follow=_bool_parameter(query, "follow"),
            tail_lines=_int_parameter(query, "tailLines"),
            since=since,
            timestamps=_bool_parameter(query, "timestamps"),
            limit_bytes=_int_parameter(query, "limitBytes"),
            previous=_bool_parameter(query, "previous"),
        )


def _bool_parameter(query: Mapping[str, str], name: str) -> bool:
    return query.get(name, "").lower() in ("true", "1")


def _int_parameter(query: Mapping[str, str], name: str) -> int | None:
    text = query.get(name, "")
    return int(text) if text.isdecimal() else None


async def _one_line(text: str) -> AsyncIterator[bytes]:
    yield text.encode()
