"""Assembles and runs the agent.

The main thread watches the host's processes. A second thread requests reclaims by annotating the node. A third watches
the ConfigMap that lists the process patterns. The two background threads have separate API connections, so that neither
blocks the other.
"""

import threading
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.minimal_client import MinimalClient, ObjectWatch
from homelab_autoscaler.reclaim.agent.config import ConfigStore
from homelab_autoscaler.reclaim.agent.node_annotator import NodeAnnotator, NodeEventQueue
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
from homelab_autoscaler.reclaim.agent.process_watcher import SOURCES, ProcessWatcher, WatcherCallbacks, WatcherTuning

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from homelab_autoscaler.minimal_client import ServerConfig
    from homelab_autoscaler.reclaim.agent.procfs import Process

_SHUTDOWN_TIMEOUT: Final = 2.0
"""Seconds that a request in flight gets to finish when the agent stops."""


@dataclass(frozen=True, slots=True)
class AgentOptions:
    """Startup options of the agent.

    Attributes:
        node: Name of the Kubernetes node that the agent runs on.
        namespace: Namespace of the agent's ConfigMap.
        machine_id: The host's machine ID, from /etc/machine-id.
        match_pods: Also match processes in pods.
        events: Detect new processes through kernel events if they are available, instead of by polling.
        alive_file: File that is touched every minute while the agent can see the host's processes.
        tuning: Thresholds for switching between kernel events and polling.
    """

    node: str
    namespace: str
    machine_id: str
    match_pods: bool = False
    events: bool = True
    alive_file: Path | None = None
    tuning: WatcherTuning | None = None


class Agent:
    """The reclaim agent for one machine.

    Args:
        server: How to connect to the API server.
        options: The startup options.
        now: Returns the machine's wall-clock time.
    """

    def __init__(
        self, server: ServerConfig, options: AgentOptions, now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        node_events = NodeEventQueue()
        self._stop = threading.Event()
        self._thread_error: Exception | None = None
        callbacks = WatcherCallbacks(
            on_match=self._on_match,
            # A pattern is dropped if it matches the command line of a cluster daemon, such as the kubelet.
            on_pattern_dropped=lambda pattern, daemon: node_events.add(
                "ReclaimPatternIgnored",
                f"pattern {pattern!r} is not matched against command lines, because it would match {daemon}. Use a "
                "more specific pattern in killIfCommands",
            ),
            on_healthy=options.alive_file.touch if options.alive_file else lambda: None,
        )
        process_filter = ProcessFilter(match_pods=options.match_pods)
        self.watcher = ProcessWatcher(process_filter, callbacks, events=options.events, tuning=options.tuning)
        config_store = ConfigStore(options.namespace, options.node, self.watcher.configure)
        self._config_watcher = ObjectWatch(
            MinimalClient(server), config_store.collection_path, config_store.name, config_store.update
        )
        self.annotator = NodeAnnotator(
            MinimalClient(server),
            node=options.node,
            machine_id=options.machine_id,
            config_store=config_store,
            node_events=node_events,
            monotonic=time.monotonic,
            now=now,
            resume=self.watcher.resume,  # The watcher pauses after a match, until the annotator has handled it.
        )

    def run(self) -> None:
        """Run the agent until `stop` is called. Call this from the main thread.

        Raises:
            RuntimeError: A background thread crashed. The agent exits, because it would otherwise look healthy without
                being able to request a reclaim.
        """
        threads = [
            threading.Thread(target=self._run_thread, args=(work,), name=name, daemon=True)
            for name, work in {"requests": self.annotator.run, "config": self._config_watcher.run}.items()
        ]
        for thread in threads:
            thread.start()
        try:
            self.watcher.run()
        finally:
            self._stop.set()
            self.annotator.wake()  # Both threads may be blocked, and would not notice the stop event.
            self._config_watcher.interrupt()
            for thread in threads:
                thread.join(_SHUTDOWN_TIMEOUT)
        if self._thread_error is not None:
            raise RuntimeError("a background thread of the agent crashed") from self._thread_error

    def stop(self) -> None:
        """Make `run` return. Safe to call from any thread or a signal handler."""
        self.watcher.stop()

    def metric_values(self) -> dict[str, float]:
        """Return the current metric values, keyed by series name with labels."""
        # One series per way of detecting processes. Only the one in use is 1.
        sources = {f'homelab_agent_source{{source="{source}"}}': source == self.watcher.source for source in SOURCES}
        return {
            **sources,
            "homelab_agent_requests_total": self.annotator.requests_written,
            "homelab_agent_request_open": self.annotator.has_open_request,
        }

    def _run_thread(self, work: Callable[[threading.Event], None]) -> None:
        try:
            work(self._stop)
        except Exception as error:  # noqa: BLE001 - re-raised in the main thread
            self._thread_error = error
            self.watcher.stop()

    def _on_match(self, process: Process, pattern: str) -> None:
        del pattern  # The annotator matches the process against the latest configuration before it writes the request.
        self.annotator.request_reclaim(process)
