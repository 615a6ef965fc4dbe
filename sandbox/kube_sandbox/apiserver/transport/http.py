"""The HTTP/1.1 transport, built on aiohttp's low-level server."""

import asyncio
import contextlib
import ipaddress
from collections.abc import Awaitable, Callable, Mapping
from email.utils import format_datetime
from typing import TYPE_CHECKING
from urllib.parse import parse_qs

from aiohttp import web

from kube_sandbox.apimachinery.status import failure
from kube_sandbox.apiserver.presentation.responses import make_response
from kube_sandbox.apiserver.request import ApiRequest, ApiResponse
from kube_sandbox.apiserver.serializer.body import MAX_BYTES, too_large
from kube_sandbox.net import host_port, listen, stop_accepting

if TYPE_CHECKING:
    import socket
    import ssl
    from datetime import datetime

Handler = Callable[[ApiRequest], Awaitable[ApiResponse]]
# Timeouts in seconds for receiving a request body and for idle connections.
_BODY_TIMEOUT = 30.0
_KEEPALIVE_TIMEOUT = 120.0
# An oversized body is read and discarded up to this size, so that the client can finish sending and then read the 413.
_MAX_DISCARD_BYTES = 4 * MAX_BYTES


class HttpServer:
    """An HTTP server that converts requests to `ApiRequest` objects and sends the responses."""

    def __init__(self, handle: Handler, now: Callable[[], datetime]) -> None:
        """Create a server without starting it.

        Args:
            handle: The request handler.
            now: Returns the time for the Date header, which clients use as the cluster's time.
        """
        self._handle = handle
        self._now = now
        self._runner: web.ServerRunner | None = None
        self._streaming_tasks: set[asyncio.Task[object]] = set()
        self._listeners: list[socket.socket] = []
        self.url = ""
        self._host = ""

    async def start(self, host: str, port: int, tls: ssl.SSLContext | None = None) -> str:
        """Start listening, with TLS if a context is given, and return the URL. Port 0 selects a free port."""
        server = web.Server(
            self._serve,
            keepalive_timeout=_KEEPALIVE_TIMEOUT,
            handler_cancellation=True,
            access_log=None,
            max_line_size=65536,
            max_field_size=65536,
        )
        self._runner = web.ServerRunner(server, handle_signals=False, shutdown_timeout=0.5)
        await self._runner.setup()
        self._listeners = listen(host, port, backlog=1024)
        for listener in self._listeners:
            await web.SockSite(self._runner, listener, backlog=1024, ssl_context=tls).start()
        self._host = host
        self.url = f"{'https' if tls else 'http'}://{host_port(self._listeners[0])}"
        return self.url

    async def stop(self) -> None:
        """Close the listening sockets and all connections."""
        await stop_accepting(self._listeners)
        for task in list(self._streaming_tasks):
            task.cancel()
        if self._runner is not None:
            # A graceful TLS close waits for the client's reply, which may arrive after the event loop has ended.
            for connection in self._runner.server.connections if self._runner.server else ():
                if connection.transport and connection.transport.get_extra_info("ssl_object"):
                    connection.transport.abort()
            await self._runner.cleanup()
            self._runner = None

    async def _serve(self, request: web.BaseRequest) -> web.StreamResponse:
        if _is_browser_request(request.headers) or not self._is_allowed_host(request.host):
            return await self._respond(request, _forbidden_response())
        try:
            async with asyncio.timeout(_BODY_TIMEOUT):
                body = await _read_body(request)
        except TimeoutError:
            return web.Response(status=408, text="the request's body did not come in time\n")
        if body is None:
            return await self._respond(request, _too_large_response())
        raw_path, _, raw_query = request.raw_path.partition("?")
        headers: dict[str, str] = {}
        impersonation_headers: dict[str, list[str]] = {}
        for name, value in request.headers.items():
            lower = name.lower()
            headers.setdefault(lower, value)
            if lower.startswith("impersonate-"):
                impersonation_headers.setdefault(lower, []).append(value)
        query = parse_qs(raw_query, keep_blank_values=True) if raw_query else {}
        api_response = await self._handle(
            ApiRequest(request.method, raw_path, query, headers, body, impersonation_headers)
        )
        return await self._respond(request, api_response)

    def _is_allowed_host(self, host: str) -> bool:
        """Return whether a Host header is localhost, the configured host or an IP address.

        This prevents DNS rebinding: a web page whose domain resolves to 127.0.0.1 still sends that domain as Host. IP
        addresses cannot be rebound.
        """
        # Remove the port. An IPv6 address without a port also has colons, but it ends with "]".
        name = host.rpartition(":")[0] if not host.endswith("]") and ":" in host else host
        name = name.strip("[]").lower()
        if name in {"localhost", self._host.lower()} or name.endswith(".localhost"):
            return True
        try:
            ipaddress.ip_address(name)
        except ValueError:
            return False
        return True

    async def _respond(self, request: web.BaseRequest, api_response: ApiResponse) -> web.StreamResponse:
        if api_response.abort:
            _abort_connection(request)
            return web.Response(status=500)  # Never sent, but aiohttp requires a response.
        if api_response.stream is not None:
            return await self._respond_streaming(request, api_response)
        response = web.Response(status=api_response.status, body=api_response.body)
        response.headers["Content-Type"] = api_response.content_type
        response.headers["Date"] = format_datetime(self._now(), usegmt=True)
        # kube-apiserver sends this too. Without it, kubectl reuses a response whose Date is ahead of its own clock.
        response.headers["Cache-Control"] = "no-cache, private"
        for name, value in api_response.headers:
            response.headers.add(name, value)
        return response

    async def _respond_streaming(self, request: web.BaseRequest, api_response: ApiResponse) -> web.StreamResponse:
        response = web.StreamResponse(status=api_response.status)
        response.headers["Content-Type"] = api_response.content_type
        response.headers["Date"] = format_datetime(self._now(), usegmt=True)
        for name, value in api_response.headers:
            response.headers.add(name, value)
        response.enable_chunked_encoding()
        assert api_response.stream is not None
        task = asyncio.current_task()
        assert task is not None
        self._streaming_tasks.add(task)
        try:
            await response.prepare(request)
            async for chunk in api_response.stream:
                if chunk:
                    await response.write(chunk)
            await response.write_eof()
        except ConnectionError, asyncio.CancelledError:
            # The client disconnected or the server is stopping.
            _abort_connection(request)
        finally:
            self._streaming_tasks.discard(task)
            close = getattr(api_response.stream, "aclose", None)
            if close is not None:
                with contextlib.suppress(RuntimeError):
                    await close()
        return response


async def _read_body(request: web.BaseRequest) -> bytes | None:
    """Read the request body. Return None if it exceeds the size limit."""
    if not request.body_exists:
        return b""
    if request.content_length is not None and request.content_length > _MAX_DISCARD_BYTES:
        return None
    chunks = []
    size = 0
    async for chunk in request.content.iter_any():
        size += len(chunk)
        if size <= MAX_BYTES:
            chunks.append(chunk)
        elif size > _MAX_DISCARD_BYTES:
            return None
    return b"".join(chunks) if size <= MAX_BYTES else None


def _is_browser_request(headers: Mapping[str, str]) -> bool:
    """Return whether a browser sent the request on behalf of a web page.

    Without authentication the server executes any local request, and sandbox Pods run as local processes. A web page
    must therefore never reach the API. WebSocket clients are allowed because their Origin is the server itself.
    """
    origin = headers.get("Origin")
    cross_origin = origin is not None and origin.partition("://")[2] != headers.get("Host", "")
    # Only browsers send Sec-Fetch-Site. It is "none" if the user opened the URL directly.
    return cross_origin or headers.get("Sec-Fetch-Site", "none") != "none"


def _forbidden_response() -> ApiResponse:
    error = failure(
        403, "Forbidden", "forbidden: this server does not answer web pages or names that it does not know", details={}
    )
    return make_response(error.status, error.code)


def _too_large_response() -> ApiResponse:
    error = too_large()
    return make_response(error.status, error.code)


def _abort_connection(request: web.BaseRequest) -> None:
    transport = request.transport
    if transport is not None:
        transport.abort()
