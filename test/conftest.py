"""Configuration shared by all tests. The control plane fixtures come from kube_sandbox.pytest_plugin."""

import gc
import os
from itertools import islice

import pytest
from hypothesis import HealthCheck, find, settings
from hypothesis import strategies as st

# No test asserts a duration: a busy machine makes an example slow, not wrong.
settings.register_profile("unhurried", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("unhurried")

LONG_TIMEOUT = 600
"""Seconds. A test with at least this timeout is started early."""


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from scanning the imported modules and collected tests again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        # On first use, Hypothesis looks for the referrers of its random generator and warns if they are frozen.
        find(st.booleans(), bool)
        gc.freeze()
        gc.set_threshold(20_000)
        gc.enable()


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    """Put the long tests at the start of each worker's share, so that no worker is left running one alone."""
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    long, others = [], []
    for item in items:
        limits = [mark.args[0] for mark in item.iter_markers("timeout")]
        (long if max(limits, default=0) >= LONG_TIMEOUT else others).append(item)
    rest = iter(others)
    dealt = []
    for number in range(workers):
        share = long[number::workers]
        dealt += [*share, *islice(rest, max(0, len(items) // workers - len(share)))]
    items[:] = [*dealt, *rest]
