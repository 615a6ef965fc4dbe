"""What a review would take once it is decoded, told without decoding it: a value of two bytes becomes a hundred."""

from __future__ import annotations

import re
from itertools import islice
from typing import Final

BODY_LIMIT: Final = 7 * 1024 * 1024
"""Two states of an object of the server's largest size, and some."""
SMALL_BODY: Final = 128 * 1024
"""Bytes that each connection may hold, whatever the others do."""
TOKEN_LIMIT: Final = 100_000
FEW_TOKENS: Final = 5_000

_TOKEN: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|[\[{,]')
_UID: Final = re.compile(rb'"uid":\s*"([\w-]+)"')


def tokens(body: bytes) -> int:
    """Strings, lists, objects and commas of a JSON text, counted to one beyond `TOKEN_LIMIT`."""
    return sum(1 for _ in islice(_TOKEN.finditer(body), TOKEN_LIMIT + 1))


def leading_uid(body: bytes) -> str:
    """The uid of a review, which an API server writes before its objects; "" if it is not there."""
    found = _UID.search(body, 0, 1024)
    return found[1].decode() if found else ""
