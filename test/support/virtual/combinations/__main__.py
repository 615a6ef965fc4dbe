"""Runs many seeds and prints a summary. With a single seed, it also prints the timeline."""

# ruff: noqa: T201 - a command line tool

import argparse
import gc
import sys
from collections import Counter, defaultdict

import failure_log

from virtual.combinations.household.person import EXAMPLES
from virtual.combinations.run import run_household, run_seed


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m virtual.combinations", description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    parser.add_argument("--opt-in", action="store_true", help="add the features that a Group has to enable")
    parser.add_argument("--keep-off", action="store_true", help="let users keep machines off")
    parser.add_argument("--household", action="store_true", help="run the simulated household instead")
    parser.add_argument("--example", action="append", choices=EXAMPLES, help="for the household (default: all)")
    arguments = parser.parse_args()
    gc.set_threshold(50_000)  # The record of a run makes each collection slow.
    counts: Counter[str] = Counter()
    seeds_by_guarantee = defaultdict(list)
    for seed in range(arguments.first, arguments.first + arguments.count):
        if arguments.household:
            result = run_household(seed, arguments.example or EXAMPLES)
        else:
            result = run_seed(seed, opt_in=arguments.opt_in, keep_off=arguments.keep_off)
        counts.update(result.counts)
        if arguments.count == 1:
            print(result.timeline)
        elif result.violations:
            failure = "\n".join(f"seed {seed}: {line.splitlines()[0]}" for line in result.violations)
            failure_log.record("combinations", f"{failure}\n{result.timeline}")
            print(f"{result.timeline}\n{failure}" if arguments.household else failure, flush=True)
        for guarantee in result.guarantees:
            seeds_by_guarantee[guarantee].append(seed)
    for guarantee, seeds in sorted(seeds_by_guarantee.items()):
        print(f"{guarantee} is violated by {len(seeds)} of {arguments.count} seeds: {seeds}")
    if counts:
        print(", ".join(f"{name}: {count}" for name, count in sorted(counts.items())))
    missing = [name for name, count in counts.items() if not count and arguments.count > 1]
    if missing:
        print(f"These never happened, so run more seeds: {', '.join(missing)}")
    return int(bool(seeds_by_guarantee or missing))


if __name__ == "__main__":
    sys.exit(main())
