"""Asynchronous Kubernetes API clients.

The simulated components depend only on `ApiClient`, so they work both with the embedded server in this process and with
a real kube-apiserver over HTTP.
"""

import base64
import ssl
import tempfile
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, Self, override

import aiohttp
import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, failure
from kube_sandbox.kubeconfig import KubeconfigContext

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"

Query = Mapping[str, str | int | bool | None]


class ConnectionLostError(ConnectionError):
    """No response arrived. The request may have been applied, so read the object to find out."""


async def ignore_not_found[T](call: Awaitable[T]) -> T | None:
    """Await an API call and return its result, or None if the server responds with 404."""
    try:
        return await call
    except ApiStatusError as error:
        if error.code == 404:
            return None
        raise


@dataclass(frozen=True, slots=True)
class ApiResponse:
    """An HTTP response from the API server.

    Attributes:
        status: The HTTP status code.
        headers: Name and value pairs in their original order. A name may repeat.
        body: The raw body.
    """

    status: int
    headers: tuple[tuple[str, str], ...]
    body: bytes

    def json(self) -> Any:
        """Return the body parsed as JSON."""
        return orjson.loads(self.body)

    @property
    def text(self) -> str:
        """The body decoded as text."""
        return self.body.decode(errors="replace")


def encode_query(query: Query | None) -> dict[str, list[str]]:
    """Convert query parameters to strings, omitting those that are None."""
    return {
        key: [str(value).lower() if isinstance(value, bool) else str(value)]
        for key, value in (query or {}).items()
        if value is not None
    }


class ApiClient(ABC):
    """An asynchronous client for one API server and one user. Paths are URL paths such as `/api/v1/nodes/n1`."""

    @abstractmethod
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
        """Send one request and return the response, even if it has an error status.

        Raises:
            ConnectionLostError: No response arrived.
        """

    @abstractmethod
    def _stream(self, path: str, query: Query) -> AsyncIterator[bytes]:
        """Open a watch and yield the lines of its response."""

    @staticmethod
    def raise_api_error(response: ApiResponse) -> NoReturn:
        """Raise the error that a failed response describes.

        Raises:
            ApiStatusError: Always.
        """
        try:
            status = response.json()
        except orjson.JSONDecodeError:
            status = None
        if not isinstance(status, dict) or status.get("kind") != "Status" or "code" not in status:
            raise failure(response.status, reason="", message=response.text[:300])
        raise ApiStatusError(status)

    async def _request_object(self, method: str, path: str, **options: Any) -> JsonObject:
        response = await self.request(method, path, **options)
        if response.status >= 400:
            self.raise_api_error(response)
        body: JsonObject = response.json()
        return body

    async def get(self, path: str, **query: str | int | bool | None) -> JsonObject:
        """Get an object.

        Raises:
            ApiStatusError: The server returned an error.
        """
        return await self._request_object("GET", path, query=query)

    async def list(self, path: str, **query: str | int | bool | None) -> JsonObject:
        """List a collection. The server omits `kind` and `apiVersion` from the items of built-in kinds.

        Raises:
            ApiStatusError: The server returned an error.
        """
        return await self._request_object("GET", path, query=query)

    async def create(self, path: str, body: JsonObject, **query: str | int | bool | None) -> JsonObject:
        """POST a body to a collection or to a subresource such as `eviction`.

        Raises:
            ApiStatusError: The server returned an error.
        """
        return await self._request_object("POST", path, body=body, query=query)

    async def update(self, path: str, body: JsonObject, **query: str | int | bool | None) -> JsonObject:
        """Replace an object with PUT.

        Raises:
            ApiStatusError: The server returned an error.
        """
        return await self._request_object("PUT", path, body=body, query=query)

    async def patch(
        self, path: str, body: Any, content_type: str = MERGE_PATCH, **query: str | int | bool | None
    ) -> JsonObject:
        """Patch an object, with a JSON merge patch by default.

        Raises:
            ApiStatusError: The server returned an error.
        """
        return await self._request_object("PATCH", path, body=body, content_type=content_type, query=query)

    async def delete(
        self, path: str, options: JsonObject | None = None, **query: str | int | bool | None
    ) -> JsonObject:
        """Delete an object or a collection. `options` holds the fields of DeleteOptions.

        Raises:
            ApiStatusError: The server returned an error.
        """
        body = None if options is None else {"kind": "DeleteOptions", "apiVersion": "v1", **options}
        return await self._request_object("DELETE", path, body=body, query=query)

    async def watch(
        self, path: str, *, resource_version: str | None = None, query: Query | None = None
    ) -> AsyncIterator[JsonObject]:
        """Watch a collection and yield events of the form `{"type": ..., "object": ...}`.

        The iterator ends when the server closes the watch. Close the iterator to stop earlier. An ERROR event, such as
        410 for an expired resourceVersion, is yielded like any other event.

        Raises:
            ApiStatusError: The server denied the watch.
            ConnectionLostError: The connection broke.
        """
        parameters: dict[str, str | int | bool | None] = {"watch": True, **(query or {})}
        if resource_version is not None:
            parameters["resourceVersion"] = resource_version
        lines = self._stream(path, parameters)
        try:
            async for line in lines:
                if line:
                    event: JsonObject = orjson.loads(line)
                    yield event
        finally:
            close = getattr(lines, "aclose", None)
            if close is not None:
                await close()


class HttpClient(ApiClient):
    """An `ApiClient` over HTTP. Use it as an asynchronous context manager, or call `close`."""

    def __init__(
        self,
        url: str,
        *,
        token: str = "",
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._url = url.rstrip("/")
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        self._tls = tls
        self._session: aiohttp.ClientSession | None = None

    @classmethod
    def from_kubeconfig(cls, config: JsonObject) -> HttpClient:
        """Create a client for the current context of a kubeconfig.

        Tokens, client certificates and CA data are supported. Credential plugins are not.

        Raises:
            ValueError: The kubeconfig is incomplete.
        """
        context = KubeconfigContext.from_kubeconfig(config)
        cluster, user = context.cluster, context.user
        tls = _tls_context(cluster, user) if cluster.get("server", "").startswith("https") else None
        return cls(cluster["server"], token=user.get("token", ""), tls=tls)

    async def __aenter__(self) -> Self:
        """Return the client. Connections are opened on first use."""
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close all connections."""
        if self._session is not None:
            await self._session.close()
            self._session = None

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            # Each watch keeps a connection open, so neither the number of connections nor their duration is limited.
            connector = aiohttp.TCPConnector(ssl=self._tls if self._tls is not None else True, limit=0)
            timeout = aiohttp.ClientTimeout(total=None, connect=10, sock_read=None)
            self._session = aiohttp.ClientSession(connector=connector, headers=self._headers, timeout=timeout)
        return self._session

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
        """Send one request and return the response, even if it has an error status.

        Raises:
            ConnectionLostError: No response arrived within a minute, or the connection broke.
        """
        data = body if body is None or isinstance(body, bytes) else orjson.dumps(body)
        request_headers = {"Accept": accept, "User-Agent": "kube-sandbox/1", **(headers or {})}
        if data is not None:
            request_headers["Content-Type"] = content_type
        parameters = [(key, value) for key, values in encode_query(query).items() for value in values]
        try:
            async with self._get_session().request(
                method,
                self._url + path,
                params=parameters,
                data=data,
                headers=request_headers,
                timeout=aiohttp.ClientTimeout(total=60),
            ) as response:
                raw = await response.read()
                return ApiResponse(response.status, tuple(response.headers.items()), raw)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise ConnectionLostError(f"{method} {path}: {error!r}") from error

    @override
    async def _stream(self, path: str, query: Query) -> AsyncIterator[bytes]:
        parameters = [(key, value) for key, values in encode_query(query).items() for value in values]
        headers = {"Accept": "application/json", "User-Agent": "kube-sandbox/1"}
        try:
            async with self._get_session().get(self._url + path, params=parameters, headers=headers) as response:
                if response.status >= 400:
                    self.raise_api_error(
                        ApiResponse(response.status, tuple(response.headers.items()), await response.read())
                    )
                partial_line = b""
                try:
                    async for chunk in response.content.iter_any():
                        *lines, partial_line = (partial_line + chunk).split(b"\n")
                        for line in lines:
                            yield line
                finally:
                    # A TLS shutdown needs the server's reply. If the event loop ends first, the socket stays open.
                    if response.connection and response.connection.transport:
                        response.connection.transport.abort()
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise ConnectionLostError(f"watch {path}: {error!r}") from error


def _tls_context(cluster: JsonObject, user: JsonObject) -> ssl.SSLContext:
    ca = _decode_data_field(cluster, "certificate-authority")
    context = ssl.create_default_context(cadata=ca.decode() if ca else None)
    if cluster.get("insecure-skip-tls-verify"):
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    certificate, key = _decode_data_field(user, "client-certificate"), _decode_data_field(user, "client-key")
    if certificate and key:
        # The ssl module can only load a key pair from a file.
        with tempfile.TemporaryDirectory() as folder:
            pair = Path(folder, "pair.pem")
            pair.touch(mode=0o600)
            pair.write_bytes(certificate + b"\n" + key)
            context.load_cert_chain(pair)
    return context


def _decode_data_field(section: JsonObject, name: str) -> bytes:
    """Return the decoded `NAME-data` field of a kubeconfig's cluster or user entry, or empty bytes if it is unset."""
    return base64.b64decode(section.get(f"{name}-data") or b"")
