"""The implementations of `ControlPlane`: the embedded server and a real kube-apiserver.

The embedded server is the default. As in envtest, KUBEBUILDER_ASSETS selects a directory with `etcd` and
`kube-apiserver` binaries.

The embedded server and the real kube-apiserver use RBAC and TLS. They have no controllers, scheduler or kubelets unless
a test starts them.
"""

import contextlib
import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, override

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.client import HttpClient
from kube_sandbox.kubeconfig import KubeconfigContext, read_kubeconfig
from kube_sandbox.testing.api_server import running_api_server
from kube_sandbox.testing.base import ControlPlane
from kube_sandbox.testing.envtest import RealApiServer, real_api_server
from kube_sandbox.testing.namespaces import force_delete_namespace

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.client import ApiClient
    from kube_sandbox.cluster.simulators import SimulatorOptions
    from kube_sandbox.testing.api_server import RunningApiServer


class EmbeddedControlPlane(ControlPlane):
    """A control plane backed by the embedded API server, which runs on a background thread of this process.

    `self._server.run` executes a function on that thread, and `self._server.call` executes a coroutine there.
    """

    def __init__(self, server: RunningApiServer) -> None:
        """Wrap a running server."""
        super().__init__(
            KubeconfigContext.from_kubeconfig(read_kubeconfig(server.kubeconfig)), server.kubeconfig.parent
        )
        self._server = server

    @property
    def server(self) -> RunningApiServer:
        """The embedded API server, which gives access to its faults, write log and clock."""
        return self._server

    @override
    def _context_for(self, user: str, groups: tuple[str, ...]) -> KubeconfigContext:
        token = self._server.run(lambda: self._server.server.token(user, groups))
        return replace(self._context, user={"token": token})

    @override
    def _remove_namespace(self, name: str) -> None:
        self._server.call(force_delete_namespace(self._server.server.local(), name))

    @contextlib.contextmanager
    @override
    def _run_simulators(self, options: SimulatorOptions) -> Iterator[tuple[str, ...]]:
        # Imported lazily, so that sessions without simulators start faster.
        from kube_sandbox.cluster.simulators import Simulators  # noqa: PLC0415
        from kube_sandbox.podrunner.log_provider import PodLogs  # noqa: PLC0415

        server = self._server.server

        def client(user: str) -> ApiClient:
            # RBAC for the simulated components is not under test, so they get full access.
            return server.local(user, ("system:masters",))

        simulators = Simulators(client, server.clock, options)
        try:
            self._server.call(simulators.start())
            self._server.run(lambda: server.set_log_provider(PodLogs(simulators.logs, server.clock)))
            yield simulators.nodes
        finally:
            self._server.run(lambda: server.set_log_provider(None))
            self._server.call(simulators.close())


ASSETS_ENV: Final = "KUBEBUILDER_ASSETS"


class RealControlPlane(ControlPlane):
    """A control plane backed by etcd and kube-apiserver processes that were started for the tests."""

    def __init__(self, server: RealApiServer) -> None:
        """Wrap a running server."""
        super().__init__(
            KubeconfigContext.from_kubeconfig(read_kubeconfig(server.kubeconfig)), server.kubeconfig.parent
        )
        self._server = server

    @override
    def _context_for(self, user: str, groups: tuple[str, ...]) -> KubeconfigContext:
        return self._service_account_context(user) or replace(
            self._context, user=self._server.issue_credentials(user, groups)
        )

    @override
    def _remove_namespace(self, name: str) -> None:
        async def remove() -> None:
            async with HttpClient.from_kubeconfig(self._context.to_json()) as client:
                await force_delete_namespace(client, name)

        self._loop.call(remove())

    @contextlib.contextmanager
    @override
    def _run_simulators(self, options: SimulatorOptions) -> Iterator[tuple[str, ...]]:
        # Imported lazily, so that sessions without simulators start faster.
        from kube_sandbox.cluster.simulators import AttachedSimulators  # noqa: PLC0415

        attached = AttachedSimulators(self._context.to_json(), options)
        simulators = self._loop.call(attached.__aenter__())
        try:
            yield simulators.nodes
        finally:
            self._loop.call(attached.__aexit__())


@contextlib.contextmanager
def embedded_control_plane() -> Iterator[EmbeddedControlPlane]:
    """Run the embedded API server for the duration of the block."""
    started = running_api_server(options=ApiServerOptions(rbac=True))
    with started as server, contextlib.closing(EmbeddedControlPlane(server)) as plane:
        yield plane


@contextlib.contextmanager
def real_control_plane(assets: Path) -> Iterator[RealControlPlane]:
    """Run etcd and kube-apiserver on free loopback ports, in a temporary directory.

    Raises:
        RuntimeError: A binary is missing, or the server was not ready in time.
    """
    with real_api_server(assets) as server, contextlib.closing(RealControlPlane(server)) as plane:
        yield plane


def control_plane_from_env() -> contextlib.AbstractContextManager[ControlPlane]:
    """Return a context manager for the control plane that KUBEBUILDER_ASSETS selects."""
    assets = os.environ.get(ASSETS_ENV)
    return real_control_plane(Path(assets)) if assets else embedded_control_plane()
