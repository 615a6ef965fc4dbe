import pytest


@pytest.fixture
def cluster(cluster):
    """A pool with the default `keepFor`."""
    cluster.apply_group(manualPowerOn=None)
    return cluster
