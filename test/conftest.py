"""Settings for all suites. What tests have of a control plane are the fixtures of kube_sandbox.pytest_plugin."""

import os
import zlib
from collections import defaultdict
from itertools import islice

import pytest
from hypothesis import HealthCheck, find, settings
from hypothesis import strategies as st

from homelab_autoscaler.runtime.manager.process import rare_collections

# No test asserts a duration: a busy machine makes an example slow, not wrong.
settings.register_profile("unhurried", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("unhurried")

LONG = 600
"""A test that may take so many seconds is begun early."""


@pytest.fixture(scope="session", autouse=True)
def _rare_collections():
    """Thousands of collected tests are no garbage, and need not be searched for it again and again."""
    # On its first use Hypothesis asks the collector who holds its generator, and warns if the holder is frozen.
    find(st.booleans(), bool)
    with rare_collections():
        yield


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if part := os.environ.get("MATRIX_PART"):
        others = outside(items, *map(int, part.split("/")))
        config.hook.pytest_deselected(items=list(others))
        items[:] = [item for item in items if item not in others]
    deal(items)


def outside(items, part, parts):
    """The cases of matrices that are not in this part. Each case is in one, and no part is without a case of each."""
    matrices = defaultdict(list)
    for item in sorted(items, key=lambda item: zlib.crc32(item.nodeid.encode())):
        if item.get_closest_marker("matrix"):
            matrices[item.function].append(item)
    return {
        case
        for cases in matrices.values()
        for number, case in enumerate(cases, 1)
        if (number - part) % min(parts, len(cases))
    }


def deal(items):
    """Deals the long tests out to the workers, each of which gets a stretch of the list.

    One that is begun last would keep a single processor busy while the others have nothing left to do.
    """
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    long, others = [], []
    for item in items:
        limits = [mark.args[0] for mark in item.iter_markers("timeout")]
        (long if max(limits, default=0) >= LONG else others).append(item)
    rest = iter(others)
    dealt = []
    for number in range(workers):
        share = long[number::workers]
        dealt += [*share, *islice(rest, max(0, len(items) // workers - len(share)))]
    items[:] = [*dealt, *rest]
