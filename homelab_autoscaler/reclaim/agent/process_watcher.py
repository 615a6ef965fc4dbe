"""Watches for processes of the machine's owner that match the configured patterns.

The watcher prefers kernel process events. It polls /proc if events are not available, or if so many arrive that
handling them would slow down the machine. The watcher is idle while there are no patterns. After a match it is also
idle until `resume` is called, because the owner needs the CPU.
"""

import logging
import os
import select
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.kernel_events import EventsUnavailableError, KernelEvents
from homelab_autoscaler.reclaim.agent.procfs import ProcessTable, read_process

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.reclaim.agent.kernel_events import EventBatch
    from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
    from homelab_autoscaler.reclaim.agent.procfs import Process

_LOG: Final = logging.getLogger("agent")
SOURCES: Final = ("events", "polling", "nothing")
"""The ways in which processes can be detected, as reported in the metrics."""
_RATE_SAMPLE_PERIOD: Final = 1.0
"""Minimum seconds over which the event rate is measured."""


@dataclass(frozen=True, slots=True)
class WatcherTuning:
    """Thresholds for switching between kernel events and polling.

    Attributes:
        check_interval: Seconds between health checks.
        max_event_rate: Events per second above which the watcher counts as overloaded.
        overload_tolerance: Seconds of overload after which the watcher switches to polling.
        fallback_duration: Seconds to poll after an overload.
    """

    check_interval: float = 60.0
    max_event_rate: int = 200
    overload_tolerance: float = 2.0
    fallback_duration: float = 10.0


@dataclass(frozen=True, slots=True)
class WatcherCallbacks:
    """The functions that a `ProcessWatcher` calls from its thread.

    Attributes:
        on_match: Called with a matching process of the owner and the pattern.
        on_ignored: Called with a matching process that is not the owner's, the pattern and the reason.
        on_pattern_dropped: Called with a pattern and the name of a cluster daemon, such as the kubelet, if the pattern
            is dropped because it matches that daemon's command line.
        on_healthy: Called after each health check in which the host's processes are visible.
    """

    on_match: Callable[[Process, str], None]
    on_ignored: Callable[[Process, str, str], None] = lambda *_: None
    on_pattern_dropped: Callable[[str, str], None] = lambda *_: None
    on_healthy: Callable[[], None] = lambda: None


class ProcessWatcher:
    """Detects matching processes and reports them through callbacks.

    Args:
        process_filter: Decides whether a process belongs to the owner.
        callbacks: Receive what the watcher finds.
        events: Use kernel events if they are available.
        pause_on_match: Stop watching after a match until `resume` is called.
        tuning: When to switch between kernel events and polling.
    """

    def __init__(
        self,
        process_filter: ProcessFilter,
        callbacks: WatcherCallbacks,
        *,
        events: bool = True,
        pause_on_match: bool = True,
        tuning: WatcherTuning | None = None,
    ) -> None:
        self._filter = process_filter
        self._callbacks = callbacks
        self._use_events = events
        self._pause_on_match = pause_on_match
        self._tuning = tuning or WatcherTuning()
        self._table = ProcessTable(process_filter.proc)
        self._events: KernelEvents | None = None
        self._wake_fd = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        self._requested_config = AgentConfig()
        self._config = self._requested_config
        """The configuration in effect. `_full_scan` derives it from the requested one."""
        self._needs_full_scan = True
        self._paused = False
        self._stopped = False
        self._exec_events_verified = False
        self._visibility_problem: str | None = None
        self._polling_reason = ""  # The reason that was last logged, so that it is not logged again.
        self._poll_until = 0.0  # The monotonic time before which no new subscription to kernel events is tried.
        self._next_health_check = 0.0
        self._sample_start = 0.0
        self._sample_count = 0
        self._overloaded_since: float | None = None

    @property
    def source(self) -> str:
        """The current detection method, one of `SOURCES`."""
        if self._idle:
            return "nothing"
        return "events" if self._events is not None else "polling"

    def configure(self, config: AgentConfig) -> None:
        """Apply a configuration. If it changed, rescan all running processes. Thread-safe."""
        if config != self._requested_config:
            self._requested_config = config
            self.resume()

    def resume(self) -> None:
        """Resume watching and rescan all running processes. Thread-safe."""
        self._paused = False
        self._needs_full_scan = True
        os.eventfd_write(self._wake_fd, 1)

    def stop(self) -> None:
        """Make `run` return. Safe to call from any thread or a signal handler."""
        self._stopped = True
        os.eventfd_write(self._wake_fd, 1)

    def run(self) -> None:
        """Watch processes until `stop` is called."""
        try:
            while not self._stopped:
                self._check_health()
                if self._idle:
                    self._unsubscribe()
                    self._table.close()
                    self._wait(self._next_health_check - time.monotonic())
                elif self._events is not None or self._try_subscribe():
                    self._process_events()
                else:
                    self._poll()
        finally:
            self._unsubscribe()
            self._table.close()

    @property
    def _idle(self) -> bool:
        return self._paused or self._requested_config.is_empty

    def _try_subscribe(self) -> bool:
        """Subscribe to kernel events unless they are disabled or a retry is not due. Return True on success."""
        if not self._use_events or time.monotonic() < self._poll_until:
            return False
        try:
            self._events = KernelEvents()
        except EventsUnavailableError as error:
            self._fall_back_to_polling(self._tuning.check_interval, str(error))
            return False
        # The probe starts a child process and returns None if its exec event does not arrive.
        if not self._exec_events_verified and self._events.probe_exec() is None:
            self._fall_back_to_polling(self._tuning.check_interval, "the kernel does not send exec events")
            return False
        self._exec_events_verified = True
        _LOG.info("watching kernel process events")
        self._polling_reason = ""
        self._start_rate_sample(time.monotonic())
        self._overloaded_since = None
        self._needs_full_scan = True  # Processes that started before the subscription produce no event.
        return True

    def _process_events(self) -> None:
        assert self._events is not None
        if self._needs_full_scan:
            self._full_scan()
            self._table.close()  # Only polling needs the open /proc files.
            return
        if self._wait(self._next_health_check - time.monotonic(), self._events):
            self._handle_batch(self._events.read())

    def _handle_batch(self, batch: EventBatch) -> None:
        """Check the processes in a batch of events, and switch to polling if the event rate stays too high."""
        if batch.lost:  # The kernel dropped events, so a new process may have been missed.
            self._needs_full_scan = True
        for pid in batch.pids:
            process = read_process(self._filter.proc, pid)
            if process is not None:
                self._check_process(process)
        self._fall_back_if_overloaded(batch)

    def _start_rate_sample(self, now: float) -> None:
        self._sample_start = now
        self._sample_count = 0

    def _fall_back_if_overloaded(self, batch: EventBatch) -> None:
        now = time.monotonic()
        self._sample_count += batch.count
        elapsed = now - self._sample_start
        if elapsed < _RATE_SAMPLE_PERIOD:
            return
        overloaded = batch.lost or self._sample_count > self._tuning.max_event_rate * elapsed
        if not overloaded:
            self._overloaded_since = None
        elif self._overloaded_since is None:
            self._overloaded_since = self._sample_start
        self._start_rate_sample(now)
        if self._overloaded_since is not None and now - self._overloaded_since >= self._tuning.overload_tolerance:
            self._fall_back_to_polling(
                self._tuning.fallback_duration, f"more than {self._tuning.max_event_rate} process events per second"
            )

    def _fall_back_to_polling(self, seconds: float, reason: str) -> None:
        self._unsubscribe()
        self._poll_until = time.monotonic() + seconds
        if reason != self._polling_reason:
            _LOG.info("polling processes every %d ms: %s", self._config.poll_interval * 1000, reason)
        self._polling_reason = reason

    def _unsubscribe(self) -> None:
        if self._events is not None:
            self._events.close()
            self._events = None

    def _poll(self) -> None:
        if self._needs_full_scan:
            self._full_scan()
        else:
            for process in self._table.scan():
                self._check_process(process)
        self._wait(self._config.poll_interval)

    def _full_scan(self) -> None:
        """Activate the requested configuration and check all running processes.

        Argument patterns that match a cluster daemon's own command line are dropped.
        """
        self._needs_full_scan = False
        self._table.close()  # After `close`, the scan reports every process and not only the changed ones.
        processes = list(self._table.scan())
        config = self._requested_config
        for process in processes:
            if self._filter.is_cluster_daemon(process):
                reduced = config.without_matching(process.cmdline)
                for pattern in set(config.arguments) - set(reduced.arguments):
                    self._callbacks.on_pattern_dropped(pattern.decode(), process.comm.decode(errors="replace"))
                config = reduced
        self._config = config
        for process in processes:
            self._check_process(process)

    def _check_process(self, process: Process) -> None:
        if self._paused:
            return
        pattern = self._config.match(process)
        if pattern is None:
            return
        ignore_reason = self._filter.ignore_reason(process.pid)
        if ignore_reason:
            self._callbacks.on_ignored(process, pattern, ignore_reason)
            return
        self._paused = self._pause_on_match  # Set before the callback, which may call `resume` immediately.
        self._callbacks.on_match(process, pattern)

    def _check_health(self) -> None:
        """Periodically check that detection still works, because a failure would otherwise go unnoticed."""
        if time.monotonic() < self._next_health_check:
            return
        self._next_health_check = time.monotonic() + self._tuning.check_interval
        if self._events is not None:
            batch = self._events.probe_rename()  # Causes an event by renaming this process. None if it did not arrive.
            if batch is None:
                self._fall_back_to_polling(self._tuning.check_interval, "the kernel stopped sending process events")
                self._needs_full_scan = True
            else:
                self._handle_batch(batch)
        problem = self._filter.visibility_problem()
        if problem and problem != self._visibility_problem:
            _LOG.error("the agent cannot see the host's processes: %s", problem)
        self._visibility_problem = problem
        if not problem:
            self._callbacks.on_healthy()

    def _wait(self, seconds: float, events: KernelEvents | None = None) -> bool:
        """Wait for a wake-up, kernel events or the timeout. Return True if events are pending."""
        poll = select.poll()
        poll.register(self._wake_fd, select.POLLIN)
        if events is not None:
            poll.register(events, select.POLLIN)
        ready = dict(poll.poll(max(0.0, seconds) * 1000))
        if self._wake_fd in ready:
            os.eventfd_read(self._wake_fd)
        return events is not None and events.fileno() in ready
