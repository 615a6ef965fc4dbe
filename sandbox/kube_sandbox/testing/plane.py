"""What tests have of a control plane, whichever it is."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import sys
import uuid
from abc import ABC, abstractmethod
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeVar

import orjson

from kube_sandbox import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.testing.definitions import install_definitions
from kube_sandbox.testing.sync import BackgroundLoop, SyncClient
from kube_sandbox.testing.waiting import eventually

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from kube_sandbox.kubeconfig import Context
    from kube_sandbox.simulators import SimulatorOptions
    from kube_sandbox.testing.running import RunningApiServer

T = TypeVar("T")
_SERVICE_ACCOUNT: Final = "system:serviceaccount:"


class NotEmbeddedError(Exception):
    """Something was asked of a control plane that only the embedded one has."""


class ControlPlane(ABC):
    """A running API server, shared by the tests of a session: use namespaces and names of your own.

    What a real one does a moment later (a new kind is served, a role binding or a webhook counts) has to be waited for
    on all.

    Attributes:
        kubeconfig: file of an administrator. It is this object's own: a test may change it.
        url: where it listens.
        described: what it is, in a few words.
    """

    described: str

    def __init__(self, context: Context, folder: Path) -> None:
        """Take over a server that runs.

        Args:
            context: how an administrator reaches it.
            folder: for kubeconfigs.
        """
        self._context = context
        self._folder = folder
        self._numbers = itertools.count()
        self._stack = contextlib.ExitStack()
        self._loop = self._stack.enter_context(BackgroundLoop("control-plane-clients"))
        self.url: str = context.cluster["server"]
        self.kubeconfig = self._write("admin", context)

    def _write(self, name: str, context: Context) -> Path:
        path = self._folder / f"{name}.kubeconfig"
        path.touch(mode=0o600)
        path.write_bytes(orjson.dumps(context.to_json()))
        return path

    def environment(self, kubeconfig: Path | None = None) -> dict[str, str]:
        """For a program that a test starts: the environment of this process, with KUBECONFIG.

        Programs beside this Python are on the PATH: those that pip installed in its virtual environment. kubectl keeps
        its cache apart, since another server may have had this one's port.

        Args:
            kubeconfig: of whom; the administrator's when None.
        """
        return {
            **os.environ,
            "KUBECONFIG": str(kubeconfig or self.kubeconfig),
            "KUBECACHEDIR": str(self._folder / "cache"),
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)]),
        }

    @functools.cached_property
    def minor(self) -> int:
        """Which Kubernetes it is: 31 for 1.31.4."""
        # The field `minor` is no number in the builds of some distributors.
        return int(self.client.get("/version")["gitVersion"].split(".")[1])

    # Users

    @functools.cached_property
    def client(self) -> SyncClient:
        """A client that takes paths and bodies, as the administrator."""
        return self.api()

    def api(self, user: str | None = None, groups: tuple[str, ...] = ()) -> SyncClient:
        """A client that takes paths and bodies, as a user, else as the administrator. Closed with the control plane."""
        context = self._context if user is None else self._login(user, groups)
        client = HttpClient.from_kubeconfig(context.to_json())
        self._stack.callback(lambda: self._loop.call(client.close()))
        return SyncClient(client, self._loop.call)

    def kubeconfig_of(self, user: str, groups: tuple[str, ...] = (), namespace: str = "default") -> Path:
        """The file of a kubeconfig with which one is that user; service accounts have to exist.

        Args:
            user: its name.
            groups: further groups; `system:masters` may do everything.
            namespace: of the context.
        """
        context = replace(self._login(user, groups), namespace=namespace)
        return self._write(f"user-{next(self._numbers)}", context)

    @abstractmethod
    def _login(self, user: str, groups: tuple[str, ...]) -> Context: ...

    def _issued(self, user: str) -> Context | None:
        """With a token that the server issues; None when the user is no service account."""
        if not user.startswith(_SERVICE_ACCOUNT):
            return None
        namespace, name = user.removeprefix(_SERVICE_ACCOUNT).split(":")
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}
        return replace(self._context, user={"token": self.client.create(path, body)["status"]["token"]})

    # What tests begin with, and wait for

    def install_crds(self, *paths: Path | str) -> None:
        """Install the CustomResourceDefinitions of files, or of folders, and wait until their objects can be asked for.

        What is there already is brought up to date. They stay: also a running cluster keeps them.

        Raises:
            ValueError: there is none in them.
            ApiStatusError: the server refuses one.
        """
        install_definitions(self.client, *paths)

    def eventually(self, check: Callable[[], T | None], what: str, timeout: float = 60.0) -> T:
        """Repeat a check until it gives something true; returns that. A 404 of the check counts as "not yet".

        Args:
            check: asks for something.
            what: what is waited for, for the error.
            timeout: seconds.

        Raises:
            AssertionError: it did not come true in time.
        """
        return eventually(check, what, timeout)

    # Namespaces

    @contextlib.contextmanager
    def namespace(self) -> Iterator[str]:
        """Makes a namespace for the block, and gives its name.

        Afterwards it goes with everything in it. Finalizers are not waited for: to see its operator clean up, a test
        deletes the object itself, and waits.
        """
        name = f"test-{uuid.uuid4().hex[:10]}"
        self._create_namespace(name)
        try:
            yield name
        finally:
            self._remove_namespace(name)

    @abstractmethod
    def _create_namespace(self, name: str) -> None: ...

    @abstractmethod
    def _remove_namespace(self, name: str) -> None: ...

    # What makes a cluster of it

    @contextlib.contextmanager
    def run_cluster(self, options: SimulatorOptions | None = None) -> Iterator[None]:
        """Run controllers, a scheduler and nodes beside the API server for the block; its nodes are ready.

        Args:
            options: what to run; without them two nodes whose pods exist only as time.
        """
        # Imported when needed: a session without them starts faster.
        from kube_sandbox.testing.quick import QUICK_CLUSTER  # noqa: PLC0415

        nodes: tuple[str, ...] = ()
        try:
            with self._simulators(options or QUICK_CLUSTER) as nodes:
                self.eventually(lambda: all(self._is_ready(name) for name in nodes), f"nodes {nodes} are ready")
                yield
        finally:
            self._remove_nodes(nodes)

    def _is_ready(self, node: str) -> bool:
        return objects.condition_is(self.client.get(resources.path(resources.NODES, name=node)), "Ready")

    def _remove_nodes(self, nodes: tuple[str, ...]) -> None:
        for name in nodes:
            self.client.request("DELETE", resources.path(resources.LEASES, resources.NODE_LEASES, name))
            self.client.request("DELETE", resources.path(resources.NODES, name=name))

    @abstractmethod
    def _simulators(self, options: SimulatorOptions) -> contextlib.AbstractContextManager[tuple[str, ...]]:
        """Runs them for the block; gives the names of the nodes that it registers."""

    # What only ours can do

    @property
    def server(self) -> RunningApiServer:
        """The embedded API server itself, with its faults, its write log and its clock.

        Raises:
            NotEmbeddedError: this control plane is another one.
        """
        raise NotEmbeddedError(
            f"fault injection, the write log and the cluster's clock need the embedded control plane, but this is "
            f"{self.described}. Leave such tests out with: pytest -m any_control_plane"
        )

    def close(self) -> None:
        """Close its clients."""
        self._stack.close()
