import pytest
from sample_homelab import SampleHomelab, serve_web_ui

from kube_sandbox.testing.backends import control_plane_from_env


@pytest.fixture(scope="module")
def homelab():
    """A sample homelab. It needs its own control plane, because Nodes are cluster-scoped."""
    with control_plane_from_env() as plane:
        yield SampleHomelab(plane)


@pytest.fixture
def origin(homelab, monkeypatch):
    # Data that takes longer to load is shown as unknown.
    monkeypatch.setattr("homelab_autoscaler.views.detail._REQUEST_TIME_LIMIT", 60)
    with serve_web_ui(homelab.plane.kubeconfig) as served:
        yield served
