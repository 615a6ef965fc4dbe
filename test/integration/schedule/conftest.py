import pytest
from capi.backend_harness import CapiBackendHarness


@pytest.fixture(params=["v1beta1", "v1beta2"])
def world(request):
    """Provide a cluster with simulated Cluster API, once per API version."""
    with CapiBackendHarness(request.param) as made:
        yield made
