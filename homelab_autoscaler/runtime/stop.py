"""The stop signal, which plays the role of a cancellable context in Go."""

import threading
import weakref
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime.clock import Clock


class StopSignal:
    """A thread-safe flag that asks components to stop. Setting it also sets its children.

    It cannot be cleared. Waiters and callbacks are notified in no particular order.
    """

    def __init__(self) -> None:
        self._condition = threading.Condition()
        self._set = False
        # Weak references, so that a long-lived signal does not accumulate children that are no longer used.
        self._children: weakref.WeakSet[StopSignal] = weakref.WeakSet()
        self._callbacks: dict[int, Callable[[], None]] = {}
        self._next_callback_id = 0

    def set(self) -> None:
        """Set the signal. Further calls have no effect."""
        with self._condition:
            if self._set:
                return
            self._set = True
            self._condition.notify_all()
            children = list(self._children)
            callbacks = list(self._callbacks.values())
            self._callbacks.clear()
        for child in children:
            child.set()
        for callback in callbacks:
            callback()

    def is_set(self) -> bool:
        """Return whether the signal is set."""
        return self._set

    def wait(self, timeout: float | None, clock: Clock) -> bool:
        """Wait up to `timeout` seconds on `clock`, or forever if None. Return whether the signal is set."""
        deadline = None if timeout is None else clock.monotonic() + timeout
        with self._condition:
            while not self._set:
                remaining = None if deadline is None else deadline - clock.monotonic()
                if remaining is not None and remaining <= 0:
                    break
                clock.wait(self._condition, remaining)
            return self._set

    def child(self) -> StopSignal:
        """Return a new signal that is set together with this one, but can also be set alone."""
        child = StopSignal()
        with self._condition:
            if not self._set:
                self._children.add(child)
                return child
        child.set()
        return child

    def on_set(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call `callback` once when the signal is set, or immediately if it is already set.

        Use it to interrupt a blocking call, such as a socket read. It runs in the thread that sets the signal, so it
        must be fast and must not raise.

        Returns:
            A function that unregisters the callback. It is safe to call late or more than once.
        """
        with self._condition:
            if not self._set:
                callback_id = self._next_callback_id
                self._next_callback_id += 1
                self._callbacks[callback_id] = callback

                def remove() -> None:
                    with self._condition:
                        self._callbacks.pop(callback_id, None)

                return remove
        callback()
        return lambda: None
