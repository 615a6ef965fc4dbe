"""Tests of the markers that select tests for a real API server."""

import pytest

TESTS = """
import pytest

since = pytest.mark.kubernetes_since

@pytest.fixture(scope="session")
def rejected(control_plane):
    raise RuntimeError

@since("1.100")
def test_later(rejected):
    pass

@pytest.mark.parametrize("release", [pytest.param(release, marks=since(release)) for release in ("1.36", "1.37", 1.30)])
def test_each(namespace, release):
    pass

def test_without_server():
    pass
"""


@pytest.fixture(autouse=True)
def _embedded_server(monkeypatch):
    monkeypatch.delenv("KUBEBUILDER_ASSETS", raising=False)


@pytest.mark.exhaustive
def test_markers_select_control_plane_tests_and_skip_before_fixture_setup(run_pytest):
    output = run_pytest("control_plane_fixtures", {"test_it.py": TESTS}, "-rs", "-k", "any_control_plane").stdout
    assert "1 passed, 2 skipped, 1 deselected, 1 error" in output
    assert "kubernetes_since got (1.3,): give" in output
    assert "requires Kubernetes 1.37 or later, but this is 1.36" in output
