"""A per-reconcile deadline, stored in a context variable.

Python cannot interrupt a thread. Instead, the API client checks the deadline before each request and shortens the
request's timeout to the remaining time. Code with a long loop should call `check` itself.
"""

from contextvars import ContextVar
from typing import TYPE_CHECKING, Self

from homelab_autoscaler.runtime.errors import DeadlineExceededError

if TYPE_CHECKING:
    from contextvars import Token

    from homelab_autoscaler.runtime.clock import Clock

_deadline: ContextVar[float | None] = ContextVar("reconcile_deadline", default=None)


class time_limit:  # noqa: N801 - named like a function, as contextlib.suppress is
    """A context manager that sets a deadline `seconds` from now, or does nothing if `seconds` is None.

    If blocks are nested, the earliest deadline applies.
    """

    __slots__ = ("_clock", "_seconds", "_token")

    def __init__(self, clock: Clock, seconds: float | None) -> None:
        self._clock = clock
        self._seconds = seconds
        self._token: Token[float | None] | None = None

    def __enter__(self) -> Self:
        if self._seconds is not None:
            outer = _deadline.get()
            own = self._clock.monotonic() + self._seconds
            self._token = _deadline.set(own if outer is None else min(own, outer))
        return self

    def __exit__(self, *_: object) -> None:
        if self._token is not None:
            _deadline.reset(self._token)
            self._token = None


def remaining(clock: Clock) -> float | None:
    """Return the seconds until the deadline, at least 0, or None if there is no deadline."""
    deadline = _deadline.get()
    return None if deadline is None else max(0.0, deadline - clock.monotonic())


def check(clock: Clock) -> float | None:
    """Return the seconds until the deadline, or None if there is no deadline.

    Raises:
        DeadlineExceededError: The deadline has passed.
    """
    left = remaining(clock)
    if left == 0.0:
        raise DeadlineExceededError("the reconcile timed out")
    return left
