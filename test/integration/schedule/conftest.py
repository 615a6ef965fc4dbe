import pytest
from capi.backend_harness import CapiBackendHarness


@pytest.fixture(params=["v1beta1", "v1beta2"])
def world(request):
    """A cluster with Cluster API, once in each version of its kinds."""
    with CapiBackendHarness(request.param) as made:
        yield made
