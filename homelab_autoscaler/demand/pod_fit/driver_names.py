"""Finds the DRA drivers that a CEL device selector names. It evaluates nothing. See docs/design/pod-fit.md."""

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

type Drivers = frozenset[str] | None
"""The drivers of which a device must have one. None allows every driver."""

_MAX_LENGTH: Final = 10 * 1024
"""The API server's limit for an expression."""
_MAX_DEPTH: Final = 8
_TOKEN: Final = re.compile(r"""//.*|"[^"]*"|'[^']*'|&&|\|\||\w+|\S""")
_UNSUPPORTED_STRING: Final = re.compile(r"\\|\"\"\"|'''")
"""With escapes or triple quotes, `_TOKEN` would not find the end of a string."""
_NAME: Final = r"""["']([-.\w]+)["']"""
_COMPARISON: Final = re.compile(
    rf"device\.driver=={_NAME}|{_NAME}==device\.driver|device\.driverin\[{_NAME}(,{_NAME})*]"
)
_DEPTH_CHANGE: Final = dict.fromkeys("([{", 1) | dict.fromkeys(")]}", -1)


def selected_drivers(expression: str) -> Drivers:
    """Return the drivers for which the expression can be true. If in doubt, that is every driver."""
    if len(expression) > _MAX_LENGTH or _UNSUPPORTED_STRING.search(expression):
        return None
    return _drivers_of([token for token in _TOKEN.findall(expression) if not token.startswith("//")], _MAX_DEPTH)


def common_drivers(conditions: Iterable[Drivers]) -> Drivers:
    """Return the drivers that meet all conditions."""
    named = [drivers for drivers in conditions if drivers is not None]
    return frozenset.intersection(*named) if named else None


def any_drivers(alternatives: Iterable[Drivers]) -> Drivers:
    """Return the drivers that meet at least one condition."""
    found: frozenset[str] = frozenset()
    for drivers in alternatives:
        if drivers is None:
            return None
        found |= drivers
    return found


def _drivers_of(tokens: list[str], depth: int) -> Drivers:
    if not depth or len(_split(tokens, "?")) > 1:
        return None
    for operator, combine in (("||", any_drivers), ("&&", common_drivers)):
        if len(operands := _split(tokens, operator)) > 1:
            return combine(_drivers_of(operand, depth - 1) for operand in operands)
    if tokens[:1] == ["("] and _split(tokens, ")") == [tokens[:-1], []]:
        return _drivers_of(tokens[1:-1], depth - 1)
    text = "".join(tokens)
    return frozenset(re.findall(_NAME, text)) if _COMPARISON.fullmatch(text) else None


def _split(tokens: list[str], separator: str) -> list[list[str]]:
    """Split at each separator after which no bracket is open."""
    parts: list[list[str]] = [[]]
    depth = 0
    for token in tokens:
        depth += _DEPTH_CHANGE.get(token, 0)
        if token == separator and not depth:
            parts.append([])
        else:
            parts[-1].append(token)
    return parts
