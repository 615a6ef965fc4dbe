"""Handles the signals that ask a process to terminate."""

from __future__ import annotations

import signal
import threading
from queue import SimpleQueue
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


def on_termination(callback: Callable[[], None]) -> None:
    """Call `callback` in a background thread for each SIGTERM or SIGINT. Call this from the main thread.

    A signal handler must not take a lock, not even to set a `threading.Event`, because it can interrupt code that holds
    the same lock. `SimpleQueue.put` is safe. See https://docs.python.org/3/library/queue.html#queue.SimpleQueue.put.
    """
    received: SimpleQueue[int] = SimpleQueue()

    def dispatch() -> None:
        while received.get():
            callback()

    threading.Thread(target=dispatch, name="signals", daemon=True).start()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda number, _: received.put(number))
