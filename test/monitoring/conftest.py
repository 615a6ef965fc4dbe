import pytest
from virtual.cluster import Cluster
from virtual.drivers import by_redfish
from virtual.metered import Metered


@pytest.fixture
def cluster():
    """On virtual time, with one machine that is off."""
    with Cluster() as running:
        running.start()
        running.group(drain={"timeout": "60s", "force": False})
        running.machine(slot=by_redfish("m"))
        yield running


@pytest.fixture
def metrics(cluster):
    return Metered(cluster)
