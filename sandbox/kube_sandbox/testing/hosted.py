"""Runs a whole cluster on a background thread, for synchronous tests and tools."""

import asyncio
import inspect
import threading
from typing import TYPE_CHECKING, Any, Self, cast

from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.testing.sync import SyncClient, eventually

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine
    from pathlib import Path

    from kube_sandbox.clock import SandboxClock

_POLL_INTERVAL = 0.2


class HostedControlPlane:
    """A `LocalControlPlane` on a background thread.

    The control plane runs on its own event loop. Always access it through `call`, never directly.

        with HostedControlPlane(ControlPlaneOptions(...)) as cluster:
            run_manager(kubeconfig=cluster.write_kubeconfig(path))
            cluster.eventually(lambda: cluster.client().list("/api/v1/pods")["items"], "a pod exists")
    """

    def __init__(self, options: ControlPlaneOptions | None = None, clock: SandboxClock | None = None) -> None:
        """Create a control plane without starting it. The clock defaults to real time."""
        self._options = options
        self._clock = clock
        self._thread: threading.Thread | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._plane: LocalControlPlane | None = None
        self._stop: asyncio.Event | None = None
        self._started = threading.Event()
        self._failure: BaseException | None = None
        self._changed = threading.Event()
        self.url = ""

    def start(self, timeout: float = 30.0) -> str:
        """Start the thread and the control plane, and return the API server's base URL.

        Raises:
            OSError: A port is in use.
            TimeoutError: The control plane did not start in time.
        """
        self._thread = threading.Thread(target=self._run, name="sandbox", daemon=True)
        self._thread.start()
        if not self._started.wait(timeout):
            raise TimeoutError(f"the sandbox did not start within {timeout} s")
        if self._failure is not None:
            self._thread.join(timeout)
            raise self._failure
        return self.url

    def _run(self) -> None:
        try:
            asyncio.run(self._serve())
        except BaseException as error:  # noqa: BLE001 - re-raised by start()
            self._failure = error
        finally:
            self._started.set()

    async def _serve(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._stop = asyncio.Event()
        async with LocalControlPlane(self._options, self._clock) as plane:
            self._plane = plane
            self.url = plane.url
            plane.server.store.listeners.append(lambda _: self._changed.set())
            self._started.set()
            await self._stop.wait()

    def stop(self, timeout: float = 30.0) -> None:
        """Stop the control plane and its thread.

        Raises:
            TimeoutError: The thread did not stop in time.
        """
        if self._thread is None or self._loop is None or self._stop is None:
            return
        if self._thread.is_alive():
            self._loop.call_soon_threadsafe(self._stop.set)
            self._thread.join(timeout)
        if self._thread.is_alive():
            raise TimeoutError(f"the sandbox did not stop within {timeout} s")
        self._thread = None

    def call[T](self, action: Callable[[LocalControlPlane], T | Awaitable[T]], timeout: float = 30.0) -> T:
        """Run a function or coroutine function on the control plane's loop, and return its result.

        Raises:
            TimeoutError: The call did not finish in time.
        """
        assert self._loop is not None, "start the control plane first"

        async def run() -> T:
            assert self._plane is not None
            result = action(self._plane)
            return cast("T", await result if inspect.isawaitable(result) else result)

        return asyncio.run_coroutine_threadsafe(run(), self._loop).result(timeout)

    def eventually[T](self, check: Callable[[], T | None], what: str, timeout: float = 60.0) -> T:
        """Poll `check` in the caller's thread until it returns a truthy value, and return that value.

        The check runs after every write to the API server, and also periodically. A 404 error from it counts as "not
        yet". `what` describes the condition for the error message.

        Raises:
            AssertionError: The timeout expired.
        """
        return eventually(check, what, timeout, changed=self._changed, poll_interval=_POLL_INTERVAL)

    def client(self, user: str = "system:admin", groups: tuple[str, ...] = ()) -> SyncClient:
        """Return a synchronous client for a user."""

        def run(request: Coroutine[Any, Any, Any]) -> Any:
            assert self._loop is not None, "start the control plane first"
            return asyncio.run_coroutine_threadsafe(request, self._loop).result(60.0)

        return SyncClient(self.call(lambda plane: plane.server.local(user, groups)), run)

    def write_kubeconfig(self, path: Path) -> Path:
        """Write a kubeconfig and return its path."""
        self.call(lambda plane: plane.write_kubeconfig(path))
        return path

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
