"""All security tests but those of the web UI share one API server.

Give each object a name that no other test uses.
"""

import pytest
from installed.secured import SecuredCluster


def pytest_collection_modifyitems(items):
    """Run the tests that need the operator last, so that it starts only once."""
    items.sort(key=lambda item: bool(item.get_closest_marker("security")) and "operator" in item.fixturenames)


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
