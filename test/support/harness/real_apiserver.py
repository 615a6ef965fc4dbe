"""Runs a real kube-apiserver, with the simulated machines and controllers attached over HTTP."""

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from kube_sandbox.cluster.simulators import AttachedSimulators
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.testing.backends import ASSETS_ENV, real_control_plane
from kube_sandbox.testing.sync import BackgroundLoop

if TYPE_CHECKING:
    from collections.abc import Callable

    from kube_sandbox.cluster.simulators import SimulatorOptions, Simulators


def real_assets() -> Path | None:
    """Return the directory with the real control plane binaries, or None to use the embedded control plane."""
    path = os.environ.get(ASSETS_ENV)
    return Path(path) if path else None


class AttachedCluster:
    """Runs etcd, kube-apiserver and the simulators. Has the methods of `HostedControlPlane` that the harness uses."""

    def __init__(self, assets: Path, options: SimulatorOptions) -> None:
        self._assets = assets
        self._options = options
        self._stack = contextlib.ExitStack()
        self._loop = BackgroundLoop("simulators")

    def start(self) -> None:
        """Start everything. Machines can be added once this returns."""
        self.plane = self._stack.enter_context(real_control_plane(self._assets))
        self._stack.enter_context(self._loop)
        attached = AttachedSimulators(read_kubeconfig(self.plane.kubeconfig), self._options)
        self._simulators = self._loop.call(attached.__aenter__())
        self._stack.callback(lambda: self._loop.call(attached.__aexit__()))

    def call(self, action: Callable[[Simulators], object]) -> object:
        """Run a function on the simulators' event loop and return its result."""

        async def run() -> object:
            return action(self._simulators)

        return self._loop.call(run())

    def write_kubeconfig(self, _path: Path) -> Path:
        """Return the path of the existing administrator kubeconfig."""
        return self.plane.kubeconfig

    def kubeconfig_of(self, user: str, groups: tuple[str, ...], namespace: str) -> Path:
        """Return the path of a kubeconfig for `user`."""
        return self.plane.kubeconfig_of(user, groups, namespace)

    def stop(self) -> None:
        """Stop everything."""
        self._stack.close()
