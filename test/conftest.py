"""Configuration shared by all tests. The control plane fixtures come from support/control_plane_fixtures.py."""

import gc
import os
import time
from itertools import islice

import pytest
from hypothesis import HealthCheck, find, settings
from hypothesis import strategies as st

# No test asserts a duration, so Hypothesis must not fail an example that is slow on a busy machine.
settings.register_profile("no-deadline", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("no-deadline")

LONG_TIMEOUT = 600
"""Seconds. A test with at least this timeout is started early."""


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Freeze the objects created during collection so that the garbage collector does not rescan them."""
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
    long_tests, others = [], []
    for item in items:
        timeouts = [mark.args[0] for mark in item.iter_markers("timeout")]
        (long_tests if max(timeouts, default=0) >= LONG_TIMEOUT else others).append(item)
    remaining = iter(others)
    ordered = []
    for number in range(workers):
        share = long_tests[number::workers]
        ordered += [*share, *islice(remaining, max(0, len(items) // workers - len(share)))]
    items[:] = [*ordered, *remaining]


@pytest.fixture
def berlin_time_zone():
    """Make Berlin the local time zone of this process."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "Europe/Berlin")
        time.tzset()
        yield
    time.tzset()
