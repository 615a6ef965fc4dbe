"""Runs the embedded API server for tests, on a background thread."""

import asyncio
import contextlib
import tempfile
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

import orjson

from kube_sandbox.apiserver import ApiServer, ApiServerOptions, Fault, Write
from kube_sandbox.testing.sync import SyncClient

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterator

    from kube_sandbox.clock import SandboxClock

_TIMEOUT = 60.0


class RunningApiServer:
    """An API server that runs on a background thread.

    Attributes:
        server: The server. Access it only through `call` (coroutines) or `run` (functions), or from its own loop.
        url: The server's base URL.
        kubeconfig: The path of an admin kubeconfig.
        loop: The server's event loop, on which other components may run too.
    """

    def __init__(self, server: ApiServer, loop: asyncio.AbstractEventLoop, folder: Path) -> None:
        self.server = server
        self.loop = loop
        self.url = server.url
        self._folder = folder
        self.kubeconfig = self.write_kubeconfig("admin.kubeconfig")

    def call[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine on the server's loop and return its result.

        Raises:
            TimeoutError: The coroutine took longer than a minute.
        """
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(_TIMEOUT)

    def run[T](self, function: Callable[[], T]) -> T:
        """Run a function on the server's loop and return its result."""

        async def wrapped() -> T:
            return function()

        return self.call(wrapped())

    def client(self, user: str = "system:admin", groups: tuple[str, ...] = ()) -> SyncClient:
        """Return a synchronous client for a user."""
        return SyncClient(self.server.local(user, groups), self.call)

    def write_kubeconfig(self, name: str, user: str | None = None, namespace: str = "default") -> Path:
        """Write a kubeconfig for a user, or for the admin by default, and return its path."""
        token = None if user is None else self.run(lambda: self.server.token(user))
        path = self._folder / name
        path.touch(mode=0o600)
        path.write_bytes(orjson.dumps(self.server.kubeconfig(token, namespace)))
        return path

    def writes(self, since: int = 0) -> list[Write]:
        """Return the writes committed after the given revision."""
        return self.run(lambda: self.server.writes.since(since))

    def add_fault(self, fault: Fault) -> int:
        """Activate a fault and return its ID."""
        return self.run(lambda: self.server.faults.add(fault))

    def clear_faults(self) -> None:
        """Deactivate all faults."""
        self.run(self.server.faults.clear)


@contextlib.contextmanager
def running_api_server(
    clock: SandboxClock | None = None, options: ApiServerOptions | None = None, *, port: int = 0
) -> Iterator[RunningApiServer]:
    """Run an API server on a background thread for the duration of the block.

    Args:
        clock: The server's clock. Defaults to real time.
        options: The server's options.
        port: The port to listen on, or 0 to pick a free one.
    """
    ready: threading.Event = threading.Event()
    errors: list[BaseException] = []
    started: list[tuple[ApiServer, asyncio.AbstractEventLoop, asyncio.Event]] = []

    async def main() -> None:
        stop = asyncio.Event()
        try:
            server = ApiServer(clock, options)
            await server.start(port=port)
            started.append((server, asyncio.get_running_loop(), stop))
        except BaseException as error:
            errors.append(error)
            raise
        finally:
            ready.set()
        await stop.wait()
        await server.stop()

    def run() -> None:
        with contextlib.suppress(Exception):  # A startup error is in `errors` and is raised in the calling thread.
            asyncio.run(main())

    thread = threading.Thread(target=run, name="sandbox-apiserver", daemon=True)
    thread.start()
    if not ready.wait(_TIMEOUT):
        raise TimeoutError("the API server did not start within a minute")
    if errors:
        raise errors[0]
    server, loop, stop = started[0]
    with tempfile.TemporaryDirectory(prefix="sandbox-") as folder:
        try:
            yield RunningApiServer(server, loop, Path(folder))
        finally:
            loop.call_soon_threadsafe(stop.set)
            thread.join(_TIMEOUT)
