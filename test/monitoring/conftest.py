import pytest
from virtual.cluster import VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.metrics import MetricsProbe


@pytest.fixture
def cluster():
    """A cluster on virtual time with one powered-off machine."""
    with VirtualCluster() as running:
        running.start()
        running.apply_group(drain={"timeout": "60s", "onTimeout": "Force"})
        running.add_machine(slot=redfish_slot_spec("m"))
        yield running


@pytest.fixture
def metrics(cluster):
    return MetricsProbe(cluster)
