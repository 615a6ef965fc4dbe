"""Prints benchmark results next to their targets."""

from __future__ import annotations

import statistics
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence


@dataclass(frozen=True)
class Target:
    """A measurement's title, target maximum (None for no target) and unit."""

    title: str
    most: float | None
    unit: str


def print_table(targets: Mapping[str, Target], headings: Sequence[str], results: Sequence[Mapping[str, float]]) -> None:
    """Print one column per result and one row per measurement that all results have."""
    print(f"{'':64}" + "".join(f"{head:>14}" for head in headings) + f"{'target':>14}")
    for key, target in targets.items():
        if not all(key in found for found in results):
            continue
        cells = "".join(f"{format_value(found[key], target.unit):>14}" for found in results)
        limit = "-" if target.most is None else f"<= {format_value(target.most, target.unit)}"
        print(f"{target.title:64}{cells}{limit:>14}")


def format_value(value: float, unit: str) -> str:
    """Format a value with its unit."""
    return f"{value:.3g} {unit}" if value < 1000 else f"{value:.0f} {unit}"


def p95(values: Sequence[float]) -> float:
    """Return the 95th percentile."""
    return statistics.quantiles(values, n=20)[18] if len(values) > 1 else values[0]


def percentile(values: Sequence[float], part: float) -> float:
    """Return the quantile `part` (0 to 1). For small samples this can be the maximum."""
    return sorted(values)[min(len(values) - 1, int(len(values) * part))]
