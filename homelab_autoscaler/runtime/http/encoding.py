"""Sending less: nothing to a client that has the body already, gzip to one that takes it."""

from __future__ import annotations

import hashlib
import re
import zlib
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.http.messages import Request

_WORTH_COMPRESSING: Final = 1024
_LEVEL: Final = 4
_GZIP_FRAME: Final = 16 + zlib.MAX_WBITS
_GZIP: Final = re.compile(r"gzip(;q=(1|0\.0*[1-9])[.\d]*)?")


def encode(request: Request, body: bytes) -> tuple[int, bytes, dict[str, str]]:
    """Status, body and further headers with which a successful answer goes to this client."""
    tag = f'"{hashlib.sha256(body).hexdigest()[:24]}"'
    # Weak, since it stands for both encodings.
    headers = {"ETag": f"W/{tag}", "Vary": "Accept-Encoding"}
    if {tag, f"w/{tag}", "*"} & _listed(request, "if-none-match"):
        return HTTPStatus.NOT_MODIFIED, b"", headers
    if len(body) >= _WORTH_COMPRESSING and accepts_gzip(request):
        return HTTPStatus.OK, zlib.compress(body, _LEVEL, _GZIP_FRAME), headers | {"Content-Encoding": "gzip"}
    return HTTPStatus.OK, body, headers


def accepts_gzip(request: Request) -> bool:
    """Whether the client takes a compressed body."""
    return any(map(_GZIP.fullmatch, _listed(request, "accept-encoding")))


def _listed(request: Request, header: str) -> set[str]:
    return set(request.headers.get(header, "").lower().replace(" ", "").split(","))
