"""Parses Kubernetes quantities, such as `3900m` and `64Gi`."""

import re
from decimal import Decimal
from typing import TYPE_CHECKING, Final

from homelab_api.meta import MAX_SCALAR_LENGTH, abbreviate

if TYPE_CHECKING:
    from collections.abc import Mapping

# A Kubernetes quantity. The groups are the number, and then either an exponent (`e3`) or a unit (`Gi`, `m`).
# The exponent has at most two digits, as in the CRDs, because Decimal and Cluster Autoscaler fail on huge exponents.
_QUANTITY: Final = re.compile(
    r"([+-]?(?:[0-9]+(?:[.][0-9]*)?|[.][0-9]+))(?:([eE][+-]?[0-9]{1,2})|([KMGTPE]i|[numkMGTPE]))?"
)
_BINARY_SUFFIXES: Final = {f"{prefix}i": Decimal(1024) ** power for power, prefix in enumerate("KMGTPE", 1)}
_DECIMAL_SUFFIXES: Final = {
    prefix: Decimal(10) ** power for prefix, power in zip("numkMGTPE", (-9, -6, -3, 3, 6, 9, 12, 15, 18), strict=True)
}


def parse_quantity(text: str) -> Decimal:
    """Parse a Kubernetes quantity, for example "3900m".

    Raises:
        ValueError: The text is not a quantity.
    """
    match = _match_quantity(text)
    if match is None:
        raise ValueError(
            f'"{abbreviate(text)}" is not a quantity: use a number with an optional unit, such as "16", "3900m" or '
            '"64Gi"'
        )
    number, exponent, unit = match.groups()
    if exponent:
        return Decimal(number + exponent)
    return Decimal(number) * (_BINARY_SUFFIXES.get(unit) or _DECIMAL_SUFFIXES.get(unit) or Decimal(1))


def _match_quantity(text: str) -> re.Match[str] | None:
    return _QUANTITY.fullmatch(text) if len(text) <= MAX_SCALAR_LENGTH else None


def valid_quantities(resources: Mapping[str, str]) -> dict[str, str]:
    """Return only the valid quantities. One invalid value makes the autoscaler reject the whole node.

    The validating webhook reports invalid values to the user.
    """
    return {name: text for name, text in resources.items() if _match_quantity(text)}
