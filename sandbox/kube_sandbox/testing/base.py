"""`ControlPlane`, the interface that tests use for every type of control plane."""

import contextlib
import functools
import itertools
import uuid
from abc import ABC, abstractmethod
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import orjson

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.testing.crds import apply_crds
from kube_sandbox.testing.sync import BackgroundLoop, SyncClient, eventually

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from kube_sandbox.cluster.simulators import SimulatorOptions
    from kube_sandbox.kubeconfig import KubeconfigContext

_SERVICE_ACCOUNT_PREFIX: Final = "system:serviceaccount:"


class ControlPlane(ABC):
    """A running API server that all tests of a session share. Use unique namespaces and names.

    A real server applies some changes with a delay, such as new CRDs, role bindings and webhooks. Tests must wait for
    these on every type of control plane.

    Attributes:
        kubeconfig: The path of an admin kubeconfig. It is a private copy, so a test may modify it.
        url: The server's base URL.
    """

    def __init__(self, context: KubeconfigContext, folder: Path) -> None:
        """Wrap a running server.

        Args:
            context: The server's address and admin credentials.
            folder: The directory for generated kubeconfig files.
        """
        self._context = context
        self._folder = folder
        self._kubeconfig_counter = itertools.count()
        self._stack = contextlib.ExitStack()
        self._loop = self._stack.enter_context(BackgroundLoop("control-plane-clients"))
        self.url: str = context.cluster["server"]
        self.kubeconfig = self._write_kubeconfig("admin", context)

    def _write_kubeconfig(self, name: str, context: KubeconfigContext) -> Path:
        path = self._folder / f"{name}.kubeconfig"
        path.touch(mode=0o600)
        path.write_bytes(orjson.dumps(context.to_json()))
        return path

    @functools.cached_property
    def minor(self) -> int:
        """The server's Kubernetes minor version, for example 31 for 1.31.4."""
        # Some distributions report a `minor` field that is not a number.
        return int(self.client.get("/version")["gitVersion"].split(".")[1])

    @functools.cached_property
    def client(self) -> SyncClient:
        """An admin client that takes URL paths and JSON bodies."""
        return self.api()

    def api(self, user: str | None = None, groups: tuple[str, ...] = ()) -> SyncClient:
        """Return a client for a user, or for the admin by default. It is closed with the control plane."""
        context = self._context if user is None else self._context_for(user, groups)
        client = HttpClient.from_kubeconfig(context.to_json())
        self._stack.callback(lambda: self._loop.call(client.close()))
        return SyncClient(client, self._loop.call)

    def kubeconfig_of(self, user: str, groups: tuple[str, ...] = (), namespace: str = "default") -> Path:
        """Write a kubeconfig for a user and return its path.

        Args:
            user: The user name. If it names a ServiceAccount, that ServiceAccount must exist.
            groups: Additional groups. `system:masters` grants full access.
            namespace: The default namespace of the context.
        """
        context = replace(self._context_for(user, groups), namespace=namespace)
        return self._write_kubeconfig(f"user-{next(self._kubeconfig_counter)}", context)

    @abstractmethod
    def _context_for(self, user: str, groups: tuple[str, ...]) -> KubeconfigContext: ...

    def _service_account_context(self, user: str) -> KubeconfigContext | None:
        """Return a context with a newly issued token, or None if the user is not a ServiceAccount."""
        if not user.startswith(_SERVICE_ACCOUNT_PREFIX):
            return None
        namespace, name = user.removeprefix(_SERVICE_ACCOUNT_PREFIX).split(":")
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        return replace(self._context, user={"token": self.client.create(path, body)["status"]["token"]})

    def install_crds(self, *paths: Path | str) -> None:
        """Install the CRDs from files or directories, and wait until the server serves them.

        Existing CRDs are updated. The CRDs are never removed.

        Raises:
            ValueError: The paths contain no CRD.
            ApiStatusError: The server rejected a CRD.
        """
        apply_crds(self.client, *paths)

    def eventually[T](self, check: Callable[[], T | None], what: str, timeout: float = 60.0) -> T:
        """Poll `check` until it returns a truthy value, and return that value.

        Args:
            check: The function to poll. A 404 error from it counts as "not yet".
            what: A description of the awaited condition, for the error message.
            timeout: The time limit in seconds.

        Raises:
            AssertionError: The timeout expired.
        """
        return eventually(check, what, timeout)

    @contextlib.contextmanager
    def namespace(self) -> Iterator[str]:
        """Create a namespace for the block and yield its name.

        The namespace and its contents are deleted afterwards, without waiting for finalizers.
        """
        name = f"test-{uuid.uuid4().hex[:10]}"
        self.client.create(resources.path(resources.NAMESPACES), {"metadata": {"name": name}})
        try:
            yield name
        finally:
            self._remove_namespace(name)

    @abstractmethod
    def _remove_namespace(self, name: str) -> None: ...

    @contextlib.contextmanager
    def run_cluster(self, options: SimulatorOptions | None = None) -> Iterator[None]:
        """Run controllers, a scheduler and nodes for the block. The nodes are Ready when the block starts.

        Args:
            options: The components to run. Defaults to `QUICK_CLUSTER`, which has two simulated nodes.
        """
        # Imported lazily, so that sessions without simulators start faster.
        from kube_sandbox.testing.quick import QUICK_CLUSTER  # noqa: PLC0415

        nodes: tuple[str, ...] = ()
        try:
            with self._run_simulators(options or QUICK_CLUSTER) as nodes:
                self.eventually(lambda: all(self._is_node_ready(name) for name in nodes), f"nodes {nodes} are ready")
                yield
        finally:
            self._remove_nodes(nodes)

    def _is_node_ready(self, node: str) -> bool:
        return objects.condition_is(self.client.get(resources.path(resources.NODES, name=node)), "Ready")

    def _remove_nodes(self, nodes: tuple[str, ...]) -> None:
        for name in nodes:
            self.client.request("DELETE", resources.path(resources.LEASES, resources.NODE_LEASE_NAMESPACE, name))
            self.client.request("DELETE", resources.path(resources.NODES, name=name))

    @abstractmethod
    def _run_simulators(self, options: SimulatorOptions) -> contextlib.AbstractContextManager[tuple[str, ...]]:
        """Run the simulators for the block, and yield the names of the nodes that they register."""

    def close(self) -> None:
        """Close all clients."""
        self._stack.close()
