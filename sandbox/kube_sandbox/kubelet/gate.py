"""An API client that can be paused, to simulate a hung kubelet, a rejected join or a network outage."""

import asyncio
from typing import TYPE_CHECKING, Any, override

from kube_sandbox.client import ApiClient, ApiResponse, Query

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping


class Gate:
    """A barrier that makes tasks wait while it is closed."""

    def __init__(self) -> None:
        """Create an open gate."""
        self._open = asyncio.Event()
        self._open.set()

    @property
    def closed(self) -> bool:
        """Whether the gate is closed."""
        return not self._open.is_set()

    def open(self) -> None:
        """Open the gate and release all waiting tasks."""
        self._open.set()

    def close(self) -> None:
        """Close the gate."""
        self._open.clear()

    async def wait_open(self) -> None:
        """Wait until the gate is open."""
        await self._open.wait()


class GatedClient(ApiClient):
    """An `ApiClient` that holds back requests and watch events while a gate is closed."""

    def __init__(self, client: ApiClient, gate: Gate) -> None:
        self._client = client
        self._gate = gate

    @override
    async def request(
        self,
        method: str,
        path: str,
        *,
        query: Query | None = None,
        body: Any = None,
        content_type: str = "application/json",
        accept: str = "application/json",
        headers: Mapping[str, str] | None = None,
    ) -> ApiResponse:
        """Wait until the gate is open, then send the request."""
        await self._gate.wait_open()
        return await self._client.request(
            method, path, query=query, body=body, content_type=content_type, accept=accept, headers=headers
        )

    @override
    async def _stream(self, path: str, query: Query) -> AsyncIterator[bytes]:
        await self._gate.wait_open()
        async for line in self._client._stream(path, query):  # noqa: SLF001 - delegates to another ApiClient
            await self._gate.wait_open()
            yield line
