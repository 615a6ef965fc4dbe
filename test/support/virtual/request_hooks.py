"""Runs an action or kills the operator just before or after one of its API requests."""

from typing import TYPE_CHECKING

from virtual.operator import OperatorKilled

if TYPE_CHECKING:
    from collections.abc import Callable

    from virtual.cluster import VirtualCluster


def is_job_creation(method: str, target: str, body: bytes) -> bool:
    """Match the request that creates a Job. Dry runs do not match."""
    del body
    return method == "POST" and target.partition("?")[0].endswith("/jobs") and "dryRun" not in target


class RequestHook:
    """A hook that runs once, at the first request that matches.

    It runs after the server has handled the request, or before that if `before` is set. It calls `action` and then, if
    `kills_operator` is set, kills the operator.

    Attributes:
        triggered: Whether the hook has run.
    """

    def __init__(
        self,
        cluster: VirtualCluster,
        matches: Callable[[str, str, bytes], bool],
        *,
        before: bool = False,
        action: Callable[[], object] | None = None,
        kills_operator: bool = False,
    ) -> None:
        self.triggered = False
        self._matches = matches
        self._action = action
        self._kills_operator = kills_operator
        assert cluster.operator is not None
        transport = cluster.operator.client.transport
        if before:
            transport.before = self._on_request  # type: ignore[attr-defined]
        else:
            transport.after = self._on_request  # type: ignore[attr-defined]

    def cancel(self) -> bool:
        """Disable the hook and return whether it had run."""
        had_run, self.triggered = self.triggered, True
        return had_run

    def _on_request(self, method: str, target: str, body: bytes) -> None:
        if self.triggered or not self._matches(method, target, body):
            return
        self.triggered = True
        if self._action is not None:
            self._action()
        if self._kills_operator:
            raise OperatorKilled
