"""Prints benchmark results next to their bars."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence


def report(title: str, value: float, bar: float, unit: str = "", *, strict: bool = False) -> None:
    """Print a measured value, its bar and whether the bar is met. With `strict`, the value must be below the bar."""
    met = value < bar if strict else value <= bar
    limit = f"{'<' if strict else '<='} {bar:g} {unit}"
    measured = f"{value:.{0 if value >= 1000 or not value else 2}f} {unit}"
    print(f"{title:76}{measured:>12}   bar {limit:12}{'met' if met else 'MISSED'}", flush=True)


def percentile(values: Sequence[float], percent: int) -> float:
    """Return the nearest-rank percentile. For small samples this is the maximum."""
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]
