"""A page whose opening is sent before the rest is made: a browser fetches style and script meanwhile."""

from __future__ import annotations

import zlib
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.runtime.http import Request, Response
from homelab_autoscaler.runtime.http.encoding import accepts_gzip

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

HTML: Final = "text/html; charset=utf-8"


def early_response(request: Request, opening: bytes, rest: Callable[[], bytes]) -> Response:
    """Both as one body, compressed if the reader can take that."""
    packed = accepts_gzip(request)

    def chunks() -> Iterator[bytes]:
        packer = zlib.compressobj(level=3, wbits=16 + zlib.MAX_WBITS) if packed else None
        yield packer.compress(opening) + packer.flush(zlib.Z_SYNC_FLUSH) if packer else opening
        yield packer.compress(rest()) + packer.flush() if packer else rest()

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
