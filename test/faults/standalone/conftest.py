import pytest
from virtual.connections import VirtualWatcher


@pytest.fixture
def watcher(cluster):
    """Install the watcher, and restart the operator with its flag."""
    installed = VirtualWatcher(cluster)
    cluster.restart()
    return installed
