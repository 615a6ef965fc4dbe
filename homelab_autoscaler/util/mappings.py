"""Combines nested mappings."""

from typing import Any


def merge(base: dict[str, Any], fields: dict[str, Any]) -> dict[str, Any]:
    """Return `base` with `fields`. Mappings are merged, and other values are replaced.

    Unlike in a JSON merge patch, None is kept as a value. Two patches can therefore be merged into one.
    """
    return base | {
        key: merge(base[key], value) if isinstance(value, dict) and isinstance(base.get(key), dict) else value
        for key, value in fields.items()
    }
