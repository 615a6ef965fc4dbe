"""Runs a whole cluster on one event loop with a manual clock, so that a test can simulate hours in moments."""

import asyncio
import inspect
import time
from contextlib import AsyncExitStack
from typing import TYPE_CHECKING, Self, cast

from kube_sandbox.apimachinery import resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from kube_sandbox.apimachinery.types import JsonObject, Kind
    from kube_sandbox.client import ApiClient


class World:
    """A running control plane with a manual clock and an admin client.

    Time moves only through `advance` and `eventually`. The exception is pods on the host node, which are real processes
    and take real time.
    """

    def __init__(self, options: ControlPlaneOptions | None = None) -> None:
        """Create the cluster. Enter the context to start it."""
        self.clock = ManualSandboxClock()
        self.plane = LocalControlPlane(options, self.clock)
        self._stack = AsyncExitStack()

    @property
    def admin(self) -> ApiClient:
        """A client with full access."""
        return self.client("system:admin")

    def client(self, user: str) -> ApiClient:
        """Return a client for a user."""
        return self.plane.server.local(user)

    async def advance(self, seconds: float) -> None:
        """Advance the clock by `seconds`."""
        await self.clock.advance(seconds)

    async def eventually[T](
        self,
        check: Callable[[], T | Awaitable[T]],
        what: str,
        *,
        within: float = 30.0,
        step: float = 0.05,
        real_seconds: float = 60.0,
    ) -> T:
        """Advance the clock in small steps until `check` returns a truthy value, and return that value.

        Args:
            check: A function or coroutine function. A 404 error from it counts as "not yet".
            what: A description of the awaited condition, for the error message.
            within: The time limit in sandbox seconds.
            step: The sandbox seconds to advance between checks.
            real_seconds: The time limit in real seconds, for scenarios that wait for real processes.

        Raises:
            AssertionError: A time limit expired.
        """
        deadline, real_deadline = self.clock.monotonic() + within, time.monotonic() + real_seconds
        while True:
            try:
                value = check()
                result = cast("T", await value if inspect.isawaitable(value) else value)
            except ApiStatusError as error:
                if error.code != 404:
                    raise
            else:
                if result:
                    return result
            if self.clock.monotonic() >= deadline or time.monotonic() >= real_deadline:
                raise AssertionError(f"did not happen within {within} s of sandbox time: {what}")
            await self.clock.advance(step)
            # Let the event loop poll for I/O from real processes and threads.
            await asyncio.sleep(0.001)

    async def get(self, resource: Kind, name: str, namespace: str = "default") -> JsonObject:
        """Get an object."""
        return await self.admin.get(resources.path(resource, namespace, name))

    async def items(self, resource: Kind, namespace: str = "default") -> list[JsonObject]:
        """Return the items of a collection."""
        listed: Iterable[JsonObject] = (await self.admin.list(resources.path(resource, namespace)))["items"]
        return list(listed)

    async def create(self, resource: Kind, body: JsonObject, namespace: str = "default") -> JsonObject:
        """Create an object, filling in `kind` and `apiVersion`."""
        full = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        return await self.admin.create(resources.path(resource, namespace), full)

    async def __aenter__(self) -> Self:
        await self._stack.enter_async_context(self.plane)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()


def run_scenario[W: "World"](scenario: Callable[[W], Awaitable[None]], world: W) -> None:
    """Start a world, run an asynchronous scenario in it and stop it. The limit is two real minutes."""

    async def run() -> None:
        async with asyncio.timeout(120), world:
            await scenario(world)

    asyncio.run(run())
