"""A page whose opening is sent before the rest is made: a browser fetches style and script meanwhile."""

from __future__ import annotations

import zlib
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.runtime.http import Request, Response
from homelab_autoscaler.runtime.http.encoding import accepts_gzip

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_log = structlog.get_logger("homelab_autoscaler.page")

HTML: Final = "text/html; charset=utf-8"
_FAILED: Final = (
    b'<main><section class="card lead"><h1>This could not be shown</h1><p>The log says why.</section></main>'
)


def early_response(request: Request, opening: bytes, rest: Callable[[], bytes]) -> Response:
    """Both as one body, compressed if the reader can take that."""
    packed = accepts_gzip(request)

    def chunks() -> Iterator[bytes]:
        packer = zlib.compressobj(level=3, wbits=16 + zlib.MAX_WBITS) if packed else None
        yield packer.compress(opening) + packer.flush(zlib.Z_SYNC_FLUSH) if packer else opening
        try:
            body = rest()
        except Exception:  # noqa: BLE001 - the status is sent already, and an empty page would look like an empty pool
            _log.exception("the page could not be rendered")
            body = _FAILED
        yield packer.compress(body) + packer.flush() if packer else body

    headers = {"Vary": "Accept-Encoding"} | ({"Content-Encoding": "gzip"} if packed else {})
    return Response(HTTPStatus.OK, HTML, _Chunks(chunks()), headers)


class _Chunks:
    """A Stream that always has its next chunk."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks = chunks
        self._wake: Callable[[], None] = lambda: None

    def on_ready(self, wake: Callable[[], None]) -> None:
        self._wake = wake

    def take(self) -> bytes | None:
        self._wake()
        return next(self._chunks, None)

    def close(self) -> None:
        """It holds nothing."""
