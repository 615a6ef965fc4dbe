"""One HTTP/2 connection of the gRPC server: grpclib's, with bounds on what a client can make us keep or do."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any, Final, cast

import structlog
from grpclib.config import Configuration
from grpclib.encoding.proto import ProtoCodec
from grpclib.protocol import EventsProcessor, H2Protocol
from grpclib.server import Handler
from h2.config import H2Configuration
from h2.errors import ErrorCodes
from hyperframe.frame import GoAwayFrame

from homelab_autoscaler.provider.calls import Caller
from homelab_autoscaler.provider.tls import identities
from homelab_autoscaler.runtime.http import shown

if TYPE_CHECKING:
    from asyncio import BaseTransport, Transport
    from collections.abc import Callable

    from grpclib.events import _DispatchServerEvents
    from grpclib.protocol import Connection, Stream
    from h2.events import DataReceived, Event

    Tables = Callable[[Caller], dict[str, Any]]

log = structlog.get_logger(__name__)

MESSAGE_LIMIT: Final = 4 * 1024 * 1024
"""Bytes of a request, as in every gRPC server that is not told otherwise."""
_FRAMING: Final = 5
_UNREAD_LIMIT: Final = 1024 * 1024
"""Bytes that wait for a client which does not read them. Answers wait earlier: it is acknowledgements that add up."""
_UNFINISHED_LIMIT: Final = 256 * 1024
"""Bytes that may arrive without making up a frame or the headers of a call; those that are in order are far shorter."""
_PEER_UNKNOWN: Final = "unknown"


class ProviderConnection(H2Protocol):
    """A connection.

    HTTP/2 itself bounds what arrives unread (64 KiB of a connection) and the calls at once (100). Here are bounded a
    request's length, what is sent and not read, and frames that nobody asked for.

    Args:
        tables: gives the handlers for the caller at the other end.
        dispatch: grpclib's events.
        opened: told when it can carry calls.
        closed: told when it is over.
    """

    processor: _Events

    def __init__(
        self,
        tables: Tables,
        dispatch: _DispatchServerEvents,
        opened: Callable[[ProviderConnection], None],
        closed: Callable[[ProviderConnection], None],
    ) -> None:
        self._tables = tables
        self._opened = opened
        self._closed = closed
        self._transport: Transport | None = None
        self._unfinished = 0
        self._calls = _Calls({}, ProtoCodec(), None, dispatch)
        super().__init__(self._calls, Configuration().__for_server__(), _CONFIGURATION)

    @property
    def made_calls(self) -> bool:
        """Whether it ever carried a call."""
        return self._calls.last_stream > 0

    @property
    def idle(self) -> bool:
        """Whether nothing is being answered on it."""
        return self._calls.check_closed()

    def connection_made(self, transport: BaseTransport) -> None:
        """Begin; the other side is known from now on."""
        super().connection_made(transport)
        self._transport = cast("Transport", transport)
        self.processor = _Events(self._calls, self.connection)
        tls = transport.get_extra_info("ssl_object")
        peer = transport.get_extra_info("peername")
        where = shown(peer[0], peer[1]) if isinstance(peer, tuple) else _PEER_UNKNOWN
        self._calls.mapping = self._tables(Caller(where, identities(tls.getpeercert() if tls else None)))
        self._opened(self)

    def data_received(self, data: bytes) -> None:
        """Take what arrived; what cannot be understood at all ends the connection."""
        assert self._transport is not None
        heard = self.processor.heard
        try:
            super().data_received(data)
        except Exception as error:  # noqa: BLE001 - a client's bytes must not be able to do more than this
            log.info("connection ended: what arrived is no HTTP/2", error=repr(error))
            self.abort()
        self._unfinished = 0 if self.processor.heard != heard else self._unfinished + len(data)
        if self._unfinished > _UNFINISHED_LIMIT:
            log.info("connection ended: the client sends a frame that does not end")
            self.abort()
        if self._transport.get_write_buffer_size() > _UNREAD_LIMIT:
            log.info("connection ended: the client does not read its answers")
            self.abort()

    def connection_lost(self, exc: BaseException | None) -> None:
        """End what is running."""
        super().connection_lost(exc)
        self._closed(self)

    def say_goodbye(self) -> None:
        """Take no further calls; those that are being answered may end."""
        self._calls.leaving = True
        if self._transport is not None and not self._transport.is_closing():
            # By hand: h2 would let no answer out after its own.
            self._transport.write(GoAwayFrame(0, last_stream_id=self._calls.last_stream).serialize())

    def close(self) -> None:
        """End it; what is written already still goes out."""
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        """End it at once."""
        if self._transport is not None:
            with contextlib.suppress(AttributeError):  # early Python 3.11, of a TLS transport that was closed twice
                self._transport.abort()


_CONFIGURATION: Final = H2Configuration(
    client_side=False,
    header_encoding="ascii",
    validate_outbound_headers=False,
    normalize_outbound_headers=False,
)


class _Calls(Handler):
    """The calls of a connection."""

    leaving = False
    last_stream = 0

    def accept(self, stream: Stream, headers: list[tuple[str, str]], release_stream: Callable[[], Any]) -> None:
        if self.leaving:
            release_stream()
            stream.reset_nowait(ErrorCodes.REFUSED_STREAM)
            return
        self.last_stream = stream.id or 0
        super().accept(stream, headers, release_stream)


class _Events(EventsProcessor):
    """grpclib's, which takes requests of any length and fails at a frame that it does not know."""

    def __init__(self, handler: Handler, connection: Connection) -> None:
        super().__init__(handler, connection)
        self._known = frozenset(self.processors)
        self.heard = 0

    def process(self, event: Event) -> None:
        self.heard += 1
        if event.__class__ in self._known:
            super().process(event)

    def process_data_received(self, event: DataReceived) -> None:
        super().process_data_received(event)
        stream = self.streams.get(event.stream_id)
        if stream is not None and stream.data_received > MESSAGE_LIMIT + _FRAMING and stream.closable:
            # The code that clients read as "resource exhausted".
            stream.reset_nowait(ErrorCodes.ENHANCE_YOUR_CALM)
            stream.__terminated__("the request is too long")
            self.handler.cancel(stream)
