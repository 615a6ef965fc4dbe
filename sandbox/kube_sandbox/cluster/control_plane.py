"""A whole cluster in one process: the API server and the simulators on one event loop.

The simulators are the other components: controllers, scheduler, kubelets and extra services such as simulated machines.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Self

import yaml

from kube_sandbox.apiserver import ApiServer, ApiServerOptions
from kube_sandbox.clock import SandboxClock, SystemSandboxClock
from kube_sandbox.cluster.simulators import SimulatorOptions, Simulators
from kube_sandbox.podrunner.log_provider import PodLogs

if TYPE_CHECKING:
    from pathlib import Path

    from kube_sandbox.client import ApiClient


@dataclass(frozen=True)
class ControlPlaneOptions:
    """Options for `LocalControlPlane`.

    Attributes:
        host: The address that the API server listens on.
        port: The API server's port, or 0 to pick a free one.
        server: Options for the API server.
        simulators: Selects the simulators to run, and sets their delays.
        kubeconfig: Where to write a kubeconfig, or None to write none.
    """

    host: str = "127.0.0.1"
    port: int = 0
    server: ApiServerOptions = field(default_factory=ApiServerOptions)
    simulators: SimulatorOptions = field(default_factory=SimulatorOptions)
    kubeconfig: Path | None = None


class LocalControlPlane:
    """An API server and its simulators, running on the current event loop from `start` to `close`.

    `close` leaves no task, process or open port behind. It does not remove the kubeconfig file.
    """

    def __init__(self, options: ControlPlaneOptions | None = None, clock: SandboxClock | None = None) -> None:
        """Create a control plane without starting it. The clock defaults to real time."""
        self.options = options or ControlPlaneOptions()
        self.clock = clock or SystemSandboxClock()
        self.server = ApiServer(self.clock, self.options.server)
        self.simulators = Simulators(self._simulator_client, self.clock, self.options.simulators)
        self.url = ""

    def _simulator_client(self, user: str) -> ApiClient:
        # RBAC for the simulated components is not under test, so they get full access.
        return self.server.local(user, ("system:masters",))

    async def start(self) -> str:
        """Start the API server and the simulators.

        Returns:
            The API server's base URL. All ports are open by then.

        Raises:
            OSError: A port is in use.
        """
        try:
            self.url = await self.server.start(self.options.host, self.options.port)
            await self.simulators.start()
        except OSError:
            await self.close()
            raise
        self.server.set_log_provider(PodLogs(self.simulators.logs, self.clock))
        if self.options.kubeconfig is not None:
            self.write_kubeconfig(self.options.kubeconfig)
        return self.url

    def write_kubeconfig(self, path: Path) -> None:
        """Write a kubeconfig for this control plane, readable only by the file's owner."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch(mode=0o600)
        path.write_text(yaml.safe_dump(self.server.kubeconfig(), sort_keys=False), encoding="utf-8")

    async def close(self) -> None:
        """Stop the simulators and the API server."""
        await self.simulators.close()
        await self.server.stop()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
