"""Parse annotation values, which are untrusted because any user who can edit the object can set them.

The scalar parsers return None for an invalid value. Valid results are safe for arithmetic: times have a time zone and
are far from the limits of `datetime`, and numbers are finite and bounded.
"""

import re
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from typing import Any, Final, TypeGuard

import orjson

from homelab_api.meta import MAX_SCALAR_LENGTH, parse_duration

_MIN_TIME: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MAX_TIME: Final = datetime(2970, 1, 1, tzinfo=UTC)
_MAX_SECONDS: Final = 30 * 86400.0
_MAX_DIGITS: Final = 9
MAX_JSON_LENGTH: Final = 64 * 1024
_MAX_JSON_DEPTH: Final = 8
MAX_TEXT_LENGTH: Final = 1024
_NAME: Final = re.compile(r"([a-z0-9][-a-z0-9.]{0,252})?")


def parse_json(text: str, max_length: int = MAX_JSON_LENGTH) -> Any:
    """Parse the JSON in an annotation. The result is shallow enough to print and compare safely.

    Raises:
        ValueError: the text is not JSON, is too long, or is nested too deeply.
    """
    if len(text) > max_length:
        raise ValueError(f"the JSON has more than {max_length} characters")
    # Unlike the json module, orjson rejects NaN and lone surrogates, which could not be written back.
    value = orjson.loads(text)
    if not _is_within_depth(value, _MAX_JSON_DEPTH):
        raise ValueError(f"the JSON is nested more than {_MAX_JSON_DEPTH} levels deep")
    return value


def _is_within_depth(value: object, levels: int) -> bool:
    if not isinstance(value, dict | list):
        return True
    children = value.values() if isinstance(value, dict) else value
    return levels > 0 and all(_is_within_depth(child, levels - 1) for child in children)


def _is_short_text(value: object) -> TypeGuard[str]:
    return isinstance(value, str) and len(value) <= MAX_SCALAR_LENGTH


def read_time(text: object) -> datetime | None:
    """Parse an ISO 8601 time that includes a time zone."""
    if not _is_short_text(text):
        return None
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        return None
    if parsed.tzinfo is None:
        return None
    return parsed if _MIN_TIME <= parsed <= _MAX_TIME else None


def read_seconds(text: object) -> float | None:
    """Parse a positive, finite number of seconds. The caller must cap it before adding it to a time."""
    if not _is_short_text(text):
        return None
    try:
        parsed = float(text)
    except ValueError:
        return None
    return parsed if 0 < parsed < float("inf") else None


def read_text(value: object) -> str | None:
    """Return a string that is short enough for a status field or a message."""
    return value if isinstance(value, str) and len(value) <= MAX_TEXT_LENGTH else None


def read_name(value: object) -> str | None:
    """Return a string that is empty or can be used as an object's name in a request."""
    return value if isinstance(value, str) and _NAME.fullmatch(value) else None


def read_address(text: object) -> str | None:
    """Return a string that is an IPv4 or IPv6 address."""
    if not _is_short_text(text):
        return None
    try:
        ip_address(text)
    except ValueError:
        return None
    return text


def read_duration(text: object) -> timedelta | None:
    """Parse a duration such as `12m10s`, up to 30 days."""
    if not isinstance(text, str):
        return None
    try:
        parsed = parse_duration(text)
    except ValueError:
        return None
    return parsed if parsed.total_seconds() <= _MAX_SECONDS else None


def read_count(value: object) -> int | None:
    """Parse a non-negative integer of up to nine digits, given as a string or a number."""
    if isinstance(value, int) and not isinstance(value, bool):
        return int(value) if 0 <= value < 10**_MAX_DIGITS else None
    if not isinstance(value, str) or len(value) > _MAX_DIGITS:
        return None
    return int(value) if value.isascii() and value.isdigit() else None
