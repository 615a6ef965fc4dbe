"""All security tests but those of the web UI share one API server.

Give each object a name that no other test uses.
"""

import contextlib

import pytest
from installed.secured import SecuredCluster


def pytest_collection_modifyitems(items):
    """Run the tests that need the operator last, so that it starts only once."""
    items.sort(key=lambda item: bool(item.get_closest_marker("security")) and "operator" in item.fixturenames)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Add the operator's last errors to the report of a failure, because CI keeps no log files."""
    report = yield
    if report.failed and (cluster := item.funcargs.get("cluster")):
        with contextlib.suppress(FileNotFoundError):  # The operator has not been started.
            errors = [line for line in cluster.log().splitlines() if '"level": "error"' in line]
            report.sections.append(("Last errors of the operator", "\n".join(errors[-3:])))
    return report


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """The installation. The operator may or may not be running."""
    with SecuredCluster(tmp_path_factory.mktemp("security")) as installed:
        yield installed


@pytest.fixture(scope="session")
def pool(cluster):
    """The administrator's client for the pool namespace, which has the Group `pool`."""
    return cluster.pool()


@pytest.fixture
def operator(cluster):
    """Make sure that the operator is running with its default flags."""
    cluster.start_operator()


@pytest.fixture
def webhook_down(cluster):
    """Make sure that the operator, which serves the webhook, is not running."""
    cluster.stop_operator()
