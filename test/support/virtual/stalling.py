"""Delays a controller, as a long work queue would."""

from contextlib import contextmanager
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from homelab_autoscaler.runtime import Result

if TYPE_CHECKING:
    from collections.abc import Iterator


@contextmanager
def memory_controller_stalled(cluster: Any) -> Iterator[None]:
    """Keep the node memory controller from acting, so that only the readiness gate writes metadata to a Node."""
    reconcilers = cluster.operator.reconcilers
    original, reconcilers["node-memory"] = reconcilers["node-memory"], SimpleNamespace(reconcile=lambda _: Result())
    yield
    reconcilers["node-memory"] = original
