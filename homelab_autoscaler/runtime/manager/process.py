"""Runs a manager as the main task of a process, with signal handling."""

import ctypes
import os
import sys
from contextlib import suppress
from typing import TYPE_CHECKING, NoReturn

from homelab_autoscaler.runtime.leaderelection import LeadershipLost
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.util.signals import on_termination

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.manager.manager import Manager

EXIT_FAILED = 1
_M_MMAP_THRESHOLD, _M_ARENA_MAX = -3, -8
_LARGE_BUFFER_BYTES = 128 * 1024


def exit_now(code: int = EXIT_FAILED) -> NoReturn:
    """Exit immediately, without running exit handlers, waiting for threads or releasing the leader election Lease."""
    try:
        for stream in (sys.stderr, sys.stdout):
            stream.flush()
    finally:  # A flush fails on a closed pipe.
        os._exit(code)


def stop_on_signals(stop: StopSignal, on_second_signal: Callable[[], None] = exit_now) -> None:
    """Set `stop` on SIGTERM or SIGINT, and call `on_second_signal` if it is already set. Main thread only."""

    def handle() -> None:
        if stop.is_set():
            on_second_signal()
        stop.set()

    on_termination(handle)


def run_process(
    manager: Manager, stop: StopSignal | None = None, exit_process: Callable[[], NoReturn] = exit_now
) -> None:
    """Run a manager until a signal arrives. Call this from the main thread.

    If leadership is lost, `exit_process` is called. Other errors are raised.
    """
    stop = stop or StopSignal()
    stop_on_signals(stop)
    _share_freed_memory()
    try:
        manager.run(stop)
    except LeadershipLost:
        exit_process()


def _share_freed_memory() -> None:
    """Make glibc use one heap for all threads, and return large buffers to the kernel. See mallopt(3).

    By default, every thread keeps its own peak usage, so the peaks of unrelated requests add up.
    """
    with suppress(AttributeError):  # Other C libraries do not have the function.
        mallopt = ctypes.CDLL(None).mallopt
        mallopt(_M_ARENA_MAX, 1)
        mallopt(_M_MMAP_THRESHOLD, _LARGE_BUFFER_BYTES)
