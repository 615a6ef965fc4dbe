import pytest
from capi.backend_harness import CapiBackendHarness


@pytest.fixture
def world(request):
    """Provide a cluster with simulated Cluster API. An indirect parameter selects its API version."""
    with CapiBackendHarness(getattr(request, "param", "v1beta2")) as made:
        yield made
