"""Runs many seeds and prints a summary. With a single seed, it also prints the timeline."""

# ruff: noqa: T201 - a command line tool

from __future__ import annotations

import argparse
import sys
from collections import defaultdict

import failure_log

from virtual.combinations.run import run_seed


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m virtual.combinations", description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    parser.add_argument("--opt-in", action="store_true", help="add the features that a Group has to enable")
    parser.add_argument("--keep-off", action="store_true", help="let users keep machines off")
    arguments = parser.parse_args()
    seeds_by_guarantee = defaultdict(list)
    for seed in range(arguments.first, arguments.first + arguments.count):
        result = run_seed(seed, opt_in=arguments.opt_in, keep_off=arguments.keep_off)
        if arguments.count == 1:
            print(result.timeline)
        elif result.violations:
            failure = "\n".join(f"seed {seed}: {line.splitlines()[0]}" for line in result.violations)
            failure_log.record("combinations", failure)
            print(failure, flush=True)
        for guarantee in result.guarantees:
            seeds_by_guarantee[guarantee].append(seed)
    for guarantee, seeds in sorted(seeds_by_guarantee.items()):
        print(f"{guarantee} is violated by {len(seeds)} of {arguments.count} seeds: {seeds}")
    return int(bool(seeds_by_guarantee))


if __name__ == "__main__":
    sys.exit(main())
