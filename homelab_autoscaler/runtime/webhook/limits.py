"""Size limits for admission reviews, checked before the JSON is decoded.

Tokens are limited as well as bytes, because a two-byte JSON value can take a hundred bytes once it is decoded.
"""

from __future__ import annotations

import re
from itertools import islice
from typing import Final

BODY_LIMIT: Final = 7 * 1024 * 1024
"""Enough for the old and the new version of the largest object that the API server accepts."""
SMALL_BODY: Final = 128 * 1024
"""A body up to this size is read without waiting for other requests."""
TOKEN_LIMIT: Final = 100_000
SMALL_TOKEN_COUNT: Final = 5_000

_TOKEN: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?|[\[{,]')
_UID: Final = re.compile(rb'"uid":\s*"([\w-]+)"')


def count_tokens(body: bytes) -> int:
    """Count the strings, arrays, objects and commas in a JSON text. Stop at `TOKEN_LIMIT + 1`."""
    return sum(1 for _ in islice(_TOKEN.finditer(body), TOKEN_LIMIT + 1))


def leading_uid(body: bytes) -> str:
    """Return the review's uid without decoding it, or "". The API server writes the uid before the objects."""
    uid_match = _UID.search(body, 0, 1024)
    return uid_match[1].decode() if uid_match else ""
