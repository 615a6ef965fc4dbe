"""The policy for retrying API requests.

| Response | GET, PUT, DELETE, merge and apply patches | POST and JSON patches |
|---|---|---|
| 429 | Retry after Retry-After or a backoff | The same |
| 503 with Retry-After | Retry after that time | The same |
| 500, 502, 503, 504 | Retry after a backoff | No retry, because the write may be committed |
| None | Retry after a backoff | Retry only if the request was not sent |

A 429 caused by a PodDisruptionBudget does not indicate overload and is never retried.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.errors import (
    ApiError,
    InternalServerError,
    ServerTimeoutError,
    TooManyRequestsError,
    TransportError,
    UnavailableError,
)

if TYPE_CHECKING:
    import random


@dataclass(frozen=True, slots=True)
class RetryPolicy:
    """Limits and delays for retries.

    Attributes:
        attempts: The maximum number of attempts.
        total: Seconds after which no further attempt starts.
        base: Seconds before the first retry if the server sends no Retry-After. It doubles for each retry.
        cap: The maximum of that delay, before jitter.
    """

    attempts: int = 5
    total: float = 30.0
    base: float = 0.2
    cap: float = 5.0

    def delay(self, error: ApiError, attempt: int, *, repeatable: bool, rng: random.Random) -> float | None:
        """Return the seconds to wait before the next attempt, or None to give up.

        Args:
            error: The error of the last attempt.
            attempt: The number of attempts so far.
            repeatable: Whether the request is idempotent.
            rng: The source of jitter.
        """
        if attempt >= self.attempts or not _is_retriable(error, repeatable=repeatable):
            return None
        if error.retry_after is not None:
            return error.retry_after
        backoff = min(self.cap, self.base * 2.0 ** (attempt - 1))
        return backoff * (1 + 0.5 * rng.random())


NO_RETRY = RetryPolicy(attempts=1)


def _is_retriable(error: ApiError, *, repeatable: bool) -> bool:
    if isinstance(error, TooManyRequestsError):
        return not error.disruption_budget
    if isinstance(error, UnavailableError) and error.retry_after is not None:
        return True
    if isinstance(error, TransportError):
        return repeatable or not error.sent
    if isinstance(error, InternalServerError | UnavailableError | ServerTimeoutError):
        return repeatable
    return False
