"""Parses and formats Kubernetes quantities such as `500m`, `16Gi` and `1e3`, using exact arithmetic."""

import math
import re
from fractions import Fraction
from typing import Final

_SUFFIXES: Final = {
    "": Fraction(1),
    "n": Fraction(1, 10**9),
    "u": Fraction(1, 10**6),
    "m": Fraction(1, 1000),
    **{letter: Fraction(1000 ** (power + 1)) for power, letter in enumerate("kMGTPE")},
    **{f"{letter}i": Fraction(1024 ** (power + 1)) for power, letter in enumerate("KMGTPE")},
}
_KIBI: Final = 1024
_MAX_EXPONENT: Final = 999
_DECIMAL_SUFFIXES: Final = ("n", "u", "m", "", "k", "M", "G", "T", "P", "E")
_PATTERN: Final = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+))(?:([eE][+-]?\d+)|([numkMGTPE]|[KMGTPE]i))?")


def parse_quantity(value: str | float) -> Fraction:
    """Return the value of a quantity in its base unit, such as cores or bytes.

    Raises:
        ValueError: The text is not a valid quantity.
    """
    match = _PATTERN.fullmatch(str(value).strip())
    if match is None:
        raise ValueError(f'quantity "{value}" is invalid. Use a number with a unit, such as "500m" or "16Gi"')
    number, exponent, suffix = match.groups()
    if exponent is not None and abs(int(exponent[1:])) > _MAX_EXPONENT:
        raise ValueError(f'quantity "{value}" is too large or too small to be counted: write at most e{_MAX_EXPONENT}')
    return Fraction(number + (exponent or "")) * _SUFFIXES[suffix or ""]


def canonical_quantity(text: str) -> str:
    """Return a quantity in the canonical form that the API server stores.

    That form uses the largest suffix that needs no fraction, in the notation of the input (binary, decimal or
    exponent). For example, `1024Mi` becomes `1Gi`, `0.5` becomes `500m` and `1000m` becomes `1`. Precision beyond one
    billionth is rounded up.

    Raises:
        ValueError: The text is not a valid quantity.
    """
    value = parse_quantity(text)
    # A binary suffix is kept only for whole numbers of at least 1Ki. Other values get a decimal suffix.
    if re.search(r"[KMGTPE]i$", text) and abs(value) >= _KIBI and value.denominator == 1:
        power = max(power for power in range(7) if value % _KIBI**power == 0)
        return f"{value // _KIBI**power}{'KMGTPE'[power - 1] + 'i' if power else ''}"
    nanos = math.ceil(abs(value) * 10**9) * (-1 if value < 0 else 1)
    if nanos == 0:
        return "0"
    power = max(power for power in range(10) if nanos % 1000**power == 0)
    if re.search(r"[eE][+-]?\d+$", text):
        exponent = 3 * (power - 3)  # `power` counts factors of 1000, starting at 1e-9.
        return f"{nanos // 1000**power}" + (f"e{exponent}" if exponent else "")
    return f"{nanos // 1000**power}{_DECIMAL_SUFFIXES[power]}"
