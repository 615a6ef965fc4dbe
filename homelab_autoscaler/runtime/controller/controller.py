"""The public interface of a controller."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.controller.reconcile import Request
    from homelab_autoscaler.runtime.stop import StopSignal


class Controller(Protocol):
    """Calls a reconciler for changed objects, never concurrently for one object, and retries with backoff."""

    name: str

    def enqueue(self, request: Request, *, priority: int = 0) -> None:
        """Enqueue a request from any thread. Use it for triggers outside the API, such as timers."""
        ...

    def run(self, stop: StopSignal) -> None:
        """Process requests until `stop` is set. The manager calls this."""
        ...
