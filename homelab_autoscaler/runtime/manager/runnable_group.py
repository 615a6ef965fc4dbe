"""A group of runnables that start and stop together.

As in controller-runtime, a runnable is a long-running part of the manager, such as a controller or a server.
"""

import threading
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.stop import StopSignal

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.manager.options import Runnable


class GroupStopped(RuntimeError):  # noqa: N818 - named like a state
    """A runnable was added to a group that is stopping or has stopped."""


class RunnableGroup:
    """Runs each runnable in its own thread.

    A runnable that is added after `start` starts immediately. Each group has its own stop signal, so the manager can
    stop groups in order. If a runnable raises, `on_failure` is called with its name and the exception.
    """

    def __init__(self, name: str, clock: Clock, on_failure: Callable[[str, Exception], None]) -> None:
        self.name = name
        self._clock = clock
        self._on_failure = on_failure
        self._stop = StopSignal()
        self._condition = threading.Condition()
        self._not_started: list[Runnable] = []
        self._running: dict[threading.Thread, str] = {}
        self._started = False

    def add(self, runnable: Runnable) -> None:
        """Add a runnable.

        Raises:
            GroupStopped: The group is stopping or has stopped.
        """
        with self._condition:
            if self._stop.is_set():
                raise GroupStopped(f"cannot add {_name(runnable)}, because the manager is stopping")
            if not self._started:
                self._not_started.append(runnable)
                return
            self._start_thread(runnable)

    def start(self) -> None:
        """Start all runnables. Further calls have no effect."""
        with self._condition:
            if self._started or self._stop.is_set():
                return
            self._started = True
            for runnable in self._not_started:
                self._start_thread(runnable)
            self._not_started.clear()

    def request_stop(self) -> None:
        """Ask all runnables to stop, without waiting for them."""
        with self._condition:
            self._not_started.clear()
        self._stop.set()

    def join(self, timeout: float | None) -> list[str]:
        """Wait for all runnables to return. Return the names of those still running after `timeout` seconds."""
        deadline = None if timeout is None else self._clock.monotonic() + timeout
        with self._condition:
            while self._running:
                remaining = None if deadline is None else deadline - self._clock.monotonic()
                if remaining is not None and remaining <= 0:
                    return sorted(self._running.values())
                self._clock.wait(self._condition, remaining)
            return []

    def _start_thread(self, runnable: Runnable) -> None:
        name = _name(runnable)
        thread = threading.Thread(target=self._run, args=(runnable, name), name=f"{self.name}/{name}", daemon=True)
        self._running[thread] = name
        thread.start()

    def _run(self, runnable: Runnable, name: str) -> None:
        try:
            runnable.run(self._stop)
        except Exception as error:  # noqa: BLE001 - the manager re-raises it
            self._on_failure(name, error)
        finally:
            with self._condition:
                self._running.pop(threading.current_thread(), None)
                self._condition.notify_all()


def _name(runnable: Runnable) -> str:
    return str(getattr(runnable, "name", None) or type(runnable).__name__)
