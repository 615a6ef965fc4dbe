"""The provider's port. It authenticates clients with mutual TLS and forwards their bytes to grpcio on a Unix socket.

A client of this port can power machines off. If grpcio served the port, unfinished handshakes could use up its
connection limit and lock out Cluster Autoscaler.
"""

import asyncio
import threading
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any, Final

from hyperframe.exceptions import HyperframeError
from hyperframe.frame import Frame, SettingsFrame

from homelab_autoscaler.runtime.http.accept import RECEIVE_BUFFER_BYTES, Acceptor, open_transport

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import AsyncIterator, Callable

    from homelab_autoscaler.runtime.stop import StopSignal

CLIENT_NAME: Final = "cluster-autoscaler"
"""The common name that a client certificate must have."""
MAX_HANDSHAKES: Final = 32
MAX_CLIENTS: Final = 8
"""The limit for authenticated connections."""
MAX_UNACKNOWLEDGED_BYTES: Final = 64 * 1024
# https://www.rfc-editor.org/rfc/rfc9113#section-3.4 and #section-4.1
_PREFACE_BYTES: Final = 24
_FRAME_HEADER_BYTES: Final = 9


class Gateway:
    """Forwards the connections of authenticated clients. The port is bound on construction.

    Args:
        address: `host:port` or `:port`.
        backend: The path of the Unix socket.
        tls: Returns the TLS context for a new connection.

    Raises:
        ValueError: The address is invalid.
        OSError: The address is in use or does not belong to this host.
    """

    def __init__(self, address: str, backend: str, tls: Callable[[], ssl.SSLContext]) -> None:
        self._backend = backend
        self._tls = tls
        self._lock = threading.Lock()
        self._rejections = (0, "")
        self._client_count = 0
        self._acceptor = Acceptor(address, MAX_HANDSHAKES)
        self.port = self._acceptor.port

    def run(self, stop: StopSignal) -> None:
        """Serve until `stop` is set."""
        asyncio.run(self._acceptor.serve(stop, self._serve_client))

    def pop_rejections(self) -> tuple[int, str]:
        """Return the number of connections that were rejected since the previous call, and the most recent reason."""
        with self._lock:
            rejections, self._rejections = self._rejections, (0, "")
        return rejections

    def _record_rejection(self, reason: str) -> None:
        with self._lock:
            self._rejections = (self._rejections[0] + 1, reason)

    async def _serve_client(self, connection: socket.socket) -> None:
        reader = asyncio.StreamReader(RECEIVE_BUFFER_BYTES)
        protocol = asyncio.StreamReaderProtocol(reader)
        try:
            transport = await open_transport(connection, protocol, self._tls())
        except OSError as error:
            self._record_rejection(str(error) or "the client closed the connection during the TLS handshake")
            return
        try:
            if CLIENT_NAME not in _names(transport.get_extra_info("peercert") or {}):
                self._record_rejection(f'the client certificate does not have the name "{CLIENT_NAME}"')
            elif self._client_count >= MAX_CLIENTS:
                self._record_rejection(f"{MAX_CLIENTS} clients are already connected")
            else:
                self._acceptor.exempt(connection)
                # Keep the writer until the transport is closed below. Freeing it earlier causes a ResourceWarning.
                writer = asyncio.StreamWriter(transport, protocol, reader, asyncio.get_running_loop())
                await self._forward(reader, writer)
                if transport.is_closing():  # A stopping server waits for this task, and so for the TLS shutdown.
                    with suppress(OSError):
                        await writer.wait_closed()
        finally:
            if not transport.is_closing():
                transport.abort()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._client_count += 1
        try:
            with suppress(OSError):  # grpcio has stopped.
                backend_reader, backend_writer = await asyncio.open_unix_connection(self._backend)
                await asyncio.gather(_copy(_client_data(reader), backend_writer), _copy(_data(backend_reader), writer))
        finally:
            self._client_count -= 1


async def _copy(source: AsyncIterator[bytes], target: asyncio.StreamWriter) -> None:
    """Copy until either connection ends, and then close `target`."""
    with closing(target), suppress(OSError, asyncio.IncompleteReadError, HyperframeError):
        async for data in source:
            target.write(data)
            await target.drain()


async def _data(reader: asyncio.StreamReader) -> AsyncIterator[bytes]:
    while data := await reader.read(RECEIVE_BUFFER_BYTES):
        yield data


async def _client_data(reader: asyncio.StreamReader) -> AsyncIterator[bytes]:
    """Yield a client's bytes. End early if the client sends many without acknowledging the server's HTTP/2 settings.

    grpcio applies its header limit only after the acknowledgement. Until then, one request can take over 100 MiB.
    """
    yield await reader.readexactly(_PREFACE_BYTES)
    total, is_acknowledged = 0, False
    while not is_acknowledged:
        header = await reader.readexactly(_FRAME_HEADER_BYTES)
        frame, length = Frame.parse_frame_header(memoryview(header))
        total += _FRAME_HEADER_BYTES + length
        if total > MAX_UNACKNOWLEDGED_BYTES:
            return
        yield header + await reader.readexactly(length)
        is_acknowledged = isinstance(frame, SettingsFrame) and "ACK" in frame.flags
    async for data in _data(reader):
        yield data


def _names(certificate: dict[str, Any]) -> set[str]:
    """Return the common names of a certificate in the format of `SSLSocket.getpeercert`."""
    return {value for part in certificate.get("subject", ()) for kind, value in part if kind == "commonName"}
