"""Play a family's week with the NAS example, and measure which share of the possible saving the operator achieves.

Run: make bench BENCH=family [ARGS="seed ..."]. docs/reference/performance.md describes the method.
The results do not depend on the speed of the computer.
"""

import sys
from collections import Counter
from typing import TYPE_CHECKING

from observed.table import BRIEF, percentile, report
from virtual.combinations.household.family import BOOT_SECONDS, MAX_DAILY_USES, STOP_SECONDS, play_days
from virtual.workload import DAY, HOUR, MINUTE

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from virtual.combinations.household.family import Boot, Span, Week

SAVING_BAR = 90
FALSE_WAKES_BAR = 3
DAYS = 1 if BRIEF else 7


def covered_seconds(spans: Iterable[Span], start: float, end: float) -> float:
    """Return how many seconds from `start` to `end` are in at least one of the spans."""
    total = 0.0
    for first, last in sorted(spans):
        total += max(0, min(last, end) - max(first, start))
        start = max(start, last)
    return total


def needed_spans(week: Week) -> list[Span]:
    """Return each use and task, with a boot before it and a shutdown after it."""
    return [(start - BOOT_SECONDS, end + STOP_SECONDS) for start, end in week.uses + week.tasks]


def explain_gap(boots: Sequence[Boot], needed: Sequence[Span]) -> Counter[str]:
    """Return the seconds with power that are not part of the lower bound, by their place in a boot."""
    gap: Counter[str] = Counter()
    for boot in boots:
        inside = [span for span in needed if span[0] < boot.off and span[1] > boot.on]
        if not inside:
            gap["boots without a use or task"] += boot.off - boot.on
            continue
        first = max(boot.on, min(start for start, _ in inside))
        last = min(boot.off, max(end for _, end in inside))
        gap["before the first use or task of a boot"] += first - boot.on
        gap["between uses and tasks"] += last - first - covered_seconds(inside, first, last)
        gap["after the last use or task of a boot"] += boot.off - last
    return gap


def measure(title: str, seed: int, min_daily_uses: int = 0) -> None:
    """Play one week and report the results."""
    week = play_days(seed, DAYS, min_daily_uses)
    needed, always_on = needed_spans(week), DAYS * DAY
    powered = sum(boot.off - boot.on for boot in week.boots)
    bound = covered_seconds(needed, 0, always_on)
    print(f"{title}: {len(week.uses)} uses, {len(week.tasks)} tasks, {week.imports} imports")
    print(f"  {powered / HOUR:.1f} machine hours in {len(week.boots)} boots, lower bound {bound / HOUR:.1f}")
    for cause, seconds in explain_gap(week.boots, needed).most_common():
        print(f"    {seconds / MINUTE:+6.0f} min  {cause}")
    if week.waits:
        print(f"  uses wait: median {percentile(week.waits, 50):.0f} s, max {max(week.waits):.0f} s")
    for problem in week.unserved + week.problems:
        print(f"  {problem}")
    report(f"uses and tasks that were missed or cut short, {title}", len(week.unserved), 0)
    report(f"violations of the household's rules, {title}", len(week.problems), 0)
    false_wakes = sum(boot.is_false and boot.on > DAY for boot in week.boots)
    report(f"false wakes after the first day, {title}", false_wakes, FALSE_WAKES_BAR)
    saving = 100 * (always_on - powered) / (always_on - bound)
    report(f"share of the possible saving, {title}", saving, SAVING_BAR, "%", at_least=True)


def main() -> None:
    seeds = [int(argument) for argument in sys.argv[1:]] or ([1] if BRIEF else [1, 2, 3])
    for seed in seeds:
        measure(f"week {seed}", seed)
    measure(f"busy week {seeds[0]}", seeds[0], MAX_DAILY_USES)
