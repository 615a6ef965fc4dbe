import pytest
from shown import Homelab, page_of

from kube_sandbox.testing.control_plane import control_plane


@pytest.fixture(scope="module")
def homelab():
    """On a control plane of its own: nodes belong to no namespace."""
    with control_plane() as plane:
        yield Homelab(plane)


@pytest.fixture
def origin(homelab, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.facts.detail._PATIENCE", 60)  # What comes later is shown as unknown.
    with page_of(homelab.plane.kubeconfig) as served:
        yield served
