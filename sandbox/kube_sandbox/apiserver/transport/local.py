"""An in-process API client that needs no socket.

Requests pass through the full pipeline, including RBAC, fault injection, admission and the write log. Bodies are
serialized, so callers never share objects with the store.
"""

from typing import TYPE_CHECKING, Any, override
from urllib.parse import quote

import orjson

from kube_sandbox.apiserver.request import ApiRequest, ApiResponse, User
from kube_sandbox.client import ApiClient, ConnectionLostError, Query, encode_query
from kube_sandbox.client import ApiResponse as ClientResponse

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping


class LocalClient(ApiClient):
    """An `ApiClient` that calls an API server in the same process as a fixed user."""

    def __init__(self, handle: Callable[[ApiRequest], Awaitable[ApiResponse]], user: User) -> None:
        self._handle = handle
        self._user = user

    @property
    def user(self) -> User:
        """The user that the client acts as."""
        return self._user

    def _build_request(
        self, method: str, path: str, query: Query | None, body: Any, content_type: str, accept: str
    ) -> ApiRequest:
        data = b""
        if body is not None:
            data = body if isinstance(body, bytes) else orjson.dumps(body)
        # The write log records the User-Agent. Use the last part of the user name, such as `admin` for `system:admin`.
        agent = self._user.name.rpartition(":")[2] or "local"
        headers = {"content-type": content_type, "accept": accept, "user-agent": f"{agent}/local"}
        quoted = quote(path, safe="/:%")
        return ApiRequest(method, quoted, encode_query(query), headers, data, impersonation_headers={}, user=self._user)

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
    ) -> ClientResponse:
        """Send a request and return the response. HTTP error statuses are returned, not raised.

        Raises:
            ConnectionLostError: An injected fault closed the connection. The request may have been executed.
        """
        request = self._build_request(method, path, query, body, content_type, accept)
        if headers:
            request.headers = {**request.headers, **{key.lower(): value for key, value in headers.items()}}
        response = await self._handle(request)
        if response.abort:
            raise ConnectionLostError(f"{method} {path}: the connection was closed before the answer")
        data = response.body
        if response.stream is not None:
            data = b"".join([chunk async for chunk in response.stream])
        return ClientResponse(response.status, tuple(response.headers), data)

    @override
    async def _stream(self, path: str, query: Query) -> AsyncIterator[bytes]:
        request = self._build_request("GET", path, query, body=None, content_type="", accept="application/json")
        response = await self._handle(request)
        if response.abort:
            raise ConnectionLostError(f"GET {path}: the connection was closed before the answer")
        if response.stream is None:  # The server rejected the request instead of starting a stream.
            self.raise_api_error(ClientResponse(response.status, tuple(response.headers), response.body))
        stream = response.stream
        try:
            async for chunk in stream:
                for line in chunk.splitlines():
                    yield line
        finally:
            close = getattr(stream, "aclose", None)
            if close is not None:
                await close()
