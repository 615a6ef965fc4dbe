"""The extension point for simulating things outside Kubernetes, such as physical machines or a load balancer.

Such an extension is called a companion. Companions are started before the other simulated components, and are also
closed before them. A companion can run its own nodes by combining a `Kubelet` with a runtime from
`CompanionContext.processes`.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from kube_sandbox.client import ApiClient
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.cluster.timings import Timings
    from kube_sandbox.podrunner.runtime import ProcessRuntime


@dataclass(frozen=True, slots=True)
class CompanionContext:
    """What a cluster provides to its companions.

    Attributes:
        client: Returns a client for a user name, so that the server's write log shows which component wrote.
        clock: The sandbox clock.
        timings: The delays of the simulated cluster.
        processes: Given a node's client and name, returns a runtime that runs pods as local processes for one boot of
            that node. The cluster closes the runtime when it stops.
    """

    client: Callable[[str], ApiClient]
    clock: SandboxClock
    timings: Timings
    processes: Callable[[ApiClient, str], ProcessRuntime]


class Companion(Protocol):
    """A service that starts and stops with a cluster and runs on the cluster's event loop."""

    async def start(self, cluster: CompanionContext) -> Mapping[str, str]:
        """Start the companion. The API server is already running.

        Returns:
            Environment variables to add to every pod that runs as a local process.

        Raises:
            OSError: A port is in use. The cluster then fails to start and calls `close`.
        """
        ...

    async def close(self) -> None:
        """Stop the companion. This is also called if `start` failed or was never called."""
        ...
