"""Handles the signals that ask a process to terminate."""

import signal
import socket
import threading
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


def on_termination(callback: Callable[[], None]) -> None:
    """Call `callback` in a background thread for each SIGTERM or SIGINT. Call this from the main thread.

    A signal handler must not take a lock, not even to set a `threading.Event`, because it can interrupt code that holds
    the same lock. Python also runs a handler only when the main thread wakes up, and the kernel can deliver the signal
    to another thread. So this reads https://docs.python.org/3/library/signal.html#signal.set_wakeup_fd instead.
    """
    reader, writer = socket.socketpair()  # Windows accepts no pipe here.
    writer.setblocking(False)

    def dispatch() -> None:
        while received := reader.recv(1):
            if signal.getsignal(received[0]) is _leave_to_thread:
                callback()

    threading.Thread(target=dispatch, name="signals", daemon=True).start()
    signal.set_wakeup_fd(writer.detach())
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, _leave_to_thread)


def _leave_to_thread(_number: int, _frame: object) -> None:
    """Do nothing. Python reports only the signals that have a handler."""
