"""Prints benchmark results next to their bars."""

import math
import os
import sys
from typing import TYPE_CHECKING

import failure_log

if TYPE_CHECKING:
    from collections.abc import Sequence

BRIEF = os.environ.get("BRIEF") == "1"
"""Run at the smallest size. Only bars of zero, which count errors, apply at that size."""


def report(
    title: str, value: float, bar: float, unit: str = "", *, strict: bool = False, at_least: bool = False
) -> None:
    """Print a measured value and its bar, and record a miss. With `strict`, the value must be below the bar."""
    sign = ">=" if at_least else "<" if strict else "<="
    met = {">=": value >= bar, "<": value < bar, "<=": value <= bar}[sign]
    limit = f"{sign} {bar:g} {unit}"
    measured = f"{value:.{0 if value >= 1000 or not value else 2}f} {unit}"
    line = f"{title:76}{measured:>12}"
    if not BRIEF or bar == 0:
        line += f"   bar {limit:12}{'met' if met else 'MISSED'}"
        if not met:
            failure_log.record("bench", f"{' '.join(sys.argv)}: {line}")
    print(line, flush=True)


def describe_saving(hours: float, *, always_on: float, bound: float, ideal: float) -> str:
    """Compare machine hours with the lower bound, which has no idle timeout, and with the ideal that has one."""
    return (
        f"  {(always_on - hours) / (always_on - bound):.1%} of the possible saving: "
        f"{hours:.2f} machine hours instead of {always_on:.0f}\n"
        f"  {hours / bound:.3f} times the lower bound of {bound:.2f}\n"
        f"  {hours / ideal:.3f} times the ideal with idle timeout of {ideal:.2f}"
    )


def percentile(values: Sequence[float], percent: int) -> float:
    """Return the nearest-rank percentile. For small samples this is the maximum."""
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]
