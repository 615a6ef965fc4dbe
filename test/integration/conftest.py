"""Fixtures for the control plane that all integration tests of a session share."""

from pathlib import Path

import pytest

SHIPPED = Path(__file__).parents[2] / "config" / "crd" / "bases"


@pytest.fixture(scope="session")
def admin(control_plane):
    """Return a raw API client with administrator permissions."""
    return control_plane.client


@pytest.fixture(scope="session")
def installed_crds(control_plane):
    """Install the project's CRDs once per session."""
    control_plane.install_crds(SHIPPED)
