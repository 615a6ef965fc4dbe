"""Reading annotations: whoever may write a slot can have written anything into them.

Each reader gives None for what is none of ours. What it does give can be computed with: instants have a timezone and
stay far from the ends of the calendar, numbers are finite and of a size that something of ours could have written.
"""

from __future__ import annotations

import json
import math
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, Final, TypeGuard

from homelab_api.meta import MAX_SCALAR_LENGTH, parse_duration

_EARLIEST: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LATEST: Final = datetime(2970, 1, 1, tzinfo=UTC)
_LONGEST: Final = 30 * 86400.0
_DIGITS: Final = 9
_MAX_JSON_LENGTH: Final = 64 * 1024
_MAX_JSON_DEPTH: Final = 8


def parse_json(text: str) -> Any:
    """Parse the JSON in an annotation. The result is shallow enough to print and compare safely.

    Raises:
        ValueError: the text is not JSON, is too long, or is nested too deeply.
    """
    if len(text) > _MAX_JSON_LENGTH:
        raise ValueError(f"the JSON has more than {_MAX_JSON_LENGTH} characters")
    with suppress(RecursionError):
        value = json.loads(text)
        if _is_within_depth(value, _MAX_JSON_DEPTH):
            return value
    raise ValueError(f"the JSON is nested more than {_MAX_JSON_DEPTH} levels deep")


def _is_within_depth(value: object, levels: int) -> bool:
    if not isinstance(value, dict | list):
        return True
    children = value.values() if isinstance(value, dict) else value
    return levels > 0 and all(_is_within_depth(child, levels - 1) for child in children)


def _is_short_text(value: object) -> TypeGuard[str]:
    return isinstance(value, str) and len(value) <= MAX_SCALAR_LENGTH


def instant(text: object) -> datetime | None:
    """An instant in ISO 8601 with its timezone."""
    try:
        found = datetime.fromisoformat(text) if _is_short_text(text) else None
    except ValueError:
        return None
    if found is None or found.tzinfo is None:
        return None
    return found if _EARLIEST <= found <= _LATEST else None


def seconds(text: object) -> float | None:
    """A length of time of at most thirty days."""
    try:
        found = float(text) if _is_short_text(text) else math.nan
    except ValueError:
        return None
    return found if 0 <= found <= _LONGEST else None


def duration(text: object) -> timedelta | None:
    """A duration as fields have it, like `12m10s`, of at most thirty days."""
    try:
        found = parse_duration(text) if isinstance(text, str) else None
    except ValueError:
        return None
    return found if found is not None and found.total_seconds() <= _LONGEST else None


def count(value: object) -> int | None:
    """A whole number from 0 on, as text or as a number."""
    text = str(value) if isinstance(value, int) and not isinstance(value, bool) and abs(value) < 10**_DIGITS else value
    if not isinstance(text, str) or not text.isascii() or not text.isdigit() or len(text) > _DIGITS:
        return None
    return int(text)
