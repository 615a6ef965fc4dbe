"""A pytest plugin that divides the tests into the short, slow and exhaustive suites. See docs/contributing/testing.md.

Every test is in exactly one suite. Markers decide which. The cases of a matrix are ranked by their parameter IDs.
"""

import math
import zlib
from collections import defaultdict
from collections.abc import Iterator

import pytest

SLOW_SHARE = 1 / 16
"""The share of each matrix that the short and slow suites run together."""


def pytest_addoption(parser):
    parser.addoption("--suite", choices=("short", "slow", "exhaustive"), help="run only this suite (default: all)")


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: too slow for the short suite that `make test` runs")
    config.addinivalue_line("markers", "exhaustive: too slow for CI, so only the exhaustive suite runs it")
    config.addinivalue_line(
        "markers", "matrix(short=1): many costly cases of one test, of which the short suite runs only `short`"
    )


def pytest_collection_modifyitems(config, items):
    if requested := config.getoption("suite"):
        suites = dict(_assign_suites(items))
        config.hook.pytest_deselected(items=[item for item in items if suites[item] != requested])
        items[:] = [item for item in items if suites[item] == requested]


def _assign_suites(items: list[pytest.Function]) -> Iterator[tuple[pytest.Function, str]]:
    matrices = defaultdict(list)
    for item in items:
        if item.get_closest_marker("exhaustive"):
            yield item, "exhaustive"
        elif item.get_closest_marker("matrix"):
            matrices[item.function].append(item)
        else:
            yield item, "slow" if item.get_closest_marker("slow") else "short"
    for cases in matrices.values():
        # A checksum mixes the parameter values, and it stays the same when the test is renamed or moved.
        cases.sort(key=lambda case: zlib.crc32(case.callspec.id.encode()))
        for index, case in enumerate(cases):
            if index < case.get_closest_marker("matrix").kwargs.get("short", 1):
                yield case, "slow" if case.get_closest_marker("slow") else "short"
            else:
                yield case, "slow" if index < math.ceil(len(cases) * SLOW_SHARE) else "exhaustive"
