"""The `Reconciler` interface, with its request and result types."""

from dataclasses import dataclass
from typing import NamedTuple, Protocol, override

LOW_PRIORITY = -100
"""The priority of the initial list and of resyncs. Real changes have priority 0 and are processed first."""


class Request(NamedTuple):
    """The object to reconcile. `namespace` is empty for a cluster-scoped object."""

    namespace: str
    name: str

    @override
    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a successful reconcile.

    Attributes:
        requeue_after: Seconds until the next reconcile, or None or 0 for no requeue. Any earlier reconcile cancels
            it, so return it every time that it is still needed.
        priority: The priority of the requeue. None keeps the current one.
    """

    requeue_after: float | None = None
    priority: int | None = None


class TerminalError(Exception):
    """An error that a retry cannot fix. It is logged and counted, but the request is not requeued.

    The object is reconciled again on its next event. Use `raise TerminalError(...) from error` to keep the cause.
    """


class Reconciler(Protocol):
    """Moves one object towards its desired state.

    It is never called concurrently for the same object. It must be idempotent and level-based: it reads the current
    state, can miss changes, and can be interrupted at any point. A missing object is not an error. Any exception
    except `TerminalError` causes a retry with backoff.
    """

    def reconcile(self, request: Request) -> Result:
        """Reconcile the object that `request` names."""
        ...
